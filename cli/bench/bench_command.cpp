// `loyal bench`: runs a configurable workload against a cluster and reports throughput and latency.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <ranges>
#include <thread>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/daemon/usable_cores.h"
#include "base/descriptor_limit.h"
#include "base/limits.h"
#include "base/safe_text.h"
#include "cli/bench/bench_report.h"
#include "cli/bench/stages.h"
#include "cli/bench/watch_bench.h"
#include "cli/command.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/keyring_option.h"
#include "cli/terminal/progress.h"
#include "client/recipes/range_pages.h"
#include "crypto/random.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t keys_max = 10'000'000;
constexpr std::size_t callers_max = 50'000;

struct BenchArguments {
    BenchPlan plan;
    std::size_t identities = 1;
    std::size_t threads = std::max(1UZ, usable_cores() / 2);
    std::string mix = "write";
    std::string prefix;  // if empty, the run creates its keys under a new prefix
    std::string history;
    bool stages = false;
    std::size_t watchers = 0;  // if not 0, benchmark this many watches instead of reads and writes
};

Answer<BenchPlan> plan_of(const Globals& globals, const BenchArguments& arguments) {
    BenchPlan plan = arguments.plan;
    plan.mix = TRY(parse_mix(arguments.mix));
    plan.seed = crypto::random_u64();
    plan.shape.prefix =
        arguments.prefix.empty() ? fmt::format("bench/{:08x}/", plan.seed & 0xFFFFFFFFU) : arguments.prefix;
    plan.drain_ms = globals.timeout_or(default_timeout_ms) + 2'000;
    const std::size_t key_bytes_min = plan.shape.prefix.size() + std::to_string(plan.shape.keys - 1).size();
    if (plan.shape.key_bytes > limits::tree_key_bytes_max) {
        return refuse_input(fmt::format("--key-bytes {} is too large; the maximum is {}", plan.shape.key_bytes,
                                        limits::tree_key_bytes_max));
    }
    if (plan.shape.key_bytes < key_bytes_min) {
        return refuse_input(fmt::format("--key-bytes {} is too small; {} keys with a {}-byte prefix need at least {}",
                                        plan.shape.key_bytes, plan.shape.keys, plan.shape.prefix.size(),
                                        key_bytes_min));
    }
    const bool unique = plan.mix.cas || !arguments.history.empty();
    if (plan.shape.value_bytes > limits::value_bytes_max) {
        return refuse_input(fmt::format("--value-bytes {} is too large; the maximum is {}", plan.shape.value_bytes,
                                        limits::value_bytes_max));
    }
    if (unique && plan.shape.value_bytes < unique_value_bytes_min) {
        return refuse_input(fmt::format(
            "--value-bytes {} is too small; --mix cas and --history need unique values, which take at least {} bytes",
            plan.shape.value_bytes, unique_value_bytes_min));
    }
    return plan;
}

// Returns one client key file per identity. The first is the key that any other command would use; the rest belong to
// clients whose names start with "bench".
Answer<std::vector<std::filesystem::path>> keys_of(const Globals& globals, const config::Cluster& cluster,
                                                   const BenchArguments& arguments) {
    const std::size_t identities = arguments.identities;
    std::vector<std::filesystem::path> keys = {key_path_of(globals, cluster, "default")};
    for (const config::ClientEntry& client : cluster.clients) {
        if (keys.size() < identities && client.name.starts_with("bench")) {
            keys.push_back(cluster.client_key_path(client.name));
        }
    }
    if (keys.size() < identities) {
        return refuse_input(fmt::format(
            "--identities {}: only {} client keys are available (the default key and those of clients whose names "
            "begin with \"bench\"). Add more when you create the cluster: loyal cluster init DIR "
            "--client bench1=read,write --client bench2=read,write ...",
            identities, keys.size()));
    }
    // Each client has one connection per replica. A watch benchmark opens one more client, with its own event loop.
    constexpr std::size_t of_process = 16, of_event_loop = 3;
    const std::size_t needed = of_process + (std::min(arguments.threads, identities) + 1) * of_event_loop +
                               (identities + 1) * cluster.replicas.size();
    if (const Descriptors have{descriptor_limit()}; have.limit < needed) {
        return refuse_input(fmt::format("--identities {} needs {} open files, but the limit is {}; use fewer, or {}",
                                        identities, needed, have.limit, have.advice(needed)));
    }
    return keys;
}

using BenchClients = std::vector<std::unique_ptr<client::Client>>;

