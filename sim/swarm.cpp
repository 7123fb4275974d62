#include "sim/swarm.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <type_traits>

#include "base/assert.h"
#include "sim/generator.h"
#include "sim/rounds/guide.h"

namespace loyal::sim {
namespace {

constexpr std::size_t reason_bytes_max = 4'000;

struct Record {  // what a worker sends for each run, followed by the reason
    std::uint64_t passed = 0;
    std::uint64_t reason_bytes = 0;
    RunNumbers numbers;
};
static_assert(std::is_trivially_copyable_v<Record>);

bool write_all(int file, const void* data, std::size_t size) {
    const auto* at = static_cast<const char*>(data);
    while (size > 0) {
        const ssize_t written = ::write(file, at, size);
        if (written <= 0) {
            return false;
        }
        at += written;
        size -= static_cast<std::size_t>(written);
    }
    return true;
}

// Makes the kernel kill this process with SIGPROF once it has used `limit` more CPU time.
void limit_cpu_time(std::chrono::milliseconds limit) {
    sigset_t signals;
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGPROF);
    ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    std::signal(SIGPROF, SIG_DFL);
    const itimerval timer{.it_interval = {},
                          .it_value = {.tv_sec = limit.count() / 1'000, .tv_usec = limit.count() % 1'000 * 1'000}};
    const int status = ::setitimer(ITIMER_PROF, &timer, nullptr);
    LOYAL_ASSERT(status == 0, "cannot limit the CPU time of a worker process");
}

// A child process that runs the seeds that it is given, one at a time, and reports each.
class Worker {
 public:
    using ScenarioOf = std::function<Scenario(std::uint64_t seed)>;  // runs in the child

    Worker(const ScenarioOf& scenario_of, bool go_on, bool throttles, std::chrono::milliseconds cpu_time_max)
        : cpu_time_max_(cpu_time_max) {
        int ends[2] = {-1, -1};
        error_.reset(std::tmpfile());
        LOYAL_ASSERT(error_ && ::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0,
                     "cannot create a socket and a temporary file for a worker process");
        std::fflush(nullptr);
        pid_ = ::fork();
        LOYAL_ASSERT(pid_ >= 0, "cannot fork a worker process");
        if (pid_ == 0) {
            ::close(ends[0]);
            ::dup2(::fileno(error_.get()), STDERR_FILENO);
            work(scenario_of, go_on, throttles, ends[1]);
        }
        ::close(ends[1]);
        input_ = ends[0];
    }
    ~Worker() {
        stop();
        ::close(input_);
    }
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;

    // If the child has died, the end of the stream reports that.
    void give(std::uint64_t seed) {
        seed_ = seed;
        (void)::send(input_, &seed, sizeof seed, MSG_NOSIGNAL);
    }
    [[nodiscard]] std::uint64_t seed() const { return seed_; }
    [[nodiscard]] int input() const { return input_; }
    // Reads the available output of the child. Returns false at the end of the stream.
    bool read_some() {
        char chunk[16 * 1024];
        const ssize_t size = ::read(input_, chunk, sizeof chunk);
        if (size <= 0) {
            return size < 0 && errno == EINTR;
        }
        buffer_.append(chunk, static_cast<std::size_t>(size));
        return true;
    }
    [[nodiscard]] std::optional<RunResult> take_result() {
        Record record;
        if (buffer_.size() < sizeof record) {
            return {};
        }
        std::memcpy(&record, buffer_.data(), sizeof record);
        if (buffer_.size() < sizeof record + record.reason_bytes) {
            return {};
        }
        RunResult result;
        result.passed = record.passed != 0;
        result.failure = buffer_.substr(sizeof record, record.reason_bytes);
        result.numbers = record.numbers;
        buffer_.clear();
        return result;
    }
    struct Death {
        std::string reason;
        bool hangs = false;  // True if the run reached its limit of CPU time.
    };
    // Returns why the stream ended: the limit of CPU time, or the child's exit status and the end of its standard
    // error.
    [[nodiscard]] Death death() {
        const int status = stop();
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF) {
            const std::chrono::duration<double> limit = cpu_time_max_;
            return {fmt::format("the run did not finish within {} s of CPU time", limit.count()), true};
        }
        std::string text(reason_bytes_max, '\0');
        std::fseek(error_.get(), 0, SEEK_END);
        const long size = std::ftell(error_.get());
        std::fseek(error_.get(), std::max(0L, size - static_cast<long>(text.size())), SEEK_SET);
        text.resize(std::fread(text.data(), 1, text.size(), error_.get()));
        while (!text.empty() && text.back() == '\n') {
            text.pop_back();
        }
        const std::string how = WIFSIGNALED(status) ? fmt::format("killed by signal {}", WTERMSIG(status))
                                                    : fmt::format("exit {}", WEXITSTATUS(status));
        return {how + (text.empty() ? "" : ": " + text)};
    }

 private:
    struct Close {
        void operator()(std::FILE* file) const { std::fclose(file); }
    };

    // noexcept: an exception must end the child, not unwind into the caller's copy of the parent's stack.
    [[noreturn]] void work(const ScenarioOf& scenario_of, bool go_on, bool throttles, int parent) const noexcept {
        for (std::uint64_t seed = 0; ::recv(parent, &seed, sizeof seed, MSG_WAITALL) == sizeof seed;) {
            limit_cpu_time(cpu_time_max_);
            RunOptions options;
            options.go_on = go_on;
            options.throttles = throttles;
            RunResult result = run_scenario(scenario_of(seed), options);
            result.failure.resize(std::min(result.failure.size(), reason_bytes_max));
            const Record record{result.passed ? 1U : 0U, result.failure.size(), result.numbers};
            if (!write_all(parent, &record, sizeof record) ||
                !write_all(parent, result.failure.data(), result.failure.size())) {
                break;
            }
        }
        ::_exit(0);
    }
    int stop() {
        int status = 0;
        if (pid_ > 0) {
            ::kill(pid_, SIGKILL);  // This has no effect if the child has already exited.
            ::waitpid(pid_, &status, 0);
            pid_ = -1;
        }
        return status;
    }

    std::chrono::milliseconds cpu_time_max_;
    std::unique_ptr<std::FILE, Close> error_;
    pid_t pid_ = -1;
    int input_ = -1;
    std::uint64_t seed_ = 0;
    std::string buffer_;
};

void add(RunNumbers& total, const RunNumbers& one) {
    total.virtual_us += one.virtual_us;
    total.recovery_us = std::max(total.recovery_us, one.recovery_us);
    total.slowest_us = std::max(total.slowest_us, one.slowest_us);
    total.latency_share = std::max(total.latency_share, one.latency_share);
    total.bounded_us += one.bounded_us;
    total.events += one.events;
    total.messages += one.messages;
    total.blocks += one.blocks;
    total.operations += one.operations;
    total.done += one.done;
    total.unknown += one.unknown;
    total.reads_fast += one.reads_fast;
    total.reads_ordered += one.reads_ordered;
    total.reads_large += one.reads_large;
    total.reads_failed += one.reads_failed;
    total.changes_delivered += one.changes_delivered;
    total.view = std::max(total.view, one.view);
    total.crashes += one.crashes;
    total.checkpoint = std::max(total.checkpoint, one.checkpoint);
    total.extra_checkpoints += one.extra_checkpoints;
    total.installs += one.installs;
    total.amnesias += one.amnesias;
    total.epochs += one.epochs;
    total.executed_proposals += one.executed_proposals;
    total.journal_entries += one.journal_entries;
    total.evictions += one.evictions;
    total.accusations += one.accusations;
    total.undecided += one.undecided;
    total.steady.silence = std::max(total.steady.silence, one.steady.silence);
    total.steady.request = std::max(total.steady.request, one.steady.request);
    total.steady.deposed = std::max(total.steady.deposed, one.steady.deposed);
    total.view_changes += one.view_changes;
    total.completed += one.completed;
    total.disagreed += one.disagreed;
    total.wasteful += one.wasteful;
    total.unsafe += one.unsafe;
    total.delay_max_us = std::max(total.delay_max_us, one.delay_max_us);
    total.lost += one.lost;
    total.throttled.add(one.throttled);
    total.trace_hash ^= one.trace_hash;
}

bool has_next_seed(const SwarmOptions& options, std::uint64_t started) {
    return started < options.seeds &&
           (started == 0 || !options.deadline || std::chrono::steady_clock::now() < *options.deadline);
}

// Gives the seeds in ascending order to whichever worker is idle. A worker that a seed kills is replaced.
class Swarm {
 public:
    using MixOf = std::function<Mix(std::uint64_t seed)>;

