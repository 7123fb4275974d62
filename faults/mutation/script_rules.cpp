#include "faults/mutation/script_rules.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <toml++/toml.h>

#include "base/edit_distance.h"
#include "base/text/numbers.h"
#include "consensus/types.h"

namespace loyal::faults::mutation {
namespace {

constexpr std::array<std::string_view, 9> rule_keys{"kind", "to",    "view",      "height",       "probability",
                                                    "drop", "delay", "duplicate", "keep_original"};

// A single value counts as a list of one. So does an empty list, which the caller then rejects for its type.
std::vector<const toml::node*> items_of(const toml::node& node) {
    if (!node.is_array() || node.as_array()->empty()) {
        return {&node};
    }
    std::vector<const toml::node*> items;
    for (const toml::node& item : *node.as_array()) {
        items.push_back(&item);
    }
    return items;
}

// Returns the text of a string or an integer, and an empty text for any other type.
std::string word_in(const toml::node& node) {
    return node.is_integer() ? std::to_string(node.as_integer()->get()) : node.value_or(std::string());
}

// An empty text leaves `bound` unchanged.
bool read_bound(std::string_view text, std::uint64_t& bound) {
    const auto number = parse_number<std::uint64_t>(text);
    bound = number.value_or(bound);
    return number || text.empty();
}

class RuleParser {
 public:
    RuleParser(std::string_view file, const toml::table& table) : file_(file), table_(table) {}

    [[nodiscard]] Result<ScriptRule> parse(std::size_t replicas) {
        for (const auto& [key, node] : table_) {
            if (!std::ranges::contains(rule_keys, key.str()) && !std::ranges::contains(edit_names, key.str())) {
                return refuse(node, fmt::format("unknown key \"{}\"; a rule can have: {}, {}", key.str(),
                                                fmt::join(rule_keys, ", "), fmt::join(edit_names, ", ")));
            }
        }
        TRY(read_recipients(replicas));
        TRY(read_kinds());
        rule_.view = TRY(read_range("view", &NamedKind::view));
        rule_.height = TRY(read_range("height", &NamedKind::height));
        if (const toml::node* node = table_.get("probability")) {
            rule_.probability = node->value_or(-1.0);
            if (!(rule_.probability >= 0 && rule_.probability <= 1)) {
                return refuse(*node, "probability: expected a number from 0 to 1, such as 0.3");
            }
        }
        TRY(read_edits());
        TRY(read_delay());
        TRY(read_copies());
        return rule_;
    }

 private:
    [[nodiscard]] std::unexpected<Error> refuse(const toml::node& node, std::string_view why) const {
        return fail_at_line(file_, node.source().begin.line, why);
    }

    // ---- Conditions

    [[nodiscard]] Result<void> read_recipients(std::size_t replicas) {
        const toml::node* node = table_.get("to");
        to_clients_ = node != nullptr && word_in(*node) == "clients";
        if (node == nullptr || to_clients_) {
            return {};
        }
        for (const toml::node* item : items_of(*node)) {
            const auto ids =
                parse_ids(word_in(*item), replicas, R"(use to = [1, 2] or to = "clients", or omit it for all replicas)",
                          fmt::format("; the replica IDs range from 0 to {}", replicas - 1));
            if (!ids) {
                return refuse(*item, "to: " + ids.error().message);
            }
            rule_.to.insert(rule_.to.end(), ids->begin(), ids->end());
        }
        return {};
    }

    [[nodiscard]] Result<void> read_kinds() {
        const toml::node* node = table_.get("kind");
        if (node == nullptr) {
            for (const NamedKind& kind : named_kinds()) {
                if (kind.goes_to_clients() == to_clients_) {
                    rule_.targets.push_back({&kind});
                }
            }
            return {};
        }
        for (const toml::node* item : items_of(*node)) {
            const auto kind = kind_named(word_in(*item));
            if (!kind) {
                return refuse(*item, kind.error().message);
            }
            if (const toml::node* to = table_.get("to"); to != nullptr && (*kind)->goes_to_clients() != to_clients_) {
                return refuse(*to, fmt::format("to: {} is sent only to {}; remove this line", (*kind)->name,
                                               to_clients_ ? "replicas" : "clients"));
            }
            if (!std::ranges::contains(rule_.targets, *kind, &RuleTarget::kind)) {
                rule_.targets.push_back({*kind});
            }
        }
        return {};
    }

