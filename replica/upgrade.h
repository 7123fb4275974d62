// A replica's part in a rolling upgrade: the operator's command-line options, and the upgrade status that the replica
// reports (docs/operate/upgrade.md).
#pragma once

#include <cstdint>
#include <filesystem>
#include <vector>

#include "base/result.h"
#include "config/cluster.h"
#include "consensus/core.h"

namespace loyal::replica {

[[nodiscard]] const char* release_version();

struct UpgradeOptions {
    bool hold = false;
    // IDs of the replicas that the upgrade should not wait for (--upgrade-without).
    std::vector<std::uint16_t> without = {};
};
// Validates the upgrade options against the cluster. Fails with Errc::invalid_argument and a message that names the
// option.
[[nodiscard]] Result<void> check_upgrade(const UpgradeOptions& options, const config::Cluster& cluster);
// Fails with Errc::invalid_argument if the options hold the upgrade, and the data directory `data` has a feature
// version for which this release makes no blocks.
[[nodiscard]] Result<void> check_hold(const UpgradeOptions& options, const std::filesystem::path& data);
// Converts the command-line upgrade options to the consensus core's upgrade settings. `directory_feature_version` is
// the cluster feature version recorded in the data directory (disk/directory_formats.h).
[[nodiscard]] consensus::UpgradeStance upgrade_stance(const UpgradeOptions& options, const config::Cluster& cluster,
                                                      std::uint8_t directory_feature_version);
// Converts a bit set of replica indexes to a list of replica IDs.
[[nodiscard]] std::vector<consensus::MemberNumber> numbers_in(consensus::ReplicaBits indexes,
                                                              const config::Cluster& cluster);

}  // namespace loyal::replica