std::vector<client::Client*> pointers_to(const BenchClients& clients) {
    return clients | std::views::transform([](const auto& each) { return each.get(); }) |
           std::ranges::to<std::vector>();
}

// If the handshakes take longer than `patience`, the run begins anyway, and reports any failures.
void await_handshakes(const BenchClients& clients, std::chrono::milliseconds patience) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    const auto is_connecting = [](const auto& client) {
        const client::Connections now = client->connections();
        return now.open < now.quorum && now.open + now.unreachable < now.replicas;
    };
    while (std::ranges::any_of(clients, is_connecting) && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
}

// Opens a client for each key, on at most `threads` event loops. They connect a few at a time, because a replica limits
// its concurrent handshakes, and because a client takes the time of a handshake for the replica's distance.
Answer<BenchClients> open_bench_clients(const Globals& globals, const config::Cluster& cluster,
                                        const crypto::Keyring& keyring, const std::vector<std::filesystem::path>& keys,
                                        std::size_t threads) {
    constexpr std::size_t connecting_together = 8;
    std::vector<std::shared_ptr<client::EventLoop>> loops(std::min(threads, keys.size()));
    for (auto& loop : loops) {
        loop = TRY(client::EventLoop::start().transform_error(failure_of));
    }
    BenchClients clients;
    bool is_reachable = true;  // Once false, stop waiting for handshakes: each group would only time out.
    for (const std::filesystem::path& key : keys) {
        client::ClientOptions options = TRY(client_options_of(cluster, key));
        options.timeout_ms = globals.timeout_or(default_timeout_ms);
        options.event_loop = loops[clients.size() % loops.size()];
        auto opened = TRY(client::Client::open(std::move(options)).transform_error(failure_of));
        TRY(apply_keyring(globals, keyring, *opened));
        clients.push_back(std::move(opened));
        if (is_reachable && clients.size() % connecting_together == 0) {
            await_handshakes(clients, std::chrono::milliseconds(default_timeout_ms));
            is_reachable = clients.back()->connections().open > 0;
        }
    }
    await_handshakes(clients, std::chrono::seconds(1));
    return clients;
}

// Returns true for a prefix of the form that a run without --prefix chooses.
bool is_generated_prefix(const std::string& prefix) {
    constexpr std::string_view start = "bench/";
    return prefix.starts_with(start) &&
           prefix.find_first_not_of("0123456789abcdef", start.size()) == start.size() + 8 && prefix.ends_with('/') &&
           prefix.size() == start.size() + 9;
}

// Fails if the run could overwrite a key that no benchmark wrote, or the advised `loyal del` could delete one.
Answer<void> check_no_other_keys(const WorkloadShape& shape, client::Client& client) {
    kvstore::Range range;
    range.begin = bytes_of(padded_prefix(shape));
    range.end = kvstore::end_of_prefix(range.begin);
    for (const auto& page : client::RangePages(client, range, 0, {}, {}, client::PageRevisions::latest)) {
        if (!page) {
            Failure failure = failure_of_read(page.error());
            failure.message.insert(0, "cannot read --prefix to check that it holds no other data: ");
            return std::unexpected(std::move(failure));
        }
        for (const kvstore::Item& item : page->range.items) {
            if (!is_bench_record(shape, text_of(item.key), text_of(item.value))) {
                return refuse_input(
                    fmt::format("the benchmark's keys would mix with other data, such as {}; give an unused --prefix",
                                quoted_key(text_of(item.key))));
            }
        }
    }
    return {};
}

// Returns true if an earlier run has stored all keys of this one. A count alone could be that of longer keys.
Answer<bool> has_all_keys(const WorkloadShape& shape, client::Client& client) {
    const Bytes last = bytes_of(key_text(shape, shape.keys - 1));
    const client::ReadResult final_key = client.read_sync(kvstore::Range{.begin = last, .keys_only = true});
    TRY(check_result(final_key));
    if (final_key.range.items.empty() || shape.keys == 1) {
        return !final_key.range.items.empty();
    }
    kvstore::Range others{.begin = bytes_of(key_text(shape, 0)), .end = last};
    others.count_only = true;
    std::uint64_t found = 1;
    for (const auto& page : client::RangePages(client, others, 0, {}, {}, client::PageRevisions::latest)) {
        if (!page) {
            return std::unexpected(failure_of_read(page.error()));
        }
        found += page->range.count;
    }
    return found == shape.keys;
}

