// `loyal compact` discards the history before a revision, and can wait until the replicas have erased it from their
// files. `loyal defragment` makes the replicas return the free space in their state files to the file system.
// `loyal step-clocks` is sent to every replica in the same way.
#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/progress.h"
#include "consensus/membership.h"
#include "crypto/random.h"
#include "health/reported_status.h"

namespace loyal::cli {

namespace {

constexpr std::uint64_t space_wait_ms = 3 * 3'600'000;
constexpr std::chrono::milliseconds space_poll_every{250};
// A replica counts as unreachable after this many failed requests in a row.
constexpr unsigned space_failures_max = 3;

// The progress of one replica in an erasure, a defragmentation or a step of its clock.
struct SpaceProgress {
    consensus::ReplicaId replica;
    bool is_done = false;
    unsigned failures = 0;
    std::string state = {};        // Describes the progress or the last failure.
    Json result = Json::object();  // The fields that a finished replica adds to the JSON output.

    [[nodiscard]] bool is_running() const { return !is_done && failures < space_failures_max; }
    void note_failure(const std::string& why) {
        ++failures;
        state = printable(view_of(why), TextForm::plain);
    }
};
using SpaceProgresses = std::vector<SpaceProgress>;

// Calls `poll` until every replica has finished or is unreachable, or until --timeout.
Answer<SpaceProgresses> follow_replicas(const Globals& globals, client::Client& client,
                                        const std::function<Answer<void>(SpaceProgresses&)>& poll) {
    SpaceProgresses replicas;
    const config::Cluster cluster = client.cluster();
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        replicas.push_back({consensus::ReplicaId(replica.id)});
    }
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(globals.timeout_or(space_wait_ms));
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    ProgressLine line;
    while (true) {
        TRY(poll(replicas));
        const auto running = std::ranges::find_if(replicas, &SpaceProgress::is_running);
        if (running == replicas.end() || std::chrono::steady_clock::now() >= end) {
            return replicas;
        }
        if (interrupted) {
            return refuse_interrupted(fmt::format(
                "interrupted after {} of {} replicas had finished; those that have begun continue in the background",
                std::ranges::count_if(replicas, &SpaceProgress::is_done), replicas.size()));
        }
        if (line.due()) {
            line.show(fmt::format("replica {}: {}", running->replica.value, running->state));
        }
        std::this_thread::sleep_for(space_poll_every);
    }
}

// Prints one line per replica, or adds them to `document`. Returns Exit::negative unless all have finished.
Exit print_replicas(const Globals& globals, const SpaceProgresses& replicas, Json document) {
    const bool is_complete = std::ranges::all_of(replicas, &SpaceProgress::is_done);
    document["complete"] = is_complete;
    for (const SpaceProgress& each : replicas) {
        Json row = {{"id", each.replica.value}, {"done", each.is_done}};
        row.update(each.is_done ? each.result : Json{{"why", each.state}});
        document["replicas"].push_back(std::move(row));
        if (globals.format != OutputFormat::json) {
            print(fmt::format("replica {}: {}{}\n", each.replica.value,
                              each.is_done ? "" : "not finished: ", each.state));
        }
    }
    if (globals.format == OutputFormat::json) {
        print_json(document);
    }
    return is_complete ? Exit::done : Exit::negative;
}

// Any round of erasure that began at or after the block `requested` covers the request.
void note_erasure(SpaceProgress& progress, const client::ReplicaStatus& status, consensus::Height requested) {
    if (!status.reachable) {
        return progress.note_failure(status.why);
    }
    const health::ReportedStatus reported = health::parse_status(status);
    const std::uint64_t revision = reported.erased_revision;
    progress.failures = 0;
    progress.is_done = reported.erased_height >= requested.value;
    progress.result = {{"erased_revision", revision}};
    progress.state =
        progress.is_done
            ? fmt::format("erased up to revision {}", revision)
            : fmt::format("erasing since block {}; it has executed block {}, and checkpoint {} is stable",
                          requested.value, reported.executed.value_or(0), reported.stable_checkpoint.value_or(0));
}

Answer<SpaceProgresses> await_erasure(const Globals& globals, client::Client& client, consensus::Height requested) {
    return follow_replicas(globals, client, [&](SpaceProgresses& replicas) -> Answer<void> {
        const std::vector<client::ReplicaStatus> statuses = client.poll_status_sync();
        for (SpaceProgress& each : replicas) {
            const auto status = std::ranges::find(statuses, each.replica, &client::ReplicaStatus::replica);
            if (each.is_done) {
                continue;
            }
            if (status == statuses.end()) {
                each.note_failure("it is no longer a member");
            } else {
                note_erasure(each, *status, requested);
            }
        }
        return {};
    });
}

struct CompactOptions {
    std::string revision;
    bool erase = false;
};

Answer<Exit> compact(const Globals& globals, const CompactOptions& options) {
    const std::uint64_t revision = TRY(number_argument(options.revision, "a revision"));
    Connection connection =
        TRY(connect(globals, {.fallback_key = options.erase ? "admin" : "default", .shared = !options.erase}));
    const client::WriteResult result = connection.client->write_sync(
        kvstore::Compact{.revision = kvstore::Revision(revision), .erase = options.erase});
    if (result.denied && connection.client->cluster().membership().configuration().policy) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "not applied: in a governed cluster, all organizations share the history, so a compaction needs "
                      "approvals; use `loyal propose compact`");
    }
    const Answer<void> applied = check_result(result);
    if (!applied && options.erase && result.outcome.status == kvstore::Status::invalid &&
        connection.client->cluster().membership().state_formats().newest() != consensus::StateFormat::tree) {
        return refuse_input(
            "--erase requires state format 3, and nothing was compacted; convert the cluster with "
            "`loyal members set state_format=3`");
    }
    TRY(applied);
    Json document = write_json(result);
    document["compacted"] = revision;
    if (globals.format != OutputFormat::json) {
        print(fmt::format("compacted revision {}\n", revision));
    } else if (!options.erase) {
        print_json(document);
    }
    if (!options.erase) {
        return Exit::done;
    }
    const SpaceProgresses replicas = TRY(await_erasure(globals, *connection.client, result.outcome.height));
    return print_replicas(globals, replicas, std::move(document));
}

