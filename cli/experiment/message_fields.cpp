#include "cli/experiment/message_fields.h"

#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/terminal/completed_words.h"
#include "cli/terminal/output.h"
#include "faults/mutation/names.h"

namespace loyal::cli {
namespace {

Answer<Exit> list_message_kinds(const Globals& globals) {
    auto list = nlohmann::ordered_json::array();
    std::vector<std::vector<std::string>> rows = {{"KIND", "TO", "MEANING"}};
    for (const faults::mutation::NamedKind& kind : faults::mutation::named_kinds()) {
        const char* to = kind.goes_to_clients() ? "clients" : "replicas";
        list.push_back({{"kind", kind.name}, {"to", to}, {"meaning", kind.what}});
        rows.push_back({std::string(kind.name), to, std::string(kind.what)});
    }
    if (globals.format == OutputFormat::json) {
        print_json({{"kinds", list}});
    } else {
        print(table(rows));
    }
    return Exit::done;
}

Answer<Exit> list_message_fields(const Globals& globals, const std::string& name) {
    const auto kind = faults::mutation::kind_named(name);
    if (!kind) {
        return refuse_input(kind.error().message);
    }
    auto list = nlohmann::ordered_json::array();
    std::vector<std::vector<std::string>> rows = {{"FIELD", "ALTER WITH", "MATCHED BY"}};
    for (const faults::mutation::NamedField& field : (*kind)->fields) {
        const std::string condition = field.path == (*kind)->view     ? "view"
                                      : field.path == (*kind)->height ? "height"
                                                                      : "";
        list.push_back({{"field", field.path}, {"alter_with", field.edits}, {"matched_by", condition}});
        rows.push_back(
            {field.path, fmt::format("{}", fmt::join(field.edits, ", ")), condition.empty() ? "-" : condition});
    }
    if (globals.format == OutputFormat::json) {
        print_json({{"fields", list}});
    } else {
        print(table(rows));
    }
    return Exit::done;
}

}  // namespace

void add_fault_fields(CLI::App& group, CommandContext& context) {
    auto kind = std::make_shared<std::string>();
    CLI::App* command = add_command(group, "fields", "List the kinds of message and their fields, for traitor files",
                                    "loyal fault fields\n  loyal fault fields vote");
    command->footer(
        command->get_footer() +
        "\n\nA traitor file has rules that change the messages that a replica sends. Run it with "
        "`loyal traitor ID FILE.toml`. This one sends replica 1 a second vote, for another block:\n"
        "  [[rule]]\n  kind = \"vote\"\n  to = [1]\n  flip = \"prep.id\"\n  clear = \"com\"\n  keep_original = true\n\n"
        "Conditions: kind, to, view = 3, height = \"5..9\", probability = 0.5\n"
        "Actions: drop = true, delay = \"200ms\", duplicate = 2, set.FIELD = 7, "
        "add.FIELD = -1, flip = \"FIELD\", reverse = \"FIELD\", clear = \"FIELD\", "
        "replace.FIELD = [\"old\", \"new\"]\n"
        "The manual is docs/experiments/traitor-files.md.");
    std::vector<std::string> kinds;
    for (const faults::mutation::NamedKind& each : faults::mutation::named_kinds()) {
        kinds.emplace_back(each.name);
    }
    command->add_option("kind", *kind, "Kind of message whose fields to list (default: list the kinds)")
        ->check(completed_words(kinds));
    when_chosen(command, context, [&context, kind] {
        return kind->empty() ? list_message_kinds(context.globals) : list_message_fields(context.globals, *kind);
    });
}

}  // namespace loyal::cli
