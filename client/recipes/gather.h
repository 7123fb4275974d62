// The functions that read_whole() is built from, and its variant for a caller that paces many reads. Callbacks run on
// the client's thread, and `call` applies to each page.
#pragma once

#include "client/recipes/whole_range.h"

namespace loyal::client {

// Lets a caller bound the memory of many concurrent reads. It is called before each further page, with the size of the
// result so far. The read continues when `read_page` is called, from any thread, and is abandoned if that is destroyed.
using PageGate = std::function<void(std::size_t bytes, std::function<void()> read_page)>;
// Like read_whole(), with a gate unless that is empty.
void read_whole_paced(Client& client, kvstore::Range range, std::function<void(Answer<WholeRange>)> done,
                      CallOptions call, PageGate gate);

// Returns true if `page` already contains everything that `range` requests.
[[nodiscard]] bool is_whole(const kvstore::Range& range, const kvstore::RangeResult& page);

struct RangeSource {
    kvstore::Range keys;                    // The keys to read, at a fixed revision or timestamp.
    std::vector<kvstore::Range> without{};  // Ranges to exclude from `keys`.
};
// Reads the keys of all `sources` and combines them into one result, applying the filters, sort order and limit of
// `range`. The sources must not overlap.
void gather(Client& client, kvstore::Range range, std::vector<RangeSource> sources,
            std::function<void(Answer<kvstore::RangeResult>)> done, CallOptions call, PageGate gate);

}  // namespace loyal::client
