// Deletes a range of any size. Callbacks run on the client's thread.
//
// A range that fits into one operation is deleted atomically. A larger one is deleted in parts (delete_parts.h), which
// needs the read permission. The parts spare the keys that are written after the delete began, so the same keys remain
// as after an atomic delete. Two checks come before the first part, so that their failure changes nothing: the previous
// values are read, if they are wanted, and every part has a dry run if a prefix rule overlaps the range.
#pragma once

#include "client/recipes/whole_txn.h"

namespace loyal::client {

struct DeletedRange {
    // With previous values, this describes the keys as they were when the delete began. Otherwise it counts the keys
    // that the delete removed.
    kvstore::DeleteDone done;
    kvstore::Revision revision;          // The store's revision after the last part.
    std::optional<WriteResult> write{};  // Set if a single delete without previous values sufficed.
};
using OnDeletedRange = std::function<void(Answer<DeletedRange>)>;

struct RangeDeleteOptions {
    // Applies to each request before the first part. From then on, the caller's deadline must not end the delete, so a
    // request has the client's default timeout and cannot be canceled.
    CallOptions call{};
    bool stops_between_parts = false;  // If true, `call.stop` ends the delete after the current part.
    PageGate gate{};                   // For the previous values.
};

// Deletes `keys`, which must have an end. Previous values above whole_bytes_max are refused with Status::too_large. A
// failure after any key was deleted has the verdict maybe_applied, and Failure::applied is set.
void delete_range(Client& client, kvstore::Delete keys, OnDeletedRange done, RangeDeleteOptions options = {});

// An empty prefix usually comes from a variable that was not set.
[[nodiscard]] inline std::unexpected<Failure> empty_prefix_refused() {
    return std::unexpected(Failure{Verdict::refused, kvstore::Status::invalid,
                                   "the prefix is empty; to delete all keys, use a kvstore::Delete with empty bounds"});
}

}  // namespace loyal::client
