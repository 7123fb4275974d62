#include "cli/cluster/restore_check_command.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "base/arguments/path_arguments.h"
#include "base/text/phrases.h"
#include "cli/cluster/assemble_command.h"
#include "cli/cluster/backup_keys.h"
#include "cli/cluster/restore_findings.h"
#include "cli/cluster/restore_from_etcd.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/unlocked_keys.h"
#include "client/backup/etcd/etcd_restore.h"
#include "client/backup/packed_file.h"
#include "client/backup/reproduction.h"
#include "client/backup/restore.h"
#include "client/backup/restore_from_data.h"
#include "client/backup/scratch_store.h"
#include "client/backup/survivors.h"
#include "config/assemble.h"
#include "config/data_directory.h"
#include "config/epochs.h"

namespace loyal::cli {
namespace {

struct RestoreCheckArguments {
    std::string path, old_cluster, own_data, file, decrypt_with, create_data;
    std::vector<std::string> data, members, accepted;
    bool trust_directories = false;
};

class RestoreChecker {
 public:
    RestoreChecker(const Globals& globals, const RestoreCheckArguments& arguments, config::Cluster made,
                   backup::Reproduction reproduction)
        : globals_(globals),
          arguments_(arguments),
          made_(std::move(made)),
          reproduction_(std::move(reproduction)),
          scratch_(backup::scratch_directory_for(arguments.create_data.empty() ? "." : arguments.create_data)) {}

    Answer<Exit> run() {
        TRY(check_source());
        TRY(check_members());
        TRY(plan_data_directory());
        const backup::RestoreSource source = reproduction_.parameters().source;
        const Answer<void> done = source == backup::RestoreSource::data     ? from_data()
                                  : source == backup::RestoreSource::backup ? from_backup()
                                                                            : from_etcd();
        progress_.clear();
        TRY(done);
        if (findings_.old && findings_.old->fault_model == consensus::FaultModel::crash) {
            unproven("unsigned", "that your input is authentic, because replicas do not sign in the crash fault model");
        }
        warn_of_long_revisions(findings_.revision + findings_.skipped + (findings_.old ? 1 : 0));
        return conclude();
    }

 private:
    Answer<Exit> conclude() {
        const std::vector<RestoreCaveat> changes = restore_changes(made_, reproduction_.parameters(), findings_);
        std::set<std::string> unaccepted;
        for (const RestoreCaveat& change : changes) {
            const std::string name = change.code + (change.subject.empty() ? "" : ":" + change.subject);
            const auto accepts = [&](const std::string& each) { return each == name || each == change.code; };
            if (std::ranges::none_of(arguments_.accepted, accepts)) {
                unaccepted.insert(name);
            }
        }
        TRY(unaccepted.empty() ? Answer<void>() : discard_data_directory());
        print_restore_findings(globals_, made_, reproduction_.parameters(), findings_, changes,
                               unaccepted.empty() ? arguments_.create_data : "");
        if (unaccepted.empty()) {
            return Exit::done;
        }
        return refuse(Exit::negative, "changes_not_accepted",
                      fmt::format("the restore made changes that you have not accepted; do not start the new cluster, "
                                  "or if you agree to each, repeat this command with --accept {}",
                                  fmt::join(unaccepted, ",")));
    }

    [[nodiscard]] std::set<std::filesystem::path> data_directory_entries() const {
        std::error_code absent;
        return {std::filesystem::directory_iterator(arguments_.create_data, absent),
                std::filesystem::directory_iterator()};
    }

    // Undoes --create-data if the restore made changes that the user has not accepted, which is known only after the
    // directory has been filled. Only the new entries are removed, because the directory may be a mount point.
    [[nodiscard]] Answer<void> discard_data_directory() const {
        if (arguments_.create_data.empty()) {
            return {};
        }
        for (const std::filesystem::path& entry : data_directory_entries()) {
            std::error_code error;
            if (!earlier_entries_.contains(entry)) {
                std::filesystem::remove_all(entry, error);
            }
            if (error) {
                return refuse_input(
                    fmt::format("the restore made changes that you have not accepted, and {} cannot be removed: {}; "
                                "repeat this command without --create-data to see them",
                                entry.string(), error.message()));
            }
        }
        return {};
    }

