// Answer<T>: what a recipe gives, or why not.
#pragma once

#include <string>

#include "client/client.h"

namespace loyal::client {

struct Failure {
    Verdict verdict = Verdict::not_applied;        // never success
    kvstore::Status status = kvstore::Status::ok;  // why it was refused
    std::string why;                               // for people
    kvstore::Revision revision{};  // with Status::compacted the oldest that can be read, otherwise the store's
    bool integrity = false;        // as ReadResult::integrity
    bool malformed = false;        // as WriteResult::malformed
    bool timed_out = false;        // as WriteResult::timed_out
};

template <class T>
using Answer = tl::expected<T, Failure>;

[[nodiscard]] Answer<void> answer_to(const WriteResult& result);
[[nodiscard]] Answer<void> answer_to(const ReadResult& result);
// For an agreed result that does not decode: more replicas lie than may.
[[nodiscard]] Failure undecodable(const Error& error);

}  // namespace loyal::client
