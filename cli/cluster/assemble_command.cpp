#include "cli/cluster/assemble_command.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "cli/cluster/init_options.h"
#include "cli/cluster/policy_text.h"
#include "cli/terminal/replica_numbers.h"
#include "cli/terminal/unlocked_keys.h"
#include "config/assemble.h"
#include "config/fault_model_names.h"
#include "config/problem.h"
#include "config/validate.h"
#include "consensus/membership.h"
#include "crypto/identity.h"
#include "crypto/token_key.h"

namespace loyal::cli {
namespace {

struct AssembleArguments {
    std::string directory;
    std::vector<std::string> files, clients;
    PolicyArguments policy;
    bool ungoverned = false;
    std::optional<unsigned> approvals;
    config::InitOptions options;
    bool fewer_faults = false;
};

// Formats the cluster ID in groups of eight digits, so that people can compare it by reading it aloud.
std::string grouped_hex(const crypto::Digest& id) {
    std::string text;
    for (std::size_t at = 0; at < id.bytes.size(); at += 4) {
        text += (at == 0 ? "" : " ") + to_hex(id.view().subspan(at, 4));
    }
    return text;
}

// The clients in a cluster file are those of epoch 0, so after a membership change the approvers come from
// `configuration`.
void add_client_rows(std::vector<std::vector<std::string>>& rows, const config::Cluster& cluster,
                     const consensus::Configuration& configuration) {
    const bool has_changed = configuration.epoch.value > 0;
    if (has_changed) {
        std::vector<consensus::Approver> approvers = configuration.approvers;
        std::ranges::sort(approvers, {}, &consensus::Approver::name);
        for (const consensus::Approver& each : approvers) {
            rows.push_back({"client", each.name, "approver"});
        }
    }
    for (const config::ClientEntry& each : cluster.clients) {
        if (has_changed &&
            ((each.rights & config::right_admin) != 0 || configuration.approver(each.public_key) != nullptr)) {
            continue;
        }
        std::vector<std::string> shown = config::names_of_rights(each.rights);
        if (cluster.policy) {
            std::ranges::replace(shown, std::string("admin"), std::string("approver"));
        }
        rows.push_back({"client", each.name, fmt::format("{}", fmt::join(shown, ","))});
    }
}

Answer<config::Parties> parties_in(const AssembleArguments& arguments) {
    config::Parties parties;
    for (const std::string& file : arguments.files) {
        parties.replicas.push_back(TRY(config::load_description(file).transform_error(input_failure_of)));
    }
    for (const std::string& text : arguments.clients) {
        const std::size_t equals = text.rfind('=');
        const auto rights = config::parse_rights(equals == std::string::npos ? "" : text.substr(equals + 1));
        if (!rights) {
            return refuse_input(
                fmt::format("--client {}: expected FILE=RIGHTS, where RIGHTS is a comma-separated list of read, write, "
                            "admin, auditor and backup, such as alice.toml=read,write",
                            text));
        }
        auto description = TRY(config::load_description(text.substr(0, equals)).transform_error(input_failure_of));
        parties.clients.push_back({std::move(description), *rights});
    }
    if (arguments.approvals) {
        parties.approvals = static_cast<std::uint8_t>(*arguments.approvals);
    }
    parties.policy = TRY(policy_of(arguments.policy, parties.replicas));
    return parties;
}

Answer<Exit> assemble(const Globals& globals, const AssembleArguments& arguments) {
    const std::filesystem::path directory = arguments.directory, file = directory / "cluster.toml";
    if (directory.extension() == ".toml") {
        return refuse_input(
            "the first argument must be the output directory, not a .toml file: loyal cluster assemble DIR FILE...");
    }
    const config::Parties parties = TRY(parties_in(arguments));
    if (!arguments.policy.governed && !arguments.ungoverned) {
        return refuse_input(
            "choose who controls the data: --governed limits each organization to its own prefixes and clients, and "
            "--ungoverned lets any one admin key read or delete all data, discard its history and remove any client");
    }
    const auto there = config::load_cluster(file);
    const config::Cluster cluster =
        TRY(config::assemble_cluster(parties, arguments.options).transform_error(failure_of));
    TRY(check_tolerates_a_fault(cluster.fault_model, cluster.replicas.size(), arguments.fewer_faults)
            .transform_error(failure_of));
    const std::string text = config::render_cluster(cluster);
    if (!there || config::render_cluster(there->founded()) != text) {
        TRY(make_directories(directory).transform_error(input_failure_of));
        TRY(write_new_file(file, view_of(text), 0644).transform_error(input_failure_of));
    }
    for (const std::string& warning : config::warnings_about(cluster.fault_model, cluster.replicas.size())) {
        print_error("warning: " + warning + "\n");
    }
    if (cluster.approvals == cluster.membership().configuration().approvers.size()) {
        print_error(
            "warning: membership changes need the approval of every admin key; if one key is lost, the membership can "
            "never be changed\n");
    }
    print_cluster_summary(globals, cluster, {{"file", file.string()}}, "wrote " + file.string());
    return Exit::done;
}

// ---- check

struct CheckArguments {
    std::string file;
    std::vector<std::string> descriptions;
};

Answer<std::string> holder_of(const config::Cluster& cluster, const std::filesystem::path& path, Json& more) {
    const crypto::PublicKey key = TRY(public_key_in(path).transform_error(input_failure_of));
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        if (replica.public_key == key) {
            more["key"] = {{"replica", replica.id}, {"name", replica.stem()}};
            return fmt::format("replica {} ({})", replica.id, replica.stem());
        }
    }
    for (const config::ClientEntry& client : cluster.clients) {
        if (client.public_key == key) {
            more["key"] = {{"client", client.name}};
            return "client " + client.name;
        }
    }
    const consensus::Membership membership = cluster.membership();
    if (const consensus::Approver* approver = membership.configuration().approver(key)) {
        more["key"] = {{"client", approver->name}};
        return "client " + approver->name;
    }
    return refuse(
        Exit::not_allowed, "not_allowed",
        fmt::format("the key {} is not in this cluster file: it does not belong to any of its replicas or clients",
                    crypto::is_token_uri(path.native()) ? "in the token" : path.string()));
}

Answer<Exit> check_cluster_file(const Globals& globals, const CheckArguments& arguments) {
    const std::filesystem::path path = arguments.file.empty() ? globals.cluster : arguments.file;
    const config::Cluster cluster = TRY(load_checked_cluster(path));
    Json more = {{"key", nullptr}};
    std::string holder;
    if (!globals.key.empty() || !globals.as.empty()) {
        holder = "this key belongs to " + TRY(holder_of(cluster, key_path_of(globals, cluster, ""), more)) + "; ";
    }
    for (const std::string& file : arguments.descriptions) {
        TRY(check_described(cluster, file));
    }
    if (!cluster.genesis_state.is_zero() && globals.format != OutputFormat::json) {
        print(
            "this cluster was restored; this command does not check its data, but `loyal cluster check-restore` "
            "does\n");
    }
    more["restored"] = !cluster.genesis_state.is_zero();
    print_cluster_summary(globals, cluster, more,
                          holder + "compare the cluster ID with the other organizations: it must be the same for all");
    return Exit::done;
}

}  // namespace

