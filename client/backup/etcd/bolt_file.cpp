#include "client/backup/etcd/bolt_file.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <bit>

#include <fmt/format.h>

#include "client/backup/file_io.h"
#include "client/backup/file_magic.h"
#include "crypto/canonical.h"
#include "kvstore/store/store.h"

namespace loyal::backup {
namespace {

constexpr std::uint32_t bolt_version = 2;
constexpr std::uint16_t branch_page = 1, leaf_page = 2;
constexpr std::size_t page_header_bytes = 16, element_bytes = 16, bucket_header_bytes = 16;
constexpr std::size_t meta_hashed_bytes = 56, meta_bytes = page_header_bytes + meta_hashed_bytes + 8;
constexpr std::size_t depth_max = 16;  // etcd's keys are short, so a branch has dozens of children.
constexpr std::uint64_t branch_bytes_max = 1U << 20U;
// A leaf has up to four large values, and etcd recommends values of at most 10 MiB.
constexpr std::uint64_t leaf_bytes_max = 128U << 20U;

struct PageHeader {
    std::uint64_t id = 0;
    std::uint16_t kind = 0, elements = 0;
    std::uint32_t further_pages = 0;
};

PageHeader header_of(ByteView page) {
    crypto::CanonicalReader in(page);
    return {in.number<std::uint64_t>(), in.number<std::uint16_t>(), in.number<std::uint16_t>(),
            in.number<std::uint32_t>()};
}

// Returns a reader that starts at element `index` of the page. If the page is too short, its first read fails.
crypto::CanonicalReader element_of(ByteView page, std::size_t index) {
    return crypto::CanonicalReader(page.subspan(std::min(page.size(), page_header_bytes + index * element_bytes)));
}

std::uint64_t fnv1a(ByteView bytes) {
    std::uint64_t hash = 0xCBF2'9CE4'8422'2325;
    for (const std::uint8_t byte : bytes) {
        hash = (hash ^ byte) * 0x100'0000'01B3;
    }
    return hash;
}

struct Meta {
    std::uint64_t page_bytes = 0, root = 0, pages = 0, transaction = 0;
};

std::optional<Meta> meta_in(ByteView page) {
    crypto::CanonicalReader in(page.subspan(page_header_bytes));
    const bool is_known = in.number<std::uint32_t>() == bolt_magic && in.number<std::uint32_t>() == bolt_version;
    Meta meta;
    meta.page_bytes = in.number<std::uint32_t>();
    (void)in.raw(4);
    meta.root = in.number<std::uint64_t>();
    (void)in.raw(16);
    meta.pages = in.number<std::uint64_t>();
    meta.transaction = in.number<std::uint64_t>();
    const bool is_intact = in.number<std::uint64_t>() == fnv1a(page.subspan(page_header_bytes, meta_hashed_bytes));
    const bool has_page_size =
        std::has_single_bit(meta.page_bytes) && meta.page_bytes >= 512 && meta.page_bytes <= branch_bytes_max;
    return is_known && is_intact && has_page_size ? std::optional(meta) : std::nullopt;
}

}  // namespace

bool is_bolt_file(const std::filesystem::path& path) {
    std::error_code error;
    if (!std::filesystem::is_regular_file(path, error)) {
        return false;
    }
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    std::array<std::uint8_t, page_header_bytes + 4> head{};
    return file.valid() && read_some(file.get(), head, path) && is_bolt_header(head);
}

struct BoltFile::Scan {
    const OnEntry& on_entry;
    bool lists_buckets;
    std::uint64_t pages_left;  // A tree has each page once, so this stops a cycle.
    Bytes last_key = {};
};

Result<BoltFile> BoltFile::open(const std::filesystem::path& path) {
    FileHandle handle(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat status{};
    if (!handle.valid() || ::fstat(handle.get(), &status) != 0) {
        return fail_errno("cannot open", path, errno);
    }
    if (::flock(handle.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return fail(Errc::conflict,
                    path.string() + " is in use by a running etcd; save a snapshot with `etcdctl snapshot save FILE`");
    }
    BoltFile file(path, std::move(handle), static_cast<std::uint64_t>(status.st_size));
    TRY(file.read_metas());
    return file;
}

std::unexpected<Error> BoltFile::damaged(const std::string& why) const {
    return fail(Errc::corrupted,
                fmt::format("{} is a damaged etcd snapshot: {}; save a new one with `etcdctl snapshot save FILE`",
                            path_.string(), why));
}

Result<void> BoltFile::read(std::uint64_t offset, std::span<std::uint8_t> out) const {
    const std::size_t got = TRY(read_some(file_.get(), out, path_, offset));
    return got == out.size() ? Result<void>() : damaged("it is truncated");
}

// bbolt falls back to the older meta page if the newer one is damaged, which would silently lose writes here.
Result<void> BoltFile::read_metas() {
    std::array<std::uint8_t, meta_bytes> page{};
    TRY(read(0, page));
    const std::optional<Meta> first = meta_in(page);
    if (first) {
        TRY(read(first->page_bytes, page));
    }
    const std::optional<Meta> second = meta_in(page);
    if (!first || !second || first->page_bytes != second->page_bytes) {
        return damaged("its header is malformed");
    }
    const Meta& meta = first->transaction > second->transaction ? *first : *second;
    page_bytes_ = meta.page_bytes;
    pages_ = meta.pages;
    root_ = meta.root;
    if (pages_ > size_ / page_bytes_ || (size_ % sector_bytes != 0 && !has_checksum())) {
        return damaged("it is truncated");
    }
    return {};
}

Result<void> BoltFile::verify_checksum(const CheckedProgress& on_progress) const {
    static_assert(checksum_bytes == crypto_hash_sha256_BYTES);
    const std::uint64_t end = size_ - checksum_bytes;
    crypto_hash_sha256_state state;
    crypto_hash_sha256_init(&state);
    Bytes buffer;
    for (std::uint64_t offset = 0; offset < end; offset += buffer.size()) {
        buffer.resize(std::min<std::uint64_t>(end - offset, 1U << 20U));
        TRY(read(offset, buffer));
        crypto_hash_sha256_update(&state, buffer.data(), buffer.size());
        TRY(on_progress(static_cast<double>(offset) / static_cast<double>(end)));
    }
    std::array<std::uint8_t, checksum_bytes> computed{}, stored{};
    crypto_hash_sha256_final(&state, computed.data());
    TRY(read(end, stored));
    return computed == stored ? Result<void>() : damaged("it does not match its checksum");
}

Result<bool> BoltFile::scan(std::string_view bucket, const OnEntry& on_entry) const {
    std::optional<Bytes> found;
    const OnEntry find = [&](ByteView name, ByteView value) {
        if (text_of(name) == bucket) {
            found.emplace(value.begin(), value.end());
        }
        return Result<void>();
    };
    Scan buckets{find, true, pages_};
    TRY(scan_page(root_, 0, buckets));
    if (!found) {
        return false;
    }
    if (found->size() < bucket_header_bytes) {
        return damaged("a bucket is malformed");
    }
    Scan entries{on_entry, false, pages_};
    const auto root = crypto::CanonicalReader(*found).number<std::uint64_t>();
    TRY(root == 0 ? scan_leaf(ByteView(*found).subspan(bucket_header_bytes), entries) : scan_page(root, 0, entries));
    return true;
}

Result<void> BoltFile::scan_page(std::uint64_t id, std::size_t depth, Scan& scan) const {
    if (id >= pages_ || depth > depth_max) {
        return damaged("its pages do not form a tree");
    }
    Bytes page(page_bytes_);
    TRY(read(id * page_bytes_, page));
    const PageHeader header = header_of(page);
    const std::uint64_t pages = std::uint64_t{header.further_pages} + 1;
    if (header.id != id || (depth > 0 && header.elements == 0) || pages > std::min(pages_ - id, scan.pages_left) ||
        pages * page_bytes_ > (header.kind == leaf_page ? leaf_bytes_max : branch_bytes_max)) {
        return damaged(fmt::format("page {} is malformed", id));
    }
    scan.pages_left -= pages;
    page.resize(pages * page_bytes_);
    TRY(read((id + 1) * page_bytes_, std::span(page).subspan(page_bytes_)));
    if (header.kind != branch_page || header.elements == 0) {
        return scan_leaf(page, scan);
    }
    for (std::size_t i = 0; i < header.elements; ++i) {
        crypto::CanonicalReader in = element_of(page, i);
        (void)in.raw(8);
        TRY(scan_page(in.number<std::uint64_t>(), depth + 1, scan));  // Beyond the page, this is 0, a meta page.
    }
    return {};
}

Result<void> BoltFile::scan_leaf(ByteView page, Scan& scan) const {
    const PageHeader header = header_of(page);
    if (header.kind != leaf_page) {
        return damaged("its pages do not form a tree");
    }
    std::size_t bytes = 0;  // Entries must not overlap, or a small page could yield gigabytes.
    for (std::size_t i = 0; i < header.elements; ++i) {
        crypto::CanonicalReader element = element_of(page, i), data = element;
        const bool is_bucket = element.number<std::uint32_t>() != 0;
        (void)data.raw(element.number<std::uint32_t>());
        const ByteView key = data.raw(element.number<std::uint32_t>());
        const ByteView value = data.raw(element.number<std::uint32_t>());
        bytes += key.size() + value.size();
        if (!element.ok() || !data.ok() || bytes > page.size() || is_bucket != scan.lists_buckets ||
            !kvstore::key_less(scan.last_key, key)) {
            return damaged("an entry is malformed or out of order");
        }
        scan.last_key.assign(key.begin(), key.end());
        TRY(scan.on_entry(key, value));
    }
    return {};
}

}  // namespace loyal::backup
