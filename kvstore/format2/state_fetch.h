// StateFetch is the StateFetcher for state format 2. It assembles the checkpoint with a StateBuilder.
// The state's Merkle tree groups records into hash buckets. StateFetch descends that tree and verifies each piece
// against the level above it: first subtrees, then each bucket's leaves, then the records. Records that the old local
// state holds with the right digest are reused. The rest is requested from all peers in parallel.
//
// Memory use is the sum of the following parts, plus at most one bucket and one response:
// - the tree's lowest level: 2 MiB, or twice that after switching to a newer checkpoint
// - responses: about FetchPeerLimits::bytes_max
// - records of incomplete buckets: about FetchOptions::gathered_bytes_max
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/messages.h"
#include "kvstore/format2/state_builder.h"
#include "kvstore/format2/target_tree.h"
#include "kvstore/tables/state_digest.h"
#include "kvstore/transfer/state_fetcher.h"

namespace loyal::kvstore {

// The remains of this replica's previous state, which a transfer can reuse. The data may be outdated, partly corrupt or
// absent, so StateFetch verifies everything that it takes from here.
class LocalState {
 public:
    virtual ~LocalState() = default;
    // Returns the digests of one Merkle subtree, as found in each local checkpoint. The list may be empty.
    [[nodiscard]] virtual std::vector<std::vector<crypto::Digest>> subtrees(std::uint32_t index) = 0;
    // Returns the Merkle leaves of one hash bucket, once for each local checkpoint that has them. The list may be
    // empty.
    [[nodiscard]] virtual std::vector<std::vector<Leaf>> leaves(Bucket bucket) = 0;
    // Looks up the local records for the given Merkle leaves, which all belong to one hash bucket. Returns those that
    // can be read, in any order. A record may come from the current state or from any checkpoint.
    [[nodiscard]] virtual std::vector<StateRecord> records(const std::vector<Leaf>& wanted) = 0;
};
// A LocalState for a replica that has no previous state to reuse.
class NoLocalState final : public LocalState {
 public:
    [[nodiscard]] std::vector<std::vector<crypto::Digest>> subtrees(std::uint32_t) override { return {}; }
    [[nodiscard]] std::vector<std::vector<Leaf>> leaves(Bucket) override { return {}; }
    [[nodiscard]] std::vector<StateRecord> records(const std::vector<Leaf>&) override { return {}; }
};

class StateFetch : public StateFetcher {
 public:
    // `builder` and `local` must outlive this object. `builder` must have been started with the same `target`.
    StateFetch(const FetchOptions& options, const StateRoot& target, StateBuilder& builder, LocalState& local);

    void on_chunk(consensus::ReplicaIndex from, const consensus::StateChunk& chunk) override;
    [[nodiscard]] bool work() override;
    [[nodiscard]] std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> take_requests() override;
    [[nodiscard]] FetchProgress progress() const override;

 private:
    using PeerChoice = std::optional<consensus::ReplicaIndex>;
    struct WantedBucket {
        Bucket bucket = 0;
        PeerChoice avoid;
    };
    struct WantedRecord {
        Leaf leaf;
        PeerChoice avoid;
    };
    struct Wanted {
        std::deque<std::pair<std::uint32_t, PeerChoice>> subtrees;
        std::deque<WantedBucket> buckets;
        std::deque<WantedRecord> records;
        [[nodiscard]] bool nothing() const { return subtrees.empty() && buckets.empty() && records.empty(); }
    };
    // The fields by which a response is matched to its request.
    struct RequestKey {
        consensus::ReplicaIndex peer;
        consensus::StatePart part = consensus::StatePart::subtree;
        std::uint32_t index = 0;
        friend auto operator<=>(const RequestKey&, const RequestKey&) = default;
    };
    struct Outstanding {
        // If this request is for Merkle leaves: the length of its range of hash buckets, and how many are not empty.
        std::uint32_t count = 0, filled = 0;
        // The Merkle leaves that identify the requested records, if this request is for records.
        std::vector<Leaf> leaves = {};
        FetchPeers::Ticket ticket = {};
    };
    using Requests = std::map<RequestKey, Outstanding>;
    // A hash bucket of the state whose Merkle leaves are known, but whose records have not all arrived yet.
    struct Gathering {
        std::vector<Leaf> leaves;
        std::vector<StateRecord> records;
        std::set<consensus::LeafName> missing;
        std::size_t bytes = 0;  // Total size of the records collected so far for this bucket.
    };
    enum class BucketState : std::uint8_t { unknown, wanted, gathering, done };

