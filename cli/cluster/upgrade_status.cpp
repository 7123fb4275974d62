#include "cli/cluster/upgrade_status.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"

namespace loyal::cli {

namespace {

constexpr const char* version_that_tells_none = "0.1.0";

std::uint64_t feature_version_known_to(const Json& row) {
    const Json& feature_version = json_field(row, "execution_rules");
    return feature_version.is_number_unsigned() ? feature_version.get<std::uint64_t>() : 0;
}

// Returns why this replica blocks activation of the newest feature version, or an empty string if it does not.
std::string why_waited_for(const Json& row, std::uint64_t newest) {
    if (json_field(row, "reachable") != true) {
        return "unreachable";
    }
    if (feature_version_known_to(row) < newest) {
        return "older release";
    }
    return json_field(json_field(row, "upgrade"), "held") == true ? "--hold-upgrade" : "";
}

}  // namespace

void complete_version(Json& row) {
    const bool answered = json_field(row, "reachable") == true;
    if (!row.contains("version")) {
        row["version"] = answered ? Json(version_that_tells_none) : Json();
    }
    if (!row.contains("execution_rules")) {
        row["execution_rules"] = answered ? Json(0U) : Json();
    }
}

Json upgrade_of(const Json& rows) {
    std::set<std::string> versions;
    std::uint64_t newest = 0;
    bool pending = false;
    for (const Json& row : rows) {
        if (const Json& version = json_field(row, "version"); version.is_string()) {
            versions.insert(version.get<std::string>());
        }
        newest = std::max(newest, feature_version_known_to(row));
        pending = pending || json_field(row, "upgrade").is_object();
    }
    if (!pending && versions.size() < 2) {
        return {};
    }
    Json waits_for = Json::array();
    std::string names;
    for (const Json& row : rows) {
        if (const std::string why = why_waited_for(row, newest); !why.empty()) {
            waits_for.push_back(row["id"]);
            names.append(names.empty() ? "" : ", ").append(row["id"].dump()).append(" (").append(why).append(")");
        }
    }
    const std::string text = !names.empty() ? "waiting for replica " + names
                             : pending      ? "waiting until all replicas are connected to each other"
                                            : "replicas run different versions";
    return Json{{"waits_for", waits_for}, {"text", "upgrade incomplete: " + text}};
}

std::string upgrade_lines(const Json& document) {
    std::string lines;
    for (const Json& row : document["replicas"]) {
        if (json_field(row, "earlier_log") == true && json_field(row, "can_go_back") == false) {
            lines.append("replica ").append(row["id"].dump());
            lines.append(
                ": its log still uses the slower format of an earlier release; restart the replica to convert it\n");
        }
    }
    const Json& text = json_field(json_field(document, "upgrade"), "text");
    return text.is_string() ? lines + text.get<std::string>() + "\n" : lines;
}

}  // namespace loyal::cli
