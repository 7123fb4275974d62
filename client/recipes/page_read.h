// Reads one page of a range, even if the range starts with a very long run of deleted keys.
//
// Until deleted keys are compacted, a read has to scan past them, unless it reads the current state in state format 3
// under cluster feature version 7 or later. A long run of them can exceed the work limit of one read
// (docs/reference/limits.md, "Work limits"), which fails with too_large. This code then skips the run with count-only
// reads, and reads the page that follows. All of these reads use the same revision.
//
// - A count that scans the range returns the last key that it examined, and the page is read again from there.
// - In state format 3, a count usually comes from the tree and names no key. The range is then bisected: counts of its
//   halves show which half holds the first key.
#pragma once

#include <optional>

#include "client/recipes/range_pages.h"

namespace loyal::client {

// A state machine, without I/O, that yields the reads needed to fetch one page of a range. Unless the page starts in a
// long run of deleted keys, that is a single read.
class PageRead {
 public:
    // If `in_order` is true, the first read goes through consensus. With `stale`, all reads go to one replica.
    explicit PageRead(kvstore::Range range, bool in_order = false, std::optional<StaleSource> stale = std::nullopt)
        : range_(std::move(range)), in_order_(in_order), stale_(stale) {}

    // request() returns the next read to perform. is_ordered() returns true if that read must go through consensus.
    [[nodiscard]] kvstore::Range request() const;
    [[nodiscard]] bool is_ordered() const { return in_order_; }
    [[nodiscard]] const std::optional<StaleSource>& stale() const { return stale_; }
    // Processes the response to the last read that request() returned. Returns false if another read is needed, and
    // true if `result` now holds the page or the final failure. A page that takes several reads is read at one fixed
    // revision, and `result` then reports that revision and its timestamp.
    [[nodiscard]] bool take(ReadResult& result);
    // Returns true if take() would return true and leave `result` unchanged.
    [[nodiscard]] bool is_final(const ReadResult& result) const { return result.ok && !counting_ && !pinned_; }

 private:
    struct Moment {
        kvstore::Revision revision;
        consensus::Hlc hlc;
    };

    [[nodiscard]] bool take_page(const ReadResult& page);
    [[nodiscard]] bool take_count(const ReadResult& count);
    // Narrows the bisection after a complete count.
    void bisect(bool has_keys);
    void choose_middle();

    kvstore::Range range_;
    bool in_order_;
    std::optional<StaleSource> stale_;
    bool counting_ = false;
    int futile_counts_ = 0;
    // Number of reads so far that found only deleted keys and had to stop before the end of the range.
    std::uint64_t skips_ = 0;
    std::optional<Moment> pinned_;
    // During a bisection, the page's first key lies between the start of `range_` and `far_`. The next count covers
    // the part from that start to `middle_`, which is absent once no key lies between the two.
    std::optional<Bytes> far_, middle_;
    std::uint64_t bisections_ = 0;
};

// Like Client::read and Client::read_sync, but they also skip runs of deleted keys that are too long for one read to
// scan. `call` applies to each underlying read.
void read_page(Client& client, PageRead read, Client::OnRead done, const CallOptions& call);
void read_page(Client& client, kvstore::Range range, Client::OnRead done, const CallOptions& call = {});
[[nodiscard]] ReadResult read_page_sync(Client& client, PageRead read, const CallOptions& call);
[[nodiscard]] ReadResult read_page_sync(Client& client, kvstore::Range range);

}  // namespace loyal::client
