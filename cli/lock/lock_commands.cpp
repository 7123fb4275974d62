// `loyal lock` acquires a fair distributed lock with a fencing token. `loyal elect` runs a leader election that is
// built on the same lock.
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "base/limits.h"
#include "cli/command.h"
#include "cli/lock/held_command.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/value_argument.h"
#include "client/recipes/lock.h"
#include "consensus/membership.h"
#include "crypto/token_key.h"

namespace loyal::cli {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds lock_poll_interval(20);

struct LockOptions {
    std::string name;
    std::string value;  // the value that `elect` publishes for the leader
    std::string ttl = "10s";
    std::string wait;
    bool observe = false;
    bool query = false;
    bool evict = false;
    bool quiet = false;
    int conflict_exit_code = std::to_underlying(Exit::negative);
    std::vector<std::string> command;
};

struct LockRequest {
    client::LockTerms terms;
    std::uint64_t wait_ms = 0;  // 0 means wait indefinitely
};

// Releases the lock. If it was lost before, returns the reason.
std::optional<std::string> release_lock(client::Lock& lock) {
    // Only a read that starts now covers all the time for which the lock was used.
    const client::Answer<void> held = lock.confirm();
    // Do not wait a second timeout for a cluster that has just failed to respond.
    const client::Answer<void> left = lock.leave({.timeout_ms = held ? 0U : 1'000U});
    if (!held && held.error().verdict != client::Verdict::not_applied) {
        return held.error().why;
    }
    if (!left && left.error().status == kvstore::Status::no_lease) {
        return fmt::format("lease {} has expired or was revoked", lock.keeper().lease().value);
    }
    if (!left) {
        print_error(fmt::format("loyal: could not release the lock; it will be released when its lease expires: {}\n",
                                left.error().why));
    }
    return std::nullopt;
}

Answer<void> check_lock_name(const std::string& text) {
    if (text.empty() || text.size() > limits::tree_key_bytes_max) {
        return refuse_input(fmt::format("the name must be 1 to {} bytes long, but it is {} bytes",
                                        limits::tree_key_bytes_max, text.size()));
    }
    return {};
}

Answer<LockRequest> request_of(const LockOptions& options) {
    LockRequest request;
    TRY(check_lock_name(options.name));
    request.terms.ttl_ms = TRY(ttl_argument(options.ttl));
    if (options.value.size() > limits::lock_value_bytes_max) {
        return refuse_input(fmt::format("the election value is {} bytes long; the maximum is {} bytes",
                                        options.value.size(), limits::lock_value_bytes_max));
    }
    request.terms.value = options.value;
    if (!options.command.empty() && options.command.front().empty()) {
        return refuse_input("the command after -- is empty; omit -- to hold the lock without a command");
    }
    if (!options.wait.empty()) {
        const Result<std::uint64_t> wait = parse_duration_ms(options.wait, limits::lease_ttl_ms_max);
        if (!wait) {
            return refuse_input("--wait: " + wait.error().message);
        }
        request.wait_ms = std::max<std::uint64_t>(*wait, 1);
    }
    return request;
}

void print_held(const Globals& globals, const client::Lock& queue, const LockOptions& options, const char* what) {
    if (globals.format != OutputFormat::json) {
        print(fmt::format("{}\n", queue.token()));
        return;
    }
    Json document = {{what, json_of(bytes_of(options.name))}, {"token", queue.token()}};
    if (!options.value.empty()) {
        document["value"] = json_of(bytes_of(options.value));
    }
    document["lease"] = queue.keeper().lease().value;
    print_json(document);
}

// Holds the lock until it is lost or a signal interrupts the process.
Answer<Exit> hold(client::Lock& lock, const std::atomic<bool>& interrupted) {
    while (!interrupted && lock.state() == client::Lock::State::held) {
        std::this_thread::sleep_for(lock_poll_interval);
    }
    const std::optional<std::string> loss = release_lock(lock);
    return loss ? refuse(Exit::negative, "lock_lost", "the lock was lost: " + *loss) : Answer<Exit>(Exit::done);
}

// Returns the variables that give a command the cluster, key and keyring that the user has selected. The paths are
// absolute, because the command may change its directory.
EnvironmentVariables selection_variables(const Globals& globals, const config::Cluster& cluster) {
    EnvironmentVariables variables;
    if (globals.cluster != Globals().cluster || std::getenv("LOYAL_CLUSTER") != nullptr) {
        variables.emplace_back("LOYAL_CLUSTER", std::filesystem::absolute(cluster_path_of(globals.cluster)));
    }
    if (const char* const variable = std::getenv("LOYAL_KEY");
        !globals.key.empty() || !globals.as.empty() || (variable != nullptr && *variable != '\0')) {
        const std::filesystem::path key = key_path_of(globals, cluster, "default");
        variables.emplace_back("LOYAL_KEY", crypto::is_token_uri(key.native()) ? key : std::filesystem::absolute(key));
    }
    if (!globals.keyring.empty()) {
        variables.emplace_back("LOYAL_KEYRING", std::filesystem::absolute(globals.keyring));
    }
    return variables;
}

// Runs the user's command while holding the lock, and returns the command's exit code unchanged.
Answer<Exit> run_held(client::Lock& lock, const LockOptions& options, milliseconds ttl,
                      EnvironmentVariables variables) {
    const client::LeaseKeeper& keeper = lock.keeper();
    variables.insert(variables.end(), {{"LOYAL_FENCING_TOKEN", std::to_string(lock.token())},
                                       {"LOYAL_LOCK", options.name},
                                       {"LOYAL_LEASE", std::to_string(keeper.lease().value)}});
    const HeldCommandOutcome outcome = TRY(run_held_command({
        .arguments = options.command,
        .variables = std::move(variables),
        .ttl = ttl,
        .held_until = [&] { return keeper.is_lost() ? std::nullopt : std::optional(keeper.good_until()); },
    }));
    const std::optional<std::string> loss = release_lock(lock);
    if (!loss && !outcome.was_terminated) {
        return static_cast<Exit>(outcome.exit_code);
    }
    const std::string when = outcome.was_terminated ? fmt::format("while {} was running", options.command.front())
                                                    : fmt::format("while or after {} ran", options.command.front());
    return refuse(Exit::negative, "lock_lost",
                  fmt::format("the lock was lost {} (it exited with code {}); its writes with "
                              "--fence are rejected once the lock has a new holder: {}",
                              when, outcome.exit_code, loss.value_or("the lease could not be renewed in time")));
}

Answer<Exit> hold_lock(const Globals& globals, const LockOptions& options, const char* what) {
    LockRequest request = TRY(request_of(options));
    Connection connection = TRY(connect(globals));
    const BrokenPipeAsError broken_pipe;
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::is_ignored);
    client::Lock queue =
        TRY(client::Lock::enter(*connection.client, options.name, request.terms).transform_error(failure_of_write));
    const client::Answer<void> turn =
        queue.wait_for_turn({request.wait_ms, Cancellation([&] { return interrupted.load(); }).token()});
    if (!turn) {
        const kvstore::Status status = turn.error().status;
        if (status != kvstore::Status::no_lock && status != kvstore::Status::no_lease) {
            return std::unexpected(failure_of_read(turn.error()));
        }
        return refuse(interrupted ? Exit::negative : static_cast<Exit>(options.conflict_exit_code), "lock_not_held",
                      turn.error().why);
    }
    if (!options.quiet && options.command.empty()) {
        print_held(globals, queue, options, what);
    }
    TRY(broken_pipe.flush_optional_output());
    return options.command.empty() ? hold(queue, interrupted)
                                   : run_held(queue, options, milliseconds(request.terms.ttl_ms),
                                              selection_variables(globals, connection.cluster));
}

// Tries to release the lock for every other client in its queue. The replicas accept that only for a client without
// write permission on the lock.
Answer<Exit> evict_from_lock(const Globals& globals, const LockOptions& options) {
    TRY(check_lock_name(options.name));
    if (!options.command.empty()) {
        return refuse_input("--evict does not acquire the lock, so it cannot be combined with a command");
    }
    const Connection connection = TRY(connect(globals));
    client::Client& client = *connection.client;
    // Eviction needs only the leases, so it must work without the keyring of an encrypted value.
    const kvstore::LockReport lock =
        TRY(client::read_lock(client, options.name, {.raw_values = true}).transform_error(failure_of_read));
    if (!client.cluster().membership().configuration().policy) {
        return refuse(Exit::negative, "not_governed",
                      "this cluster is not governed, so an admin frees a lock with `loyal lease revoke`; `loyal elect "
                      "NAME --query -w json` shows the holder's lease");
    }
    std::size_t evicted = 0;
    for (const kvstore::LockWaiter& waiter : lock.queue) {
        const client::ReadResult own_lease = client.read_sync(kvstore::LeaseQuery{waiter.lease});
        if (own_lease.status != kvstore::Status::no_lease) {
            TRY(check_result(own_lease));
            continue;
        }
        const client::WriteResult result =
            client.write_sync(kvstore::LockRelease{bytes_of(options.name), waiter.lease});
        if (result.outcome.status != kvstore::Status::no_lease) {
            TRY(check_result(result));
            ++evicted;
        }
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"evicted", evicted}, {"remaining", lock.queue.size() - evicted}});
    } else {
        print(fmt::format("evicted {} of {} queue entries\n", evicted, lock.queue.size()));
    }
    return Exit::done;
}

