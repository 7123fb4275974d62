// SessionWrites is the part of Session that runs writes (protocol.md C1, C2, C4, P2). A write has these states:
//
//   State      Kept in        Next state
//   queued     waiting_       in flight, when launch() signs it into an envelope; complete, if it fails first
//   in flight  Stream::sent   complete, when f+1 replicas agree on its outcome; queued, if it must be retried alone;
//                             abandoned, if it times out and may have been applied
//   abandoned  its envelope   in flight, by resume()
//   complete   SessionOutbox  none; Session runs its callback
//
// An envelope first goes to the primary, and to the backup replicas that SampleCopies chooses. If its timer expires, or
// the primary is not connected, it goes to all replicas. A large envelope in a distant cluster goes to only f+1 more
// before that.
//
// Session updates the ClusterView before every call, and calls:
// 1. write() or resume(), neither of which sends anything;
// 2. launch() after each batch of events, because any event may have made room for an envelope;
// 3. on_reply() and then follow_view() for a response, on_refusal() for a rejection, and tick() regularly;
// 4. close(), which completes all writes. Later ones fail immediately.
//
// A failed write is reported as "definitely not applied" only if it will not be resent, and only in these cases:
// - The write was never sent to any replica. For example, the session fails queued writes without sending them if so
//   many replicas report a full disk that the rest cannot form a quorum. Fewer such reports, true or false, have no
//   effect. (A replica reports a full disk on its own initiative, and also when it rejects a request.)
// - The write expired: f+1 replicas agree that block timestamps have passed its expiry time (`not_after`) and that it
//   was not executed. Block timestamps only increase and one of the f+1 is honest, so no copy sent so far can execute
//   later.
// - In the crash fault model only: every replica that received a copy rejected it. A Byzantine replica could reject its
//   copy and still get it ordered later, so rejections prove nothing in the Byzantine model.
// - f+1 replicas agree that the operation turned out to be malformed or not permitted when its block was executed. A
//   rejection before ordering is not enough, because the rejecting replica's state may be out of date (C6).
//
// Every other write that times out "may have been applied", and the session abandons it. An abandoned write does not
// block the session, because each envelope carries the lowest sequence number that the client still waits for
// (`ack_low`). Once an envelope whose `ack_low` is above the abandoned write's number has executed, that write can
// never execute. At most session_window sequence numbers of one session ID are outstanding, so more operations in
// flight use several IDs.
//
// The caller can resume an abandoned write while it holds its PendingWrite (session_resume.cpp). The session keeps the
// envelope and collects its replies, but resends it only once the write is resumed. The replicas discard an outcome
// below `ack_low`, so after a timeout the session launches nothing until the caller has resumed the write or dropped
// the PendingWrite, for at most SessionOptions::resume_within_ms.
//
// The session may have to sign an envelope again, for example to extend its expiry time. The operations keep their
// sequence numbers, so each executes at most once even if several copies are committed. That holds only while the
// replicas remember the session, which they do for at least limits::session_horizon_ms after they last executed one of
// its operations. An envelope is therefore signed again only within half that time after it was first signed; the
// margin allows for clock differences. That age is the larger of those by the monotonic clock and the cluster's time.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <ranges>
#include <string>
#include <vector>

#include "client/cluster_view.h"
#include "client/sample_copies.h"
#include "client/sent_envelope.h"
#include "client/session_outbox.h"
#include "client/session_types.h"
#include "client/write_timing.h"
#include "consensus/messages.h"
#include "crypto/signature.h"

namespace loyal::client {

class SessionWrites {
 public:
    // The referenced objects must outlive this one. `signer` is null in the crash fault model.
    SessionWrites(const SessionOptions& options, const crypto::Signer* signer, ClusterView& cluster,
                  SessionOutbox& outbox);

    void write(kvstore::Operation operation, Deadline deadline, OnWrite done, Order order = Order::any);
    // `pending` must be of this object, and no other call may be waiting for it.
    void resume(PendingWrite& pending, Deadline deadline, OnWrite done);
    // Signs and sends queued writes, up to the limit on envelopes in flight.
    void launch();

