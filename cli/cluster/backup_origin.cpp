#include "cli/cluster/backup_origin.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "config/birth.h"
#include "config/cluster.h"

namespace loyal::cli {
namespace {

constexpr std::string_view etcd_origin = "etcd";

Result<config::Cluster> load_selected_cluster(const Globals& globals) {
    return config::load_cluster(cluster_path_of(globals.cluster));
}

// A cluster that is named but missing counts as selected, so that a mistyped path does not turn off the check.
bool is_cluster_selected(const Globals& globals, const Result<config::Cluster>& loaded) {
    return loaded || loaded.error().code != Errc::not_found || globals.cluster != Globals().cluster;
}

}  // namespace

CLI::Option* add_origin_option(CLI::App& app, CLI::App* command, BackupOrigin& origin) {
    origin.cluster = app.get_option("--cluster");
    return command
        ->add_option("--from-cluster", origin.named,
                     "The file must come from the cluster with this full ID, instead of the selected cluster. For an "
                     "etcd snapshot, the ID is \"etcd\"")
        ->type_name("ID");
}

Result<void> check_backup_origin(const Globals& globals, const BackupOrigin& origin, const std::string& file,
                                 const backup::BackupFacts& facts) {
    const std::string id = facts.cluster.cluster_id.hex();
    if (!origin.named.empty()) {
        return origin.named == id
                   ? backup::check_is_of(facts, facts.cluster.founded())
                   : fail(Errc::unauthentic,
                          fmt::format("{} does not belong to the cluster given with --from-cluster, but to cluster {}",
                                      file, id));
    }
    const Result<config::Cluster> selected = load_selected_cluster(globals);
    if (!is_cluster_selected(globals, selected) && origin.cluster->count() == 0) {
        return {};
    }
    const std::string remedy = fmt::format(
        "if you mean to use a backup of cluster {}, select its cluster.toml with --cluster, or give its ID "
        "with --from-cluster",
        id);
    if (!selected) {
        return fail(Errc::invalid_argument, fmt::format("cannot compare {} with the selected cluster: {}; {}", file,
                                                        selected.error().message, remedy));
    }
    const Result<void> is_of = backup::check_is_of(facts, *selected);
    if (is_of) {
        return {};
    }
    return fail(
        Errc::unauthentic,
        fmt::format("{} does not belong to the selected cluster {} in {}{}", file, selected->cluster_id.short_hex(),
                    selected->directory.string(),
                    selected->cluster_id == facts.cluster.cluster_id ? ": " + is_of.error().message : "; " + remedy));
}

// A selected cluster that does not exist yet may be the one that the restore creates.
Result<void> check_etcd_origin(const Globals& globals, const BackupOrigin& origin, const std::string& file) {
    if (origin.named == etcd_origin || (origin.named.empty() && !load_selected_cluster(globals))) {
        return {};
    }
    return fail(Errc::unauthentic,
                fmt::format("{} holds etcd's data, and not a backup of the cluster {}; to restore it, pass "
                            "--from-cluster {}",
                            file, origin.named.empty() ? cluster_path_of(globals.cluster).string() : origin.named,
                            etcd_origin));
}

Failure origin_failure_of(const Error& error) {
    return error.code == Errc::unauthentic ? Failure{Exit::integrity, "another_cluster", error.message}
                                           : input_failure_of(error);
}

Answer<config::Cluster> cluster_of_data(const Globals& globals, const std::filesystem::path& data) {
    if (is_cluster_selected(globals, load_selected_cluster(globals))) {
        return load_cluster_of(globals.cluster);
    }
    const auto birth = config::read_birth(data);
    for (auto above = std::filesystem::absolute(data).parent_path(); above.has_relative_path();
         above = above.parent_path()) {
        if (auto near = config::load_cluster(above); near && (!birth || near->cluster_id == birth->cluster_id)) {
            return std::move(*near);
        }
    }
    return refuse_input(
        fmt::format("there is no cluster at {}; use --cluster to specify the cluster.toml that {} belongs to",
                    globals.cluster, data.string()));
}

}  // namespace loyal::cli
