// Reads, validates and writes cluster.toml, the public description of a cluster that is copied unchanged to every
// machine. A validation error names the offending field and the remedy; unknown fields are errors. The functions use no
// threads and contact no other machine.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "consensus/policy.h"
#include "consensus/state_format.h"
#include "consensus/timers.h"
#include "consensus/types.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::consensus {
struct Membership;
}

namespace loyal::config {

// The protocol version and algorithms that replicas must agree on before they exchange signatures. They are hashed into
// the cluster ID, so a release that changes one of them cannot join an existing cluster.
struct ProtocolRules {
    std::uint16_t protocol_version = 1;
    std::string hash = "blake2b-256";
    // The signature algorithm. Its name includes the library version, because all replicas must accept exactly the same
    // signatures, even in edge cases.
    std::string signature = "ed25519-libsodium-1.0.18";
};

// Bits for a client's permissions and roles. They duplicate the right_* constants of kvstore/, whose
// headers config/ may not include. A test checks that the two sets are equal.
inline constexpr std::uint8_t right_read = 1;
inline constexpr std::uint8_t right_write = 2;
inline constexpr std::uint8_t right_admin = 4;
inline constexpr std::uint8_t right_auditor = 8;
inline constexpr std::uint8_t right_backup = 16;
// Parses a list of permissions into right_* bits. Accepts names separated by commas in any order ("read,auditor"), or
// the first letters of read, write and admin ("rw").
[[nodiscard]] Result<std::uint8_t> parse_rights(std::string_view text);
[[nodiscard]] std::vector<std::string> names_of_rights(std::uint8_t rights);

// In the crash fault model: whether a crashed replica may restart with its data (recovery) or may not (stop).
enum class CrashMode : std::uint8_t { recovery, stop };

// Returns "byzantine" or "crash", as written in cluster.toml.
[[nodiscard]] std::string_view name_of(consensus::FaultModel model) noexcept;

struct ReplicaEntry {
    std::uint16_t id = 0;  // The permanent replica ID.
    crypto::PublicKey public_key;
    std::string advertise;  // The host name or IP address that peers and clients connect to.
    std::string listen;     // The address that the replica binds.
    std::uint16_t peer_port = 0;
    std::uint16_t client_port = 0;
    std::uint16_t http_port = 0;
    // A fault that this replica injects into itself from startup, or empty for none. Allowed only if the cluster
    // enables experiments.
    std::string fault;
    std::string name = {};  // An optional human-readable name for the replica.
    // The address that the replica binds for HTTP. If it is empty, the replica's general listening address is used.
    // Newly created replicas default to loopback (http_listen_of in config/validate.h).
    std::string http_listen = {};

    [[nodiscard]] consensus::MemberNumber number() const { return consensus::MemberNumber{id}; }
    // Returns the base name that this replica's key file, data directory, pid file and log share. It is the replica's
    // name, or "replica-N" with its ID if it has no name.
    [[nodiscard]] std::string stem() const { return name.empty() ? "replica-" + std::to_string(id) : name; }
};

struct ClientEntry {
    std::string name;
    crypto::PublicKey public_key;
    // The client's permissions, as a combination of the right_* bits. In a governed cluster, right_admin only makes the
    // client an approver.
    std::uint8_t rights = 0;
};

using Timers = consensus::Timers;  // The [timers] table of cluster.toml.

struct Cluster {
    std::filesystem::path directory;  // The directory of cluster.toml, which also holds keys/, data/ and run/.
    // Hash of the fields that define the cluster (see compute_cluster_id). It is verified when cluster.toml is loaded.
    crypto::Digest cluster_id;
    // A random hex string that makes the cluster ID unique. It also records the first state format (new_instance).
    std::string instance;
    std::uint32_t epoch = 0;
    consensus::FaultModel fault_model = consensus::FaultModel::byzantine;
    CrashMode crash_mode = CrashMode::recovery;
    bool experiments = false;  // True if fault injection is allowed.
    // This field and the next are set only in a cluster that was restored from a backup or from old data directories,
    // and are zero otherwise. Both are hashed into the cluster ID and have the same names in cluster.toml.
    crypto::Digest genesis_state;  // Merkle root hash of the restored key-value state with which the cluster starts.
    // In a cluster that was restored from another cluster's data, the ID of that original cluster. It is kept because
    // the hashes in the restored state are salted with a value derived from it.
    crypto::Digest genesis_cluster;
    // Maximum number of blocks in progress. All replicas must use the same value.
    std::uint64_t window = limits::window_default;
    std::uint64_t log_quota_bytes = 0;  // Maximum size of a replica's log. 0 selects the default; see log_quota_of().
    // The number of blocks between two checkpoints of the state. All replicas must use the same value.
    std::uint64_t checkpoint_interval = limits::checkpoint_interval_default;
    // How many revisions of history are kept; older ones are compacted. All replicas must agree on it.
    std::uint64_t history_revisions = limits::history_revisions_default;
    Timers timers;  // The agreed timers if a membership change has set them, and otherwise those of the file.
    // The current members, sorted by replica ID. A member's position here is its replica index, which can differ from
    // its ID once a member has been removed. Use replica() to find a member by ID.
    std::vector<ReplicaEntry> replicas;
    std::vector<ClientEntry> clients;
    // Number of administrators (approvers) that must agree to the cluster's first membership change. If it is 0, one
    // administrator is enough. The value is hashed into the cluster ID.
    std::uint8_t approvals = 0;
    // The initial policy of a cluster that was created governed. It is hashed into the cluster ID. The current policy
    // is in membership().configuration().
    std::optional<consensus::Policy> policy = {};

