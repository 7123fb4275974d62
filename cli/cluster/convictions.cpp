#include "cli/cluster/convictions.h"

#include <algorithm>
#include <optional>
#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/cluster/cluster_health.h"
#include "cli/terminal/bytes_argument.h"
#include "consensus/any_epoch.h"
#include "crypto/identity.h"

namespace loyal::cli {
namespace {

bool has_element(const Json& list, const Json& element) {
    return std::find(list.begin(), list.end(), element) != list.end();
}

// Returns nullopt unless `proof` verifies and the key that it convicts is still a member's.
std::optional<std::uint16_t> member_convicted_by(const consensus::Membership& members, const Json& proof) {
    if (!proof.is_string()) {
        return std::nullopt;
    }
    const Answer<Bytes> bytes = decode_text(proof.get<std::string>(), TextForm::hex, "proof");
    const auto evidence = consensus::decode_evidence(bytes.value_or(Bytes()));
    if (!evidence) {
        return std::nullopt;
    }
    const auto culprit = consensus::convict(members, crypto::Ed25519Verifier(), *evidence);
    const consensus::Member* member = culprit ? members.roster().member(culprit->key) : nullptr;
    return member != nullptr ? std::optional(member->number) : std::nullopt;
}

}  // namespace

std::vector<std::uint16_t> convicted_members(const config::Cluster& cluster, const Json& rows) {
    const consensus::Membership members = cluster.membership();
    const consensus::Quorum quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    std::set<std::uint16_t> convicted;
    for (const Json& row : rows) {
        const Json& proofs = list_in(row, "conviction_proofs");
        for (std::size_t i = 0; i < std::min(proofs.size(), quorum.n); ++i) {
            if (const auto member = member_convicted_by(members, proofs[i])) {
                convicted.insert(*member);
            }
        }
    }
    for (const config::ReplicaEntry& member : cluster.replicas) {
        // In another epoch the same ID may belong to another key.
        const auto accusers = std::count_if(rows.begin(), rows.end(), [&](const Json& row) {
            return row.contains("epoch") && row["epoch"] == members.epoch().value &&
                   has_element(list_in(row, "convicted"), member.id);
        });
        if (static_cast<std::size_t>(accusers) >= quorum.w) {
            convicted.insert(member.id);
        }
    }
    return {convicted.begin(), convicted.end()};
}

std::string conviction_lines(const Json& document) {
    const Json& convicted = list_in(document, "convicted");
    std::string lines;
    for (const Json& row : document["replicas"]) {
        const Json& claims = list_in(row, "convicted");
        if (!std::all_of(claims.begin(), claims.end(), [&](const Json& id) { return has_element(convicted, id); })) {
            lines += fmt::format(
                "replica {}: claims to hold evidence against a member, which is unconfirmed; `loyal evidence list` "
                "verifies it\n",
                row["id"].dump());
        }
    }
    for (const Json& id : convicted) {
        lines += fmt::format(
            "replica {0} is convicted of misbehaviour: see `loyal evidence list`, then run `loyal members replace "
            "{0}`\n",
            id.dump());
    }
    return lines;
}

bool is_conviction_alarm(const Json& row, std::size_t index) {
    const Json& reasons = list_in(row, "reasons");
    return index < reasons.size() && reasons[index].contains("name") && reasons[index]["name"] == "convicted";
}

}  // namespace loyal::cli
