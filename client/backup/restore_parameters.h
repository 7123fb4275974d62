// The choices that determine the result of a restore, apart from its input and the new cluster.toml. Every restore
// records them next to that file, so that each member can reproduce it (reproduction.h).
//
// The file needs no signature: with false parameters, a member computes another root hash than the one in cluster.toml.
#pragma once

#include <array>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "config/description.h"
#include "consensus/types.h"

namespace loyal::config {
struct InitOptions;
}

namespace loyal::backup {

enum class RestoreSource : std::uint8_t { backup, data, etcd };
inline constexpr std::array<const char*, 3> restore_source_names{"backup", "data", "etcd"};
// Half of the range in which JSON numbers are exact.
inline constexpr std::uint64_t above_revision_max = std::uint64_t{1} << 52U;

struct RestoreParameters {
    RestoreSource source = RestoreSource::backup;
    // The time of the restore, in ms since 1970. It determines how far the counters skip ahead.
    std::uint64_t time_ms = 0;
    crypto::Digest old_cluster = {};      // Zero for etcd.
    consensus::BlockRef last_block = {};  // The last block that was executed in the old state. Zero for etcd.
    bool keeps_clients = false;
    std::vector<std::string> member_admins = {};        // The clients that came from the members' descriptions.
    std::vector<std::string> added_clients = {};        // The clients that came from --client.
    std::optional<crypto::PublicKey> lease_owner = {};  // Only for etcd.
    // Only for etcd: the last revision of an earlier move, which all counters must exceed, or 0.
    std::uint64_t above_revision = 0;
    bool drops_approvers = false;  // True if the members' admins took the place of all former approvers.

    // Sets the two lists of clients.
    void name_clients(const std::vector<config::Description>& members, const config::InitOptions& init);
};

[[nodiscard]] std::string render_restore_parameters(const RestoreParameters& parameters);
// Treats the file as untrusted. Fails with Errc::invalid_argument if it is malformed, and as read_file() does.
[[nodiscard]] Result<RestoreParameters> load_restore_parameters(const std::filesystem::path& file);

}  // namespace loyal::backup
