// The arguments that give a command a value: the value itself, --literal and --value-file. Other tools read a file for
// `@FILE` and standard input for `-`, so such a value is refused until one of the two options says what is meant.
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

struct ValueArgument {
    // Adds the positional `value` and both options. The parser writes into this object, which must outlive it.
    void add_to(CLI::App* command, const std::string& description);
    [[nodiscard]] bool is_given() const { return text || !file.empty(); }
    // Returns the decoded text, or the raw bytes of the file. Fails with exit code 2 if the value is missing, ambiguous
    // or too large. `file_option` is the option that sets `file`.
    [[nodiscard]] Answer<Bytes> read(TextForm form, const std::string& file_option = "--value-file") const;

    std::optional<std::string> text;
    std::string file;  // `-` is standard input.
    bool literal = false;
};

// Fails if the option that asks for help follows the key of a command that takes a value. Otherwise `put KEY "$value"`
// would store nothing for the value `-h`, and exit with 0.
[[nodiscard]] Answer<void> check_help_request(const CLI::App& app);

}  // namespace loyal::cli
