// VerifyPool decodes frames and verifies signatures on worker threads, off the event loop. A peer's connection has
// three queues, called lanes: one for votes, one for the other control frames (wire/fragments.h), and one for the rest.
// A vote or a heartbeat therefore never waits behind a block, even one from the same sender. Within a lane, results are
// delivered in arrival order. Only a vote overtakes a control frame, so a proposal follows the NEW-VIEW and the
// heartbeat that arrived before it.
//
// The lanes take turns in a FairQueue, so no party's flood can delay the frames of another. A turn does a bounded
// amount of work and may end in the middle of a message, so a message with thousands of signatures is verified over
// several turns, with rests between them while its sender has a CPU limit. The Scheduler limits how much each party
// submits.
//
// Several workers can verify parts of one message at once. Each of them takes a turn of the lane like any other, so the
// sender gets no larger share, and pays for all of them.
//
// submit() creates a lane if necessary. The lane waits in `turns_`, and a worker then serves it in take_turn(). After
// the turn it waits again, rests in `resting_` first, or is removed if it is empty. A frame passes through begin(),
// which completes most frames. One with client signatures left continues with verify_part() until finish().
#pragma once

#include <atomic>
#include <chrono>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "base/sync/condition_variable.h"
#include "consensus/evidence.h"
#include "consensus/verifier.h"
#include "replica/shares/account.h"
#include "replica/shares/fair_queue.h"
#include "replica/workers/inbox.h"
#include "replica/workers/verified_envelopes.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct PeerFrame {
    consensus::ReplicaIndex from;
};
struct ClientFrame {
    consensus::ClientId client;
};
struct VerifyTask {
    std::uint64_t link = 0;
    std::variant<PeerFrame, ClientFrame> author;
    Bytes frame;
    // For client frames only: when the frame was read from the socket, and when its verification started.
    std::chrono::steady_clock::time_point arrived = {}, begun = {};
    ChargePtr charge = nullptr;
};

using PeerVerified = crypto::Verified<consensus::PeerMessage>;
using EnvelopeVerified = crypto::Verified<consensus::Envelope>;
// The result of verifying one frame: a verified peer message, a verified batch of client operations (envelope), any
// other client request, or an error. Those other client requests have no signature, and are authenticated only by their
// connection.
using VerifyOutcome = std::variant<PeerVerified, EnvelopeVerified, wire::ClientMessage, Error>;
struct VerifyResult {
    std::uint64_t link = 0;
    std::variant<PeerFrame, ClientFrame> author;
    std::size_t frame_bytes = 0;
    VerifyOutcome outcome;
    std::optional<consensus::Evidence> proof;  // Evidence of misbehavior found in a rejected peer frame, if any.
    std::chrono::steady_clock::time_point arrived = {}, begun = {};
    ChargePtr charge = nullptr;
};

class VerifyPool {
 public:
    // Number of signatures that a worker verifies for one connection's queue before the next queue gets its turn.
    static constexpr std::size_t turn_work = 16;

    // All references must outlive this object. `work` is the number of signatures verified for one connection's queue
    // before the next queue gets its turn. Mutation tests raise it so that verifying a message is never interrupted.
    VerifyPool(const consensus::MessageVerifier& verifier, Inbox<VerifyResult>& results, std::size_t threads,
               std::size_t work = turn_work);
    ~VerifyPool();
    VerifyPool(const VerifyPool&) = delete;
    VerifyPool& operator=(const VerifyPool&) = delete;

    void submit(VerifyTask task);
    // Verifies a frame inline on the calling thread, and returns the result instead of putting it in the inbox.
    [[nodiscard]] VerifyResult verify(VerifyTask task) const;
    // Stops the worker threads and discards the queued frames.
    void stop();
    // Returns the number of frames still being processed. If it is zero, all results are already in the inbox.
    [[nodiscard]] std::size_t waiting() const { return waiting_.load(std::memory_order_acquire); }

 private:
    enum class Kind : std::uint8_t { vote, peer, client, control };
    // Identifies one queue of frames (a lane) by its connection ID and the kind of frames in it.
    using LaneId = std::pair<std::uint64_t, Kind>;
    // A partly verified message. Its verification was suspended to give other connections a turn.
    struct Begun {
        VerifyTask task;
        consensus::MessageVerifier::Checking checking;
        std::optional<Error> error = {};  // Set once a part has failed.
        [[nodiscard]] bool has_parts() const { return !error && checking.left() > 0; }
    };
    struct Lane {
        consensus::Principal principal;
        std::list<VerifyTask> tasks;
        // The partly verified message of this queue, if any, which must be finished before the queued frames.
        std::optional<Begun> begun;
        // The workers that are serving this queue. Only a worker that is alone begins or finishes a message, so that
        // results stay in order.
        std::size_t workers = 0;
        bool is_queued = false;  // True while the lane is in `turns_` or `resting_`.
    };
    using Lock = std::unique_lock<std::mutex>;

    void run();
    void end_rests();
    void queue(const LaneId& id, Lane& lane);
    // Returns the account of the frames that it verified, or null if no party pays for them.
    std::shared_ptr<Account> take_turn(const LaneId& id, Lane& lane, Lock& lock);
    // Returns the message if it has client signatures left to verify, and otherwise delivers its result.
    [[nodiscard]] std::optional<Begun> begin(VerifyTask task);
    // Returns the number of signatures in the part. These two release the lock while they work.
    [[nodiscard]] std::size_t verify_part(const LaneId& id, Lane& lane, std::size_t most, Lock& lock);
    void finish(Lane& lane, Lock& lock);
    void hand_over(VerifyResult result);
    [[nodiscard]] VerifyResult result_of(VerifyTask task, Result<VerifyOutcome> outcome) const;
    [[nodiscard]] Result<VerifyOutcome> check(const VerifyTask& task) const;
    [[nodiscard]] Result<EnvelopeVerified> check_envelope(consensus::Envelope envelope,
                                                          std::optional<consensus::ClientId> link_client) const;
    [[nodiscard]] static Kind kind_of(const VerifyTask& task);
    [[nodiscard]] bool enqueue(Kind kind, VerifyTask task);

    const consensus::MessageVerifier& verifier_;
    Inbox<VerifyResult>& results_;
    const std::size_t work_, thread_count_;
    mutable VerifiedEnvelopes envelopes_;
    std::mutex mutex_;
    ConditionVariable ready_;
    // The per-connection queues of frames (lanes) that currently have work. Empty ones are removed.
    std::map<LaneId, Lane> lanes_;
    FairQueue<LaneId> turns_;
    std::multimap<std::chrono::steady_clock::time_point, LaneId> resting_;  // By the end of the rest.
    std::size_t short_turns_ = 0;  // The workers that have begun a turn with a small frame of a client.
    bool stopped_ = false;
    std::atomic<std::size_t> waiting_{0};
    std::vector<std::thread> threads_;
};

}  // namespace loyal::replica
