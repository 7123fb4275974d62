// Answer<T> is the return type of the helpers in client/recipes/: either a value or a Failure.
#pragma once

#include <string>

#include "client/client.h"

namespace loyal::client {

struct Failure {
    // The kind of failure, which determines whether a retry is safe. Never Verdict::success.
    Verdict verdict = Verdict::not_applied;
    // The status code that explains the rejection, if the operation was refused.
    kvstore::Status status = kvstore::Status::ok;
    std::string why;  // A human-readable error message.
    // The store's revision at the time of the failure. For a failure with Status::compacted, it is instead the oldest
    // revision that can still be read.
    kvstore::Revision revision{};
    // True if an integrity check failed: replicas responded, but did not agree on a well-formed result.
    bool integrity = false;
    bool malformed = false;  // True if the replicas rejected the write as malformed.
    // True if the write timed out. The error message then already says how to retry safely.
    bool timed_out = false;
    bool undecryptable = false;  // True if a value that the operation needs or returns cannot be decrypted.
    bool violates_rule = false;  // True if a prefix rule is the reason for Status::denied.
    // True if keys are known to have changed, although the call failed: a transaction's result cannot be read, or a
    // delete stopped between its parts. The verdict is then maybe_applied, and the error message says what changed.
    bool applied = false;
    std::shared_ptr<PendingWrite> pending = {};  // Set if Client::resume() can still learn the result of the write.
};
[[nodiscard]] inline const std::string& error_message(const Failure& failure) {
    return failure.why;
}

template <class T>
using Answer = std::expected<T, Failure>;

// Converts a result of Client into an Answer, which holds a Failure unless the verdict is success.
[[nodiscard]] Answer<void> answer_to(const WriteResult& result);
[[nodiscard]] Answer<void> answer_to(const ReadResult& result);
// Returns the Failure for a result that the replicas agreed on but that cannot be decoded. That means that more
// replicas are Byzantine than the cluster tolerates.
[[nodiscard]] Failure undecodable(const Error& error);

}  // namespace loyal::client
