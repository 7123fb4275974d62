// ClientRequests is the part of a replica's Node that handles client requests, from their arrival to the reply. It
// holds three kinds of waiting request:
// - Signed request batches (envelopes) wait for the admission check, which filters out duplicate and expired ones. Node
//   passes the admitted envelopes on to the consensus core.
// - Linearizable reads wait until the local state is recent enough.
// - Watches wait for changes.
//
// A request takes these steps, unless one of them refuses it:
// - A write: envelope() or relayed(), NodePort::admit(), admitted(), consensus and execution, and reply().
// - A read: read(), the ReadQueue if the state is not recent enough, NodePort::read(), and read_done().
//
// It implements protocol rules C1 to C4, C8, P1 to P3 and R1 to R4.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "consensus/core.h"
#include "consensus/shares.h"
#include "faults/fault_model.h"
#include "kvstore/checkpoint/state_proof.h"
#include "replica/node/node_port.h"
#include "replica/node/node_state.h"
#include "replica/node/read_queue.h"
#include "replica/node/receipt_cache.h"
#include "replica/node/rejections.h"
#include "replica/node/replies.h"
#include "replica/node/return_routes.h"
#include "replica/node/watch_hub.h"

namespace loyal::replica {

struct ClientCounters {  // Counters of client requests, for metrics. They only increase.
    std::uint64_t reads = 0, reads_waited = 0, reads_busy = 0;
    std::uint64_t envelopes_refused = 0, replies_cached = 0;
    WatchCounters watches;
};

class ClientRequests final : private ReadView, private WatchPort {
 public:
    // Limit on the envelopes of one party or peer that wait for the admission check. An envelope counts with at least
    // `admission_bytes_min`. loyald stops reading from a party before it reaches this limit.
    static constexpr std::size_t admission_bytes_max = 16U << 20U, admission_bytes_min = 8U << 10U;

    // All references must outlive this object. `state` is the node's shared state, and `signer` signs receipts and
    // state proofs. `fault` is the Byzantine behavior injected for an experiment, or null while the replica is honest.
    ClientRequests(const NodeState& state, const consensus::Core& core, const crypto::Signer& signer,
                   const std::unique_ptr<faults::FaultModel>& fault, Rejections& rejected, NodePort& port);

    // ---- Client connections
    // Registers a new client connection and sends it a Welcome message.
    void connected(LinkId link, const consensus::ClientId& client);
    void disconnected(LinkId link);
    // Returns what a new client needs to know before it writes: a WELCOME, and a refusal while writes are refused.
    [[nodiscard]] std::vector<wire::ReplicaMessage> greeting() const;
    // Sends a new Welcome message to every connected client. Call it when the view or the primary changes.
    void welcome_all();
    // Announces the encoded list of encrypted prefixes to all clients, if it has changed (protocol rule G26).
    void announce(Bytes encrypted_prefixes);
    [[nodiscard]] bool has_encrypted_prefixes() const { return !announced_.empty(); }
    // Makes the replica refuse client writes with the error `code`. Passing nullopt makes it accept writes again. If
    // `takes_deletes` is true, writes that need no additional disk space, such as deletes, are still accepted.
    void refuse_writes(std::optional<wire::RefusalCode> code, bool takes_deletes);
    // Returns true if the replica refuses writes because of its own disk.
    [[nodiscard]] bool refuses_writes() const { return own_refusal_.has_value(); }
    // Sets how many peers report a full disk. If the other replicas are fewer than a quorum, this replica refuses the
    // writes of its clients that need disk space (protocol rule C8).
    void set_full_peers(std::size_t count);

