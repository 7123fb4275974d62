// `loyal members` and its subcommands (replace, add, remove, move, set, change, approve, withdraw, export): show and
// change the cluster's membership.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "cli/cluster/policy_text.h"
#include "cli/command.h"
#include "cli/members/change_progress.h"
#include "cli/members/change_steps.h"
#include "cli/members/change_text.h"
#include "cli/members/departure_text.h"
#include "cli/members/proposal_options.h"
#include "cli/members/proposal_steps.h"
#include "cli/terminal/replica_numbers.h"
#include "client/membership/change_request.h"
#include "config/approvers.h"
#include "config/policy_settings.h"

namespace loyal::cli {
namespace {

Answer<void> check_key_is_known(const MembersSnapshot& snapshot) {
    if (std::ranges::none_of(snapshot.members, &MemberStatus::reachable) &&
        std::ranges::any_of(snapshot.members, &MemberStatus::denied)) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "the replicas do not recognize this client's key; use --as or --key to select another key");
    }
    return {};
}

std::string timer_lines(const MembersSnapshot& snapshot) {
    const std::string local = consensus::timers_unlike(snapshot.cluster.founded().timers, snapshot.timers);
    return fmt::format(
        "timers ({}): {}\n{}",
        snapshot.cluster.membership().agreed_timers() ? "agreed" : "from each replica's cluster.toml",
        consensus::timers_text(snapshot.timers),
        local.empty() ? "" : "note: the replicas do not use these values of the local cluster.toml: " + local + "\n");
}

std::string member_approvers_line(const MembersSnapshot& snapshot) {
    std::vector<std::string> pairs;
    for (const auto& [number, approver] :
         config::approvers_of_members(snapshot.cluster.membership(), snapshot.configuration)) {
        pairs.push_back(fmt::format("{} {}", number, approver.name));
    }
    return pairs.empty() ? "" : fmt::format("approver of each replica: {}\n", fmt::join(pairs, ", "));
}

std::string configuration_text(const MembersSnapshot& snapshot) {
    const consensus::Quorum quorum = snapshot.cluster.membership().quorum();
    std::vector<std::vector<std::string>> rows{{"ID", "NAME", "ADDRESS", "KEY", "ANSWERS"}};
    for (const config::ReplicaEntry& each : snapshot.cluster.replicas) {
        const bool answers = std::ranges::any_of(
            snapshot.members, [&](const auto& reported) { return reported.number == each.id && reported.reachable; });
        rows.push_back({std::to_string(each.id), each.stem(), peer_address_of(each), key_prefix(each.public_key),
                        answers ? "yes" : "no"});
    }
    return fmt::format(
        "epoch {}: {} replicas, tolerates {} faulty, quorum {}\n{}settings: {}, state_format = {}\n{}a change needs {} "
        "of {} approvals: {}\n{}{}",
        snapshot.configuration.epoch.value, quorum.n, quorum.f, quorum.q, table(rows),
        settings_text(snapshot.configuration),
        static_cast<unsigned>(client::state_format_under(snapshot.cluster, snapshot.configuration)),
        timer_lines(snapshot), snapshot.configuration.approvals_needed(), snapshot.configuration.approvers.size(),
        approver_names(snapshot.configuration), member_approvers_line(snapshot),
        snapshot.configuration.policy ? policy_text(*snapshot.configuration.policy) : "");
}

// The pending changes of both kinds, in both output formats.
struct PendingChanges {
    Json documents = Json::array();
    std::string text;

    void add_membership_changes(ApproverClient& approver, const MembersSnapshot& snapshot) {
        for (const consensus::Proposal& proposal : snapshot.proposals) {
            const ChangeProgress progress = progress_of(approver, snapshot, proposal);
            const std::vector<std::string> departures =
                departure_lines(approver.client(), snapshot, proposal.roster, progress.proposer.organization);
            documents.push_back(change_json(snapshot.cluster, snapshot.configuration, proposal.roster, progress));
            documents.back()["leaves_behind"] = departures;
            text += fmt::format("\n{}{}\n", change_text(snapshot, proposal.roster, departures, progress.proposer),
                                fmt::join(progress_lines(snapshot.configuration, proposal.roster, progress), "\n"));
        }
    }