// Loading writes every key, so a run that only reads must not do that over the values of an earlier one.
Answer<void> check_may_load(const BenchPlan& plan, client::Client& client) {
    if (plan.mix.cas || plan.mix.read_percent < 100) {
        return {};
    }
    const Bytes prefix = bytes_of(padded_prefix(plan.shape));
    const client::ReadResult first = client.read_sync(
        kvstore::Range{.begin = prefix, .end = kvstore::end_of_prefix(prefix), .limit = 1, .keys_only = true});
    TRY(check_result(first));
    if (!first.range.items.empty()) {
        return refuse_input(
            "--prefix holds only some of the keys to read; give the --keys and --key-bytes of a run that has stored "
            "them all, or an unused --prefix");
    }
    return {};
}

std::string progress_text(const BenchProgress& now, const BenchProgress& before) {
    const double seconds = now.seconds - before.seconds;
    const double rate = seconds > 0.0 ? static_cast<double>(now.answered - before.answered) / seconds : 0.0;
    return fmt::format("{:5.1f} s  {:8.0f} operations/s  {} completed  {} errors", now.seconds, rate, now.answered,
                       now.errors);
}

struct Outcome {
    BenchReport report;
    Json stages;  // null unless --stages was given
};

Answer<Outcome> run_plan(const BenchPlan& plan, const BenchArguments& arguments, const BenchClients& clients,
                         HistoryFile* history) {
    if (!is_generated_prefix(plan.shape.prefix)) {
        TRY(check_no_other_keys(plan.shape, *clients.front()));
    }
    BenchEngine engine(plan, pointers_to(clients), history);
    ProgressLine progress;
    // Ctrl-C stops the run early, and the report is still printed.
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const bool needs_keys = plan.mix.cas || plan.mix.read_percent > 0;
    if (needs_keys && (arguments.prefix.empty() || !TRY(has_all_keys(plan.shape, *clients.front())))) {
        TRY(check_may_load(plan, *clients.front()));
        progress.show(fmt::format("preloading {} keys", plan.shape.keys));
        TRY(engine.load(interrupted));
    }
    const auto fetch_statuses = [&] {
        return arguments.stages ? health::parse_statuses(clients.front()->poll_status_sync())
                                : health::ReportedStatuses();
    };
    const health::ReportedStatuses begin = fetch_statuses();
    BenchProgress before;
    BenchReport report = TRY(engine.run(
        [&](const BenchProgress& now) {
            progress.show(progress_text(now, before));
            before = now;
        },
        interrupted));
    return Outcome{std::move(report), arguments.stages ? stages_between(begin, fetch_statuses()) : Json()};
}

Answer<Exit> bench_watches(const Globals& globals, const BenchArguments& arguments) {
    WatchBenchPlan plan;
    plan.watches = arguments.watchers;
    plan.rate_per_s = arguments.plan.rate_per_s > 0.0 ? arguments.plan.rate_per_s : 1'000.0;
    plan.seconds = arguments.plan.seconds;
    plan.value_bytes = arguments.plan.shape.value_bytes;
    plan.prefix = fmt::format("bench/{:08x}/", crypto::random_u64() & 0xFFFFFFFFU);
    plan.drain_ms = globals.timeout_or(default_timeout_ms) + 10'000;
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const std::vector<std::filesystem::path> keys = TRY(keys_of(globals, cluster, arguments));
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const BenchClients clients = TRY(open_bench_clients(globals, cluster, keyring, keys, arguments.threads));
    const BenchClients writer = TRY(open_bench_clients(globals, cluster, keyring, {keys.front()}, 1));
    ProgressLine progress;
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const WatchBenchReport report = TRY(run_watch_bench(
        plan, pointers_to(clients), *writer.front(), [&progress](const std::string& text) { progress.show(text); },
        interrupted));
    print(globals.format == OutputFormat::json ? watch_bench_json(plan, report) : watch_bench_text(plan, report));
    if (report.lost + report.repeated + report.disordered + report.strange > 0) {
        return refuse(
            Exit::integrity, "watch_wrong",
            fmt::format("the watches delivered wrong events: {} lost, {} duplicated, {} out of order, {} unexpected",
                        report.lost, report.repeated, report.disordered, report.strange));
    }
    return Exit::done;
}

