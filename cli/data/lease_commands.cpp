// `loyal lease` and its subcommands: grant, revoke, keep-alive, ttl and list.
#include <chrono>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/boot_clock.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/model_arguments.h"

namespace loyal::cli {

namespace {

std::string seconds_text(std::uint64_t ms) {
    return ms % 1'000 == 0 ? fmt::format("{}s", ms / 1'000) : fmt::format("{:.3f}s", static_cast<double>(ms) / 1e3);
}

// Connects to the cluster, submits one write and converts an unsuccessful result into a Failure.
Answer<client::WriteResult> write_once(const Globals& globals, kvstore::Operation operation) {
    Connection connection = TRY(connect(globals, {.shared = true}));
    client::WriteResult result = connection.client->write_sync(std::move(operation));
    TRY(check_result(result));
    return result;
}

Answer<Exit> grant(const Globals& globals, const std::string& text) {
    const std::uint64_t ttl_ms = TRY(ttl_argument(text));
    const client::WriteResult result = TRY(write_once(globals, kvstore::LeaseGrant{ttl_ms}));
    const std::uint64_t id = kvstore::decode_count(result.outcome.result).value_or(0);
    if (globals.format == OutputFormat::json) {
        Json document = {{"lease", id}, {"ttl_ms", ttl_ms}};
        document.update(write_json(result));
        print_json(document);
    } else if (globals.format_given) {
        print(fmt::format("lease {} granted with TTL({})\n", id, seconds_text(ttl_ms)));
    } else {
        print(fmt::format("{}\n", id));
    }
    return Exit::done;
}

Answer<Exit> revoke(const Globals& globals, const std::string& text) {
    const kvstore::LeaseId lease = TRY(lease_argument(text));
    const client::WriteResult result = TRY(write_once(globals, kvstore::LeaseRevoke{lease}));
    if (globals.format == OutputFormat::json) {
        Json document = {{"lease", lease.value}, {"deleted", kvstore::decode_count(result.outcome.result).value_or(0)}};
        document.update(write_json(result));
        print_json(document);
    } else {
        print(fmt::format("lease {} revoked\n", lease.value));
    }
    return Exit::done;
}

// Sleeps for `time`. Returns false if a signal interrupted the process.
bool sleep_until_interrupted(std::chrono::milliseconds time, const std::atomic<bool>& interrupted) {
    const auto end = BootClock::now() + time;
    while (!interrupted && BootClock::now() < end) {
        std::this_thread::sleep_for(
            std::min<std::chrono::nanoseconds>(std::chrono::milliseconds(50), end - BootClock::now()));
    }
    return !interrupted;
}

// Renews a lease periodically. A renewal that gets no response is retried for as long as the lease may still be alive.
Answer<Exit> keep_alive(const Globals& globals, const std::string& text, bool once) {
    const kvstore::LeaseId lease = TRY(lease_argument(text));
    Connection connection = TRY(connect(globals));
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    const BrokenPipeAsError broken_pipe;
    std::optional<BootClock::time_point> good_until;
    while (true) {
        const auto sent = BootClock::now();
        const client::WriteResult result = connection.client->write_sync(kvstore::LeaseKeepAlive{lease});
        const Answer<void> answer = check_result(result);
        const bool may_be_saved =
            good_until && BootClock::now() < *good_until && !answer && answer.error().exit != Exit::negative;
        if (!answer && !may_be_saved) {
            return std::unexpected(answer.error());
        }
        std::chrono::milliseconds wait(500);
        if (answer) {
            const std::uint64_t left_ms = kvstore::decode_count(result.outcome.result).value_or(0);
            good_until = sent + std::chrono::milliseconds(left_ms);
            wait = std::chrono::milliseconds(left_ms / 3) -
                   std::chrono::floor<std::chrono::milliseconds>(BootClock::now() - sent);
            if (globals.format == OutputFormat::json) {
                print_json(Json{{"lease", lease.value}, {"left_ms", left_ms}});
            } else {
                print(fmt::format("lease {} keepalived with TTL({})\n", lease.value, seconds_text(left_ms)));
            }
            TRY(broken_pipe.flush_optional_output());
        }
        if (once || !sleep_until_interrupted(wait, interrupted)) {
            return Exit::done;
        }
    }
}

Answer<kvstore::LeaseReport> read_report(client::Client& client, const kvstore::LeaseQuery& query) {
    const client::ReadResult read = client.read_sync(query);
    TRY(check_result(read));
    return kvstore::decode_lease_report(read.result).transform_error(failure_of);
}

Json state_json(const kvstore::LeaseState& lease) {
    return Json{{"lease", lease.id.value},
                {"ttl_ms", lease.ttl_ms},
                {"left_ms", lease.left_ms},
                {"keys", lease.keys},
                {"owner", to_hex(lease.owner.bytes)},
                {"client_id", to_hex(lease.owner.bytes)}};
}

void print_ttl(const kvstore::LeaseReport& report, bool with_keys, OutputFormat format) {
    const kvstore::LeaseState& lease = report.leases.front();
    if (format == OutputFormat::json) {
        Json document = state_json(lease);
        if (with_keys) {
            document["attached"] = Json::array();
            for (const Bytes& key : report.keys) {
                document["attached"].push_back(json_of(key));
            }
            document["more"] = report.more;
        }
        print_json(document);
        return;
    }
    std::string line = fmt::format("lease {} granted with TTL({}), remaining({})", lease.id.value,
                                   seconds_text(lease.ttl_ms), seconds_text(lease.left_ms));
    if (with_keys) {
        std::string keys;
        for (const Bytes& key : report.keys) {
            keys += (keys.empty() ? "" : " ") + listed_key(key, TextForm::plain);
        }
        line += fmt::format(", attached keys([{}{}])", keys, report.more ? " ..." : "");
    }
    print(line + "\n");
}

Answer<Exit> time_to_live(const Globals& globals, const std::string& text, bool with_keys) {
    const kvstore::LeaseId lease = TRY(lease_argument(text));
    Connection connection = TRY(connect(globals, {.shared = true}));
    kvstore::LeaseQuery query;
    query.lease = lease;
    query.limit = with_keys ? 0 : 1;
    const kvstore::LeaseReport report = TRY(read_report(*connection.client, query));
    if (report.leases.empty()) {
        return refuse_malformed_answer();
    }
    print_ttl(report, with_keys, globals.format);
    return Exit::done;
}

Answer<Exit> list(const Globals& globals) {
    Connection connection = TRY(connect(globals, {.shared = true}));
    std::vector<kvstore::LeaseState> leases;
    kvstore::LeaseQuery query;
    for (bool more = true; more;) {
        const kvstore::LeaseReport report = TRY(read_report(*connection.client, query));
        leases.insert(leases.end(), report.leases.begin(), report.leases.end());
        more = report.more && !report.leases.empty();
        if (more) {
            query.after = report.leases.back().id;
        }
    }
    switch (globals.format) {
        case OutputFormat::json: {
            Json all = Json::array();
            for (const kvstore::LeaseState& lease : leases) {
                all.push_back(state_json(lease));
            }
            print_json(Json{{"leases", all}});
            break;
        }
        case OutputFormat::table: {
            std::vector<std::vector<std::string>> rows = {{"LEASE", "TTL_MS", "LEFT_MS", "KEYS", "OWNER"}};
            for (const kvstore::LeaseState& lease : leases) {
                rows.push_back({std::to_string(lease.id.value), std::to_string(lease.ttl_ms),
                                std::to_string(lease.left_ms), std::to_string(lease.keys), to_hex(lease.owner.bytes)});
            }
            print(table(rows));
            break;
        }
        case OutputFormat::simple:
            print(fmt::format("found {} leases\n", leases.size()));
            for (const kvstore::LeaseState& lease : leases) {
                print(fmt::format("{}\n", lease.id.value));
            }
            break;
    }
    return Exit::done;
}

}  // namespace