    Swarm(const SwarmOptions& options, const std::function<void(const SwarmReport&)>& progress, MixOf mix_of)
        : options_(options), progress_(progress), mix_of_(std::move(mix_of)) {}

    [[nodiscard]] SwarmReport run() {
        lanes_.resize(std::max<std::size_t>(1, options_.jobs));
        for (Lane& lane : lanes_) {
            start_next(lane);
        }
        while (std::ranges::any_of(lanes_, [](const Lane& lane) { return lane != nullptr; })) {
            wait();
        }
        std::sort(report_.failures.begin(), report_.failures.end(),
                  [](const SwarmFailure& a, const SwarmFailure& b) { return a.seed < b.seed; });
        return std::move(report_);
    }

 private:
    using Lane = std::unique_ptr<Worker>;  // Null once there is no seed left for it.

    [[nodiscard]] bool is_needless(std::uint64_t seed) const {
        const auto is_lower = [&](const SwarmFailure& failure) { return failure.seed < seed; };
        return (options_.stops && options_.stops()) ||
               (options_.failures_max != 0 && report_.failures.size() >= options_.failures_max &&
                (!options_.finds_lowest || std::ranges::any_of(report_.failures, is_lower)));
    }
    void start_next(Lane& lane) {
        if (!has_next_seed(options_, started_) || is_needless(options_.first + started_)) {
            lane.reset();
            return;
        }
        if (!lane) {
            lane = std::make_unique<Worker>([this](std::uint64_t seed) { return scenario_of(seed); }, options_.go_on,
                                            options_.throttles, options_.seed_cpu_time_max);
        }
        lane->give(options_.first + started_++);
    }
    [[nodiscard]] Scenario scenario_of(std::uint64_t seed) const {
        Scenario scenario = make_scenario(seed, mix_of_(seed));
        if (options_.edit) {
            options_.edit(scenario);
        }
        return scenario;
    }

