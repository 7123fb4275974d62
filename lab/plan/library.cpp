// Finds a scenario's text by built-in name or file path.
#include <algorithm>
#include <filesystem>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/edit_distance.h"
#include "base/files.h"
#include "lab/plan/scenario.h"
#include "lab/plan/traitor_files.h"

namespace loyal::lab {

namespace {

std::string close_names(const std::string& name) {
    std::vector<std::string> close;
    for (const ShippedScenario& each : shipped_scenarios()) {
        if (edit_distance(name, each.name) <= 3 || (name.size() > 3 && each.name.contains(name))) {
            close.emplace_back(each.name);
        }
    }
    return close.empty() ? "" : fmt::format(" (similar names: {})", fmt::join(close, ", "));
}

}  // namespace

Result<std::string> scenario_text(const std::string& name_or_path) {
    const auto& all = shipped_scenarios();
    const auto found = std::ranges::find(all, name_or_path, &ShippedScenario::name);
    if (found != all.end()) {
        return std::string(found->text);
    }
    std::error_code ignored;
    if (!std::filesystem::exists(name_or_path, ignored)) {
        return fail(
            Errc::not_found,
            fmt::format(
                "no built-in scenario or file is named \"{}\"{}; run `loyal lab list` to see the built-in scenarios",
                name_or_path, close_names(name_or_path)));
    }
    Bytes buffer(256UL * 1024);
    const auto size = TRY(read_file(name_or_path, buffer, Secrecy::open_to_all));
    return with_traitor_files(string_of(ByteView(buffer).first(size)),
                              std::filesystem::path(name_or_path).parent_path())
        .transform_error([&](const Error& why) { return Error{why.code, name_or_path + ": " + why.message}; });
}

}  // namespace loyal::lab
