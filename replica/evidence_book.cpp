#include "replica/evidence_book.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/limits.h"
#include "consensus/culprit.h"
#include "crypto/identity.h"

namespace loyal::replica {
namespace {

using Json = nlohmann::ordered_json;
using consensus::Evidence;

// Room for what is around the proofs.
constexpr std::size_t text_margin_bytes = 4096;

Json json_of(const Evidence& proof) {
    const auto subject = consensus::subject_of(proof);
    return Json{{"id", consensus::evidence_id(proof).hex()},
                {"kind", consensus::name_of(proof.kind)},
                {"culprit", proof.culprit.value},
                {"view", subject ? Json(subject->view.value) : Json()},
                {"height", subject && subject->height.value != 0 ? Json(subject->height.value) : Json()},
                {"first", to_hex(proof.first)},
                {"second", to_hex(proof.second)},
                {"path", to_hex(proof.path)}};
}

}  // namespace

std::uint16_t EvidenceBook::count(const Evidence& proof) {
    const auto culprit = consensus::convict(membership_, crypto::Ed25519Verifier(), proof);
    const std::uint16_t number = culprit ? culprit->number : proof.culprit.value;
    ++accusations_by_[{number, consensus::name_of(proof.kind)}];
    if (culprit && membership_.roster().member(culprit->key) != nullptr) {
        convicted_.insert(number);
    }
    return number;
}

void EvidenceBook::recovered(std::vector<Evidence> proofs) {
    proofs_ = std::move(proofs);
    for (const Evidence& proof : proofs_) {
        count(proof);
    }
    if (!proofs_.empty()) {
        spdlog::info("event=evidence_recovered proofs={}", proofs_.size());
    }
}

void EvidenceBook::add(const Evidence& proof) {
    const auto subject = consensus::subject_of(proof);
    ++accusations_;
    const std::uint16_t culprit = count(proof);
    proofs_.push_back(proof);
    spdlog::warn("event=accuse culprit={} evidence={} view={} height={} id={} why=\"{}\"", culprit,
                 consensus::name_of(proof.kind), subject ? subject->view.value : 0, subject ? subject->height.value : 0,
                 consensus::evidence_id(proof).hex(), consensus::explanation_of(proof.kind));
}

std::vector<Evidence> EvidenceBook::proofs_by_place() const {
    std::vector<Evidence> found = proofs_;
    std::erase_if(found, [this](const Evidence& proof) {
        const auto culprit = consensus::convict(membership_, crypto::Ed25519Verifier(), proof);
        return culprit && membership_.place_of(culprit->key) != proof.culprit;
    });
    return found;
}

// One of every culprit and kind first, then the rest, oldest first, as far as one answer goes.
std::string EvidenceBook::json(consensus::ReplicaId self, const consensus::ClusterContext& context) const {
    std::vector<const Evidence*> order;
    std::set<std::pair<consensus::ReplicaId, consensus::EvidenceKind>> seen;
    for (const Evidence& proof : proofs_) {
        if (seen.emplace(proof.culprit, proof.kind).second) {
            order.push_back(&proof);
        }
    }
    for (const Evidence& proof : proofs_) {
        if (std::find(order.begin(), order.end(), &proof) == order.end()) {
            order.push_back(&proof);
        }
    }
    Json list = Json::array();
    std::size_t bytes = text_margin_bytes;
    for (const Evidence* proof : order) {
        Json each = json_of(*proof);
        bytes += each.dump().size() + 1;
        if (bytes > limits::control_text_bytes_max) {
            break;
        }
        list.push_back(std::move(each));
    }
    const std::size_t omitted = order.size() - list.size();
    return Json{{"replica", self.value},
                {"cluster_id", context.cluster_id.hex()},
                {"held", proofs_.size()},
                {"omitted", omitted},
                {"evidence", std::move(list)}}
        .dump();
}

}  // namespace loyal::replica
