// `loyal net`: injects network faults into a running cluster. Its subcommands are drop, delay, duplicate, reorder,
// rate, cut, partition, isolate, show and heal.
#include <functional>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/nesting.h"
#include "cli/command.h"
#include "cli/experiment/fault_warning.h"
#include "cli/experiment/net_words.h"
#include "faults/notation.h"

namespace loyal::cli {

using Json = nlohmann::ordered_json;

namespace {

struct NetOptions {
    std::string a, b, value, jitter;
    std::vector<std::string> groups;
    bool one_way = false;
};

using Change = std::function<Answer<void>(faults::LinkFault&)>;
using Links = std::function<Answer<std::vector<NetLink>>(const Operator&)>;

Json json_of_link(const NetLink& link) {
    if (link.requests) {
        return Json{{"from", "clients"}, {"to", link.from}};
    }
    return Json{{"from", link.from}, {"to", link.to ? Json(*link.to) : Json("clients")}};
}

void print_faults(const Globals& globals, const NetFaults& faults) {
    Json list = Json::array();
    std::string text;
    for (const auto& [link, fault] : faults) {
        const std::string words = to_string(fault);
        Json each = json_of_link(link);
        each["fault"] = words.empty() ? Json("none") : Json(words);
        list.push_back(std::move(each));
        text += fmt::format("{}: {}\n", link_text(link), words.empty() ? "no fault" : words);
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"links", list}});
    } else {
        print(text);
    }
}

// Fetches the active network faults of all connections of the replicas in `senders`.
Answer<NetFaults> query_faults(Operator& control, const std::vector<MemberNumber>& senders) {
    const std::vector<AdminResponse> responses = TRY(control.give(orders_to(senders, "net show")));
    NetFaults all;
    for (const AdminResponse& each : responses) {
        auto faults = faults_of_answer(each.replica, each.answer);
        if (!faults) {
            return refuse(Exit::integrity, "bad_answer",
                          fmt::format("replica {} sent a malformed response to `net show`", each.replica));
        }
        all.merge(*faults);
    }
    return all;
}

// Applies `change` to the faults of the selected connections and keeps their other fault settings.
Answer<Exit> change_links(const Globals& globals, const Links& links_of, const Change& change) {
    // Validate the change before connecting to the cluster.
    faults::LinkFault trial;
    TRY(change(trial));
    if (const auto allowed = faults::parse_link_fault(to_string(trial)); !allowed) {
        return refuse_input(allowed.error().message);
    }
    Operator control = TRY(Operator::open(globals));
    const std::vector<NetLink> links = TRY(links_of(control));
    std::vector<MemberNumber> senders;
    for (const NetLink& link : links) {
        if (senders.empty() || senders.back() != link.from) {  // `links` is sorted by sender
            senders.push_back(link.from);
        }
    }
    const NetFaults before = TRY(query_faults(control, senders));
    NetFaults after;
    for (const NetLink& link : links) {
        const auto found = before.find(link);
        faults::LinkFault& fault = after[link];
        fault = found == before.end() ? faults::LinkFault{} : found->second;
        TRY(change(fault));
    }
    TRY(control.give(orders_for(after)));
    print_faults(globals, after);
    if (!trial.none()) {
        print_error(fault_warning(control));
    }
    return Exit::done;
}

Answer<Exit> show(const Globals& globals) {
    Operator control = TRY(Operator::open(globals));
    // Do not wait for a replica that is down; it has no connections to show.
    Json list = Json::array();
    std::vector<std::vector<std::string>> rows = {{"LINK", "FAULT", "FRAMES", "LOST", "DELAYED", "DUPLICATED"}};
    for (const Order& admin_command : orders_to(control.replicas(), "net show")) {
        const Answer<std::vector<AdminResponse>> responses = control.give({admin_command});
        if (!responses) {
            if (responses.error().exit != Exit::not_applied) {
                return std::unexpected<Failure>(responses.error());
            }
            list.push_back(Json{{"from", admin_command.replica}, {"reachable", false}});
            rows.push_back({fmt::format("{} -> all", admin_command.replica), "unreachable"});
            continue;
        }
        const auto response = nlohmann::json::parse(bounded_json(responses->front().answer), nullptr, false);
        const auto faults = faults_of_answer(admin_command.replica, responses->front().answer);
        // Client requests get a row only while a fault applies to them.
        const NetLink request_link{admin_command.replica, std::nullopt, true};
        const bool with_requests = faults && faults->contains(request_link) && !faults->at(request_link).none();
        for (std::size_t i = 0; faults && i < response["links"].size() + (with_requests ? 1 : 0); ++i) {
            const bool is_request_row = i == response["links"].size();
            const auto& each = is_request_row ? response["requests"] : response["links"][i];
            const std::string words = each["fault"].get<std::string>();
            const bool to_peer = !is_request_row && !each["to"].is_string();
            const NetLink link{admin_command.replica,
                               to_peer ? std::optional(each["to"].get<MemberNumber>()) : std::nullopt, is_request_row};
            Json entry = json_of_link(link);
            entry["fault"] = words.empty() ? Json("none") : Json(words);
            std::vector<std::string> row = {link_text(link), words.empty() ? "-" : words};
            for (const char* count : {"frames", "lost", "delayed", "duplicated"}) {
                entry[count] = each.value(count, std::uint64_t{0});
                row.push_back(entry[count].dump());
            }
            list.push_back(std::move(entry));
            rows.push_back(std::move(row));
        }
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"links", list}});
    } else {
        print(table(rows));
    }
    return Exit::done;
}

