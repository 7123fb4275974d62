#include "lab/run/runner.h"

#include <algorithm>
#include <future>
#include <numeric>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "lab/run/cluster_service.h"
#include "lab/run/injector.h"
#include "lab/run/lab_cluster.h"
#include "lab/run/load.h"
#include "lab/run/lock_service.h"
#include "lab/run/observer.h"
#include "lab/run/people.h"
#include "lab/run/step_facts.h"
#include "lab/verdict/evaluate.h"

namespace loyal::lab {

namespace {

constexpr auto pause = std::chrono::milliseconds(3);
constexpr double start_max_s = 20, settle_max_s = 10, settle_broken_max_s = 3, drain_spare_s = 2;
constexpr std::uint64_t read_timeout_ms = 4'000;
// Fetching all messages under load would itself slow the cluster, so only those around the first steps are fetched.
constexpr double trace_before_s = 0.03, trace_after_s = 0.8;
constexpr std::size_t steps_traced_max = 4;
constexpr double so_far_every_s = 0.25, late_by_s = 0.3;
constexpr double overtime_max_s = 30;     // How long the run waits for its baseline, or for an expected violation.
constexpr double violation_every_s = 1;   // Interval between checks for an expected violation.
constexpr double last_response_s = 0.25;  // A run that must be live does not end after a longer silence than this.

// Holds the components of one run, in the order in which they must shut down. The clients come first, because their
// threads use the other components.
class ProcessRun {
 public:
    ProcessRun(const Scenario& scenario, const RunOptions& options, std::unique_ptr<LabCluster> cluster)
        : scenario_(scenario), options_(options), cluster_(std::move(cluster)) {}
    ~ProcessRun() { close_clients(); }
    ProcessRun(const ProcessRun&) = delete;
    ProcessRun& operator=(const ProcessRun&) = delete;

    [[nodiscard]] Result<Record> run();

 private:
    [[nodiscard]] Result<void> open_clients();
    [[nodiscard]] Result<void> start_processes();
    [[nodiscard]] bool await(const std::function<bool()>& condition, double seconds_max, const char* phase);
    void go(const char* phase);
    [[nodiscard]] double await_baseline();
    [[nodiscard]] bool waits_for_recovery() const;
    [[nodiscard]] bool waits_for_violation();
    void drive();
    void perform_due();
    void drain();
    void settle();
    void read_back();
    void close_clients();
    void follow_messages(double at_s);
    // Traces carry the times of each replica's own clock, which is comparable only on this machine.
    [[nodiscard]] bool traces() const { return options_.placement == nullptr; }
    void add_seen(Record& record) const;
    void report_so_far();
    void fill(Record& record);
    [[nodiscard]] std::vector<std::uint16_t> correct() const;
    [[nodiscard]] bool stopped() const { return options_.stop != nullptr && options_.stop->load(); }
    void show(const std::string& phase);

