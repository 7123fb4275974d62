// `loyal cluster assemble` and `loyal cluster check`: create and verify the cluster.toml of a cluster whose
// participating organizations each generated their own keys.
#pragma once

#include "cli/command.h"
#include "config/description.h"

namespace loyal::cli {

void add_assemble_commands(CLI::App& cluster, CommandContext& context);

// Loads a cluster file that another party made. Exits with 6 if its content does not match its cluster ID.
[[nodiscard]] Answer<config::Cluster> load_checked_cluster(const std::filesystem::path& path);
// Checks that the cluster file matches the public description in `file`, and returns that. Comparing cluster IDs is not
// enough, because the ID does not cover replica names and addresses.
[[nodiscard]] Answer<config::Description> check_described(const config::Cluster& cluster, const std::string& file);
// Prints everything that an organization should review before it starts its replica in this cluster, followed by the
// fields `more` in JSON, or by the text `last`.
void print_cluster_summary(const Globals& globals, const config::Cluster& cluster, const Json& more,
                           const std::string& last);

}  // namespace loyal::cli
