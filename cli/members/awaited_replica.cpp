#include "cli/members/awaited_replica.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/data/transfer_progress.h"
#include "config/epochs.h"

namespace loyal::cli {
namespace {

std::optional<AwaitedReplica> awaited_member(const MembersSnapshot& snapshot, MemberNumber id) {
    const auto status = std::ranges::find(snapshot.members, id, &MemberStatus::number);
    if (status == snapshot.members.end() || !status->reachable) {
        return AwaitedReplica{"unreachable", "is unreachable"};
    }
    if (!status->problem.empty()) {
        return AwaitedReplica{"address", "is not ready: " + status->problem};
    }
    if (snapshot.faulty.contains(id)) {
        return AwaitedReplica{"faulty", "is faulty; `loyal status` shows the cause and the remedy"};
    }
    return std::nullopt;
}

AwaitedReplica awaited_new_key(const ApproverClient& approver, const MembersSnapshot& snapshot,
                               const consensus::Member& member) {
    const config::ReplicaEntry entry = config::entry_of(snapshot.cluster, member);
    const Result<net::EpochAnswer> answer = approver.probe(approver.overrides().client_address(entry));
    if (const auto problem = client_port_problem(approver, snapshot, member, answer)) {
        return *problem;
    }
    if (answer->key != member.key && snapshot.configuration.member(member.number)->name != member.name) {
        return {"wrong_replica",
                "has the address of the replica that it replaces, which still responds there; stop that replica, and "
                "start the new one"};
    }
    if (answer->key != member.key) {
        return awaited_member(snapshot, member.id())
            .value_or(AwaitedReplica{
                "old_key",
                "has not responded with its new key yet; `loyal key next` writes the new key next to the old one"});
    }
    if (answer->epoch < snapshot.configuration.epoch) {
        return {"old_epoch",
                "does not know the current members; restart it with a cluster file from `loyal members export`"};
    }
    return awaited_learner(approver.query_status_at(entry));
}

}  // namespace

std::optional<AwaitedReplica> client_port_problem(const ApproverClient& approver, const MembersSnapshot& snapshot,
                                                  const consensus::Member& member,
                                                  const Result<net::EpochAnswer>& answer) {
    const config::ReplicaEntry entry = config::entry_of(snapshot.cluster, member);
    const config::HostPort advertised{entry.advertise, entry.client_port};
    const config::HostPort actual = approver.overrides().client_address(entry);
    const std::string where =
        advertised.text() + ", its client port" + (actual == advertised ? "" : ", through " + actual.text());
    if (!answer) {
        return AwaitedReplica{
            "client_port",
            fmt::format("is unreachable at {} ({}); check that `loyald{}` runs there with this cluster's file, and "
                        "that the port is open to clients",
                        where, answer.error().message,
                        snapshot.configuration.member(member.key) == nullptr ? " --join" : "")};
    }
    const consensus::Member* before = snapshot.configuration.member(member.number);
    if (answer->key != member.key && (before == nullptr || answer->key != before->key)) {
        return AwaitedReplica{
            "wrong_replica",
            fmt::format("is not at {}: a different replica responds there; correct the address or the port forwarding",
                        where)};
    }
    return std::nullopt;
}

AwaitedReplica awaited_learner(const MemberStatus& status) {
    if (!status.reachable) {
        return {"no_status",
                fmt::format("{}; `event=learner` in its log has the reason why it is not ready",
                            status.denied ? "does not know this client's key yet" : "did not send its status in time")};
    }
    if (status.learner == nullptr) {
        return {"other_release",
                "reports no reason that this release knows; install the same release on its machine and on this one"};
    }
    std::string why(status.learner->cause);
    why += status.learner_detail.empty() ? "" : " (" + status.learner_detail + ")";
    if (status.learner == &describe(config::LearnerReason::copying) ||
        status.learner == &describe(config::LearnerReason::replaying)) {
        why += fmt::format(", {} received", bytes_text(static_cast<double>(status.bytes.value_or(0))));
        why += status.bytes_left ? fmt::format(", about {} left", bytes_text(static_cast<double>(*status.bytes_left)))
                                 : "";
    }
    why += status.learner->remedy.empty() ? "" : fmt::format("; {}", status.learner->remedy);
    return {std::string(status.learner->name), why, status.bytes, status.bytes_left};
}

std::optional<AwaitedReplica> why_not_ready(const ApproverClient& approver, const MembersSnapshot& snapshot,
                                            const consensus::Member& member) {
    if (snapshot.configuration.member(member.key) != nullptr) {
        return awaited_member(snapshot, member.id());
    }
    AwaitedReplica learner = awaited_new_key(approver, snapshot, member);
    learner.why.insert(0, "(new) ");
    return learner;
}

}  // namespace loyal::cli