// ---- Querying the leader of an election

void print_leader(const Globals& globals, const LockOptions& options, const kvstore::LockReport& report) {
    const kvstore::LockWaiter& leader = report.queue.front();
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"election", json_of(bytes_of(options.name))},
                        {"token", report.token},
                        {"value", json_of(leader.value)},
                        {"lease", leader.lease.value},
                        {"client", to_hex(leader.client.bytes)},
                        {"client_id", to_hex(leader.client.bytes)},
                        {"waiting", report.queue.size() - 1}});
    } else if (options.observe || globals.format == OutputFormat::table) {
        print(fmt::format("{}\t{}\n", report.token, listed_value(leader.value, TextForm::plain)));
    } else {
        print((output_is_terminal() ? shown_text(text_of(leader.value)) : string_of(leader.value)) + "\n");
    }
}

Answer<Exit> show_leader(const Globals& globals, const LockOptions& options) {
    TRY(check_lock_name(options.name));
    Connection connection = TRY(connect(globals));
    if (!options.observe) {
        const auto report = TRY(client::read_lock(*connection.client, options.name).transform_error(failure_of_read));
        if (report.queue.empty()) {
            return refuse(Exit::negative, "no_leader", fmt::format("election {} has no leader", options.name));
        }
        print_leader(globals, options, report);
        return Exit::done;
    }
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const Cancellation cancellation([&] { return interrupted || output_is_closed(); });
    for (std::uint64_t shown = 0;;) {
        const auto report =
            client::next_leader(*connection.client, options.name, shown, {.stop = cancellation.token()});
        if (!report) {
            return cancellation.token().stop_requested() ? Answer<Exit>(Exit::done)
                                                         : std::unexpected(failure_of_read(report.error()));
        }
        print_leader(globals, options, *report);
        shown = report->token;
        TRY(finish_output());
    }
}

