// Parses the rules of a traitor file (docs/experiments/traitor-files.md), which script.cpp applies.
#pragma once

#include <optional>

#include "faults/mutation/names.h"
#include "faults/traitor_file.h"

namespace loyal::faults::mutation {

inline constexpr std::size_t script_rules_max = 16, rule_edits_max = 8;
// Limits on the messages that all rules together produce from one message.
inline constexpr std::size_t script_copies_max = 16;
inline constexpr std::uint64_t script_delay_ms_max = 60'000;
// These two limit the delayed messages that wait at any time.
inline constexpr std::size_t script_waiting_max = 4'096, script_waiting_bytes_max = std::size_t{16} << 20U;

struct NumberRange {
    std::uint64_t first = 0, last = ~std::uint64_t{0};
};

struct FieldEdit {
    EditKind kind = EditKind::set;
    const NamedField* field = nullptr;
    std::int64_t number = 0;         // For `set` and `add`.
    std::string from = {}, to = {};  // For `replace`. They have the same length, so encodings stay valid.
};

// A kind of message that a rule matches, with the rule's edits of that kind's fields.
struct RuleTarget {
    const NamedKind* kind = nullptr;
    std::vector<FieldEdit> edits = {};
};

struct ScriptRule {
    std::vector<RuleTarget> targets;
    std::vector<std::uint16_t> to;  // Replica IDs. Empty means every recipient.
    std::optional<NumberRange> view, height;
    double probability = 1;

    bool drop = false;
    bool keep_original = false;
    std::size_t duplicates = 0;
    std::uint64_t delay_ms = 0;
};

// Replica IDs in the file must be less than `replicas`. Each error names the file and the line.
[[nodiscard]] Result<std::vector<ScriptRule>> parse_script(const TraitorFile& file, std::size_t replicas);

}  // namespace loyal::faults::mutation
