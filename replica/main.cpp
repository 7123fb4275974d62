// The entry point of loyald, which runs one replica. Startup validates the configuration, key and data directory, and
// reports each problem with its remedy. Each kind of failure has its own exit code (base/fatal.h).
#include <spdlog/spdlog.h>
#include <sys/prctl.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <exception>
#include <thread>
#include <utility>

#include "base/arguments/empty_arguments.h"
#include "base/arguments/help_format.h"
#include "base/arguments/path_arguments.h"
#include "base/daemon.h"
#include "base/fast_paths.h"
#include "base/safe_text.h"
#include "base/signals.h"
#include "crypto/bulk_cipher.h"
#include "faults/traitor_file.h"
#include "net/resolver.h"
#include "replica/allocator.h"
#include "replica/check.h"
#include "replica/disk/fatal_of.h"
#include "replica/experiments.h"
#include "replica/faults/lasting_fault.h"
#include "replica/links/descriptor_budget.h"
#include "replica/operations/log.h"
#include "replica/replica.h"

namespace {

using loyal::fatal;
using loyal::FatalCode;
using loyal::replica::Host;
using loyal::replica::HostServices;
using loyal::replica::log_as;

struct Arguments {
    std::string config = ".";
    loyal::replica::HostOptions host;
    loyal::replica::LocalOptions local;
    bool init = false;
    bool check = false;
    std::string fault;
    std::string start_after;
    int oom_exit_code = std::to_underlying(FatalCode::system);
    loyal::replica::UpgradeOptions upgrade;
    std::vector<std::string> all;  // The full command line, starting with the program name.
};

void define(CLI::App& app, Arguments& arguments) {
    loyal::add_path_option(&app, "--config", arguments.config,
                           "Path of cluster.toml, or of the directory that contains it")
        ->required();
    app.add_option("--id", arguments.host.id,
                   "ID of the replica to run. Not needed with --key or --join, which also identify the replica");
    loyal::add_path_option(
        &app, "--key", arguments.host.key,
        "File with this replica's private key (default: keys/NAME.key next to cluster.toml, where NAME is "
        "the replica's name, or replica-ID if it has none)");
    loyal::add_path_option(
        &app, "--data", arguments.host.data,
        "Data directory (default: data/NAME next to cluster.toml, where NAME is the replica's name, or "
        "replica-ID if it has none)");
    CLI::Option* join = loyal::add_path_option(
        &app, "--join", arguments.host.join,
        "Join an existing cluster as the replica in this description file, which `loyal key new` "
        "creates. Once an approved membership change adds the replica, it copies the state and becomes "
        "a member. The option can stay in place for later starts");
    app.add_option("--listen", arguments.host.listen,
                   "Address to bind for the peer and client ports (default: `listen` in cluster.toml; if that is not "
                   "set, the replica's advertised IP address, or all addresses if it advertises a host name)");
    loyal::add_path_option(
        &app, "--local", arguments.local.file,
        "Per-host settings file for the log, the audit log, HTTP and peer addresses; reloaded on SIGHUP (default: "
        "NAME.local.toml next to cluster.toml, if the key file is NAME.key)");
    app.add_flag("--init", arguments.init,
                 "Create the data directory and exit. Use it only for a replica that has never run; a replica that "
                 "lost its data must start without --init")
        ->excludes(join);
    app.add_flag("--check", arguments.check,
                 "Report what a start with the other options would do, and exit: validate the configuration files, "
                 "key, data directory and ports, and test whether the peers are reachable. Reports all problems and "
                 "changes nothing, so it is safe while the replica is running");
    app.add_flag("--hold-upgrade", arguments.upgrade.hold,
                 "Keep the cluster on its current feature version during a rolling upgrade. This release adds no "
                 "feature version, so the option has no effect, and a rollback to 0.7.0 does not need it. With it, a "
                 "replica whose data is below feature version 10 does not start")
        ->envname("LOYAL_HOLD_UPGRADE");
    app.add_option(
           "--upgrade-without", arguments.upgrade.without,
           "Comma-separated IDs of permanently lost replicas that a rolling upgrade should not wait for before it "
           "switches to the new cluster feature version. Takes effect once a quorum of replicas runs with it")
        ->delimiter(',');
    app.add_option("--fault", arguments.fault,
                   "Inject this fault from the start, for example \"byzantine silent\" (see `loyal fault set --help`). "
                   "Requires a cluster created with --experiments");
    app.add_option("--start-after", arguments.start_after,
                   "Simulate downtime by waiting this long, for example 3s, before opening the ports and the data "
                   "directory. Requires a cluster created with --experiments");
    loyal::add_path_option(
        &app, "--log-file", arguments.local.log_file,
        "Append the log to this file, which is reopened on SIGHUP (default: [log] file in the per-host "
        "settings file, or else standard error)");
    app.add_option("--log-level", arguments.local.log_level,
                   "Minimum severity to log: trace, debug, info, warn or error (default: [log] level in the per-host "
                   "settings file, or else info)")
        ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}));
    app.add_option("--oom-exit-code", arguments.oom_exit_code,
                   "Exit code if the replica runs out of memory after it has started, so that a supervisor can restart "
                   "it in that case, but not after the other causes of code 71 (default: 71)")
        ->check(CLI::Range(1, 125));
    app.set_version_flag("--version", std::string("loyald ") + LOYAL_VERSION);
    app.footer("Example: loyald --config loyal-cluster/cluster.toml --id 0");
}