    // A rule that names no kind is narrowed to the kinds that have the field.
    [[nodiscard]] Result<std::optional<NumberRange>> read_range(std::string_view key,
                                                                std::string_view NamedKind::* path) {
        const toml::node* node = table_.get(key);
        if (node == nullptr) {
            return std::optional<NumberRange>();
        }
        const std::string text = word_in(*node);
        const std::size_t dots = text.find("..");
        NumberRange range;
        if (text.empty() || !read_bound(text.substr(0, dots), range.first) ||
            !read_bound(text.substr(dots == std::string::npos ? 0 : dots + 2), range.last) ||
            range.first > range.last) {
            return refuse(*node, fmt::format(R"({}: expected a number or a range, such as 5, "5..9" or "5..")", key));
        }
        const auto lacks_field = [path](const RuleTarget& target) { return (target.kind->*path).empty(); };
        const auto lacking = std::ranges::find_if(rule_.targets, lacks_field);
        if (lacking != rule_.targets.end() &&
            (table_.contains("kind") || std::ranges::all_of(rule_.targets, lacks_field))) {
            return refuse(
                *node, fmt::format("{} has no {}; remove this line, or choose another kind", lacking->kind->name, key));
        }
        std::erase_if(rule_.targets, lacks_field);
        return std::optional(range);
    }

    // ---- Actions

    [[nodiscard]] Result<void> read_edits() {
        for (std::size_t i = 0; i < edit_names.size(); ++i) {
            const auto edit = static_cast<EditKind>(i);
            const toml::node* node = table_.get(edit_names[i]);
            if (node == nullptr) {
                continue;
            }
            if (!table_.contains("kind")) {
                return refuse(*node, R"(a rule that alters a field needs a kind, such as kind = "vote")");
            }
            const bool takes_value = edit == EditKind::set || edit == EditKind::add || edit == EditKind::replace;
            for (const toml::node* item : items_of(*node)) {
                if (takes_value ? !item->is_table() : !item->is_string()) {
                    return refuse(*item, fmt::format("expected {}{}", edit_names[i],
                                                     takes_value ? ".FIELD = VALUE" : R"( = "FIELD")"));
                }
                TRY(read_edit(edit, word_in(*item), *item));
            }
        }
        return {};
    }

    [[nodiscard]] Result<void> read_edit(EditKind edit, const std::string& path, const toml::node& node) {
        if (const toml::table* inner = node.as_table()) {  // TOML turns a dotted key into nested tables.
            for (const auto& [key, value] : *inner) {
                TRY(read_edit(edit, (path.empty() ? "" : path + ".") + std::string(key.str()), value));
            }
            return {};
        }
        for (RuleTarget& target : rule_.targets) {
            if (target.edits.size() == rule_edits_max) {
                return refuse(node,
                              fmt::format("a rule can alter at most {} fields; add another rule", rule_edits_max));
            }
            const NamedField* field = TRY(find_field(*target.kind, path, node));
            if (const std::string_view name = edit_names.at(static_cast<std::size_t>(edit));
                !std::ranges::contains(field->edits, name)) {
                return refuse(
                    node, fmt::format("{} does not apply to {}; use {}", name, path, fmt::join(field->edits, " or ")));
            }
            target.edits.push_back({edit, field, 0});
            if (edit == EditKind::replace) {
                TRY(read_replacement(node, target.edits.back()));
            } else if (edit == EditKind::set || edit == EditKind::add) {
                target.edits.back().number = TRY(read_number(edit, *field, node));
            }
        }
        return {};
    }

    [[nodiscard]] Result<const NamedField*> find_field(const NamedKind& kind, const std::string& path,
                                                       const toml::node& node) const {
        if (const auto found = std::ranges::find(kind.fields, path, &NamedField::path); found != kind.fields.end()) {
            return &*found;
        }
        const auto similar = std::ranges::find_if(kind.fields, [&](const NamedField& each) {
            return each.path.ends_with("." + path) ||
                   (path.size() <= each.path.size() + 2 && edit_distance(path, each.path) <= 2);
        });
        return refuse(
            node, fmt::format("{0} has no field \"{1}\"{2}; `loyal fault fields {0}` lists its fields", kind.name, path,
                              similar == kind.fields.end() ? "" : " (did you mean " + similar->path + "?)"));
    }

    [[nodiscard]] Result<std::int64_t> read_number(EditKind edit, const NamedField& field,
                                                   const toml::node& node) const {
        if (edit == EditKind::add && field.is_timestamp && node.is_string()) {
            const std::string text = word_in(node);
            const bool minus = text.starts_with('-');
            const auto ms = faults::parse_duration_ms(text.substr(minus || text.starts_with('+') ? 1 : 0));
            if (!ms) {
                return refuse(node, field.path + ": " + ms.error().message);
            }
            return static_cast<std::int64_t>(consensus::Hlc(*ms, 0).packed) * (minus ? -1 : 1);
        }
        if (node.is_boolean() && field.max == 1) {
            return node.as_boolean()->get() ? 1 : 0;
        }
        const auto number = node.value_exact<std::int64_t>();
        if (!number) {
            return refuse(node, field.path + ": expected a whole number without quotes");
        }
        if (edit == EditKind::set && (*number < field.min || std::cmp_greater(*number, field.max))) {
            return refuse(node, fmt::format("{}: expected a number from {} to {}", field.path, field.min, field.max));
        }
        return *number;
    }