Answer<Exit> heal_all(const Globals& globals) {
    Operator control = TRY(Operator::open(globals));
    const std::vector<AdminResponse> responses =
        TRY(control.give(orders_to(control.replicas(), "net heal"), Reach::whoever));
    std::vector<MemberNumber> healed;
    for (const AdminResponse& each : responses) {
        healed.push_back(each.replica);
    }
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"healed", healed}});
    } else {
        print(fmt::format("healed: all links of {}\n", list_of(healed)));
    }
    return done_except(control);
}

Answer<Exit> heal(const Globals& globals, const NetOptions& options) {
    if (options.a.empty()) {
        return options.one_way ? refuse_input("--one-way needs both ends of a connection") : heal_all(globals);
    }
    if (options.b.empty()) {
        return refuse_input(
            "give both ends of a connection, as in `loyal net heal 0 1`, or no arguments to clear all network faults");
    }
    return change_links(
        globals,
        [options](const Operator& o) { return links_between(options.a, options.b, options.one_way, o.replicas()); },
        [](faults::LinkFault& fault) -> Answer<void> {
            fault = {};
            return {};
        });
}

Answer<std::uint64_t> parse_delay(const std::string& text) {
    return faults::parse_duration_ms(text).transform_error(
        [](const Error& error) { return refuse_input(error.message).error(); });
}

Links between(const std::shared_ptr<NetOptions>& options) {
    return
        [options](const Operator& o) { return links_between(options->a, options->b, options->one_way, o.replicas()); };
}

void add_ends(CLI::App* command, NetOptions& options, bool required = true) {
    command
        ->add_option("a", options.a,
                     "One end of the connections: replica IDs such as 0 or 0,1, all, or clients (affects client "
                     "requests to the replicas in b)")
        ->required(required);
    command
        ->add_option(
            "b", options.b,
            "The other end: replica IDs, all, or clients (affects responses from the replicas in a to clients)")
        ->required(required);
    command->add_flag("--one-way", options.one_way,
                      "Affect only the messages from a to b (default: both directions between replicas)");
}

// Adds one of the subcommands that take a probability: drop, duplicate or reorder.
void add_share(CLI::App& group, CommandContext& context, const char* name, const char* what,
               double faults::LinkFault::* share) {
    auto options = std::make_shared<NetOptions>();
    CLI::App* command = add_command(group, name, what, fmt::format("loyal net {} 0 1,2 30%", name));
    add_ends(command, *options);
    command->add_option("share", options->value, "Probability that a message is affected, such as 30% or 0.3")
        ->required();
    when_chosen(command, context, [&context, options, share] {
        return change_links(context.globals, between(options), [options, share](faults::LinkFault& fault) {
            return faults::parse_link_share(options->value)
                .transform_error(input_failure_of)
                .transform([&](double value) { fault.*share = value; });
        });
    });
}

void add_delay(CLI::App& group, CommandContext& context) {
    auto options = std::make_shared<NetOptions>();
    CLI::App* command = add_command(group, "delay", "Delay messages", "loyal net delay all all 20ms --jitter 5ms");
    add_ends(command, *options);
    command->add_option("delay", options->value, "Delay added to each message, such as 20ms (up to 10m)")->required();
    command->add_option("--jitter", options->jitter,
                        "Maximum random delay added on top, such as 5ms (up to 10m; default: none)");
    when_chosen(command, context, [&context, options] {
        return change_links(context.globals, between(options), [options](faults::LinkFault& fault) -> Answer<void> {
            fault.delay_ms = TRY(parse_delay(options->value));
            fault.jitter_ms = TRY(options->jitter.empty() ? Answer<std::uint64_t>(0) : parse_delay(options->jitter));
            return {};
        });
    });
}

