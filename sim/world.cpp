#include "sim/world.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <exception>
#include <limits>
#include <numeric>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/operation/governed_clients.h"
#include "sim/random_changes.h"
#include "sim/rounds/rounds.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

enum WorldStream : std::uint64_t {
    world_stream = 11,
    network_stream = 12,
    adversary_stream = 13,
    replica_stream = 100,
    client_stream = 200
};

constexpr TimeUs poll_us = 10 * ms;
constexpr TimeUs adversary_tick_us = 5 * ms;
constexpr consensus::View beyond_views{~std::uint64_t{0}};
constexpr std::size_t operations_ahead = 20;  // Enough operations to keep a client busy until the next poll.

// Simulated keys are derived from these seeds, which are not network addresses.
constexpr std::uint64_t replica_key_base = 1'000, client_key_base = 2'000, greedy_key_seed = 3'000;

consensus::Membership make_membership(const Scenario& scenario, const std::vector<SimSigner>& replicas) {
    consensus::Membership membership;
    membership.context.cluster_id = crypto::digest_of("sim-cluster", view_of("cluster"));
    membership.fault_model = scenario.fault_model;
    membership.window = scenario.window;
    membership.first_state_format = scenario.state_format;
    membership.checkpoint_interval = scenario.checkpoint_interval;
    for (const SimSigner& signer : replicas) {
        membership.replicas.push_back(signer.public_key());
    }
    return membership;
}

bool is_off(const std::vector<std::string>& rules_off, const char* rule) {
    return std::ranges::contains(rules_off, rule);
}

std::vector<SimSigner> make_keys(std::uint64_t base, std::size_t count) {
    std::vector<SimSigner> keys;
    for (std::size_t i = 0; i < count; ++i) {
        keys.emplace_back(base + i);
    }
    return keys;
}

// A reconfigurable scenario gets one more client for each approval that a membership change needs.
Scenario with_operator(Scenario scenario) {
    if (WorkloadShape& w = scenario.workload; scenario.is_reconfigurable()) {
        w.shared_key = w.shared_key && w.clients > 1;
        const std::size_t signers = std::max<std::size_t>(scenario.approvals, 1);
        w.clients += signers;
        w.people += signers;
    }
    return scenario;
}

void count_client(RunNumbers& numbers, const SimClient& client) {
    const ClientCounters& seen = client.counters();
    numbers.done += seen.done;
    numbers.unknown += seen.unknown;
    numbers.reads_fast += seen.reads_fast;
    numbers.reads_ordered += seen.reads_ordered;
    numbers.reads_large += client.large_reads();
    numbers.reads_failed += seen.reads_failed;
    numbers.changes_delivered += client.changes_delivered();
    numbers.slowest_us = std::max(numbers.slowest_us, seen.slowest_us);
}

TrafficByKind traffic_at(const std::deque<Host>& hosts, ProcessIndex address) {
    TrafficByKind sum;
    for (const Host& host : hosts) {
        if (host.address == address) {
            for (const auto& [kind, traffic] : host.record.traffic) {
                sum[kind].add(traffic);
            }
        }
    }
    return sum;
}

}  // namespace

World::World(Scenario scenario, const RunOptions& options)
    : scenario_(with_operator(std::move(scenario))),
      options_(options),
      addresses_(scenario_.is_reconfigurable() ? std::max(hosts_max, 2 * scenario_.n) : scenario_.n),
      trace_(scheduler_, options.trace),
      random_(scenario_.seed, world_stream),
      network_(scheduler_, Random(scenario_.seed, network_stream), addresses_ + scenario_.workload.clients),
      adversary_(scenario_.scheming, addresses_, scheduler_, Random(scenario_.seed, adversary_stream),
                 [this](ReplicaIndex address) {  // The adversary withholds nothing from a replica that is down.
                     return hosts_[address.value].record.views.value_or(Adversary::Views{beyond_views, beyond_views});
                 }),
      founder_keys_(make_keys(replica_key_base, scenario_.n)),
      client_keys_(make_keys(client_key_base, scenario_.workload.clients)),
      membership_(make_membership(scenario_, founder_keys_)),
      wall_off_ms_(scenario_.wall_off_ms),
      tree_(membership_.first_block()),
      chain_(membership_.first_block(), is_off(scenario_.state_rules_off, "H5-margin") ? 0 : limits::lease_margin_ms),
      traffic_(scenario_.n, scenario_.checks_traffic && Disturbances::is_healthy(scenario_) &&
                                !scenario_.is_reconfigurable() && !options.throttles),
      endurance_(scenario_),
      greedy_key_(greedy_key_seed) {
    state_options_.rules_off = scenario_.state_rules_off;
    state_options_.checkpoints = scenario_.checkpoint_interval;
    if (scenario_.log_bytes_min != 0) {
        state_options_.log_limits = {scenario_.log_bytes_min, 100};
    }
    state_options_.salt = kvstore::salt_of(membership_.context.cluster_id);
    make_clients();
    make_founders();
    make_twins();
    record_epochs();
    place_processes();
    break_peer_links();
    start();
}

