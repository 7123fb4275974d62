// A cluster of consensus cores without I/O, for hand-written schedules. Each message waits in `bag` until the test
// delivers it. Each Persist (log write) waits until the test or `auto_persist` completes it, and a crash discards the
// pending ones. Messages between replicas pass through the real verifier. A Byzantine replica ("traitor") has no core:
// the test builds its messages and signs them with its key.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/core.h"
#include "sim/devices/sim_signer.h"

namespace loyal::consensus::test {

struct Packet {
    ReplicaIndex from;
    ReplicaIndex to;
    PeerMessage message;
};

struct Shape {
    std::size_t n = 4;
    FaultModel fault_model = FaultModel::byzantine;
    std::uint64_t window = 8;
    std::vector<std::string> rules_off;
    std::set<std::size_t> traitors;  // The Byzantine replicas, which run no core.
    std::uint64_t tick_ms = 10;
    std::function<void(Options&)> tune = nullptr;  // changes the options of each core before it is made
    std::uint64_t checkpoint_interval = 0;         // In blocks; 0 disables checkpoints.
    // Returns the next deadline in the state after a block (rule B5). If unset, the state never has a deadline.
    std::function<std::optional<Hlc>(const Header&)> due = nullptr;
    std::uint8_t feature_version = feature_version_newest;  // Used by all cores and by block().
    // If set, each executed block requests another one after this much time has elapsed (rule H7).
    std::optional<std::uint64_t> wait_ms = {};
};

class TestCluster {
 public:
    explicit TestCluster(Shape shape);

    struct Replica {
        std::unique_ptr<Core> core;
        std::vector<LogRecord> log;  // durable
        std::deque<Persist> unsynced;
        std::vector<BlockPtr> executed;  // volatile state, rebuilt from the log
        std::map<Height, BlockPtr> executed_ever;
        std::vector<crypto::Digest> digests{crypto::Digest{}};
        std::deque<BlockPtr> to_execute;
        std::deque<Envelope> to_readmit;  // Envelopes that wait for the executor to recheck their admission.
        std::vector<Accuse> accusations;
        std::vector<std::string> traces;
        std::vector<std::string> rejections;
        std::vector<Send> gated;  // Messages that are held until their PersistId is durable.
        PersistId durable;
        bool auto_persist = true;
        bool auto_execute = true;
        // Why the votes were lost, if they were. The next core then starts as an amnesiac (rule A1).
        std::string votes_lost;
        // `executed_ever` as it was before each disk loss or rollback.
        std::vector<std::map<Height, BlockPtr>> executed_before_losses;

        // ---- Checkpoints (if Shape::checkpoint_interval is set). The state at `base` survives a crash. After a
        // restart, later blocks are re-executed from the log and their roots are recomputed.
        BlockRef base;
        std::map<Height, crypto::Digest> roots;      // durable
        std::map<Height, Header> checkpoint_blocks;  // The headers of executed or installed checkpoint blocks.
        std::deque<Height> roots_due;                // Executed checkpoints whose root is not computed yet.
        std::vector<Stable> stable;
        std::vector<FetchState> fetches;
        std::optional<Header> installed;
        Height released;           // The log may be truncated below this height.
        Height log_first;          // lowest height of a block in the log
        std::string lost;          // Why the state store is corrupt; empty if it is intact.
        bool wrong_roots = false;  // If true, the replica computes wrong roots from a correct state.
        bool auto_root = true;     // If true, a root is computed as soon as its block is executed.
        bool truncates = true;     // If true, the log is truncated at each stable checkpoint.
        bool knows_stable = true;  // If true, a restart passes the log's newest checkpoint to the core.
    };

    // ---- Inputs
    void submit(std::size_t replica, const std::string& text, std::uint64_t seq = 1, std::uint64_t session = 1);
    void submit(std::size_t replica, const Envelope& envelope, std::optional<ReplicaIndex> relayed_by = std::nullopt);
    void transfer(std::size_t from, std::size_t to) {  // Tells `to` that a chunk of a large message has arrived.
        step(to, Transfer{ReplicaIndex(static_cast<std::uint16_t>(from))});
    }
    void measure_rates();  // Delivers a padded probe on every connection.
    void input(std::size_t replica, const Input& any) { step(replica, any); }
    void tick(std::size_t replica, std::size_t times = 1);
    void tick_all(std::size_t times = 1);
    void end_batch(std::size_t replica);
    void persist_one(std::size_t replica);  // completes the oldest unsynced Persist
    void execute_one(std::size_t replica);  // does nothing if no block waits
    void execute_all(std::size_t replica);
    void set_clock(std::size_t replica, std::uint64_t wall_ms);
    // Sets all wall clocks forward or back, but not the monotonic clocks.
    void set_wall_clocks_by(std::int64_t ms) {
        wall_ms += static_cast<std::uint64_t>(ms);
        wall_error_ms += static_cast<std::uint64_t>(ms);
    }
    void root_all(std::size_t replica);       // computes the roots that are due
    void corrupt_state(std::size_t replica);  // Simulates a memory error that makes the replica's state diverge.
    void lose_state(std::size_t replica, const std::string& why);  // Tells the core that its state store is corrupt.
    // Tells the core that these committed blocks can no longer be read from its log.
    void log_damaged(std::size_t replica, std::vector<BlockRef> blocks);
    // Completes a state transfer in one step (rule S6): copies the most recently requested state from a replica that
    // has it, and starts a new core from it. Returns false if there is no request, or if no replica has a state with
    // the requested root and block.
    bool install(std::size_t replica);