    void enter_epoch();
    void connected(consensus::ReplicaIndex replica);
    void disconnected(consensus::ReplicaIndex replica);
    void on_reply(consensus::ReplicaIndex from, const wire::Reply& reply);
    void on_refusal(consensus::ReplicaIndex from, const wire::Refusal& refusal);
    void tick();
    // Resends the envelopes whose outcomes are overdue.
    void resend_due();
    // Sends the pending envelopes to the new primary if the view has changed.
    void follow_view();
    // Fails the writes submitted at or before `submitted_by_ms` that have not been sent to any replica. If the key is
    // `denied`, no outcome can arrive, so the sent ones fail too, as "may have been applied".
    void fail_unsent(std::uint64_t submitted_by_ms, const std::string& why, bool denied);
    void close(const std::string& why);

    [[nodiscard]] std::size_t in_flight() const;
    [[nodiscard]] std::uint64_t stalled_ms(std::uint64_t now_ms) const;  // See SessionStatus::ordering_stalled_ms.
    [[nodiscard]] std::size_t waiting() const { return waiting_.size(); }
    [[nodiscard]] std::uint64_t outcomes() const { return outcomes_; }
    [[nodiscard]] std::uint64_t resends() const { return resends_; }
    [[nodiscard]] bool busy() const { return !waiting_.empty() || in_flight() > 0; }
    // Returns true if all writes have been sent, and none can be resent, time out or be canceled up to `until_ms`.
    [[nodiscard]] bool only_waits(std::uint64_t until_ms) const;
    // Returns true if enough bytes are in flight to delay other requests.
    [[nodiscard]] bool is_loaded() const { return load().bytes > ByteWindow::bytes_min / 2; }

 private:
    // The writes sent under one session ID.
    struct Stream {
        consensus::SessionId id;
        consensus::Seq next{1};  // The next sequence number to assign.
        // The envelopes in flight, ordered by sequence number. All earlier operations have completed or been abandoned.
        std::list<SentEnvelope> sent;
        Moment last_used;
        // True if the stream takes no new operations. It is removed with its last envelope.
        bool retired = false;
        // The highest abandoned sequence number that may still execute, because no later `ack_low` has passed it.
        std::optional<consensus::Seq> abandoned;
        consensus::Seq signed_ack_low;    // The highest `ack_low` that has been signed.
        consensus::Seq executed_ack_low;  // The highest one that the replicas are known to have executed.

        // Returns the lowest sequence number that the client still waits for, or `next` if there is none.
        [[nodiscard]] consensus::Seq ack_low() const;
    };

    // Returns the envelopes in flight of all streams.
    [[nodiscard]] auto envelopes(this auto& self) {
        return self.streams_ | std::views::transform(&Stream::sent) | std::views::join;
    }

    [[nodiscard]] bool waits_for_earlier(const SubmittedOperation& submitted) const;
    [[nodiscard]] PrefixReports::Screening screen(const SubmittedOperation& submitted) const;
    // Puts a query at the front of the queue, whose outcome makes the reports of encrypted prefixes current. Returns
    // false if that is not needed yet.
    [[nodiscard]] bool request_current_reports();
    // Moves an operation that stores nothing, such as a lease's renewal, ahead of a write that has long been waiting
    // for those reports. Returns false if there is none.
    [[nodiscard]] bool promote_non_storing();
    [[nodiscard]] WriteTiming::InFlight load() const;
    [[nodiscard]] std::size_t operations_max() const;
    [[nodiscard]] bool fills_envelope() const;
    [[nodiscard]] bool may_launch() const;
    [[nodiscard]] bool may_overtake_abandoned(const SubmittedOperation& submitted) const;
    [[nodiscard]] Stream* choose_stream();
    [[nodiscard]] std::vector<SubmittedOperation> next_batch();
    void launch_envelope(Stream& stream, std::vector<SubmittedOperation> batch);
    [[nodiscard]] Stream& add_stream();
    [[nodiscard]] Moment moment() const;
    [[nodiscard]] std::uint64_t age_ms(const Moment& then) const;
    [[nodiscard]] bool may_sign_again(const SentEnvelope& envelope) const;
    [[nodiscard]] bool sign(SentEnvelope& envelope);
    [[nodiscard]] Result<consensus::Envelope> make_signed(Stream& stream, consensus::Seq seq0, std::uint16_t count,
                                                          Bytes operations, consensus::Hlc not_after);