    // ---- Handling of clients' signed batches of operations (envelopes)
    void envelope(LinkId link, crypto::Verified<consensus::Envelope> envelope);
    // Handles a client's request batch (envelope) that another replica forwarded. The batch is checked for duplicates
    // and expiry just like one that a client sent directly. Otherwise a peer could make the primary order a batch that
    // was executed long ago (protocol rules C2 and C4).
    void relayed(consensus::ReplicaIndex from, crypto::Verified<consensus::Envelope> envelope);
    // Handles the result of the admission check on a client's request batch (envelope). Returns the batch if consensus
    // should order it. Otherwise returns nullopt and replies to the client, either with a refusal or, if the batch was
    // already executed, with its stored results.
    [[nodiscard]] std::optional<crypto::Verified<consensus::Envelope>> admitted(
        LinkId link, crypto::Verified<consensus::Envelope> envelope, const kvstore::AdmissionResult& result);
    // Handles a refusal or eviction in the consensus core's pool.
    void crowded_out(const consensus::CrowdedOut& effect);
    // Returns true if consensus may order a request batch that is relayed or already in the pool: it passed the check
    // for duplicates and expiry, and this replica's own disk has space for it. The peers' disks do not count, because a
    // backup replica that got other reports about them would blame the primary for ignoring its relay (C8).
    [[nodiscard]] bool accepts(const kvstore::AdmissionResult& result) const {
        return result.verdict == kvstore::Admission::admit && !(own_refusal_ && own_refusal_->covers(result));
    }

    // ---- Handling of clients' requests for reads, receipts, proofs and watches
    // See ReadQueue::submit() for `wants_block`.
    void read(LinkId link, const consensus::ClientId& client, wire::Read&& request, bool wants_block);
    void read_done(LinkId link, const wire::Read& request, consensus::Height lock, Result<kvstore::ReadAnswer> answer);
    void receipt(LinkId link, const consensus::ClientId& client, const wire::ReceiptAsk& request);
    void state_proof(LinkId link, std::uint64_t nonce, Result<wire::StateProofAnswer> answer);
    void snapshot(LinkId link, wire::CheckpointAnswer answer);
    void send(LinkId link, const wire::ReplicaMessage& message);
    void watch(LinkId link, const consensus::ClientId& client, wire::Watch request);
    void unwatch(LinkId link, const wire::Unwatch& request) { watches_.unwatch(link, request); }
    void changes_read(std::uint64_t ticket, const Result<kvstore::ChangePage>& page, kvstore::Revision revision) {
        watches_.changes_read(ticket, page, revision);
    }

    // ---- Events inside the replica: executed blocks, view changes, timer ticks and restarts
    // Sends the replies for a block that was just executed, and caches its results so that clients can request
    // receipts.
    void reply(const kvstore::ExecutedBlock& block);
    // Serves the reads and watches that were waiting for this block. Call it after the core has been notified that the
    // block was executed.
    void executed(const kvstore::ExecutedBlock& block);
    void view_entered() { reads_.view_entered(*this); }
    void tick(std::uint64_t monotonic_ms);
    // Resets the request state when the consensus core restarts. Requests that were pending in the executor get no
    // response.
    void restart();
    [[nodiscard]] ReceiptCache& receipts() { return receipts_; }

    [[nodiscard]] ClientCounters counters() const;
    // Returns for how long admission checks have been pending without any of them finishing.
    [[nodiscard]] std::uint64_t admission_stalled_ms() const { return monotonic_ms_ - admission_progress_ms_; }
    [[nodiscard]] std::size_t waiting_reads() const { return reads_.size(); }
    [[nodiscard]] const WatchHub& watches() const { return watches_; }

 private:
    struct WriteRefusal {
        wire::RefusalCode code = wire::RefusalCode::disk_full;
        bool takes_deletes = false;
        const char* why = "";

        [[nodiscard]] bool covers(const kvstore::AdmissionResult& admitted) const {
            return !takes_deletes || !admitted.needs_no_disk_space;
        }
        friend bool operator==(const WriteRefusal&, const WriteRefusal&) = default;
    };