    // The cluster as it was originally created, or null if its membership has never changed. The original is kept here
    // because each membership change overwrites the member list and the settings `window`, `checkpoint_interval`,
    // `history_revisions` and `timers` in this object (config/epochs.h).
    std::shared_ptr<const Cluster> as_founded = {};
    // The membership after the latest known membership change, or null if the membership has never changed.
    std::shared_ptr<const consensus::Membership> as_changed = {};

    [[nodiscard]] const Cluster& founded() const { return as_founded ? *as_founded : *this; }
    [[nodiscard]] consensus::Membership membership() const;
    // Returns the format of the state at genesis. Membership::state_formats() also knows of a later conversion.
    [[nodiscard]] consensus::StateFormat first_state_format() const;
    // Returns the member with this replica ID, or null if there is none.
    [[nodiscard]] const ReplicaEntry* replica(std::uint16_t id) const;
    // Returns the cluster ID that the state's hashes are salted with (kvstore::salt_of). For a restored cluster this is
    // the original cluster's ID, and otherwise the cluster's own.
    [[nodiscard]] const crypto::Digest& salt_id() const {
        return genesis_cluster.is_zero() ? cluster_id : genesis_cluster;
    }
    [[nodiscard]] std::filesystem::path replica_key_path(std::uint16_t id) const;
    [[nodiscard]] std::filesystem::path client_key_path(const std::string& name) const;
    [[nodiscard]] std::filesystem::path data_path(std::uint16_t id) const;
    [[nodiscard]] std::filesystem::path pid_path(std::uint16_t id) const;
    [[nodiscard]] std::filesystem::path log_path(std::uint16_t id) const;
};

// Returns the `instance` of a new cluster, given 32 random hexadecimal digits. A fixed tag, which stands for state
// format 3, replaces the first 12 of them. A cluster whose instance lacks the tag began in format 2.
[[nodiscard]] std::string new_instance(std::string random);

using consensus::client_id_of;
// Computes the cluster ID, which is a hash of exactly these fields:
// - the random instance string, the protocol version and the fault model;
// - the number of replicas, and their IDs and keys;
// - the name, key and permissions of each initial client, sorted by name;
// - the hash and signature algorithms;
// - if they are set, `genesis_state`, `genesis_cluster`, `approvals` and the policy.
//
// Replica names, addresses, ports, timers and limits are not included.
[[nodiscard]] crypto::Digest compute_cluster_id(const Cluster& cluster, const ProtocolRules& rules = {});

// Loads cluster.toml; `path` is the file or its directory. The result includes all membership changes that are recorded
// in the file or cached on this machine. Fails with Errc::not_found if the file does not exist, and with
// Errc::invalid_argument if its content is invalid.
[[nodiscard]] Result<Cluster> load_cluster(const std::filesystem::path& path);
// Parses the text of a cluster.toml. `path` is used in error messages, and its parent becomes the cluster's directory.
[[nodiscard]] Result<Cluster> parse_cluster(std::string_view text, const std::filesystem::path& path);
// Returns the text of cluster.toml: the cluster as it was in epoch 0, followed by any epoch-change certificates. The
// same cluster always yields the same text.
[[nodiscard]] std::string render_cluster(const Cluster& cluster);

}  // namespace loyal::config
