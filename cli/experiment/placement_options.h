// The options of `loyal lab run` and `lab sweep` that move a run to other machines.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/cluster/init_options.h"
#include "cli/terminal/connection.h"

namespace loyal::lab {
struct Placement;
}

namespace loyal::cli {

struct PlacementArguments {
    std::vector<std::string> hosts;
    SshArguments ssh;
    std::uint16_t base_port = config::InitOptions().base_port;
    bool attach = false;
};

// Adds --hosts, --ssh, --ssh-dir and --base-port. Returns --ssh.
CLI::Option* add_host_options(CLI::App* command, PlacementArguments& arguments);
// Returns null for a run on this machine. It contacts no other.
[[nodiscard]] Answer<std::shared_ptr<lab::Placement>> placement_of(const Globals& globals,
                                                                   const PlacementArguments& arguments);
// Returns the host options for a command line, each after a space.
[[nodiscard]] std::string host_options_text(const PlacementArguments& arguments);

}  // namespace loyal::cli
