// loyal-etcd-load runs the workload of `loyal bench` against etcd or loyal-gateway on 127.0.0.1, with the same options
// and the same JSON report. script/bench starts the servers.
#include <cstdio>
#include <exception>
#include <memory>
#include <stdexcept>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "cli/bench/bench_report.h"
#include "cli/terminal/interrupt.h"
#include "crypto/identity.h"
#include "crypto/random.h"
#include "tests/bench/etcd/load.h"

namespace {

// Returns the value of a result, or throws its error message.
template <class Expected>
auto value_of(Expected result) {
    if (!result) {
        throw std::runtime_error(result.error().message);
    }
    return std::move(result).value();
}

}  // namespace

int main(int argc, char** argv) {
    using namespace loyal;
    cli::BenchPlan plan;
    etcd_load::Target target;
    std::string mix = "write";
    std::string history_path;
    std::string timeout;
    CLI::App app("Run the workload of `loyal bench` against etcd nodes on this machine, and print a JSON report");
    app.add_option("--ports", target.ports, "Comma-separated client ports of the etcd nodes")
        ->delimiter(',')
        ->required();
    app.add_option("--connections,--identities", target.connections_max,
                   "Number of connections that the callers and watchers share; each is one client (default: 1)")
        ->check(CLI::Range(1, 1'000));
    app.add_option("--clients", plan.callers, "Number of concurrent callers, each with at most one operation in flight")
        ->check(CLI::Range(1, 50'000));
    app.add_option("--seconds", plan.seconds, "Duration of the run, in seconds")->check(CLI::Range(0.1, 86'400.0));
    app.add_option("--warm-up", plan.warm_up_seconds, "Run the load for this many seconds before measuring")
        ->check(CLI::Range(0.0, 86'400.0));
    app.add_option("--keys", plan.shape.keys, "Number of distinct keys to operate on")
        ->check(CLI::Range(1, 10'000'000));
    app.add_option("--key-bytes", plan.shape.key_bytes, "Size of each key in bytes");
    app.add_option(
        "--prefix", plan.shape.prefix,
        "Reuse the keys that an earlier run stored under this prefix (default: a new random prefix under bench/)");
    app.add_option("--value-bytes", plan.shape.value_bytes, "Size of each value in bytes");
    app.add_option("--mix", mix,
                   "Operations to run: write, read, percentages of reads and writes such as 95/5, or cas (guarded "
                   "updates as in Kubernetes; a failed comparison is an error)");
    app.add_option("--list", target.list_keys, "Make each read return a range of this many keys")
        ->check(CLI::Range(1, 10'000'000));
    app.add_flag("--once", target.once, "Read each key or range at most once, and stop early when none is left");
    app.add_option("--watchers", target.watchers,
                   "Watch all keys on this many streams; a write then lasts until every watcher has its event")
        ->check(CLI::Range(1, 100'000));
    app.add_option("--zipf", plan.zipf,
                   "Choose keys from a Zipf distribution with this exponent (default: 0, uniform)");
    app.add_option("--rate", plan.rate_per_s, "Start this many operations per second (default: closed loop)")
        ->check(CLI::Range(0.001, 1e7));
    app.add_option("--timeout", timeout,
                   "After the run, wait this long for the operations in flight, such as 30s (default: ignore them)");
    app.add_option("--history", history_path, "Record the times and the outcome of every operation in this file");
    CLI11_PARSE(app, argc, argv);

    const cli::Answer<cli::Mix> parsed = cli::parse_mix(mix);
    if (!parsed) {
        fmt::print(stderr, "loyal-etcd-load: --mix {}: expected write, read, cas, or percentages such as 95/5\n", mix);
        return 2;
    }
    plan.mix = *parsed;
    if (target.watchers > 0 && (plan.callers != 1 || plan.mix.cas || plan.mix.read_percent > 0)) {
        fmt::print(stderr, "loyal-etcd-load: --watchers needs --clients 1 and --mix write\n");
        return 2;
    }
    if ((target.once || target.list_keys > 0) && plan.mix.read_percent != 100) {
        fmt::print(stderr, "loyal-etcd-load: --list and --once need --mix read\n");
        return 2;
    }
    if (target.list_keys > 0 && plan.shape.keys % target.list_keys != 0) {
        fmt::print(stderr, "loyal-etcd-load: --keys must be a multiple of --list\n");
        return 2;
    }
    crypto::initialize();
    plan.seed = crypto::random_u64();
    const bool keys_are_there = !plan.shape.prefix.empty();
    if (!keys_are_there) {
        plan.shape.prefix = fmt::format("bench/{:08x}/", plan.seed & 0xFFFFFFFFU);
    }
    try {
        plan.drain_ms = timeout.empty() ? 0 : value_of(parse_duration_ms(timeout, 86'400'000));
        const std::unique_ptr<cli::HistoryFile> history =
            history_path.empty() ? nullptr : value_of(cli::HistoryFile::create(history_path));
        // Ctrl-C stops the run early, and the report is still printed.
        const std::atomic<bool>& interrupted = cli::catch_interrupt(cli::SecondInterrupt::ends_program);
        const cli::BenchReport report = etcd_load::run_load(plan, target, keys_are_there, history.get(), interrupted);
        if (const cli::Answer<void> closed = history ? history->close() : cli::Answer<void>(); !closed) {
            throw std::runtime_error(closed.error().message);
        }
        cli::print_json(cli::bench_document(plan, report));
    } catch (const std::exception& error) {
        fmt::print(stderr, "loyal-etcd-load: {}\n", error.what());
        return 1;
    }
    return 0;
}