    void unproven(const char* code, std::string text) { findings_.unproven.push_back({code, std::move(text)}); }
    void show(const std::string& text) {
        if (progress_.due()) {
            progress_.show(text);
        }
    }

    // The member's options select the source, so the restorer cannot switch to one that is not authenticated.
    Answer<void> check_source() {
        using backup::RestoreSource;
        const backup::RestoreParameters& parameters = reproduction_.parameters();
        const RestoreSource given = arguments_.file.empty()             ? RestoreSource::data
                                    : etcd_database_at(arguments_.file) ? RestoreSource::etcd
                                                                        : RestoreSource::backup;
        if ((given == RestoreSource::etcd) != arguments_.old_cluster.empty()) {
            return refuse_input(
                given == RestoreSource::etcd
                    ? arguments_.file + " is an etcd snapshot, and not a backup of the cluster given with --old-cluster"
                    : "give your own copy of the old cluster.toml with --old-cluster");
        }
        if (given != parameters.source) {
            constexpr std::array<const char*, 3> sources{"a backup", "data directories", "an etcd snapshot"};
            return refuse(Exit::integrity, "not_authentic",
                          fmt::format("the cluster was restored from {}, but you gave {}; do not start it, unless you "
                                      "agreed on that source",
                                      sources.at(static_cast<std::size_t>(parameters.source)),
                                      sources.at(static_cast<std::size_t>(given))));
        }
        if (given == RestoreSource::etcd) {
            return {};
        }
        findings_.old = TRY(load_cluster_of(arguments_.old_cluster));
        if (findings_.old->cluster_id != parameters.old_cluster) {
            return refuse(Exit::integrity, "another_cluster",
                          fmt::format("the cluster was restored from cluster {}, but your old cluster is {}; do not "
                                      "start the new cluster",
                                      parameters.old_cluster.hex(), findings_.old->cluster_id.hex()));
        }
        return {};
    }

    Answer<void> check_members() {
        std::vector<std::string> unchecked;
        for (const config::ReplicaEntry& replica : reproduction_.made().replicas) {
            unchecked.push_back(replica.stem());
        }
        for (const std::string& file : arguments_.members) {
            const config::Description member = TRY(check_described(made_, file));
            const std::string admin = config::admin_name_of(member.name);
            if (member.admin_key.has_value() !=
                std::ranges::contains(reproduction_.parameters().member_admins, admin)) {
                return refuse(Exit::integrity, "not_authentic",
                              fmt::format("the restore and {} disagree on whether {} is that member's admin; do not "
                                          "start the new cluster",
                                          file, admin));
            }
            if (!member.is_client()) {
                std::erase(unchecked, member.name);
            }
        }
        if (!unchecked.empty()) {
            unproven("member_keys",
                     fmt::format("who holds the replica and admin keys of {}; each must confirm its own with --member",
                                 fmt::join(unchecked, ", ")));
        }
        return {};
    }

    Answer<void> plan_data_directory() {
        if (arguments_.create_data.empty()) {
            unproven("data_directory",
                     "that a data directory from the restorer holds this state; build your own with --create-data");
            return {};
        }
        if (globals_.key.empty()) {
            return refuse_input("--create-data needs the key of your new replica; give it with --key");
        }
        if (!config::is_unused_directory(arguments_.create_data)) {
            return refuse_input("--create-data: " + arguments_.create_data +
                                " is not an empty directory; choose a new one");
        }
        const crypto::PublicKey key = TRY(public_key_in(globals_.key).transform_error(input_failure_of));
        const std::vector<config::ReplicaEntry>& replicas = reproduction_.made().replicas;
        const auto own = std::ranges::find(replicas, key, &config::ReplicaEntry::public_key);
        if (own == replicas.end()) {
            return refuse(Exit::not_allowed, "not_allowed",
                          "the key given with --key does not belong to any replica of the new cluster");
        }
        earlier_entries_ = data_directory_entries();
        reproduction_.create_data(own->id, arguments_.create_data);
        return {};
    }

