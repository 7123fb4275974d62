#include "replica/evidence_store.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/limits.h"
#include "crypto/identity.h"

namespace loyal::replica {
namespace {

using Json = nlohmann::ordered_json;
using consensus::Evidence;

// Space reserved for the JSON fields that surround the proofs.
constexpr std::size_t text_margin_bytes = 4096;

Json json_of(const Evidence& proof, const consensus::Culprit& culprit) {
    const auto subject = consensus::subject_of(proof);
    return Json{{"id", consensus::evidence_id(proof).hex()},
                {"kind", consensus::name_of(proof.kind)},
                {"culprit", culprit.number},
                {"epoch", culprit.epoch.value},
                {"place", proof.culprit.value},
                {"view", subject ? Json(subject->view.value) : Json()},
                {"height", subject && subject->height.value != 0 ? Json(subject->height.value) : Json()},
                {"first", to_hex(proof.first)},
                {"second", to_hex(proof.second)},
                {"path", to_hex(proof.path)}};
}

}  // namespace

void EvidenceStore::keep(Evidence proof, const consensus::Culprit& culprit) {
    if (membership_.index_of(culprit.key).value < membership_.replicas.size()) {
        ++accusations_by_[{culprit.number, consensus::name_of(proof.kind)}];
        convicted_.insert(culprit.number);
        // E5 contains a block's body, that is, clients' keys and values.
        if (proof.kind != consensus::EvidenceKind::bad_proposal) {
            public_proofs_.try_emplace(culprit.number, consensus::encode_evidence(proof));
        }
    }
    proofs_.push_back(std::move(proof));
    culprits_.push_back(culprit);
}

// A proof that does not verify is from an epoch whose certificate this replica has lost. It is read again once that
// certificate has been fetched.
void EvidenceStore::replace(std::vector<Evidence> proofs) {
    is_unreadable_ = false;
    proofs_.clear();
    culprits_.clear();
    accusations_by_.clear();
    convicted_.clear();
    public_proofs_.clear();
    for (Evidence& proof : proofs) {
        if (const auto culprit = consensus::convict(membership_, crypto::Ed25519Verifier(), proof)) {
            keep(std::move(proof), *culprit);
        }
    }
    if (!proofs_.empty()) {
        spdlog::info("event=evidence_recovered proofs={}", proofs_.size());
    }
}

void EvidenceStore::add(const Evidence& proof) {
    const auto subject = consensus::subject_of(proof);
    ++accusations_;
    const consensus::MemberNumber number = membership_.id_of(proof.culprit);
    keep(proof, {membership_.epoch(), number, membership_.replicas.at(proof.culprit.value)});
    spdlog::warn("event=accuse culprit={} evidence={} view={} height={} id={} why=\"{}\"", number,
                 consensus::name_of(proof.kind), subject ? subject->view.value : 0, subject ? subject->height.value : 0,
                 consensus::evidence_id(proof).hex(), consensus::explanation_of(proof.kind));
}

std::vector<Evidence> EvidenceStore::proofs_by_index() const {
    std::vector<Evidence> found;
    for (std::size_t i = 0; i < proofs_.size(); ++i) {
        if (membership_.index_of(culprits_[i].key) == proofs_[i].culprit) {
            found.push_back(proofs_[i]);
        }
    }
    return found;
}

// Lists one proof per culprit and kind first, then the rest, oldest first, until the response reaches its size limit.
std::string EvidenceStore::json(consensus::MemberNumber own_number) const {
    std::vector<std::size_t> order, rest;
    std::set<std::pair<crypto::PublicKey, consensus::EvidenceKind>> seen;
    for (std::size_t i = 0; i < proofs_.size(); ++i) {
        (seen.emplace(culprits_[i].key, proofs_[i].kind).second ? order : rest).push_back(i);
    }
    order.insert(order.end(), rest.begin(), rest.end());
    Json list = Json::array();
    std::size_t bytes = text_margin_bytes;
    for (const std::size_t i : order) {
        Json each = json_of(proofs_[i], culprits_[i]);
        bytes += each.dump().size() + 1;
        if (bytes > limits::control_text_bytes_max) {
            break;
        }
        list.push_back(std::move(each));
    }
    const std::size_t omitted = order.size() - list.size();
    return Json{{"replica", own_number},        {"cluster_id", membership_.context.cluster_id.hex()},
                {"held", proofs_.size()},       {"omitted", omitted},
                {"unreadable", is_unreadable_}, {"evidence", std::move(list)}}
        .dump();
}

}  // namespace loyal::replica
