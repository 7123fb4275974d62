// `loyal lock` acquires a fair distributed lock with a fencing token. `loyal elect` runs a leader election that is
// built on the same lock.
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/duration.h"
#include "base/limits.h"
#include "cli/command.h"
#include "cli/data/held_command.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"
#include "client/recipes/lock.h"
#include "client/recipes/pause.h"

namespace loyal::cli {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds kill_patience(2'000);  // delay between SIGTERM and SIGKILL when the lock is lost
constexpr milliseconds look_every(20);

struct LockOptions {
    std::string name;
    std::string value;  // the value that `elect` publishes for the leader
    std::string ttl = "10s";
    std::string wait;
    bool observe = false;
    bool query = false;
    bool evict = false;
    std::vector<std::string> command;
};

struct LockRequest {
    client::LockTerms terms;
    std::uint64_t wait_ms = 0;  // 0 means wait indefinitely
};

// Turns Ctrl-C into a std::stop_token. A thread polls the interrupt flag, because a signal handler may not request the
// stop itself.
class Cancellation {
 public:
    explicit Cancellation(const std::atomic<bool>& interrupted)
        : looking_([this, &interrupted](const std::stop_token& ended) {
              while (!interrupted && client::pause_for(look_every, ended)) {
              }
              source_.request_stop();
          }) {}
    [[nodiscard]] std::stop_token token() const { return source_.get_token(); }

 private:
    std::stop_source source_;
    std::jthread looking_;
};

Failure failure_of_wait(const client::Failure& failure) {
    const bool not_held = failure.status == kvstore::Status::no_lock || failure.status == kvstore::Status::no_lease;
    return not_held ? Failure{Exit::negative, "lock_not_held", failure.why} : failure_of_read(failure);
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
Answer<Exit> hold(const client::Lock& queue, const std::atomic<bool>& interrupted) {
    while (!interrupted) {
        if (queue.keeper().is_lost()) {
            return refuse(Exit::negative, "lock_lost", "the lock was lost: " + queue.keeper().why());
        }
        std::this_thread::sleep_for(look_every);
    }
    return Exit::done;
}

// Runs the user's command while holding the lock, and returns the command's exit code unchanged.
Answer<Exit> run_held(const client::Lock& queue, const LockOptions& options, const std::atomic<bool>& interrupted) {
    HeldCommand command =
        TRY(HeldCommand::start(options.command, {{"LOYAL_FENCING_TOKEN", std::to_string(queue.token())},
                                                 {"LOYAL_LOCK", options.name},
                                                 {"LOYAL_LEASE", std::to_string(queue.keeper().lease().value)}}));
    bool told = false;
    while (true) {
        if (const std::optional<int> code = command.wait(look_every)) {
            return static_cast<Exit>(*code);
        }
        if (queue.keeper().is_lost()) {
            const std::string why = queue.keeper().why();
            print_error(fmt::format("loyal: the lock was lost, terminating {}: {}\n", options.command.front(), why));
            const int code = command.end(kill_patience);
            return refuse(Exit::negative, "lock_lost",
                          fmt::format("the lock was lost while {} was running (it exited with code {}); its writes "
                                      "with --fence are rejected once the lock has a new holder: {}",
                                      options.command.front(), code, why));
        }
        if (interrupted && !told) {
            told = true;
            command.pass_on(interrupt_signal());
        }
    }
}

Answer<Exit> hold_lock(const Globals& globals, const LockOptions& options, const char* what) {
    LockRequest request = TRY(request_of(options));
    Connection connection = TRY(connect(globals));
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::is_ignored);
    client::Lock queue =
        TRY(client::Lock::enter(*connection.client, options.name, request.terms).map_error(failure_of_write));
    TRY(queue.wait_for_turn({request.wait_ms, Cancellation(interrupted).token()}).map_error(failure_of_wait));
    print_held(globals, queue, options, what);
    const Answer<Exit> ended = finish_output().and_then(
        [&] { return options.command.empty() ? hold(queue, interrupted) : run_held(queue, options, interrupted); });
    if (const auto left = queue.leave(); !left && !queue.keeper().is_lost()) {
        print_error(fmt::format("loyal: could not release the lock; it will be released when its lease expires: {}\n",
                                left.error().why));
    }
    return ended;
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
        TRY(client::read_lock(client, options.name, {.raw_values = true}).map_error(failure_of_read));
    if (!client.cluster().membership().roster().policy) {
        return refuse(Exit::negative, "not_governed",
                      "this cluster is not governed, so an admin frees a lock with `loyal lease revoke`; `loyal elect "
                      "NAME --query -w json` shows the holder's lease");
    }
    std::size_t evicted = 0;
    for (const kvstore::LockWaiter& waiter : lock.queue) {
        const client::ReadResult own_lease = client.read_sync(kvstore::LeaseQuery{waiter.lease});
        if (own_lease.status != kvstore::Status::no_lease) {
            TRY(judge(own_lease));
            continue;
        }
        const client::WriteResult result =
            client.write_sync(kvstore::LockRelease{bytes_of(options.name), waiter.lease});
        if (result.outcome.status != kvstore::Status::no_lease) {
            TRY(judge(result));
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

Answer<Exit> who_leads(const Globals& globals, const LockOptions& options) {
    TRY(check_lock_name(options.name));
    Connection connection = TRY(connect(globals));
    if (!options.observe) {
        const auto report = TRY(client::read_lock(*connection.client, options.name).map_error(failure_of_read));
        if (report.queue.empty()) {
            return refuse(Exit::negative, "no_leader", fmt::format("election {} has no leader", options.name));
        }
        print_leader(globals, options, report);
        return Exit::done;
    }
    const Cancellation cancellation(catch_interrupt(SecondInterrupt::ends_program));
    for (std::uint64_t shown = 0;;) {
        const auto report =
            client::next_leader(*connection.client, options.name, shown, {.stop = cancellation.token()});
        if (!report) {
            return cancellation.token().stop_requested() ? Answer<Exit>(Exit::done)
                                                         : tl::unexpected(failure_of_read(report.error()));
        }
        print_leader(globals, options, *report);
        shown = report->token;
        TRY(finish_output());
    }
}

Answer<Exit> elect(const Globals& globals, const LockOptions& options) {
    if (!options.observe && !options.query) {
        return options.value.empty() ? refuse_input("elect requires NAME and VALUE, or NAME with --query or --observe")
                                     : hold_lock(globals, options, "election");
    }
    if (!options.value.empty() || !options.command.empty()) {
        return refuse_input("--query and --observe are read-only and cannot be combined with a value or a command");
    }
    return who_leads(globals, options);
}

void add_shared(CLI::App* command, const std::shared_ptr<LockOptions>& options) {
    command
        ->add_option(
            "--ttl", options->ttl,
            "Time to live of the underlying lease, from 1s to 366d; the lease is renewed automatically (default: 10s)")
        ->type_name("DURATION");
    command
        ->add_option(
            "--wait", options->wait,
            "Maximum time to wait in the queue, such as 30s; exit code 1 if it elapses (default: wait indefinitely)")
        ->type_name("DURATION");
}

}  // namespace

void add_lock_commands(CLI::App& app, CommandContext& context) {
    auto lock_options = std::make_shared<LockOptions>();
    CLI::App* lock = add_command(
        app, "lock", "Acquire a lock, print its fencing token, and hold the lock until Ctrl-C or while a command runs",
        "loyal lock backups\n  loyal lock backups --ttl 30s -- sh -c 'loyal put last $(date +%s) --fence "
        "$LOYAL_LOCK=$LOYAL_FENCING_TOKEN'\n\n"
        "A command given after -- runs with LOYAL_FENCING_TOKEN, LOYAL_LOCK and LOYAL_LEASE in its\n"
        "environment, and loyal exits with the command's exit code. If the lock is lost, the command\n"
        "receives SIGTERM, then SIGKILL after 2 seconds, and loyal exits with code 1.");
    lock->add_option("name", lock_options->name, "Name of the lock, 1 to 4096 bytes")->required()->type_name("NAME");
    add_shared(lock, lock_options);
    lock->add_flag(
            "--evict", lock_options->evict,
            "In a governed cluster, do not acquire the lock, but release it for every holder and waiter that was "
            "removed or may no longer write it")
        ->excludes("--ttl", "--wait");
    takes_program(lock, context);
    when_chosen(lock, context, [&context, lock_options] {
        lock_options->command = context.program;
        return lock_options->evict ? evict_from_lock(context.globals, *lock_options)
                                   : hold_lock(context.globals, *lock_options, "lock");
    });

    auto elect_options = std::make_shared<LockOptions>();
    CLI::App* elect_command = add_command(
        app, "elect",
        "Campaign in a leader election and stay leader until Ctrl-C or while a command runs, or show the leader",
        "loyal elect scheduler host-7\n  loyal elect scheduler host-7 -- ./scheduler\n  loyal elect scheduler --query\n"
        "  loyal elect scheduler --observe\n\n"
        "A command given after -- starts once this process is the leader, and is terminated if the\n"
        "leadership is lost. See `loyal lock --help` for its environment and the exit codes.");
    elect_command->add_option("name", elect_options->name, "Name of the election, 1 to 4096 bytes")
        ->required()
        ->type_name("NAME");
    elect_command
        ->add_option("value", elect_options->value,
                     "Value that observers see while this process is the leader, at most 1 KiB; required unless "
                     "--query or --observe is given")
        ->type_name("VALUE");
    add_shared(elect_command, elect_options);
    takes_program(elect_command, context);
    CLI::Option* query =
        elect_command->add_flag("--query", elect_options->query,
                                "Print the current leader's value and exit; exit code 1 if there is no leader");
    elect_command
        ->add_flag("--observe,--listen", elect_options->observe,
                   "Print the fencing token and value of each new leader until Ctrl-C")
        ->excludes(query);
    when_chosen(elect_command, context, [&context, elect_options] {
        elect_options->command = context.program;
        return elect(context.globals, *elect_options);
    });
}

}  // namespace loyal::cli