World::~World() = default;

void World::make_founders() {
    for (const SimSigner& key : founder_keys_) {
        signatures_.learn(key);
        const std::size_t number = hosts_.size();
        hosts_.emplace_back(*this, Host::Identity{number, number, static_cast<std::uint16_t>(number), key},
                            Random(scenario_.seed, replica_stream + number));
    }
    // The pointers to the keys do not own them, because the keys outlive all their users.
    for (const std::uint16_t traitor : scenario_.traitors) {
        hosts_.at(traitor).is_traitor = true;
        traitors_keys_.emplace(ReplicaIndex(traitor),
                               std::shared_ptr<const crypto::Signer>(std::shared_ptr<void>(), &founder_keys_[traitor]));
    }
}

void World::place_processes() {
    if (!scenario_.geography) {
        return;
    }
    std::vector<std::size_t> sites(addresses_);
    std::ranges::iota(sites, std::size_t{0});
    for (std::size_t client = 0; client < clients_.size(); ++client) {
        const WorkloadShape& workload = scenario_.workload;
        sites.push_back((workload.first_site + (workload.share_site ? 0 : client)) % scenario_.n);
    }
    network_.set_geography(*scenario_.geography, std::move(sites));
}

void World::make_clients() {
    if (scenario_.workload.shared_key && client_keys_.size() > 1) {
        client_keys_[1] = client_keys_[0];
    }
    for (std::size_t i = 2; scenario_.workload.two_keys && i + scenario_.workload.people < client_keys_.size(); ++i) {
        client_keys_[i] = client_keys_[i % 2];
    }
    for (const SimSigner& signer : client_keys_) {
        signatures_.learn(signer);
        const consensus::ClientId id = consensus::client_id_of(signer.public_key());
        client_names_.emplace(fmt::format("c{}", client_ids_.size()), id);
        client_ids_.push_back(id);
        membership_.clients.emplace(id, signer.public_key());
        state_options_.clients[id] =
            kvstore::client_with(fmt::format("c{}", client_ids_.size() - 1), signer.public_key(),
                                 kvstore::right_read | kvstore::right_write);
    }
    if (scenario_.workload.has_late_client) {
        kvstore::add_rights(state_options_.clients.at(client_ids_.front()), {}, kvstore::right_admin);
        const crypto::PublicKey& key = client_keys_.back().public_key();
        state_options_.clients.at(client_ids_.back()) = kvstore::client_with(late_client_name, key, 0);
    }
    if (scenario_.workload.greedy) {
        const consensus::ClientId id = consensus::client_id_of(greedy_key_.public_key());
        signatures_.learn(greedy_key_);
        membership_.clients.emplace(id, greedy_key_.public_key());
        state_options_.clients[id] = kvstore::client_with("greedy", greedy_key_.public_key(), kvstore::right_write);
        greedy_ = std::make_unique<GreedyClient>(membership_, greedy_key_, scenario_.core.pool_bytes_of_client,
                                                 [this](ReplicaIndex to, const consensus::Envelope& envelope) {
                                                     rogue_send(to, envelope.client, wire::Submit{envelope});
                                                 });
    }
    if (scenario_.workload.guest_rights) {
        make_guests(*scenario_.workload.guest_rights);
    }
    if (scenario_.is_reconfigurable()) {
        make_reconfigurable();
    }
    kvstore::ClientDirectory initial(state_options_.clients);
    if (scenario_.governed) {
        initial = kvstore::founding_clients(initial, *membership_.founders);
    }
    for (const auto& [id, client] : initial.all()) {
        chain_.add_genesis_client(client);
    }
    for (const auto& [name, client] : scenario_.client_names) {
        client_names_.emplace(name, client_ids_.at(client));
    }
    const bool is_signed = scenario_.fault_model == consensus::FaultModel::byzantine;
    for (std::size_t i = 0; i < client_keys_.size(); ++i) {
        const ClientContext context{scenario_, client_memberships_.emplace_back(membership_), scheduler_, trace_,
                                    *this};
        clients_.push_back(std::make_unique<SimClient>(i, context, client_keys_[i].public_key(),
                                                       is_signed ? &client_keys_[i] : nullptr,
                                                       Random(scenario_.seed, client_stream + i)));
    }
    links_.assign(clients_.size(), std::vector<ClientLink>(scenario_.n));
}

