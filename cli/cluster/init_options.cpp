#include "cli/cluster/init_options.h"

#include <map>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/limits.h"
#include "cli/terminal/choice.h"
#include "config/assemble.h"
#include "config/fault_model_names.h"
#include "config/log_quota.h"
#include "config/policy_settings.h"
#include "config/validate.h"
#include "consensus/quorum.h"

namespace loyal::cli {
namespace {

// The smallest interval that passes validation with the default `window`, which `init` always writes.
constexpr std::uint64_t checkpoint_interval_min = 4 * limits::window_default;

Answer<config::ClientRequest> parse_client(const std::string& text) {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
        return refuse_input(fmt::format("--client {}: expected NAME=PERMS, such as app=read,write", text));
    }
    const Result<std::uint8_t> rights = config::parse_rights(text.substr(equals + 1));
    if (!rights) {
        return refuse_input(fmt::format("--client {}: {}", text, rights.error().message));
    }
    return config::ClientRequest{text.substr(0, equals), *rights};
}

}  // namespace

bool InitArguments::any() const {
    return std::ranges::any_of(given, [](const CLI::Option* option) { return option->count() > 0; });
}

bool InitArguments::has(const char* name) const {
    return std::ranges::any_of(
        given, [name](const CLI::Option* option) { return option->check_name(name) && option->count() > 0; });
}

bool InitArguments::model_selects_crash_mode() const {
    return std::ranges::any_of(given, [](const CLI::Option* option) {
        return option->check_name("--fault-model") && option->count() > 0 &&
               config::parse_fault_model(option->results().front())->crash_mode.has_value();
    });
}

Answer<void> take_clients(InitArguments& arguments) {
    for (const std::string& text : arguments.clients) {
        const config::ClientRequest client = TRY(parse_client(text));
        arguments.options.clients.push_back(client);
    }
    return {};
}

CLI::Option* add_fault_model_option(CLI::App* command, config::InitOptions& options) {
    const auto store = [command, &options](const std::string& name) {
        const CLI::Option* mode = command->get_option_no_throw("--crash-mode");
        const auto named = config::parse_fault_model(
            name, mode != nullptr && mode->count() > 0 ? std::optional(mode->as<config::CrashMode>()) : std::nullopt);
        if (!named) {
            throw CLI::ValidationError("--fault-model", named.error().message);
        }
        options.fault_model = named->model;
        options.crash_mode = named->crash_mode.value_or(options.crash_mode);
    };
    std::map<std::string, std::string> names;
    for (const config::NamedFaultModel& each : config::named_fault_models) {
        names.emplace(each.name, each.name);
    }
    return command
        ->add_option_function<std::string>(
            "--fault-model", store,
            "Kind of faults to tolerate: byzantine needs 3f+1 replicas to tolerate f faulty ones. crash needs 2f+1, "
            "and tolerates no Byzantine replica. crash-recovery is the same as crash: a crashed replica may restart "
            "from its disk. crash-stop runs the same protocol, but a crashed replica refuses to restart (default: "
            "byzantine)")
        ->type_name("MODEL")
        ->transform(choice(names));
}

std::vector<CLI::Option*> add_rule_options(CLI::App* command, config::InitOptions& options) {
    return {
        add_fault_model_option(command, options),
        command
            ->add_option("--crash-mode", options.crash_mode,
                         "For --fault-model crash: with recovery a crashed replica may restart, and with stop it may "
                         "never rejoin (default: recovery)")
            ->type_name("MODE")
            ->transform(choice(std::map<std::string, config::CrashMode>{{"recovery", config::CrashMode::recovery},
                                                                        {"stop", config::CrashMode::stop}})),
        command->add_flag("--experiments", options.experiments,
                          "Allow fault injection (`loyal fault`, `loyal net` and others). Any admin key can then make "
                          "a replica crash or misbehave, so do not use this in production"),
        command
            ->add_option(
                "--history-revisions", options.history_revisions,
                fmt::format("Number of past revisions to keep for `loyal get --rev` and `loyal history`, from {} to {}",
                            limits::history_revisions_min, limits::history_revisions_max))
            ->check(CLI::Range(limits::history_revisions_min, limits::history_revisions_max))
            ->capture_default_str(),
        command
            ->add_option(
                "--checkpoint-interval", options.checkpoint_interval,
                fmt::format("Number of blocks between state checkpoints, from {} to {}. A small interval keeps the log "
                            "short and makes state proofs and checkpoint backups available sooner. A large one lets a "
                            "replica catch up from the log, without a state transfer, after a longer outage",
                            checkpoint_interval_min, config::checkpoint_interval_allowed(limits::lmdb_map_bytes)))
            ->check(CLI::Range(checkpoint_interval_min, limits::checkpoint_interval_max))
            ->capture_default_str()};
}

