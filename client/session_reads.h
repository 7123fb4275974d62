// SessionReads is the part of Session that runs reads (protocol.md R1 to R6). A linearizable read has up to three
// rounds:
//
// 1. The request goes to all replicas. To save work, it goes to only a quorum if that was enough for recent reads.
// 2. If the responses do not agree, the request goes to all replicas again. Before responding, each must catch up to a
//    height that f+1 replicas claim to have executed.
// 3. If that fails too, the read goes through consensus like a write.
//
// The first two rounds need no signature and change nothing, so they can be repeated freely. Slow responses do not end
// a round, and a response to an earlier round still counts.
//
// In round 1, up to f+1 replicas send a small result in full. Only one replica, the *source*, sends a large result. The
// others send its digest. The client prefers near and prompt replicas, and rotates among equal ones.
//
// A read has these states:
//
//   State    Condition       Next state
//   queued   `queued`        direct, when start() finds room for it in the ReadWindow
//   direct   is_direct()     queued, if the result outgrows its share of the window; ordered, for round 3
//   ordered  Stage::ordered  direct or queued, if consensus only had to choose the revision of a large read (Pin)
//
// finish() ends a read in any state. A stale read asks one replica, and stays in round 1 until it ends, unless it names
// a long key that the cluster reads only through consensus (long_keys.h). In a direct read, every response, rejection
// or lost connection leads to evaluate_replies(), which takes one of three paths:
// - The votes do not suffice: seek_agreement().
// - They agree on a digest, but its result is missing: fetch_small_result() or fetch_large_result().
// - The result is there too: accept(). No other path returns a result that has not gone through consensus.
//
// Session updates the ClusterView before every call, and calls:
// 1. read() or read_in_order(), neither of which sends anything;
// 2. start() after each batch of events, because any event may have made room in the window;
// 3. on_reply() and on_refusal() for each message, and tick() regularly;
// 4. close(), which fails all reads. Later ones fail immediately.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/cluster_view.h"
#include "client/read_replies.h"
#include "client/read_sources.h"
#include "client/read_window.h"
#include "client/session_outbox.h"
#include "client/session_types.h"
#include "client/session_writes.h"

namespace loyal::client {

class SessionReads {
 public:
    // The referenced objects must outlive this one.
    SessionReads(const SessionOptions& options, ClusterView& cluster, SessionWrites& writes, SessionOutbox& outbox);

    void read(kvstore::Query query, OnRead done, std::optional<consensus::ReplicaIndex> stale_from,
              const CallOptions& call);
    // Sends the read through consensus like a write, without first trying to read from a quorum directly.
    void read_in_order(kvstore::Query query, OnRead done, const CallOptions& call);
    // Sends queued reads, as far as the window has room.
    void start();

    void enter_epoch();
    void connected(consensus::ReplicaIndex replica);
    void disconnected(consensus::ReplicaIndex replica);
    void on_reply(consensus::ReplicaIndex from, const wire::ReadReply& reply);
    void on_refusal(consensus::ReplicaIndex from, const wire::Refusal& refusal);
    void tick();
    // Fails pending reads because too few replicas are reachable. Reads submitted after the time `submitted_by_ms` are
    // not affected, nor are stale reads addressed to a connected replica.
    void fail_unreachable(std::uint64_t submitted_by_ms, const std::string& why, bool denied);
    // Records a failed attempt to connect to this replica, and fails the stale reads that are addressed to it.
    void not_reached(consensus::ReplicaIndex replica, const std::string& why, bool denied);
    void close(const std::string& why);
    // Returns true if enough replicas are connected for an ordered read but not for a direct one, and the missing
    // connections are not about to open.
    [[nodiscard]] bool must_order() const;
    // Returns the number of accepted results that were too large for more than one replica to send.
    [[nodiscard]] std::uint64_t large_results() const { return large_results_; }
    [[nodiscard]] bool busy() const { return !reads_.empty(); }
    // Returns true if enough reads are pending to delay other requests.
    [[nodiscard]] bool is_loaded() const { return reads_.size() > 16 || window_.large_bytes() != 0; }

