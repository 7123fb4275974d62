// `loyal fault` (list, set, clear) and `loyal traitor`: make running replicas crash or behave in Byzantine ways.
#include <algorithm>
#include <memory>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/experiment/fault_report.h"
#include "cli/experiment/fault_warning.h"
#include "cli/experiment/fault_words.h"
#include "cli/experiment/message_fields.h"
#include "cli/experiment/operator.h"
#include "config/processes.h"
#include "faults/control.h"
#include "faults/mutation/script_rules.h"
#include "faults/notation.h"
#include "faults/trigger.h"
#include "health/reported_status.h"

namespace loyal::cli {

using Json = nlohmann::ordered_json;

namespace {

struct FaultOptions {
    std::string replicas;
    std::vector<std::string> words;
    std::string after, every, down;
};

std::string line_of(const FaultOptions& options) {
    std::string line = fmt::format("{}", fmt::join(options.words, " "));
    for (const auto& [name, value] : {std::pair("--after", &options.after), std::pair("--every", &options.every),
                                      std::pair("--down", &options.down)}) {
        if (!value->empty()) {
            line += fmt::format(" {} {}", name, *value);
        }
    }
    return line;
}

// Returns the line to send, which has the content of a traitor file in place of its path.
Result<std::string> line_with_files(FaultOptions options) {
    for (std::string& word : options.words) {
        word = TRY(faults::load_traitor_files(word));
    }
    return line_of(options);
}

// Checks the rules of a traitor file, and the behaviors that take replica IDs as their argument: each ID must exist,
// and only a group of colluders may include the faulty replica itself.
Answer<void> check_named(const faults::Fault& fault, MemberNumber traitor, const ReplicaNumbers& replicas) {
    const auto* lies = std::get_if<faults::Lies>(&fault);
    if (lies == nullptr) {
        return {};
    }
    for (const faults::Behaviour& behaviour : lies->behaviours) {
        if (behaviour.name == faults::script_name) {
            const auto rules = faults::unpack_traitor_file(behaviour.argument).and_then([&](const auto& file) {
                return faults::mutation::parse_script(file, replicas.back() + std::size_t{1});
            });
            if (!rules) {
                return refuse_input(rules.error().message);
            }
        }
        const auto& all = faults::behaviours();
        const auto info = std::ranges::find(all, behaviour.name, &faults::BehaviourInfo::name);
        if (info == all.end() || info->argument != "IDS") {
            continue;
        }
        const auto ids = parse_replicas(behaviour.argument, replicas);
        if (!ids) {
            return refuse_input(fmt::format("{}: {}", behaviour.name, ids.error().message));
        }
        if (info->special != faults::Special::needs_keys && std::ranges::contains(*ids, traitor)) {
            return refuse_input(fmt::format("{}: replica {} is the Byzantine replica itself; list only other replicas",
                                            behaviour.name, traitor));
        }
    }
    return {};
}

// Prints a note if a behavior has no effect yet, because none of the replicas that got it is the primary.
void note_inactive_behaviours(const Operator& admin, const faults::Lies& lies, const FaultOptions& options,
                              const ReplicaNumbers& ids) {
    std::vector<std::string_view> inactive;
    for (const faults::Behaviour& behaviour : lies.behaviours) {
        if (faults::trigger_of(behaviour.name).as_primary) {
            inactive.emplace_back(behaviour.name);
        }
    }
    const auto primary = inactive.empty() || options.replicas == "primary" ? std::nullopt : admin.primary();
    if (!primary || std::ranges::contains(ids, *primary)) {
        return;
    }
    print_error(fmt::format(
        "note: {} {} no effect until replica {} becomes the primary; the primary is now replica {}. To see the effect "
        "now, run:\n  loyal traitor {} none\n  loyal traitor primary {}\n",
        fmt::join(inactive, " and "), inactive.size() == 1 ? "has" : "have", fmt::join(ids, " or "), *primary,
        options.replicas, line_of(options)));
}

// A faulty primary is usually replaced, so `primary none` may clear a different replica than the user intended.
void note_remaining_faults(const Operator& admin) {
    for (const health::ReportedStatus& status : health::parse_statuses(admin.poll_status())) {
        if (status.fault && (status.fault->starts_with("byzantine") || status.fault->starts_with("crash"))) {
            print_error(
                fmt::format("note: replica {0} is still faulty; clear it with `loyal fault clear {0}`\n", status.id));
        }
    }
}

// Returns the members except those whose process on this machine has crashed. Any other unreachable replica may still
// be running with its fault.
ReplicaNumbers skip_crashed_replicas(const Operator& admin) {
    ReplicaNumbers ids = admin.replicas();
    for (const client::ReplicaStatus& status : admin.poll_status()) {
        const config::ReplicaEntry* entry = admin.cluster().replica(status.replica.value);
        if (status.reachable || status.denied || entry == nullptr) {
            continue;
        }
        const config::DirectoryReplica files = config::in_directory(admin.cluster(), *entry);
        std::error_code ignored;
        if (std::filesystem::exists(files.pid_file, ignored) && !config::find_replica(admin.cluster(), files)) {
            print_error(fmt::format("note: replica {} has crashed; restart it with `loyal cluster up`\n", entry->id));
            std::erase(ids, entry->id);
        }
    }
    return ids;
}

Answer<Exit> set_fault(const Globals& globals, const FaultOptions& options) {
    const auto line = line_with_files(options);
    const auto parse_for = [&line](const ReplicaNumbers& group) {
        return line
            .and_then([&](const auto& text) {
                return faults::parse_fault(faults::with_accomplices(text, {group.begin(), group.end()}));
            })
            .transform_error([](const Error& error) { return refuse_input(error.message).error(); });
    };
    TRY(parse_for({MemberNumber{0}}));  // A mistake is reported before any replica is contacted.
    Operator admin = TRY(Operator::open(globals));
    const auto ids = TRY(admin.ids_of(options.replicas));
    const faults::Fault fault = TRY(parse_for(ids));
    const bool ends_faults = std::holds_alternative<faults::Mend>(fault);
    const bool ends_all = ends_faults && options.replicas == "all";
    std::vector<Order> orders;
    for (const MemberNumber id : ends_all ? skip_crashed_replicas(admin) : ids) {
        TRY(check_named(fault, id, admin.replicas()));
        orders.push_back({id, "fault " + faults::with_accomplices(*line, {ids.begin(), ids.end()})});
    }
    const std::vector<AdminResponse> responses = TRY(admin.give(orders, ends_all ? Reach::whoever : Reach::patient));
    admin.lift_bans(ids);  // The behavior that earned a ban has been cleared or replaced.
    print_admin_responses(globals, responses, "faults", "fault");
    TRY(finish_output());
    if (const auto* lies = std::get_if<faults::Lies>(&fault)) {
        note_inactive_behaviours(admin, *lies, options, ids);
    }
    if (!ends_faults) {
        print_error(fault_warning(admin));
    } else if (options.replicas == "primary") {
        note_remaining_faults(admin);
    }
    return done_except(admin);
}

Answer<Exit> clear_faults(const Globals& globals, const FaultOptions& options) {
    Operator admin = TRY(Operator::open(globals));
    const auto ids = TRY(admin.ids_of(options.replicas));
    std::vector<Order> orders;
    for (const MemberNumber id : ids) {
        using Part = faults::Mend::Part;
        for (const Part part : {Part::behaviour, Part::links, Part::clock, Part::disk}) {
            orders.push_back({id, line_of(faults::Mend{part})});
        }
    }
    const std::vector<AdminResponse> responses = TRY(admin.give(orders, Reach::whoever));
    std::set<MemberNumber> cleared;
    std::vector<AdminResponse> lines;
    for (const AdminResponse& each : responses) {
        if (cleared.insert(each.replica).second) {
            lines.push_back({each.replica, "none"});
        }
    }
    admin.lift_bans(ids);
    print_admin_responses(globals, lines, "faults", "fault");
    return done_except(admin);
}

Answer<Exit> list_faults(const Globals& globals) {
    Connection connection =
        TRY(connect(globals, {.fallback_key = "admin", .timeout_ms = default_timeout_ms, .fail_fast = true}));
    const std::uint64_t wait_ms = globals.timeout_or(2'000);
    const std::vector<client::ReplicaStatus> answers = globals.timeout.empty()
                                                           ? connection.client->poll_status_sync(wait_ms)
                                                           : connection.client->status_sync(wait_ms);
    Json list = Json::array();
    std::vector<std::vector<std::string>> rows = {{"ID", "FAULT"}};
    for (const health::ReportedStatus& status : health::parse_statuses(answers)) {
        list.push_back(Json{{"id", status.id},
                            {"reachable", status.reachable},
                            {"fault", status.fault ? Json(*status.fault) : Json()}});
        rows.push_back({std::to_string(status.id), status.reachable ? status.fault.value_or("-") : "unreachable"});
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"experiments", connection.cluster.experiments}, {"faults", list}});
    } else {
        print(table(rows));
    }
    return Exit::done;
}

