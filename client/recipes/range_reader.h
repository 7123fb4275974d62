// RangeReader is the one loop over the pages of a range. RangePages and read_whole() are its public forms.
//
// The first page fixes the revision: the replicas must agree on it, and all further pages are read at it. A reader
// does not delay compaction, so a later page can fail with Status::compacted.
#pragma once

#include <memory>

#include "client/recipes/page_read.h"

namespace loyal::client {

// Only one page may be requested at a time, and no method may be called until that page has arrived. A reader that
// uses next() must be owned by a shared_ptr.
class RangeReader : public std::enable_shared_from_this<RangeReader> {
 public:
    static constexpr int restarts_max = 10;

    // The arguments are those of RangePages. A selection applies to the first page only, which then has the total.
    RangeReader(Client& client, kvstore::Range range, CallOptions call = {}, std::uint64_t limit = 0,
                std::optional<StaleSource> stale = std::nullopt, PageRevisions revisions = PageRevisions::same);

    // These two methods read the next page, or return the failed read. A page can be requested again after a failure.
    // Its `revision` is that of the store, which may be newer than its data.
    void next(Client::OnRead done);
    [[nodiscard]] ReadResult next_sync();

    // Goes back to the first page, at the current revision, if `status` means that the revision which this reader chose
    // has been compacted. The caller must then discard the pages so far. Returns false after `restarts_max` times.
    [[nodiscard]] bool starts_again(kvstore::Status status);

    [[nodiscard]] Client& client() const { return client_; }
    [[nodiscard]] bool is_done() const { return position_.is_done; }
    // Returns the keys that have not been read. After the first page, it has the revision of the data, unless that was
    // read at a time in the past or with PageRevisions::latest.
    [[nodiscard]] const kvstore::Range& rest() const { return position_.rest; }

 private:
    struct Position {
        kvstore::Range rest;
        std::uint64_t left = 0;  // The number of items that the limit still allows.
        bool is_pinned = false;  // True once every further page is certain to show the same state.
        bool is_done = false;
    };

    [[nodiscard]] PageRead request() const;
    [[nodiscard]] CallOptions call() const;
    // Moves past `page`. Returns false if the page must be discarded and requested again.
    [[nodiscard]] bool take(const ReadResult& page);
    void pin(const ReadResult& page, bool has_more);

    Client& client_;
    const CallOptions call_;
    std::optional<StaleSource> stale_;
    const PageRevisions revisions_;
    Position start_, position_;
    bool in_order_ = false;
    int restarts_ = 0;
};

}  // namespace loyal::client
