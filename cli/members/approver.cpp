#include "cli/members/approver.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "cli/members/change_text.h"
#include "cli/terminal/replica_numbers.h"

namespace loyal::cli {
namespace {

// Maximum timeout of a single request. --timeout applies to a whole membership change, which may take days.
constexpr std::uint64_t members_step_ms = 15'000;

std::string why_action_fails(const consensus::ClientAction& action) {
    using Kind = consensus::ClientAction::Kind;
    if (action.kind == Kind::add) {
        return fmt::format("the name {} or its key is already in use; all organizations share one namespace of clients",
                           action.client);
    }
    std::string other_cause =
        fmt::format("would have permissions on more than {} prefixes", limits::grants_per_client_max);
    if (action.kind == Kind::remove) {
        other_cause = "is an approver";
    } else if (action.kind == Kind::revoke) {
        other_cause = "lacks these permissions on exactly that prefix, or is the admin of that prefix";
    }
    return fmt::format("there is no client {} {} (check the name and --organization), or that client {}", action.client,
                       action.organization.empty() ? "outside the organizations" : "in " + action.organization,
                       other_cause);
}

}  // namespace

Answer<ApproverClient> open_approver(const Globals& globals) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    client::ClientOptions options = TRY(client_options_of(cluster, key_path_of(globals, cluster, "admin")));
    options.timeout_ms = std::min(globals.timeout_or(members_step_ms), members_step_ms);
    return ApproverClient::open(std::move(options)).transform_error(failure_of);
}

Answer<kvstore::Status> take_step(ApproverClient& approver, ChangeStep step, const consensus::Configuration& next) {
    const client::WriteResult result = TRY(approver.send_step(step, next).transform_error(failure_of));
    const kvstore::Status status = result.outcome.status;
    if (result.certainty == client::Certainty::maybe_applied) {
        return refuse(Exit::maybe_applied, "timed_out",
                      result.why +
                          "; `loyal members` shows whether the request was applied, and it is safe to run the same "
                          "command again");
    }
    if (status == kvstore::Status::denied) {
        return refuse_no_approver(approver.client().cluster().membership().configuration());
    }
    if (status == kvstore::Status::invalid && result.certainty == client::Certainty::done) {
        return refuse_input(
            "the replicas rejected this membership change as invalid; check that this machine's clock is correct");
    }
    if (status == kvstore::Status::no_client) {
        return refuse(Exit::negative, "no_client", "nothing was proposed: " + why_inapplicable(next.actions));
    }
    if (status != kvstore::Status::exists && status != kvstore::Status::mismatch &&
        status != kvstore::Status::not_found) {
        TRY(check_result(result));
    }
    return status;
}

Failure failure_of_change(const config::Cluster& cluster, const client::ChangeRefusal& refusal) {
    using enum client::ChangeRefusal::Cause;
    const std::string& why = refusal.error.message;
    const auto bad_input = [](std::string message) { return refuse_input(std::move(message)).error(); };
    switch (refusal.cause) {
        case unknown_replica: return bad_input(why + "; the replica IDs are " + span_of(numbers_of(cluster)));
        case next_key_of_other_member:
            return bad_input(
                fmt::format("{}; to rotate that key, run: loyal members replace {} FILE", why, refusal.replica));
        case next_key_of_no_member:
            return bad_input(why + "; to add a new replica, use a description from `loyal key new`");
        case not_a_replica:
            return bad_input(why + "; create a replica's description with `loyal key new NAME --host HOST`");
        case former_key: return bad_input(why + "; generate a new one with `loyal key new`");
        case approvals_out_of_range:
            return bad_input(why +
                             "; set it in the same change with `loyal members change --set approvals=N`, or keep the "
                             "current approvers with --keep-approvers");
        case not_governed: return bad_input(why + "; add governed=true");
        case too_few_replicas:
            return {Exit::negative, "too_few", why + "; replace the replica instead, or add another one first"};
        case fewer_faults: return {Exit::negative, "fewer_faults", why + "; use --fewer-faults to accept this"};
        case format_downgrade:
            return bad_input(why + "; copy the keys into a new cluster with `loyal export` and `loyal import`");
        case erase_in_format_2:
            return bad_input(
                "--erase requires state format 3; convert the cluster with `loyal members set state_format=3`");
        case no_permissions_to_keep: return bad_input("--keep-permissions: " + why + "; omit the option");
        case other: break;
    }
    return failure_of(refusal.error);
}

Answer<void> require_shared_records(client::Client& client) {
    // The response brings the client up to date with the current epoch, which determines the state format.
    const client::WriteResult probe = client.write_sync(kvstore::UsageQuery{true});
    if (probe.certainty != client::Certainty::done) {
        TRY(probe.denied ? check_result(probe) : Answer<void>());
        return refuse(Exit::not_applied, "unavailable",
                      "the cluster is not responding, so nothing was changed; `loyal status` shows which replicas are "
                      "reachable");
    }
    if (client.cluster().membership().state_formats().newest() != consensus::StateFormat::tree) {
        return refuse(Exit::negative, "upgrade_needed",
                      "prefix rules and their proposals need state format 3; convert the cluster with `loyal members "
                      "set state_format=3`");
    }
    return {};
}

std::unexpected<Failure> refuse_no_approver(const consensus::Configuration& configuration) {
    return refuse(
        Exit::not_allowed, "not_allowed",
        fmt::format("this key cannot approve membership changes; use --as or --key to select one of the approvers: {}",
                    approver_names(configuration)));
}

std::string why_inapplicable(const consensus::Actions& actions) {
    std::string causes;
    std::set<std::string> added;
    for (const consensus::ClientAction& action : actions.clients) {
        if (!added.contains(action.client)) {
            causes += (causes.empty() ? "" : "; or ") + why_action_fails(action);
        }
        if (action.kind == consensus::ClientAction::Kind::add) {
            added.insert(action.client);
        }
    }
    return causes.empty() ? "the operation does not apply to the current clients" : causes;
}

}  // namespace loyal::cli