// Returns the list of all Byzantine behaviors, for --help.
std::string known_behaviours(std::string_view indent) {
    std::string text;
    for (const faults::BehaviourInfo& each : faults::behaviours()) {
        const std::string name =
            each.argument.empty() ? std::string(each.name) : fmt::format("{}={}", each.name, each.argument);
        text += fmt::format("{}{}\t{}\n", indent, name, each.what);
    }
    return text +
           "\nIDS is a comma-separated list of replica IDs. CLIENTS is all (the default) or a comma-separated list of "
           "client names or ID prefixes. SHARE is a fraction of the timeout, from 0 to 10 (default: 0.8). An "
           "argument in square brackets is optional. Without IDS, collude joins the replicas that it is given to.\n"
           "\nFor a behavior of your own, give script=FILE.toml or just FILE.toml. `loyal fault fields --help` shows "
           "how to write that file.\n";
}

void add_crash_options(CLI::App* command, FaultOptions& options) {
    command->add_option("--after", options.after, "For crash-stop: delay before the crash, such as 5s (default: 0s)");
    command->add_option("--every", options.every, "For crash-recovery: uptime before each crash (default: 10s)");
    command->add_option("--down", options.down, "For crash-recovery: downtime after each crash (default: 3s)");
}

void add_fault_set(CLI::App& group, CommandContext& context) {
    auto options = std::make_shared<FaultOptions>();
    CLI::App* command =
        add_command(group, "set",
                    "Make a replica crash or behave in a Byzantine way\n"
                    "It connects as client \"admin\" by default",
                    "loyal fault set 0 byzantine silent\n  loyal fault set 2 crash-recovery --every 10s --down 3s\n"
                    "  loyal fault set 0 none");
    // tests/bench/versus/parts/traitors.py parses the indented lines after "of which there are:".
    command->footer(command->get_footer() +
                    "\n\nFaults:\n  none\n  crash-stop [--after 5s]\n  crash-recovery [--every 10s] [--down 3s]\n"
                    "  byzantine BEHAVIOR..., of which there are:\n" +
                    known_behaviours("    "));
    command->add_option("id", options->replicas, replicas_help)->required();
    command
        ->add_option("fault", options->words,
                     "Fault or Byzantine behaviors to inject, from the list below; none clears them")
        ->check(completed_faults({"none", "crash-stop", "crash-recovery", "byzantine"}))
        ->required()
        ->expected(-1);
    add_crash_options(command, *options);
    when_chosen(command, context, [&context, options] { return set_fault(context.globals, *options); });
}