void start_logging(const Arguments& arguments) {
    loyal::replica::start_log();
    loyal::replica::set_log_level(arguments.local.log_level.empty() ? "info" : arguments.local.log_level);
    log_as(arguments.host.id ? std::to_string(*arguments.host.id) : "?");
}

loyal::config::Cluster load(const Arguments& arguments) {
    auto cluster = loyal::config::load_cluster(arguments.config);
    if (!cluster) {
        fatal(FatalCode::config, cluster.error().message);
    }
    return std::move(*cluster);
}

// Checks the options that depend on the cluster file.
loyal::Result<void> check_options(const Arguments& arguments, const loyal::config::Cluster& cluster) {
    for (const auto& [option, value] :
         {std::pair("--fault", &arguments.fault), std::pair("--start-after", &arguments.start_after)}) {
        if (!value->empty() && *value != "none" && !cluster.experiments) {
            return loyal::fail(
                loyal::Errc::invalid_argument,
                std::string(option) +
                    " requires a cluster that allows experiments (see `loyal cluster init --experiments`)");
        }
    }
    if (const auto down = loyal::faults::parse_duration_ms(arguments.start_after);
        !down && !arguments.start_after.empty()) {
        return loyal::fail(down.error().code, "--start-after: " + down.error().message);
    }
    return check_upgrade(arguments.upgrade, cluster);
}

template <class T>
T or_fatal(loyal::replica::StartResult<T> result, HostServices* running = nullptr) {
    if (!result) {
        if (running != nullptr) {
            running->stop(std::string(name_of(result.error().code)));
        }
        fatal(result.error().code, result.error().message);
    }
    if constexpr (!std::is_void_v<T>) {
        return std::move(*result);
    }
}

struct FirstFault {
    std::string line, source;
};

// Returns the initial fault and a description of its source. The command line takes precedence over a fault stored in
// the data directory, which takes precedence over cluster.toml.
loyal::Result<FirstFault> choose_fault(const Arguments& arguments, const Host& host) {
    if (!arguments.fault.empty()) {
        const std::string line = TRY(loyal::faults::load_traitor_files(arguments.fault));
        return FirstFault{line, "--fault"};
    }
    if (!host.cluster().experiments) {
        return FirstFault{"none", ""};
    }
    const std::string kept = TRY(loyal::replica::kept_fault(host.data()));
    if (!kept.empty()) {
        return FirstFault{kept, (host.data() / "fault").string()};
    }
    const std::string own = host.entry().fault;
    return FirstFault{own.empty() ? "none" : own, "[[replica]] " + host.label() + " fault in " + arguments.config};
}

loyal::Result<void> check_fault(const Arguments& arguments, const Host& host) {
    const FirstFault first = TRY(choose_fault(arguments, host));
    return loyal::replica::check_first_fault(first.line, host).transform_error([&](const loyal::Error& why) {
        return loyal::Error{why.code, first.source + ": " + why.message};
    });
}

// Simulates a powered-off machine for --start-after. Nothing is open yet, and SIGTERM ends the process.
void stay_down(const Arguments& arguments) {
    if (arguments.start_after.empty()) {
        return;
    }
    const std::uint64_t down_ms = loyal::faults::parse_duration_ms(arguments.start_after).value_or(0);
    (void)::prctl(PR_SET_NAME, "loyald");  // after execve of /proc/self/exe it would be "exe"
    spdlog::info("event=down for_ms={}", down_ms);
    std::this_thread::sleep_for(std::chrono::milliseconds(down_ms));
}

[[noreturn]] void end(const Host& host, HostServices& services, FatalCode code, const std::string& why) {
    loyal::replica::mark_stopped(host.data());
    services.stop(std::string(name_of(code)));
    fatal(code, why);
}

