#include "cli/terminal/unknown_word.h"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "base/edit_distance.h"

namespace loyal::cli {

namespace {

// Returns true if `word` is what other tools call the command `name`.
bool is_synonym_of(const std::string& name, const std::string& word) {
    const std::map<std::string_view, std::set<std::string_view>> synonyms = {
        {"get", {"read", "cat", "fetch", "show", "list", "ls", "keys", "scan", "range"}},
        {"put", {"set", "write", "insert", "update"}},
        {"del", {"rm", "delete", "remove"}},
        {"remove", {"rm", "del", "delete"}},
        {"wipe", {"rm", "del", "delete", "remove", "destroy"}},
        {"compact", {"compaction"}},
        {"list", {"ls", "show", "status"}},
        {"show", {"ls", "list", "status"}},
        {"status", {"health", "info"}},
        {"up", {"start", "restart"}},
        {"down", {"stop"}},
        {"ttl", {"timetolive"}}};
    return synonyms.contains(name) && synonyms.at(name).contains(word);
}

// Returns true for the commands and options that delete or overwrite something, disrupt a cluster, or cannot be undone.
bool is_destructive(const std::string& name) {
    const std::set<std::string_view> names = {
        "put",      "cas",           "del",    "import",  "compact",   "erase",     "step-clocks", "down",
        "wipe",     "reset",         "set",    "remove",  "replace",   "move",      "change",      "approve",
        "withdraw", "remove-client", "revoke", "suspend", "retire",    "unprotect", "traitor",     "pause",
        "disk",     "clock",         "drop",   "cut",     "partition", "isolate",   "yes",         "force"};
    return names.contains(name);
}

// Returns true if `word` is `name` with one letter doubled, or with two adjacent letters swapped.
bool is_misspelling_of(const std::string& name, const std::string& word) {
    for (std::size_t i = 0; i < name.size(); ++i) {
        std::string swapped = name;
        std::swap(swapped[i], swapped[std::min(i + 1, name.size() - 1)]);
        if (word == swapped || word == name.substr(0, i + 1) + name.substr(i)) {
            return true;
        }
    }
    return false;
}

// Returns the name that `word` probably means, or an empty string. Similarity is not enough for a destructive name,
// because it also links unrelated words, such as "delta" and "del".
std::string nearest_of(const std::vector<std::string>& names, const std::string& word) {
    std::string nearest;
    std::size_t least = 2 * std::max<std::size_t>(1, word.size() / 3) + 1;
    for (const std::string& name : names) {
        if (is_synonym_of(name, word) || is_misspelling_of(name, word)) {
            return name;
        }
        const std::size_t distance =
            word.starts_with(name) || name.starts_with(word) ? 1 : 2 * edit_distance(word, name);
        if (distance < least && !is_destructive(name)) {
            least = distance;
            nearest = name;
        }
    }
    return nearest;
}

std::vector<std::string> long_options_of(const CLI::App* command) {
    std::vector<std::string> names;
    for (; command != nullptr; command = command->get_parent()) {
        for (const CLI::Option* option : command->get_options()) {
            names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
        }
    }
    return names;
}

}  // namespace

const CLI::App* subcommand_named(const CLI::App& command, const std::string& word) {
    const auto found = command.get_subcommands([&word](const CLI::App* below) { return below->check_name(word); });
    return found.empty() ? nullptr : found.front();
}

std::string full_name_of(const CLI::App* command) {
    std::string name;
    for (; command != nullptr; command = command->get_parent()) {
        name.insert(0, command->get_name() + (name.empty() ? "" : " "));
    }
    return name;
}

std::string unknown_command(const CLI::App& parent, const std::string& word) {
    std::vector<std::string> names, nested, nested_synonyms;
    for (const CLI::App* below : parent.get_subcommands(nullptr)) {
        names.push_back(below->get_name());
        for (const CLI::App* inner : below->get_subcommands(nullptr)) {
            if (inner->check_name(word) || is_synonym_of(inner->get_name(), word)) {
                (inner->check_name(word) ? nested : nested_synonyms)
                    .push_back(below->get_name() + " " + inner->get_name());
            }
        }
    }
    // A command that has this name, or a synonym of it, is a better guess than one that only looks similar.
    const std::string nearest = nearest_of(names, word);
    std::vector<std::string> meant = nested.empty() ? nested_synonyms : nested;
    if (nested.size() != 1 && !nearest.empty() && (meant.empty() || is_synonym_of(nearest, word))) {
        meant = {nearest};
    }
    const std::string path = full_name_of(&parent);
    return fmt::format(
        "unknown command `{} {}`{}", path, word,
        meant.empty() ? "" : fmt::format(" (did you mean `{} {}`?)", path, fmt::join(meant, "` or `" + path + " ")));
}

std::optional<std::string> unknown_word(const CLI::App& app) {
    const std::vector<std::string> left = app.remaining(true);
    if (left.empty() || left.front() == "--") {
        return std::nullopt;
    }
    const CLI::App* command = &app;
    while (!command->get_subcommands().empty()) {
        command = command->get_subcommands().front();
    }
    const std::string word = left.front().substr(0, left.front().find('='));
    if (word.starts_with("--")) {
        const std::string nearest = nearest_of(long_options_of(command), word.substr(2));
        return fmt::format("`{}` has no option {}{}", full_name_of(command), word,
                           nearest.empty() ? "" : fmt::format(" (did you mean --{}?)", nearest));
    }
    if (command->get_subcommands(nullptr).empty() || word.starts_with('-')) {
        return std::nullopt;
    }
    return unknown_command(*command, word);
}

}  // namespace loyal::cli
