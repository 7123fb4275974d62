// The output file of `loyal export`. With --resume, the existing contents are read and validated first, and an
// incomplete final record is removed. This class does no network I/O.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/files/output_file.h"
#include "cli/formats/record.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

class ExportFile {
 public:
    // Creates a new file. Fails with exit code 2 if the file already exists.
    [[nodiscard]] static Answer<ExportFile> create(const std::filesystem::path& path);
    // Locks the file of an interrupted export, or creates the file if it is missing. Fails with exit code 2 if another
    // export is writing it.
    [[nodiscard]] static Answer<OutputFile> lock(const std::filesystem::path& path);
    // Prepares the result of lock() for appending.
    // The existing lines are validated first: each must be a record in `format`, and the keys must start with `prefix`
    // and be in ascending order. An invalid line fails with exit code 2 and its line number, and the file is left
    // unchanged.
    [[nodiscard]] static Answer<ExportFile> resume(OutputFile file, FileFormat format, ByteView prefix);

    // Returns the number of records that the file already held when this export was resumed.
    [[nodiscard]] std::uint64_t records_before() const { return records_; }
    [[nodiscard]] const std::optional<Bytes>& last_key() const { return last_key_; }

    // Returns true if the file had no content to keep when it was opened.
    [[nodiscard]] bool began_empty() const { return bytes_ == 0; }

    // Appends `text` to the file. On a write error it fails with exit code 7 and keeps the data written so far.
    [[nodiscard]] Answer<void> append(std::string_view text);
    // Syncs the file and its directory entry to disk. Fails if the path no longer names this file.
    [[nodiscard]] Answer<void> sync();

 private:
    explicit ExportFile(OutputFile file) : path_(file.path()), file_(std::move(file)) {}
    [[nodiscard]] Answer<void> check(FileFormat format, ByteView prefix);
    [[nodiscard]] Answer<void> check_record(std::string_view text, FileFormat format, ByteView prefix);

    std::filesystem::path path_;
    OutputFile file_;
    std::uint64_t records_ = 0;
    std::uint64_t bytes_ = 0;
    std::optional<Bytes> last_key_;
};

}  // namespace loyal::cli
