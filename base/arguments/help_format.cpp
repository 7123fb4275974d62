#include "base/arguments/help_format.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/safe_text.h"
#include "base/text/numbers.h"

namespace loyal {
namespace {

constexpr std::size_t help_columns_min = 40, help_columns_max = 110;
// The columns at which the descriptions of commands, options and a footer's names begin.
constexpr std::size_t summary_column = 18, description_column = 30, footer_column = 34;

// Standard error shows the terminal's width if the help is piped to a pager.
std::size_t help_columns() {
    const char* variable = std::getenv("COLUMNS");
    std::size_t columns = variable == nullptr ? 0 : parse_leading_number<std::size_t>(variable).number.value_or(0);
    for (const int stream : {STDOUT_FILENO, STDERR_FILENO}) {
        if (winsize size{}; columns == 0 && ::ioctl(stream, TIOCGWINSZ, &size) == 0) {
            columns = size.ws_col == 0 ? 80U : size.ws_col;
        }
    }
    return columns == 0 ? help_columns_max : std::clamp(columns, help_columns_min, help_columns_max);
}

// Breaks a line between words, and indents each further line by `indent`. The first `indent` columns stay as they are.
// A command is never broken inside quotes, and continues after a backslash.
std::string wrapped(std::string line, std::size_t indent, bool is_command = false) {
    const std::size_t columns = help_columns();
    std::string result;
    bool is_comment = false;
    while (line.size() > columns) {
        const std::size_t last = is_command ? columns - 2 : columns;
        std::size_t space = 0;
        char quote = 0;
        for (std::size_t i = 0; i < line.size() && (i <= last || space == 0); ++i) {
            if (is_command && (quote == 0 ? line[i] == '"' || line[i] == '\'' : line[i] == quote)) {
                quote = quote == 0 ? line[i] : '\0';
            } else if (line[i] == ' ' && quote == 0 && i > indent && line[i - 1] != ' ') {
                space = i;
                if (is_command && line.substr(i).starts_with("  #")) {
                    break;
                }
            }
        }
        const std::size_t rest = line.find_first_not_of(' ', space);
        if (space == 0 || rest == std::string::npos) {
            break;
        }
        const bool continues_comment = std::exchange(is_comment, is_comment || (is_command && line[rest] == '#'));
        is_command = is_command && !is_comment;
        result += line.substr(0, space) + (is_command ? " \\\n" : "\n");
        line = std::string(indent, ' ') + (continues_comment ? "# " : "") + line.substr(rest);
    }
    return result + line + "\n";
}

// `name` is indented already. On a narrow terminal, the description begins further left.
std::string help_row(const std::string& name, const std::string& description, std::size_t column) {
    column = std::min(column, help_columns() * 3 / 7);
    if (description.empty() || name.size() + 2 > column) {
        return wrapped(name, 6) + (description.empty() ? "" : wrapped(std::string(column, ' ') + description, column));
    }
    return wrapped(name + std::string(column - name.size(), ' ') + description, column);
}

std::string wrapped_text(const std::string& text) {
    std::string result;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        if (const std::size_t tab = line.find('\t'); tab != std::string::npos) {
            result += help_row(line.substr(0, tab), line.substr(tab + 1), footer_column);
        } else {
            const bool is_indented = line.starts_with(' ');
            result += wrapped(line, is_indented ? 6 : 0, line.starts_with("  loyal"));
        }
    }
    return result;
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
        name += " " + (type.contains(":{") ? type : type.substr(0, type.find(':')));
        name += option.get_default_str().empty() ? "" : "=" + option.get_default_str();
        name += option.get_expected_max() > 1 ? " ..." : "";
    }
    name += option.get_required() ? " REQUIRED" : "";
    name += option.get_envname().empty() ? "" : " (Env:" + option.get_envname() + ")";
    name += related_options("Needs:", option.get_needs()) + related_options("Excludes:", option.get_excludes());
    return help_row("  " + name, option.get_description(), description_column);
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
        const std::string description = command->get_description();
        rows += help_row("  " + command->get_name(), description.substr(0, description.find('\n')), summary_column);
    }
    return rows;
}

std::string help_section(const std::string& heading, const std::string& rows) {
    return rows.empty() ? "" : "\n" + heading + ":\n" + rows;
}

// Joins a command's summary and its details into one paragraph.
std::string description_of(const CLI::App& app) {
    std::string text = app.get_description();
    const std::size_t end = app.get_parent() == nullptr ? std::string::npos : text.find('\n');
    return end == std::string::npos ? text : text.replace(end, 1, ". ");
}

// Newer CLI11 also returns the options that a command passes on to its parents.
std::vector<const CLI::Option*> own_options_of(const CLI::App& app) {
    std::vector<const CLI::Option*> options = app.get_options();
    if (const CLI::App* parent = app.get_parent()) {
        for (const CLI::Option* inherited : parent->get_options()) {
            std::erase(options, inherited);
        }
    }
    return options;
}

class HelpFormat final : public CLI::FormatterBase {
 public:
    std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode /*mode*/) const override {
        // CLI11 names a program by argv[0], which may be a path.
        std::string usage = "Usage: " + name.substr(name.rfind('/') + 1) + " [OPTIONS]";
        std::string positionals;
        std::string options;
        for (const CLI::Option* option : own_options_of(*app)) {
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
        return wrapped_text(description_of(*app)) + wrapped(usage, 7) + help_section("Positionals", positionals) +
               help_section("Options", options) + help_section("Subcommands", subcommands) +
               (footer.empty() ? "" : "\n" + wrapped_text(footer));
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