    Scenario scenario_;  // Changed by RunOptions::further_steps and by await_baseline().
    const RunOptions& options_;
    std::unique_ptr<LabCluster> cluster_;
    std::unique_ptr<client::Client> admin_;
    std::unique_ptr<ClusterService> service_;
    std::unique_ptr<LockService> locks_;  // when compare-and-sets are done by locks
    std::unique_ptr<People> people_;
    std::map<std::string, std::uint16_t> parties_;  // clients by their ids
    RunClock clock_{RunClock::now_ns()};
    std::unique_ptr<Observer> observer_;
    std::unique_ptr<Injector> injector_;
    std::unique_ptr<Load> load_;
    std::size_t next_step_ = 0;
    bool has_baseline_ = false;  // True once the start of the fault phase is final.
    double shown_s_ = 0, reported_s_ = 0, checked_s_ = 0, end_s_ = 0;
    std::uint64_t shown_ops_ = 0;
    double rate_ = 0;
    std::string phase_;
    Record record_ = record_for(scenario_, options_.seed);
};

Result<void> ProcessRun::open_clients() {
    std::vector<std::unique_ptr<client::Client>> clients;
    // Two clients with separate keys and connections, so that a fault aimed at one client does not look like a fault
    // that affects all of them.
    for (const char* name : {"default", "lab"}) {
        auto opened = TRY(cluster_->open_client(name, scenario_.workload.timeout_ms));
        clients.push_back(std::move(opened));
    }
    const Attachment* attachment = cluster_->attachment();
    service_ = std::make_unique<ClusterService>(std::move(clients), attachment != nullptr ? attachment->prefix() : "");
    admin_ = TRY(cluster_->open_client("admin", 2'000));
    const Workload& workload = scenario_.workload;
    std::map<std::string, std::size_t> numbers;
    for (std::size_t i = 0; i < std::min<std::size_t>(workload.clients, 2); ++i) {
        numbers[i == 0 ? "default" : "lab"] = i;
    }
    std::vector<std::unique_ptr<client::Client>> peoples;
    for (const std::string& person : workload.people) {
        numbers[client_name_of(person)] = workload.clients + peoples.size();
        auto opened = TRY(cluster_->open_client(client_name_of(person), workload.timeout_ms));
        peoples.push_back(std::move(opened));
    }
    people_ = std::make_unique<People>(std::move(peoples), workload.clients);
    for (const config::ClientEntry& entry : cluster_->cluster().clients) {
        if (numbers.contains(entry.name)) {
            parties_[to_hex(consensus::client_id_of(entry.public_key).bytes)] =
                static_cast<std::uint16_t>(sim::first_client + numbers[entry.name]);
        }
    }
    return {};
}

Result<void> ProcessRun::start_processes() {
    if (const Attachment* attachment = cluster_->attachment()) {
        attachment->adapt(scenario_);
    } else {
        for (std::uint16_t id = 0; id < scenario_.cluster.replicas; ++id) {
            TRY(cluster_->start(id));
        }
    }
    TRY(open_clients());
    observer_ = std::make_unique<Observer>(*admin_, cluster_->cluster().membership(), clock_);
    // Waits until every replica has a role and one operation has succeeded.
    const auto answered = std::make_shared<std::atomic<bool>>(false);
    kvstore::Range range;
    range.begin = service_->stored_key("key-000");
    service_->client(0).read(std::move(range), [answered](const client::ReadResult& result) { *answered = result.ok; });
    std::string words;
    const bool up = await(
        [&] {
            for (const Death& death : cluster_->take_deaths()) {
                words += fmt::format("; replica {} exited: {}", death.replica, death.how);
                for (const std::string& line : cluster_->last_words(death.replica, 3)) {
                    words += "\n  " + line;
                }
            }
            const auto now = observer_->latest();
            return !words.empty() ||
                   (answered->load() && now.size() == scenario_.cluster.replicas &&
                    std::ranges::all_of(now, [](const auto& entry) { return !entry.second.role.empty(); }));
        },
        start_max_s, "starting");
    if (!words.empty()) {
        return fail(Errc::unavailable, "the cluster did not start" + words);
    }
    if (!up && !stopped()) {
        const auto responding = observer_->latest();
        for (const config::ReplicaEntry& replica : cluster_->cluster().replicas) {
            if (!responding.contains(replica.id)) {
                words += fmt::format("; replica {} does not respond at {} port {}", replica.id, replica.advertise,
                                     replica.client_port);
            }
        }
        return fail(Errc::unavailable,
                    fmt::format("the cluster did not become available within {} s{}", start_max_s, words));
    }
    return {};
}

bool ProcessRun::await(const std::function<bool()>& condition, double seconds_max, const char* phase) {
    const std::uint64_t deadline = RunClock::now_ns() + static_cast<std::uint64_t>(seconds_max * 1e9);
    while (!condition()) {
        if (RunClock::now_ns() >= deadline || stopped()) {
            return false;
        }
        observer_->look();
        if (injector_ != nullptr) {
            injector_->look_for_deaths();
        }
        show(phase);
        std::this_thread::sleep_for(pause);
    }
    return true;
}

// The run's clock starts when the cluster serves.
void ProcessRun::go(const char* phase) {
    clock_.start_ns = RunClock::now_ns();
    observer_ = std::make_unique<Observer>(*admin_, cluster_->cluster().membership(), clock_);
    injector_ = std::make_unique<Injector>(*cluster_, *admin_, *observer_, clock_);
    injector_->set_geography(scenario_.cluster);
    if (scenario_.workload.cas_by != CasBy::operation) {
        locks_ = std::make_unique<LockService>(*service_, scenario_.workload);
    }
    Service& served = locks_ ? static_cast<Service&>(*locks_) : *service_;
    load_ = std::make_unique<Load>(scenario_.workload, options_.seed, served, &RunClock::now_ns);
    phase_ = phase;
    observer_->add_event({0, Event::Kind::phase, std::nullopt, phase});
    if (!traces()) {
        std::vector<std::string> hosts;
        std::ranges::transform(cluster_->cluster().replicas, std::back_inserter(hosts),
                               &config::ReplicaEntry::advertise);
        observer_->add_event(
            {0, Event::Kind::note, std::nullopt,
             fmt::format("the replicas run on {}; all times are from the lab's clock, so their messages are left out",
                         fmt::join(hosts, ", "))});
    } else if (scenario_.workload.clients == 0) {
        observer_->follow(0, scenario_.times.total(), parties_);
    }
    (void)await_baseline();
}

// Keeps the start of the fault phase in the future until enough operations have completed, and then selects the
// messages to trace. Returns the current time, as compared with the schedule.
double ProcessRun::await_baseline() {
    const bool enough = load_->counts().ok >= baseline_operations_min;
    const double now = clock_.now_s();
    if (has_baseline_) {
        return now;
    }
    const bool needed = scenario_.workload.clients > 0 && !scenario_.expect.live_is_open && !options_.further_steps;
    if (needed && now >= scenario_.times.before) {
        postpone_faults(scenario_, now + trace_before_s);
        record_ = record_for(scenario_, options_.seed);
    }
    has_baseline_ = enough || !needed || now > overtime_max_s;
    if (has_baseline_) {
        for (std::size_t i = 0; i < std::min(scenario_.steps.size(), steps_traced_max); ++i) {
            follow_messages(scenario_.steps[i].at_s);
        }
        if (scenario_.steps.empty()) {
            follow_messages(scenario_.times.before);
        }
    }
    return now;
}

void ProcessRun::follow_messages(double at_s) {
    if (traces()) {
        observer_->follow(at_s - trace_before_s, at_s + trace_after_s, parties_);
    }
}

void ProcessRun::perform_due() {
    for (Step& step : options_.further_steps ? options_.further_steps() : std::vector<Step>()) {
        step.at_s = clock_.now_s();
        follow_messages(step.at_s);
        const auto place = std::ranges::partition_point(scenario_.steps,
                                                        [&step](const Step& other) { return other.at_s <= step.at_s; });
        scenario_.steps.insert(place, std::move(step));
    }
    const double now = await_baseline();
    while (next_step_ < scenario_.steps.size() && scenario_.steps[next_step_].at_s <= now) {
        const Step& step = scenario_.steps[next_step_++];
        if (const sim::ScriptedOperation* scripted = scripted_operation_of(step)) {
            people_->give(*scripted, clock_);
            continue;
        }
        injector_->perform(step);
        if (step.kind == Step::Kind::pause_holder && locks_) {
            locks_->pause_next_holder(step.pause_ms);
        }
    }
    const std::string phase = phase_at(scenario_.times, now);
    if (phase != phase_) {
        phase_ = phase;
        observer_->add_event({now, Event::Kind::phase, std::nullopt, phase});
    }
}

// Returns true if the run must be extended. The scenario expects operations to resume within a time limit, so the run
// continues until they do or the limit has passed. A brief stall of this machine then does not fail the run.
bool ProcessRun::waits_for_recovery() const {
    if (!scenario_.expect.live || scenario_.steps.empty() || scenario_.workload.clients == 0) {
        return false;
    }
    const Expectation& expect = scenario_.expect;
    const Load::Counts counts = load_->counts();
    const double now = clock_.now_s(), last_step_s = scenario_.steps.back().at_s;
    if (clock_.seconds_of(counts.last_ok_call_ns) < last_step_s) {
        return now < last_step_s + expect.recovery_max_s;
    }
    const double silence_s = now - clock_.seconds_of(counts.last_ok_ns);
    return expect.violated.empty() && !expect.live_is_open && silence_s > last_response_s &&
           silence_s < expect.recovery_max_s;
}

// Whether an attack succeeds in the planned time depends on the scheduling of the processes, so it is given more time.
bool ProcessRun::waits_for_violation() {
    const std::vector<Property>& expected = scenario_.expect.violated;
    const double now = clock_.now_s();
    const auto needs_final_read = [](Property each) { return each == Property::durable || each == Property::once; };
    if (std::ranges::all_of(expected, needs_final_read) || scenario_.steps.empty() ||
        !is_injection(scenario_.steps.back()) || scenario_.workload.clients == 0 ||
        now > scenario_.times.total() + overtime_max_s) {
        return false;
    }
    if (now < checked_s_ + violation_every_s) {
        return true;
    }
    checked_s_ = now;
    Record record = record_;
    record.end_s = record.load_until_s = now;
    record.operations = load_->history();
    add_seen(record);
    return std::ranges::none_of(evaluate_run(scenario_, record).violations, [&](const Violation& found) {
        return std::ranges::contains(expected, found.property);
    });
}

void ProcessRun::drive() {
    go("before");
    while ((clock_.now_s() < scenario_.times.total() || waits_for_recovery() || waits_for_violation()) && !stopped()) {
        perform_due();
        load_->pump();
        observer_->look();
        injector_->look_for_deaths();
        show(phase_);
        report_so_far();
        std::this_thread::sleep_for(pause);
    }
    end_s_ = clock_.now_s();
    load_->close();
}

void ProcessRun::drain() {
    const double limit = static_cast<double>(scenario_.workload.timeout_ms) / 1000.0 + drain_spare_s;
    (void)await([&] { return load_->idle() && people_->idle(); }, limit, "waiting for responses");
}

// Clears all faults and restarts stopped replicas, if the crash mode allows it, so that the final state can be read.
void ProcessRun::settle() {
    injector_->heal_all("end of the run: all faults cleared");
    if (scenario_.cluster.crash_mode != config::CrashMode::stop) {
        injector_->start_dead();
    }
    (void)await([&] { return injector_->settled(); }, settle_max_s, "healing");
}

void ProcessRun::read_back() {
    using Answer = std::promise<client::ReadResult>;
    std::vector<std::pair<std::string, std::future<client::ReadResult>>> reads;
    std::vector<std::string> keys = scenario_.peoples_keys();
    std::ranges::copy(load_->keys(), std::back_inserter(keys));
    for (const std::string& key : keys) {
        const auto answer = std::make_shared<Answer>();
        kvstore::Range range;
        range.begin = service_->stored_key(key);
        reads.emplace_back(key, answer->get_future());
        service_->client(reads.size()).read(std::move(range), [answer](const client::ReadResult& result) {
            answer->set_value(result);
        });
    }
    const auto done = [&] {
        return std::ranges::all_of(reads, [](const auto& entry) {
            return entry.second.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
        });
    };
    (void)await(done, static_cast<double>(std::max(read_timeout_ms, scenario_.workload.timeout_ms)) / 1000.0 + 1,
                "reading back");
    for (auto& [key, future] : reads) {
        if (future.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
            continue;
        }
        const client::ReadResult result = future.get();
        if (!result.ok) {
            continue;
        }
        if (result.range.items.empty()) {
            record_.read_back[key] = std::nullopt;
            continue;
        }
        record_.read_back[key] = string_of(result.range.items.front().value);
        record_.versions[key] = result.range.items.front().version;
    }
    // Waits for lagging replicas to catch up, so that all correct replicas can be compared at one height.
    const std::vector<std::uint16_t> ids = correct();
    // After a safety violation, the replicas may never reach the same height.
    const double patience = scenario_.expect.violated.empty() ? settle_max_s : settle_broken_max_s;
    (void)await([&] { return observer_->level(ids); }, patience, "comparing states");
    observer_->poll_evidence();
    (void)await([] { return false; }, 0.4, "collecting evidence");
}

std::vector<std::uint16_t> ProcessRun::correct() const {
    const std::vector<std::uint16_t> traitors = scenario_.traitors();
    const std::vector<std::uint16_t> dead = injector_->dead();
    std::vector<std::uint16_t> ids;
    for (std::uint16_t id = 0; id < scenario_.cluster.replicas; ++id) {
        if (!std::ranges::contains(traitors, id) && !std::ranges::contains(dead, id)) {
            ids.push_back(id);
        }
    }
    return ids;
}

void ProcessRun::show(const std::string& phase) {
    if (!options_.progress || load_ == nullptr) {
        return;
    }
    const double now = clock_.now_s();
    const std::uint64_t ops = load_->counts().ok;
    if (now - shown_s_ >= 0.5) {
        rate_ = static_cast<double>(ops - shown_ops_) / (now - shown_s_);
        shown_s_ = now;
        shown_ops_ = ops;
    }
    Progress progress;
    progress.at_s = std::min(now, scenario_.times.total());
    progress.total_s = scenario_.times.total();
    progress.phase = phase;
    progress.ops_per_s = rate_;
    progress.broken = injector_->broken();
    progress.news = injector_->take_news();
    options_.progress(progress);
}

void ProcessRun::close_clients() {
    if (service_ != nullptr) {
        service_->close();
    }
    if (people_ != nullptr) {
        people_->close();
    }
    if (locks_ != nullptr) {
        locks_->close();  // Closing the clients has completed the operations that this waits for.
    }
    if (admin_ != nullptr) {
        admin_->close();
    }
}

void ProcessRun::add_seen(Record& record) const {
    record.traitors = scenario_.traitors();
    record.start_ns = clock_.start_ns;
    people_->add_to(record);
    observer_->add_to(record);
    if (const Attachment* attachment = cluster_->attachment()) {
        attachment->remove_past(record);
    }
}

// Reports the run up to a moment shortly in the past, so that messages in flight are not shown as lost. Load operations
// are omitted, because the history would not be linearizable without the pending ones.
void ProcessRun::report_so_far() {
    if (!options_.so_far || clock_.now_s() < reported_s_ + so_far_every_s) {
        return;
    }
    reported_s_ = clock_.now_s();
    Record record = record_;
    record.unfinished = true;
    record.end_s = std::max(0.0, reported_s_ - late_by_s);
    add_seen(record);
    if (scenario_.workload.clients > 0) {
        const std::vector<std::string> keys = load_->keys();
        std::erase_if(record.operations, [&](const Operation& each) { return std::ranges::contains(keys, each.key); });
    }
    options_.so_far(scenario_, std::move(record));
}

void ProcessRun::fill(Record& record) {
    record.end_s = end_s_;
    record.load_until_s = end_s_;
    record.operations = load_->take_operations();
    add_seen(record);
    record.failures.append_range(injector_->take_failures());
    if (stopped()) {
        record.unfinished = true;
        record.failures.emplace_back("the run was interrupted");
    } else if (next_step_ < scenario_.steps.size()) {
        record.failures.push_back(fmt::format("{} steps were not performed", scenario_.steps.size() - next_step_));
    }
}

Result<Record> ProcessRun::run() {
    if (const Result<void> started = start_processes(); !started || stopped()) {
        return cluster_->abandon(started ? Error{Errc::unavailable, "stopped before the run began"} : started.error());
    }
    drive();
    drain();
    if (!stopped()) {
        settle();
        read_back();
    }
    close_clients();  // the last completions run here
    fill(record_);
    std::ranges::move(cluster_->stop(), std::back_inserter(record_.failures));
    return std::move(record_);
}

}  // namespace

void postpone_faults(Scenario& scenario, double from_s) {
    const double planned_s = scenario.times.before;
    if (from_s <= planned_s) {
        return;
    }
    for (Step& step : scenario.steps) {
        if (step.at_s >= planned_s) {
            step.at_s = from_s + (step.at_s - planned_s);
        }
    }
    scenario.times.before = from_s;
}

Result<Record> run_on_processes(const Scenario& scenario, const RunOptions& options) {
    if (!scenario.runs_real || scenario.cluster.store != Store::loyal) {
        return fail(Errc::invalid_argument,
                    fmt::format("scenario {} cannot run on real processes; run it with --sim", scenario.name));
    }
    auto cluster = TRY(LabCluster::create(scenario, options));
    return ProcessRun(scenario, options, std::move(cluster)).run();
}

}  // namespace loyal::lab