CLI::Option* add_fewer_faults(CLI::App* command, bool& fewer_faults) {
    return command->add_flag("--fewer-faults", fewer_faults,
                             "Accept 3 replicas under the Byzantine fault model, which tolerate no faulty one");
}

Result<void> check_tolerates_a_fault(consensus::FaultModel model, std::size_t replicas, bool fewer_faults) {
    if (fewer_faults || !config::check_replica_count(model, replicas) || consensus::Quorum::of(model, replicas).f > 0) {
        return {};
    }
    return fail(
        Errc::invalid_argument,
        fmt::format(
            "{} replicas tolerate no Byzantine fault; use 4, or --fault-model crash, or --fewer-faults to accept this",
            replicas));
}

void add_init_options(CLI::App* command, InitArguments& init) {
    config::InitOptions& options = init.options;
    // List options take one argument per occurrence, because the next argument may be the directory.
    init.given = {
        command->add_option("--replicas", options.replicas, "Number of replicas, from 3 to 31")->capture_default_str(),
        command
            ->add_option("--base-port", options.base_port,
                         "Base port P: replica N listens on P+N (peers), P+100+N (clients) and P+200+N (HTTP); 0 picks "
                         "free ports")
            ->capture_default_str(),
        command
            ->add_option("--hosts", options.hosts,
                         "Comma-separated host names or addresses, one per replica (default: 127.0.0.1 for all)")
            ->delimiter(',')
            ->allow_extra_args(false),
        command
            ->add_option("--client", init.clients,
                         "Create a client in addition to \"default\" and \"admin\", with comma-separated permissions "
                         "(read, write, admin, auditor, backup), such as app=read,write; repeatable")
            ->type_name("NAME=PERMS")
            ->allow_extra_args(false),
        add_fewer_faults(command, init.fewer_faults)};
    init.given.append_range(add_rule_options(command, options));
}

CLI::Option* add_ssh_options(CLI::App* command, SshArguments& arguments, const std::string& help) {
    CLI::Option* ssh = command->add_flag("--ssh", arguments.enabled, help)->needs("--hosts");
    add_path_option(command, "--ssh-dir", arguments.directory,
                    "Existing directory on a local disk of every host, in which its replica gets a subdirectory "
                    "(default: the home directory)")
        ->needs(ssh);
    return ssh;
}

void add_policy_options(CLI::App* command, PolicyArguments& arguments) {
    CLI::Option* governed = command->add_flag(
        "--governed", arguments.governed,
        "Limit each organization to its own prefixes, clients and storage quota, and require approvals for anything "
        "beyond them. The organization NAME or org-NAME owns the prefix NAME/");
    command
        ->add_option("--set", arguments.settings,
                     fmt::format("A setting of a governed cluster; repeatable. The settings are {}",
                                 config::policy_settings_help))
        ->type_name("NAME=VALUE")
        ->allow_extra_args(false)
        ->needs(governed);
}

Answer<std::optional<consensus::Policy>> policy_of(const PolicyArguments& arguments,
                                                   const std::vector<config::Description>& members) {
    if (!arguments.governed) {
        return std::nullopt;
    }
    consensus::Policy policy;
    for (const config::Description& each : members) {
        if (each.admin_key) {
            config::add_organization_of(policy, config::admin_name_of(each.name));
        }
    }
    TRY(config::apply_policy_settings(policy, arguments.settings).transform_error(failure_of));
    return policy;
}

}  // namespace loyal::cli
