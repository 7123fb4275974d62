#include "client/backup/etcd/record_sorter.h"

#include <algorithm>
#include <array>
#include <queue>

#include "client/backup/file_io.h"
#include "crypto/canonical.h"

namespace loyal::backup {
namespace {

constexpr std::size_t run_buffer_bytes = 32U << 10U;
constexpr std::size_t unsorted_overhead_bytes = 96;  // Two vectors, and what the allocator adds to each.

}  // namespace

// Holds only the key of its next record, so that many runs of large records need little memory.
class RecordSorter::RunReader {
 public:
    RunReader(const RecordSorter& sorter, std::uint64_t begin, std::uint64_t end)
        : sorter_(sorter), offset_(begin), end_(end) {}

    // Returns false at the end of the run. Otherwise read_content() must follow.
    [[nodiscard]] Result<bool> read_key() {
        if (offset_ == end_ && used_ == buffer_.size()) {
            return false;
        }
        std::array<std::uint8_t, 8> sizes{};
        TRY(read(sizes));
        crypto::CanonicalReader in(sizes);
        key_.resize(in.number<std::uint32_t>());
        content_bytes_ = in.number<std::uint32_t>();
        return read(key_).transform([] { return true; });
    }
    [[nodiscard]] Result<void> read_content(Bytes& content) {
        content.resize(content_bytes_);
        return read(content);
    }
    [[nodiscard]] const Bytes& key() const { return key_; }

 private:
    [[nodiscard]] Result<void> read(std::span<std::uint8_t> out) {
        while (!out.empty()) {
            if (used_ == buffer_.size()) {
                buffer_.resize(std::min<std::uint64_t>(end_ - offset_, run_buffer_bytes));
                const std::size_t got =
                    TRY(read_some(sorter_.file_.handle.get(), buffer_, sorter_.directory_, offset_));
                if (got == 0 || got != buffer_.size()) {
                    return fail(Errc::io, "a temporary file in " + sorter_.directory_.string() + " is truncated");
                }
                offset_ += got;
                used_ = 0;
            }
            const std::size_t size = std::min(out.size(), buffer_.size() - used_);
            std::copy_n(buffer_.data() + used_, size, out.data());
            used_ += size;
            out = out.subspan(size);
        }
        return {};
    }

    const RecordSorter& sorter_;
    std::uint64_t offset_, end_;
    Bytes buffer_, key_;
    std::size_t used_ = 0, content_bytes_ = 0;
};

Result<void> RecordSorter::add(ByteView key, ByteView content) {
    unsorted_.emplace_back(Bytes(key.begin(), key.end()), Bytes(content.begin(), content.end()));
    unsorted_bytes_ += key.size() + content.size() + unsorted_overhead_bytes;
    ++size_;
    return unsorted_bytes_ < limits_.run_bytes ? Result<void>() : end_run();
}

Result<void> RecordSorter::visit(const OnRecord& on_record) {
    TRY(end_run());
    return merge(on_record);
}

Result<void> RecordSorter::append(RunFile& file, ByteView key, ByteView content) const {
    const auto sizes =
        crypto::little_endian(static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(content.size()));
    for (const ByteView part : {ByteView(sizes), key, content}) {
        file.unwritten.insert(file.unwritten.end(), part.begin(), part.end());
    }
    return file.unwritten.size() < 8 * run_buffer_bytes ? Result<void>() : write_out(file);
}

Result<void> RecordSorter::write_out(RunFile& file) const {
    const std::filesystem::path path = directory_ / ".loyal-scratch";
    if (!file.handle.valid()) {
        file.handle = TRY(create_unlinked_file(path));
    }
    TRY(write_all(file.handle.get(), file.unwritten, path));
    file.written += file.unwritten.size();
    file.unwritten.clear();
    return {};
}

Result<void> RecordSorter::end_run() {
    if (unsorted_.empty()) {
        return {};
    }
    std::ranges::stable_sort(unsorted_, [](const auto& a, const auto& b) { return a.first < b.first; });
    for (const auto& [key, content] : std::exchange(unsorted_, {})) {
        TRY(append(file_, key, content));
    }
    unsorted_bytes_ = 0;
    TRY(write_out(file_));
    file_.run_ends.push_back(file_.written);
    if (file_.run_ends.size() > limits_.runs) {
        RunFile merged;
        TRY(merge([&](ByteView key, ByteView content) { return append(merged, key, content); }));
        TRY(write_out(merged));
        merged.run_ends = {merged.written};
        file_ = std::move(merged);
    }
    return {};
}

Result<void> RecordSorter::merge(const OnRecord& on_record) const {
    std::vector<RunReader> runs;
    const auto is_later = [&runs](std::size_t a, std::size_t b) {
        return std::tie(runs[a].key(), a) > std::tie(runs[b].key(), b);
    };
    std::priority_queue<std::size_t, std::vector<std::size_t>, decltype(is_later)> next(is_later);
    const auto advance = [&](std::size_t run) {
        return runs[run].read_key().transform([&](bool has_record) {
            if (has_record) {
                next.push(run);
            }
        });
    };
    for (std::size_t run = 0; run < file_.run_ends.size(); ++run) {
        runs.emplace_back(*this, run == 0 ? 0 : file_.run_ends[run - 1], file_.run_ends[run]);
        TRY(advance(run));
    }
    for (Bytes content; !next.empty();) {
        const std::size_t run = next.top();
        next.pop();
        TRY(runs[run].read_content(content));
        TRY(on_record(runs[run].key(), content));
        TRY(advance(run));
    }
    return {};
}

}  // namespace loyal::backup
