#include "replica/node/node.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/limits.h"
#include "replica/node/slewed_clock.h"

namespace loyal::replica {
namespace {

// Clients assume that the cluster's time advances, so they are told this often while it does not (C4).
constexpr std::uint64_t standstill_notice_ms = 60'000;

// Correct clocks are within half of PRECISION of real time, so that any two are within it (rule H2).
ClockSyncOptions clock_options(const NodeState& state) {
    ClockSyncOptions result;
    result.self = state.self;
    result.replicas = state.quorum.n;
    result.faults = state.quorum.f;
    result.quorum = state.quorum.q;
    for (std::uint16_t index = 0; index < result.replicas; ++index) {
        result.ids.push_back(state.membership.id_of(consensus::ReplicaIndex(index)));
    }
    result.spread_max_us = static_cast<std::int64_t>(state.options.core.precision_ms) * 1'000 / 2;
    return result;
}

}  // namespace

// ---- Lifecycle

Node::Node(const NodeOptions& options, const consensus::MessageVerifier& verifier, const crypto::Signer& signer,
           const consensus::Recovered& recovered, NodePort& port)
    : Node(in_epoch(recovered, verifier.membership(), options), options, verifier, signer, port) {}

Node::Node(const consensus::Recovered& recovered, const NodeOptions& options,
           const consensus::MessageVerifier& verifier, const crypto::Signer& signer, NodePort& port)
    : port_(port),
      verifier_(verifier),
      state_(options, verifier.membership()),
      peers_(state_, signer, recovered, fault_, port),
      core_(std::in_place, state_.options.core, verifier, peers_.signer(), recovered),
      clients_(state_, *core_, peers_.signer(), fault_, rejected_, port),
      clocks_(clock_options(state_)),
      reports_(state_),
      reconfiguration_(state_, signer, reports_, peers_),
      entry_check_(state_.quorum) {
    state_.checking_epoch_entry = recovered.new_in_epoch && !recovered.voting.amnesiac && !state_.rule_off("G8-echo");
    state_.begin(recovered, core_->state());
    clients_.announce(recovered.encrypted_prefixes);
}

void Node::remember(const std::vector<consensus::Evidence>& evidence) {
    // A replica index from an earlier epoch may belong to a different replica in this one.
    std::vector<consensus::Evidence> of_epoch = evidence;
    std::erase_if(of_epoch, [this](const auto& each) {
        return state_.membership.epoch().value > 0 && !check_evidence(verifier_, each);
    });
    core_->remember(of_epoch);
}

void Node::start(std::uint64_t wall_ms) {
    state_.wall_ms = fault_ ? fault_->wall_ms(wall_ms) : wall_ms;
    if (!state_.checking_epoch_entry) {
        start_core();
    }
}

void Node::start_core() {
    consensus::Effects effects;
    core_->start(effects);
    core_->check_invariants();
    apply(effects);
    step(consensus::ClockReading{state_.wall_ms});
}

void Node::restart(const consensus::Recovered& recovered, const std::vector<consensus::Evidence>& evidence) {
    peers_.restart();
    clients_.restart();
    // In place: clients_ refers to it.
    core_.emplace(state_.options.core, verifier_, peers_.signer(),
                  in_epoch(recovered, state_.membership, state_.options));
    remember(evidence);
    state_.begin(recovered, core_->state());
    clients_.announce(recovered.encrypted_prefixes);
    if (state_.checking_epoch_entry) {
        entry_check_ = EpochEntryCheck(state_.quorum);  // The echoes received so far went to the old core.
    } else {
        start_core();
    }
}

// ---- The core

void Node::step(const consensus::Input& input) {
    if (state_.checking_epoch_entry) {
        // Peers overfill the buffer with ordinary heartbeats, which is no reason to report them.
        if (const auto loser = entry_check_.hold(input); loser && loser->party.kind == consensus::Party::Kind::client) {
            port_.throttled(*loser, consensus::Resource::writes);
        }
        return;
    }
    consensus::Effects effects;
    core_->step(input, effects);
    if (!std::holds_alternative<consensus::ClockReading>(input)) {  // A clock reading cannot affect the invariants.
        core_->check_invariants();
    }
    apply(effects);
}

void Node::apply(consensus::Effects& effects) {
    for (consensus::Effect& effect : effects) {
        std::visit([this](auto& one) { on(one); }, effect);
    }
    if (std::exchange(view_moved_, false)) {
        clients_.view_entered();
    }
}

void Node::on(consensus::Persist& effect) {
    peers_.persisting(effect);
    commit_samples_.persisting(effect);
    port_.persist(std::move(effect));
}

void Node::on(consensus::Send& effect) {
    if (auto* beat = std::get_if<consensus::Heartbeat>(&effect.message)) {
        reports_.fill_heartbeat(*beat, core_->serving() && !log_waits_, clients_.refuses_writes(), monotonic_ms_);
    }
    peers_.submit(std::move(effect));
}

void Node::on(consensus::ServeCommitted& effect) {
    block_requests_.begin_read(effect.to);
    port_.serve_committed(effect);
}

void Node::on(consensus::Readmit& effect) {
    const auto own = verifier_.own(consensus::Relay{std::move(effect.envelope)});
    port_.admit(from_pool, consensus::MessageVerifier::relayed(own).value());
}

void Node::on(consensus::ViewEntered& effect) {
    state_.view = effect.view;
    state_.primary = effect.primary;
    view_moved_ = true;
    port_.log("entered view " + std::to_string(effect.view.value) + ", primary " +
              std::to_string(state_.membership.id_of(effect.primary)));
    clients_.welcome_all();
}

void Node::persisted(consensus::PersistId id) {
    peers_.persisted(id);
    step(consensus::Persisted{id});
}

void Node::executed(const kvstore::ExecutedBlock& result) {
    std::optional<kvstore::ExecutedBlock> falsified;
    if (fault_) {
        falsified = result;
        fault_->executed(*falsified);
    }
    const kvstore::ExecutedBlock& block = falsified ? *falsified : result;
    state_.executed(block);
    ++blocks_executed_;
    for (const kvstore::Replies& replies : block.replies) {
        operations_executed_ += replies.outcomes.size();
    }
    clients_.reply(block);
    step(consensus::Executed{block.height, block.digest, block.due, block.governance, block.is_extra_checkpoint,
                             block.records_regular_root, block.wait_ms});
    clients_.executed(block);
}

void Node::checkpoint_ready(const consensus::StateRoot& root) {
    step(consensus::CheckpointReady{root});
}

void Node::state_lost(const std::string& why) {
    step(consensus::StateLost{why});
}

void Node::log_damaged(std::vector<consensus::BlockRef> blocks) {
    step(consensus::LogDamaged{std::move(blocks)});
}

void Node::tick() {
    monotonic_ms_ += state_.options.core.tick_ms;
    peers_.quorum_first().tick(monotonic_ms_);
    core_->relays_queued(port_.backlog(core_->state().primary, wire::SendClass::relay));
    core_->host_slowdown(port_.slowdown_percent());
    if (log_waits_ || clients_.admission_stalled_ms() > limits::interruption_ms_max) {
        core_->report_outage();
    }
    step(consensus::Tick{port_.is_verifying_proposal(state_.primary)});
    admit_block_requests();
    // Each change is announced to all clients, so a peer must not be able to cause one with every message.
    if (monotonic_ms_ % state_.options.core.heartbeat_ms < state_.options.core.tick_ms) {
        clients_.set_full_peers(reports_.count_full_peers(monotonic_ms_));
    }
    clients_.tick(monotonic_ms_);
    tick_reconfiguration();
    // A learner waits for a block, so that it does not use up its first probes before it is connected.
    if (!state_.is_non_voter() ||
        (!state_.has_left() && core_->state().committed.height > state_.membership.first_block().height)) {
        compare_clocks();
    }
    if (fault_) {
        misbehave();
    }
}

void Node::clock(std::uint64_t wall_ms) {
    state_.wall_ms = fault_ ? fault_->wall_ms(wall_ms) : wall_ms;
    step(consensus::ClockReading{state_.wall_ms});
}

// Clients use queries beyond the last lease ID as probes, which must not cause blocks.
void Node::client_read(LinkId link, const consensus::ClientId& client, wire::Read request) {
    const auto* query = std::get_if<kvstore::LeaseQuery>(&request.query);
    const bool wants_block = query != nullptr && std::max(query->lease, query->after).value < UINT64_MAX - 1 &&
                             !request.stale && core_->is_lease_time_stale();
    if (wants_block) {
        core_->request_tick();
    }
    clients_.read(link, client, std::move(request), wants_block);
}

void Node::end_of_batch() {
    step(consensus::EndOfBatch{port_.unslewed_us() / 1'000});
}

// ---- Peers

void Node::peer_message(consensus::ReplicaIndex from, crypto::Verified<consensus::PeerMessage> message) {
    if (from.value < state_.quorum.n) {
        if ((fault_ && !fault_->from_peer(from, *message)) || !reports_.take(from, *message, monotonic_ms_) ||
            on_epoch_entry_message(from, message)) {
            return;
        }
        if (const auto* beat = std::get_if<consensus::Heartbeat>(&*message)) {
            reconfiguration_.on_heartbeat(from, *beat);
            commit_samples_.peer_reached(from, beat->committed);
        } else if (const auto* vote = std::get_if<consensus::Vote>(&*message)) {
            peers_.quorum_first().voted(from, vote->prep);
            if (vote->has_commit()) {
                commit_samples_.peer_reached(from, vote->com.height);
            }
        }
    }
    if (on_clock_message(from, *message) || on_state_message(from, *message)) {
        return;
    }
    const auto* fetch = std::get_if<consensus::Fetch>(&*message);
    if (auto relayed = consensus::MessageVerifier::relayed(message)) {
        clients_.relayed(from, std::move(*relayed));
    } else if (fetch == nullptr || fetch->what != consensus::Fetch::What::committed) {
        step(consensus::Received{from, std::move(message)});
    } else if (block_requests_.add({from, std::move(message)})) {
        admit_block_requests();
    } else {
        rejected_.add("too many block requests");
    }
}

// During the epoch entry check, step() would hold the requests and later release them all at once.
void Node::admit_block_requests() {
    if (state_.checking_epoch_entry) {
        return;
    }
    while (auto request = block_requests_.take(port_)) {
        step(std::move(*request));
    }
}

void Node::served(consensus::ReplicaIndex to, std::optional<consensus::Blocks> blocks) {
    block_requests_.end_read(to);
    if (blocks) {
        peers_.send(to, std::move(*blocks));
    }
    admit_block_requests();
}

void Node::refused_peer_message(const consensus::Evidence& evidence) {
    consensus::Effects effects;
    core_->accuse(evidence, effects);
    apply(effects);
}

void Node::peer_up(consensus::ReplicaIndex peer) {
    if (peer.value < state_.quorum.n) {
        reports_.link_up(peer);
    }
    if (!state_.is_non_voter()) {
        send_echo(peer);
    }
}

void Node::peer_down(consensus::ReplicaIndex peer) {
    if (peer.value < state_.quorum.n) {
        reports_.link_down(peer);
    }
}

void Node::send_echo(consensus::ReplicaIndex peer) {
    consensus::Echo echo =
        (peer.value < state_.quorum.n ? core_->echo_for(peer) : std::nullopt).value_or(consensus::Echo());
    echo.settings = reports_.settings();
    if (echo.vote || echo.view_change || !echo.settings.empty() || state_.membership.epoch().value > 0) {
        peers_.send(peer, std::move(echo));
    }
}

bool Node::on_epoch_entry_message(consensus::ReplicaIndex from,
                                  const crypto::Verified<consensus::PeerMessage>& message) {
    const bool is_echo = std::holds_alternative<consensus::Echo>(*message);
    if (state_.is_non_voter()) {
        return is_echo;
    }
    if (const auto* recover = std::get_if<consensus::Recover>(&*message); recover != nullptr && recover->nonce == 0) {
        // An ECHO is far larger than the request. A correct member sends one request per heartbeat interval.
        if (std::uint64_t& next_ms = next_echo_ms_[from]; monotonic_ms_ >= next_ms) {
            next_ms = monotonic_ms_ + state_.options.core.heartbeat_ms / 2;
            send_echo(from);
        } else {
            rejected_.add("too many echo requests");
        }
        return true;
    }
    if (!is_echo || !state_.checking_epoch_entry) {
        return false;
    }
    consensus::Effects effects;
    core_->step(consensus::Received{from, message}, effects);
    apply(effects);
    if (entry_check_.answer(from)) {
        state_.checking_epoch_entry = false;
        start_core();
        for (const consensus::Input& input : entry_check_.take_held()) {
            step(input);
        }
    }
    return true;
}

void Node::tick_reconfiguration() {
    const consensus::Options& timers = state_.options.core;
    if (state_.checking_epoch_entry && monotonic_ms_ % timers.heartbeat_ms < timers.tick_ms) {
        peers_.submit({std::nullopt, consensus::Recover{0}, {}});
    }
    if (auto ready = reconfiguration_.tick(monotonic_ms_, core_->serving()); ready && !state_.is_non_voter()) {
        clients_.relayed(
            state_.self,
            consensus::MessageVerifier::relayed(verifier_.own(consensus::Relay{std::move(*ready)})).value());
    }
}

// A peer's clock readings never set the local clock (H4, H6). The core learns the round trip, which is measured on the
// local clock alone (W1).
bool Node::on_clock_message(consensus::ReplicaIndex from, const consensus::PeerMessage& message) {
    if (const auto* probe = std::get_if<consensus::ClockProbe>(&message)) {
        if (probe->padding_bytes > 0) {
            return false;
        }
        const std::uint64_t own_us = port_.wall_us();
        if (const auto answer = clocks_.probed(from, *probe, own_us, port_.system_lead_us())) {
            peers_.send(from, *answer);
        } else {
            rejected_.add("too many clock probes");
        }
        return true;
    }
    if (const auto* answer = std::get_if<consensus::ClockAnswer>(&message)) {
        if (const auto elapsed_us = clocks_.answered(from, *answer, port_.wall_us());
            elapsed_us && !state_.is_non_voter()) {
            peers_.quorum_first().round_trip(from, *elapsed_us);
            step(consensus::RoundTrip{from, *elapsed_us});
        }
        return true;
    }
    return false;
}

void Node::compare_clocks() {
    for (const auto& [peer, probe] : clocks_.tick(monotonic_ms_, port_.wall_us())) {
        peers_.send(peer, probe);
    }
    for (const std::string& text : clocks_.take_notes()) {
        port_.log(text);
    }
    const std::int64_t lead_us = port_.system_lead_us().value_or(0);
    const bool has_lasted = clocks_.track_agreement(lead_us) >= clock_agreement_ms;
    const ClockStep kind = clock_step();
    if (kind == ClockStep::automatic && (has_lasted || clocks_.peers_have_stepped(lead_us))) {
        step_clock();
    }
    if (state_.is_behind_timestamps() && monotonic_ms_ % standstill_notice_ms < state_.options.core.tick_ms) {
        clients_.welcome_all();
    }
}

bool Node::is_system_clock_confirmed() const {
    const auto lead_us = port_.system_lead_us();
    return lead_us && clocks_.confirms_system_clock(*lead_us);
}

// An operator must decide on a step that could do lasting harm (H6): timestamps never return from the far future,
// before feature version 7 a step uses up lease time, and before version 8 some peers may be unable to step back.
ClockStep Node::clock_step() const {
    const std::int64_t lead_us = port_.system_lead_us().value_or(0);
    if (std::abs(lead_us) <= clock_step_min_us) {
        return ClockStep::needless;
    }
    if (!clocks_.confirms_system_clock(lead_us)) {
        return ClockStep::unconfirmed;
    }
    const std::uint64_t reached_ms =
        std::max({state_.wall_ms, stepped_from_ms_ + monotonic_ms_, state_.executed_hlc.wall_ms()});
    const std::int64_t beyond_us = lead_us - static_cast<std::int64_t>(reached_ms - state_.wall_ms) * 1'000;
    // The blocks of early feature versions count a step forward as lease time.
    const bool shortens_leases =
        lead_us > 0 && status().feature_version.in_force < consensus::feature_version_clock_steps;
    const bool is_harmless = beyond_us <= automatic_clock_step_max_us && !shortens_leases;
    const bool is_automatic = (is_harmless || clocks_.peers_have_stepped(lead_us)) && !state_.rule_off("H6");
    return is_automatic ? ClockStep::automatic : ClockStep::on_command;
}

std::int64_t Node::step_clock() {
    if (const ClockStep kind = clock_step(); kind == ClockStep::needless || kind == ClockStep::unconfirmed) {
        return 0;
    }
    stepped_from_ms_ = std::max(stepped_from_ms_ + monotonic_ms_, state_.wall_ms) - monotonic_ms_;
    const std::int64_t lead_us = port_.system_lead_us().value_or(0);
    port_.step_clock();
    clocks_.forget_samples();
    clock(port_.wall_us() / 1'000);
    if (lead_us < 0) {  // A client lowers its estimate when two successive WELCOMEs show no advance (C4).
        clients_.welcome_all();
        clients_.welcome_all();
    }
    return lead_us;
}

// S6: parts of a checkpoint are read and written in the background.
bool Node::on_state_message(consensus::ReplicaIndex from, const consensus::PeerMessage& message) {
    if (const auto* request = std::get_if<consensus::StateRequest>(&message)) {
        port_.serve_state(from, *request);
        return true;
    }
    if (const auto* chunk = std::get_if<consensus::StateChunk>(&message)) {
        port_.state_chunk(from, *chunk);
        return true;
    }
    return false;
}

// ---- Clients

void Node::admitted(LinkId link, crypto::Verified<consensus::Envelope> envelope,
                    const kvstore::AdmissionResult& result) {
    if (link == from_pool) {
        return step(consensus::Readmitted{envelope->digest, clients_.accepts(result)});
    }
    if (auto wanted = clients_.admitted(link, std::move(envelope), result)) {
        const auto from = kvstore::ready_in(**wanted) ? std::nullopt : relayed_by(link);
        submit(std::move(*wanted), from);
    }
}

void Node::submit(crypto::Verified<consensus::Envelope> envelope, std::optional<consensus::ReplicaIndex> relayed_by) {
    ++envelopes_admitted_;
    const consensus::Principal principal = port_.principal_of(envelope->client);
    if (!fault_) {
        step(consensus::Submitted{std::move(envelope), relayed_by, principal});
        return;
    }
    for (auto& each : fault_->submit(std::move(envelope))) {
        step(consensus::Submitted{std::move(each), relayed_by, principal});
    }
}

// Performs the time-driven actions of the active Byzantine fault model.
void Node::misbehave() {
    faults::TraitorActions deeds = fault_->tick(monotonic_ms_);
    peers_.send_lies(std::move(deeds.sends));
    for (auto& each : deeds.submissions) {
        step(consensus::Submitted{std::move(each)});
    }
}

bool Node::is_at_rest() const {
    const consensus::CoreState now = core_->state();
    return !fault_ && !state_.checking_epoch_entry && core_->serving() && !now.in_view_change &&
           now.pending_envelopes == 0 && now.committed.height == now.executed && peers_.waiting() == 0 &&
           !peers_.holds_proposals() && clients_.waiting_reads() == 0 && !block_requests_.has_waiting();
}

NodeCounters Node::counters() const {
    NodeCounters counters;
    static_cast<ClientCounters&>(counters) = clients_.counters();
    counters.rejected = rejected_.by_reason();
    counters.signatures = peers_.signatures();
    counters.guard_refusals = peers_.refusals();
    counters.envelopes_admitted = envelopes_admitted_;
    counters.blocks_executed = blocks_executed_;
    counters.operations_executed = operations_executed_;
    return counters;
}

}  // namespace loyal::replica