    // ---- Network
    using Filter = std::function<bool(const Packet&)>;
    // Delivers the packets that match `filter`, including those sent in response. The others stay in `bag`.
    void deliver(const Filter& filter = [](const Packet&) { return true; });
    // Discards the undelivered packets that match `filter`.
    void drop(const Filter& filter);
    // Verifies `message` and passes it directly to the core of `to`. If verification fails, it passes on any evidence
    // of misbehavior in the message instead, and returns false.
    bool inject(std::size_t from, std::size_t to, const PeerMessage& message);
    // Runs `members` for `ticks` ticks, delivering the packets among them and dropping all others.
    void run(std::size_t ticks, const std::set<std::size_t>& members);
    void run(std::size_t ticks);

    // ---- Crashes
    void crash(std::size_t replica);  // Discards unsynced writes and volatile state.
    void restart(std::size_t replica);
    [[nodiscard]] Recovered recover(std::size_t replica) const;
    // Restarts the replica as an amnesiac with an empty data directory: its log, votes and state are gone.
    void lose_disk(std::size_t replica);
    // Restarts the replica with only the first `records` records of its log, without telling it about the loss.
    void roll_back(std::size_t replica, std::size_t records);
    // Simulates a new connection: each replica echoes the statements that it holds from the other (rule A1).
    void link_up(std::size_t one, std::size_t other);

    // ---- Signed messages for Byzantine replicas
    [[nodiscard]] Vote vote(std::size_t voter, View view, BlockRef prep, BlockRef com = {}) const;
    [[nodiscard]] ViewChange view_change(std::size_t voter, View view, Lock lock, Prepared last_prep,
                                         std::optional<Certificate> certificate = {}) const;
    [[nodiscard]] NewView new_view(std::size_t primary, View view, std::vector<ViewChange> changes, Lock base,
                                   std::optional<Certificate> certificate = {}) const;
    // Returns a signed child of `parent` with one envelope that contains `text`. `executed_digest` is the execution
    // digest at the block's height minus `shape.window`.
    [[nodiscard]] BlockPtr block(std::size_t primary, View view, const BlockRef& parent, Hlc parent_hlc,
                                 const std::string& text, const crypto::Digest& executed_digest = {},
                                 const StateRoot& checkpoint = {}) const;
    [[nodiscard]] Envelope envelope(const std::string& text, std::uint64_t seq = 1, std::uint64_t session = 1,
                                    std::uint16_t operations = 1) const;

    // ---- Inspection
    [[nodiscard]] Status status(std::size_t replica) const { return replicas[replica].core->status(); }
    [[nodiscard]] BlockRef genesis() const { return genesis_block(membership.context); }
    // check_agreement() throws Unsafe if different blocks were ever executed at the same height.
    struct Unsafe : std::runtime_error {
        using std::runtime_error::runtime_error;
    };
    void check_agreement() const;
    // Returns the last VIEW-CHANGE that `replica` sent, whether or not it was delivered.
    [[nodiscard]] std::optional<ViewChange> last_view_change(std::size_t replica) const;
    [[nodiscard]] std::vector<Packet> sent_by(std::size_t replica) const;
    [[nodiscard]] bool executed_text(std::size_t replica, const std::string& text) const;
    [[nodiscard]] static crypto::Digest root_of(const crypto::Digest& executed_digest);
    // Returns a proof of the newest checkpoint that `replica` can prove from its log, if any.
    [[nodiscard]] std::optional<CheckpointProof> newest_checkpoint(std::size_t replica) const;

    Shape shape;
    Membership membership;
    std::vector<std::unique_ptr<sim::SimSigner>> signers;
    std::unique_ptr<sim::SimSigner> client;
    sim::SimVerifier signatures;
    std::unique_ptr<MessageVerifier> verifier;
    std::vector<Replica> replicas;
    // Replaces the executor's admission check when a core rechecks an envelope in its pool.
    std::function<bool(std::size_t replica, const Envelope&)> admits = [](std::size_t, const Envelope&) {
        return true;
    };
    std::vector<Packet> bag;
    std::vector<Packet> history;        // Every packet that a core has sent.
    std::vector<PeerMessage> injected;  // Every message passed to inject(), including rejected ones.
    std::uint64_t wall_ms = 1'700'000'000'000;
    std::uint64_t wall_error_ms = 0;  // The sum of the set_wall_clocks_by() steps, modulo 2^64.
    std::uint64_t tick_ms = shape.tick_ms;
    std::uint64_t probe_bytes_per_ms = 1'000'000;  // The rate that a padded probe shows to its receiver.
    // Returns the size of the relays in the send queue of a replica. If absent, the queues are always empty.
    std::function<std::size_t(std::size_t)> relays_queued;

 private:
    void step(std::size_t replica, const Input& input);
    void apply(std::size_t replica, Effects effects);
    void apply_checkpoint(std::size_t replica, const Effect& effect);
    void truncate_log(std::size_t replica);
    void note_executed(std::size_t replica, const Block& block);
    void compute_root(std::size_t replica, Height height);
    [[nodiscard]] Blocks serve(std::size_t replica, const ServeCommitted& request) const;
    void recover_state(std::size_t replica, Recovered& recovered) const;
    void release(std::size_t replica);
    void make_core(std::size_t replica, const Recovered& recovered);
};

}  // namespace loyal::consensus::test