    void wait() {
        std::vector<pollfd> polls;
        for (const Lane& lane : lanes_) {
            polls.push_back(pollfd{lane ? lane->input() : -1, POLLIN, 0});
        }
        ::poll(polls.data(), polls.size(), 500);
        for (std::size_t i = 0; i < lanes_.size(); ++i) {
            Lane& lane = lanes_[i];
            if (!lane) {
                continue;
            }
            const bool stream_ended = polls[i].revents != 0 && !lane->read_some();
            if (const auto result = lane->take_result()) {
                take(lane->seed(), *result);
                start_next(lane);
            } else if (is_needless(lane->seed())) {
                lane.reset();
            } else if (stream_ended) {
                take_death(lane->seed(), lane->death());
                lane.reset();
                start_next(lane);
            }
        }
        if (progress_) {
            progress_(report_);
        }
    }
    void take(std::uint64_t seed, const RunResult& result) {
        ++report_.ran;
        add(report_.totals, result.numbers);
        if (options_.on_run) {
            options_.on_run(seed, result);
        }
        if (!result.passed && (!options_.only_unsafe || result.numbers.unsafe != 0)) {
            report_.failures.push_back({seed, result.failure, {}, result.numbers.wasteful != 0});
        }
    }
    void take_death(std::uint64_t seed, const Worker::Death& death) {
        ++report_.ran;
        if (!options_.only_unsafe || !death.hangs) {
            report_.failures.push_back({seed, death.reason});
        }
        if (options_.on_run) {
            RunResult result;
            result.failure = death.reason;
            result.numbers.unsafe = 1;  // The run aborted or hung.
            options_.on_run(seed, result);
        }
    }