    Answer<void> from_data() {
        backup::DataRestoreOptions options;
        options.cluster = *findings_.old;
        if (!arguments_.own_data.empty()) {
            options.directories.emplace_back(arguments_.own_data);
        }
        for (const std::string& path : arguments_.data) {
            if (!is_copy_of_own_data(path)) {
                options.directories.emplace_back(path);
            }
        }
        options.directory = scratch_;
        options.trust_directories = arguments_.trust_directories;
        options.on_note = [this](const std::string& note) {
            progress_.clear();
            print_error("note: " + printable(view_of(note), TextForm::plain) + "\n");
        };
        options.on_step = [this](const std::string& step) { show(step); };
        const backup::DataRestoreReport report = TRY(
            backup::reproduce_restore(options, arguments_.own_data, reproduction_).transform_error(input_failure_of));
        findings_ = {
            report.from,     report.old_clients,           report.keys, report.meta.revision.value, report.skipped,
            report.meta.hlc, std::move(findings_.unproven)};
        list_unproven_in(report);
        return {};
    }

    // Returns true if `path` is a copy of this member's own data directory. The original is used instead of such a
    // copy, so that all members can pass the same --from-data options.
    [[nodiscard]] bool is_copy_of_own_data(const std::string& path) const {
        if (arguments_.own_data.empty()) {
            return false;
        }
        const auto own = config::read_birth(arguments_.own_data);
        return own && config::check_birth(path, *own);
    }

    void list_unproven_in(const backup::DataRestoreReport& report) {
        const backup::DirectoryReport* own = arguments_.own_data.empty() ? nullptr : &report.directories.front();
        findings_.own_committed = own != nullptr ? own->committed : consensus::Height();
        findings_.is_verified = report.basis != backup::StateBasis::word;
        if (!findings_.is_verified) {
            unproven("trusted_state",
                     fmt::format("ANY RECORD: --trust-folders accepted the state after block {} without verifying it",
                                 report.basis_height.value));
        } else if (report.basis == backup::StateBasis::directories &&
                   report.from.fault_model == consensus::FaultModel::byzantine) {
            unproven("own_state",
                     fmt::format("the state after block {}, which has no certificate and comes from your own directory",
                                 report.basis_height.value));
        }
        if (const auto certified = std::max(report.basis_height, report.certified); report.meta.height > certified) {
            unproven("uncertified_blocks",
                     fmt::format("that blocks {} to {} were committed, because they have no certificate; {}",
                                 certified.value + 1, report.meta.height.value,
                                 own != nullptr && own->voted_for_last
                                     ? "your own replica voted for them"
                                     : "the restorer may have chosen their requests, order and time, unless another "
                                       "member's check shows that its own replica voted for them"));
        }
        for (const backup::DirectoryReport& directory : report.directories) {
            if (const bool is_committed = directory.committed > report.meta.height;
                is_committed || !directory.is_vote_restored) {
                unproven(
                    "dropped_blocks",
                    fmt::format("that no acknowledged write was dropped: {} has {} block {}, which is not restored",
                                directory.path.string(), is_committed ? "committed" : "voted for",
                                (is_committed ? directory.committed : directory.voted).value));
            }
        }
        const std::string why = report.losses.empty() ? fmt::format(
                                                            "a directory can be an outdated copy, so {} correct "
                                                            "members must pass this check with a sound --own-data",
                                                            report.needed)
                                                      : fmt::format("{}", fmt::join(report.losses, "; "));
        unproven("completeness", fmt::format("that the old cluster acknowledged nothing after block {}: {}",
                                             report.meta.height.value, why));
    }

