#include "faults/control.h"

#include <algorithm>
#include <array>

#include "base/limits.h"
#include "base/text/numbers.h"

namespace loyal::faults {
namespace {

std::unexpected<Error> refuse_line(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

Result<ControlCommand> parse_trace(const Words& words) {
    constexpr std::string_view since = "since=";
    const std::string_view text = words.size() == 1 && words[0].starts_with(since) ? words[0].substr(since.size()) : "";
    const auto us = parse_number<std::uint64_t>(text);
    if (!us) {
        return refuse_line(
            "\"trace\" takes one argument, since=US, where US is a CLOCK_MONOTONIC time in microseconds");
    }
    return TraceSince{*us};
}

Result<ControlCommand> parse_defragment(const Words& words) {
    const std::string_view text = words.size() == 1 ? words[0] : "";
    const auto id = parse_number<std::uint64_t>(text);
    if (!id) {
        return refuse_line("\"defragment\" takes one argument, a number that identifies the request");
    }
    return Defragment{*id};
}

Result<ControlCommand> parse_unban(const Words& words, std::size_t replicas) {
    if (words.size() != 1) {
        return refuse_line("\"unban\" takes one argument, replica IDs such as 1,2");
    }
    auto peers = TRY(parse_ids(words[0], replicas, "give IDs such as 1,2", "; `loyal status` lists the IDs"));
    return Unban{std::move(peers)};
}

Result<ControlCommand> parse_evidence(const Words& words) {
    if (!words.empty()) {
        return refuse_line("\"evidence\" takes no arguments, but got " + quoted(words.front()));
    }
    return EvidenceList{};
}

}  // namespace

Result<ControlCommand> parse_control(std::string_view line, std::size_t replicas) {
    if (line.size() > limits::control_command_bytes_max) {
        return refuse_line("the command is " + std::to_string(line.size()) + " bytes long; the maximum is " +
                           std::to_string(limits::control_command_bytes_max) + " bytes");
    }
    const Words words = words_of_line(line);
    if (words.empty()) {
        return refuse_line("the command is empty");
    }
    const std::string_view first = words.front();
    const Words rest(words.begin() + 1, words.end());
    if (first == "trace") {
        return parse_trace(rest);
    }
    if (first == "evidence") {
        return parse_evidence(rest);
    }
    if (first == "defragment") {
        return parse_defragment(rest);
    }
    if (first == "unban") {
        return parse_unban(rest, replicas);
    }
    if (first == "step-clock" || first == "activity") {
        if (!rest.empty()) {
            return refuse_line(quoted(first) + " takes no arguments, but got " + quoted(rest.front()));
        }
        return first == "activity" ? ControlCommand(ActivityQuery{}) : ControlCommand(StepClock{});
    }
    if (first == "net" && rest == Words{"show"}) {
        return NetShow{};
    }
    constexpr std::array<std::string_view, 5> devices{"fault", "net", "clock", "pause", "disk"};
    if (!std::ranges::contains(devices, first)) {
        return refuse_line(
            "unknown command " + quoted(first) +
            "; use one of: fault, net, clock, pause, disk, trace, evidence, defragment, step-clock, activity, unban");
    }
    return parse_device_fault(first, rest, replicas);
}

bool is_experiment(const ControlCommand& command) {
    return !std::holds_alternative<EvidenceList>(command) && !std::holds_alternative<Defragment>(command) &&
           !std::holds_alternative<StepClock>(command);
}

}  // namespace loyal::faults
