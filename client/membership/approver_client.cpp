#include "client/membership/approver_client.h"

#include <algorithm>
#include <functional>

#include <boost/asio/io_context.hpp>

#include "client/client_signer.h"
#include "client/membership/change_request.h"
#include "client/membership/direct_status.h"
#include "client/proposals/proposal_records.h"
#include "config/epochs.h"
#include "crypto/identity.h"

namespace loyal::client {
namespace {

constexpr std::uint64_t member_status_ms = 2'000, members_query_brief_ms = 3'000;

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

health::Faults faulty_members(const config::Cluster& cluster, const std::vector<ReplicaStatus>& answers) {
    health::ReportedStatuses statuses = health::parse_statuses(answers);
    // The epoch may have changed since the responses.
    std::erase_if(statuses, [&](const auto& status) { return cluster.replica(status.id) == nullptr; });
    health::ClusterHealth found = health::cluster_health(cluster.membership(), crypto::Ed25519Verifier(), statuses);
    for (const consensus::MemberNumber id : found.unreachable) {
        if (!found.taking_part.contains(id)) {
            found.faulty.try_emplace(id, health::FaultKind::missing);
        }
    }
    return found.faulty;
}

}  // namespace

const consensus::Proposal* MembersSnapshot::proposal(const consensus::Configuration& next) const {
    const auto found = std::ranges::find_if(proposals, [&](const auto& each) { return each.roster == next; });
    return found == proposals.end() ? nullptr : &*found;
}

const consensus::Proposal* MembersSnapshot::same_change(const consensus::Configuration& next) const {
    const auto found =
        std::ranges::find_if(proposals, [&](const auto& each) { return is_same_change(each.roster, next); });
    return found == proposals.end() ? nullptr : &*found;
}

std::optional<consensus::Epoch> MembersSnapshot::epoch_made_by(const std::string& id) const {
    const consensus::Membership membership = cluster.membership();
    for (const auto& epoch_certificate : membership.handovers) {
        if (!id.empty() && epoch_certificate->decision.roster.id().hex().starts_with(id)) {
            return epoch_certificate->decision.roster.epoch;
        }
    }
    return std::nullopt;
}

bool has_approved(const consensus::Proposal& proposal, const crypto::PublicKey& key) {
    return std::ranges::contains(proposal.approvals, key, &consensus::Approval::key);
}

Result<ApproverClient> ApproverClient::open(ClientOptions options) {
    auto opened = TRY(Client::open(options));
    return ApproverClient(std::move(options), std::move(opened));
}

MembersSnapshot ApproverClient::query_members() {
    MembersSnapshot snapshot;
    const std::vector<ReplicaStatus> answers = client_->poll_status_sync(member_status_ms);
    for (const ReplicaStatus& answer : answers) {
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
    const CallOptions call{
        timeout == QueryTimeout::brief ? members_query_brief_ms + 2 * client_->connections().round_trip_ms : 0};
    // Proposals expire, and a new epoch's approvers gain their permissions, only when a block executes. If the first
    // read looks stale, repeat it as an ordered read, which produces a block.
    for (const bool in_order : {false, true}) {
        const ReadResult read = in_order ? client_->read_in_order_sync(kvstore::MembersQuery{}, call)
                                         : client_->read_sync(kvstore::MembersQuery{}, call);
        TRY(answer_to(read));
        auto decoded = consensus::decode_governance(read.result);
        if (!decoded) {
            return std::unexpected(Failure{.verdict = Verdict::maybe_applied,
                                           .why = "a quorum of replicas returned the same malformed response",
                                           .integrity = true});
        }
        governance = std::move(*decoded);
        if (governance.epoch() >= client_->cluster().membership().epoch() &&
            std::ranges::none_of(governance.proposals,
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

Result<WriteResult> ApproverClient::send_step(kvstore::MembersStep::Kind kind, const consensus::Configuration& next) {
    kvstore::MembersStep step;
    step.kind = kind;
    if (kind == kvstore::MembersStep::Kind::propose) {
        step.roster = consensus::encode_configuration(next);
    } else {
        step.change = next.id();
    }
    if (kind != kvstore::MembersStep::Kind::withdraw) {
        const Bytes approval = consensus::approval_bytes(options_.cluster.cluster_id, next.id());
        step.approval = TRY(ClientSigner(options_.identity, options_.timeout_ms).try_sign(approval));
    }
    return client_->write_sync(step);
}

MemberStatus ApproverClient::query_status_at(const config::ReplicaEntry& entry) const {
    const ClientSigner signer(options_.identity, options_.timeout_ms);
    const crypto::Ed25519Verifier verifier;
    ReplicaLinkOptions replica;
    replica.key = entry.public_key;
    replica.address = overrides().client_address(entry);
    replica.link = {options_.cluster.cluster_id, options_.cluster.epoch, crypto::LinkRole::client, &signer, &verifier};
    replica.connect_timeout_ms = options_.connect_timeout_ms;
    ReplicaStatus answer = query_status_directly(std::move(replica), std::chrono::milliseconds(member_status_ms));
    answer.replica = consensus::ReplicaId(entry.id);
    return member_status_of(answer);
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
        if (auto opened = Client::open(options_)) {
            client_ = std::move(*opened);
        }
        return true;
    });
}

consensus::Hlc hlc_in(std::uint64_t ms) {
    return {local_time_ms() + ms, 0};
}

}  // namespace loyal::client