    Answer<void> from_backup() {
        if (!arguments_.own_data.empty()) {
            const auto own =
                TRY(backup::Survivors::open(*findings_.old, {arguments_.own_data}).transform_error(input_failure_of));
            findings_.old = own->cluster();
            const backup::Survivor& survivor = own->all().front();
            for (const std::string& damage : survivor.directory.damage) {
                print_error(fmt::format("note: {}: {}\n", arguments_.own_data, damage));
            }
            findings_.own_committed =
                std::max(survivor.committed, survivor.directory.executed.value_or(consensus::BlockRef()).height);
        }
        backup::RestoreOptions options;
        options.file = arguments_.file;
        options.decryption = TRY(decryption_of(arguments_.decrypt_with));
        options.check_origin = [this](const backup::BackupFacts& facts) {
            return backup::check_is_of(facts, *findings_.old).transform_error([this](const Error& error) {
                return Error{Errc::unauthentic,
                             arguments_.file + " does not belong to the cluster that you named: " + error.message};
            });
        };
        options.directory = scratch_;
        options.on_progress = [this](double fraction) { show(ProgressLine::bar(fraction)); };
        const backup::RestoreReport report =
            TRY(backup::reproduce_restore(options, reproduction_).transform_error(input_failure_of));
        const backup::BackupFacts& from = report.from;
        // No signature covers the settings in the backup's own cluster.toml, so only its certificates are used.
        const config::Cluster old =
            TRY(config::with_epoch_certificates(*findings_.old, from.cluster.membership().epoch_certificates_from({}))
                    .transform_error(input_failure_of));
        findings_ = {old,
                     report.old_clients,
                     from.keys,
                     from.meta.revision.value,
                     report.skipped,
                     from.meta.hlc,
                     std::move(findings_.unproven),
                     findings_.own_committed};
        unproven("completeness", "that this is the newest backup; all writes and permission changes after " +
                                     rfc3339(from.meta.hlc.wall_ms()) + " are lost");
        return {};
    }

    Answer<void> from_etcd() {
        backup::EtcdRestoreOptions options;
        options.file = etcd_database_at(arguments_.file).value_or(arguments_.file);
        options.directory = scratch_;
        options.on_progress = [this](double fraction) {
            show(ProgressLine::bar(fraction));
            return Result<void>();
        };
        options.on_obstacle = etcd_obstacle_printer(progress_);
        const backup::EtcdRestoreReport report =
            TRY(backup::reproduce_restore(options, reproduction_).transform_error(input_failure_of));
        findings_.keys = report.keys;
        findings_.revision = report.etcd_revision;
        findings_.skipped = report.revision.value + 1 - report.etcd_revision;
        unproven("unsigned",
                 "that the snapshot is authentic, because etcd does not sign it; use one that you saved yourself");
        unproven("completeness", fmt::format("that etcd acknowledged nothing after revision {}", report.etcd_revision));
        return {};
    }

