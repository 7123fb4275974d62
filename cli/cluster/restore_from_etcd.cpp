#include "cli/cluster/restore_from_etcd.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/progress.h"
#include "cli/terminal/shell_quote.h"
#include "cli/terminal/terminal_text.h"
#include "client/backup/etcd/etcd_member.h"
#include "client/backup/etcd/etcd_restore.h"
#include "crypto/identity.h"

namespace loyal::cli {
namespace {

constexpr std::size_t listed_obstacles_max = 1'000, etcd_key_columns_max = 200;

std::string etcd_key_text(ByteView key) {
    return '"' + shortened_to_columns(printable(key, TextForm::plain), etcd_key_columns_max) + '"';
}

std::string prefix_option_of(ByteView prefix) {
    const auto is_plain = [](std::uint8_t byte) { return byte >= ' ' && byte <= '~'; };
    if (prefix.empty()) {
        return "";
    }
    return std::ranges::all_of(prefix, is_plain) ? " --prefix=" + shell_quoted(text_of(prefix))
                                                 : " --hex --prefix=" + to_hex(prefix);
}

// Returns the lines of a shell script that gives each of etcd's users a client with the same permissions.
std::vector<std::string> auth_commands_for(const backup::EtcdUsers& etcd, const config::Cluster& made,
                                           const std::string& directory) {
    const std::string auth = "loyal --cluster " + shell_quoted(directory) + " auth";
    std::vector<std::string> lines;
    if (!etcd.users.empty() && made.policy) {
        lines.emplace_back(
            "# Add the --key of an organization's admin. A permission beyond its prefixes needs `loyal propose`.");
    }
    for (const backup::EtcdUser& user : etcd.users) {
        const bool is_taken = std::ranges::contains(made.clients, user.name, &config::ClientEntry::name);
        const bool is_commented = is_taken || !crypto::is_valid_key_name(user.name);
        const std::string name = is_commented ? "NAME" : user.name, comment = is_commented ? "# " : "";
        if (is_commented) {
            lines.push_back(fmt::format("# The name {} is {}; choose another NAME:", etcd_key_text(view_of(user.name)),
                                        is_taken ? "taken" : "not valid for a client"));
        }
        lines.push_back(fmt::format("{}{} add-client {}", comment, auth, name));
        for (const auto& [prefix, rights] : user.grants) {
            lines.push_back(fmt::format("{}{} grant {} {}{}", comment, auth, name,
                                        fmt::join(config::names_of_rights(rights), ","),
                                        prefix_option_of(view_of(prefix))));
        }
        for (const auto& [key, end] : user.other_ranges) {
            lines.push_back(fmt::format("# {} also had a permission on {}, which is not a prefix", name,
                                        end.empty() ? "the key " + etcd_key_text(key)
                                                    : "the range " + etcd_key_text(key) + " to " + etcd_key_text(end)));
        }
    }
    if (!etcd.is_complete) {
        lines.emplace_back("# etcd has more users and permissions than can be listed here");
    }
    return lines;
}

void print_etcd_report(const Globals& globals, const std::string& directory, const backup::EtcdRestoreReport& report) {
    const config::Cluster& made = report.made.cluster;
    const std::vector<std::string> commands = auth_commands_for(report.users, made, directory);
    if (globals.format == OutputFormat::json) {
        print_json(Json{{"directory", directory},
                        {"cluster_id", made.cluster_id.hex()},
                        {"genesis_state", made.genesis_state.hex()},
                        {"state_format", static_cast<unsigned>(made.first_state_format())},
                        {"from_etcd", Json{{"revision", report.etcd_revision},
                                           {"checksum_verified", report.has_checksum},
                                           {"dropped_versions", report.dropped_versions},
                                           {"auth_enabled", report.users.is_enabled},
                                           {"auth_commands", commands}}},
                        {"keys", report.keys},
                        {"leases", report.leases},
                        {"revision", report.revision.value},
                        {"n", made.replicas.size()}});
        return;
    }
    print(fmt::format(
        "{}: a new cluster of {}, {}, with {} and {} from etcd at revision {}\n"
        "etcd clients continue at revision {}; a watch or read at an earlier revision fails as compacted\n"
        "if clients have seen a higher revision after an earlier move, restore again with --above-revision\n"
        "not carried over: the history ({}, counting deletions), etcd's members, alarms, users and roles\n",
        directory, pluralize(made.replicas.size(), "replica"), made.cluster_id.short_hex(),
        pluralize(report.keys, "key"), pluralize(report.leases, "lease"), report.etcd_revision,
        report.revision.value + 1, pluralize(report.dropped_versions, "earlier version")));
    if (!commands.empty()) {
        print(
            fmt::format("once the cluster runs, these commands create clients with the permissions of etcd's users{}:\n"
                        "  {}\n",
                        report.users.is_enabled ? "" : ", which etcd did not enforce", fmt::join(commands, "\n  ")));
    }
}

}  // namespace

std::optional<std::filesystem::path> etcd_database_at(const std::filesystem::path& path) {
    for (const std::filesystem::path& file : {path, path / "member/snap/db"}) {
        if (backup::is_bolt_file(file)) {
            return file;
        }
    }
    return std::nullopt;
}

void warn_of_long_revisions(std::uint64_t etcd_revision) {
    if (etcd_revision >= 100'000'000'000'000) {
        print_error(fmt::format(
            "warning: etcd clients continue at revision {}, which is above 10^14. Lua's cjson rounds such numbers to "
            "14 digits, so a watch of APISIX, for example, can skip events; make such clients send revisions as "
            "strings, or copy the keys into a new cluster with `loyal export` and `loyal import`\n",
            etcd_revision));
    }
}

std::function<void(ByteView, const std::string&)> etcd_obstacle_printer(ProgressLine& progress) {
    // Reasons that concern no single key are always listed, so that a long list of keys does not hide them.
    return [&progress, keys = std::size_t{0}](ByteView key, const std::string& why) mutable {
        progress.clear();
        if (key.empty()) {
            print_error(why + "\n");
        } else if (++keys <= listed_obstacles_max) {
            print_error(fmt::format("key {}: {}\n",
                                    quoted_key(text_of(key).substr(0, etcd_key_columns_max)) +
                                        (key.size() > etcd_key_columns_max ? "..." : ""),
                                    why));
        } else if (keys == listed_obstacles_max + 1) {
            print_error("further keys are not listed\n");
        }
    };
}

Answer<void> restore_from_etcd(const Globals& globals, const std::filesystem::path& file, const std::string& directory,
                               const config::InitOptions& init, const std::vector<config::Description>& members,
                               const EtcdArguments& arguments, bool may_lose_writes) {
    if (arguments.policy.governed && members.empty()) {
        return refuse_input("restore: --governed needs the organizations' description files; give each with --member");
    }
    backup::EtcdRestoreOptions options;
    options.file = file;
    options.directory = directory;
    options.init = init;
    options.members = members;
    options.above_revision = arguments.above_revision;
    options.policy = TRY(policy_of(arguments.policy, members));
    if (arguments.lease_owner.ends_with(".toml")) {
        const auto owner = TRY(config::load_description(arguments.lease_owner).transform_error(input_failure_of));
        if (!owner.is_client()) {
            return refuse_input(
                "--lease-owner: " + arguments.lease_owner +
                " describes a replica; create a client's description with `loyal key new NAME --client`");
        }
        options.lease_owner = owner.key;
    } else if (!arguments.lease_owner.empty()) {
        options.lease_owner = arguments.lease_owner;
    }
    const std::optional<std::string> loss =
        TRY(backup::why_etcd_may_lack_writes(file).transform_error(input_failure_of));
    if (loss && !may_lose_writes) {
        return refuse(Exit::negative, "may_lose_writes",
                      "acknowledged writes may be missing: " + *loss +
                          ". Start etcd again and restore the file of `etcdctl snapshot save`, or use "
                          "--may-lose-writes to continue without them");
    }
    ProgressLine progress;
    options.on_progress =
        [&progress, &interrupted = catch_interrupt(SecondInterrupt::ends_program)](double fraction) -> Result<void> {
        if (interrupted) {
            return fail(Errc::unavailable, "the restore was interrupted, and has removed its files");
        }
        if (progress.due()) {
            progress.show(ProgressLine::bar(fraction));
        }
        return {};
    };
    options.on_obstacle = etcd_obstacle_printer(progress);
    Result<backup::EtcdRestoreReport> done = backup::restore_etcd(options);
    progress.clear();
    const backup::EtcdRestoreReport report = TRY(std::move(done).transform_error(input_failure_of));
    if (loss) {
        print_error("warning: acknowledged writes may be missing: " + *loss + "\n");
    }
    for (const std::string& warning : report.made.warnings) {
        print_error("warning: " + warning + "\n");
    }
    warn_of_long_revisions(report.revision.value + 1);
    print_etcd_report(globals, directory, report);
    if (report.leases > 0 && globals.format != OutputFormat::json) {
        print(fmt::format("the leases belong to the client {}; give its key to the gateway whose callers renew them\n",
                          arguments.lease_owner.empty() ? "default" : arguments.lease_owner));
    }
    return {};
}

}  // namespace loyal::cli
