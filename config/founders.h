// Initializes a cluster directory for replicas or clients that already have keys, instead of generating all keys. This
// is needed when a cluster is restored.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "config/cluster.h"
#include "config/init.h"
#include "crypto/identity.h"

namespace loyal::config {

// The file next to cluster.toml in which a restore records its parameters (client/backup/restore_parameters.h).
inline constexpr const char* restore_parameters_name = "restore-parameters.json";

struct Founders {
    std::vector<ReplicaEntry> members;  // The initial replicas. If empty, they are generated as InitOptions specifies.
    std::vector<ClientEntry> clients;   // The initial clients. If empty, `default` and `admin` are generated.
    std::uint8_t approvals = 0;
    std::uint64_t window = limits::window_default;
    // Existing private keys to store in the new directory, by client name. A key that cannot be stored causes a
    // warning.
    std::map<std::string, std::shared_ptr<const crypto::KeyFile>> client_keys = {};
    std::optional<consensus::Policy> policy = {};  // Present if the new cluster is governed.
    // If set, it replaces InitOptions::genesis_state, for a state that depends on the generated keys. The cluster that
    // it gets is valid and has a directory, but no ID yet.
    std::function<Result<crypto::Digest>(const Cluster&)> compute_genesis_state = {};
    // If set, it returns the content of the file `restore_parameters_name`. It is called after the state is written.
    std::function<std::string()> restore_parameters = {};
};

// Like init_cluster in cluster.h, but with the given replicas and clients. Fails with Errc::invalid_argument if two of
// them share a name, key or address.
[[nodiscard]] Result<InitReport> init_cluster(const std::filesystem::path& directory, InitOptions options,
                                              const Founders& founders);

}  // namespace loyal::config
