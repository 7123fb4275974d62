#include "cli/console/evidence_view.h"

#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cli/console/untrusted.h"

namespace loyal::cli {
namespace {

constexpr std::size_t proofs_per_culprit_max = 5, statements_max = 4, file_name_digits = 12;

Json statements_json(const proof::Charge& charge) {
    Json list = Json::array();
    for (const proof::ShownStatement& statement : proof::statements_of(charge)) {
        Json fields = Json::array();
        for (const auto& [name, value] : statement.fields) {
            fields.push_back(Json::array({name, display_text(value)}));
        }
        list.push_back({{"title", statement.title}, {"fields", std::move(fields)}});
        if (list.size() == statements_max) {
            break;
        }
    }
    return list;
}

Json proof_json(const HeldEvidence& held, const CommandLines& commands) {
    Json proof = evidence_json(held.charge);
    const std::string file_name = "evidence-" + proof["id"].get<std::string>().substr(0, file_name_digits) + ".json";
    proof["held_by"] = std::set<MemberNumber>(held.holders.begin(), held.holders.end());
    proof["statements"] = statements_json(held.charge);
    proof["file_name"] = file_name;
    proof["file"] = proof::evidence_document(held.charge).dump(2) + "\n";
    proof["verify"] = commands.without_key("evidence verify " + file_name);
    return proof;
}

}  // namespace

Json evidence_view(const CollectedEvidence& found, const CommandLines& commands, bool is_approver) {
    // A replica and its replacement share an ID, so current and former members are listed separately.
    std::map<std::pair<bool, MemberNumber>, std::vector<const HeldEvidence*>> by_culprit;
    for (const HeldEvidence* held : sorted_evidence(found)) {
        by_culprit[{!held->is_member, held->charge.culprit()}].push_back(held);
    }
    Json culprits = Json::array();
    for (const auto& [culprit, all] : by_culprit) {
        Json proofs = Json::array();
        for (std::size_t i = 0; i < std::min(all.size(), proofs_per_culprit_max); ++i) {
            proofs.push_back(proof_json(*all[i], commands));
        }
        culprits.push_back(
            {{"id", culprit.second},
             {"member", !culprit.first},
             {"count", all.size()},
             {"replace", commands.as_approver(fmt::format("members replace {}", culprit.second), is_approver)},
             {"proofs", std::move(proofs)}});
    }
    const EvidenceVerdict verdict = evidence_verdict(found);
    return {{"verdict", verdict.name},
            {"summary", verdict.text},
            {"culprits", std::move(culprits)},
            {"gaps", display_lines(evidence_gaps(found))},
            {"list", commands.as_console("evidence list")}};
}

}  // namespace loyal::cli
