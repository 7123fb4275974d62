// The command-line options for creating a cluster, shared by `cluster init`, `cluster up` and `restore`.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "cli/terminal/failure.h"
#include "config/cluster.h"
#include "config/description.h"
#include "config/init.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Option;
}  // namespace CLI

namespace loyal::cli {

struct InitArguments {
    config::InitOptions options;
    // The values of the --client options, not yet parsed. Each has the form NAME=PERMISSIONS.
    std::vector<std::string> clients;
    // All cluster creation options, as registered with the command-line parser. After parsing, they show which options
    // the user gave.
    std::vector<CLI::Option*> given;
    bool fewer_faults = false;

    // Returns true if any cluster creation option was given on the command line.
    [[nodiscard]] bool any() const;
    // Returns true if the option `name`, such as "--replicas", was given on the command line.
    [[nodiscard]] bool has(const char* name) const;
    // Returns true if --fault-model was given as crash-stop or crash-recovery.
    [[nodiscard]] bool model_selects_crash_mode() const;
};

CLI::Option* add_fault_model_option(CLI::App* command, config::InitOptions& options);
// Adds the options that set cluster-wide parameters, such as the fault model and the checkpoint interval, to `command`.
// Returns the added options. The options that define replicas or clients are left out, because `cluster assemble` does
// not accept them.
[[nodiscard]] std::vector<CLI::Option*> add_rule_options(CLI::App* command, config::InitOptions& options);
// Adds all cluster creation options to `command`.
void add_init_options(CLI::App* command, InitArguments& init);
// Parses the values of --client and appends the clients to `arguments.options`.
[[nodiscard]] Answer<void> take_clients(InitArguments& arguments);

CLI::Option* add_fewer_faults(CLI::App* command, bool& fewer_faults);
// Fails if a new cluster of this size would tolerate no fault, unless --fewer-faults was given.
[[nodiscard]] Result<void> check_tolerates_a_fault(consensus::FaultModel model, std::size_t replicas,
                                                   bool fewer_faults);

struct SshArguments {
    bool enabled = false;
    std::optional<std::string> directory;
};
// Adds --ssh and --ssh-dir to a command that has the option --hosts. Returns --ssh.
CLI::Option* add_ssh_options(CLI::App* command, SshArguments& arguments, const std::string& help);

struct PolicyArguments {
    bool governed = false;
    std::vector<std::string> settings;
};
// Adds --governed and --set to `command`.
void add_policy_options(CLI::App* command, PolicyArguments& arguments);
// Returns the policy of a new cluster with these members, or nullopt without --governed.
[[nodiscard]] Answer<std::optional<consensus::Policy>> policy_of(const PolicyArguments& arguments,
                                                                 const std::vector<config::Description>& members);

}  // namespace loyal::cli
