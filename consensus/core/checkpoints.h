// Checkpoints compares the hash of the local state (the state root) at each checkpoint with the root that a quorum has
// certified. When the local state is unusable, it chooses the checkpoint to fetch (protocol.md S1 and S3 to S6). It
// follows PBFT (OSDI'99 §4.3; Castro's thesis §5.3), except that there are no CHECKPOINT messages. Instead, the primary
// puts the root into a block header, and the replicas certify it by voting for that block.
//
// After a block at a checkpoint height is executed, the state root is computed in the background and stored. The header
// of the block at the next checkpoint height contains that root. The earlier checkpoint becomes stable once that block
// is committed. Execution can also take an extra checkpoint between two regular ones, whose root is in the header
// extra_checkpoint_delay blocks later (S8).
//
// The local state counts as lost if it is corrupt, if it differs from the certified state, or if the peers have
// truncated the blocks needed to bring it up to date. The replica then stops executing, serving reads and proposing. It
// requests a state transfer by emitting a FetchState effect (an action for the code that runs the consensus core). That
// code fetches and installs the state, and creates a new core.
//
// The methods start(), computed(), committed(), lose() and offered() return true if the event passed to them shows that
// the local state is lost. The caller then drops the blocks that can no longer be executed.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core/outbox.h"
#include "consensus/core/setup.h"

namespace loyal::consensus {

class Checkpoints {
 public:
    // Initializes from the data recovered at startup. `chain` holds the headers of the recent committed blocks, up to
    // height `committed`. The constructor does not check the local state or emit effects; start() does that.
    Checkpoints(const Setup& setup, Outbox& out, const Recovered& recovered, const std::vector<Header>& chain,
                Height committed);
    [[nodiscard]] bool start(Height certified_top, const Now& now);

    // ---- Checkpoint state hashes in block headers (protocol rules N3, S4)
    // Returns the state hash (root) that the header of the block at `height` must contain. A header at a checkpoint
    // height contains the hash of the state at the previous checkpoint. For a header that contains no such hash, the
    // result is all zeros. Returns nullopt while this replica is still computing the hash.
    [[nodiscard]] std::optional<StateRoot> to_carry(Height height) const;
    [[nodiscard]] bool agrees(const Header& header) const;
    // Returns true if the block at height `next` must contain a checkpoint's state hash (root) that this replica is
    // still computing. The replica cannot accept the block until it has that hash. The delay is not the primary's
    // fault, so meanwhile this replica suspends its timeouts for a primary that makes no progress or omits requests.
    [[nodiscard]] bool awaits_own_root(Height next, Height executed) const;

    // ---- Events that can make a checkpoint stable (protocol rules S1, S3 to S5)
    // Records that the hash of the local state at a checkpoint has been computed and stored. Returns true if the local
    // state turns out to differ from the certified one.
    [[nodiscard]] bool computed(const StateRoot& root, const Now& now);
    // Records a newly committed header. Returns true if it shows that the local state differs from the certified one.
    [[nodiscard]] bool committed(const Header& header, const Now& now);
    // Records that the blocks up to height `top` have a commit certificate. With that certificate, this replica can
    // prove to peers that the checkpoint hashes in those blocks' headers are correct.
    void certified(Height top, const Now& now);
    // Records a committed header that was missing from the log at startup and has been fetched again. `top` is as for
    // certified(). Returns true if the header shows that the local state differs from the certified one.
    [[nodiscard]] bool restored(const Header& header, Height top, const Now& now);
    void executed(const Executed& block);

    // ---- Replacing the local state (protocol rules S1, S6)
    [[nodiscard]] bool lose(const StateLost& loss, std::uint64_t tick);
    // Handles a peer's response to a request for blocks that the peer has already truncated from its log. The response
    // offers a stable checkpoint instead, and `proof` shows that a quorum certified it. The caller must have verified
    // `proof`. Returns true if this replica now has to replace its state by state transfer.
    [[nodiscard]] bool offered(ReplicaIndex from, const CheckpointProof& proof, const Now& now);
    // Repeats the request for a state transfer (the FetchState effect) if the transfer is still unfinished 30 seconds
    // after the last request. Called on each timer tick.
    void remind(std::uint64_t tick);
    // If a block up to `committed` carries a newer checkpoint than the one that the transfer targets, the log has lost
    // that block or the checkpoint's own. Returns the height of the header that must be fetched, because in an idle
    // cluster no later block supplies it.
    [[nodiscard]] std::optional<Height> missing_header(Height committed) const;

