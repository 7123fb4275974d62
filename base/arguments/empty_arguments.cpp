#include "base/arguments/empty_arguments.h"

#include <algorithm>
#include <set>
#include <string_view>

#include <CLI/CLI.hpp>

namespace loyal {
namespace {

class EmptyArgument : public CLI::ValidationError {
 public:
    explicit EmptyArgument(const CLI::Option& option)
        : CLI::ValidationError(option.get_name(),
                               std::string("the value is empty, perhaps because a shell variable is ") +
                                   (option.get_required() ? "unset" : "unset; give a value, or omit it")) {}
};

bool may_be_empty(const CLI::Option& option) {
    // `line` is the text that `loyal complete` completes.
    static const std::set<std::string_view> positionals = {"key", "end", "prefix", "value", "old", "new", "line"};
    const std::string& name = option.get_single_name();
    if (option.get_positional()) {
        return positionals.contains(name);
    }
    // A client may belong to no organization. Other commands use --prefix for a number, and --to for a public key.
    return name == "organization" || ((name == "prefix" || name == "to") && option.get_type_name() == "TEXT");
}

void refuse_empty_arguments(const CLI::App& app) {
    for (const CLI::Option* option : app.get_options()) {
        if (std::ranges::count(option->results(), "") > 0 && !may_be_empty(*option)) {
            throw EmptyArgument(*option);
        }
    }
    for (const CLI::App* command : app.get_subcommands()) {
        refuse_empty_arguments(*command);
    }
}

// Global options may follow a subcommand, so the parents are searched too.
const CLI::Option* option_named(const CLI::App* command, const std::string& word) {
    for (; command != nullptr && word.starts_with('-'); command = command->get_parent()) {
        if (const CLI::Option* option = command->get_option_no_throw(word)) {
            return option;
        }
    }
    return nullptr;
}

}  // namespace

void parse_arguments(CLI::App& app, const std::vector<std::string>& arguments) {
    std::vector<std::string> words;
    const CLI::App* command = &app;
    auto word = arguments.begin();
    for (; word != arguments.end() && *word != "--"; ++word) {
        words.push_back(*word);
        const auto below = command->get_subcommands([&word](const CLI::App* each) { return each->check_name(*word); });
        const bool is_empty = word->ends_with('=');
        const CLI::Option* option = option_named(command, word->substr(0, word->size() - (is_empty ? 1 : 0)));
        const bool takes_value = option != nullptr && option->get_items_expected_max() > 0;
        if (!below.empty()) {
            command = below.front();
        } else if (is_empty && takes_value) {
            words.back().pop_back();
            words.emplace_back();
        } else if (is_empty && option != nullptr) {  // CLI11 would read `--yes=` as true.
            throw EmptyArgument(*option);
        } else if (takes_value && word + 1 != arguments.end()) {
            words.push_back(*++word);
        }
    }
    words.insert(words.end(), word, arguments.end());
    std::ranges::reverse(words);
    app.parse(std::move(words));
    refuse_empty_arguments(app);
}

void parse_arguments(CLI::App& app, int argc, const char* const* argv) {
    app.name(argv[0]);
    parse_arguments(app, std::vector<std::string>(argv + 1, argv + argc));
}

bool is_empty_argument_error(const CLI::Error& error) {
    return dynamic_cast<const EmptyArgument*>(&error) != nullptr;
}

}  // namespace loyal
