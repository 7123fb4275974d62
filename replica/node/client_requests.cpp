#include "replica/node/client_requests.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "crypto/random.h"

namespace loyal::replica {
namespace {

// Maximum number of sessions whose reply connection is remembered. Replies for an evicted session go to all connections
// of its client.
constexpr std::size_t routes_max = std::size_t{64} << 10U;
constexpr std::size_t outcome_overhead_bytes = 64;  // The approximate size of an outcome without its result.
// If the last block's timestamp is older than this, Welcome and Reply messages carry the local clock instead.
constexpr std::uint64_t stale_hlc_ms = 1'000;
// An admin must not be able to flood all clients with lists of encrypted prefixes. A burst of changes is announced at
// once, and further ones together after each interval.
constexpr std::uint64_t announcement_interval_ms = 1'000, announcement_burst = 32;
// While writes are refused, the refusal is also sent after each Welcome. The client then does not submit the write at
// all, and can report that it was definitely not applied.
constexpr const char* no_writes_now = "this replica is not accepting writes; `loyal status` shows why";
constexpr const char* recovering_now = "this replica is recovering its state or its votes; try another replica";
constexpr const char* other_epoch_now =
    "this replica is not serving the client's epoch because of a membership change; try again";
constexpr const char* only_deletes_now =
    "this replica is low on disk space or over a quota, and accepts only writes that free space (del, compact, lease "
    "revoke), which a delete in a journal does not";
constexpr const char* peers_full_now =
    "too many other replicas are low on disk space, so this replica accepts only writes that free space (del, compact, "
    "lease revoke)";

std::size_t admission_bytes_of(const consensus::Envelope& envelope) {
    return std::max(envelope.bytes.size(), ClientRequests::admission_bytes_min);
}

wire::RefusalCode refusal_of(kvstore::Admission verdict) {
    switch (verdict) {
        case kvstore::Admission::expired: return wire::RefusalCode::expired;
        case kvstore::Admission::window: return wire::RefusalCode::window;
        case kvstore::Admission::denied: return wire::RefusalCode::denied;
        case kvstore::Admission::unavailable:
        case kvstore::Admission::busy: return wire::RefusalCode::busy;
        default: return wire::RefusalCode::invalid;
    }
}

const char* refusal_text_of(kvstore::Admission verdict) {
    switch (verdict) {
        case kvstore::Admission::expired: return "the request's deadline passed before it could be ordered";
        case kvstore::Admission::window: return "the request is too far ahead of the session's unacknowledged requests";
        case kvstore::Admission::denied:
            return "this client's key is not registered; an admin can add it with `loyal auth add-client`";
        case kvstore::Admission::unavailable: return recovering_now;
        case kvstore::Admission::busy:
            return "this client or its organization has too many range operations or proposal steps pending; try again "
                   "later";
        default: return "the request is malformed or exceeds a limit";
    }
}

wire::RefusalCode refusal_of(Errc read_error) {
    switch (read_error) {
        case Errc::permission: return wire::RefusalCode::denied;
        case Errc::invalid_argument: return wire::RefusalCode::invalid;
        default: return wire::RefusalCode::busy;
    }
}

std::size_t pending_reads_max(const NodeOptions& options) {
    return options.pending_reads_max == 0 ? limits::pending_reads_max : options.pending_reads_max;
}

std::uint64_t read_wait_ticks(const NodeOptions& options) {
    const std::uint64_t tick_ms = options.core.tick_ms;
    return std::max<std::uint64_t>(1, (options.read_wait_max_ms + tick_ms - 1) / tick_ms);
}

}  // namespace

ClientRequests::ClientRequests(const NodeState& state, const consensus::Core& core, const crypto::Signer& signer,
                               const std::unique_ptr<faults::FaultModel>& fault, Rejections& rejected, NodePort& port)
    : state_(state),
      core_(core),
      signer_(signer),
      fault_(fault),
      rejected_(rejected),
      port_(port),
      routes_(routes_max,
              [this](const consensus::Principal& of) { port_.throttled(of, consensus::Resource::replies); }),
      reads_(
          pending_reads_max(state.options), read_wait_ticks(state.options),
          [this](LinkId link, wire::Read&& request, consensus::Height lock) {
              read_now(link, std::move(request), lock);
          },
          [this](LinkId link, const wire::Read& request, const std::string& why) {
              refuse_read(link, request, why.c_str());
          },
          [this](const consensus::Principal& of) { port_.throttled(of, consensus::Resource::reads); }),
      receipts_(state.membership.context, state.self),
      watches_(*this, port.watch_scheduler(), crypto::random_u64()) {}

// ---- Links

void ClientRequests::send(LinkId link, const consensus::ClientId& client, const wire::ReplicaMessage& message) {
    if (!fault_) {
        port_.to_client(link, message);
        return;
    }
    for (const wire::ReplicaMessage& out : fault_->to_client(client, message)) {
        port_.to_client(link, out);
    }
}

void ClientRequests::send(LinkId link, const wire::ReplicaMessage& message) {
    if (const auto client = routes_.client_of(link)) {
        send(link, *client, message);
    }
}

consensus::Principal ClientRequests::principal_of(std::uint64_t link) const {
    return port_.principal_of(routes_.client_of(link).value());
}

consensus::Hlc ClientRequests::current_hlc() const {
    const consensus::Hlc executed = state_.executed_hlc;
    return executed.wall_ms() + stale_hlc_ms >= state_.wall_ms ? executed : consensus::Hlc(state_.wall_ms, 0);
}

std::vector<wire::ReplicaMessage> ClientRequests::greeting() const {
    std::vector<wire::ReplicaMessage> messages;
    messages.emplace_back(wire::Welcome{state_.self, state_.view, state_.primary, current_hlc(), announced_});
    if (refusal_) {
        messages.emplace_back(
            wire::Refusal{state_.self, refusal_->code, false, {}, 0, refusal_->why, refusal_->takes_deletes});
    }
    return messages;
}

void ClientRequests::welcome(LinkId link, const consensus::ClientId& client) {
    for (const wire::ReplicaMessage& message : greeting()) {
        send(link, client, message);
    }
}

void ClientRequests::welcome_all() {
    for (const LinkId link : routes_.all_links()) {
        welcome(link, *routes_.client_of(link));
    }
}

void ClientRequests::announce(Bytes encrypted_prefixes) {
    unannounced_ = encrypted_prefixes != announced_ ? std::optional(std::move(encrypted_prefixes)) : std::nullopt;
    announce_if_due();
}

void ClientRequests::announce_if_due() {
    if (unannounced_ && announced_until_ms_ < monotonic_ms_ + announcement_burst * announcement_interval_ms) {
        announced_until_ms_ = std::max(announced_until_ms_, monotonic_ms_) + announcement_interval_ms;
        announced_ = *std::exchange(unannounced_, std::nullopt);
        welcome_all();
    }
}

void ClientRequests::connected(LinkId link, const consensus::ClientId& client) {
    routes_.connected(link, client, port_.principal_of(client));
    welcome(link, client);
}

void ClientRequests::disconnected(LinkId link) {
    routes_.disconnected(link);
    reads_.drop_link(link);
    watches_.drop_link(link);
}

void ClientRequests::refuse_writes(std::optional<wire::RefusalCode> code, bool takes_deletes) {
    own_refusal_ = code.transform([takes_deletes](wire::RefusalCode reason) {
        return WriteRefusal{reason, takes_deletes, takes_deletes ? only_deletes_now : no_writes_now};
    });
    update_refusal();
}

void ClientRequests::set_full_peers(std::size_t count) {
    are_peers_full_ = count > state_.quorum.n - state_.quorum.q;
    update_refusal();
}

void ClientRequests::update_refusal() {
    std::optional<WriteRefusal> refusal = own_refusal_;
    if (!refusal && are_peers_full_) {
        refusal = {wire::RefusalCode::disk_full, true, peers_full_now};
    }
    if (std::exchange(refusal_, refusal) != refusal) {
        welcome_all();
    }
}

// ---- Envelopes

void ClientRequests::refuse(LinkId link, const consensus::Envelope& envelope, wire::RefusalCode code, std::string why) {
    ++counters_.envelopes_refused;
    rejected_.add(std::string("envelope ") + wire::name_of(code));
    const bool takes_deletes = refusal_ && refusal_->code == code && refusal_->takes_deletes;
    send(link, envelope.client,
         wire::Refusal{state_.self, code, false, envelope.session, envelope.seq0.value, std::move(why), takes_deletes});
}

void ClientRequests::envelope(LinkId link, crypto::Verified<consensus::Envelope> envelope) {
    const consensus::ClientId client = envelope->client;
    routes_.used(link, client, envelope->session);
    if (!core_.serving()) {
        refuse(link, *envelope, wire::RefusalCode::busy, recovering_now);
        return;
    }
    if (!begin_admission(link, *envelope, port_.principal_of(client))) {
        refuse(link, *envelope, wire::RefusalCode::busy,
               "this client has too many writes pending on this replica; try again later");
        return;
    }
    port_.admit(link, std::move(envelope));
}

// Each peer has its own quota of waiting envelopes, so one peer cannot crowd out the relays of another.
void ClientRequests::relayed(consensus::ReplicaIndex from, crypto::Verified<consensus::Envelope> envelope) {
    if (!wants_relayed(*envelope) || !core_.serving() ||
        !begin_admission(relay_from(from), *envelope, consensus::Principal::member(from))) {
        rejected_.add("relay not wanted");
        return;
    }
    port_.admit(relay_from(from), std::move(envelope));
}

// Every member tracks a READY like a pending client write, so the primary cannot suppress it (G4).
bool ClientRequests::wants_relayed(const consensus::Envelope& envelope) const {
    return is_primary() || (!state_.is_non_voter() && kvstore::ready_in(envelope));
}

// A check that the executor has queued cannot be evicted, so each party has a fixed limit.
bool ClientRequests::begin_admission(LinkId link, const consensus::Envelope& envelope,
                                     const consensus::Principal& owner) {
    if (admission_bytes_.held(owner.party) + admission_bytes_of(envelope) > admission_bytes_max) {
        port_.throttled(owner, consensus::Resource::writes);
        return false;
    }
    admission_bytes_.add(owner, admission_bytes_of(envelope));
    admitting_.emplace(std::pair(link, envelope.digest), owner);
    return true;
}

// restart() forgets the charges, but results of earlier admission checks can still arrive.
void ClientRequests::end_admission(LinkId link, const consensus::Envelope& envelope) {
    if (const auto found = admitting_.find({link, envelope.digest}); found != admitting_.end()) {
        admission_bytes_.remove(found->second, admission_bytes_of(envelope));
        admitting_.erase(found);
        admission_progress_ms_ = monotonic_ms_;
    }
}

std::optional<crypto::Verified<consensus::Envelope>> ClientRequests::admitted(
    LinkId link, crypto::Verified<consensus::Envelope> envelope, const kvstore::AdmissionResult& result) {
    end_admission(link, *envelope);
    if (relayed_by(link)) {
        if (accepts(result) && wants_relayed(*envelope)) {
            return envelope;
        }
        return std::nullopt;
    }
    if (result.verdict == kvstore::Admission::already_executed) {
        ++counters_.replies_cached;
        if (!result.replies.outcomes.empty()) {  // If empty, the client has already acknowledged them all.
            send(link, envelope->client, make_reply(reply_context(), result.replies, true));
        }
    } else if (result.verdict != kvstore::Admission::admit) {
        if (result.verdict == kvstore::Admission::expired) {
            welcome(link, envelope->client);  // The client needs the cluster's time, which a rejection lacks (C4).
        }
        refuse(link, *envelope, refusal_of(result.verdict), refusal_text_of(result.verdict));
    } else if (refusal_ && refusal_->covers(result)) {
        refuse(link, *envelope, refusal_->code, refusal_->why);
    } else {
        return envelope;
    }
    return std::nullopt;
}

// An evicted envelope gets no response, and its client sends it again (C2).
void ClientRequests::crowded_out(const consensus::CrowdedOut& effect) {
    port_.throttled(effect.principal, consensus::Resource::writes);
    if (!effect.refused) {
        return;
    }
    if (const auto link = routes_.link_of(effect.refused->client, effect.refused->session)) {
        refuse(*link, *effect.refused, wire::RefusalCode::busy,
               "too many writes are waiting to be ordered; try again later");
    }
}

// Sends the results of executed operations to the client (P1). In the crash model, only the primary replies (8e).
void ClientRequests::reply(const kvstore::Replies& replies) {
    const bool crash_model = state_.membership.fault_model == consensus::FaultModel::crash;
    if (crash_model && !is_primary()) {
        return;
    }
    std::size_t bytes = 0;
    for (const kvstore::Outcome& outcome : replies.outcomes) {
        bytes += outcome_overhead_bytes + outcome.result.size();
    }
    const std::vector<LinkId> links = routes_.links(replies.client, replies.session, bytes);
    if (links.empty()) {
        return;
    }
    wire::Reply reply = make_reply(reply_context(), replies, crash_model || replies.has_retried_query);
    if (!is_primary() && monotonic_ms_ >= next_copy_ms_ && !state_.rule_off("C2-copy")) {
        reply.wants_copy = true;
        next_copy_ms_ = monotonic_ms_ + state_.options.core.heartbeat_ms;
    }
    const wire::ReplicaMessage message = std::move(reply);
    for (const LinkId link : links) {
        send(link, replies.client, message);
    }
}

// ---- Reads

consensus::ReadTarget ClientRequests::target() const {
    return state_.rule_off("R2") ? consensus::ReadTarget{} : core_.read_target();
}

bool ClientRequests::contains(const consensus::BlockRef& block) const {
    return state_.rule_off("R2") || core_.is_executed(block);
}

// A read quorum is valid only among the members of one epoch, and only until that epoch ends (G12).
bool ClientRequests::is_of_epoch(const wire::Read& request) const {
    const bool same = consensus::Epoch(request.epochs).minus(1) == state_.membership.epoch();
    return request.stale || (same && !state_.is_over() && !state_.checking_epoch_entry) || state_.rule_off("G12");
}

void ClientRequests::read(LinkId link, const consensus::ClientId& client, wire::Read&& request, bool wants_block) {
    if (routes_.client_of(link) != client || (fault_ && !fault_->from_client(client, request))) {
        return;  // The connection has closed, or the fault model dropped the request.
    }
    ++counters_.reads;
    if (!core_.serving() || !is_of_epoch(request)) {
        refuse_read(link, request, core_.serving() ? other_epoch_now : recovering_now);
        return;
    }
    if (reads_.submit(link, std::move(request), *this, wants_block)) {
        ++counters_.reads_waited;
    }
}

void ClientRequests::read_now(LinkId link, wire::Read&& request, consensus::Height lock) {
    if (core_.serving()) {
        port_.read(link, std::move(request), lock);
    } else {
        refuse_read(link, request, recovering_now);
    }
}

void ClientRequests::refuse_read(LinkId link, const wire::Read& request, const char* why) {
    counters_.reads_busy += request.epochs == UINT32_MAX ? 0 : 1;  // A client's probe asks to be rejected (W3).
    send_on_link(link, wire::Refusal{state_.self, wire::RefusalCode::busy, true, {}, request.nonce, why});
}

void ClientRequests::read_done(LinkId link, const wire::Read& request, consensus::Height lock,
                               Result<kvstore::ReadAnswer> answer) {
    const auto client = routes_.client_of(link);
    if (!client) {
        return;
    }
    if (!answer) {
        const wire::RefusalCode code = refusal_of(answer.error().code);
        rejected_.add(std::string("read ") + wire::name_of(code));
        send(link, *client, wire::Refusal{state_.self, code, true, {}, request.nonce, answer.error().message});
        return;
    }
    if (!is_of_epoch(request)) {
        return refuse_read(link, request, other_epoch_now);
    }
    watches_.answering(link, request.query);
    wire::ReadReply reply;
    reply.replica = state_.self;
    reply.nonce = request.nonce;
    if (answer->digest) {
        reply.digest = *answer->digest;
        if (answer->withheld_bytes == 0) {
            reply.result = std::move(answer->result);
        }
    } else if (request.wants(answer->result.size())) {
        reply.digest = read_digests_.of(answer->result);
        reply.result = std::move(answer->result);
    } else {
        reply.digest = read_digests_.of(std::move(answer->result));
    }
    reply.revision = answer->revision;
    reply.executed = answer->executed;
    reply.lock = lock;
    reply.hlc = answer->hlc;
    send(link, *client, std::move(reply));
}

// ---- Receipts and proofs

void ClientRequests::receipt(LinkId link, const consensus::ClientId& client, const wire::ReceiptAsk& request) {
    if (routes_.client_of(link) != client) {
        return;
    }
    auto answer = receipts_.answer(client, request, signer_);
    if (answer) {
        send(link, client, std::move(*answer));
        return;
    }
    const bool later = answer.error().code == Errc::unavailable;
    rejected_.add(later ? "receipt busy" : "receipt invalid");
    send(link, client,
         wire::Refusal{state_.self,
                       later ? wire::RefusalCode::busy : wire::RefusalCode::invalid,
                       true,
                       {},
                       request.nonce,
                       answer.error().message});
}

crypto::Signature ClientRequests::sign_root(const kvstore::StateRoot& root) const {
    return signer_.sign(consensus::signed_bytes(state_.membership.context, consensus::SignDomain::state_root,
                                                kvstore::root_content(root, state_.self)));
}

void ClientRequests::snapshot(LinkId link, wire::CheckpointAnswer answer) {
    const auto client = routes_.client_of(link);
    if (!client) {
        return;
    }
    if (answer.snapshot) {
        crypto::Signature& signature = answer.snapshot->words.front().signature;
        signature = sign_root(answer.snapshot->state());
        if (signature.is_zero()) {
            answer.snapshot.reset();  // The signing guard refused; other replicas can sign.
        }
    }
    send(link, *client, std::move(answer));
}

void ClientRequests::state_proof(LinkId link, std::uint64_t nonce, Result<wire::StateProofAnswer> answer) {
    const auto client = routes_.client_of(link);
    if (!client) {
        return;
    }
    if (answer && answer->gap && !core_.serving()) {  // The signing guard would count its refusal as a defect.
        answer = fail(Errc::unavailable, "this replica is recovering; try another replica");
    }
    const crypto::Signature* signature = nullptr;
    if (answer && answer->gap) {
        answer->gap->signature = signer_.sign(consensus::signed_bytes(
            state_.membership.context, consensus::SignDomain::state_gap, kvstore::gap_content(answer->gap->statement)));
        signature = &answer->gap->signature;
    } else if (answer && answer->proof.vouched) {
        answer->proof.vouched->signature = sign_root(answer->proof.vouched->root);
        signature = &answer->proof.vouched->signature;
    }
    if (signature != nullptr && signature->is_zero()) {
        answer = fail(Errc::unavailable, "this replica cannot sign that state at the moment; try another replica");
    }
    if (answer) {
        send(link, *client, std::move(*answer));
        return;
    }
    const auto code =
        answer.error().code == Errc::invalid_argument ? wire::RefusalCode::invalid : wire::RefusalCode::busy;
    send(link, *client, wire::Refusal{state_.self, code, true, {}, nonce, answer.error().message});
}

// ---- Watches

void ClientRequests::send_on_link(std::uint64_t link, const wire::ReplicaMessage& message) {
    if (const auto client = routes_.client_of(link)) {
        send(link, *client, message);
    }
}

void ClientRequests::watch(LinkId link, const consensus::ClientId& client, wire::Watch request) {
    if (routes_.client_of(link) == client) {  // the link did not close meanwhile
        watches_.subscribe(link, std::move(request));
    }
}

// ---- What happens at the replica

void ClientRequests::reply(const kvstore::ExecutedBlock& block) {
    if (block.encrypted_prefixes) {  // Before the replies and watch events, which clients judge by this list.
        announce(*block.encrypted_prefixes);
    }
    receipts_.add(block.results);
    for (const kvstore::Replies& replies : block.replies) {
        reply(replies);
    }
}

void ClientRequests::executed(const kvstore::ExecutedBlock& block) {
    if (block.clients) {
        watches_.recheck([this, clients = block.clients](LinkId link, const kvstore::ChangeQuery& watched) {
            const auto client = routes_.client_of(link);
            const kvstore::ClientRecord* record = client ? clients->find(*client) : nullptr;
            return record != nullptr && kvstore::allows(*record, kvstore::Query(kvstore::range_of(watched)));
        });
    }
    watches_.executed(block);
    reads_.progress(*this);
}

void ClientRequests::tick(std::uint64_t monotonic_ms) {
    monotonic_ms_ = monotonic_ms;
    if (admitting_.empty()) {
        admission_progress_ms_ = monotonic_ms;
    }
    routes_.tick(monotonic_ms);
    announce_if_due();
    reads_.tick();
    watches_.tick(monotonic_ms);
}

void ClientRequests::restart() {
    watches_.restart();
    receipts_.clear();
    admitting_.clear();
    admission_bytes_ = {};
}

ClientCounters ClientRequests::counters() const {
    ClientCounters counters = counters_;
    counters.watches = watches_.counters();
    return counters;
}

}  // namespace loyal::replica