    const Globals& globals_;
    const RestoreCheckArguments& arguments_;
    config::Cluster made_;
    backup::Reproduction reproduction_;
    std::filesystem::path scratch_;
    std::set<std::filesystem::path> earlier_entries_;  // What --create-data held before, such as lost+found.
    ProgressLine progress_;
    RestoreFindings findings_;
};

Answer<Exit> check_restore(const Globals& globals, const RestoreCheckArguments& arguments) {
    if (arguments.file.empty() && arguments.data.empty() && arguments.own_data.empty()) {
        return refuse_input(
            "expected the input of the restore: --own-data and --from-data for data directories, or --from-file for a "
            "backup or an etcd snapshot");
    }
    if (!arguments.file.empty() && ::access(arguments.file.c_str(), R_OK) != 0) {
        return refuse_input(fail_errno("cannot read", arguments.file, errno).error().message);
    }
    TRY(backup::check_not_packed(arguments.file).transform_error(input_failure_of));
    const config::Cluster made = TRY(load_checked_cluster(arguments.path));
    if (made.genesis_state.is_zero()) {
        return refuse(Exit::integrity, "not_authentic",
                      arguments.path +
                          " describes a cluster that starts empty; give the cluster.toml that `loyal restore` wrote");
    }
    auto loaded = backup::load_restore_parameters(made.directory / config::restore_parameters_name);
    if (!loaded && loaded.error().code == Errc::not_found) {
        return refuse_input(
            fmt::format("there is no {} next to the new cluster.toml; get it from the restorer, which must use release "
                        "0.5.0 or later",
                        config::restore_parameters_name));
    }
    auto parameters = TRY(std::move(loaded).transform_error(input_failure_of));
    auto reproduction = TRY(backup::Reproduction::of(made, std::move(parameters)).transform_error(input_failure_of));
    return RestoreChecker(globals, arguments, made, std::move(reproduction)).run();
}

}  // namespace

void add_restore_check_command(CLI::App& cluster, CommandContext& context) {
    auto arguments = std::make_shared<RestoreCheckArguments>();
    CLI::App* command = add_command(
        cluster, "check-restore",
        "Check a cluster that another party restored\n"
        "It recomputes the initial state, and shows what that party chose and what remains unproven. It exits with 6 "
        "if your input does not lead to that cluster, and with 1 if it has changes that --accept does not name",
        "loyal cluster check-restore restored --old-cluster old/cluster.toml --own-data old/data "
        "--from-data copy-of-d\n"
        "  loyal cluster check-restore restored --old-cluster old/cluster.toml --from-file monday.lkv");
    add_path_option(command, "path", arguments->path,
                    "The new cluster.toml, or its directory. restore-parameters.json must be next to it")
        ->required();
    CLI::Option* old =
        add_path_option(
            command, "--old-cluster", arguments->old_cluster,
            "Your own copy of the old cluster.toml, which authenticates the input. Omit it for an etcd snapshot")
            ->type_name("FILE");
    add_path_option(command, "--own-data", arguments->own_data,
                    "The data directory of your own stopped replica, if it survived. It is trusted, so never give a "
                    "copy that another party has held")
        ->type_name("DATA")
        ->needs(old);
    CLI::Option* file =
        add_path_option(command, "--from-file", arguments->file, "The backup or etcd snapshot that was restored")
            ->type_name("FILE");
    add_path_option(
        command, "--from-data", arguments->data,
        "A copy of a surviving replica's data directory; repeat for each. --own-data replaces the copy of your own")
        ->type_name("DATA")
        ->allow_extra_args(false)
        ->excludes(file);
    add_decrypt_option(command, arguments->decrypt_with)->needs(file);
    command
        ->add_flag("--trust-folders", arguments->trust_directories,
                   "Accept a state that neither a certificate nor --own-data confirms. The check then proves nothing "
                   "about the records")
        ->excludes(file);
    add_path_option(command, "--member", arguments->members,
                    "Public description file whose name, keys and address the new cluster must have; repeatable. Give "
                    "at least your own")
        ->type_name("FILE")
        ->allow_extra_args(false);
    add_path_option(command, "--create-data", arguments->create_data,
                    "If the check passes, create this data directory for the new replica whose key is given with "
                    "--key. Use it only before that replica's first start")
        ->type_name("DATA");
    command
        ->add_option("--accept", arguments->accepted,
                     "Comma-separated changes that you agree to, as a failed check names them, such as "
                     "setting:replicas. The part before a colon accepts all changes of that kind")
        ->delimiter(',')
        ->type_name("CHANGES")
        ->allow_extra_args(false);
    when_chosen(command, context, [&context, arguments] { return check_restore(context.globals, *arguments); });
}

}  // namespace loyal::cli
