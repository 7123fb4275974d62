#include "base/arguments/empty_arguments.h"
#include "base/text/numbers.h"

#include <algorithm>
#include <cstdint>
#include <functional>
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

// Checks what CLI11 has accepted. It hands a subcommand's surplus arguments and unknown options to the parent, which
// does not run.
void refuse_empty_and_ignored_arguments(const CLI::App& app) {
    const std::vector<CLI::App*> below = app.get_subcommands();
    for (const CLI::Option* option : app.get_options()) {
        const std::vector<std::string>& given = option->results();
        if (std::ranges::contains(given, "") && !may_be_empty(*option)) {
            throw EmptyArgument(*option);
        }
        if (!given.empty() && app.get_parent() != nullptr && !below.empty()) {
            const std::string name = "`" + app.get_name() + " " + below.front()->get_name() + "`";
            throw CLI::ValidationError(option->get_positional() ? name + " has a surplus argument: " + given.front()
                                                                : name + " has no option " + option->get_name());
        }
        if (option->get_items_expected_max() == 0 &&
            std::ranges::adjacent_find(given, std::not_equal_to()) != given.end()) {
            throw CLI::ValidationError(option->get_name(), "it is turned both on and off; give it once");
        }
    }
    for (const CLI::App* command : below) {
        refuse_empty_and_ignored_arguments(*command);
    }
}

// CLI11 would read 010 as 8, 0x10 as 16 and -1 as the largest number, so it gets only numbers that it cannot misread.
std::string rewrite_integer(std::string& text) {
    if (const auto number = parse_number<std::uint64_t>(text)) {
        text = std::to_string(*number);
    } else if (!text.empty()) {
        return "expected a decimal integer from 0 to 2^64 - 1, not \"" + text + "\"";
    }
    return {};
}

std::string check_fraction(const std::string& text) {
    const bool is_valid = text.empty() || (parse_number<double>(text) && !text.starts_with('-'));
    return is_valid ? "" : "expected a decimal number that is not negative, not \"" + text + "\"";
}

void read_numbers_as_decimal(CLI::App& app) {
    static const std::set<std::string_view> integers = {"UINT", "INT", "N", "K", "NUMBER", "CODE", "PORT", "REV"};
    for (CLI::Option* option : app.get_options()) {
        const std::string description = option->get_type_name();
        const std::string type = description.substr(0, description.find(':'));
        if (integers.contains(type)) {
            option->transform(CLI::Validator(rewrite_integer, ""));
        } else if (type == "FLOAT") {
            option->transform(CLI::Validator(check_fraction, ""));
        }
    }
    for (CLI::App* command : app.get_subcommands(std::function<bool(CLI::App*)>())) {
        read_numbers_as_decimal(*command);
    }
}

// CLI11 would drop the empty item of `--only "$a,$b"`.
void refuse_empty_item(const CLI::Option& option, const std::string& value) {
    const std::string delimiter(1, option.get_delimiter());
    if (option.get_delimiter() != '\0' && !value.empty() &&
        (delimiter + value + delimiter).contains(delimiter + delimiter)) {
        throw CLI::ValidationError(option.get_name(), "an item of the list \"" + value + "\" is empty");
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
        const std::size_t equals = word->find('=');
        const CLI::Option* option = option_named(command, word->substr(0, equals));
        const bool takes_value = option != nullptr && option->get_items_expected_max() > 0;
        if (!below.empty()) {
            command = below.front();
        } else if (*word == "++") {  // CLI11 would drop it, as the end of a subcommand.
            throw CLI::ValidationError("the argument ++ needs -- before it");
        } else if (option != nullptr && equals == word->size() - 1) {
            if (!takes_value) {  // CLI11 would read `--yes=` as true.
                throw EmptyArgument(*option);
            }
            words.back().pop_back();
            words.emplace_back();
        } else if (takes_value && equals != std::string::npos) {
            if (option->get_single_name().ends_with("value-file")) {  // `put KEY "$value"` must never read a file.
                throw CLI::ValidationError(option->get_name(),
                                           "write the file as a separate argument, without =. If this is a value, "
                                           "put -- before it");
            }
            refuse_empty_item(*option, word->substr(equals + 1));
        } else if (takes_value && word + 1 != arguments.end()) {
            words.push_back(*++word);
            refuse_empty_item(*option, *word);
        }
    }
    words.insert(words.end(), word, arguments.end());
    std::ranges::reverse(words);
    read_numbers_as_decimal(app);
    app.parse(std::move(words));
    refuse_empty_and_ignored_arguments(app);
}

void parse_arguments(CLI::App& app, int argc, const char* const* argv) {
    app.name(argv[0]);
    parse_arguments(app, std::vector<std::string>(argv + 1, argv + argc));
}

bool is_empty_argument_error(const CLI::Error& error) {
    return dynamic_cast<const EmptyArgument*>(&error) != nullptr;
}

}  // namespace loyal
