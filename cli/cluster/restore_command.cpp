// `loyal restore`: creates a new cluster from a backup file, the data directories of stopped replicas, or etcd.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/text/phrases.h"
#include "cli/cluster/backup_keys.h"
#include "cli/cluster/backup_origin.h"
#include "cli/cluster/init_options.h"
#include "cli/cluster/restore_from_etcd.h"
#include "cli/command.h"
#include "cli/terminal/progress.h"
#include "client/backup/packed_file.h"
#include "client/backup/restore.h"
#include "client/backup/restore_from_data.h"
#include "client/backup/restore_parameters.h"
#include "config/assemble.h"
#include "config/founders.h"

namespace loyal::cli {

namespace {

struct RestoreArguments {
    std::string file;
    std::string directory;
    std::string decrypt_with;
    std::vector<std::string> data, members;
    bool keep_clients = false, new_clients = false, may_lose_writes = false, trust_directories = false;
    bool keep_permissions = false, ungoverned = false;
    BackupOrigin origin;
    InitArguments init;
    EtcdArguments etcd;
};

void inherit_settings(const config::Cluster& old, const InitArguments& given, config::InitOptions& init) {
    init.timers = old.timers;
    if (!given.has("--checkpoint-interval")) {
        init.checkpoint_interval = old.checkpoint_interval;
    }
    if (!given.has("--history-revisions")) {
        init.history_revisions = old.history_revisions;
    }
    if (!given.has("--replicas")) {
        init.replicas = old.replicas.size();
    }
    if (!given.has("--fault-model")) {
        init.fault_model = old.fault_model;
    }
}

// A size that is taken over from the old cluster was accepted before.
Result<void> check_chosen_size(const RestoreArguments& arguments, consensus::FaultModel old_model) {
    const InitArguments& given = arguments.init;
    if (!given.has("--replicas") && arguments.members.empty()) {
        return {};
    }
    return check_tolerates_a_fault(given.has("--fault-model") ? given.options.fault_model : old_model,
                                   arguments.members.empty() ? given.options.replicas : arguments.members.size(),
                                   given.fewer_faults);
}

Answer<std::vector<config::Description>> described_members(const RestoreArguments& arguments) {
    std::vector<config::Description> members;
    for (const std::string& file : arguments.members) {
        auto member = TRY(config::load_description(file).transform_error(input_failure_of));
        members.push_back(std::move(member));
    }
    return members;
}

// The facts reported about a restored cluster, whether it came from a backup or from data directories.
struct Restored {
    const config::Cluster& old;
    const kvstore::StateMeta& meta;
    std::uint64_t keys;
    const config::InitReport& made;
    bool is_proved;  // True if replica signatures prove the restored state.
    std::uint64_t skipped;
};

void warn_of_lost_admins(const config::Cluster& old, const config::Cluster& made) {
    const std::optional<consensus::Policy> before = old.membership().configuration().policy;
    if (!before || !made.policy) {
        return;
    }
    for (const consensus::Organization& each : before->organizations) {
        const consensus::Organization* after = made.policy->named(each.name);
        if (!each.admin.empty() && after != nullptr && after->admin.empty()) {
            print_error(fmt::format(
                "warning: organization {0} has no admin, because no --member has the admin key {1}; only approved "
                "changes can manage its clients. Assign one with `loyal members set admin.{0}=APPROVER`\n",
                each.name, each.admin));
        }
    }
}

void warn_of_members_without_organization(const config::Cluster& old, const config::Cluster& made) {
    const consensus::Configuration before = old.membership().configuration(), after = made.membership().configuration();
    for (const consensus::Member& member : after.members) {
        const std::string admin = config::admin_name_of(member.name);
        const auto is_admin = [&admin](const consensus::Approver& each) { return each.name == admin; };
        if (after.policy && std::ranges::any_of(after.approvers, is_admin) &&
            std::ranges::none_of(before.approvers, is_admin)) {
            print_error(
                fmt::format("warning: {1} manages no organization, because it is not an approver in the restored "
                            "state; it can approve changes, but has no access to data. "
                            "Give it one with `loyal members set prefixes.{0}=PREFIX admin.{0}={1}`\n",
                            member.name, admin));
        }
    }
}

void warn_of_reused_keys(const config::Cluster& old, const config::Cluster& made) {
    const consensus::Membership membership = old.membership();
    std::set<std::string> names;
    for (std::uint32_t epoch = 0; epoch <= membership.epoch().value; ++epoch) {
        for (const config::ReplicaEntry& each : made.replicas) {
            if (membership.configuration(consensus::Epoch(epoch)).member(each.public_key) != nullptr) {
                names.insert(each.stem());
            }
        }
    }
    if (!names.empty()) {
        print_error(
            fmt::format("warning: these members reuse a replica key of the old cluster: {}. A leaked copy of such a "
                        "key is valid in the new cluster too; "
                        "to use new keys, restore again with descriptions from `loyal key new`\n",
                        fmt::join(names, ", ")));
    }
}

void warn_of(const Restored& restored) {
    warn_of_long_revisions(restored.meta.revision.value + restored.skipped + 1);
    warn_of_reused_keys(restored.old, restored.made.cluster);
    warn_of_lost_admins(restored.old, restored.made.cluster);
    warn_of_members_without_organization(restored.old, restored.made.cluster);
    for (const std::string& warning : restored.made.warnings) {
        print_error("warning: " + warning + "\n");
    }
    constexpr std::int64_t harmless_skew_ms = 60'000;  // The clocks of two machines always differ a little.
    if (age_ms(restored.meta.hlc) < -harmless_skew_ms) {
        print_error(fmt::format(
            "warning: this machine's clock is behind the time of the restored state ({}). The new cluster's "
            "timestamps stand still until its clocks reach that time, which delays erasures and the expiry of client "
            "sessions; if this clock is wrong, correct it before you start the cluster\n",
            rfc3339(restored.meta.hlc.wall_ms())));
    }
}

Json restored_json(const RestoreArguments& arguments, const Restored& restored) {
    const config::Cluster& made = restored.made.cluster;
    return Json{{"directory", arguments.directory},
                {"cluster_id", made.cluster_id.hex()},
                {"genesis_state", made.genesis_state.hex()},
                {"state_format", static_cast<unsigned>(made.first_state_format())},
                {"from", Json{{"cluster_id", restored.old.cluster_id.hex()},
                              {"epoch", restored.old.membership().epoch().value},
                              {"height", restored.meta.height.value},
                              {"sequence", restored.meta.height.value},
                              {"proved_by_signatures", restored.is_proved}}},
                {"keys", restored.keys},
                {"revision", restored.meta.revision.value},
                {"n", made.replicas.size()}};
}

// `input` holds the options with which a member names the input of the restore.
void print_how_to_start(const RestoreArguments& arguments, const char* input) {
    if (arguments.members.empty()) {
        // A backup holds no private keys, and `loyal cluster up` needs one to check that the cluster serves requests.
        print(fmt::format("start it with: loyal cluster up {}{}\n", arguments.directory,
                          arguments.keep_clients ? " --key OLD_ADMIN_KEY" : ""));
    } else {
        print(fmt::format(
            "send each member {0}/cluster.toml and {0}/{1}; the member checks the restore, builds its data directory, "
            "and starts its replica without --init:\n"
            "  loyal cluster check-restore cluster.toml {2} --member NAME.toml --key NAME.key --create-data NAME\n"
            "  loyald --config cluster.toml --key NAME.key --data NAME\n",
            arguments.directory, config::restore_parameters_name, input));
    }
}

void print_restored(const RestoreArguments& arguments, const Restored& restored) {
    const config::Cluster& made = restored.made.cluster;
    print(fmt::format(
        "{}: a new cluster of {} replicas, {}, with {} keys at revision {}, from cluster {} after block {}\n",
        arguments.directory, made.replicas.size(), made.cluster_id.short_hex(), restored.keys,
        restored.meta.revision.value, restored.old.cluster_id.short_hex(), restored.meta.height.value));
    print_how_to_start(arguments, arguments.data.empty()
                                      ? "--old-cluster OLD_CLUSTER --from-file BACKUP"
                                      : "--old-cluster OLD_CLUSTER --own-data OLD_DATA --from-data OTHER_DATA");
}

// ---- From a backup

Answer<Exit> restore_file(const Globals& globals, const RestoreArguments& arguments) {
    ProgressLine progress;
    backup::RestoreOptions options;
    options.file = arguments.file;
    options.decryption = TRY(decryption_of(arguments.decrypt_with));
    options.check_origin = [&](const backup::BackupFacts& from) {
        return check_backup_origin(globals, arguments.origin, arguments.file, from).and_then([&] {
            return check_chosen_size(arguments, from.cluster.fault_model);
        });
    };
    options.keep_clients = arguments.keep_clients;
    options.ungoverned = arguments.ungoverned;
    options.drops_approvers = !arguments.keep_permissions;
    options.directory = arguments.directory;
    options.init = arguments.init.options;
    options.members = TRY(described_members(arguments));
    options.settle = [&arguments](const backup::BackupFacts& from, config::InitOptions& init) {
        inherit_settings(from.cluster, arguments.init, init);
    };
    options.on_progress = [&progress](double fraction) {
        if (progress.due()) {
            progress.show(ProgressLine::bar(fraction));
        }
    };
    Result<backup::RestoreReport> done = backup::restore_backup(options);
    progress.clear();
    const backup::RestoreReport report = TRY(std::move(done).transform_error(input_failure_of));
    const backup::BackupFacts& from = report.from;
    const Restored restored{from.cluster,  from.meta, from.keys, report.made, from.proved_by_signatures(),
                            report.skipped};
    warn_of(restored);
    if (globals.format == OutputFormat::json) {
        Json document = restored_json(arguments, restored);
        document["clients_kept"] = report.clients_kept;
        document["skipped"] = report.skipped;
        print_json(document);
    } else {
        if (report.clients_kept > 0) {
            print(fmt::format("{} clients keep their keys and permissions, and need the new cluster.toml\n",
                              report.clients_kept));
        }
        print(fmt::format(
            "to check only the root hash: loyal backup verify {} --cluster OLD_CLUSTER "
            "--restored {} --skipped {}{}\n",
            arguments.file, arguments.directory, report.skipped, options.ungoverned ? " --ungoverned" : ""));
        print_restored(arguments, restored);
    }
    return Exit::done;
}

// ---- From etcd

Answer<Exit> restore_etcd_file(const Globals& globals, const RestoreArguments& arguments,
                               const std::filesystem::path& file) {
    if (arguments.keep_clients || !arguments.decrypt_with.empty()) {
        return refuse_input("restore: --keep-clients and --decrypt-with do not apply to an etcd snapshot; omit them");
    }
    TRY(check_etcd_origin(globals, arguments.origin, arguments.file).transform_error(origin_failure_of));
    TRY(check_chosen_size(arguments, consensus::FaultModel::byzantine).transform_error(failure_of));
    const auto members = TRY(described_members(arguments));
    const auto has_admin = [](const config::Description& member) { return member.admin_key.has_value(); };
    if (std::ranges::count_if(members, has_admin) > 1 && !arguments.etcd.policy.governed && !arguments.ungoverned) {
        return refuse_input(
            "restore: choose who controls the data: --governed limits each organization to its own prefixes and "
            "clients, and --ungoverned lets any one admin key read or delete all data");
    }
    TRY(restore_from_etcd(globals, file, arguments.directory, arguments.init.options, members, arguments.etcd,
                          arguments.may_lose_writes));
    if (globals.format != OutputFormat::json) {
        print_how_to_start(arguments, "--from-file SNAPSHOT");
    }
    return Exit::done;
}

// ---- From data directories

Json survivors_json(const backup::DataRestoreReport& report) {
    constexpr std::array<const char*, 4> bases = {"genesis", "checkpoint", "folders", "word"};
    Json directories = Json::array();
    for (const backup::DirectoryReport& directory : report.directories) {
        directories.push_back(Json{{"data", directory.path.string()},
                                   {"replica", directory.replica ? Json(*directory.replica) : Json()},
                                   {"committed", directory.committed.value},
                                   {"locked", directory.locked.value},
                                   {"voted", directory.voted.value},
                                   {"sound", directory.doubt.empty()},
                                   {"doubt", directory.doubt.empty() ? Json() : Json(directory.doubt)},
                                   {"damage", directory.damage}});
    }
    return Json{{"folders", std::move(directories)},
                {"sound", report.sound},
                {"needed", report.needed},
                {"complete", report.losses.empty()},
                {"losses", report.losses},
                {"basis", bases.at(static_cast<std::size_t>(report.basis))},
                {"basis_sequence", report.basis_height.value},
                {"certified_sequence", report.certified.value},
                {"clients_kept", report.clients_kept},
                {"keys_copied", report.keys_copied},
                {"skipped", report.skipped}};
}

std::string basis_text(const backup::DataRestoreReport& report) {
    const std::string state = fmt::format("the state after block {}", report.basis_height.value);
    const bool signs = report.from.fault_model == consensus::FaultModel::byzantine;
    switch (report.basis) {
        case backup::StateBasis::genesis: return "the cluster's initial (genesis) state";
        case backup::StateBasis::checkpoint:
            return state + (signs ? ", whose root hash was signed by a quorum" : ", a checkpoint");
        case backup::StateBasis::directories:
            return state + (signs ? ", on which enough data directories agree" : ", as found in the data directory");
        case backup::StateBasis::word: break;
    }
    return state + ", which is NOT VERIFIED";
}

void print_survivors(const backup::DataRestoreReport& report) {
    std::vector<std::vector<std::string>> rows = {{"FOLDER", "REPLICA", "COMMITTED", "LOCKED", "VOTED", "SOUND"}};
    for (const backup::DirectoryReport& directory : report.directories) {
        rows.push_back({directory.path.string(), directory.replica ? std::to_string(*directory.replica) : "-",
                        std::to_string(directory.committed.value), std::to_string(directory.locked.value),
                        std::to_string(directory.voted.value), directory.doubt.empty() ? "yes" : "no"});
    }
    print(table(rows));
    print(fmt::format("started from {}\n", basis_text(report)));
    const std::uint64_t begun = report.basis_height.value, last = report.meta.height.value;
    const std::uint64_t certified = std::max(begun, report.certified.value);
    if (certified > begun) {
        print(fmt::format(
            "executed blocks {} to {}, {}\n", begun + 1, certified,
            report.from.fault_model == consensus::FaultModel::byzantine
                ? "which a quorum signed"
                : "taken on trust from the data directories, because replicas do not sign in the crash fault model"));
    }
    if (last > certified) {
        print(fmt::format("executed blocks {} to {}, which these replicas voted for\n", certified + 1, last));
    }
    if (report.losses.empty()) {
        print(fmt::format(
            "no acknowledged write is missing: {} sound data directories from {} replicas, and {} are needed\n",
            report.sound, report.from.replicas.size(), report.needed));
    } else {
        print(fmt::format("WRITES AFTER {} MAY BE MISSING: {}\n", rfc3339(report.meta.hlc.wall_ms()),
                          fmt::join(report.losses, "; ")));
    }
    if (report.clients_kept > 0) {
        print(fmt::format("{} clients keep their keys and permissions, and need the new cluster.toml{}\n",
                          report.clients_kept,
                          report.keys_copied.empty()
                              ? ""
                              : fmt::format("; the key files of {} of them were copied", report.keys_copied.size())));
    }
}

Failure data_restore_failure(const Error& error) {
    return error.code == Errc::unavailable ? Failure{Exit::negative, "may_lose_writes", error.message}
                                           : input_failure_of(error);
}

Answer<Exit> restore_directories(const Globals& globals, const RestoreArguments& arguments) {
    ProgressLine progress;
    backup::DataRestoreOptions options;
    options.cluster = TRY(cluster_of_data(globals, arguments.data.front()));
    TRY(check_chosen_size(arguments, options.cluster.fault_model).transform_error(failure_of));
    options.directories.assign(arguments.data.begin(), arguments.data.end());
    options.directory = arguments.directory;
    options.init = arguments.init.options;
    options.members = TRY(described_members(arguments));
    options.settle = [&arguments](const config::Cluster& old, config::InitOptions& init) {
        inherit_settings(old, arguments.init, init);
    };
    options.new_clients = arguments.new_clients;
    options.ungoverned = arguments.ungoverned;
    options.drops_approvers = !arguments.keep_permissions;
    options.may_lose_writes = arguments.may_lose_writes;
    options.trust_directories = arguments.trust_directories;
    options.on_note = [&progress](const std::string& note) {
        progress.clear();
        print_error("note: " + note + "\n");
    };
    options.on_step = [&progress](const std::string& step) {
        if (progress.due()) {
            progress.show(step);
        }
    };
    Result<backup::DataRestoreReport> done = backup::restore_from_data(options);
    progress.clear();
    const backup::DataRestoreReport report = TRY(std::move(done).transform_error(data_restore_failure));
    const bool is_proved =
        report.from.fault_model == consensus::FaultModel::byzantine && report.basis <= backup::StateBasis::checkpoint;
    const Restored restored{report.from, report.meta, report.keys, report.made, is_proved, report.skipped};
    warn_of(restored);
    if (globals.format == OutputFormat::json) {
        Json document = restored_json(arguments, restored);
        document.update(survivors_json(report));
        print_json(document);
    } else {
        print_survivors(report);
        print_restored(arguments, restored);
    }
    return Exit::done;
}

Answer<Exit> restore_cluster(const Globals& globals, RestoreArguments& arguments) {
    TRY(take_clients(arguments.init));
    if (!arguments.members.empty() &&
        (arguments.init.has("--replicas") || arguments.init.has("--hosts") || arguments.init.has("--base-port"))) {
        return refuse_input(
            "restore: --member cannot be combined with --replicas, --hosts or --base-port, because the description "
            "files define the replicas and their addresses");
    }
    if (arguments.data.empty() && arguments.directory.empty()) {
        return refuse_input(
            "restore: expected a backup file or an etcd snapshot, and a directory for the new cluster, for example: "
            "loyal restore monday.lkv ./new. To restore from data directories, use --from-data");
    }
    const bool keeps_clients = arguments.data.empty() ? arguments.keep_clients : !arguments.new_clients;
    if (keeps_clients && arguments.ungoverned) {
        return refuse_input(fmt::format("restore: --ungoverned needs new clients; {}, or omit --ungoverned",
                                        arguments.data.empty() ? "omit --keep-clients" : "add --new-clients"));
    }
    if (!keeps_clients && arguments.keep_permissions) {
        return refuse_input(
            "restore: --keep-permissions applies only if a LoyalKV cluster's clients are kept; omit it, or " +
            std::string(arguments.data.empty() ? "add --keep-clients" : "omit --new-clients"));
    }
    if (const auto file = arguments.data.empty() ? etcd_database_at(arguments.file) : std::nullopt) {
        return restore_etcd_file(globals, arguments, *file);
    }
    const bool expects_etcd =
        arguments.etcd.policy.governed || !arguments.etcd.lease_owner.empty() || arguments.etcd.above_revision != 0;
    std::error_code ignored;
    if (const bool is_directory = std::filesystem::is_directory(arguments.file, ignored);
        arguments.data.empty() && (is_directory || expects_etcd)) {
        const std::string file = arguments.file + (is_directory ? "/member/snap/db" : "");
        if (::access(file.c_str(), R_OK) != 0) {
            return refuse_input(fmt::format("restore: cannot read {}: {}{}", file, std::strerror(errno),
                                            is_directory ? "; for a replica's data directory, use --from-data" : ""));
        }
    }
    if (expects_etcd) {
        TRY(backup::check_not_packed(arguments.file).transform_error(input_failure_of));
        return refuse_input("restore: --above-revision, --governed and --lease-owner need an etcd snapshot, and " +
                            arguments.file + " is not one; to keep the policy of a backup, use --keep-clients");
    }
    if (arguments.data.empty() && arguments.may_lose_writes) {
        return refuse_input(
            "restore: --may-lose-writes needs --from-data or an etcd member's data; omit it for a backup");
    }
    if (arguments.data.empty()) {
        return restore_file(globals, arguments);
    }
    if (arguments.file.empty() || !arguments.directory.empty()) {
        return refuse_input(
            "restore: expected --from-data before each data directory, and one directory for the new cluster, for "
            "example: loyal restore --from-data DATA-0 --from-data DATA-3 ./new");
    }
    arguments.directory = arguments.file;  // the only positional argument
    return restore_directories(globals, arguments);
}

}  // namespace

void add_restore_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<RestoreArguments>();
    CLI::App* command = add_command(
        app, "restore",
        "Create a new cluster from a backup or from surviving data\n"
        "The source is a backup file, an etcd snapshot, or the data directories of surviving replicas. --replicas, "
        "--fault-model, --history-revisions and --checkpoint-interval default to the old cluster's values. A state of "
        "format 2 is converted to format 3. If a cluster is selected, the source must belong to it",
        "loyal restore monday.lkv --replicas 4 ./new\n  loyal restore --from-data DATA-0 --from-data DATA-3 --cluster "
        "cluster.toml --replicas 4 ./new\n  loyal restore etcd-snapshot.db ./new\n  loyal cluster up ./new");
    add_path_option(command, "file", arguments->file,
                    "File written by `loyal backup` or `etcdctl snapshot save`, which is verified first, or the "
                    "data directory of a stopped etcd member. Omit it when using --from-data");
    add_path_option(command, "dir", arguments->directory, "Directory in which to create the new cluster");
    CLI::Option* data =
        add_path_option(command, "--from-data", arguments->data,
                        "Restore from this data directory of a stopped replica, which is not modified; repeat for "
                        "each surviving replica. --cluster selects the old cluster's file")
            ->type_name("DATA")
            ->allow_extra_args(false);
    command->add_flag(
        "--may-lose-writes", arguments->may_lose_writes,
        "Proceed even if the data directories, or an etcd member's database, may lack acknowledged writes");
    command
        ->add_flag("--trust-folders", arguments->trust_directories,
                   "Accept the state in a data directory even if neither a certificate nor the other data directories "
                   "confirm it")
        ->needs(data);
    CLI::Option* new_clients =
        command
            ->add_flag(
                "--new-clients", arguments->new_clients,
                "Create new clients and reject the old clients' keys (default: the old clients keep their keys and "
                "permissions)")
            ->needs(data);
    command
        ->add_flag("--keep-clients", arguments->keep_clients,
                   "Keep the clients in the backup, with their keys and permissions (default: create new clients, "
                   "except with --from-data)")
        ->excludes(new_clients);
    add_decrypt_option(command, arguments->decrypt_with)->excludes(data);
    add_origin_option(app, command, arguments->origin)->excludes(data);
    CLI::Option* member =
        add_path_option(
            command, "--member", arguments->members,
            "Public description file, from `loyal key new`, of a replica in the new cluster; repeat for each "
            "replica (default: generate the replicas' keys here)")
            ->type_name("FILE")
            ->allow_extra_args(false);
    command
        ->add_flag("--keep-permissions", arguments->keep_permissions,
                   "Keep the former approvers as clients, except those who have a new admin's name or managed an "
                   "organization of a governed cluster (default: the new admins take the place of all approvers)")
        ->needs(member);
    command
        ->add_option("--lease-owner", arguments->etcd.lease_owner,
                     "Client that owns the leases of an etcd snapshot, and whose key the gateways must use: a client's "
                     "name, or a description file NAME.toml from `loyal key new` (default: the client \"default\")")
        ->type_name("CLIENT");
    command
        ->add_option("--above-revision", arguments->etcd.above_revision,
                     "When you repeat a move from etcd: the last revision that clients saw after the earlier move. "
                     "The new cluster starts at least 10^12 above it")
        ->type_name("N")
        ->check(CLI::Range(std::uint64_t{1}, backup::above_revision_max));
    add_policy_options(command, arguments->etcd.policy);
    command
        ->add_flag("--ungoverned", arguments->ungoverned,
                   "Let any one admin key read or delete all data. Required to give a governed cluster new clients, or "
                   "to restore etcd's data for several organizations without --governed")
        ->excludes("--governed");
    add_init_options(command, arguments->init);
    when_chosen(command, context, [&context, arguments] { return restore_cluster(context.globals, *arguments); });
}

}  // namespace loyal::cli
