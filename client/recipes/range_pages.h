// A range, page by page, all of one revision: what fits one page is read at once; when there is more, the first page is
// asked for again in the order of writes, which tells the revision exactly, and all further ones are as of it. So a
// range of any length shows one moment and takes the memory of one page. For one thread.
#pragma once

#include <cstdint>
#include <iterator>
#include <optional>

#include "client/recipes/answer.h"

namespace loyal::client {

// One replica's word: `from`, or that of whoever can be reached first.
struct StaleSource {
    std::optional<consensus::ReplicaId> from;
};

// Leaves of `range` what is behind the last key of a page that says `more`.
void continue_behind(kvstore::Range& range, const Bytes& last);

class RangePages {
 public:
    // `client` outlives it. `limit`: items in all, 0 for all there are; a count is not limited. `call` is of each page.
    RangePages(Client& client, kvstore::Range range, std::uint64_t limit = 0,
               std::optional<StaleSource> stale = std::nullopt, CallOptions call = {});

    // The next page; false when the last one was given.
    [[nodiscard]] Answer<bool> next(ReadResult& page);
    // The limit ended before the range did.
    [[nodiscard]] bool more() const { return more_; }

    // Instead of next(): `for (const Answer<ReadResult>& page : pages)`. A failure is the last one.
    class Iterator {
     public:
        explicit Iterator(RangePages& pages) : pages_(&pages) { ++*this; }
        const Answer<ReadResult>& operator*() const { return page_; }
        Iterator& operator++();
        bool operator==(std::default_sentinel_t) const { return pages_ == nullptr; }

     private:
        RangePages* pages_;
        Answer<ReadResult> page_;
    };
    [[nodiscard]] Iterator begin() { return Iterator(*this); }
    [[nodiscard]] static std::default_sentinel_t end() { return {}; }

 private:
    [[nodiscard]] ReadResult ask();
    [[nodiscard]] bool is_pinned() const { return range_.revision || pinned_; }
    [[nodiscard]] Answer<void> pin(ReadResult& page);

    Client& client_;
    kvstore::Range range_;
    std::uint64_t left_;
    std::optional<StaleSource> stale_;
    CallOptions call_;
    bool pinned_ = false;  // its time is one at which nothing changes any more
    bool first_ = true;
    bool done_ = false;
    bool more_ = false;
};

}  // namespace loyal::client
