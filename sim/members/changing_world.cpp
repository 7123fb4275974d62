#include "sim/members/changing_world.h"

#include <algorithm>

#include <fmt/format.h>

#include "crypto/canonical.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t changing_stream = 21, changing_network_stream = 22;
constexpr std::uint64_t day_ms = 86'400'000;

consensus::Membership without_members(const Scenario& scenario) {
    consensus::Membership membership;
    membership.context.cluster_id = crypto::digest_of("sim-cluster", view_of("changing"));
    membership.fault_model = scenario.fault_model;
    membership.window = scenario.window;
    membership.checkpoint_interval = scenario.checkpoint_interval;
    return membership;
}

}  // namespace

ChangingWorld::ChangingWorld(Scenario scenario, const RunOptions& options)
    : scenario_(std::move(scenario)),
      trace_(scheduler_, options.trace),
      random_(scenario_.seed, changing_stream),
      network_(scheduler_, Random(scenario_.seed, changing_network_stream),
               machines_max + scenario_.workload.clients + 1),
      truth_(without_members(scenario_)),
      tree_(truth_.first_block()),
      chain_(truth_.first_block()),
      links_(machines_max, std::vector<Link>(machines_max)) {
    network_.set_quality(scenario_.quality);
    found();
    make_callers();
    scheduler_.after(0, [this] {
        for (std::size_t i = 0; i < scenario_.n; ++i) {
            machines_[i].start();
        }
        tick();
    });
}

void ChangingWorld::found() {
    for (std::size_t i = 0; i <= scenario_.workload.clients; ++i) {
        callers_.push_back({new_key()});
        const crypto::PublicKey& key = callers_.back().key.public_key();
        const consensus::ClientId id = consensus::client_id_of(key);
        const std::string name = fmt::format("c{}", i);
        truth_.clients.emplace(id, key);
        client_names_.emplace(name, id);
        state_options_.clients[id] = kvstore::client_with(
            name, key,
            i == scenario_.workload.clients ? kvstore::rights_all : kvstore::right_read | kvstore::right_write);
        chain_.add_genesis_client(state_options_.clients[id]);
    }
    consensus::Roster founders;
    founders.previous = truth_.context.cluster_id;
    founders.window = scenario_.window;
    founders.checkpoint_interval = scenario_.checkpoint_interval;
    founders.approvers.push_back({"operator", callers_.back().key.public_key()});
    std::vector<SimSigner> keys;
    while (keys.size() < scenario_.n) {
        truth_.replicas.push_back(keys.emplace_back(new_key()).public_key());
        founders.members.push_back({founders.unused_number++, "", truth_.replicas.back(), {}});
    }
    truth_.founders = std::make_shared<const consensus::Roster>(std::move(founders));
    state_options_.rules_off = scenario_.state_rules_off;
    state_options_.salt = kvstore::salt_of(truth_.context.cluster_id);
    state_options_.charter = {truth_.fault_model, truth_.founders, &signatures_};
    for (const SimSigner& key : keys) {
        machines_.emplace_back(*this, machines_.size(), key, new_folder());
    }
}

void ChangingWorld::make_callers() {
    for (std::size_t i = 0; i < callers_.size(); ++i) {
        Caller& caller = callers_[i];
        caller.membership = truth_;
        const SimSigner* signer = truth_.fault_model == consensus::FaultModel::byzantine ? &caller.key : nullptr;
        if (i < scenario_.workload.clients) {
            const ClientContext context{scenario_, caller.membership, scheduler_, trace_, *this};
            caller.client =
                std::make_unique<SimClient>(i, context, caller.key.public_key(), signer, Random(random_.next()));
        } else {
            operator_.emplace(caller.membership, signer,
                              client::SessionOptions{caller.key.public_key(), consensus::SessionId(1),
                                                     scenario_.workload.retry_ms, day_ms});
        }
    }
}

// ---- The operator

SimSigner ChangingWorld::new_key() {
    SimSigner key(random_.next());
    signatures_.learn(key);
    return key;
}

crypto::Digest ChangingWorld::new_folder() {
    return crypto::digest_of("sim-folder", crypto::little_endian(random_.next()));
}

Machine& ChangingWorld::add_machine() {
    LOYAL_ASSERT(machines_.size() < machines_max, "the network has room for it");
    const SimSigner key = new_key();
    return machines_.emplace_back(*this, machines_.size(), key, new_folder());
}

Machine& ChangingWorld::add_twin(const Machine& liar) {
    LOYAL_ASSERT(machines_.size() < machines_max && liar.lies, "the network has room for it, and nobody judges it");
    Machine& twin = machines_.emplace_back(*this, machines_.size(), liar.key, liar.folder);
    twin.lies = liar.lies;
    return twin;
}

Machine* ChangingWorld::holder_of(const crypto::PublicKey& key) {
    const auto found = std::find_if(machines_.begin(), machines_.end(), [&](const Machine& each) {
        return each.key.public_key() == key || (each.next_key && each.next_key->public_key() == key);
    });
    return found == machines_.end() ? nullptr : &*found;
}

consensus::Roster ChangingWorld::next_roster() const {
    consensus::Roster next = truth_.roster().successor();
    next.expires = consensus::Hlc(SimClock::epoch_ms + day_ms, 0);
    return next;
}

