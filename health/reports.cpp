#include "health/reports.h"

#include <algorithm>
#include <iterator>

#include <boost/algorithm/hex.hpp>

#include "base/untrusted_json.h"
#include "consensus/any_epoch.h"

namespace loyal::health {

Json row_of(std::uint16_t id, bool reachable, const std::string& response, const std::string& why) {
    const Json said = reachable ? parse_untrusted_json(response) : Json::object();
    Json row = {{"id", id}, {"reachable", reachable && said.is_object()}};
    for (const char* field : {"role", "view", "executed", "stable_checkpoint", "lag", "clock", "suspicion", "fault",
                              "uptime_s", "db_bytes", "state_digest", "alarms"}) {
        row[field] = json_field(said, field);
    }
    if (row["alarms"].is_null()) {
        row["alarms"] = Json::array();
    }
    if (row["reachable"] == false) {
        row["why"] = reachable ? "its status response is not a JSON object" : why;
        return row;
    }
    for (const auto& [name, value] : said.items()) {
        if (!row.contains(name)) {
            row[name] = value;
        }
    }
    return row;
}

std::uint16_t id_of(const Json& row) {
    return row["id"].get<std::uint16_t>();
}

const Json& list_in(const Json& row, const char* field) {
    static const Json none = Json::array();
    return row.contains(field) && row[field].is_array() ? row[field] : none;
}

bool lists(const Json& row, const char* field, std::uint16_t id) {
    const Json& list = list_in(row, field);
    return std::find(list.begin(), list.end(), Json(id)) != list.end();
}

Bytes bytes_in(const Json& hex) {
    const std::string text = hex.is_string() ? hex.get<std::string>() : "";
    Bytes bytes;
    if (text.size() % 2 == 0 && text.find_first_not_of("0123456789abcdef") == std::string::npos) {
        boost::algorithm::unhex(text, std::back_inserter(bytes));
    }
    return bytes;
}

ReplicaIds convicted_members(const consensus::Membership& members, const crypto::SignatureVerifier& signatures,
                             const Json& rows) {
    const consensus::Quorum quorum = members.quorum();
    ReplicaIds convicted;
    for (const Json& row : rows) {
        const Json& proofs = list_in(row, "conviction_proofs");
        for (std::size_t i = 0; i < std::min(proofs.size(), quorum.n); ++i) {
            const auto culprit = consensus::decode_evidence(bytes_in(proofs[i])).and_then([&](const auto& evidence) {
                return consensus::convict(members, signatures, evidence);
            });
            if (const consensus::Member* member = culprit ? members.roster().member(culprit->key) : nullptr) {
                convicted.insert(member->number);
            }
        }
        // In another epoch the same ID may belong to another key.
        const auto accusers = std::count_if(rows.begin(), rows.end(), [&](const Json& accuser) {
            return json_field(accuser, "epoch") == members.epoch().value && lists(accuser, "convicted", id_of(row));
        });
        if (static_cast<std::size_t>(accusers) >= quorum.w) {
            convicted.insert(id_of(row));
        }
    }
    return convicted;
}

}  // namespace loyal::health
