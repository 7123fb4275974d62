// Builds the data for the report's charts of the client operations around each violation.
#include <cmath>
#include <map>

#include <nlohmann/json.hpp>

#include "lab/report/model.h"
#include "lab/report/text.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

Json micros_json(double seconds) {
    return std::round(seconds * 1e7) / 1e7;
}

}  // namespace

std::vector<const Violation*> violations_shown(const Verdict& verdict) {
    std::map<Property, std::size_t> counts;
    std::vector<const Violation*> shown;
    for (const Violation& violation : verdict.violations) {
        if (counts[violation.property]++ < violations_max) {
            shown.push_back(&violation);
        }
    }
    return shown;
}

Json histories_model(const Record& record, const Verdict& verdict) {
    Json pictures = Json::array();
    for (const Violation* shown : violations_shown(verdict)) {
        const Violation& violation = *shown;
        Json rows = Json::array();
        for (const std::size_t index : violation.operations) {
            if (index >= record.operations.size() || rows.size() >= operations_max) {
                continue;
            }
            const Operation& operation = record.operations[index];
            const auto text = [](const std::optional<std::string>& bytes) {
                return bytes ? Json(readable(*bytes, 40)) : Json();
            };
            rows.push_back({{"client", operation.client},
                            {"op", readable(operation.op, 8)},
                            {"key", readable(operation.key, 40)},
                            {"value", text(operation.value)},
                            {"expect", text(operation.expect)},
                            {"out", text(operation.out)},
                            {"applied", operation.applied ? Json(*operation.applied) : Json()},
                            {"status", name_of(operation.status)},
                            {"call", micros_json(record.seconds_at(operation.call_ns))},
                            {"ret", operation.status == Operation::Status::unknown || operation.ret_ns == 0
                                        ? Json()
                                        : micros_json(record.seconds_at(operation.ret_ns))}});
        }
        if (!rows.empty()) {
            pictures.push_back({{"operations", rows},
                                {"decisive", violation.property != Property::once && violation.at_s < record.end_s},
                                {"left_out", violation.operations.size() - rows.size()}});
        } else {
            pictures.push_back(Json());
        }
    }
    return pictures;
}

}  // namespace loyal::lab