void World::make_guests(std::uint8_t rights) {
    kvstore::add_rights(state_options_.clients.at(client_ids_.front()), {}, kvstore::right_admin);
    for (std::size_t i = 0; i < guest_keys; ++i) {
        const SimSigner key = guest_key(i);
        signatures_.learn(key);
        if (i < guest_names.size()) {
            const consensus::ClientId id = consensus::client_id_of(key.public_key());
            membership_.clients.emplace(id, key.public_key());
            state_options_.clients[id] = kvstore::client_with(guest_names.at(i), key.public_key(), rights);
        }
    }
    hostile_ = std::make_unique<HostileClient>(HostileClient::Outside{
        scenario_, membership_, scheduler_, trace_, [this] { return primary(); },
        [this] {
            return OperationSource::Present{chain_.model().revision(), SimClock::epoch_ms + scheduler_.now_ms()};
        },
        [this](ReplicaIndex to, const consensus::ClientId& from, const wire::ClientMessage& message) {
            rogue_send(to, from, message);
        },
        &chain_.model()});
}

// ---- The run

void World::violation(const std::string& what) {
    fail_run(Observer::Happening::violation, what);
}

void World::fail_run(Observer::Happening kind, const std::string& what) {
    observe(kind, std::nullopt, what);
    only_warned_ = false;
    if (!failure_) {
        failure_ = fmt::format("at {:.3f} ms: {}", static_cast<double>(scheduler_.now()) / 1'000.0, what);
        trace_.text([&] { return "VIOLATION " + what; });
    }
}

void World::observe(Observer::Happening what, std::optional<ReplicaIndex> replica, const std::string& text) {
    if (options_.observer != nullptr) {
        options_.observer->happened(scheduler_.now(), what, replica, text);
    }
}

void World::observe(Observer::Happening what, const Host& host, const std::string& text) {
    if (!host.is_twin && !host.is_entering_epoch) {
        observe(what, name_of(host), text);
    }
}

// An exception that leaves production code terminates loyald. The run stops there, because a step was left half done.
bool World::run_until(const std::function<bool()>& done, TimeUs at_most) {
    const TimeUs begin = now();
    try {
        while (!finished_ && (!failure_ || options_.go_on) && now() - begin < at_most && scheduler_.step()) {
            if (done && done()) {
                return true;
            }
        }
    } catch (const std::exception& error) {
        violation(fmt::format("EXIT: uncaught exception: {}", error.what()));
        finished_ = true;
    }
    return false;
}

RunResult World::finish() {
    LOYAL_ASSERT(now() < scenario_.faults_end_us, "finish() must be called before the fault phase is over");
    scenario_.faults_end_us = now();
    if (!failure_) {
        end_faults();
    }
    return run();
}

RunResult World::run() {
    run_until({}, std::numeric_limits<TimeUs>::max());
    RunResult result;
    if (!failure_ || options_.go_on) {
        check_histories(result.numbers);
    }
    result.passed = !failure();
    result.failure = failure().value_or("") + (failure_ && waste_ ? "; earlier, " + *waste_ : "");
    result.numbers.wasteful = waste_ && !failure_ ? 1 : 0;
    count(result.numbers);
    if (options_.observer != nullptr) {
        options_.observer->ended(scheduler_.now(), costs());
    }
    return result;
}

void World::count(RunNumbers& numbers) const {
    numbers.trace_hash = trace_.hash();
    numbers.virtual_us = scheduler_.now();
    numbers.recovery_us = scheduler_.now() - std::min(scheduler_.now(), scenario_.faults_end_us);
    numbers.events = scheduler_.events();
    numbers.messages = network_.counters().sent;
    numbers.delay_max_us = network_.counters().slowest_us;
    numbers.lost = network_.counters().lost + network_.counters().blocked;
    numbers.blocks = chain_.height().value;
    numbers.operations = chain_.operations();
    numbers.crashes = crashes_;
    numbers.extra_checkpoints = validity_.extra_checkpoints();
    numbers.checkpoint = roots_.empty() ? 0 : roots_.rbegin()->first.value;
    numbers.installs = installs_;
    numbers.amnesias = amnesias_;
    numbers.accusations = accusations_;
    numbers.view = numbers.view_changes = highest_view_.value % limits::views_per_epoch;
    numbers.epochs = membership_.epoch().value;
    numbers.executed_proposals = chain_.executed_proposals();
    numbers.journal_entries = chain_.model().journal_entries();
    numbers.evictions = chain_.evictions();
    numbers.completed = completed_ && !failure_ ? 1 : 0;
    numbers.disagreed = disagreed_ ? 1 : 0;
    numbers.unsafe = failure_ && !only_slow_ ? 1 : 0;
    numbers.warned = only_warned_ ? 1 : 0;
    numbers.steady = endurance_.longest();
    numbers.view_ends = view_changes_.ends();
    numbers.latency_share = latency_.closest();
    numbers.bounded_us = bound_.applied_us();
    numbers.traffic = traffic_.numbers();
    numbers.catch_up_us = catch_up_us_;
    for (const Host& host : hosts_) {
        numbers.throttled.add(host.process.throttle_counts());
        numbers.fetched_bytes = std::max(numbers.fetched_bytes, host.record.fetched_bytes);
        if (host.up() && host.record.behind_since) {
            numbers.catch_up_us = std::max(numbers.catch_up_us, now() - *host.record.behind_since);
        }
    }
    std::vector<Completion> completions;
    for (const auto& client : clients_) {
        count_client(numbers, *client);
        const std::vector<Completion>& own = client->counters().completions;
        completions.insert(completions.end(), own.begin(), own.end());
    }
    numbers.performance =
        performance_of(std::move(completions), LoadShape::warm_up_us, std::min(now(), scenario_.faults_end_us));
}

CostsSeen World::costs() const {
    CostsSeen costs;
    costs.messages = messages_sent_;
    costs.bytes = bytes_sent_;
    for (const Host& host : hosts_) {
        if (host.is_correct()) {
            costs.signatures += host.process.signatures();
            costs.syncs += host.process.syncs();
            costs.verifications += host.record.verifications;
        }
        if (const auto actions = host.is_twin ? total_of(host.record.traffic).messages : host.process.actions()) {
            costs.actions[name_of(host).value] += *actions;
        }
    }
    return costs;
}

void World::start() {
    network_.set_quality(scenario_.quality);
    for (std::size_t i = 0; i < scenario_.n; ++i) {
        scheduler_.at(random_.below(5 * ms), [this, i] { hosts_[i].start(); });
    }
    for (std::size_t i = 0; i < clients_.size(); ++i) {
        scheduler_.at(random_.below(client_tick_us), [this, i] { client_tick(i); });
    }
    for (std::size_t i = 0; i < scenario_.plan.size(); ++i) {
        scheduler_.at(scenario_.plan[i].at, [this, i] { apply(i); });
    }
    scheduler_.after(0, [this] { peer_links_tick(); });
    scheduler_.at(scenario_.faults_end_us, [this] {
        if (now() == scenario_.faults_end_us) {  // otherwise finish() has ended them
            end_faults();
        }
    });
    if (scenario_.scheming != Scheming::none) {
        scheduler_.after(adversary_tick_us, [this] { adversary_tick(); });
    }
    if (options_.observer != nullptr) {
        scheduler_.after(0, [this] { sample(); });
    }
}

void World::adversary_tick() {
    adversary_.tick();
    scheduler_.after(adversary_tick_us, [this] { adversary_tick(); });
}

void World::sample() {
    if (!options_.observer->moment(scheduler_.now())) {
        return stop();
    }
    for (Host& host : hosts_) {
        if (host.is_twin) {
            continue;
        }
        ReplicaSample seen;
        seen.replica = name_of(host);
        seen.up = host.up();
        seen.fault = host.process.configured_fault_text();
        seen.traffic = traffic_at(hosts_, host.address);
        seen.cpu_us = host.cpu.used_us();
        if (seen.up) {
            seen.status = host.process.node().status();
            seen.executed = host.process.executed();
            seen.digest = host.process.digest();
            witness_.sampled(host.process);
        }
        options_.observer->sampled(scheduler_.now(), seen);
    }
    scheduler_.after(options_.sample_us, [this] { sample(); });
}

void World::end_faults() {
    trace_.event("faults-end", 0);
    drops = nullptr;
    parts = nullptr;
    drops_request = nullptr;
    drops_response = nullptr;
    for (Host& host : hosts_) {
        host.record.crashes_entering.reset();
        host.learns_of_epochs = host.ends_epochs = true;
    }
    switch (scenario_.ending) {
        case Ending::recover: return recover();
        case Ending::stop: return stop();
        case Ending::read_back: return read_back();
    }
}

// Heals the cluster. From here on the network is calm, no process crashes, and all requests must complete.
void World::recover() {
    adversary_.leave();
    heal_all();
    network_.set_quality(scenario_.calm);
    note_disturbances();
    disturbances_.healed();
    for (Host& host : hosts_) {
        host.process.end_faults();
        host.process.resume();
        host.start();
    }
    for (const auto& client : clients_) {
        client->faults_ended();
    }
    begin_steady_load();
    scheduler_.after(poll_us, [this] { poll(); });
}

// Starts the steady load. With membership changes, first waits until every correct host has entered the last epoch.
void World::begin_steady_load() {
    const auto is_behind = [this](const Host& host) {
        return host.is_correct() && host.up() && host.membership.epoch() < membership_.epoch();
    };
    if (scenario_.steady_us == 0 || scenario_.ending != Ending::recover || endurance_.begun() || is_changing() ||
        std::ranges::any_of(hosts_, is_behind)) {
        return;
    }
    endurance_.begin(scheduler_.now());
    steady_until_ = scheduler_.now() + scenario_.steady_us;
    greedy_tick();
    if (scenario_.cut_off_us != 0) {
        scheduler_.after(random_.between(50, 200) * ms, [this] { cut_off_one(); });
    }
}

// Clears the faults and Byzantine behaviors before the final reads. Permanently crashed replicas stay down.
void World::read_back() {
    adversary_.leave();
    heal_all();
    for (Host& host : hosts_) {
        host.process.end_faults();
        if (!host.is_correct()) {
            host.process.behave(faults::Mend{});
        }
        host.start();
    }
    for (const auto& client : clients_) {  // An empty list only stops the client's workload.
        client->read_back({});
    }
    scheduler_.after(poll_us, [this] { read_back_when_idle(); });
}

// Waits for all pending operations first, so that the final reads see the result of the last write.
void World::read_back_when_idle() {
    const bool idle = std::ranges::all_of(clients_, [](const auto& client) { return client->finished(); });
    if (!idle && scheduler_.now() <= scenario_.faults_end_us + scenario_.recovery_max_us) {
        scheduler_.after(poll_us, [this] { read_back_when_idle(); });
        return;
    }
    if (idle) {
        std::vector<std::string> keys = scenario_.workload.peoples_keys;
        for (std::size_t i = 0; i < scenario_.workload.keys; ++i) {
            keys.push_back(scenario_.workload.key(i));
        }
        clients_.front()->read_back(std::move(keys));
    }
    poll();
}

void World::stop() {
    completed_ = std::ranges::all_of(clients_, [](const auto& client) { return client->completed(); });
    for (const auto& client : clients_) {
        client->abandon();
    }
    finished_ = true;
}

// Tops up the clients' workload while the steady load lasts, and checks that no request waits too long.
void World::keep_load() {
    if (const Finding finding = endurance_.primaries(scheduler_.now())) {
        only_slow_ = only_slow_ || !failure_;
        violation(*finding);
    }
    for (std::size_t i = 0; i < clients_.size(); ++i) {
        const auto since = clients_[i]->waits_since();
        if (const Finding finding = since ? endurance_.waits(i, *since, scheduler_.now()) : std::nullopt) {
            only_slow_ = !failure_;
            violation(*finding);
        }
        if (is_steady()) {
            clients_[i]->keep_busy(operations_ahead);
        }
    }
}

void World::poll() {
    begin_steady_load();
    if (endurance_.begun()) {
        keep_load();
    }
    const bool load_is_over = scenario_.steady_us == 0 || (endurance_.begun() && !is_steady());
    const bool clients_done =
        load_is_over && std::ranges::all_of(clients_, [](const auto& client) { return client->finished(); });
    const bool must_recover = scenario_.ending == Ending::recover;
    const bool awaits_step = awaits_clock_step();
    const bool has_recovered = clients_done && must_recover && converged() && drain_log_upkeep() && !awaits_step;
    if (clients_done && (!must_recover || has_recovered) && !awaits_hostile_envelopes()) {
        return must_recover && scenario_.has_calm_tail ? begin_calm_tail() : stop();
    }
    if (scheduler_.now() > scenario_.faults_end_us + scenario_.recovery_max_us) {
        if (!must_recover) {
            return stop();
        }
        const std::string why = describe_stall(awaits_step);
        only_slow_ = !failure_;
        return violation(why);
    }
    if (clients_done && is_deceived()) {
        clients_.front()->one_more();
    }
    scheduler_.after(poll_us, [this] { poll(); });
}

// Ends the faults that outlast the fault phase: Byzantine behaviors and permanent crashes.
void World::begin_calm_tail() {
    trace_.event("calm-tail", 0);
    for (Host& host : hosts_) {
        if (host.is_traitor) {
            host.process.behave(faults::Mend{});
        }
        host.gone = false;
        host.process.request_erasures(true);
        host.start();
    }
    tail_.emplace(scenario_, highest_view_, now());
    poll_calm_tail();
}

void World::poll_calm_tail() {
    constexpr TimeUs write_every_us = 250 * ms;
    for (const Host& host : hosts_) {
        if (host.is_correct() && host.up()) {
            report_slow(tail_->sampled(host.number, host.process.node().status(), now()));
        }
    }
    const bool is_idle = !clients_.front()->waits_since();
    if (failure_ || (is_idle && tail_->is_over(now()))) {
        return stop();
    }
    if (is_idle) {
        clients_.front()->start_put();
    }
    scheduler_.after(write_every_us, [this] { poll_calm_tail(); });
}

// An envelope that stays in a pool leads to a timeout within four progress timeouts (T5). The run lasts until then.
bool World::awaits_hostile_envelopes() const {
    const auto waits = [](const Host& host) {
        return host.is_correct() && host.up() && host.process.node().core_state().pending_envelopes > 0;
    };
    const TimeUs progress_us = std::max(scenario_.core.progress_min_ms, 8 * scenario_.core.order_latency_ms) * ms;
    return hostile_ && view_changes_.is_enforcing() && !disturbances_.explains(0, now()) &&
           now() < scenario_.faults_end_us + 6 * progress_us && std::ranges::any_of(hosts_, waits);
}

// Returns true if a correct replica has not yet noticed that its state is wrong. It notices at the next checkpoint,
// which is reached only if clients keep writing.
bool World::is_deceived() const {
    return std::ranges::any_of(hosts_, [this](const Host& host) {
        return host.is_correct() && host.up() && host.process.executed() == chain_.height() &&
               host.process.node().core_state().state_lost.empty() && !host.process.holds(chain_.model());
    });
}

// The last membership change is in effect, and removed members have retired. Every other correct replica that is not
// gone for good has executed all that any of them has; equal digests follow from the chain checker.
bool World::converged() const {
    return !is_changing() && std::ranges::all_of(hosts_, [this](const Host& host) {
        return !host.is_correct() || host.gone || host.retired || has_converged(host);
    });
}

// Returns true if the replica votes and serves requests again, its log is intact, and its state matches the model.
bool World::has_converged(const Host& host) const {
    const SimReplica& replica = host.process;
    if (!is_current_member(host) || replica.executed() != chain_.height()) {
        return false;
    }
    const consensus::CoreState status = replica.node().core_state();
    return !status.amnesiac && status.state_lost.empty() && replica.log_is_whole() && replica.holds(chain_.model());
}

// Requests no further erasures, and returns true once the correct replicas' logs have finished their upkeep. While a
// lease keeps blocks coming, each truncation would otherwise start an erasure before the last one has ended.
bool World::drain_log_upkeep() {
    bool is_drained = true;
    for (Host& host : hosts_) {
        host.process.request_erasures(false);
        is_drained = is_drained && !(host.is_correct() && host.up() && !host.gone && host.process.log_has_upkeep());
    }
    return is_drained;
}

// The first line says what has not recovered, and the others give the state of the replicas and clients.
std::string World::describe_stall(bool awaits_step) const {
    std::vector<std::string> causes;
    std::string details = "\n  " + lagging();
    for (std::size_t i = 0; i < clients_.size(); ++i) {
        if (!clients_[i]->finished()) {
            causes.push_back(fmt::format("client {} is still waiting for a result", i));
            details += "\n  " + clients_[i]->waiting_for();
        }
    }
    bool has_upkeep = false;
    for (const Host& host : hosts_) {
        if (host.up() && !host.process.log_is_whole()) {
            causes.push_back(fmt::format(
                "the log of replica {} is still corrupt, so it cannot serve those blocks to peers", host.number));
        } else if (host.up() && host.process.log_has_upkeep()) {
            has_upkeep = true;
            details += fmt::format("\n  replica {} is still truncating, erasing or repairing its log", host.number);
        }
    }
    if (awaits_step) {
        causes.emplace_back(
            "a replica still keeps the wrong time, although its wall clock has been corrected, so new blocks get wrong "
            "timestamps");
    }
    if (causes.empty()) {
        causes.emplace_back(has_upkeep && converged() ? "a log has not finished its upkeep"
                                                      : "the replicas have not converged");
    }
    return fmt::format("LIVENESS: {} s after the last fault, {}{}", scenario_.recovery_max_us / (1'000 * ms),
                       fmt::join(causes, ", and "), details);
}

std::string World::lagging() const {
    std::string text =
        fmt::format("height {};{}", chain_.height().value, is_changing() ? " a membership change is pending;" : "");
    for (const Host& host : hosts_) {
        if (!host.up()) {
            text += host.retired ? "" : fmt::format(" replica {} down", host.number);
            continue;
        }
        const SimReplica& replica = host.process;
        text += replica.log_is_whole() ? "" : fmt::format(" {};", replica.log_trouble());
        const consensus::CoreState status = replica.node().core_state();
        text += fmt::format(" replica {}{}{}: executed {} view {}/{} prep {} committed {} pending {}", host.number,
                            host.is_member() ? "" : " (not a member)", status.amnesiac ? " (amnesiac)" : "",
                            replica.executed().value, status.entered.value, status.promised.value,
                            status.prep.height.value, status.committed.height.value, status.pending_envelopes);
    }
    return text;
}

void World::check_histories(RunNumbers& numbers) {
    std::map<std::string, std::vector<RegisterOp>> by_key;
    for (const auto& client : clients_) {
        for (const auto& [key, ops] : client->history()) {
            by_key[key].insert(by_key[key].end(), ops.begin(), ops.end());
        }
    }
    for (const auto& [key, ops] : by_key) {
        const LinearizabilityResult checked = check_register(ops);
        if (checked.verdict == Linearizable::no) {
            fail_run(Observer::Happening::not_linearizable,
                     fmt::format("LINEARIZABILITY of key {}: {}", key, checked.why));
        }
        numbers.undecided += checked.verdict == Linearizable::unknown ? 1 : 0;
    }
}

RunResult run_scenario(const Scenario& scenario, const RunOptions& options) {
    if (!scenario.schedule.empty()) {
        return run_rounds(scenario, options);
    }
    World world(scenario, options);
    std::optional<RandomChanges> changes;
    if (scenario.changes_of_members > 0) {
        changes.emplace(world);
    }
    return world.run();
}

}  // namespace loyal::sim
