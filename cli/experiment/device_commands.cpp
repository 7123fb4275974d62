// `loyal clock`, `loyal disk` and `loyal pause`: inject faults into a replica's clock, disk or process.
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "cli/command.h"
#include "cli/experiment/fault_warning.h"
#include "cli/experiment/operator.h"
#include "cli/terminal/completed_words.h"
#include "faults/control.h"

namespace loyal::cli {

namespace {

struct DeviceOptions {
    std::string replicas, verb, value;
};

// Builds an admin command from the arguments, for example "clock offset=-5s" from "clock", "offset" and "-5s".
std::string line_of(const char* device, const DeviceOptions& options) {
    return fmt::format("{} {}{}{}", device, options.verb, options.value.empty() ? "" : "=", options.value);
}

Answer<Exit> send_device_command(const Globals& globals, const char* device, const std::string& replicas,
                                 const std::string& line) {
    // Validate the command before connecting, so that syntax errors are reported even without a cluster.
    const auto command = faults::parse_control(line, 1);
    if (!command) {
        return refuse_input(command.error().message);
    }
    Operator admin = TRY(Operator::open(globals));
    const auto ids = TRY(admin.ids_of(replicas));
    const bool pauses = std::string_view(device) == "pause";
    const std::string pause_warning = pauses ? fault_warning(admin, ids) : "";
    const std::vector<AdminResponse> responses = TRY(admin.give(orders_to(ids, line)));
    print_admin_responses(globals, responses, "replicas", device);
    const auto* fault = std::get_if<faults::Fault>(&*command);
    if (fault != nullptr && !std::holds_alternative<faults::Mend>(*fault)) {
        print_error(pauses ? pause_warning : fault_warning(admin));
    }
    return Exit::done;
}

void add_device(CLI::App& app, CommandContext& context, const char* device, const char* what, const char* example,
                const std::vector<std::string>& names, const char* verbs, const char* values) {
    auto options = std::make_shared<DeviceOptions>();
    CLI::App* command = add_command(app, device, what, example);
    command->add_option("id", options->replicas, replicas_help)->required();
    command->add_option("fault", options->verb, verbs)->required()->check(completed_words(names));
    command->add_option("amount", options->value, values);
    when_chosen(command, context, [&context, options, device] {
        return send_device_command(context.globals, device, options->replicas, line_of(device, *options));
    });
}

}  // namespace

void add_device_commands(CLI::App& app, CommandContext& context) {
    add_device(app, context, "clock",
               "Inject a clock fault into a replica\n"
               "It requires a cluster created with --experiments",
               "loyal clock 2 offset -5s\n  loyal clock 2 drift 200ppm\n  loyal clock 2 jump 10s\n  loyal clock 2 "
               "freeze\n  loyal clock all mend",
               {"offset", "drift", "jump", "freeze", "mend"},
               "One of: offset (shift the replica's time immediately), drift (run fast or slow), jump (step the wall "
               "clock, which the replica follows gradually), freeze (stop the clock), mend (clear the fault)",
               "For offset and jump, a duration such as -5s or 250ms (up to 7d); for drift, a rate such as 200ppm or "
               "-200ppm (up to 500000ppm)");
    add_device(
        app, context, "disk",
        "Inject a disk fault into a replica\n"
        "It requires a cluster created with --experiments",
        "loyal disk 1 slow 20ms\n  loyal disk 1 full\n  loyal disk 1 rot 8\n  loyal disk 1 mend",
        {"slow", "full", "fail-sync", "rot", "mend"},
        "One of: slow (delay every sync), full (simulate a full disk), fail-sync (fail the next sync, so that the "
        "replica exits), rot (flip bits in stored records), mend (clear the fault; corrupt records stay corrupt)",
        "For slow, the extra time per sync, such as 20ms (up to 1m); for rot, the number of bits to flip, from 1 to "
        "100000 (default: 1)");

    auto options = std::make_shared<DeviceOptions>();
    CLI::App* pause = add_command(app, "pause",
                                  "Suspend a replica's process temporarily\n"
                                  "It requires a cluster created with --experiments",
                                  "loyal pause 0 15s");
    pause->add_option("id", options->replicas, replicas_help)->required();
    pause->add_option("time", options->value, "Duration of the pause, such as 15s (up to 1h)")->required();
    when_chosen(pause, context, [&context, options] {
        return send_device_command(context.globals, "pause", options->replicas, "pause " + options->value);
    });
}

}  // namespace loyal::cli
