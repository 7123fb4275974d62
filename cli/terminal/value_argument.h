// The arguments that give a command a value: the value itself, which is always text, or --value-file.
#pragma once

#include <optional>
#include <string>

#include "base/bytes.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
}

namespace loyal::cli {

// Adds --literal, which has no effect, for the scripts that pass it.
void add_literal_flag(CLI::App* command);

struct ValueArgument {
    // Adds the positional `value` and both options. The parser writes into this object, which must outlive it.
    void add_to(CLI::App* command, const std::string& description);
    [[nodiscard]] bool is_given() const { return text || !file.empty(); }
    // Returns the decoded text, or the raw bytes of the file. Fails with exit code 2 if the value is missing or too
    // large.
    [[nodiscard]] Answer<Bytes> read(TextForm form) const;

    std::optional<std::string> text;
    std::string file;  // `-` is standard input.
};

// Fails if the option that asks for help follows the key of a command that takes a value. Otherwise `put KEY "$value"`
// would store nothing for the value `-h`, and exit with 0.
[[nodiscard]] Answer<void> check_help_request(const CLI::App& app);

}  // namespace loyal::cli
