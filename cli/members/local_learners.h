// Manages learners (replicas that are joining) when the whole cluster runs from one directory on this machine. In that
// case `loyal members` creates, starts and removes the learners itself.
#pragma once

#include <set>

#include "cli/terminal/failure.h"
#include "cli/terminal/replica_numbers.h"
#include "config/cluster.h"
#include "config/description.h"

namespace loyal::cli {

// Creates the keys and description files of local learners. The destructor deletes them unless keep() was called.
class LocalLearners {
 public:
    explicit LocalLearners(config::Cluster cluster) : cluster_(std::move(cluster)) {}
    ~LocalLearners();
    LocalLearners(const LocalLearners&) = delete;
    LocalLearners& operator=(const LocalLearners&) = delete;

    // Prepares a learner on this machine that will join with the replica ID `number`, and returns its public
    // description. It generates a key and picks free ports, unless an earlier attempt already created this learner.
    [[nodiscard]] Answer<config::Description> describe(MemberNumber number);
    void keep() { made_.clear(); }

 private:
    config::Cluster cluster_;
    std::set<crypto::PublicKey> made_;
};

// Returns true if the learner with this key runs from the cluster directory.
[[nodiscard]] bool is_local_learner(const config::Cluster& cluster, const crypto::PublicKey& key);
// Starts each learner in the cluster directory that is a member of the configuration `next` and is not running yet.
[[nodiscard]] Answer<void> start_local_learners(const config::Cluster& cluster, const consensus::Configuration& next);
// Checks whether a learner that runs on this machine and is joining the configuration `next` has exited. If so, returns
// text for an error message that includes the learner's last log lines. Otherwise returns an empty string.
[[nodiscard]] std::string exit_of_local_learner(const config::Cluster& cluster, const consensus::Configuration& next);
// Kills the local learners that have one of these keys, and deletes their files.
void remove_local_learners(const config::Cluster& cluster, const std::set<crypto::PublicKey>& keys);

}  // namespace loyal::cli
