// StateFetcher is the receiving side of state transfer. It fetches a certified checkpoint from the other replicas
// (protocol.md S6; PBFT's hierarchical state transfer, Castro's thesis §5.3.2). Each state format has a subclass that
// knows its Merkle tree: StateFetch for format 2, and TreeFetch for format 3.
//
// A peer that sends an invalid response is reported and dropped for the rest of the transfer. A slow peer gets fewer
// requests, and its late responses are still used. A peer that no longer has the checkpoint is retried later.
//
// The class is single-threaded and does no network I/O. The caller passes in received chunks and the time, calls work()
// until it returns false, and sends the requests returned by take_requests().
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/messages.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/tables/state_digest.h"
#include "kvstore/transfer/fetch_peers.h"

namespace loyal::kvstore {

struct FetchOptions {
    consensus::ReplicaIndex self;
    std::size_t replicas = 0;
    Salt salt;
    FetchPeerLimits peers;
    FetchPeers::IsLinked is_linked = {};
    // The most records that one request fetches. At most limits::state_names_max.
    std::size_t names_per_request = 512;
    StateFormats formats = {};
    // The next two fields apply only to state format 2.
    std::size_t buckets_per_step = 64;  // The number of buckets that one call to work() examines.
    std::size_t gathered_bytes_max = std::size_t{16} << 20;
};

struct FetchProgress {
    // The ratio of these two fields is the fraction that is done. State format 3 has no buckets, but uses the same
    // scale.
    std::size_t buckets_done = 0;
    std::size_t buckets_total = buckets;
    std::uint64_t records_fetched = 0;
    std::uint64_t records_local = 0;  // Records reused from this replica's previous state.
    // Records that were already in the destination store when the transfer began or resumed.
    std::uint64_t records_kept = 0;
    std::uint64_t bytes = 0;  // Total size of the valid chunks received.
    std::uint64_t requests = 0;
    std::uint64_t late = 0;         // Number of requests that timed out.
    std::uint64_t unsolicited = 0;  // Number of chunks received that matched no request.
    std::size_t peers_dropped = 0;
    // An estimate of the bytes that remain to be written, or 0 if there is none.
    std::uint64_t bytes_left = 0;
};

struct DroppedPeer {
    consensus::ReplicaIndex peer;
    std::string why;
};

struct TreeBuilderLimits;

// The stores of a transfer, which must outlive its StateFetcher.
struct TransferStores {
    Store& destination;
    // The state that is being replaced, whose records are reused. Either may be null.
    Store* old = nullptr;
    const Checkpoints* old_checkpoints = nullptr;
    bool is_in_place = false;  // True if `destination` holds that state, which is to be repaired (tree_repair.h).
};

class StateFetcher {
 public:
    // Starts or resumes a transfer, with the subclass for the target's state format. Fails with Errc::conflict if the
    // destination holds a complete state or a part of one that the target cannot reuse, or with the store's errors.
    [[nodiscard]] static Result<std::unique_ptr<StateFetcher>> begin(const FetchOptions& options,
                                                                     const StateRoot& target,
                                                                     const TransferStores& stores,
                                                                     const CheckpointOptions& store_options,
                                                                     const TreeBuilderLimits& limits);
    // Returns true if the checkpoint at `target` can be fetched with TransferStores::is_in_place.
    [[nodiscard]] static bool can_fetch_in_place(const CheckpointOptions& store_options, consensus::Height target) {
        return store_options.formats.at(target) == StateFormat::tree;
    }

    StateFetcher(const StateFetcher&) = delete;
    StateFetcher& operator=(const StateFetcher&) = delete;
    virtual ~StateFetcher() = default;

    // Offers a newer certified checkpoint as the transfer's next target, replacing any earlier offer. The transfer does
    // not switch immediately, because under load newer checkpoints appear constantly. It switches in two cases:
    // - Too few peers still serve the current target: all of the remaining ones could be faulty.
    // - The current target is complete. The transfer then fetches only the differences, which reduces the replica's
    //   lag.
    // The checkpoint must have passed can_switch_to().
    void want(const StateRoot& newer);
    // Returns false if the checkpoint at `height` needs a new transfer, because it has another state format.
    [[nodiscard]] bool can_switch_to(consensus::Height height) const {
        return options_.formats.at(height) == options_.formats.at(target_.height);
    }