Answer<Exit> elect(const Globals& globals, LockOptions options, const ValueArgument& value) {
    if (!options.observe && !options.query) {
        options.value = value.is_given() ? string_of(TRY(value.read(TextForm::plain))) : "";
        return options.value.empty()
                   ? refuse_input(
                         "elect requires NAME and a VALUE that is not empty, or NAME with --query or --observe")
                   : hold_lock(globals, options, "election");
    }
    if (value.is_given() || !options.command.empty()) {
        return refuse_input("--query and --observe are read-only and cannot be combined with a value or a command");
    }
    return show_leader(globals, options);
}

void add_shared(CLI::App* command, const std::shared_ptr<LockOptions>& options) {
    command
        ->add_option(
            "--ttl", options->ttl,
            "Time to live of the underlying lease, from 1s to 366d; the lease is renewed automatically (default: 10s)")
        ->type_name("DURATION");
    command
        ->add_option("--wait", options->wait,
                     "Maximum time to wait in the queue, such as 30s (default: wait indefinitely)")
        ->type_name("DURATION");
    command
        ->add_option("-E,--conflict-exit-code", options->conflict_exit_code,
                     "Exit code if --wait elapses or the position in the queue is lost, from 0 to 255 (default: 1)")
        ->type_name("CODE")
        ->check(CLI::Range(0, 255));
    command->add_flag("-q,--quiet", options->quiet,
                      "Do not print the fencing token. With a command, it is never printed");
}

}  // namespace

