#include "cli/experiment/evidence_collection.h"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/experiment/operator.h"
#include "crypto/identity.h"

namespace loyal::cli {

using consensus::Evidence;

namespace {

void take_answer(const consensus::Membership& members, MemberNumber replica, const std::string& text,
                 CollectedEvidence& all) {
    EvidenceResponse& reported = all.reported[replica];
    const Json document = parse_untrusted_json(text);
    if (!json_field(document, "evidence").is_array()) {
        reported.failure = Failure{Exit::integrity, "bad_answer", "the response is not a list of evidence"};
        return;
    }
    reported.held = json_unsigned(document, "held").value_or(0);
    reported.omitted = json_unsigned(document, "omitted").value_or(0);
    if (json_field(document, "unreadable") == true) {
        reported.failure = Failure{Exit::integrity, "corrupted", "it cannot read the evidence in its consensus log"};
    }
    for (const Json& each : document["evidence"]) {
        const Result<Evidence> evidence = proof::evidence_of_json(each);
        if (!evidence) {
            reported.unproven.push_back(evidence.error().message);
            continue;
        }
        const auto culprit = consensus::convict(members, crypto::Ed25519Verifier(), *evidence);
        if (!culprit) {
            reported.unproven.push_back(culprit.error().message);
            continue;
        }
        HeldEvidence& held = all.proofs[consensus::evidence_id(*evidence).hex()];
        held.charge = {*evidence, members.in(culprit->epoch)};
        held.is_member = members.configuration().member(culprit->key) != nullptr;
        if (!std::ranges::contains(held.holders, replica)) {
            held.holders.push_back(replica);
        }
    }
}

// Queries all replicas concurrently.
Answer<CollectedEvidence> collect(client::Client& client, const config::Cluster& cluster,
                                  std::optional<std::chrono::milliseconds> wait) {
    const consensus::Membership members = cluster.membership();
    CollectedEvidence all;
    all.epoch = members.epoch();
    all.model = members.fault_model;
    all.quorum = members.quorum();
    std::vector<Failure> denials, errors;
    for (const auto& [replica, answer] : query_replicas(client, cluster, "evidence", wait)) {
        if (answer) {
            take_answer(members, replica, *answer, all);
        } else {
            const Failure& failure = all.reported[replica].failure.emplace(failure_of(answer.error()));
            (failure.exit == Exit::not_allowed ? denials : errors).push_back(failure);
        }
    }
    // Fewer denials could all come from Byzantine replicas.
    if (denials.size() >= all.quorum.w && all.proofs.empty()) {
        return std::unexpected<Failure>(denials.back());
    }
    if (denials.size() + errors.size() == cluster.replicas.size()) {
        return std::unexpected<Failure>(errors.back());
    }
    return all;
}

}  // namespace

Answer<CollectedEvidence> collect_evidence(client::Client& client, std::optional<std::chrono::milliseconds> wait) {
    while (true) {
        const config::Cluster cluster = client.cluster();
        Answer<CollectedEvidence> found = collect(client, cluster, wait);
        if (client.cluster().membership().epoch() == cluster.membership().epoch()) {
            return found;
        }
    }
}

EvidenceVerdict evidence_verdict(const CollectedEvidence& found) {
    const consensus::Quorum& quorum = found.quorum;
    if (!found.proofs.empty()) {
        return {"found", ""};
    }
    if (found.model == consensus::FaultModel::crash) {
        return {"impossible", "no evidence can exist in a crash fault model, because replicas do not sign their votes"};
    }
    const auto holds_none = [](const auto& each) {
        const EvidenceResponse& response = each.second;
        return !response.failure && response.held == 0 && response.omitted == 0 && response.unproven.empty();
    };
    const auto count = static_cast<std::size_t>(std::ranges::count_if(found.reported, holds_none));
    if (count < quorum.q) {
        return {"unknown", fmt::format("unknown whether evidence exists: only {} of {} replicas reported none, and an "
                                       "all-clear needs {}",
                                       count, quorum.n, quorum.q)};
    }
    return {"none", count == quorum.n ? "no evidence against any replica"
                                      : fmt::format("no evidence on {} of {} replicas", count, quorum.n)};
}

std::vector<std::string> evidence_gaps(const CollectedEvidence& found) {
    std::vector<std::string> gaps;
    for (const auto& [replica, reported] : found.reported) {
        if (reported.failure) {
            gaps.push_back(
                fmt::format("could not get evidence from replica {}: {}", replica, reported.failure->message));
        }
        if (!reported.unproven.empty()) {
            gaps.push_back(fmt::format("replica {} returned {} invalid proof(s), which are not shown; first error: {}",
                                       replica, reported.unproven.size(), reported.unproven.front()));
        }
        if (reported.omitted > 0) {
            gaps.push_back(fmt::format("replica {} claims to hold {} more proof(s) than fit in one response", replica,
                                       reported.omitted));
        }
    }
    return gaps;
}

std::vector<const HeldEvidence*> sorted_evidence(const CollectedEvidence& found) {
    std::vector<const HeldEvidence*> all;
    for (const auto& [id, held] : found.proofs) {
        all.push_back(&held);
    }
    const auto rank = [](const HeldEvidence* held) {
        const auto subject = consensus::subject_of(held->charge.evidence);
        return std::tuple(held->charge.culprit(), subject ? subject->view : consensus::View(),
                          held->charge.evidence.kind, subject ? subject->height : consensus::Height());
    };
    std::ranges::stable_sort(all, [&](const HeldEvidence* a, const HeldEvidence* b) { return rank(a) < rank(b); });
    return all;
}

Json evidence_json(const proof::Charge& charge) {
    const Evidence& evidence = charge.evidence;
    const auto subject = consensus::subject_of(evidence);
    return Json{{"id", consensus::evidence_id(evidence).hex()},
                {"kind", consensus::name_of(evidence.kind)},
                {"culprit", charge.culprit()},
                {"epoch", charge.members.epoch().value},
                {"key", crypto::to_base64(charge.members.replicas.at(evidence.culprit.value).bytes)},
                {"view", subject ? Json(subject->view.value) : Json()},
                {"height", subject && subject->height.value != 0 ? Json(subject->height.value) : Json()},
                {"sequence", subject && subject->height.value != 0 ? Json(subject->height.value) : Json()},
                {"explanation", consensus::explanation_of(evidence.kind)}};
}

}  // namespace loyal::cli