void note_defragmentation(SpaceProgress& progress, const Json& response) {
    const std::uint64_t bytes = json_unsigned(response, "db_bytes").value_or(0);
    progress.failures = 0;
    progress.is_done = response.contains("done") && response["done"] == true;
    progress.result = {{"db_bytes", bytes}};
    progress.state = progress.is_done ? fmt::format("defragmented; the state takes {:.1f} MiB",
                                                    static_cast<double>(bytes) / (1U << 20U))
                                      : "defragmenting";
}

void note_clock_step(SpaceProgress& progress, const Json& response) {
    const std::uint64_t ms = json_unsigned(response, "stepped_ms").value_or(0);
    const std::uint64_t back_ms = json_unsigned(response, "stepped_back_ms").value_or(0);
    progress.is_done = true;
    progress.result = {{"stepped_ms", ms}, {"stepped_back_ms", back_ms}};
    progress.state = ms != 0        ? fmt::format("stepped its clock forward by {} s", ms / 1'000)
                     : back_ms != 0 ? fmt::format("stepped its clock back by {} s", back_ms / 1'000)
                                    : "its clock needs no step";
}

struct ReplicaCommand {
    std::string line;
    const char* action;                         // Completes the sentence "only an admin may ...".
    void (*note)(SpaceProgress&, const Json&);  // Records a replica's response.
};

// Sends the command to all unfinished replicas at the same time.
Answer<void> poll_command(client::Client& client, const ReplicaCommand& command, SpaceProgresses& replicas) {
    std::vector<std::pair<SpaceProgress*, std::future<Result<std::string>>>> replies;
    for (SpaceProgress& each : replicas) {
        if (!each.is_done) {
            auto promise = std::make_shared<std::promise<Result<std::string>>>();
            replies.emplace_back(&each, promise->get_future());
            client.control(each.replica, command.line,
                           [promise](const Result<std::string>& reply) { promise->set_value(reply); });
        }
    }
    std::size_t denials = 0;
    for (auto& [progress, future] : replies) {
        const Result<std::string> reply = future.get();
        denials += !reply && reply.error().code == Errc::permission ? 1U : 0U;
        if (reply) {
            command.note(*progress, parse_untrusted_json<Json>(*reply));
        } else {
            progress->note_failure(reply.error().message);
        }
    }
    if (denials >= client.cluster().membership().quorum().w) {
        return refuse(Exit::not_allowed, "not_allowed",
                      fmt::format("only a client with the admin permission may {}; use --as or --key to select its key",
                                  command.action));
    }
    return {};
}

Answer<Exit> command_replicas(const Globals& globals, const ReplicaCommand& command) {
    Globals for_requests = globals;
    for_requests.timeout.clear();  // An unreachable replica must not use up the whole wait.
    const Connection connection = TRY(connect(for_requests, {.fallback_key = "admin"}));
    const auto poll = [&](SpaceProgresses& replicas) { return poll_command(*connection.client, command, replicas); };
    const SpaceProgresses replicas = TRY(follow_replicas(globals, *connection.client, poll));
    return print_replicas(globals, replicas, Json::object());
}

}  // namespace

void add_space_commands(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<CompactOptions>();
    CLI::App* command = add_command(app, "compact",
                                    "Discard the key history before a revision\n"
                                    "Reads at earlier revisions then fail",
                                    "loyal compact 1000\n  loyal compact 1000 --erase");
    command->add_option("revision", options->revision, "Oldest revision that remains readable")
        ->required()
        ->type_name("REV");
    command->add_flag("--erase", options->erase,
                      "Also erase all compacted values from the replicas' files now, and wait for that up to --timeout "
                      "(default: 3h); exits with 1 unless every replica has finished. Requires the admin permission");
    when_chosen(command, context, [&context, options] { return compact(context.globals, *options); });

    command = add_command(app, "defragment",
                          "Return the free space in the state files to the file system\n"
                          "Writes continue meanwhile. It waits up to --timeout (default: 3h), and exits with 1 unless "
                          "every replica has finished. It requires the admin permission",
                          "loyal defragment\n  loyal defragment -w json");
    when_chosen(command, context, [&context] {
        return command_replicas(
            context.globals, {fmt::format("defragment {}", crypto::random_u64()), "defragment", note_defragmentation});
    });

    command = add_command(app, "step-clocks",
                          "Set the replicas' clocks to their wall clocks\n"
                          "A quorum of the wall clocks must agree. Steps back, and up to 2h forward, are automatic. "
                          "Timestamps never go back. It requires the admin permission",
                          "loyal step-clocks");
    when_chosen(command, context, [&context] {
        return command_replicas(context.globals, {"step-clock", "step the clocks", note_clock_step});
    });
}

}  // namespace loyal::cli
