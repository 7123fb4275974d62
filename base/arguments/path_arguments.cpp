#include "base/arguments/path_arguments.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>

namespace loyal {
namespace {

constexpr const char* stream_validator_name = "standard stream";

bool takes_standard_stream(CLI::Option& option) {
    try {
        return option.get_validator(stream_validator_name) != nullptr;
    } catch (const CLI::OptionNotFound&) {
        return false;
    }
}

// The path may be one half of the value, as in FILE=RIGHTS and ID[=FILE].
bool has_dash_as_path(const CLI::Option& option, const std::string& value) {
    return (value == "-" && is_path_argument(option)) ||
           (value.starts_with("-=") && option.get_type_name().starts_with("FILE=")) ||
           (value.ends_with("=-") && option.get_type_name().find("=FILE") != std::string::npos);
}

}  // namespace

bool is_path_argument(const CLI::Option& option) {
    static const std::set<std::string_view> names = {
        "add",    "cluster",   "config",  "csv",         "data",    "decrypt-with", "directory", "encrypt-to",
        "folder", "from-data", "history", "join",        "keyring", "local",        "member",    "out",
        "path",   "plot",      "proof",   "proof-state", "resume",  "runs-csv",     "scenario"};
    const std::string& name = option.get_single_name();
    // A positional `key` is a key in the store.
    return name.ends_with("file") || name.ends_with("dir") || names.contains(name) ||
           (name == "key" && !option.get_positional());
}

CLI::Validator standard_stream() {
    return CLI::Validator().name(stream_validator_name);
}

void refuse_dash_as_path(CLI::App& app) {
    for (CLI::Option* option : app.get_options()) {
        const auto is_dash = [option](const std::string& value) { return has_dash_as_path(*option, value); };
        if (std::ranges::any_of(option->results(), is_dash) && !takes_standard_stream(*option)) {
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
