// Verifies the Merkle proofs of state format 3 (tree_proof.h) against a root, and joins the pages of a range. The
// functions are pure, verify no signatures, and fail with Errc::unauthentic and the reason.
#pragma once

#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/checkpoint/tree_proof.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

// Returns the smallest byte string that is greater than `key`. Unlike key_after(), it ignores the limit on keys.
[[nodiscard]] Bytes bound_after(ByteView key);
// `boundary.tree_key` must not be empty.
[[nodiscard]] crypto::Digest boundary_digest(const RangeBoundary& boundary);

struct CheckedRange {
    std::vector<Version> versions;  // They point into the proof.
    // The parts of the range that the proof does not cover, in key order. `versions` is complete only if they are
    // empty.
    std::vector<KeyGap> gaps;
};
[[nodiscard]] Result<CheckedRange> check_range_proof(const RangeProof& proof, const crypto::Digest& root);
[[nodiscard]] Result<StateFacts> check_tree_meta(const TreeProof& proof, const StateRoot& root);

// Returns the error message for a request that state format 2 cannot serve. `what` is its subject.
[[nodiscard]] std::string needs_format_3_text(std::string_view what);

// ---- Pages

// The part of a range that a client still needs.
struct PageRequest {
    Bytes begin;
    std::optional<Bytes> end = {};  // As in RangeProof.
    std::uint32_t limit = 0;        // The maximum number of existing keys; 0 means no limit.
    bool reverse = false;           // If true, the page covers the end of the range.
};

// Decides where a page ends. The rule is part of the protocol: a client rejects a page that ends elsewhere, so that a
// Byzantine replica cannot slow it down with tiny pages.
class PageFill {
 public:
    static constexpr std::size_t versions_max = 1000, bytes_enough = std::size_t{1} << 20U;

    explicit PageFill(std::uint32_t limit) : limit_(limit) {}
    void add(const Version& version);
    [[nodiscard]] bool is_full() const;

 private:
    std::size_t limit_, versions_ = 0, keys_ = 0, bytes_ = 0;
};
static_assert(PageFill::bytes_enough + limits::state_record_bytes_max + (1U << 20U) <= limits::frame_bytes_max,
              "a frame holds a page, with 1 MiB to spare for its paths and the certificate");

// Works like check_range_proof(), and also checks that `page` is the response to `request`.
[[nodiscard]] Result<CheckedRange> check_page(const RangeProof& page, const PageRequest& request,
                                              const crypto::Digest& root);

// Joins consecutive pages into the proof of their whole range. The result does not depend on where the pages ended.
class PageJoiner {
 public:
    explicit PageJoiner(bool reverse) : reverse_(reverse) {}
    // Adds a page that has passed check_page(), and whose gaps are known to be empty.
    void add(RangeProof page) { pages_.push_back(std::move(page)); }
    [[nodiscard]] RangeProof take();

 private:
    bool reverse_;
    std::vector<RangeProof> pages_;
};

}  // namespace loyal::kvstore
