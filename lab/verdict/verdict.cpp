#include "lab/verdict/verdict.h"

#include <algorithm>

namespace loyal::lab {

const char* name_of(Outcome outcome) {
    switch (outcome) {
        case Outcome::as_expected: return "as-expected";
        case Outcome::violated: return "violated";
        case Outcome::inconclusive: break;
    }
    return "inconclusive";
}

std::string summary_of(const Verdict& verdict) {
    const std::pair<Held, const char*> all[] = {{verdict.agreement, "agreement"},
                                                {verdict.linearizable, "linearizability"},
                                                {verdict.durable, "durability"},
                                                {verdict.once, "exactly-once execution"},
                                                {verdict.live, "liveness"}};
    std::string broken;
    for (const auto& [held, name] : all) {
        broken += held == false ? (broken.empty() ? "" : ", ") + std::string(name) : "";
    }
    switch (verdict.outcome) {
        case Outcome::as_expected: return broken.empty() ? "as expected" : "as expected; violated: " + broken;
        case Outcome::violated:
            return broken.empty() ? "NOT as expected, although no property was violated"
                                  : "NOT as expected; violated: " + broken;
        case Outcome::inconclusive: break;
    }
    return "inconclusive";
}

const Violation* first_breach(const Verdict& verdict) {
    const Violation* first = nullptr;
    for (const Violation& violation : verdict.violations) {
        const bool earlier = first == nullptr || (violation.at_s && (!first->at_s || violation.at_s < first->at_s));
        if (violation.property != Property::live && earlier) {
            first = &violation;
        }
    }
    return first;
}

Outcome outcome_of(const std::vector<Run>& runs) {
    const auto any = [&](Outcome outcome) {
        return std::ranges::any_of(runs, [&](const Run& run) { return run.verdict.outcome == outcome; });
    };
    return any(Outcome::violated)                       ? Outcome::violated
           : any(Outcome::inconclusive) || runs.empty() ? Outcome::inconclusive
                                                        : Outcome::as_expected;
}

}  // namespace loyal::lab