void add_rate(CLI::App& group, CommandContext& context) {
    auto options = std::make_shared<NetOptions>();
    CLI::App* command = add_command(group, "rate", "Limit the bandwidth of connections", "loyal net rate 0 1 64kB/s");
    add_ends(command, *options);
    command
        ->add_option(
            "rate", options->value,
            "Bandwidth limit, such as 64kB/s or 1MB/s, a number of bytes per second (at least 100), or unlimited")
        ->required();
    when_chosen(command, context, [&context, options] {
        return change_links(context.globals, between(options), [options](faults::LinkFault& fault) {
            return faults::parse_link_rate(options->value)
                .transform_error(input_failure_of)
                .transform([&](std::uint64_t rate) { fault.rate_bytes_s = rate; });
        });
    });
}

Answer<void> cut(faults::LinkFault& fault) {
    fault.cut = true;
    return {};
}

void add_cuts(CLI::App& group, CommandContext& context) {
    auto options = std::make_shared<NetOptions>();
    CLI::App* command = add_command(group, "cut", "Block all messages on connections",
                                    "loyal net cut 0 1\n  loyal net cut 0 all --one-way");
    add_ends(command, *options);
    when_chosen(command, context, [&context, options] { return change_links(context.globals, between(options), cut); });

    auto groups = std::make_shared<NetOptions>();
    CLI::App* partition = add_command(group, "partition", "Block all messages between groups of replicas",
                                      "loyal net partition 0,1 / 2,3\n  loyal net partition 0 / 1,2,3 --one-way");
    partition
        ->add_option("groups", groups->groups,
                     "Groups of comma-separated replica IDs, separated by / or |; replicas in no group are unaffected")
        ->required()
        ->expected(-1);
    partition->add_flag("--one-way", groups->one_way,
                        "Block only the messages from an earlier group to a later one (default: both directions)");
    when_chosen(partition, context, [&context, groups] {
        return change_links(
            context.globals,
            [groups](const Operator& o) { return links_of_partition(groups->groups, groups->one_way, o.replicas()); },
            cut);
    });

    auto alone = std::make_shared<NetOptions>();
    CLI::App* isolate = add_command(group, "isolate",
                                    "Block all messages between a replica and its peers\n"
                                    "Clients can still reach the replica",
                                    "loyal net isolate 3");
    isolate->add_option("id", alone->a, "ID of the replica to isolate")->required();
    isolate->add_flag("--one-way", alone->one_way,
                      "Block only the messages that the replica sends (default: both directions)");
    when_chosen(isolate, context, [&context, alone] {
        return change_links(
            context.globals,
            [alone](const Operator& o) { return links_between(alone->a, "all", alone->one_way, o.replicas()); }, cut);
    });
}

}  // namespace

void add_net_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "net",
                                  "Inject network faults\n"
                                  "It requires a cluster created with --experiments",
                                  "loyal net drop 0 1 30%\n  loyal net partition 0,1 / 2,3\n  loyal net heal");
    group->require_subcommand(1);
    add_share(*group, context, "drop", "Drop messages at random", &faults::LinkFault::drop);
    add_delay(*group, context);
    add_share(*group, context, "duplicate", "Duplicate messages at random", &faults::LinkFault::duplicate);
    add_share(*group, context, "reorder",
              "Hold back messages at random\n"
              "Later messages then overtake them",
              &faults::LinkFault::reorder);
    add_rate(*group, context);
    add_cuts(*group, context);
    CLI::App* show_command =
        add_command(*group, "show", "Show the faults and message counters of every connection", "loyal net show");
    when_chosen(show_command, context, [&context] { return show(context.globals); });
    auto options = std::make_shared<NetOptions>();
    CLI::App* heal_command = add_command(*group, "heal", "Clear all network faults, or only those between a and b",
                                         "loyal net heal\n  loyal net heal 0 1");
    add_ends(heal_command, *options, false);
    when_chosen(heal_command, context, [&context, options] { return heal(context.globals, *options); });
}

}  // namespace loyal::cli
