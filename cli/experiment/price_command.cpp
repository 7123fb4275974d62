// `loyal lab price`: measures the cost of Byzantine fault tolerance by running the same workload on a crash-tolerant
// and a Byzantine-tolerant cluster of real processes.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/bench/engine.h"
#include "cli/experiment/lab_commands.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/progress.h"
#include "crypto/random.h"
#include "health/reported_status.h"
#include "lab/run/lab_cluster.h"
#include "lab/verdict/price.h"

namespace loyal::cli {

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t price_timeout_ms = 5'000;
constexpr auto start_limit = std::chrono::seconds(20);
constexpr auto level_limit = std::chrono::seconds(10);
constexpr double warm_up_s = 0.5;

struct PriceOptions {
    double seconds = 8;
    double idle_seconds = 1.5;
    std::size_t clients = 32;
    std::size_t value_bytes = 256;
};

// Creates a fault-free cluster, measures it and removes it.
class Measurement {
 public:
    Measurement(consensus::FaultModel model, std::uint16_t replicas, const PriceOptions& options,
                const std::atomic<bool>& stop)
        : options_(options), stop_(stop) {
        scenario_.cluster.fault_model = model;
        scenario_.cluster.replicas = replicas;
        scenario_.cluster.timers.tenure_ms = 0;  // A rotation of the primary is not part of the cost of an operation.
        side_.fault_model = config::name_of(model);
        side_.n = replicas;
        side_.f = static_cast<std::uint16_t>(scenario_.cluster.quorum().f);
    }

    Answer<lab::PriceSide> run(ProgressLine& progress);

 private:
    Answer<void> start();
    // Waits until all replicas are serving and report the same executed height in two consecutive polls.
    Answer<void> await_level(Clock::duration limit);
    Answer<std::vector<lab::Costs>> costs();
    Answer<void> measure_idle();
    Answer<void> measure_load(double seconds, bool counts, const std::function<void(const BenchProgress&)>& show);
    Answer<void> check_processes();

