// The names by which users select a fault model, in options, cluster.toml and scenarios.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "config/cluster.h"

namespace loyal::config {

struct NamedFaultModel {
    std::string_view name;
    consensus::FaultModel model = consensus::FaultModel::byzantine;
    std::optional<CrashMode> crash_mode;  // Set if the name also selects the crash mode.
};

inline constexpr std::array<NamedFaultModel, 4> named_fault_models{{
    {"byzantine", consensus::FaultModel::byzantine, std::nullopt},
    {"crash", consensus::FaultModel::crash, std::nullopt},
    {"crash-recovery", consensus::FaultModel::crash, CrashMode::recovery},
    {"crash-stop", consensus::FaultModel::crash, CrashMode::stop},
}};

// Looks up `name`. `crash_mode` is the mode that the user gave separately, if any. It must not contradict the name, and
// is copied to the result.
[[nodiscard]] Result<NamedFaultModel> parse_fault_model(std::string_view name,
                                                        std::optional<CrashMode> crash_mode = {});

// Returns "byzantine", "crash-recovery" or "crash-stop", for text that people read.
[[nodiscard]] std::string_view fault_model_name(const Cluster& cluster);

// Reads the fields `fault_model` and `crash_mode` of a TOML table into the members of `target` that have these names.
// `absent` is the default fault model, if the field is optional.
template <class Fields, class Target>
void read_fault_model(Fields& fields, Target& target, const std::optional<std::string>& absent = {}) {
    std::optional<CrashMode> mode;
    if (fields.has("crash_mode")) {
        mode = fields.choice("crash_mode", {"recovery", "stop"}, {}) == 0 ? CrashMode::recovery : CrashMode::stop;
    }
    if (const auto named = parse_fault_model(fields.text("fault_model", absent), mode)) {
        target.fault_model = named->model;
        target.crash_mode = named->crash_mode.value_or(CrashMode::recovery);
    } else {
        fields.refuse("fault_model", named.error().message);
    }
}

}  // namespace loyal::config
