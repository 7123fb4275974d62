// Reads a range of any number of pages into a single result. Callbacks run on the client's thread, and `call` applies
// to each page.
#pragma once

#include <functional>

#include "client/placeholders.h"
#include "client/recipes/answer.h"

namespace loyal::client {

// Maximum size of a range read by read_whole(). A larger result fails with Status::too_large.
inline constexpr std::size_t whole_bytes_max = std::size_t{256} << 20U;

struct WholeRange {
    // The items that were read, and the total number of keys in the range. The result's `more` flag is set only if the
    // request's limit cut the list short.
    kvstore::RangeResult range;
    kvstore::Revision revision;  // The store's revision, as agreed by the replicas.

    // Returns true if a value could not be decrypted, and is a placeholder.
    [[nodiscard]] bool undecryptable() const { return holds_placeholder(range); }
};
// Reads all pages of `range` at one revision and passes the combined result to `done`. The range's limit may exceed the
// page size. A read of the current state starts again if its revision is compacted, and fails as Verdict::not_applied
// if that keeps happening. History queries are not supported.
void read_whole(Client& client, kvstore::Range range, std::function<void(Answer<WholeRange>)> done,
                CallOptions call = {});

}  // namespace loyal::client
