// Host holds the parts of a loyald process that outlive an epoch: its identity and keys, the epoch-change certificates
// that it knows, and its listening sockets. A new Replica object is created on the same Host for each epoch.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "config/cluster.h"
#include "config/description.h"
#include "consensus/membership.h"
#include "crypto/identity.h"
#include "replica/disk/data_directory.h"
#include "replica/links/kept_ports.h"

namespace loyal::replica {

// The command-line options that identify this replica. At least one of these must be given: the replica ID, the key
// file, or the description file of a joining replica.
struct HostOptions {
    std::optional<int> id;
    std::filesystem::path key, data;
    // Path given with --join: the public file with the keys and address of a replica that joins an existing cluster.
    std::filesystem::path join;
    std::string listen;
};

class Host {
 public:
    // Identifies this replica from the options, its key and its data directory, without changing anything. Fails with
    // FatalCode::retired if the key was removed from the cluster.
    [[nodiscard]] static StartResult<Host> find(const config::Cluster& cluster, const HostOptions& options);

    [[nodiscard]] const config::Cluster& cluster() const { return cluster_; }
    [[nodiscard]] const crypto::Identity& key() const { return key_; }
    [[nodiscard]] const std::filesystem::path& key_path() const { return key_path_; }
    [[nodiscard]] const std::filesystem::path& data() const { return data_; }
    // Returns this replica's configuration entry, with its ID and addresses. A learner has no ID yet, so its entry
    // holds the ID that it is expected to get.
    [[nodiscard]] config::ReplicaEntry entry() const;
    // Returns the ID and addresses that this replica would have as the given cluster `member`. The --listen option, if
    // given, overrides the listening address.
    [[nodiscard]] config::ReplicaEntry entry_as(const consensus::Member& member) const;
    // Returns the replica's ID as text, or its name if it is a learner.
    [[nodiscard]] std::string label() const;
    // Returns the cluster and replica identity that the file `birth` in this replica's data directory must contain.
    [[nodiscard]] config::DataDirIdentity birth() const;
    [[nodiscard]] bool joins() const { return description_.has_value(); }
    // Returns true if this replica was started with --join and no known membership change has made it a member yet.
    [[nodiscard]] bool is_learner() const { return joins() && !last_as(key_.public_key()); }
    // Returns how the data directory is to be treated. `init` is true if --init was given.
    [[nodiscard]] StartMode start_mode(bool init) const;

    // Reads the key that will replace the current one in a key rotation. `loyal key next` stores it beside the current
    // key file. Returns null if there is none. The pointer is valid until the next call.
    [[nodiscard]] const crypto::Identity* next_key();

    // Durably stores the epoch-change certificates of `membership`. The data directory must already exist.
    [[nodiscard]] Result<void> keep(const consensus::Membership& membership);
    // Switches to the configuration of a new epoch. If that configuration completes a key rotation of this replica, the
    // new key replaces the current one. No Replica object may be running.
    void enter(config::Cluster cluster);
    // Returns true if this replica was removed and at least one more membership change has happened since, so that no
    // member still needs its data.
    [[nodiscard]] bool is_long_gone() const;
    // Retires this replica after it was removed from the cluster: erases its private key and marks its data directory
    // as retired (protocol rule G10). Returns the message with which the process should exit.
    [[nodiscard]] std::string retire();

    KeptPorts ports;
    // Execution results of recent blocks. They are kept across a membership change so that the replica can still give
    // clients signed proofs of those results (receipts).
    std::vector<std::shared_ptr<const kvstore::BlockResults>> results;
    std::chrono::steady_clock::time_point started = std::chrono::steady_clock::now();

 private:
    Host(config::Cluster cluster, crypto::Identity key) : cluster_(std::move(cluster)), key_(std::move(key)) {}
    [[nodiscard]] StartResult<void> read_epochs();
    [[nodiscard]] StartResult<void> check_claims(const HostOptions& options) const;
    [[nodiscard]] std::optional<consensus::Member> last_as(const crypto::PublicKey& key) const;
    void take_next_key();

    config::Cluster cluster_;
    crypto::Identity key_;
    std::optional<crypto::Identity> next_key_;
    std::vector<crypto::PublicKey> old_keys_;  // The keys that this process has given up, and may erase.
    // True if the replica already uses its new key after a key rotation, but the old key file has not been replaced
    // yet.
    bool key_is_next_ = false;
    std::filesystem::path key_path_, data_;
    std::optional<config::Description> description_;
    std::string listen_;
    consensus::Epoch kept_;  // The latest epoch whose epoch-change certificate has been saved in the data directory.
};

}  // namespace loyal::replica