Answer<Exit> bench(const Globals& globals, const BenchArguments& arguments) {
    const RaisedDescriptorLimit raised;
    if (arguments.watchers > 0) {
        return bench_watches(globals, arguments);
    }
    const BenchPlan plan = TRY(plan_of(globals, arguments));
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const std::vector<std::filesystem::path> keys = TRY(keys_of(globals, cluster, arguments));
    std::unique_ptr<HistoryFile> history;
    if (!arguments.history.empty()) {
        history = TRY(HistoryFile::create(arguments.history));
    }
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    const BenchClients clients = TRY(open_bench_clients(globals, cluster, keyring, keys, arguments.threads));
    Answer<Outcome> run = run_plan(plan, arguments, clients, history.get());
    for (const auto& client : clients) {
        client->close();  // completes outstanding operations as unknown, so that they appear in the history
    }
    if (history != nullptr) {
        TRY(history->close());
    }
    const Outcome outcome = TRY(std::move(run));
    if (globals.format == OutputFormat::json) {
        Json document = bench_document(plan, outcome.report);
        if (arguments.stages) {
            document["stages"] = outcome.stages;
        }
        print_json(document);
    } else {
        print(bench_text(plan, outcome.report) + (arguments.stages ? stages_text(outcome.stages) : ""));
    }
    return Exit::done;
}

}  // namespace

void add_bench_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<BenchArguments>();
    CLI::App* command =
        add_command(app, "bench", "Generate load, and measure throughput and latency",
                    "loyal bench --clients 64 --seconds 10\n  loyal bench --mix 95/5 --zipf 0.99 --rate 5000 -w json\n"
                    "  loyal bench --mix cas --keys 10 --history h.jsonl\n"
                    "  loyal bench --watchers 10000 --rate 1000 --seconds 60");
    BenchPlan& plan = arguments->plan;
    command
        ->add_option("--clients", plan.callers,
                     "Number of concurrent callers, each with at most one operation in flight")
        ->check(CLI::Range(std::size_t{1}, callers_max))
        ->capture_default_str();
    command
        ->add_option("--identities", arguments->identities,
                     "Number of client keys that the callers share; each key after the first needs a client whose name "
                     "begins with \"bench\"")
        ->check(CLI::Range(1, 1000))
        ->capture_default_str();
    command
        ->add_option("--threads", arguments->threads,
                     "Number of event loops that the client keys share (default: one per two cores)")
        ->check(CLI::Range(1, 1000));
    command->add_option("--seconds", plan.seconds, "Duration of the run, in seconds")
        ->check(CLI::Range(0.1, 86'400.0))
        ->capture_default_str();
    command->add_option("--keys", plan.shape.keys, "Number of distinct keys to operate on")
        ->check(CLI::Range(std::uint64_t{1}, keys_max))
        ->capture_default_str();
    command->add_option("--key-bytes", plan.shape.key_bytes, "Size of each key in bytes, at most 4096")
        ->capture_default_str();
    command->add_option(
        "--prefix", arguments->prefix,
        "Prefix of the keys; a mix that reads preloads them unless all exist, as after a run with the same --keys and "
        "--key-bytes (default: a new random prefix under bench/)");
    command->add_option("--value-bytes", plan.shape.value_bytes, "Size of each value in bytes, at most 1572864")
        ->capture_default_str();
    command
        ->add_option("--mix", arguments->mix,
                     "Operations to run: write, read, cas, or percentages of reads and writes such as 95/5")
        ->capture_default_str();
    command
        ->add_option("--zipf", plan.zipf,
                     "Choose keys from a Zipf distribution with this exponent (default: 0, uniform)")
        ->check(CLI::Range(0.0, 10.0));
    command
        ->add_option("--rate", plan.rate_per_s,
                     "Start this many operations per second (open loop), and measure latency from each scheduled start "
                     "(default: 0, closed loop at full speed)")
        ->check(CLI::Range(0.0, 1e7));
    command
        ->add_option("--watchers", arguments->watchers,
                     "Benchmark watches instead: open this many, each on its own prefix, and spread --rate writes per "
                     "second over them (default rate: 1000)")
        ->check(CLI::Range(std::size_t{1}, std::size_t{limits::watches_max}));
    command
        ->add_option("--warm-up", plan.warm_up_seconds,
                     "Run the load for this many seconds first; they count only toward errors, --stages and --history "
                     "(default: 0)")
        ->check(CLI::Range(0.0, 86'400.0));
    command->add_flag(
        "--stages", arguments->stages,
        "Also show the mean time that writes spent in each processing stage, as reported by each replica");
    add_path_option(command, "--history", arguments->history,
                    "Record every operation in this file, one JSON object per line, for a linearizability checker");
    for (const char* name :
         {"--clients", "--keys", "--key-bytes", "--prefix", "--mix", "--zipf", "--warm-up", "--stages", "--history"}) {
        command->get_option(name)->excludes("--watchers");
    }
    when_chosen(command, context, [&context, arguments] { return bench(context.globals, *arguments); });
}

}  // namespace loyal::cli
