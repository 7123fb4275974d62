#include "cli/terminal/value_argument.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/limits.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/connection.h"

namespace loyal::cli {

namespace {

// Stops at the first EOF, because another read from a terminal would wait for a second Ctrl-D.
Answer<Bytes> read_value_from(std::FILE* file, const std::string& name) {
    Bytes bytes(limits::value_bytes_max + 1);
    std::clearerr(file);
    bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file));
    if (std::ferror(file) != 0) {
        return refuse_input(fmt::format("cannot read {}: {}", name, std::strerror(errno)));
    }
    if (bytes.size() > limits::value_bytes_max) {
        return refuse_input(fmt::format("{} is larger than the maximum value size of {} bytes (1.5 MiB)", name,
                                        limits::value_bytes_max));
    }
    bytes.shrink_to_fit();
    return bytes;
}

Answer<Bytes> read_value_file(const std::string& path) {
    if (path == "-") {
        TRY(check_standard_input());
        if (!input_is_terminal()) {
            take_standard_input();
        }
        return read_value_from(stdin, "standard input");
    }
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
    if (file == nullptr) {
        return refuse_input(fmt::format("cannot open {}: {}", path, std::strerror(errno)));
    }
    return read_value_from(file.get(), path);
}

}  // namespace

void add_literal_flag(CLI::App* command) {
    command->add_flag("--literal")->description("No effect: a value is always the text itself");
}

void ValueArgument::add_to(CLI::App* command, const std::string& description) {
    CLI::Option* value = command->add_option_function<std::string>(
        "value", [this](const std::string& given) { text = given; }, description);
    add_literal_flag(command);
    add_path_option(command, "--value-file", file, "Read the value from this file, or from standard input (-)")
        ->type_name("FILE")
        ->excludes(value)
        ->check(standard_stream());
}

Answer<Bytes> ValueArgument::read(TextForm form) const {
    if (!file.empty()) {
        return read_value_file(file);
    }
    if (!text) {
        return refuse(Exit::usage, "bad_usage", "the value is missing; give it, or --value-file FILE");
    }
    Bytes value = TRY(decode_text(*text, form, "value"));
    TRY(check_value(value));
    return value;
}

Answer<void> check_help_request(const CLI::App& app) {
    if (const std::vector<CLI::App*> below = app.get_subcommands(); !below.empty()) {
        return check_help_request(*below.front());
    }
    const auto is_given = [](const CLI::Option* each) { return each->get_positional() && each->count() > 0; };
    if (app.get_option_no_throw("--value-file") != nullptr && !app.get_options(is_given).empty()) {
        return refuse(Exit::usage, "bad_usage",
                      "after a key, this option could be meant as the value; omit the key, or put -- before the value");
    }
    return {};
}

}  // namespace loyal::cli