    Answer<void> add_other_proposals(const Globals& globals, ApproverClient& approver,
                                     const MembersSnapshot& snapshot) {
        const ProposalList list = TRY(list_proposals(approver.client()).transform_error(failure_of_read));
        ProposalFormatter formatter = formatter_for(globals, approver.client(), list.rules);
        formatter.abbreviates = true;
        for (const ProposalRecord& record : list.records) {
            if (record.state == ProposalState::proposed) {
                documents.push_back(formatter.json(record));
                documents.back().update(configuration_json(snapshot.cluster, snapshot.configuration));
                text += "\n" + formatter.text(record) + formatter.progress(record) + "\n";
            }
        }
        return {};
    }
};

// Prints the known members even if the cluster does not respond.
Answer<Exit> show_members(const Globals& globals) {
    ApproverClient approver = TRY(open_approver(globals));
    MembersSnapshot snapshot = approver.query_members();
    TRY(check_key_is_known(snapshot));
    const Answer<void> queried = approver.query_proposals(snapshot).transform_error(failure_of_read);
    const bool is_denied = !queried && queried.error().exit == Exit::not_allowed;
    PendingChanges pending;
    pending.add_membership_changes(approver, snapshot);
    const Answer<void> listed =
        queried || is_denied ? pending.add_other_proposals(globals, approver, snapshot) : Answer<void>();
    if (globals.format == OutputFormat::json) {
        Json document = configuration_json(snapshot.cluster, snapshot.configuration);
        document["timers"] = consensus::timers_as<Json>(snapshot.timers);
        document["know_changes"] = std::ranges::count(snapshot.members, true, &MemberStatus::reachable);
        document["changes"] = queried || !pending.documents.empty() ? pending.documents : Json();
        print_json(document);
    } else {
        const char* note = is_denied
                               ? "pending changes are shown only to clients with admin permission and to auditors, and "
                                 "key changes to their readers\n"
                           : queried && snapshot.proposals.empty() ? "no membership change is pending\n"
                                                                   : "";
        print(configuration_text(snapshot) + note + pending.text);
    }
    TRY(listed);
    TRY(is_denied ? Answer<void>() : queried);
    return Exit::done;
}

Answer<Exit> export_members(const Globals& globals, const std::string& file) {
    ApproverClient approver = TRY(open_approver(globals));
    const MembersSnapshot snapshot = approver.query_members();
    TRY(check_key_is_known(snapshot));
    const std::size_t confirmed = confirming(snapshot.cluster, snapshot.members).size();
    const std::uint32_t epoch = snapshot.configuration.epoch.value;
    if (const std::size_t needed = snapshot.cluster.membership().quorum().q; confirmed < needed) {
        return refuse(Exit::not_applied, "unavailable",
                      fmt::format("nothing was written: only {} replicas confirm that epoch {} is current, but {} are "
                                  "required; `loyal status` shows which replicas are reachable",
                                  confirmed, epoch, needed));
    }
    const std::string text = config::render_cluster(snapshot.cluster);
    if (file == "-") {
        print(text);
        return Exit::done;
    }
    TRY(write_new_file(file, view_of(text), 0644).transform_error(input_failure_of));
    if (globals.format == OutputFormat::json) {
        print_json({{"file", file}, {"cluster_id", snapshot.cluster.cluster_id.hex()}, {"epoch", epoch}});
    } else {
        print(fmt::format("wrote {}: a cluster file with the members of epoch {}\n", file, epoch));
    }
    return Exit::done;
}

// ---- The parser

void add_skip_client_ports(CLI::App* command, bool& skips) {
    command->add_flag("--skip-client-port-check", skips,
                      "Proceed even if this machine cannot reach the client port of a new or moved replica, for "
                      "example from behind a firewall");
}

struct TypedChange : ProposeArguments {
    std::string number, file, host, base_port;  // Arguments of the subcommands that are shorthand for `change`.
};

class ChangeParser {
 public:
    // `to_words` converts the subcommand's arguments to the equivalent arguments of `change`.
    ChangeParser(CLI::App& group, CommandContext& context, const char* name, const char* what, const char* example,
                 void (*to_words)(TypedChange&) = nullptr)
        : command(add_command(group, name, what, example)) {
        add_within(command, typed->within);
        add_no_wait(command, typed->no_wait);
        when_chosen(command, context, [&context, given = typed, to_words] {
            if (to_words != nullptr) {
                to_words(*given);
            }
            return propose_change(context.globals, *given);
        });
    }

