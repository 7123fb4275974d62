#include "cli/members/approver_client.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>

#include <fmt/format.h>
#include <boost/asio/io_context.hpp>

#include "cli/members/change_text.h"
#include "client/client_signer.h"
#include "config/epochs.h"
#include "crypto/identity.h"

namespace loyal::cli {
namespace {

constexpr std::uint64_t member_status_ms = 2'000, members_query_brief_ms = 3'000;
// Maximum timeout of a single request. --timeout applies to a whole membership change, which may take days.
constexpr std::uint64_t members_step_ms = 15'000;

// Asks `replicas` in parallel for epoch-change certificates, and passes each response to `take` until it returns true.
void fetch_epochs_from(const std::vector<config::ReplicaEntry>& replicas, const config::Cluster& cluster,
                       const config::AddressOverrides& overrides,
                       const std::function<bool(const net::EpochAnswer&)>& take) {
    boost::asio::io_context loop;
    std::vector<net::EpochFetcher> fetchers(replicas.size());
    for (std::size_t i = 0; i < replicas.size(); ++i) {
        const config::HostPort where = overrides.client_address(replicas[i]);
        fetchers[i].fetch(loop, where.host, where.port, {cluster.cluster_id, cluster.membership().epoch()},
                          member_status_ms, [&](const Result<net::EpochAnswer>& answer) {
                              if (answer && take(*answer)) {
                                  loop.stop();
                              }
                          });
    }
    loop.run();
}

health::Faults faulty_members(const config::Cluster& cluster, const std::vector<client::ReplicaStatus>& answers) {
    health::ReportedStatuses statuses = health::parse_statuses(answers);
    // The epoch may have changed since the responses.
    std::erase_if(statuses, [&](const auto& status) { return cluster.replica(status.id) == nullptr; });
    health::ClusterHealth found = health::cluster_health(cluster.membership(), crypto::Ed25519Verifier(), statuses);
    for (const MemberNumber id : found.unreachable) {
        if (!found.taking_part.contains(id)) {
            found.faulty.try_emplace(id, health::FaultKind::missing);
        }
    }
    return found.faulty;
}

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

const consensus::Proposal* MembersSnapshot::proposal(const consensus::Configuration& next) const {
    const auto found =
        std::find_if(proposals.begin(), proposals.end(), [&](const auto& each) { return each.roster == next; });
    return found == proposals.end() ? nullptr : &*found;
}

Answer<ApproverClient> ApproverClient::open(const Globals& globals) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const std::filesystem::path key = key_path_of(globals, cluster, "admin");
    client::ClientOptions options = TRY(client_options_of(cluster, key));
    options.timeout_ms = std::min(globals.timeout_or(members_step_ms), members_step_ms);
    auto signer = options.identity;
    auto opened = TRY(client::Client::open(options).map_error(failure_of));
    return ApproverClient(std::move(options), std::move(signer), std::move(opened));
}

MembersSnapshot ApproverClient::query_members() {
    MembersSnapshot snapshot;
    const std::vector<client::ReplicaStatus> answers = client_->poll_status_sync(member_status_ms);
    for (const client::ReplicaStatus& answer : answers) {
        snapshot.members.push_back(member_status_of(answer));
    }
    snapshot.cluster = client_->cluster();
    snapshot.faulty = faulty_members(snapshot.cluster, answers);
    snapshot.configuration = configuration_in_force(snapshot.cluster, snapshot.members);
    snapshot.timers = timers_in_force(snapshot.cluster, snapshot.members);
    return snapshot;
}

Answer<void> ApproverClient::query_proposals(MembersSnapshot& snapshot, QueryTimeout timeout) {
    consensus::Governance governance;
    const client::CallOptions call{
        timeout == QueryTimeout::brief ? members_query_brief_ms + 2 * client_->connections().round_trip_ms : 0};
    // Proposals expire, and a new epoch's approvers gain their permissions, only when a block executes. If the first
    // read looks stale, repeat it as an ordered read, which produces a block.
    for (const bool in_order : {false, true}) {
        const client::ReadResult read = in_order ? client_->read_in_order_sync(kvstore::MembersQuery{}, call)
                                                 : client_->read_sync(kvstore::MembersQuery{}, call);
        TRY(check_result(read));
        auto decoded = consensus::decode_governance(read.result);
        if (!decoded) {
            return refuse_malformed_answer();
        }
        governance = std::move(*decoded);
        if (governance.epoch() >= client_->cluster().membership().epoch() &&
            std::none_of(governance.proposals.begin(), governance.proposals.end(),
                         [](const auto& each) { return each.roster.expires < hlc_in(0); })) {
            break;
        }
    }
    if (client_->cluster().membership().epoch() != snapshot.configuration.epoch) {
        snapshot = query_members();
    }
    if (governance.epoch() ==
        snapshot.configuration.epoch) {  // the state stays in an epoch until the next epoch's first block
        snapshot.proposals = std::move(governance.proposals);
        snapshot.decided = governance.decision.has_value();
    }
    return {};
}

Answer<MembersSnapshot> ApproverClient::query(QueryTimeout timeout) {
    MembersSnapshot snapshot = query_members();
    TRY(query_proposals(snapshot, timeout));
    return snapshot;
}

Answer<kvstore::Status> ApproverClient::propose(const consensus::Configuration& next) {
    return take_step(kvstore::MembersStep::Kind::propose, next);
}

Answer<kvstore::Status> ApproverClient::approve(const consensus::Configuration& next) {
    return take_step(kvstore::MembersStep::Kind::approve, next);
}

Answer<kvstore::Status> ApproverClient::withdraw(const consensus::Configuration& next) {
    return take_step(kvstore::MembersStep::Kind::withdraw, next);
}

Answer<kvstore::Status> ApproverClient::take_step(kvstore::MembersStep::Kind kind,
                                                  const consensus::Configuration& next) {
    kvstore::MembersStep step;
    step.kind = kind;
    if (kind == kvstore::MembersStep::Kind::propose) {
        step.roster = consensus::encode_configuration(next);
    } else {
        step.change = next.id();
    }
    if (kind != kvstore::MembersStep::Kind::withdraw) {
        const Bytes approval = consensus::approval_bytes(options_.cluster.cluster_id, next.id());
        step.approval =
            TRY(client::ClientSigner(signer_, options_.timeout_ms).try_sign(approval).map_error(failure_of));
    }
    const client::WriteResult result = client_->write_sync(step);
    const kvstore::Status status = result.outcome.status;
    if (result.certainty == client::Certainty::maybe_applied) {
        return refuse(Exit::maybe_applied, "timed_out",
                      result.why +
                          "; `loyal members` shows whether the request was applied, and it is safe to run the same "
                          "command again");
    }
    if (status == kvstore::Status::denied) {
        return refuse_no_approver(client_->cluster().membership().configuration());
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

MemberStatus ApproverClient::query_status_at(const config::ReplicaEntry& entry) const {
    client::ClientOptions options = options_;
    options.cluster = options_.cluster.founded();
    options.cluster.directory.clear();  // prevents caching of anything this replica sends
    options.cluster.replicas = {entry};
    const auto single = client::Client::open(std::move(options));
    return single ? member_status_of((*single)->poll_status_sync(member_status_ms).front()) : MemberStatus();
}

config::AddressOverrides ApproverClient::overrides() const {
    // Client::open has already rejected malformed overrides.
    return config::AddressOverrides::parse(options_.connect_to).value_or(config::AddressOverrides());
}

Result<net::EpochAnswer> ApproverClient::probe(const config::HostPort& where) const {
    const config::Cluster cluster = client_->cluster();
    Result<net::EpochAnswer> result;
    boost::asio::io_context loop;
    net::EpochFetcher fetcher;
    fetcher.fetch(loop, where.host, where.port, {cluster.cluster_id, cluster.membership().epoch()}, member_status_ms,
                  [&result](const Result<net::EpochAnswer>& answer) { result = answer; });
    loop.run();
    return result;
}

void ApproverClient::trust_change(const consensus::Configuration& next) {
    const config::Cluster known = client_->cluster();
    std::vector<config::ReplicaEntry> members;
    for (const consensus::Member& member : next.members) {
        members.push_back(config::entry_of(known, member));
    }
    fetch_epochs_from(members, known, overrides(), [&](const net::EpochAnswer& answer) {
        const auto later = config::with_epoch_certificates(known, answer.epoch_certificates, {.roster = next.id()});
        if (!later || later->membership().epoch() < next.epoch) {
            return false;
        }
        client_->close();
        options_.cluster = *later;
        if (auto opened = client::Client::open(options_)) {
            client_ = std::move(*opened);
        }
        return true;
    });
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

tl::unexpected<Failure> refuse_no_approver(const consensus::Configuration& configuration) {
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

consensus::Hlc hlc_in(std::uint64_t ms) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return {static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count()) + ms, 0};
}

}  // namespace loyal::cli