    const SwarmOptions& options_;
    const std::function<void(const SwarmReport&)>& progress_;
    MixOf mix_of_;
    std::vector<Lane> lanes_;
    std::uint64_t started_ = 0;
    SwarmReport report_;
};

// Runs the seeds in generations of a fixed size. The guide learns only between two generations, and in the order of the
// seeds, so a seed's schedule does not depend on the number of workers.
SwarmReport run_generations(const SwarmOptions& options, const std::function<void(const SwarmReport&)>& progress) {
    constexpr std::uint64_t generation_seeds = 50;
    Guide guide;
    const auto mix_of = [&](std::uint64_t seed) {
        Mix mix = options.mix;
        mix.prefix = options.guided && mix.prefix.empty() ? guide.prefix_for(seed) : mix.prefix;
        return mix;
    };
    std::map<std::uint64_t, RunNumbers> results;
    SwarmOptions generation = options;
    generation.on_run = [&](std::uint64_t seed, const RunResult& result) {
        if (result.passed) {
            results.emplace(seed, result.numbers);
        }
        if (options.on_run) {
            options.on_run(seed, result);
        }
    };
    SwarmReport report;
    while (has_next_seed(options, report.ran) &&
           (options.failures_max == 0 || report.failures.size() < options.failures_max) &&
           !(options.stops && options.stops())) {
        generation.first = options.first + report.ran;
        generation.seeds = std::min(generation_seeds, options.seeds - report.ran);
        generation.failures_max = options.failures_max == 0 ? 0 : options.failures_max - report.failures.size();
        SwarmReport part = Swarm(generation, {}, mix_of).run();
        report.ran += part.ran;
        add(report.totals, part.totals);
        for (SwarmFailure& failure : part.failures) {
            failure.prefix = mix_of(failure.seed).prefix;
            report.failures.push_back(std::move(failure));
        }
        Guide next = guide;
        for (const auto& [seed, numbers] : std::exchange(results, {})) {
            next.learn(make_scenario(seed, mix_of(seed)).schedule, numbers);
        }
        guide = std::move(next);
        report.states = guide.states();
        if (progress) {
            progress(report);
        }
    }
    return report;
}

}  // namespace

SwarmReport run_swarm(const SwarmOptions& options, const std::function<void(const SwarmReport&)>& progress) {
    if (options.mix.kind == MixKind::rounds) {
        return run_generations(options, progress);
    }
    return Swarm(options, progress, [&](std::uint64_t) { return options.mix; }).run();
}

// Release 0.4.0 failed in 2 of 25,000 seeds, for any reason. The budget is that rate plus three standard deviations.
std::size_t waste_budget(std::uint64_t seeds) {
    const double expected = static_cast<double>(seeds) * 2 / 25'000;
    return static_cast<std::size_t>(expected + 3 * std::sqrt(expected));
}

std::vector<SwarmFailure> take_budgeted(SwarmReport& report) {
    std::vector<SwarmFailure> wasteful, others;
    for (const SwarmFailure& failure : report.failures) {
        (failure.is_wasteful ? wasteful : others).push_back(failure);
    }
    if (wasteful.size() > waste_budget(report.ran)) {
        return {};
    }
    report.failures = std::move(others);
    return wasteful;
}

RunResult run_isolated(const Scenario& scenario, bool throttles) {
    Worker worker([&](std::uint64_t) { return scenario; }, false, throttles, seed_cpu_time_default);
    worker.give(scenario.seed);
    while (worker.read_some()) {
        if (auto result = worker.take_result()) {
            return std::move(*result);
        }
    }
    RunResult result;
    result.failure = worker.death().reason;
    return result;
}

}  // namespace loyal::sim
