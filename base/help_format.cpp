#include "base/help_format.h"

#include <algorithm>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "base/path_arguments.h"
#include "base/safe_text.h"

namespace loyal {
namespace {

constexpr std::size_t help_columns = 110;
constexpr std::size_t description_column = 30;

// Breaks `text` between words. Every line but the first is indented by `indent`; the caller has indented the first.
std::string wrapped(const std::string& text, std::size_t indent) {
    const std::string line_break = "\n" + std::string(indent, ' ');
    std::string result;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        result += result.empty() ? "" : line_break;
        const std::size_t width = help_columns - indent;
        while (line.size() > width && line.rfind(' ', width) != std::string::npos) {
            const std::size_t space = line.rfind(' ', width);
            result += line.substr(0, space) + line_break;
            line.erase(0, space + 1);
        }
        result += line;
    }
    return result;
}

std::string help_row(const std::string& name, const std::string& description) {
    std::string row = "  " + name;
    if (!description.empty()) {
        row += row.size() + 2 > description_column ? "\n" + std::string(description_column, ' ')
                                                   : std::string(description_column - row.size(), ' ');
        row += wrapped(description, description_column);
    }
    return row + "\n";
}

// CLI11 orders these sets by address, so the names are sorted to make the output reproducible.
std::string related_options(const std::string& label, const std::set<CLI::Option*>& options) {
    std::set<std::string> names;
    for (const CLI::Option* option : options) {
        names.insert(option->get_name());
    }
    std::string text = names.empty() ? "" : " " + label;
    for (const std::string& name : names) {
        text += " " + name;
    }
    return text;
}

std::string option_row(const CLI::Option& option) {
    std::string name = option.get_name(option.get_positional(), !option.get_positional());
    if (option.get_items_expected_max() > 0) {
        // A validator appends its own description after a colon. Only a list of choices is worth showing.
        const std::string type = option.get_type_name();
        name += " " + (type.find(":{") == std::string::npos ? type.substr(0, type.find(':')) : type);
        name += option.get_default_str().empty() ? "" : "=" + option.get_default_str();
        name += option.get_expected_max() > 1 ? " ..." : "";
    }
    name += option.get_required() ? " REQUIRED" : "";
    name += option.get_envname().empty() ? "" : " (Env:" + option.get_envname() + ")";
    name += related_options("Needs:", option.get_needs()) + related_options("Excludes:", option.get_excludes());
    return help_row(name, option.get_description());
}

// A group's heading is indented by one space, so that programs that parse the help take it for neither a section nor a
// command.
std::string subcommand_rows(const CLI::App& app) {
    std::string rows;
    std::string heading;
    for (const CLI::App* command : app.get_subcommands({})) {
        const std::string& group = command->get_group();
        if (group.empty()) {  // hidden
            continue;
        }
        if (app.get_parent() == nullptr && group != app.get_group() && group != heading) {
            heading = group;
            rows += "\n " + heading + ":\n";
        }
        rows += help_row(command->get_name(), command->get_description());
    }
    return rows;
}

std::string help_section(const std::string& heading, const std::string& rows) {
    return rows.empty() ? "" : "\n" + heading + ":\n" + rows;
}

class HelpFormat final : public CLI::FormatterBase {
 public:
    std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode /*mode*/) const override {
        // CLI11 names a program by argv[0], which may be a path.
        std::string usage = "Usage: " + name.substr(name.rfind('/') + 1) + " [OPTIONS]";
        std::string positionals;
        std::string options;
        for (const CLI::Option* option : app->get_options()) {
            if (option->get_group().empty()) {  // hidden
                continue;
            }
            (option->get_positional() ? positionals : options) += option_row(*option);
            if (option->get_positional()) {
                const std::string word = option->get_name(true) + (option->get_expected_max() > 1 ? "..." : "");
                usage += option->get_required() ? " " + word : " [" + word + "]";
            }
        }
        const std::string subcommands = subcommand_rows(*app);
        if (!subcommands.empty()) {
            usage += app->get_require_subcommand_min() > 0 ? " SUBCOMMAND" : " [SUBCOMMAND]";
        }
        const std::string footer = app->get_footer();
        return wrapped(app->get_description(), 0) + "\n" + usage + "\n" + help_section("Positionals", positionals) +
               help_section("Options", options) + help_section("Subcommands", subcommands) +
               (footer.empty() ? "" : "\n" + footer + "\n");
    }
};

}  // namespace

void use_help_format(CLI::App& app) {
    app.formatter(std::make_shared<HelpFormat>());
    app.parse_complete_callback([&app] { refuse_dash_as_path(app); });
    app.failure_message([](const CLI::App*, const CLI::Error& error) {
        return terminal_safe(error.what(), Lines::escaped) + "\nRun with --help for more information.\n";
    });
}

}  // namespace loyal