// Runs one Replica per epoch until the process is stopped.
void serve(const Arguments& arguments, Host& host, HostServices& services, loyal::replica::OpenedData& data) {
    const auto first = choose_fault(arguments, host);
    if (!first) {
        end(host, services, FatalCode::config, first.error().message);
    }
    auto [fault, source] = *first;
    // Resolves the names to listen on while SIGTERM still ends the process, because a lookup can take seconds.
    for (const std::string& listen : {host.entry().listen, services.http_host(host.entry())}) {
        if (const auto found = loyal::net::address_to_bind(listen); !found) {
            end(host, services, FatalCode::port_in_use, "cannot listen on " + listen + ": " + found.error().message);
        }
    }
    loyal::replica::hold_signals(true);
    for (;;) {
        if (host.is_long_gone()) {
            end(host, services, FatalCode::retired, host.retire());
        }
        log_as(host.label());
        auto replica = std::make_unique<loyal::replica::Replica>(
            loyal::replica::ReplicaOptions{fault, arguments.all, arguments.upgrade}, host, services, data);
        if (const auto begun = replica->begin_first_fault(); !begun && !source.empty()) {
            end(host, services, FatalCode::config, source + ": " + begun.error().message);
        } else if (!begun) {
            spdlog::warn("event=fault_ended why=\"{}\"", begun.error().message);
        }
        if (const auto listening = replica->listen(); !listening) {
            end(host, services, FatalCode::port_in_use, listening.error().message);
        }
        loyal::set_out_of_memory_exit_code(arguments.oom_exit_code);
        loyal::replica::Ending ending = replica->run();
        replica.reset();
        if (ending.retired) {
            end(host, services, FatalCode::retired, host.retire());
        }
        if (!ending.next) {
            return loyal::replica::mark_stopped(host.data());
        }
        fault = ending.fault;
        source.clear();
        host.enter(std::move(*ending.next));
        or_fatal(loyal::replica::reopen_data_directory(host.cluster(), data, ending.state_is_whole), &services);
    }
}

int run(const Arguments& arguments) {
    if (const auto known = loyal::leave_out_fast_paths(); !known) {
        fatal(FatalCode::config, known.error().message);
    }
    if (arguments.check) {
        return loyal::replica::check_start(
            arguments.config, arguments.host, arguments.local,
            {arguments.init, [&](const loyal::config::Cluster& cluster) { return check_options(arguments, cluster); },
             [&](const Host& host) {
                 return check_hold(arguments.upgrade, host.data()).and_then([&] {
                     return check_fault(arguments, host);
                 });
             }});
    }
    Host host = or_fatal(Host::find(load(arguments), arguments.host));
    log_as(host.label());
    if (const auto sound = check_options(arguments, host.cluster()); !sound) {
        fatal(FatalCode::config, sound.error().message);
    }
    if (const auto possible = check_hold(arguments.upgrade, host.data()); !possible) {
        fatal(FatalCode::config, possible.error().message);
    }
    if (const auto budget = loyal::replica::descriptor_budget(host.cluster().replicas.size()); !budget.is_enough) {
        fatal(FatalCode::system, budget.shortage);
    }
    stay_down(arguments);
    // Before the log and the audit log are opened, because their files may be inside the data directory.
    const std::vector<std::string> warnings = or_fatal(loyal::replica::prepare_data_directory(
        host.cluster(), host.birth(), host.data(), host.start_mode(arguments.init)));
    if (arguments.init) {
        std::printf("created %s for replica %s; start it without --init\n",
                    loyal::terminal_safe(host.data().string(), loyal::Lines::escaped).c_str(), host.label().c_str());
        return 0;
    }
    const std::unique_ptr<HostServices> services = or_fatal(HostServices::start(
        arguments.local, {arguments.config, host.cluster(), host.entry(), host.key_path(), host.data()}));
    const auto open = host.is_learner() ? loyal::replica::open_learner_directory : loyal::replica::open_data_directory;
    auto data = or_fatal(open(host.cluster(), host.birth(), host.data(), &services->audit()), services.get());
    data.warnings.insert(data.warnings.begin(), warnings.begin(), warnings.end());
    if (const auto kept = host.keep(host.cluster().membership()); !kept) {
        end(host, *services, loyal::replica::fatal_code_of(kept.error().code), kept.error().message);
    }
    host.enter(host.cluster());
    serve(arguments, host, *services, data);
    services->stop("signal");
    return 0;
}

}  // namespace

#ifdef LOYAL_MIMALLOC
// Runs before the initializers of the shared libraries, whose first allocation makes mimalloc map 32 MiB.
[[gnu::used, gnu::section(".preinit_array")]] constexpr auto before_libraries = &loyal::exit_when_out_of_memory;
#endif

int main(int argc, char** argv) {
    loyal::exit_on_stop_signals();
    loyal::exit_when_out_of_memory();
    Arguments arguments;
    arguments.all.assign(argv, argv + argc);
    CLI::App app("loyald: run one replica of a LoyalKV cluster");
    loyal::use_help_format(app);
    define(app, arguments);
    try {
        loyal::parse_arguments(app, argc, argv);
    } catch (const CLI::ParseError& error) {
        const int code = app.exit(error);
        return code == 0 ? 0 : std::to_underlying(FatalCode::config);
    }
    loyal::prepare_to_serve();
    loyal::replica::hold_hangups();
    loyal::replica::configure_allocator();
    loyal::crypto::initialize();
    loyal::crypto::use_bulk_cipher(loyal::crypto::openssl_cipher);
    start_logging(arguments);
    try {
        return run(arguments);
    } catch (const std::exception& error) {
        fatal(FatalCode::internal, error.what());
    }
}
