#include "config/fault_model_names.h"

#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "config/validate.h"

namespace loyal::config {

Result<NamedFaultModel> parse_fault_model(std::string_view name, std::optional<CrashMode> crash_mode) {
    std::vector<std::string_view> others;
    for (const NamedFaultModel& each : named_fault_models) {
        if (each.name != name) {
            others.push_back(each.name);
        } else if (each.crash_mode && crash_mode && each.crash_mode != crash_mode) {
            return invalid(fmt::format("{} contradicts the given crash mode; omit the crash mode", name));
        } else {
            return NamedFaultModel{each.name, each.model, crash_mode ? crash_mode : each.crash_mode};
        }
    }
    return invalid(fmt::format("\"{}\" is not one of {}", name, fmt::join(others, ", ")));
}

std::string_view fault_model_name(const Cluster& cluster) {
    for (const NamedFaultModel& each : named_fault_models) {
        if (each.model == cluster.fault_model && each.crash_mode == cluster.crash_mode) {
            return each.name;
        }
    }
    return name_of(cluster.fault_model);
}

}  // namespace loyal::config
