// RangePages reads a range of any length page by page, with all pages at the same revision and only one page in memory.
// A range that fits in one page takes a single read. Otherwise the first page is read again through consensus to get an
// agreed revision, and all further pages are read at that revision. Not thread-safe.
#pragma once

#include <cstdint>
#include <iterator>
#include <optional>

#include "client/recipes/answer.h"

namespace loyal::client {

// An option that makes RangePages read from a single replica, so the results are unverified and may be stale. The
// replica is `from`, or the first reachable one if `from` is absent.
struct StaleSource {
    std::optional<consensus::ReplicaId> from;
};

// Narrows `range` so that it reads the next page. `last` is the last key of the previous page.
void continue_behind(kvstore::Range& range, const Bytes& last);

class RangePages {
 public:
    // `client` must outlive this object. `limit` is the maximum number of items over all pages, or 0 for no limit; it
    // does not apply to count-only reads. `call` applies to each page.
    RangePages(Client& client, kvstore::Range range, std::uint64_t limit = 0,
               std::optional<StaleSource> stale = std::nullopt, CallOptions call = {});

    // Reads the next page into `page`. Returns false if there are no more pages.
    [[nodiscard]] Answer<bool> next(ReadResult& page);
    // After the last page, returns true if the range has more items than `limit` allowed.
    [[nodiscard]] bool more() const { return more_; }

    // An alternative to next(): `for (const Answer<ReadResult>& page : pages)`. The iteration stops after a failure.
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
    [[nodiscard]] ReadResult read_page();
    [[nodiscard]] bool is_pinned() const { return range_.revision || pinned_; }
    [[nodiscard]] Answer<void> pin(ReadResult& page);

    Client& client_;
    kvstore::Range range_;
    std::uint64_t left_;
    std::optional<StaleSource> stale_;
    CallOptions call_;
    // True if the range is read as of a past timestamp, so all pages see the same data without fixing a revision.
    bool pinned_ = false;
    bool first_ = true;
    bool done_ = false;
    bool more_ = false;
};

// Returns the limit of the next page's query if `wanted` more items are to be read. 0 means all of them.
[[nodiscard]] std::uint32_t page_limit(std::uint64_t wanted);

}  // namespace loyal::client