    void send(SentEnvelope& envelope, consensus::ReplicaIndex to);
    void send_first(SentEnvelope& envelope);
    void send_substitute(Stream& stream, const SentEnvelope& envelope);
    void send_to_primary(SentEnvelope& envelope, consensus::ReplicaIndex primary);
    void send_to_next_primaries(SentEnvelope& envelope);
    void send_to_all(SentEnvelope& envelope);
    [[nodiscard]] bool is_costly_to_copy(const SentEnvelope& envelope) const;
    [[nodiscard]] std::uint64_t primary_expected_ms() const;
    [[nodiscard]] std::uint64_t resend_wait_ms(const SentEnvelope& envelope) const;
    void schedule(SentEnvelope& envelope);
    enum class TimerAction : std::uint8_t { wait, probe_and_wait, resend };
    [[nodiscard]] TimerAction timer_action(const SentEnvelope& envelope) const;
    void resend(SentEnvelope& envelope);
    void rejected_by(SentEnvelope& envelope, consensus::ReplicaIndex replica, wire::RefusalCode code);
    void measure(SentEnvelope& envelope);

    [[nodiscard]] Stream& stream_of(const SentEnvelope& envelope);
    [[nodiscard]] SentEnvelope* find_in_flight(consensus::SessionId session, consensus::Seq seq);
    void on_agreed(SentEnvelope& envelope, SentOperation& operation, const Agreed& agreed);
    void on_invalid(SentEnvelope& envelope, SentOperation& operation, const Agreed& agreed);
    void on_not_executed(SentEnvelope& envelope, SentOperation& operation, const kvstore::Outcome& outcome);
    void resubmit_alone(SentEnvelope& envelope, SentOperation& operation);
    void complete(SentEnvelope& envelope, SentOperation& operation, WriteResult result);
    void complete_all(SentEnvelope& envelope, const WriteResult& result);
    [[nodiscard]] std::optional<std::string> why_not_applied(const SentEnvelope& envelope,
                                                             const SentOperation& operation) const;
    [[nodiscard]] WriteResult timeout_result(const SentEnvelope& envelope, const SentOperation& operation) const;
    void remove_completed();
    void fail_envelope(SentEnvelope& envelope, const std::string& why);
    void fail_queued(const auto& is_affected, const auto& result_of);

    [[nodiscard]] bool is_resumable(const SentEnvelope& envelope, const SentOperation& operation) const;
    [[nodiscard]] std::shared_ptr<PendingWrite> offer_resume(const SentEnvelope& envelope,
                                                             const SentOperation& operation);
    [[nodiscard]] bool awaits_resume();
    // Moves the completed envelopes of `stream` to `abandoned_`, and drops those that nobody can resume.
    void set_completed_aside(Stream& stream);
    [[nodiscard]] std::list<SentEnvelope>::iterator find_abandoned(consensus::SessionId session, consensus::Seq seq);
    void reactivate(std::list<SentEnvelope>::iterator envelope);

    const SessionOptions& options_;
    const crypto::Signer* signer_;
    ClusterView& cluster_;
    SessionOutbox& outbox_;
    bool closed_ = false;
    bool is_requesting_reports_ = false;
    std::deque<SubmittedOperation> waiting_;
    std::list<Stream> streams_;          // New operations use the first one that has room.
    std::list<SentEnvelope> abandoned_;  // The envelopes without open operations that may be resumed, oldest first.
    std::deque<std::weak_ptr<PendingWrite>> offered_;  // The writes that may hold back a launch.
    std::uint64_t stream_count_ = 0;
    WriteTiming timing_;
    SampleCopies samples_;
    consensus::View followed_view_;
    std::uint64_t first_connected_ms_ = 0;  // When the first of the current connections was established.
    std::uint64_t launched_ms_ = 0;         // When the last envelope was launched.
    std::uint64_t resends_ = 0;
    std::uint64_t agreed_ms_ = 0;  // When the replicas last agreed on an outcome.
    std::uint64_t outcomes_ = 0;
    // The feature version that the cluster is taken to have. It rises when the cluster executes a newer operation.
    std::uint8_t feature_version_ = consensus::feature_version_oldest_of_previous_release;
};

}  // namespace loyal::client