void add_traitor(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<FaultOptions>();
    CLI::App* command = add_command(
        app, "traitor",
        "Make a replica Byzantine\n"
        "It requires a cluster created with --experiments",
        "loyal traitor primary equivocate\n  loyal traitor 0 silent clock-lie=+10s\n  loyal traitor 1,2 collude\n"
        "  loyal traitor all none");
    command->footer(
        fmt::format("{0}\n\nA first experiment, in which the client outvotes a replica that returns an old value:\n"
                    "  loyal cluster up {1} --experiments --base-port 0\n"
                    "  export LOYAL_CLUSTER={1}\n"
                    "  loyal put greeting hello\n"
                    "  loyal traitor 2 stale-reads\n"
                    "  loyal get greeting --responses    # all four replicas agree\n"
                    "  loyal put greeting goodbye\n"
                    "  loyal get greeting --responses    # replica 2 returns hello, and is outvoted\n"
                    "  loyal traitor 2 none\n"
                    "  loyal cluster down\n\n"
                    "Instead of a behavior, you can give a crash:\n"
                    "  crash-stop [--after 5s]\n  crash-recovery [--every 10s] [--down 3s]\n\n"
                    "Behaviors (those that begin with \"as primary\" have no effect on a backup replica):\n{2}",
                    command->get_footer(), experiments_directory, known_behaviours("  ")));
    command->add_option("id", options->replicas, replicas_help)->required();
    command
        ->add_option("behavior", options->words,
                     "One or more behaviors from the list below, or none to make the replica correct again")
        ->check(completed_faults({"none", "crash-stop", "crash-recovery"}))
        ->required()
        ->expected(-1);
    add_crash_options(command, *options);
    when_chosen(command, context, [&context, options] { return set_fault(context.globals, *options); });
}

}  // namespace

void add_fault_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "fault",
                                  "Inject crashes or Byzantine behavior\n"
                                  "It requires a cluster created with --experiments",
                                  "loyal fault set 0 equivocate\n  loyal fault list\n  loyal fault clear");
    group->require_subcommand(1);
    add_fault_set(*group, context);
    add_traitor(app, context);

    CLI::App* list = add_command(*group, "list", "List the active faults of each replica", "loyal fault list");
    when_chosen(list, context, [&context] { return list_faults(context.globals); });
    add_fault_report(*group, context);

    auto options = std::make_shared<FaultOptions>();
    options->replicas = "all";
    CLI::App* clear = add_command(*group, "clear",
                                  "Clear all injected faults\n"
                                  "That includes crashes, Byzantine behavior, and network, clock and disk faults",
                                  "loyal fault clear\n  loyal fault clear 2");
    clear->add_option("id", options->replicas, fmt::format("{} (default: all)", replicas_help));
    when_chosen(clear, context, [&context, options] { return clear_faults(context.globals, *options); });
    add_fault_fields(*group, context);
}

}  // namespace loyal::cli