    [[nodiscard]] bool state_lost() const { return !loss_.why.empty(); }
    [[nodiscard]] const StateLost& loss() const { return loss_; }
    // Returns true if reads may be served: the state is intact, and is at least as new as any state from which this
    // replica served reads before.
    [[nodiscard]] bool may_answer_from(Height executed) const { return !state_lost() && executed >= serves_from_; }
    [[nodiscard]] Height stable() const { return stable_.height; }
    void check_invariants(Height executed) const;

 private:
    // A checkpoint that a peer offered in place of blocks that it has truncated from its log (protocol rule S6).
    struct Offer {
        // This replica's committed height at the time when the peer offered the checkpoint.
        Height wanted;
        // Tick at which the peer first offered a checkpoint while this replica was at its present committed height. An
        // offer from too few peers starts a state transfer only after a delay, which counts from this tick.
        std::uint64_t since = 0;
        StateRoot root;
        Header block;
    };

    // A state root in a committed header, and that header's height.
    struct Certified {
        crypto::Digest root;
        Height carrier;
    };

    [[nodiscard]] Height carried_by(Height height) const;
    void remember(const Header& header, Height committed);
    [[nodiscard]] bool check_root(Height checkpoint, const Now& now);
    void emit_stable(Height executed);
    void forget_old_roots(Height committed);
    void note_proven(const StateRoot& root, Height executed);
    [[nodiscard]] bool believes_offers(const Now& now) const;
    [[nodiscard]] const Offer* best_offer() const;
    void want_state(const StateRoot& root, const Header& block, std::uint64_t tick);

    const Setup& setup_;
    Outbox& out_;
    // Hashes of the local state at recent checkpoints, by height. Normally holds the newest two.
    std::map<Height, crypto::Digest> roots_;
    // State hashes of the newest few checkpoints according to committed block headers, by checkpoint height.
    std::map<Height, Certified> certified_roots_;
    std::map<Height, Header> headers_;  // Headers of the newest few committed blocks at checkpoint heights.
    // The last committed headers. A replica without a state learns that a block was an extra checkpoint only from the
    // header that carries its root, and then needs that block's header to fetch the checkpoint.
    std::deque<Header> recent_headers_;
    Height extra_;           // Height of the last extra checkpoint that this replica has executed, or 0.
    bool replaces_regular_;  // True if the next regular header carries the root of `extra_` again.
    StateRoot regular_;  // The last regular checkpoint of the local state. Extra ones can displace it from `roots_`.
    // The newest stable checkpoint: its state hash is in a block header that has a commit certificate.
    StateRoot stable_;
    // Height of the last checkpoint that was announced as stable to the code that runs the consensus core. That
    // announcement (the Stable effect) allows the log to be truncated.
    Height stable_emitted_;
    // The reason why the local state is unusable and is being fetched from peers. Its text is empty if the state is
    // intact.
    StateLost loss_;
    // The reason why startup found the local state unusable. Its text is empty if the state was intact. It is kept
    // until start() requests the state transfer.
    StateLost lost_at_start_;
    // Reads are refused until the block at this height has been executed. Before its last restart, the replica may have
    // served reads from the state at this height, and clients must not see an older state afterwards.
    Height serves_from_;
    // The most recent request for a state transfer (the FetchState effect), kept so that it can be repeated.
    std::optional<FetchState> transfer_;
    std::uint64_t transfer_request_tick_ = 0;   // Tick at which the state transfer was last requested.
    std::vector<std::optional<Offer>> offers_;  // The latest checkpoint offer from each peer.
};

}  // namespace loyal::consensus