    lab::Scenario scenario_;
    PriceOptions options_;
    const std::atomic<bool>& stop_;
    lab::PriceSide side_;
    std::unique_ptr<lab::LabCluster> cluster_;
    std::unique_ptr<client::Client> client_;
};

Answer<void> Measurement::check_processes() {
    for (const lab::Death& death : cluster_->take_deaths()) {
        std::string text = fmt::format("replica {} of the {} cluster stopped unexpectedly ({}); its last log lines:\n",
                                       death.replica, side_.fault_model, death.how);
        for (const std::string& line : cluster_->last_words(death.replica, 8)) {
            text += "  " + line + "\n";
        }
        return refuse(Exit::internal, "replica_died", text);
    }
    if (stop_) {
        return refuse(Exit::negative, "interrupted", "the measurement was interrupted; its clusters have been stopped");
    }
    return {};
}

Answer<void> Measurement::start() {
    cluster_ = TRY(lab::LabCluster::create(scenario_, {}).transform_error(failure_of));
    for (std::uint16_t id = 0; id < side_.n; ++id) {
        TRY(cluster_->start(id).transform_error(failure_of));
    }
    client_ = TRY(cluster_->open_client("lab", price_timeout_ms).transform_error(failure_of));
    return await_level(start_limit);
}

Answer<void> Measurement::await_level(Clock::duration limit) {
    const auto deadline = Clock::now() + limit;
    std::uint64_t before = UINT64_MAX;
    while (Clock::now() < deadline) {
        TRY(check_processes());
        std::vector<std::uint64_t> heights;
        for (const health::ReportedStatus& status : health::parse_statuses(client_->status_sync(500))) {
            if (status.is_voting() && status.executed) {
                heights.push_back(*status.executed);
            }
        }
        const bool level = heights.size() == side_.n && std::equal(heights.begin() + 1, heights.end(), heights.begin());
        if (level && heights.front() == before) {
            return {};
        }
        before = level ? heights.front() : UINT64_MAX;
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    return refuse(
        Exit::not_applied, "unavailable",
        fmt::format("the {} replicas of the {} cluster were not all serving at the same height within "
                    "{} s",
                    side_.n, side_.fault_model, std::chrono::duration_cast<std::chrono::seconds>(limit).count()));
}

Answer<std::vector<lab::Costs>> Measurement::costs() {
    std::vector<lab::Costs> all;
    for (const client::ReplicaStatus& status : client_->status_sync()) {
        if (!status.reachable) {
            return refuse(Exit::not_applied, "unavailable",
                          fmt::format("replica {} is unreachable: {}", status.replica.value, status.why));
        }
        const lab::Costs counters = TRY(lab::costs_of_status(health::parse_status(status)).transform_error(failure_of));
        all.push_back(counters);
    }
    return all;
}

Answer<void> Measurement::measure_idle() {
    TRY(await_level(level_limit));
    const auto begin = Clock::now();
    const std::vector<lab::Costs> before = TRY(costs());
    std::this_thread::sleep_for(std::chrono::duration<double>(options_.idle_seconds));
    const std::vector<lab::Costs> after = TRY(costs());
    side_.idle = TRY(lab::costs_between(before, after).transform_error(failure_of));
    side_.idle_seconds = std::chrono::duration<double>(Clock::now() - begin).count();
    return check_processes();
}

Answer<void> Measurement::measure_load(double seconds, bool counts,
                                       const std::function<void(const BenchProgress&)>& show) {
    BenchPlan plan;
    plan.seconds = seconds;
    plan.callers = options_.clients;
    plan.seed = crypto::random_u64();
    plan.shape.prefix = "price/";
    plan.shape.value_bytes = options_.value_bytes;
    plan.drain_ms = price_timeout_ms + 2'000;
    const std::vector<lab::Costs> before = TRY(costs());
    BenchEngine engine(plan, {client_.get()}, nullptr);
    const BenchReport report = TRY(engine.run(show, stop_));
    // The slowest replica may still be processing completed operations, and that work is part of their cost.
    if (Answer<void> level = await_level(level_limit); !level || !counts) {
        return level;
    }
    const std::vector<lab::Costs> after = TRY(costs());
    side_.busy = TRY(lab::costs_between(before, after).transform_error(failure_of));
    const BenchTally& puts = report.by_op[std::to_underlying(BenchOp::put)];
    side_.seconds = report.seconds;
    side_.operations = puts.latency_ns.count();
    side_.errors = puts.failed + puts.unknown;
    side_.p50_ms = static_cast<double>(puts.latency_ns.percentile(50)) * 1e-6;
    side_.p99_ms = static_cast<double>(puts.latency_ns.percentile(99)) * 1e-6;
    return {};
}

Answer<lab::PriceSide> Measurement::run(ProgressLine& progress) {
    const auto show = [&](const std::string& what) {
        progress.show(fmt::format("{} model, {} replicas: {}", side_.fault_model, side_.n, what));
    };
    const auto loaded = [&](const BenchProgress& now) {
        show(fmt::format("{} {:4.1f} of {:.0f} s, {} operations", ProgressLine::bar(now.seconds / options_.seconds),
                         now.seconds, options_.seconds, now.answered));
    };
    show("starting");
    TRY(start());
    show("warming up");
    TRY(measure_load(warm_up_s, false, [](const BenchProgress&) {}));
    show("idle");
    TRY(measure_idle());
    TRY(measure_load(options_.seconds, true, loaded));
    TRY(check_processes());
    return side_;
}

std::string price_text(const lab::Price& price, const PriceOptions& options) {
    std::string text = fmt::format(
        "Both clusters ran on this machine without faults, under the same workload: {} callers writing {}-byte values "
        "for {:.1f} s.\n\n",
        options.clients, options.value_bytes, options.seconds);
    for (const bool idle : {false, true}) {
        std::vector<std::vector<std::string>> rows = {{idle ? "IDLE, A SECOND" : "AN OPERATION",
                                                       fmt::format("CRASH (n={})", price.crash.n),
                                                       fmt::format("BYZANTINE (n={})", price.byzantine.n), "RATIO"}};
        for (const lab::PriceRow& row : lab::price_rows(price)) {
            if (row.idle == idle) {
                rows.push_back({row.what, lab::figure_text(row.crash), lab::figure_text(row.byzantine),
                                row.ratio ? lab::figure_text(*row.ratio) : "-"});
            }
        }
        text += table(rows) + "\n";
    }
    if (price.crash.errors + price.byzantine.errors > 0) {
        text += fmt::format("Failed operations: {} in the crash cluster and {} in the Byzantine cluster.\n",
                            price.crash.errors, price.byzantine.errors);
    }
    return text + lab::price_sentence(price) + "\n";
}

Answer<Exit> price(const Globals& globals, const PriceOptions& options) {
    const std::atomic<bool>& stop = catch_interrupt(SecondInterrupt::ends_program);
    lab::Price measured;
    measured.clients = options.clients;
    measured.value_bytes = options.value_bytes;
    {
        ProgressLine progress;
        measured.crash = TRY(Measurement(consensus::FaultModel::crash, 3, options, stop).run(progress));
        measured.byzantine = TRY(Measurement(consensus::FaultModel::byzantine, 4, options, stop).run(progress));
    }
    if (globals.format == OutputFormat::json) {
        print_json(lab::price_document(measured));
    } else {
        print(price_text(measured, options));
    }
    return Exit::done;
}

}  // namespace

void add_price_command(CLI::App& group, CommandContext& context) {
    auto options = std::make_shared<PriceOptions>();
    CLI::App* command = add_command(group, "price",
                                    "Measure the cost of Byzantine fault tolerance\n"
                                    "It runs the same workload on 3 crash-tolerant and 4 Byzantine-tolerant replicas",
                                    "loyal lab price\n  loyal lab price --seconds 20 --clients 128 -w json");
    command->add_option("--seconds", options->seconds, "Duration of the workload on each cluster, in seconds")
        ->check(CLI::Range(0.2, 600.0))
        ->capture_default_str();
    command->add_option("--idle", options->idle_seconds, "Duration of the idle measurement on each cluster, in seconds")
        ->check(CLI::Range(0.2, 60.0))
        ->capture_default_str();
    command->add_option("--clients", options->clients, "Number of concurrent callers, each with one write in flight")
        ->check(CLI::Range(1, 10'000))
        ->capture_default_str();
    command->add_option("--value-bytes", options->value_bytes, "Size of each value, in bytes")
        ->check(CLI::Range(0, 65'536))
        ->capture_default_str();
    when_chosen(command, context, [&context, options] { return price(context.globals, *options); });
}

}  // namespace loyal::cli
