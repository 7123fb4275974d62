#include "cli/cluster/convictions.h"

#include <algorithm>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "health/reports.h"

namespace loyal::cli {
namespace {

using health::list_in;

bool has_element(const Json& list, const Json& element) {
    return std::find(list.begin(), list.end(), element) != list.end();
}

}  // namespace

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