    void offer_keep_approvers() const {
        command->add_flag("--keep-approvers", typed->words.keep_approvers,
                          "Keep the current approvers (default: a replica's admin key, NAME-admin, is added to or "
                          "removed from the approvers together with the replica)");
    }
    void offer_approver_options() const {
        command->add_flag("--keep-permissions", typed->words.keep_permissions,
                          "Let an approver that this change removes stay a client with its permissions (default: its "
                          "client is removed with the change)");
        command->add_flag("--unproven-approvers", typed->unproven_approvers,
                          "Proceed even if no future approver takes part in the change or has its key on this machine");
    }
    void offer_skip_client_ports() const { add_skip_client_ports(command, typed->skips_client_ports); }
    void offer_fewer_faults() const {
        command->add_flag("--fewer-faults", typed->words.fewer_faults,
                          "Proceed even if the cluster will tolerate fewer faulty replicas afterwards");
    }
    CLI::Option* offer_count(const char* name) const {
        return command
            ->add_option(name, typed->words.add_here,
                         "Number of new replicas to create and start in the cluster directory; the whole cluster must "
                         "run from that directory")
            ->check(CLI::Range(std::size_t{1}, limits::replicas_max));
    }

    std::shared_ptr<TypedChange> typed = std::make_shared<TypedChange>();
    CLI::App* command;
};

void add_single_changes(CLI::App& group, CommandContext& context) {
    const ChangeParser replace(group, context, "replace",
                               "Replace a replica, or rotate its key\n"
                               "The new replica takes over the ID of the old one",
                               "loyal members replace 2 org-e.toml --as org-a-admin\n  loyal members replace 2",
                               [](TypedChange& typed) {
                                   typed.words.replace = {typed.number + (typed.file.empty() ? "" : "=" + typed.file)};
                               });
    replace.command->add_option("id", replace.typed->number, "ID of the replica, as shown by `loyal members`")
        ->required();
    add_path_option(
        replace.command, "file", replace.typed->file,
        "Public description file of the new replica (from `loyal key new`) or of the new key (from `loyal key next`). "
        "If omitted, a new replica is created and started in the cluster directory");
    replace.offer_keep_approvers();
    replace.offer_approver_options();
    replace.offer_skip_client_ports();

    const ChangeParser add(group, context, "add", "Add one or more replicas in a single membership change",
                           "loyal members add e.toml f.toml g.toml\n  loyal members add --count 3",
                           [](TypedChange& typed) {
                               if (typed.words.add.empty() && typed.words.add_here == 0) {
                                   typed.words.add_here = 1;
                               }
                           });
    add_path_option(add.command, "file", add.typed->words.add,
                    "Public description files of the new replicas, from `loyal key new`. Without files or "
                    "--count, one replica is created and started in the cluster directory");
    add.offer_count("--count");
    add.offer_keep_approvers();
    add.offer_skip_client_ports();

    const ChangeParser remove(group, context, "remove", "Remove one or more replicas in a single membership change",
                              "loyal members remove 5\n  loyal members remove 4 5 6 --fewer-faults");
    remove.command
        ->add_option("id", remove.typed->words.remove, "IDs of the replicas to remove, separated by spaces or commas")
        ->required()
        ->delimiter(',');
    remove.offer_fewer_faults();
    remove.offer_keep_approvers();
    remove.offer_approver_options();

    const ChangeParser move(group, context, "move", "Change a replica's host or ports",
                            "loyal members move 3 --host new.example", [](TypedChange& typed) {
                                typed.words.move = {typed.number + "=" + typed.host +
                                                    (typed.base_port.empty() ? "" : "/" + typed.base_port)};
                            });
    move.command->add_option("id", move.typed->number, "ID of the replica, as shown by `loyal members`")->required();
    move.command->add_option(
        "--host", move.typed->host,
        "New host name or IP address at which peers and clients reach the replica (default: unchanged)");
    move.command
        ->add_option(
            "--base-port", move.typed->base_port,
            "New base port P: the replica listens on P (peers), P+100 (clients) and P+200 (HTTP) (default: unchanged)")
        ->type_name("PORT");
    move.offer_skip_client_ports();

    const ChangeParser set(
        group, context, "set",
        "Change cluster-wide settings\n"
        "These include the timers, the approvers, and the organizations of a governed cluster",
        "loyal members set history_revisions=500000 window=16\n"
        "  loyal members set heartbeat_ms=100 tenure_ms=default\n"
        "  loyal members set approvers=admin,alice,bob.toml approvals=2\n"
        "  loyal members set governed=true retention=7d quota.org-a=20GiB prefixes.org-a=a/,orders/");
    set.command
        ->add_option(
            "setting", set.typed->words.set,
            std::string(
                "One or more NAME=VALUE pairs. NAME is window (maximum number of blocks in flight), "
                "checkpoint_interval (blocks between checkpoints), history_revisions (past revisions to keep), "
                "state_format (3 converts the state to the current storage format), "
                "approvals (number of approvals that a change needs), approvers (the complete comma-separated "
                "list, as client names or public description files), or a key of [timers] in cluster.toml, whose "
                "VALUE may be \"default\". timers=default resets all timers, and timers=file makes each replica "
                "use the timers in its cluster.toml. governed=true makes the cluster governed, which cannot be undone. "
                "Such a cluster also has ") +
                config::policy_settings_help)
        ->required();
    set.offer_approver_options();
}

