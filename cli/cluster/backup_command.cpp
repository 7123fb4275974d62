// `loyal backup` and `loyal backup verify`: copy a running cluster's state to a file, and verify such a file offline.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/files.h"
#include "base/text/phrases.h"
#include "cli/cluster/backup_keys.h"
#include "cli/cluster/backup_metrics.h"
#include "cli/cluster/backup_origin.h"
#include "cli/command.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/progress.h"
#include "client/backup/backup_directory.h"
#include "client/backup/client_source.h"
#include "client/backup/restore.h"
#include "client/backup/take.h"
#include "client/backup/verify.h"

namespace loyal::cli {

namespace {

namespace fs = std::filesystem;

struct BackupArguments {
    std::string file;
    bool force = false;
    bool checkpoint = false;
    std::vector<std::string> encrypt_to;
    std::string directory, metrics_file;
    std::size_t keep = 0;  // 0 keeps all backups.
};

struct BackupVerifyArguments {
    std::vector<std::string> files;
    std::string decrypt_with;
    BackupOrigin origin;
    std::string restored;
    std::uint64_t skipped = 0;
    bool ungoverned = false;
};

std::string size_text(std::uint64_t bytes) {
    constexpr std::array<const char*, 4> units = {"bytes", "KiB", "MiB", "GiB"};
    auto value = static_cast<double>(bytes);
    std::size_t unit = 0;
    for (; value >= 1024 && unit + 1 < units.size(); ++unit) {
        value /= 1024;
    }
    return unit == 0 ? fmt::format("{} bytes", bytes) : fmt::format("{:.1f} {}", value, units[unit]);
}

// Returns cluster.toml verbatim, including comments. The backup stores epoch-change certificates in separate sections.
std::string cluster_text_of(const config::Cluster& cluster) {
    Bytes buffer(std::size_t{1} << 20);
    const Result<std::size_t> size = read_file(cluster.directory / "cluster.toml", buffer, Secrecy::open_to_all);
    if (!size) {
        return config::render_cluster(cluster.founded());  // --cluster named a file other than cluster.toml.
    }
    return string_of(ByteView(buffer).first(*size));
}

// "No checkpoint yet" is reported as a retryable failure (exit code 3) rather than as "not found".
Failure backup_failure(const Error& error) {
    if (error.code == Errc::not_found) {
        return {Exit::not_applied, "no_checkpoint", error.message};
    }
    return failure_of(error);
}

std::string taking_text(const backup::TakeProgress& progress) {
    return fmt::format("checkpoint {}  {}  {} records  {}", progress.height.value, ProgressLine::bar(progress.fraction),
                       progress.records, size_text(progress.bytes));
}

Json hex_list_of(const std::vector<crypto::PublicKey>& keys) {
    Json list = Json::array();
    for (const crypto::PublicKey& key : keys) {
        list.push_back(to_hex(key.bytes));
    }
    return list;
}

std::string backup_name(const backup::TakeOptions& options) {
    return options.stream ? "standard output" : options.path.string();
}

// Directs the backup to standard output, and its temporary files to TMPDIR.
Answer<void> use_standard_output(const BackupArguments& arguments, backup::TakeOptions& options) {
    if (!arguments.metrics_file.empty()) {
        return refuse_input("--metrics-file verifies the backup, which is impossible on standard output; name a file");
    }
    if (output_is_terminal() || ::fcntl(STDOUT_FILENO, F_GETFD) < 0) {
        return refuse_input("standard output is a terminal or is closed; redirect it to a pipe or a file");
    }
    std::error_code error;
    options.path = fs::temp_directory_path(error) / "loyal-backup";
    if (error) {
        return refuse_input("cannot use the temporary directory: " + error.message() + "; set TMPDIR to another one");
    }
    options.stream = STDOUT_FILENO;
    return {};
}

// `options` must name the file and the recipients. This function fills in the rest.
Answer<backup::TakeReport> take_into_file(const Connection& connection, const BackupArguments& arguments,
                                          backup::TakeOptions options) {
    if (arguments.checkpoint) {
        (void)connection.client->poll_status_sync(1'000);  // learn the current membership; no write will reveal it
    }
    ProgressLine progress;
    backup::ClientSource source(*connection.client);
    options.cluster = connection.cluster;
    options.cluster_text = cluster_text_of(connection.cluster);
    options.read_back = !arguments.directory.empty() || !arguments.metrics_file.empty();
    options.force = arguments.force;
    options.checkpoint = arguments.checkpoint;
    options.on_note = [&progress](const std::string& note) {
        progress.clear();
        print_error("note: " + note + "\n");
    };
    options.on_progress = [&progress](const backup::TakeProgress& now) {
        if (progress.due()) {
            progress.show(taking_text(now));
        }
    };
    Result<backup::TakeReport> taken = backup::take_backup(options, source);
    connection.client->close();
    progress.clear();
    return std::move(taken).transform_error(backup_failure);
}

void print_taken(const Globals& globals, const config::Cluster& cluster, const backup::TakeOptions& options,
                 const backup::TakeReport& report, const std::vector<std::string>& deleted) {
    if (globals.format == OutputFormat::json) {
        const Json document{{"file", options.stream ? "-" : options.path.string()},
                            {"cluster_id", cluster.cluster_id.hex()},
                            {"height", report.root.height.value},
                            {"sequence", report.root.height.value},
                            {"timestamp", json_of(report.time)},
                            {"current", report.is_current},
                            {"epoch", report.epoch.value},
                            {"state_root", report.root.root.hex()},
                            {"state_format", static_cast<unsigned>(report.format)},
                            {"records", report.records},
                            {"bytes", report.file_bytes},
                            {"encrypted_to", hex_list_of(options.recipients)},
                            {"deleted", deleted},
                            {"notes", report.notes}};
        if (options.stream) {
            print_error(document.dump(-1, ' ', true, Json::error_handler_t::replace) + "\n");
        } else {
            print_json(document);
        }
        return;
    }
    const auto print_summary = options.stream ? print_error : print;
    print_summary(fmt::format("{}: the state after block {}, as of {}, {} records, {}{}\n", backup_name(options),
                              report.root.height.value, rfc3339(report.time.wall_ms()), report.records,
                              size_text(report.file_bytes), options.recipients.empty() ? "" : ", encrypted"));
    for (const std::string& file : deleted) {
        print(fmt::format("deleted the old backup {}\n", file));
    }
}

Answer<Exit> run_backup(const Globals& globals, const BackupArguments& arguments) {
    if (arguments.file.empty() && arguments.directory.empty()) {
        return refuse_input("backup: missing output file; for example: loyal backup today.lkv");
    }
    backup::TakeOptions options;
    options.path = arguments.file;
    std::optional<BrokenPipeAsError> broken_pipe;
    if (arguments.file == "-") {
        TRY(use_standard_output(arguments, options));
        broken_pipe.emplace();
    }
    if (!arguments.metrics_file.empty()) {
        if (!arguments.metrics_file.ends_with(".prom")) {
            return refuse_input("--metrics-file: the name must end with .prom, or the node exporter ignores the file");
        }
        // A problem with the metrics must not prevent the backup. Writing them afterwards reports it.
        (void)initialize_backup_metrics(arguments.metrics_file);
    }
    options.recipients = TRY(recipients_of(arguments.encrypt_to));
    const Connection connection = TRY(connect(globals, {.fallback_key = "admin"}));
    std::optional<backup::BackupDirectory> directory;
    if (!arguments.directory.empty()) {
        directory = TRY(backup::BackupDirectory::open(arguments.directory, connection.cluster.cluster_id)
                            .transform_error(input_failure_of));
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        options.path = directory->path_at(static_cast<std::uint64_t>(now / std::chrono::milliseconds(1)));
    }
    const backup::TakeReport report = TRY(take_into_file(connection, arguments, options));

    // The backup is good, so each of the remaining steps runs even if the other fails.
    const Result<void> recorded =
        arguments.metrics_file.empty() ? Result<void>() : write_backup_metrics(arguments.metrics_file, report);
    const auto pruned = directory && arguments.keep > 0 ? directory->prune(options.path, arguments.keep)
                                                        : Result<std::vector<fs::path>>();
    const std::vector<fs::path> deleted = pruned.value_or(std::vector<fs::path>());
    print_taken(globals, connection.cluster, options, report, {deleted.begin(), deleted.end()});
    if (!recorded || !pruned) {
        return refuse(Exit::internal, "io",
                      "the backup is complete, but " + (recorded ? pruned.error() : recorded.error()).message);
    }
    return Exit::done;
}

Json document_of(const std::string& file, const backup::BackupFacts& facts) {
    return Json{{"file", file},
                {"verified", true},
                {"proved_by_signatures", facts.proved_by_signatures()},
                {"cluster_id", facts.cluster.cluster_id.hex()},
                {"fault_model", facts.proved_by_signatures() ? "byzantine" : "crash"},
                {"n", facts.cluster.replicas.size()},
                {"epoch", facts.cluster.membership().epoch().value},
                {"height", facts.meta.height.value},
                {"sequence", facts.meta.height.value},
                {"state_root", facts.root().root.hex()},
                {"state_format", static_cast<unsigned>(facts.format)},
                {"revision", facts.meta.revision.value},
                {"keys", facts.keys},
                {"value_bytes", facts.value_bytes},
                {"timestamp", json_of(facts.meta.hlc)},
                {"bytes", facts.file_bytes},
                {"encrypted_to", hex_list_of(facts.recipients)}};
}

void print_facts(const std::string& file, const backup::BackupFacts& facts) {
    print(fmt::format("{}: intact, {}\n", file, size_text(facts.file_bytes)));
    print(fmt::format("  cluster    {}\n", facts.cluster.cluster_id.hex()));
    if (facts.cluster.as_changed) {
        print(fmt::format("  epoch      {}\n", facts.cluster.membership().epoch().value));
    }
    print(fmt::format("  height     {}\n", facts.meta.height.value));
    print(fmt::format("  revision   {}\n", facts.meta.revision.value));
    print(fmt::format("  keys       {}, values {}\n", facts.keys, size_text(facts.value_bytes)));
    print(fmt::format("  time       {}\n", rfc3339(facts.meta.hlc.wall_ms())));
    print(fmt::format("  format     {}\n", static_cast<unsigned>(facts.format)));
    print(fmt::format("  root       {}\n", facts.root().root.hex()));
    for (const crypto::PublicKey& recipient : facts.recipients) {
        print(fmt::format("  encrypted  to {}\n", to_hex(recipient.bytes)));
    }
    if (facts.proved_by_signatures()) {
        print(fmt::format("  proved by the signatures of {} of its {} replicas\n", facts.signatures(),
                          facts.signers().replicas.size()));
    } else {
        print(
            "  not proved by signatures: replicas do not sign in the crash fault model, so only the file's internal "
            "consistency was checked\n");
    }
}

Answer<void> verify_restored(const Globals& globals, const BackupVerifyArguments& arguments, const std::string& file,
                             const backup::BackupFacts& facts, const backup::Decryption& decryption) {
    const config::Cluster restored = TRY(load_cluster_of(arguments.restored));
    const backup::RestoreCheck check = TRY(
        backup::check_restored(file, decryption, facts, restored, arguments.skipped).transform_error(input_failure_of));
    const bool is_governed = restored.founded().policy.has_value();
    if (!is_governed && !arguments.ungoverned && facts.cluster.membership().configuration().policy) {
        return refuse(Exit::negative, "changes_not_accepted",
                      "the old cluster was governed, but the restored one is not; do not start it, or if you agree to "
                      "that, pass --ungoverned");
    }
    Json new_clients = Json::array();
    std::string text = fmt::format("cluster {} starts with the state of this backup\n", restored.cluster_id.hex());
    for (const config::ClientEntry& client : check.new_clients) {
        const std::string key = to_hex(client.public_key.bytes);
        new_clients.push_back(Json{{"name", client.name}, {"public_key", key}});
        text += fmt::format("  new or changed client {}, with key {}\n", client.name, key);
    }
    if (globals.format == OutputFormat::json) {
        Json document = document_of(file, facts);
        document["restored"] =
            Json{{"cluster_id", restored.cluster_id.hex()}, {"governed", is_governed}, {"new_clients", new_clients}};
        print_json(document);
    } else {
        print_facts(file, facts);
        print(text);
        print_error(
            "note: the new cluster's settings and data directories are not checked; use `loyal cluster check-restore` "
            "for that\n");
    }
    return {};
}

Answer<void> verify_file(const Globals& globals, const BackupVerifyArguments& arguments, const std::string& file,
                         const backup::Decryption& decryption) {
    ProgressLine progress;
    const auto show = [&progress](double fraction) {
        if (progress.due()) {
            progress.show(ProgressLine::bar(fraction));
        }
    };
    std::optional<Result<void>> origin;  // It is checked at the first record, which every valid backup has.
    const auto check_origin = [&](const backup::BackupFacts& so_far, const kvstore::StateRecord&) {
        if (!origin) {
            origin = check_backup_origin(globals, arguments.origin, file, so_far);
        }
        return *origin;
    };
    Result<backup::BackupFacts> verified = backup::verify_backup(file, check_origin, show, {}, decryption);
    progress.clear();
    TRY(origin.value_or(Result<void>()).transform_error(origin_failure_of));
    const backup::BackupFacts facts = TRY(std::move(verified).transform_error(input_failure_of));
    if (arguments.skipped != 0) {
        return verify_restored(globals, arguments, file, facts, decryption);
    }
    if (globals.format == OutputFormat::json) {
        print_json(document_of(file, facts));
    } else {
        print_facts(file, facts);
    }
    return {};
}

// Continues after a failure, so that the output shows which backups are usable. The first failure sets the exit code.
Answer<Exit> verify_files(const Globals& globals, const BackupVerifyArguments& arguments) {
    const backup::Decryption decryption = TRY(decryption_of(arguments.decrypt_with));
    std::optional<Failure> first;
    std::vector<std::string> failed;
    for (const std::string& file : arguments.files) {
        const Answer<void> verified = verify_file(globals, arguments, file, decryption);
        if (verified) {
            continue;
        }
        if (arguments.files.size() == 1) {
            return std::unexpected(verified.error());
        }
        print_error(describe(verified.error(), globals.format == OutputFormat::json));
        first = first.value_or(verified.error());
        failed.push_back(file);
    }
    if (!first) {
        return Exit::done;
    }
    return refuse(first->exit, first->code,
                  fmt::format("{} of {} files failed verification: {}", failed.size(), arguments.files.size(),
                              fmt::join(failed, ", ")));
}

}  // namespace

void add_backup_command(CLI::App& app, CommandContext& context) {
    auto arguments = std::make_shared<BackupArguments>();
    CLI::App* command = add_command(
        app, "backup",
        "Save the entire state of a running cluster to a file\n"
        "The backup includes the certificate that proves the state. It authenticates as client \"admin\" by default",
        "loyal backup monday.lkv\n  loyal backup verify monday.lkv\n  loyal restore monday.lkv --replicas 4 ./new\n  "
        "loyal backup --directory backups --keep 14 --encrypt-to recovery.toml");
    CLI::Option* file =
        add_path_option(
            command, "file", arguments->file,
            "Backup file to create, or - for standard output. A file must not exist unless --force is given")
            ->check(standard_stream());
    command->add_flag("--force", arguments->force, "Overwrite the file if it exists");
    command->add_flag("--checkpoint", arguments->checkpoint,
                      "Copy the latest certified checkpoint instead of the current state. This works without a quorum, "
                      "but omits the writes made since that checkpoint");
    add_encrypt_option(command, arguments->encrypt_to);
    CLI::Option* directory = add_path_option(command, "--directory", arguments->directory,
                                             "Write the backup to this directory, under a name that contains the "
                                             "cluster ID and the time, and verify it")
                                 ->type_name("DIR")
                                 ->excludes(file);
    command
        ->add_option(
            "--keep", arguments->keep,
            "After a successful backup, keep only this many of the cluster's backups in the directory (default: all)")
        ->type_name("N")
        ->check(CLI::Range(1, 100'000))
        ->needs(directory);
    add_path_option(command, "--metrics-file", arguments->metrics_file,
                    "Verify the backup, and record its time in this .prom file for the Prometheus node exporter")
        ->type_name("FILE");
    when_chosen(command, context, [&context, arguments] { return run_backup(context.globals, *arguments); });

    auto verify_arguments = std::make_shared<BackupVerifyArguments>();
    CLI::App* verify_command = add_command(
        *command, "verify",
        "Verify backup files offline\n"
        "It shows the cluster, height and revision of each backup. If a cluster is selected, each must belong to it. "
        "It exits with 0 if all backups are intact and with 6 if verification fails",
        "loyal backup verify monday.lkv\n  loyal backup verify monday.lkv tuesday.lkv --cluster ./loyal-cluster");
    add_path_option(verify_command, "file", verify_arguments->files,
                    "Backup files from `loyal backup`, or a gateway's snapshots")
        ->required();
    add_origin_option(app, verify_command, verify_arguments->origin);
    add_decrypt_option(verify_command, verify_arguments->decrypt_with);
    CLI::Option* restored =
        verify_command
            ->add_option("--restored", verify_arguments->restored,
                         "Also check that this cluster, which `loyal restore` created, starts with the backup's state")
            ->type_name("CLUSTER");
    restored->needs(verify_command
                        ->add_option("--skipped", verify_arguments->skipped,
                                     "The number of skipped revisions, as `loyal restore` printed it")
                        ->type_name("N")
                        ->check(CLI::PositiveNumber)
                        ->needs(restored));
    verify_command
        ->add_flag("--ungoverned", verify_arguments->ungoverned,
                   "Accept that the restored cluster is not governed, although the old one was")
        ->needs(restored);
    when_chosen(verify_command, context,
                [&context, verify_arguments] { return verify_files(context.globals, *verify_arguments); });
}

}  // namespace loyal::cli
