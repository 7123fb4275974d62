// The state file that lets `loyal import --resume` continue an interrupted import. It records:
// - the ID of the destination cluster, and the settings that affect the result;
// - the position in the input (byte offset and line number) up to which all records have been imported;
// - a digest of the input before that position.
// The user may edit the input after that position, but an earlier edit changes the digest and is rejected. The saved
// position may lag behind the actual progress, so resuming may write a few records again with the same values. This
// code uses no threads and does no network I/O.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "cli/data/transfer_settings.h"
#include "cli/formats/record_format.h"
#include "cli/terminal/failure.h"
#include "crypto/digest.h"

namespace loyal::cli {

struct ImportState {
    std::string cluster_id;  // ID of the destination cluster, in hexadecimal
    std::string input;       // Path of the input file as the user typed it. It is used only in messages.
    std::uint64_t size = 0;  // Size of the input file in bytes when this state was saved. It is used only in messages.
    std::int64_t modified_ns = 0;
    RecordFormat format = RecordFormat::tsv;
    std::uint64_t offset = 0;  // Byte offset in the input file up to which all records have been imported.
    std::uint64_t line = 0;    // number of input lines that have been imported
    crypto::Digest prefix;     // Hash of the beginning of the input file, up to the point that the import has reached.
    TransferSettings settings;
    friend bool operator==(const ImportState&, const ImportState&) = default;
};

// Returns the state as one line of JSON.
[[nodiscard]] std::string encode(const ImportState& state);
// Parses the output of encode(). Fails with exit code 2 for any other text; `path` is used in the error message.
[[nodiscard]] Answer<ImportState> decode_import_state(std::string_view text, const std::string& path);

// Reads a state file. Returns nullopt if the file does not exist, and fails with exit code 2 if it is malformed.
[[nodiscard]] Answer<std::optional<ImportState>> read_import_state(const std::filesystem::path& path);
// Replaces the state file atomically and syncs it, so that a power failure leaves either the old or the new state.
[[nodiscard]] Answer<void> write_import_state(const std::filesystem::path& path, const ImportState& state);

// Computes a hash of the part of the input file that has been imported so far. The hash is extended as the import
// advances.
class InputDigest {
 public:
    // Does not take ownership of the file descriptor and never changes its file position.
    explicit InputDigest(int descriptor);
    // Extends the digest to cover all bytes before `offset`. Fails with exit code 2 if the file is shorter than that or
    // cannot be read.
    [[nodiscard]] Answer<void> advance_to(std::uint64_t offset);
    [[nodiscard]] crypto::Digest digest() const;

 private:
    int descriptor_;
    crypto::Hasher hasher_;
    std::uint64_t offset_ = 0;
};

}  // namespace loyal::cli