Answer<config::Cluster> load_checked_cluster(const std::filesystem::path& path) {
    Answer<config::Cluster> cluster = load_cluster_of(path);
    if (!cluster && config::examine_cluster(cluster_path_of(path)).id_mismatch) {
        return refuse(Exit::integrity, "not_authentic", cluster.error().message);
    }
    return cluster;
}

Answer<config::Description> check_described(const config::Cluster& cluster, const std::string& file) {
    const config::Description described = TRY(config::load_description(file).transform_error(input_failure_of));
    const auto is_client = [&cluster](const std::string& name, const crypto::PublicKey& key, std::uint8_t rights) {
        return std::ranges::any_of(cluster.clients, [&](const auto& each) {
            return each.name == name && each.public_key == key && (each.rights & rights) == rights;
        });
    };
    const auto is_it = [&described](const config::ReplicaEntry& each) {
        return each.public_key == described.key && each.name == described.name &&
               described.address ==
                   consensus::Address{each.advertise, each.peer_port, each.client_port, each.http_port};
    };
    const auto& founders = cluster.founded().replicas;
    const bool fits = described.is_client()
                          ? is_client(described.name, described.key, 0)
                          : std::ranges::any_of(founders, is_it) &&
                                (!described.admin_key || is_client(config::admin_name_of(described.name),
                                                                   *described.admin_key, config::right_admin));
    if (!fits) {
        return refuse(
            Exit::integrity, "not_authentic",
            fmt::format(
                "the cluster file does not list {} with the keys and address given in {}; do not use this cluster file",
                described.name, file));
    }
    return described;
}