void add_lock_commands(CLI::App& app, CommandContext& context) {
    auto lock_options = std::make_shared<LockOptions>();
    CLI::App* lock = add_command(
        app, "lock",
        "Hold a lock until Ctrl-C, or while a command runs\n"
        "It waits for the lock. Without a command, it then prints the fencing token",
        "loyal lock backups\n  loyal lock backups -- tar -cz data | ./upload.sh\n"
        "  loyal lock backups --wait 0s -E 75 -- ./backup.sh\n\n"
        "A command given after -- runs with LOYAL_FENCING_TOKEN, LOYAL_LOCK and LOYAL_LEASE in its environment, for "
        "writes with --fence \"$LOYAL_LOCK=$LOYAL_FENCING_TOKEN\". It inherits the selected cluster, key and keyring "
        "as LOYAL_CLUSTER, LOYAL_KEY and LOYAL_KEYRING, and has standard output to itself. It receives the signals "
        "that are sent to loyal, and loyal exits with its exit code.\n\n"
        "If the lock is lost, or loyal is killed or stays stopped, the command and its children receive SIGTERM, and "
        "SIGKILL at most 2 seconds later, before the lease can expire. After a lost lock, loyal exits with code 1.");
    lock->add_option("name", lock_options->name, "Name of the lock, 1 to 4096 bytes")->required()->type_name("NAME");
    add_shared(lock, lock_options);
    lock->add_flag(
            "--evict", lock_options->evict,
            "In a governed cluster, do not acquire the lock, but release it for every holder and waiter that was "
            "removed or may no longer write it")
        ->excludes("--ttl", "--wait", "--conflict-exit-code", "--quiet");
    takes_program(lock, context);
    when_chosen(lock, context, [&context, lock_options] {
        lock_options->command = context.program;
        return lock_options->evict ? evict_from_lock(context.globals, *lock_options)
                                   : hold_lock(context.globals, *lock_options, "lock");
    });

    auto elect_options = std::make_shared<LockOptions>();
    CLI::App* elect_command =
        add_command(app, "elect",
                    "Campaign in a leader election, or show the leader\nA candidate stays the leader until Ctrl-C, or "
                    "while a command runs",
                    "loyal elect scheduler host-7\n  loyal elect scheduler host-7 -- ./scheduler\n"
                    "  loyal elect scheduler --query\n  loyal elect scheduler --observe\n\n"
                    "A command given after -- starts once this process is the leader, and is terminated if the "
                    "leadership is lost. See `loyal lock --help` for its environment and the exit codes.");
    elect_command->add_option("name", elect_options->name, "Name of the election, 1 to 4096 bytes")
        ->required()
        ->type_name("NAME");
    auto value = std::make_shared<ValueArgument>();
    value->add_to(elect_command,
                  "Value that observers see while this process is the leader, at most 1 KiB; required unless --query "
                  "or --observe is given");
    add_shared(elect_command, elect_options);
    takes_program(elect_command, context);
    CLI::Option* query =
        elect_command->add_flag("--query", elect_options->query,
                                "Print the current leader's value and exit; exit code 1 if there is no leader");
    CLI::Option* observe = elect_command
                               ->add_flag("--observe,--listen", elect_options->observe,
                                          "Print the fencing token and value of each new leader until Ctrl-C")
                               ->excludes(query);
    for (CLI::Option* read_only : {query, observe}) {
        read_only->excludes("--ttl", "--wait", "--conflict-exit-code", "--quiet");
    }
    when_chosen(elect_command, context, [&context, elect_options, value] {
        elect_options->command = context.program;
        return elect(context.globals, *elect_options, *value);
    });
}

}  // namespace loyal::cli
