// The part of World that connects a run to the checks of the safety proof's premises (sim/premises/).
#include <fmt/format.h>

#include <algorithm>

#include "sim/world.h"

namespace loyal::sim {

premises::History World::empty_history() {
    return {membership_.context, scenario_.fault_model == consensus::FaultModel::byzantine,
            [this](std::size_t number) { return number >= hosts_.size() || !hosts_[number].is_correct(); },
            [this](std::string_view premise, const premises::Event& event) { on_breach(premise, event); }};
}

void World::record_epochs() {
    while (history_.epochs.size() <= membership_.epoch().value) {
        const consensus::Membership next =
            membership_.in(consensus::Epoch(static_cast<std::uint32_t>(history_.epochs.size())));
        std::vector<std::size_t> members;
        for (const crypto::PublicKey& key : next.replicas) {
            const Host* holder = holder_of(key);
            members.push_back(holder != nullptr ? holder->number : SIZE_MAX);
        }
        history_.epochs.push_back({next.quorum(), next.window, next.first_block(), std::move(members)});
    }
}

// A run with a removed rule or too many Byzantine replicas must show the harm that follows, so it continues after a
// breach. The exception is a replica that contradicts its own messages, which can be evidence against it (E2 to E4).
void World::on_breach(std::string_view premise, const premises::Event& event) {
    constexpr std::array<std::string_view, 5> contradictions = {"N3-one-chain", "N5-lock-accepted", "V2-promise",
                                                                "V2-lock", "V2-last-vote"};
    const auto is_within_bound = [this](const premises::EpochHistory& epoch) {
        return static_cast<std::size_t>(std::ranges::count_if(epoch.members, history_.is_faulty)) <= epoch.quorum.fb;
    };
    const auto checks_all = [&] {
        return options_.checks_all_premises || (consensus::RuleSet(scenario_.core.rules_off).is_sound() &&
                                                consensus::RuleSet(scenario_.state_rules_off).is_sound() &&
                                                std::ranges::all_of(history_.epochs, is_within_bound));
    };
    const bool contradicts = std::ranges::contains(contradictions, premise);
    if (scenario_.awaits_harm || (!contradicts && (failure_ || !checks_all()))) {
        return;
    }
    // A replica whose disk was rolled back cannot honor the events that it has forgotten, until it notices.
    constexpr std::array<std::string_view, 9> about_the_past = {"A3-recent",   "A5-resume", "A5-keeps-lock",
                                                                "R2-view",     "R2-lock",   "R2-vote",
                                                                "D3-one-base", "A2-silent", "D3-one-chain"};
    if ((contradicts || std::ranges::contains(about_the_past, premise)) &&
        (hosts_[event.actor].record.put_back || hosts_[event.actor].record.unaware)) {
        return;
    }
    // A replica whose state was silently changed counts as faulty for what it derives from that state.
    constexpr std::array<std::string_view, 4> about_the_state = {"G5-end", "G5-last-flag", "G12-not-over",
                                                                 "S4-own-root"};
    if (std::ranges::contains(about_the_state, premise) && hosts_[event.actor].record.ever_deceived) {
        return;
    }
    if (event.by_client) {
        warn(fmt::format("PREMISE {}: broken by the {} of client {}", premise, event.kind, event.actor));
    } else {
        warn(fmt::format("PREMISE {}: broken by the {} of replica {} in view {} at height {}{}", premise, event.kind,
                         event.actor, event.view.value, event.height.value,
                         contradicts ? ", which contradicts a message that this correct replica signed earlier" : ""));
    }
}

void World::premises_at_start(const Host& host, const consensus::Recovered& recovered) {
    if (host.is_correct()) {
        recovery_premises_.started(host.number);
        voting_premises_.learn(host.number, recovered.committed);
        voting_premises_.learn(host.number, {recovered.executed, recovered.executed_id});
    }
}

void World::premises_at_install(const Host& host, const consensus::FetchState& fetched) {
    if (host.is_correct()) {
        voting_premises_.install(host.number, fetched);
    }
}

void World::observe_amnesia(const Host& host, const consensus::CoreState& status) {
    recovery_premises_.observe(host.number, status.amnesiac, status.promised, status.lock);
}

void World::premises_at_step(const Host& host, const consensus::CoreState& status) {
    if (!host.is_correct()) {
        return;
    }
    voting_premises_.learn(host.number, status.committed);
    observe_amnesia(host, status);
    const replica::Node& node = host.process.node();
    if (host.is_member() && node.core().serving() && !node.state().checking_epoch_entry) {
        const consensus::ReadTarget target = node.core().read_target();
        read_premises_.target(host.number, target.view, target.block.height);
    }
}

void World::premises_at_send(const Host& host, const consensus::PeerMessage& message) {
    // The primary can announce a commit before the step that made it has ended.
    const bool may_announce =
        std::holds_alternative<consensus::Heartbeat>(message) || std::holds_alternative<consensus::Propose>(message);
    if (may_announce && !history_.byzantine && host.is_correct()) {
        voting_premises_.learn(host.number, host.process.node().core_state().committed);
    }
    if (const auto* request = std::get_if<consensus::Recover>(&message); request != nullptr && host.is_correct()) {
        recovery_premises_.requested(host.number, *request);
    }
    // Likewise, a replica can complete its recovery and respond to another amnesiac within one step.
    if (const auto* response = std::get_if<consensus::RecoverAck>(&message); response != nullptr && host.is_correct()) {
        observe_amnesia(host, host.process.node().core_state());
        recovery_premises_.responded(host.number, *response);
    }
    voting_premises_.sent(host.number, message);
}

void World::premises_at_execution(const Host& host, const consensus::Block& block,
                                  const kvstore::ExecutedBlock& result) {
    const consensus::Epoch epoch = consensus::epoch_of(block.header.view);
    if (host.is_correct() && !host.record.diverged && result.governance && result.governance->decision &&
        result.governance->epoch() == epoch) {
        voting_premises_.decided(epoch, block.header.height);
    }
}

void World::premises_at_entry(std::size_t actor, bool by_client, consensus::Epoch before,
                              const consensus::Membership& known) {
    if (!by_client && !hosts_[actor].is_correct()) {
        return;
    }
    for (consensus::Epoch ended = before; ended < std::min(known.epoch(), membership_.epoch()); ended = ended.next()) {
        voting_premises_.epoch_certificate(actor, by_client, ended, *known.handovers[ended.value]);
    }
}

void World::write_accepted(std::size_t client, const client::WriteResult& result) {
    read_premises_.write_accepted(client, client_memberships_[client].epoch(), result.outcome.height, result.replicas);
}

void World::read_accepted(std::size_t client, const kvstore::Query& query, TimeUs began,
                          const client::ReadResult& result) {
    if (result.path == client::ReadPath::fast) {
        read_premises_.read_accepted(client, client_memberships_[client].epoch(), query, began, result.replicas);
    }
}

}  // namespace loyal::sim
