#include "client/backup/etcd/etcd_member.h"

#include <fstream>

#include <fmt/format.h>

#include "base/big_endian.h"
#include "client/backup/etcd/bolt_file.h"
#include "client/backup/etcd/storage.pb.h"
#include "crypto/canonical.h"

namespace loyal::backup {
namespace {

constexpr std::uint64_t wal_record_bytes_max = 128U << 20U;
constexpr std::int64_t wal_entry_type = 2;

// Only a put without a lease is sure to change the database. Other requests can fail or change nothing, and etcd 3.4
// then leaves the index in its database behind even at a clean shutdown.
bool is_put_after(const stored::WalRecord& record, std::uint64_t index) {
    stored::RaftEntry entry;
    stored::RaftRequest request;
    return record.type() == wal_entry_type && entry.ParseFromString(record.data()) && entry.index() > index &&
           request.ParseFromString(entry.data()) && request.has_header() && request.has_put() &&
           request.put().lease() == 0;
}

// Returns true if the WAL file is readable and has no put after the Raft index `index`. The file is a sequence of
// `size u56 | 0x80 + padding u8 | record | padding`, in little-endian, followed by zeros.
bool is_wal_applied(const std::filesystem::path& path, std::uint64_t index) {
    std::ifstream file(path, std::ios::binary);
    std::string head(8, '\0'), bytes;
    stored::WalRecord record;
    while (file.read(head.data(), std::ssize(head))) {
        const auto frame = crypto::CanonicalReader(view_of(head)).number<std::uint64_t>();
        const std::uint64_t size = frame & (UINT64_MAX >> 8U), padding = (frame >> 56U) & 7U;
        if (size == 0 || size > wal_record_bytes_max) {
            return size == 0;
        }
        bytes.resize(size + padding);
        if (!file.read(bytes.data(), std::ssize(bytes)) ||
            !record.ParseFromArray(bytes.data(), static_cast<int>(size)) || is_put_after(record, index)) {
            return false;
        }
    }
    return file.eof();
}

// A running etcd keeps its next WAL file ready as N.tmp, and removes it at a clean shutdown. The entries are read too,
// because a copy of the directory may omit that file.
std::optional<std::string> doubt_of_wal(const std::filesystem::path& database, std::uint64_t index) {
    std::error_code error;
    const std::filesystem::path snap = std::filesystem::canonical(database, error).parent_path();
    bool has_wal = false;
    for (std::filesystem::directory_iterator entry(snap.parent_path() / "wal", error), end;
         !error && entry != end && std::filesystem::equivalent(database, snap / "db", error); entry.increment(error)) {
        const std::filesystem::path& path = entry->path();
        if (path.extension() == ".tmp") {
            return "etcd did not shut down cleanly, so its last writes may be only in its write-ahead log";
        }
        if (path.extension() == ".wal" && !(entry->is_regular_file(error) && is_wal_applied(path, index))) {
            return path.string() + " cannot be read, or has writes that the database lacks";
        }
        has_wal = has_wal || path.extension() == ".wal";
    }
    if (has_wal && !error) {
        return std::nullopt;
    }
    return "the file is not a snapshot, and without its member's directory member/wal nothing shows that etcd shut "
           "down cleanly";
}

}  // namespace

Result<std::optional<std::string>> why_etcd_may_lack_writes(const std::filesystem::path& file) {
    const BoltFile database = TRY(BoltFile::open(file));
    if (database.has_checksum()) {
        return std::nullopt;
    }
    std::uint64_t members = 0, index = 0;
    const bool is_etcd = TRY(database.scan("meta", [&index](ByteView key, ByteView value) {
        if (text_of(key) == "consistent_index" && value.size() == sizeof(index)) {
            index = read_big_endian<std::uint64_t>(value);
        }
        return Result<void>();
    }));
    if (!is_etcd) {
        return fail(Errc::invalid_argument, "the file is a bbolt database, but not an etcd snapshot");
    }
    TRY(database.scan("members", [&members](ByteView /*id*/, ByteView /*member*/) {
        ++members;
        return Result<void>();
    }));
    if (members > 1) {
        return fmt::format("etcd had {} members, and the others may have continued after this one stopped", members);
    }
    return doubt_of_wal(file, index);
}

}  // namespace loyal::backup