void add_lease_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group =
        add_command(app, "lease",
                    "Manage leases, which make keys and locks expire\n"
                    "A lease expires unless it is renewed",
                    "loyal lease grant 60s\n  loyal put session me --lease 7\n  loyal lease keep-alive 7");
    group->require_subcommand(1);
    auto text = std::make_shared<std::string>();
    auto flag = std::make_shared<bool>(false);

    CLI::App* grant_command =
        add_command(*group, "grant",
                    "Create a lease and print its ID\n"
                    "With an explicit -w simple, it prints an etcdctl-style sentence",
                    "loyal lease grant 60s\n  loyal put session me --lease \"$(loyal lease grant 60s)\"");
    grant_command->add_option("ttl", *text, "Time to live, from 1s to 366d; a number without a unit means seconds")
        ->required()
        ->type_name("TTL");
    when_chosen(grant_command, context, [&context, text] { return grant(context.globals, *text); });

    CLI::App* revoke_command = add_command(*group, "revoke",
                                           "Revoke a lease\n"
                                           "That deletes its keys and releases its locks",
                                           "loyal lease revoke 7");
    revoke_command->add_option("lease", *text, "Lease ID, as printed by `loyal lease grant`")
        ->required()
        ->type_name("ID");
    when_chosen(revoke_command, context, [&context, text] { return revoke(context.globals, *text); });

    CLI::App* keep_command = add_command(*group, "keep-alive",
                                         "Keep renewing a lease until Ctrl-C\n"
                                         "It exits with code 1 if the lease has expired or was revoked",
                                         "loyal lease keep-alive 7\n  loyal lease keep-alive 7 --once");
    keep_command->add_option("lease", *text, "Lease ID, as printed by `loyal lease grant`")
        ->required()
        ->type_name("ID");
    keep_command->add_flag("--once", *flag, "Renew the lease once and exit");
    when_chosen(keep_command, context, [&context, text, flag] { return keep_alive(context.globals, *text, *flag); });

    CLI::App* ttl_command = add_command(*group, "ttl",
                                        "Show the remaining time to live of a lease\n"
                                        "The time is measured by the cluster's clock",
                                        "loyal lease ttl 7\n  loyal lease ttl 7 --keys");
    ttl_command->add_option("lease", *text, "Lease ID, as printed by `loyal lease grant`")->required()->type_name("ID");
    ttl_command->add_flag("--keys", *flag, "Also list the keys attached to the lease");
    when_chosen(ttl_command, context, [&context, text, flag] { return time_to_live(context.globals, *text, *flag); });

    CLI::App* list_command = add_command(*group, "list", "List all leases", "loyal lease list -w table");
    when_chosen(list_command, context, [&context] { return list(context.globals); });
}

}  // namespace loyal::cli