void add_joint_change(CLI::App& group, CommandContext& context) {
    const ChangeParser change(group, context, "change",
                              "Combine several changes in a single membership change\n"
                              "They can be replacements, additions, removals, moves and settings",
                              "loyal members change --replace 2=e.toml --remove 5 --set window=16");
    const auto option = [&change](const char* name, std::vector<std::string>& words, const char* form,
                                  const char* what) {
        return change.command
            ->add_option(name, words, fmt::format("{}, as with `loyal members {}`; repeatable", what, name + 2))
            ->type_name(form)
            ->allow_extra_args(false);
    };
    ChangeArguments& words = change.typed->words;
    option("--replace", words.replace, "ID[=FILE]",
           "Replace the replica that has this ID with the one described in FILE, or with a new local one");
    mark_as_path(option("--add", words.add, "FILE", "Add the replica described in FILE"));
    change.offer_count("--add-count");
    option("--remove", words.remove, "ID", "Remove the replica with this ID");
    option("--move", words.move, "ID=HOST[/BASE_PORT]", "Change a replica's address (an empty HOST keeps the host)");
    option("--set", words.set, "NAME=VALUE", "Change a cluster-wide setting");
    change.offer_fewer_faults();
    change.offer_keep_approvers();
    change.offer_approver_options();
    change.offer_skip_client_ports();
}

}  // namespace

void add_members_commands(CLI::App& app, CommandContext& context) {
    CLI::App* group = add_command(app, "members",
                                  "Show or change the cluster's members\n"
                                  "Without a subcommand, it lists the members and the pending membership changes. It "
                                  "authenticates as client \"admin\" by default",
                                  "loyal members\n  loyal members replace 2 org-e.toml --as org-a-admin");
    group->require_subcommand(0, 1);
    when_chosen(group, context, [&context] { return show_members(context.globals); });
    add_single_changes(*group, context);
    add_joint_change(*group, context);

    auto choice = std::make_shared<ChangeChoice>();
    constexpr const char* which = "ID of the change, or at least its first 4 digits (default: the only pending change)";
    CLI::App* command = add_command(*group, "approve",
                                    "Approve a membership change or another proposal\n"
                                    "It shows the change, and asks for confirmation",
                                    "loyal members approve 5d1f07be9c2a4410e3b86f02d97c51a8 --as org-b-admin");
    command->add_option("id", choice->id, which);
    add_yes(command, *choice);
    add_skip_client_ports(command, choice->skips_client_ports);
    add_no_wait(command, choice->no_wait);
    runs_on_change(command, context, ChangeCommand::approve, choice);

    command = add_command(*group, "wait",
                          "Wait for a membership change or another proposal\n"
                          "If the change has ended, it shows the outcome. It never proposes or approves",
                          "loyal members wait 5d1f07be9c2a4410e3b86f02d97c51a8 --as a-app");
    command->add_option("id", choice->id, "ID of the change, or at least its first 4 digits")->required();
    add_skip_client_ports(command, choice->skips_client_ports);
    add_no_wait(command, choice->no_wait);
    runs_on_change(command, context, ChangeCommand::wait, choice);

    command = add_command(*group, "withdraw",
                          "Retract your approval of a change\n"
                          "The change is canceled once it has no approvals left. Canceling a fully approved membership "
                          "change takes as many approvers as approving it did",
                          "loyal members withdraw 5d1f07be9c2a4410e3b86f02d97c51a8 --as org-a-admin");
    command->add_option("id", choice->id, which);
    runs_on_change(command, context, ChangeCommand::withdraw, choice);

    auto file = std::make_shared<std::string>();
    command = add_command(*group, "export",
                          "Write a cluster file that includes the current members\n"
                          "A new client or replica needs such a file",
                          "loyal members export now.toml");
    add_path_option(command, "file", *file, "File to create, which must not exist, or - for standard output")
        ->required()
        ->check(standard_stream());
    when_chosen(command, context, [&context, file] { return export_members(context.globals, *file); });
}

}  // namespace loyal::cli