    [[nodiscard]] Result<void> read_replacement(const toml::node& node, FieldEdit& edit) const {
        const std::vector<const toml::node*> texts = items_of(node);
        edit.from = word_in(*texts.front());
        edit.to = word_in(*texts.back());
        if (texts.size() != 2 || edit.from.empty() || edit.from.size() != edit.to.size()) {
            return refuse(node, R"(replace: expected two texts of equal length, such as ["hello", "jello"])");
        }
        return {};
    }

    [[nodiscard]] Result<void> read_delay() {
        const toml::node* node = table_.get("delay");
        if (node == nullptr) {
            return {};
        }
        rule_.delay_ms = faults::parse_duration_ms(word_in(*node)).value_or(0);
        if (rule_.delay_ms == 0 || rule_.delay_ms > script_delay_ms_max) {
            return refuse(
                *node, fmt::format(R"(delay: expected a duration from "1ms" to "{}s")", script_delay_ms_max / 1'000));
        }
        if (std::ranges::any_of(rule_.targets, &NamedKind::goes_to_clients, &RuleTarget::kind)) {
            return refuse(*node,
                          "delay applies only to messages to replicas; delay responses to clients with `loyal net`");
        }
        return {};
    }

    [[nodiscard]] Result<bool> read_flag(std::string_view key) const {
        const toml::node* node = table_.get(key);
        if (node != nullptr && !node->is_boolean()) {
            return refuse(*node, fmt::format("{}: expected true or false, without quotes", key));
        }
        return node != nullptr && node->as_boolean()->get();
    }

    [[nodiscard]] Result<void> read_copies() {
        if (const toml::node* node = table_.get("duplicate")) {
            const std::int64_t copies = node->value_or(std::int64_t{0});  // `true` reads as 1.
            if (copies < 1 || std::cmp_greater_equal(copies, script_copies_max)) {
                return refuse(*node, fmt::format("duplicate: expected the number of extra copies, from 1 to {}",
                                                 script_copies_max - 1));
            }
            rule_.duplicates = static_cast<std::size_t>(copies);
        }
        rule_.drop = TRY(read_flag("drop"));
        rule_.keep_original = TRY(read_flag("keep_original"));
        const bool sends = rule_.duplicates > 0 || rule_.delay_ms > 0 || !rule_.targets.front().edits.empty();
        if (rule_.drop && (sends || rule_.keep_original)) {
            return refuse(table_, "a rule that drops a message can have no other action; use two rules");
        }
        if (!rule_.drop && !sends) {
            return refuse(table_,
                          fmt::format("the rule has no action; add drop = true, or one of: delay, duplicate, {}",
                                      fmt::join(edit_names, ", ")));
        }
        return {};
    }

    std::string_view file_;
    const toml::table& table_;
    ScriptRule rule_;
    bool to_clients_ = false;
};

}  // namespace

Result<std::vector<ScriptRule>> parse_script(const TraitorFile& file, std::size_t replicas) {
    const std::string text = TRY(stripped_text(file));
    toml::table root;
    try {
        root = toml::parse(text);
    } catch (const toml::parse_error& error) {
        return fail_at_line(file.name, error.source().begin.line, fmt::format("invalid TOML: {}", error.description()));
    }
    std::vector<ScriptRule> rules;
    for (const auto& [key, node] : root) {
        for (const toml::node* item : items_of(node)) {
            const std::size_t line = item->source().begin.line;
            if (key.str() != "rule" || !item->is_table()) {
                return fail_at_line(
                    file.name, line,
                    fmt::format("unexpected \"{}\"; begin each rule with the line [[rule]]", key.str()));
            }
            if (rules.size() == script_rules_max) {
                return fail_at_line(file.name, line, fmt::format("a file can have at most {} rules", script_rules_max));
            }
            rules.push_back(TRY(RuleParser(file.name, *item->as_table()).parse(replicas)));
        }
    }
    if (rules.empty()) {
        return fail_at_line(file.name, 1, "the file has no rules; begin each rule with the line [[rule]]");
    }
    return rules;
}

}  // namespace loyal::faults::mutation
