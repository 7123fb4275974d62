// Newcomers in a folder that holds the whole cluster: `loyal members` makes, starts and removes them itself.
#pragma once

#include <set>

#include "cli/terminal/failure.h"
#include "config/cluster.h"
#include "config/description.h"

namespace loyal::cli {

// Those that it has made are removed with it, unless they are kept.
class LocalNewcomers {
 public:
    explicit LocalNewcomers(config::Cluster cluster) : cluster_(std::move(cluster)) {}
    ~LocalNewcomers();
    LocalNewcomers(const LocalNewcomers&) = delete;
    LocalNewcomers& operator=(const LocalNewcomers&) = delete;

    // Who is to have that number in the next epoch: the one of an earlier try, else one with a new key on free ports.
    [[nodiscard]] Answer<config::Description> describe(std::uint16_t number);
    void keep() { made_.clear(); }

 private:
    config::Cluster cluster_;
    std::set<crypto::PublicKey> made_;
};

// Those of this folder that `next` names, unless they run.
[[nodiscard]] Answer<void> start_local_newcomers(const config::Cluster& cluster, const consensus::Roster& next);
// If one of them does not run: a sentence to append, with the end of its log.
[[nodiscard]] std::string end_of_local_newcomer(const config::Cluster& cluster, const consensus::Roster& next);
// Stops those with these keys, and removes their files.
void remove_local_newcomers(const config::Cluster& cluster, const std::set<crypto::PublicKey>& keys);

}  // namespace loyal::cli