 private:
    // The three rounds of a linearizable read: two direct ones, and then one through consensus.
    enum class Stage : std::uint8_t { first, second, ordered };
    // A request to other replicas than the source, for a result of at most `bytes`. See check_size().
    struct SizeCheck {
        std::uint64_t nonce = 0;
        std::size_t bytes = 0;
        ReplicaSet fits = 0;  // The replicas that have sent such a result.
    };
    // A source has `withheld` the result if it sent only a digest. It has `failed` if it rejected the request,
    // disconnected, or sent a result that contradicts its digest.
    enum class SourceState : std::uint8_t { awaited, delivered, withheld, failed };
    // The request that permits one replica to send a large result.
    struct SourceRequest {
        consensus::ReplicaIndex replica;
        std::uint64_t nonce = 0;
        std::uint64_t requested_ms = 0;
        std::size_t allowance = 0;
        SourceState state = SourceState::awaited;
        SizeCheck check = {};                // The latest one.
        std::size_t concurrent_results = 0;  // The most results of unknown size that were in flight together with it.
    };
    // A large result that a source sent. Its duration counts only if that result is accepted.
    struct Delivery {
        consensus::ReplicaIndex replica;
        crypto::Digest content;
        std::uint64_t took_ms = 0;
    };
    // The state that is reset when a round begins.
    struct Round {
        std::uint64_t nonce = 0;
        std::uint64_t sequence = 0;  // Numbers the rounds of all reads in the order in which they began.
        std::uint64_t began_ms = 0;
        // The current wait for responses, and the number of waits that have timed out in this round.
        std::uint64_t wait_began_ms = 0, wait_ends_ms = 0;
        unsigned timeouts = 0;
        bool was_wide_area = false;  // True if the cluster seemed distant when the current wait began.
        // A read may at first go to only a quorum of replicas. This is the time at which it is also sent to the rest.
        std::uint64_t rest_at_ms = 0;
        std::optional<std::uint64_t> rest_queried_ms;
        bool has_recorded_delays = false;  // True once the delays of the replicas have been recorded.
        std::size_t spare_copies = 0;      // How many replicas besides the first are asked for a small result.
        ReplicaSet queried = 0;
        ReplicaSet queried_first = 0;  // The replicas that were asked when the round began.
        ReplicaSet queried_in_full = 0;
        ReplicaSet finished = 0;  // The replicas that have responded to or rejected this round's request.
        ReplicaSet voted = 0;     // The replicas that have responded to it.
        ReplicaSet withheld = 0;  // The replicas that were asked for a small result, but sent only a digest.
        ReplicaSet rejected = 0;  // The replicas that rejected the read for another reason than being busy.
        // The replicas that rejected the read for lack of permission. This is used only in tests that disable protocol
        // rule C6, which makes the client treat such rejections as final.
        ReplicaSet denied = 0;
        std::optional<SourceRequest> source;  // The latest such request.
        ReplicaSet sources = 0;               // The replicas that have been the source in this round.
        std::uint64_t first_source_ms = 0;
        std::vector<Delivery> deliveries;  // At most one per replica.
        bool lacks_only_result = false;    // True once the votes agree, and only the source's bytes are missing.

        // Returns the replicas that were asked, and have neither responded nor rejected the request.
        [[nodiscard]] ReplicaSet missing() const { return queried & ~finished; }
        [[nodiscard]] bool source_is(SourceState state) const { return source && source->state == state; }
        // Returns true if the source was asked after the votes agreed, and so has voted for the result.
        [[nodiscard]] bool source_is_voter() const { return source && source->nonce != nonce; }
        void end_wait_by(std::uint64_t at_ms) { wait_ends_ms = std::min(wait_ends_ms, at_ms); }
    };
    // The point in the history that consensus chose for a large read (R4).
    struct Pin {
        kvstore::Revision revision;
        consensus::Height height;
        consensus::Hlc hlc;
    };
    struct PendingRead {
        std::uint64_t id = 0;  // Also the nonce of round 1.
        kvstore::Query query;
        std::uint64_t requested_ms = 0;
        Deadline deadline;
        bool exact_revision = false;
        RollbackDetector::Floor floor;
        OnRead done;
        std::optional<consensus::ReplicaIndex> stale_from;

        ReadShare share;
        std::size_t bytes_ahead = 0;  // The allowances of the large reads that were in flight when this one began.
        bool queued = true;  // True while the read waits for its share of the window, and false while it holds it.
        bool large = false;  // True if the result seems to be large.
        Stage stage = Stage::first;
        Round round;
        std::uint64_t order_at_ms = 0;  // The time at which the read stops waiting for missing votes.
        std::vector<std::uint64_t> later_nonces;
        consensus::Height executed_min;
        std::optional<Pin> pin;
        // A source that sent only a digest. The size of the result will show whether it had a reason.
        std::optional<SourceRequest> suspect;
        ReplicaSet oversized = 0;  // The replicas that sent a large result without being a source.
        ReadReplies replies;
        bool disagreed = false;  // True if a quorum has responded without agreeing.
        std::string refusal;

        [[nodiscard]] bool is_direct() const { return !queued && stage != Stage::ordered; }
    };
    using Agreement = ReadReplies::Agreement;

