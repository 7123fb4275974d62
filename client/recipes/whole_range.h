// A range as one answer, however many pages it has. Completions run as the client's do; `call` is of each page.
#pragma once

#include <functional>

#include "client/recipes/answer.h"

namespace loyal::client {

inline constexpr std::size_t whole_bytes_max = std::size_t{256} << 20U;  // beyond: Status::too_large

struct WholeRange {
    kvstore::RangeResult range;  // has a total; `more` only for its limit
    kvstore::Revision revision;  // of the store, exactly
};
// Of any range but a history. Its limit may be above a page's.
void read_whole(Client& client, kvstore::Range range, std::function<void(Answer<WholeRange>)> done,
                CallOptions call = {});

// ---- What that is made of

// Whether a page is all that `range` asks for.
[[nodiscard]] bool is_whole(const kvstore::Range& range, const kvstore::RangeResult& page);

struct RangeSource {
    kvstore::Range keys;  // as of a revision or a time
    std::vector<kvstore::Range> without{};
};
// The answer to `range` in a state that is put together from these, which have no key in common.
void gather(Client& client, kvstore::Range range, std::vector<RangeSource> sources,
            std::function<void(Answer<kvstore::RangeResult>)> done, CallOptions call);

}  // namespace loyal::client
