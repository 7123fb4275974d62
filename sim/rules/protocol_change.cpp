#include "sim/rules/protocol_change.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>

#include "base/limits.h"
#include "base/text/numbers.h"
#include "consensus/rules.h"
#include "sim/scenario.h"

namespace loyal::sim {
namespace {

constexpr std::size_t quorum_size_min = 2;  // The core assumes that a quorum includes a peer.

void add_once(std::vector<std::string>& names, std::string_view name) {
    if (!std::ranges::contains(names, name)) {
        names.emplace_back(name);
    }
}

Result<std::size_t> parse_quorum_size(std::string_view digits) {
    const std::size_t size = parse_number<std::size_t>(digits).value_or(0);
    if (size < quorum_size_min || size > limits::replicas_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("invalid quorum size \"{}\"; use a number from {} to the number of replicas", digits,
                                quorum_size_min));
    }
    return size;
}

Error unknown_rule(std::string_view word) {
    const auto same_letter = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
    for (const std::string& name : consensus::rule_switches()) {
        if (std::ranges::equal(name, word, same_letter)) {
            return {Errc::invalid_argument, fmt::format("unknown rule \"{}\"; did you mean \"{}\"?", word, name)};
        }
    }
    std::vector<std::string_view> names;
    for (const NamedRule& rule : named_rules()) {
        names.push_back(rule.name);
    }
    return {Errc::invalid_argument,
            fmt::format("unknown rule \"{}\"; use {}, or another rule that `loyal lab rules` lists", word,
                        fmt::join(names, ", "))};
}

// Simulates replicas that never sync: every crash restores the empty disk of the first start.
void lose_unsynced_writes(std::vector<PlannedFault>& plan) {
    using faults::Machine;
    for (PlannedFault& planned : plan) {
        auto* order = std::get_if<faults::Order>(&planned.what);
        auto* machine = order != nullptr ? std::get_if<Machine>(&order->what) : nullptr;
        if (machine != nullptr && (machine->kind == Machine::Kind::kill || machine->kind == Machine::Kind::power_cut)) {
            *machine = Machine{Machine::Kind::roll_back_disk};
        }
    }
    plan.insert(plan.begin(), PlannedFault{0, faults::Order{{}, Machine{Machine::Kind::save_disk}}});
}

void drop_fencing_tokens(std::vector<Cue>& cues) {
    for (Cue& cue : cues) {
        auto* scripted = std::get_if<ScriptedOperation>(&cue);
        if (scripted != nullptr && scripted->kind == ScriptedOperation::Kind::fenced_put) {
            scripted->kind = ScriptedOperation::Kind::put;
        }
    }
}

}  // namespace

bool ProtocolChange::removes(std::string_view rule) const {
    const std::vector<std::string> off = switches();
    return std::ranges::contains(without, rule) || std::ranges::contains(off, rule);
}

std::vector<std::string> ProtocolChange::words() const {
    std::vector<std::string> all = without;
    if (quorum) {
        all.push_back(fmt::format("{}{}", quorum_size_prefix, *quorum));
    }
    return all;
}

std::vector<std::string> ProtocolChange::switches() const {
    std::vector<std::string> off;
    for (const std::string& word : words()) {
        const auto named = std::ranges::find(named_rules(), word, &NamedRule::name);
        if (named == named_rules().end()) {
            add_once(off, word);
            continue;
        }
        for (const std::string_view name : named->switches) {
            add_once(off, name);
        }
    }
    return off;
}

std::string ProtocolChange::text() const {
    std::string text;
    for (std::size_t i = 0; i < without.size(); ++i) {
        text += (i == 0 ? "without " : i + 1 == without.size() ? " and " : ", ") + without[i];
    }
    return quorum ? fmt::format("{}{}with a quorum of {}", text, text.empty() ? "" : ", ", *quorum) : text;
}

Result<ProtocolChange> parse_protocol_change(const std::vector<std::string>& words) {
    ProtocolChange change;
    int quorum_sizes = 0;
    for (const std::string_view word : words) {
        if (word.starts_with(quorum_size_prefix)) {
            const std::size_t size = TRY(parse_quorum_size(word.substr(quorum_size_prefix.size())));
            quorum_sizes += change.quorum == size ? 0 : 1;
            change.quorum = size;
        } else if (!rule_sentence(word).empty()) {
            add_once(change.without, word);
        } else if (word != "none") {
            return std::unexpected(unknown_rule(word));
        }
    }
    for (const char* rule : {"quorum-overlap", "quorum-available"}) {
        quorum_sizes += change.removes(rule) ? 1 : 0;
    }
    if (quorum_sizes > 1) {
        return fail(
            Errc::invalid_argument,
            fmt::format("more than one of these changes sets the quorum size: {}; keep one", fmt::join(words, ", ")));
    }
    return change;
}

Result<void> check_protocol_change(const ProtocolChange& change, consensus::FaultModel model, std::size_t replicas) {
    if (change.quorum && *change.quorum > replicas) {
        return fail(Errc::invalid_argument, fmt::format("a quorum of {} is larger than the cluster; use {} to {}",
                                                        *change.quorum, quorum_size_min, replicas));
    }
    if (change.removes("quorum-overlap") && replicas / 2 < quorum_size_min) {
        return fail(Errc::invalid_argument,
                    fmt::format("a quorum of half of the replicas requires at least {} replicas", 2 * quorum_size_min));
    }
    if (change.removes("N6-second") && model == consensus::FaultModel::crash) {
        return fail(Errc::invalid_argument,
                    "the crash fault model has no second round; set fault_model = \"byzantine\"");
    }
    return {};
}

void apply_protocol_change(const ProtocolChange& change, Scenario& scenario) {
    for (const std::string& name : change.switches()) {
        add_once(scenario.core.rules_off, name);
        add_once(scenario.state_rules_off, name);
    }
    if (change.removes("sync")) {
        lose_unsynced_writes(scenario.plan);
    }
    if (change.removes("fencing")) {
        drop_fencing_tokens(scenario.cues);
    }
}

}  // namespace loyal::sim
