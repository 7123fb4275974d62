// RecordSorter sorts more records than fit into memory. It writes sorted runs to a temporary file, which is unlinked as
// soon as it is open, and merges them. Its memory does not depend on the number of records.
#pragma once

#include <filesystem>
#include <functional>
#include <vector>

#include "base/files.h"

namespace loyal::backup {

class RecordSorter {
 public:
    using OnRecord = std::function<Result<void>(ByteView key, ByteView content)>;
    struct Limits {
        std::size_t run_bytes = 16U << 20U;
        std::size_t runs = 256;  // More runs than this are merged into one.
    };

    // `directory` gets the temporary file.
    RecordSorter(std::filesystem::path directory, Limits limits) : directory_(std::move(directory)), limits_(limits) {}

    [[nodiscard]] Result<void> add(ByteView key, ByteView content);
    // Passes all records to `on_record` in the order of their keys. Records with equal keys keep the order in which
    // they were added. It can be called more than once.
    [[nodiscard]] Result<void> visit(const OnRecord& on_record);
    [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
    // Each record is stored as `key size u32 | content size u32 | key | content`.
    struct RunFile {
        FileHandle handle;
        std::vector<std::uint64_t> run_ends;
        std::uint64_t written = 0;
        Bytes unwritten;
    };
    class RunReader;

    [[nodiscard]] Result<void> append(RunFile& file, ByteView key, ByteView content) const;
    [[nodiscard]] Result<void> write_out(RunFile& file) const;
    [[nodiscard]] Result<void> end_run();
    [[nodiscard]] Result<void> merge(const OnRecord& on_record) const;

    std::filesystem::path directory_;
    Limits limits_;
    std::vector<std::pair<Bytes, Bytes>> unsorted_;
    std::size_t unsorted_bytes_ = 0;
    RunFile file_;
    std::uint64_t size_ = 0;
};

}  // namespace loyal::backup
