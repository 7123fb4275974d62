// `loyal proposals` (approve, reject, withdraw, wait): lists, watches and decides the proposals that start no epoch.
#include <thread>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/members/proposal_options.h"
#include "cli/members/proposal_steps.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"
#include "client/proposals/proposal_feed.h"

namespace loyal::cli {
namespace {

struct ProposalsOptions {
    bool past = false, watch = false;
    std::optional<std::string> prefix;
};

// With --watch, JSON output has one proposal per line.
Answer<void> print_proposals(const Globals& globals, const ProposalsOptions& options, const client::Client& client,
                             const ProposalList& list) {
    ProposalFormatter formatter = formatter_for(globals, client, list.rules);
    formatter.abbreviates = true;
    Json documents = Json::array();
    for (const ProposalRecord& record : list.records) {
        if (globals.format != OutputFormat::json) {
            print(formatter.text(record) + formatter.progress(record) + "\n\n");
        } else if (options.watch) {
            print_json(formatter.json(record));
        } else {
            documents.push_back(formatter.json(record));
        }
    }
    if (!options.watch && globals.format == OutputFormat::json) {
        print_json({{"proposals", documents}});
    } else if (!options.watch && list.records.empty()) {
        print(options.past ? "the retained history has no proposal\n" : "no proposal is pending\n");
    }
    return finish_output();
}

Answer<Exit> show_proposals(const Globals& globals, const ProposalsOptions& options) {
    using namespace std::chrono_literals;
    ApproverClient approver = TRY(open_approver(globals));
    TRY(require_shared_records(approver.client()));
    client::ProposalFeed feed(approver.client());
    const client::ProposalFilter below{
        .only_key_changes = true, .key = bytes_of(options.prefix.value_or("")), .is_prefix = true};
    ProposalList list = TRY((options.prefix ? list_proposals(approver.client(), below)
                                            : feed.start(options.past, globals.timeout_or(default_timeout_ms)))
                                .transform_error(failure_of_read));
    if (options.prefix && !list.reads_changes) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "listing the changes of keys needs the auditor role, or the read permission on the whole prefix "
                      "of an `approved` rule (see `loyal rule list`)");
    }
    std::erase_if(list.records, [&](const ProposalRecord& each) { return !options.past && !is_outstanding(each); });
    TRY(print_proposals(globals, options, approver.client(), list));
    if (!options.watch) {
        return Exit::done;
    }
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    while (!interrupted && !output_is_closed()) {
        list = TRY(feed.poll().transform_error(failure_of_read));
        if (list.records.empty()) {
            std::this_thread::sleep_for(100ms);
        } else {
            TRY(print_proposals(globals, options, approver.client(), list));
        }
    }
    return Exit::done;
}

void add_decisions(CLI::App& group, CommandContext& context) {
    auto choice = std::make_shared<ChangeChoice>();
    const auto add = [&](const std::string& name, const std::string& what) {
        CLI::App* command =
            add_command(group, name, what, "loyal proposals " + name + " 5d1f07be9c2a4410e3b86f02d97c51a8 --as b-app");
        command->add_option("id", choice->id, "ID of the proposal, or at least its first 4 digits")
            ->required()
            ->check([](const std::string& id) {
                return id.empty() ? "the ID is empty; pass the one that `loyal proposals` shows" : "";
            });
        return command;
    };
    CLI::App* command = add("approve", "Approve a proposal\nIt shows the proposal, and asks for confirmation");
    add_yes(command, *choice);
    add_no_wait(command, choice->no_wait);
    runs_on_change(command, context, ChangeCommand::approve, choice);

    command = add("reject",
                  "Reject a proposal\nThis is final for your party, and replaces its approval. The proposal ends once "
                  "it can no longer get its approvals");
    runs_on_change(command, context, ChangeCommand::reject, choice);

    command = add("withdraw",
                  "Retract your party's approval of a proposal\nThis is final for your party. The proposal is canceled "
                  "once it has no approvals left, or too few parties remain to approve it");
    runs_on_change(command, context, ChangeCommand::withdraw, choice);

    command = add("wait",
                  "Wait for the outcome of a proposal\nIf the proposal has ended, it shows the outcome. It never "
                  "proposes or approves");
    add_no_wait(command, choice->no_wait);
    runs_on_change(command, context, ChangeCommand::wait, choice);
}

}  // namespace

void add_proposals_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<ProposalsOptions>();
    CLI::App* command = add_command(
        app, "proposals",
        "List, approve or reject the pending proposals\n"
        "Without a subcommand, it lists those of `loyal propose` that this client may read. Only `loyal members` "
        "shows those that start an epoch",
        "loyal proposals --as a-app --watch\n  loyal proposals --as audit --past");
    command->require_subcommand(0, 1);
    auto* past = command->add_flag(
        "--past", options->past,
        "Also list the proposals that have ended, with their outcome, as far back as the history is kept");
    auto* watch =
        command->add_flag("--watch", options->watch,
                          "Keep running, and print a proposal whenever it is made, gets a party's decision, or ends");
    command->add_option("--prefix", options->prefix, "List only the changes of keys that start with this prefix")
        ->excludes(past, watch);
    add_decisions(*command, context);
    when_chosen(command, context, [&context, options] { return show_proposals(context.globals, *options); });
}

}  // namespace loyal::cli