    // ---- Queueing and completion
    [[nodiscard]] std::optional<ReadResult> refusal_of(const kvstore::Query& query,
                                                       std::optional<consensus::ReplicaIndex> stale_from,
                                                       const CallOptions& call) const;
    // Registers a read. If the read cannot be started, fails it and returns null.
    PendingRead* add(kvstore::Query query, OnRead done, std::optional<consensus::ReplicaIndex> stale_from,
                     const CallOptions& call);
    void enqueue(PendingRead& read, const ReadShare& share);
    // Starts or drops the first read in a lane's queue. Returns false if that read has to wait.
    [[nodiscard]] bool start_first(ReadLane lane);
    // Returns the read that sent a request with this nonce, or null.
    [[nodiscard]] PendingRead* find(std::uint64_t nonce);
    [[nodiscard]] std::uint64_t new_nonce(PendingRead& read);
    void discard_replies(PendingRead& read);
    [[nodiscard]] bool admit_result(const PendingRead& read, consensus::ReplicaIndex from,
                                    const wire::ReadReply& reply) const;
    [[nodiscard]] std::optional<Agreement> agreement(const PendingRead& read) const {
        return read.replies.agreement(cluster_.quorum, read.stale_from.has_value());
    }
    void accept(PendingRead& read, const Agreement& agreed, std::size_t bytes);
    void rate_sources(const PendingRead& read, const Agreement& agreed, std::size_t bytes);
    void order(PendingRead& read);
    void on_ordered_result(PendingRead& read, const WriteResult& result);
    [[nodiscard]] bool order_pin(PendingRead& read);
    void on_pin_result(PendingRead& read, const WriteResult& result);
    void finish(PendingRead& read, ReadResult result);
    void fail_all(const std::string& why, bool denied, const auto& is_affected);
    [[nodiscard]] ReadResult failure(const PendingRead& read) const;

    // ---- Rounds
    [[nodiscard]] std::uint64_t first_wait_ms() const;
    [[nodiscard]] std::uint64_t rest_wait_ms(const PendingRead& read) const;
    [[nodiscard]] std::uint64_t short_wait_ms() const;
    void on_quorum_overdue(PendingRead& read);
    [[nodiscard]] std::uint64_t wait_ms(const PendingRead& read) const;
    void wait(PendingRead& read, std::uint64_t ms);
    [[nodiscard]] wire::Read request_of(const PendingRead& read) const;
    void send_request(PendingRead& read, consensus::ReplicaIndex replica);
    void request_from_source(PendingRead& read, consensus::ReplicaIndex replica, std::uint64_t nonce);
    [[nodiscard]] bool query_rest(PendingRead& read);
    void begin_round(PendingRead& read);
    void note_source(PendingRead& read, consensus::ReplicaIndex from, const wire::ReadReply& reply, bool is_valid);
    void record_delays(PendingRead& read);
    void limit_wait_after_disagreement(PendingRead& read);
    void evaluate_replies(PendingRead& read);
    void seek_agreement(PendingRead& read);
    enum class SmallResultStep : std::uint8_t { wait, query_voter, query_rest, next_round, next_round_with_copies };
    [[nodiscard]] static SmallResultStep small_result_step(const Round& round, std::size_t f);
    void fetch_small_result(PendingRead& read, const Agreement& agreed);
    void fetch_large_result(PendingRead& read, const Agreement& agreed);
    void query_voter(PendingRead& read, const Agreement& agreed);
    [[nodiscard]] bool replace_source(PendingRead& read, const Agreement& agreed);
    void check_size(PendingRead& read);
    void on_timeout(PendingRead& read);
    [[nodiscard]] bool needs_consensus(const PendingRead& read) const;
    [[nodiscard]] ReplicaSet serving(const PendingRead& read) const;
    void limit_wait_for_votes(PendingRead& read);
    [[nodiscard]] bool is_overdue(const PendingRead& read) const;
    void next_round(PendingRead& read);

    const SessionOptions& options_;
    ClusterView& cluster_;
    SessionWrites& writes_;
    SessionOutbox& outbox_;
    bool closed_ = false;
    std::uint64_t connections_changed_ms_ = 0;    // When a connection last opened or closed.
    ReplicaSet unreached_ = 0;                    // The replicas whose last connection attempt failed.
    std::map<std::uint64_t, PendingRead> reads_;  // Pending reads, by ID. They are retried in that order.
    std::unordered_map<std::uint64_t, std::uint64_t> later_nonces_;  // Maps a read's other nonces to its ID.
    std::array<std::deque<std::uint64_t>, read_lanes.size()> waiting_;
    ReadWindow window_;
    ReadSources sources_;
    // Countdown of reads that must still be sent to all replicas. Once it reaches 0, the client saves work by sending
    // each read to only a quorum.
    std::uint64_t reads_to_all_left_;
    std::uint64_t next_nonce_ = 1;
    std::uint64_t rounds_begun_ = 0;
    std::uint64_t large_results_ = 0;
    std::size_t last_result_bytes_ = 0;  // The size of the last accepted result, which predicts that of the next.
};

}  // namespace loyal::client
