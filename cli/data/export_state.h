// The state of an unfinished export. It is kept in FILE.loyal-resume, so that --resume continues the same export. This
// code does no network I/O.
#pragma once

#include <optional>
#include <string>

#include "cli/data/transfer_settings.h"
#include "cli/formats/record.h"
#include "cli/terminal/failure.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {

struct ExportState {
    std::string cluster_id;  // in hexadecimal
    Bytes prefix;
    FileFormat format = FileFormat::tsv;
    LeasedKeys leased = LeasedKeys::refuse;
    bool is_snapshot = true;
    // Absent if the export is not a snapshot, or has neither --rev nor a first page yet.
    std::optional<kvstore::Revision> revision;
    TransferSettings settings;
    bool lacks_keys = false;  // True if a key was left out because its value cannot be decrypted.
    friend bool operator==(const ExportState&, const ExportState&) = default;
};

// Says which options the command line has, where ExportState cannot tell an option from its default.
struct GivenExportOptions {
    bool prefix = false;
    bool format = false;
};

// Returns true if both the export in `path` and its state exist.
[[nodiscard]] bool is_interrupted_export(const std::string& path);
// Returns the state with which --resume continues the export in `path`. That is the stored state, or `wanted` if the
// export has not begun. Fails with exit code 2 if the state is unknown, or if an option in `wanted` contradicts it.
[[nodiscard]] Answer<ExportState> resumed_export_state(const std::string& path, const ExportState& wanted,
                                                       GivenExportOptions given);
// These two functions durably store and remove the state of the export in `path`.
[[nodiscard]] Answer<void> write_export_state(const std::string& path, const ExportState& state);
[[nodiscard]] Answer<void> remove_export_state(const std::string& path);

}  // namespace loyal::cli