void print_cluster_summary(const Globals& globals, const config::Cluster& cluster, const Json& more,
                           const std::string& last) {
    const consensus::Membership membership = cluster.membership();
    const consensus::Quorum quorum = membership.quorum();
    const consensus::Configuration& configuration = membership.configuration();
    Json replicas = Json::array(), clients = Json::array(), approvers = Json::array();
    std::vector<std::vector<std::string>> rows;
    for (const config::ReplicaEntry& each : cluster.replicas) {
        replicas.push_back({{"id", each.id},
                            {"name", each.stem()},
                            {"advertise", each.advertise},
                            {"peer_port", each.peer_port},
                            {"client_port", each.client_port},
                            {"http_port", each.http_port},
                            {"public_key", to_hex(each.public_key.bytes)}});
        rows.push_back({fmt::format("replica {}", each.id), each.stem(), peer_address_of(each)});
    }
    for (const config::ClientEntry& each : cluster.clients) {
        const std::vector<std::string> rights = config::names_of_rights(each.rights);
        clients.push_back({{"name", each.name}, {"rights", rights}, {"public_key", to_hex(each.public_key.bytes)}});
    }
    for (const consensus::Approver& each : configuration.approvers) {
        approvers.push_back({{"name", each.name}, {"public_key", to_hex(each.key.bytes)}});
    }
    add_client_rows(rows, cluster, configuration);
    if (globals.format == OutputFormat::json) {
        Json document = {{"cluster_id", cluster.cluster_id.hex()},
                         {"epoch", membership.epoch().value},
                         {"fault_model", config::name_of(cluster.fault_model)},
                         {"n", quorum.n},
                         {"f", quorum.f},
                         {"quorum", quorum.q},
                         {"approvals", configuration.approvals_needed()},
                         {"experiments", cluster.experiments},
                         {"replicas", replicas},
                         {"clients", clients},
                         {"approvers", approvers},
                         {"governance", policy_json(configuration.policy)}};
        document.update(more);
        print_json(document);
        return;
    }
    print(table(rows));
    print(configuration.policy ? policy_text(*configuration.policy) : "");
    print(fmt::format("tolerates {} faulty {} ({} fault model); a membership change needs {} of {} approvals\n",
                      quorum.f, quorum.f == 1 ? "replica" : "replicas", config::fault_model_name(cluster),
                      configuration.approvals_needed(), configuration.approvers.size()));
    print(cluster.experiments
              ? "experiments are allowed: any admin key can make any replica crash or behave maliciously\n"
              : "");
    print(fmt::format("cluster {}\n{}\n", grouped_hex(cluster.cluster_id), last));
}

void add_assemble_commands(CLI::App& cluster, CommandContext& context) {
    auto parts = std::make_shared<AssembleArguments>();
    CLI::App* command = add_command(
        cluster, "assemble",
        "Create cluster.toml from the replicas' public descriptions\n"
        "Their owners generate their own keys with `loyal key new`",
        "loyal cluster assemble shared org-a.toml org-b.toml org-c.toml org-d.toml --governed\n"
        "  loyal cluster assemble shared org-?.toml --governed --set retention=7d --client audit.toml=auditor");
    add_path_option(command, "dir", parts->directory, "Directory to write cluster.toml to; it is created if necessary")
        ->required();
    add_path_option(command, "file", parts->files,
                    "Public description file (NAME.toml) of each replica; replica IDs are assigned in this order, "
                    "starting at 0")
        ->required();
    command
        ->add_option(
            "--client", parts->clients,
            "Add a client, given its public description file and its comma-separated permissions on all keys (read, "
            "write, admin, auditor, backup); repeatable")
        ->type_name("FILE=RIGHTS")
        ->allow_extra_args(false);
    command
        ->add_option("--approvals", parts->approvals,
                     "Number of admin keys that must approve a membership change (default: a quorum of the admin keys, "
                     "such as 3 of 4)")
        ->check(CLI::Range(std::size_t{1}, limits::approvers_max));
    add_policy_options(command, parts->policy);
    command
        ->add_flag("--ungoverned", parts->ungoverned,
                   "Let any one admin key read or delete all data, discard its history and remove any client. Either "
                   "this option or --governed is required")
        ->excludes("--governed");
    add_fewer_faults(command, parts->fewer_faults);
    (void)add_rule_options(command, parts->options);
    when_chosen(command, context, [&context, parts] { return assemble(context.globals, *parts); });

    auto checked = std::make_shared<CheckArguments>();
    command = add_command(cluster, "check",
                          "Verify a cluster.toml, and show its members and cluster ID\n"
                          "It lists the replicas and the clients. It exits with 5 if the key given with --key or --as "
                          "is not in the file, and with 6 if the file was altered or does not match a description",
                          "loyal cluster check cluster.toml --key org-b.key\n"
                          "  loyal cluster check cluster.toml org-b.toml --key org-b.key");
    add_path_option(command, "path", checked->file,
                    "The cluster.toml to check, or its directory (default: the value of --cluster)");
    add_path_option(command, "file", checked->descriptions,
                    "Public description files whose names, keys and addresses must appear in the cluster file");
    when_chosen(command, context, [&context, checked] { return check_cluster_file(context.globals, *checked); });
}

}  // namespace loyal::cli