void ChangingWorld::propose(const consensus::Roster& roster) {
    proposed_ = roster.epoch;
    trace_.event("change", roster.epoch.value, roster.members.size(), roster.window);
    const kvstore::MembersStep step{
        kvstore::MembersStep::Kind::propose,
        encode_roster(roster),
        {},
        callers_.back().key.sign(consensus::approval_bytes(truth_.context.cluster_id, roster.id()))};
    operator_->write(step, scheduler_.now_ms(), [this](const client::WriteResult& result) {
        if (result.verdict() != client::Verdict::success) {
            violation(fmt::format("a change is refused: {} {}", to_string(result.outcome.status), result.why));
        }
    });
}

// ---- The run

bool ChangingWorld::run_until(const std::function<bool()>& done, TimeUs at_most) {
    const TimeUs deadline = now() + at_most;
    while (!failure_ && now() < deadline && scheduler_.step()) {
        if (done()) {
            return true;
        }
    }
    return false;
}

void ChangingWorld::violation(const std::string& what) {
    if (!failure_) {
        failure_ = fmt::format("at {:.3f} ms: {}", static_cast<double>(now()) / 1'000.0, what);
        numbers_.unsafe = what.starts_with("LIVENESS") ? 0 : 1;
        trace_.text([&] { return "VIOLATION " + what; });
    }
}

std::optional<consensus::Height> ChangingWorld::end_of(std::uint32_t epoch) const {
    const auto found = ends_.find(epoch);
    return found == ends_.end() ? std::nullopt : std::optional(found->second);
}

void ChangingWorld::executed(consensus::ReplicaId replica, const consensus::Block& block,
                             const kvstore::ExecutedBlock& result) {
    const consensus::Height known = chain_.height();
    Finding finding = chain_.executed(replica, block, result);
    if (!finding && chain_.height() > known) {
        finding = changes_.committed(result, chain_.model());
    }
    if (finding) {
        violation(*finding);
    }
    if (result.governance && result.governance->decision) {
        ends_.emplace(result.governance->epoch().value, result.governance->last);
    }
}

std::string ChangingWorld::what_is_missing() {
    std::string missing = is_changing() ? "; the change" : "";
    for (const Caller& caller : callers_) {
        missing += caller.client && !caller.client->finished() ? "; " + caller.client->waiting_for() : "";
    }
    for (const Machine& each : machines_) {
        if (each.lies || !each.up()) {
            continue;
        }
        const consensus::Stance stance = each.process.node().stance();
        if (!each.is_member() || each.epoch() != truth_.epoch().value || stance.executed != chain_.height() ||
            stance.amnesiac || !each.process.holds(chain_.model())) {
            missing +=
                fmt::format("; machine {} at place {}: view {}/{}, executed {} of {}{} {}", each.number,
                            each.process.id().value, stance.entered.value, stance.promised.value, stance.executed.value,
                            chain_.height().value, stance.amnesiac ? ", amnesiac" : "", stance.state_lost);
        }
    }
    return missing;
}

void ChangingWorld::check_histories() {
    std::map<std::string, std::vector<RegisterOp>> by_key;
    for (std::size_t i = 0; i < scenario_.workload.clients; ++i) {
        SimClient& client = *callers_[i].client;
        client.abandon();
        count_client(numbers_, client);
        for (const auto& [key, seen] : client.history()) {
            by_key[key].insert(by_key[key].end(), seen.begin(), seen.end());
        }
    }
    for (const auto& [key, seen] : by_key) {
        const LinearizabilityResult checked = check_register(seen);
        numbers_.undecided += checked.verdict == Linearizable::unknown ? 1 : 0;
        if (checked.verdict == Linearizable::no) {
            violation(fmt::format("LINEARIZABILITY of key {}: {}", key, checked.why));
        }
    }
}

RunResult ChangingWorld::finish() {
    trace_.event("faults-end", 0);
    drops = nullptr;
    parts = nullptr;
    network_.heal();
    network_.set_quality(scenario_.calm);
    for (Machine& each : machines_) {
        each.hears_of_epochs = each.ends_epochs = true;
        each.process.end_faults();
        each.process.resume();
        each.start();
    }
    for (std::size_t i = 0; i < scenario_.workload.clients; ++i) {
        callers_[i].client->faults_ended();
    }
    const TimeUs begun = now();
    while (!failure_ && !what_is_missing().empty()) {
        if (now() - begun > scenario_.recovery_max_us) {
            violation("LIVENESS" + what_is_missing());
        }
        run_for(50 * ms);
    }
    check_histories();
    numbers_.trace_hash = trace_.hash();
    numbers_.virtual_us = now();
    numbers_.recovery_us = now() - begun;
    numbers_.events = scheduler_.events();
    numbers_.messages = network_.counters().sent;
    numbers_.blocks = chain_.height().value;
    numbers_.operations = chain_.operations();
    numbers_.epochs = truth_.epoch().value;
    numbers_.checkpoint = roots_.empty() ? 0 : roots_.rbegin()->first.value;
    return {!failure_, failure_.value_or(""), numbers_};
}

}  // namespace loyal::sim