    // Charges `owner` for an envelope until its admission check returns. Returns false if the party's share is used up.
    [[nodiscard]] bool begin_admission(LinkId link, const consensus::Envelope& envelope,
                                       const consensus::Principal& owner);
    void end_admission(LinkId link, const consensus::Envelope& envelope);

    [[nodiscard]] crypto::Signature sign_root(const kvstore::StateRoot& root) const;
    // The next four methods implement ReadView, through which the read queue checks consensus progress.
    [[nodiscard]] consensus::ReadTarget target() const override;
    [[nodiscard]] bool contains(const consensus::BlockRef& block) const override;
    [[nodiscard]] consensus::Height executed() const override { return state_.executed_height; }
    [[nodiscard]] consensus::Principal principal_of(std::uint64_t link) const override;  // Also of WatchPort.
    // The next methods implement WatchPort, through which watches send messages and read the history.
    void send_on_link(std::uint64_t link, const wire::ReplicaMessage& message) override;
    [[nodiscard]] std::size_t backlog(std::uint64_t link) override { return port_.client_backlog(link); }
    [[nodiscard]] bool has_long_queue(std::uint64_t link) override { return port_.has_long_queue(link); }
    void read_changes(std::uint64_t link, std::uint64_t ticket, kvstore::ChangeQuery query) override {
        port_.read_changes(link, ticket, std::move(query));
    }
    void throttled(const consensus::Principal& principal) override {
        port_.throttled(principal, consensus::Resource::watches);
    }

    void send(LinkId link, const consensus::ClientId& client, const wire::ReplicaMessage& message);
    void welcome(LinkId link, const consensus::ClientId& client);
    void announce_if_due();
    void update_refusal();
    void refuse(LinkId link, const consensus::Envelope& envelope, wire::RefusalCode code, std::string why);
    void refuse_read(LinkId link, const wire::Read& request, const char* why);
    void read_now(LinkId link, wire::Read&& request, consensus::Height lock);
    void reply(const kvstore::Replies& replies);
    [[nodiscard]] bool wants_relayed(const consensus::Envelope& envelope) const;
    [[nodiscard]] bool is_of_epoch(const wire::Read& request) const;
    [[nodiscard]] bool is_primary() const { return state_.primary == state_.self; }
    [[nodiscard]] consensus::Hlc current_hlc() const;
    [[nodiscard]] ReplyContext reply_context() const {
        return {state_.self, state_.quorum, state_.view, current_hlc()};
    }

    const NodeState& state_;
    const consensus::Core& core_;
    const crypto::Signer& signer_;
    const std::unique_ptr<faults::FaultModel>& fault_;
    Rejections& rejected_;
    NodePort& port_;

    ReturnRoutes routes_;
    ReadQueue reads_;
    ReadDigests read_digests_;
    ReceiptCache receipts_;
    WatchHub watches_;
    std::optional<WriteRefusal> own_refusal_;  // Caused by this replica's disk.
    std::optional<WriteRefusal> refusal_;      // What clients are told: `own_refusal_`, or else the one for the peers.
    bool are_peers_full_ = false;
    // The request batches (envelopes) that wait for the admission check, and the principals that were charged for them.
    std::multimap<std::pair<LinkId, crypto::Digest>, consensus::Principal> admitting_;
    consensus::Shares admission_bytes_;
    ClientCounters counters_;
    std::uint64_t monotonic_ms_ = 0;
    std::uint64_t admission_progress_ms_ = 0;
    // A backup replica asks for a copy of an envelope at most once per heartbeat interval, whatever the number of
    // clients (protocol rule C2). This is the time from which it may ask again.
    std::uint64_t next_copy_ms_ = 0;
    Bytes announced_;                   // The encrypted prefixes that every WELCOME carries.
    std::optional<Bytes> unannounced_;  // A newer list that waits for the rate limit.
    std::uint64_t announced_until_ms_ = 0;
};

}  // namespace loyal::replica
