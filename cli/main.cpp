// Entry point of `loyal`, the command-line client and cluster administration tool.
#include <utility>

#include "base/fast_paths.h"
#include "base/signals.h"
#include "cli/command.h"
#include "cli/terminal/descriptors.h"
#include "cli/terminal/interrupt.h"
#include "crypto/token_key.h"

int main(int argc, char** argv) {
    loyal::exit_on_stop_signals();
    loyal::cli::inherited_descriptors();
    if (const auto known = loyal::leave_out_fast_paths(); !known) {
        loyal::cli::print_error("loyal: " + known.error().message + "\n");
        return std::to_underlying(loyal::cli::Exit::usage);
    }
    loyal::crypto::declare_pin_prompt();
    const int exit = loyal::cli::run(std::vector<std::string>(argv + 1, argv + argc));
    loyal::cli::raise_deferred_signal();
    return exit;
}
