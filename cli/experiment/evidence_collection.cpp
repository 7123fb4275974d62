#include "cli/experiment/evidence_collection.h"

#include <algorithm>
#include <future>
#include <memory>

#include <nlohmann/json.hpp>

#include "base/nesting.h"
#include "crypto/identity.h"

namespace loyal::cli {

using consensus::Evidence;

namespace {

void take_answer(const consensus::Membership& members, MemberNumber replica, const std::string& text,
                 CollectedEvidence& all) {
    EvidenceResponse& reported = all.reported[replica];
    const Json document = Json::parse(bounded_json(text), nullptr, false);
    if (document.is_discarded() || !document.is_object() || !document.contains("evidence") ||
        !document["evidence"].is_array()) {
        reported.failure = Failure{Exit::integrity, "bad_answer", "the response is not a list of evidence"};
        return;
    }
    const auto number = [&](const char* name) {
        return document.contains(name) && document[name].is_number_unsigned() ? document[name].get<std::uint64_t>()
                                                                              : std::uint64_t{0};
    };
    reported.held = number("held");
    reported.omitted = number("omitted");
    for (const Json& each : document["evidence"]) {
        const Answer<Evidence> evidence = evidence_of_json(each);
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
        held.holders.push_back(replica);
    }
}

// Queries all replicas concurrently. Fails only if none of them responds.
Answer<CollectedEvidence> collect(client::Client& client, const config::Cluster& cluster) {
    const consensus::Membership members = cluster.membership();
    const std::size_t n = cluster.replicas.size();
    std::vector<std::future<Result<std::string>>> answers;
    for (std::size_t i = 0; i < n; ++i) {
        auto promise = std::make_shared<std::promise<Result<std::string>>>();
        answers.push_back(promise->get_future());
        client.control(consensus::ReplicaId(cluster.replicas[i].id), "evidence",
                       [promise](const Result<std::string>& answer) { promise->set_value(answer); });
    }
    CollectedEvidence all;
    all.epoch = members.epoch();
    std::optional<Failure> last;
    std::size_t failed = 0;
    for (std::size_t i = 0; i < n; ++i) {
        const MemberNumber replica = cluster.replicas[i].number();
        const Result<std::string> answer = answers[i].get();
        if (answer) {
            take_answer(members, replica, *answer, all);
        } else {
            last = all.reported[replica].failure = failure_of(answer.error());
            ++failed;
        }
    }
    if (failed == n) {
        return tl::unexpected<Failure>(*last);
    }
    return all;
}

}  // namespace

Answer<CollectedEvidence> collect_evidence(client::Client& client) {
    while (true) {
        const config::Cluster cluster = client.cluster();
        Answer<CollectedEvidence> found = collect(client, cluster);
        if (client.cluster().membership().epoch() == cluster.membership().epoch()) {
            return found;
        }
    }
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
    std::stable_sort(all.begin(), all.end(),
                     [&](const HeldEvidence* a, const HeldEvidence* b) { return rank(a) < rank(b); });
    return all;
}

Json evidence_json(const Charge& charge) {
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
