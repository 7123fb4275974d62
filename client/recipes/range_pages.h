// RangePages reads a range of any length page by page, with all pages at the same revision. It fetches the next page
// while the caller works on the current one, so two pages are in memory. It does not delay compaction: if the revision
// is compacted after the first page, a later one fails with Status::compacted. Not thread-safe.
#pragma once

#include <cstdint>
#include <future>
#include <iterator>
#include <memory>
#include <optional>

#include "client/recipes/answer.h"

namespace loyal::client {

// An option that makes RangePages read from a single replica, so the results are unverified and may be stale. The
// replica is `from`, or the first reachable one if `from` is absent.
struct StaleSource {
    std::optional<consensus::ReplicaId> from;
};

enum class PageRevisions : std::uint8_t {
    same,  // The pages are a snapshot.
    // Each page shows the newest state. Compaction cannot fail the read, but it may see only part of a transaction.
    latest,
};

// Narrows `range` so that it reads the next page. `last` is the last key of the previous page.
void continue_behind(kvstore::Range& range, const Bytes& last);

class RangeReader;

class RangePages {
 public:
    // `client` must outlive this object. `limit` and `range.limit` each bound the number of items over all pages,
    // unless they are 0 or the read only counts. `call` applies to each page.
    RangePages(Client& client, kvstore::Range range, std::uint64_t limit = 0,
               std::optional<StaleSource> stale = std::nullopt, CallOptions call = {},
               PageRevisions revisions = PageRevisions::same);

    // Reads the next page into `page`, whose `revision` is revision() if that is known. Returns false if there are no
    // more pages.
    [[nodiscard]] Answer<bool> next(ReadResult& page);
    // After the last page, returns true if the range has more items than the limit allowed.
    [[nodiscard]] bool more() const { return more_; }
    // After the first page, returns the revision of the data, from whose successor a watch can continue. The replicas
    // agree on it, unless the read is stale, or is of a single key without CallOptions::exact_revision. Returns nullopt
    // with PageRevisions::latest, and may do so with Range::at.
    [[nodiscard]] std::optional<kvstore::Revision> revision() const { return revision_; }
    // Returns the store's revision when the first page was read, which differs from revision() in a read of the past.
    [[nodiscard]] std::optional<kvstore::Revision> store_revision() const { return store_revision_; }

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
    std::shared_ptr<RangeReader> reader_;  // The client's thread uses it while `ahead_` is pending.
    std::future<ReadResult> ahead_;
    std::optional<kvstore::Revision> revision_, store_revision_;
    bool more_ = false;
};

// Returns the limit of the next page's query if `wanted` more items are to be read. 0 means all of them.
[[nodiscard]] std::uint32_t page_limit(std::uint64_t wanted);

}  // namespace loyal::client
