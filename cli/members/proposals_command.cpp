// `loyal proposals`: lists and watches the proposals that start no epoch.
#include <cstdio>
#include <thread>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/members/proposal_steps.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"

namespace loyal::cli {
namespace {

struct ProposalsOptions {
    bool past = false, watch = false;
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
    ApproverClient approver = TRY(ApproverClient::open(globals));
    TRY(require_shared_records(approver.client()));
    client::ProposalFeed feed(approver.client());
    ProposalList list =
        TRY(feed.start(options.past, globals.timeout_or(default_timeout_ms)).map_error(failure_of_read));
    std::erase_if(list.records, [&](const ProposalRecord& each) {
        return !options.past && each.state != ProposalState::proposed && each.state != ProposalState::stale;
    });
    TRY(print_proposals(globals, options, approver.client(), list));
    if (!options.watch) {
        return Exit::done;
    }
    const std::atomic<bool>& interrupted = catch_interrupt(SecondInterrupt::ends_program);
    while (!interrupted && !output_is_closed()) {
        list = TRY(feed.poll().map_error(failure_of_read));
        if (list.records.empty()) {
            std::this_thread::sleep_for(100ms);
        } else {
            TRY(print_proposals(globals, options, approver.client(), list));
        }
    }
    return Exit::done;
}

}  // namespace

void add_proposals_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<ProposalsOptions>();
    CLI::App* command = add_command(app, "proposals",
                                    "List the pending proposals\n"
                                    "It lists those of `loyal propose` that this client may read. Only `loyal members` "
                                    "shows those that start an epoch",
                                    "loyal proposals --as a-app --watch\n  loyal proposals --as audit --past");
    command->add_flag(
        "--past", options->past,
        "Also list the proposals that have ended, with their outcome, as far back as the history is kept");
    command->add_flag("--watch", options->watch,
                      "Keep running, and print a proposal whenever it is made, approved or withdrawn, or ends");
    when_chosen(command, context, [&context, options] { return show_proposals(context.globals, *options); });
}

}  // namespace loyal::cli