    virtual void on_chunk(consensus::ReplicaIndex from, const consensus::StateChunk& chunk) = 0;
    // Reports that a part of a large message, presumably a chunk, has arrived from a peer.
    void on_arriving(consensus::ReplicaIndex from);
    // Sets the current monotonic time. Call it before the first work(), and then at least ten times per second. A
    // longer pause is taken for a stall of this process, and does not count against the peers.
    void tick(std::uint64_t now_ms);
    // Does one step of the transfer's local processing, and returns true if it should be called again. Each step is
    // short, except the one that verifies the whole state.
    [[nodiscard]] virtual bool work() = 0;
    // Handles timeouts and returns the requests to send. Pass in all received chunks first.
    [[nodiscard]] virtual std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> take_requests() = 0;

    [[nodiscard]] const StateRoot& target() const { return target_; }
    [[nodiscard]] bool done() const { return finished_; }
    // Returns the storage error that aborted the transfer, if any. Errc::corrupted means that the assembled state
    // does not match the target.
    [[nodiscard]] const std::optional<Error>& failed() const { return failed_; }
    // Returns true if no usable peer has the target checkpoint and no newer checkpoint is known. The transfer keeps
    // retrying the peers in the meantime.
    [[nodiscard]] bool stale() const;
    // Returns true if all peers that still serve the target checkpoint could be faulty and stall the transfer.
    [[nodiscard]] bool needs_newer() const { return has_unrequested() && peers_.too_few_serve(); }
    [[nodiscard]] virtual FetchProgress progress() const;
    // Returns the peers that were dropped since the last call, with the reason for each.
    [[nodiscard]] std::vector<DroppedPeer> take_dropped() { return std::exchange(dropped_, {}); }

 protected:
    // The mean of recent samples, starting from a guess.
    struct RunningMean {
        double value = 0;
        double weight = 1;
        void add(std::size_t sum, std::size_t count);
    };

    StateFetcher(const FetchOptions& options, const StateRoot& target);

    // Returns how many items of `item_bytes` each fit into `bytes`, from 1 to `count_max`.
    [[nodiscard]] static std::size_t fitting_items(std::size_t bytes, double item_bytes, std::size_t count_max);
    // Returns true if a missing part of the target is waiting for a peer that can take the request.
    [[nodiscard]] virtual bool has_unrequested() const = 0;
    // Decides, when the target is complete, whether to continue with the newer checkpoint.
    [[nodiscard]] bool prefers_newer();
    // Records an error as the failure of the transfer. Returns true if there is none.
    [[nodiscard]] bool succeeds(Result<void> result);
    // The caller must already have abandoned the peer's outstanding requests.
    void drop_peer(consensus::ReplicaIndex peer, const std::string& why);

    const FetchOptions options_;
    FetchPeers peers_;
    std::uint64_t now_ms_ = 0;  // The transfer's time, which omits stalls of this process.
    StateRoot target_;
    // A newer checkpoint to switch to when the current target is complete or unavailable.
    std::optional<StateRoot> newer_;
    bool finished_ = false;
    std::optional<Error> failed_;
    FetchProgress counts_;

 private:
    std::uint64_t ticked_ms_ = 0;  // The caller's time.
    // The distance in blocks between the completed checkpoint and the newer one, the last time that the transfer
    // continued with a newer one.
    consensus::Height behind_{~std::uint64_t{0}};
    std::vector<DroppedPeer> dropped_;
};

// Starts or resumes the transfer of a checkpoint of format 2 into `store`. It is defined in kvstore/format2/. `old` has
// the checkpoints of the state that is being replaced, whose records are reused, and may be null. `store` and `old`
// must outlive the returned object. Fails with Errc::conflict if `store` holds a complete state, or with the store's
// errors.
[[nodiscard]] Result<std::unique_ptr<StateFetcher>> begin_linked_fetch(const FetchOptions& options,
                                                                       const StateRoot& target, Store& store,
                                                                       const CheckpointOptions& store_options,
                                                                       const Checkpoints* old);

}  // namespace loyal::kvstore
