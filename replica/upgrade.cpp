#include "replica/upgrade.h"

#include <algorithm>
#include <bit>
#include <string>

#include "config/data_directory.h"
#include "config/directory_feature_version.h"

namespace loyal::replica {

const char* release_version() {
    return LOYAL_VERSION;
}

// IDs are validated only in epoch 0. Later, an ID may belong to a member that has since been removed, and the replica
// must still start.
Result<void> check_upgrade(const UpgradeOptions& options, const config::Cluster& cluster) {
    const consensus::Membership membership = cluster.membership();
    const consensus::Quorum quorum = membership.quorum();
    for (const std::uint16_t number : options.without) {
        if (membership.epoch().value == 0 && number >= quorum.n) {
            return fail(Errc::invalid_argument, "--upgrade-without " + std::to_string(number) +
                                                    ": no such replica; the replica IDs are 0 to " +
                                                    std::to_string(quorum.n - 1));
        }
    }
    const auto left_out = static_cast<std::size_t>(std::popcount(upgrade_stance(options, cluster, 0).without));
    if (quorum.n - left_out < quorum.q) {
        return fail(Errc::invalid_argument, "--upgrade-without lists too many replicas: a quorum is " +
                                                std::to_string(quorum.q) + " of " + std::to_string(quorum.n) +
                                                " replicas, so list at most " + std::to_string(quorum.n - quorum.q));
    }
    return {};
}

// A missing or corrupt identity file is left to the code that opens the directory.
Result<void> check_hold(const UpgradeOptions& options, const std::filesystem::path& data) {
    const auto version = config::read_directory_feature_version(data);
    if (!options.hold || !version || *version >= consensus::feature_version_oldest_made ||
        config::holds_only_identity(data)) {
        return {};
    }
    return fail(Errc::invalid_argument,
                "--hold-upgrade (LOYAL_HOLD_UPGRADE) cannot keep " + data.string() +
                    " at its feature version, because this release makes no blocks below version " +
                    std::to_string(consensus::feature_version_oldest_made) +
                    ". Nothing was changed. If the cluster runs 0.7.0, finish that upgrade first: restart the held "
                    "replicas with 0.7.0 and without this option. Otherwise take a backup with the old release, stop "
                    "all replicas, and start them without this option");
}

consensus::UpgradeStance upgrade_stance(const UpgradeOptions& options, const config::Cluster& cluster,
                                        std::uint8_t directory_feature_version) {
    consensus::UpgradeStance stance;
    stance.directory_version = directory_feature_version;
    stance.held = options.hold;
    for (std::size_t index = 0; index < cluster.replicas.size(); ++index) {
        if (std::ranges::contains(options.without, cluster.replicas[index].id)) {
            stance.without |= consensus::bit_of(index);
        }
    }
    return stance;
}

std::vector<consensus::MemberNumber> numbers_in(consensus::ReplicaBits indexes, const config::Cluster& cluster) {
    std::vector<consensus::MemberNumber> numbers;
    for (std::size_t index = 0; index < cluster.replicas.size(); ++index) {
        if ((indexes & consensus::bit_of(index)) != 0) {
            numbers.push_back(cluster.replicas[index].number());
        }
    }
    return numbers;
}

}  // namespace loyal::replica