    // ---- Functions that decide which checkpoint to fetch, and when to switch to a newer one
    [[nodiscard]] bool has_unrequested() const override { return !wanted_.nothing(); }
    void begin();
    void move_on();
    // Finishes the transfer or switches to a newer checkpoint, once all data of the current checkpoint has arrived.
    // Returns true if more work remains.
    [[nodiscard]] bool complete();

    // ---- Functions that descend the Merkle tree and collect the records of each hash bucket
    // Obtains one subtree of the checkpoint's Merkle tree (target_tree.h). It reuses the subtree from the previously
    // fetched checkpoint or the local state if possible, and otherwise queues a request for it.
    void look_for_subtree(std::uint32_t part);
    // Starts obtaining every Merkle subtree that has not been verified yet. Call it once the top levels of the tree
    // have been verified.
    void look_below_top();
    [[nodiscard]] bool open_buckets();
    [[nodiscard]] bool may_open() const;
    void open(Bucket bucket);
    void begin_gathering(Bucket bucket, std::vector<Leaf> leaves, const std::vector<Leaf>& kept);
    void add(Gathering& into, StateRecord record);
    void complete_if_whole(Bucket bucket);
    void mark_done(Bucket bucket);

    // ---- Functions that send requests to peers and handle their timeouts
    [[nodiscard]] bool request_next();
    [[nodiscard]] bool request_subtree();
    [[nodiscard]] bool request_leaves();
    [[nodiscard]] bool extends(Bucket first, std::uint32_t count, const WantedBucket& next) const;
    [[nodiscard]] bool request_records();
    [[nodiscard]] PeerChoice choose(consensus::StatePart part, std::uint32_t index, PeerChoice avoid);
    void send(consensus::ReplicaIndex peer, consensus::StateRequest request, Outstanding one,
              FetchPeers::ResponseSize size);
    // Removes a request from the outstanding ones, and requeues the items that are still missing ahead of new ones.
    Outstanding retire(Requests::iterator at, PeerChoice avoid);
    void expire();
    // Removes from the queues the items that a late response has supplied.
    void forget_supplied();

    // ---- Functions that process the peers' responses. Each `use` function returns the reason why the received chunk
    // is invalid, or an empty string if it is valid.
    [[nodiscard]] std::string use(const consensus::StateChunk& chunk, const Outstanding& request);
    [[nodiscard]] std::string use_subtree(const consensus::StateChunk& chunk);
    [[nodiscard]] std::string use_leaves(const consensus::StateChunk& chunk, const Outstanding& request);
    [[nodiscard]] std::string use_records(const consensus::StateChunk& chunk, const Outstanding& request);
    // Returns true if the chunk is a valid response to a request that timed out.
    [[nodiscard]] bool take_late(const RequestKey& key, const consensus::StateChunk& chunk);
    [[nodiscard]] bool is_missing(const Leaf& leaf) const;
    void drop(consensus::ReplicaIndex peer, const std::string& why);

    StateBuilder& builder_;
    LocalState& local_;
    bool settled_ = false;

    TargetTree tree_;
    std::vector<BucketState> bucket_states_;
    std::size_t buckets_done_ = 0;
    // The subtree with which the pass over the current target begins, counting from 0. A pass wraps around.
    std::uint32_t first_subtree_ = 0;
    // For each verified subtree whose hash buckets have not all been examined, the next bucket to examine.
    std::deque<Bucket> cursors_;
    std::map<Bucket, Gathering> gathering_;
    std::size_t gathered_bytes_ = 0;
    // The first guess is high, so that the first requests do not fill the line for long if the records are large.
    RunningMean record_bytes_{32 << 10};
    RunningMean bucket_leaves_{16};  // The number of leaves in a bucket that is not empty.

    Wanted wanted_;
    Requests outstanding_;
    std::size_t subtrees_requested_ = 0, buckets_requested_ = 0;  // The totals of `outstanding_`.
    std::size_t upper_requests_ = 0;  // The number of requests since the last one for records.
    // The latest requests for the current checkpoint that timed out, but whose responses may still arrive.
    Requests late_;
    // The number of timeouts for each key. That many responses with the key may fail to match the latest request.
    std::map<RequestKey, std::size_t> given_up_;
    std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> requests_;
};

}  // namespace loyal::kvstore
