#include "cli/members/timer_request.h"

#include <fmt/format.h>

#include "base/text/numbers.h"

namespace loyal::cli {
namespace {

Answer<void> read_timer_reset(TimerRequest& request, const std::string& value) {
    if (request.reset != TimerRequest::Reset::none) {
        return refuse_input("timers is set twice");
    }
    if (value != "default" && value != "file") {
        return refuse_input(
            fmt::format("\"{}\" is not a valid value for timers; expected default (the built-in values) or file (the "
                        "values in each replica's cluster.toml)",
                        value));
    }
    request.reset = value == "file" ? TimerRequest::Reset::to_file : TimerRequest::Reset::to_defaults;
    return {};
}

Answer<void> read_one_timer(TimerRequest& request, const consensus::TimerSetting& setting, const std::string& text) {
    const std::optional<std::uint64_t> value =
        text == "default" ? setting.get(consensus::Timers()) : timer_value_of(setting, text);
    if (!value || *value < setting.least || *value > setting.most) {
        return refuse_input(fmt::format("\"{}\" is not a valid value for {}; expected {}, or default", text,
                                        setting.name, setting.range_text()));
    }
    if (!request.values.emplace(setting.name, *value).second) {
        return refuse_input(fmt::format("{} is set twice", setting.name));
    }
    return {};
}

}  // namespace

bool is_timer_setting(const std::string& name) {
    return name == "timers" || consensus::timer_named(name) != nullptr;
}

std::optional<std::uint64_t> timer_value_of(const consensus::TimerSetting& setting, const std::string& text) {
    if (setting.kind == consensus::TimerSetting::Kind::integer) {
        return parse_number<std::uint64_t>(text);
    }
    consensus::Timers timers;
    timers.adaptive = text == "adaptive";
    const std::optional<double> threshold = parse_number<double>(text);
    timers.phi_threshold = threshold.value_or(0);
    const bool is_valid = setting.kind == consensus::TimerSetting::Kind::detector ? timers.adaptive || text == "fixed"
                                                                                  : threshold.has_value();
    return is_valid ? std::optional(setting.get(timers)) : std::nullopt;
}

Answer<void> read_timer_setting(TimerRequest& request, const std::string& name, const std::string& value) {
    const consensus::TimerSetting* setting = consensus::timer_named(name);
    TRY(setting != nullptr ? read_one_timer(request, *setting, value) : read_timer_reset(request, value));
    if (request.reset == TimerRequest::Reset::to_file && !request.values.empty()) {
        return refuse_input(fmt::format("timers=file takes all timers from cluster.toml, so {} cannot be set with it",
                                        request.values.begin()->first));
    }
    return {};
}

std::optional<consensus::TimerChange> timer_change_of(const TimerRequest& request, const consensus::Timers& in_force,
                                                      bool are_agreed) {
    if (request.reset == TimerRequest::Reset::to_file) {
        return are_agreed ? std::optional(consensus::TimerChange{}) : std::nullopt;
    }
    if (request.reset == TimerRequest::Reset::none && request.values.empty()) {
        return std::nullopt;
    }
    consensus::Timers next = request.reset == TimerRequest::Reset::to_defaults ? consensus::Timers() : in_force;
    for (const consensus::TimerSetting& setting : consensus::timer_settings) {
        // A value that is kept is also set again, which rounds the file's phi_threshold to thousandths.
        const auto given = request.values.find(setting.name);
        setting.set(next, given != request.values.end() ? given->second : setting.get(next));
    }
    return are_agreed && next == in_force ? std::nullopt : std::optional(consensus::TimerChange{next});
}

}  // namespace loyal::cli
