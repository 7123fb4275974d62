#include "base/arguments/path_arguments.h"

#include <algorithm>

#include <CLI/CLI.hpp>

namespace loyal {
namespace {

// A mark is a validator that has a name and accepts every value.
constexpr const char* path_mark = "path";
constexpr const char* stream_mark = "standard stream";

bool has_mark(const CLI::Option& option, const char* mark) {
    try {
        // get_validator is not const although it changes nothing.
        return const_cast<CLI::Option&>(option).get_validator(mark) != nullptr;  // NOLINT: see above
    } catch (const CLI::OptionNotFound&) {
        return false;
    }
}

// The path may be one half of the value, as in FILE=RIGHTS and ID[=FILE].
bool has_dash_as_path(const CLI::Option& option, const std::string& value) {
    return (value == "-" && is_path_argument(option)) ||
           (value.starts_with("-=") && option.get_type_name().starts_with("FILE=")) ||
           (value.ends_with("=-") && option.get_type_name().contains("=FILE"));
}

}  // namespace

CLI::Option* mark_as_path(CLI::Option* option) {
    return option->check(CLI::Validator().name(path_mark));
}

bool is_path_argument(const CLI::Option& option) {
    return has_mark(option, path_mark);
}

CLI::Validator standard_stream() {
    return CLI::Validator().name(stream_mark);
}

void refuse_dash_as_path(CLI::App& app) {
    for (CLI::Option* option : app.get_options()) {
        const auto is_dash = [option](const std::string& value) { return has_dash_as_path(*option, value); };
        if (std::ranges::any_of(option->results(), is_dash) && !has_mark(*option, stream_mark)) {
            throw CLI::ValidationError(option->get_name(),
                                       "this argument cannot use standard input or output (-); give a path, or ./- if "
                                       "that is the name");
        }
    }
    for (CLI::App* command : app.get_subcommands()) {
        refuse_dash_as_path(*command);
    }
}

}  // namespace loyal
