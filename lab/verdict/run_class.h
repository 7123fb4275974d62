// Sums up a run in one word, whether or not its scenario expected that result.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Ordered from best to worst. A run belongs to the worst class that applies.
enum class RunClass : std::uint8_t { safe, unknown, stalled, wrong, forked };

struct RunClassText {
    std::string_view name, meaning;
};
inline constexpr std::array<RunClassText, 5> run_classes{
    {{"safe", "no safety violation, and no lasting stall"},
     {"unknown", "the run failed, or a check could not decide"},
     {"stalled", "no safety violation, but reads or writes stopped completing"},
     {"wrong", "no fork, but a client accepted a wrong result"},
     {"forked", "correct replicas had different states at the same height"}}};

[[nodiscard]] constexpr const RunClassText& words_for(RunClass result) {
    return run_classes.at(static_cast<std::size_t>(result));
}

[[nodiscard]] inline RunClass class_of(const Run& run) {
    const Verdict& verdict = run.verdict;
    if (first_breach(verdict) != nullptr) {
        return verdict.agreement == false ? RunClass::forked : RunClass::wrong;
    }
    if (run.record.unfinished || !run.record.failures.empty()) {
        return RunClass::unknown;
    }
    if (verdict.live == false) {
        return RunClass::stalled;
    }
    return verdict.agreement == true && verdict.linearizable == true ? RunClass::safe : RunClass::unknown;
}

// Counts the traitors of one or more runs that never acted. A result says nothing about such a traitor's behavior.
struct IdleTraitors {
    std::size_t idle = 0, all = 0;

    void add(const std::map<std::uint16_t, std::uint64_t>& actions) {
        for (const auto& [replica, count] : actions) {
            idle += count == 0 ? 1 : 0;
            ++all;
        }
    }
    // Returns the words that follow the name of a result, such as ", never acted" or ", 1/2 never acted".
    [[nodiscard]] std::string remark() const {
        const std::string share = idle == all ? "" : std::to_string(idle) + "/" + std::to_string(all) + " ";
        return idle == 0 ? "" : ", " + share + "never acted";
    }
};

}  // namespace loyal::lab
