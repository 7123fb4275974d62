// Replacer: performs the `replace` steps of a scenario on real processes, as `loyal members replace` does. It starts a
// learner with a new key and an empty data directory, and proposes the membership change. It never blocks.
#pragma once

#include <deque>
#include <future>
#include <optional>

#include "client/client.h"
#include "lab/run/lab_cluster.h"

namespace loyal::lab {

class Replacer {
 public:
    // Both arguments must outlive the replacer. `admin` must be the cluster's approver.
    Replacer(LabCluster& cluster, client::Client& admin) : cluster_(cluster), admin_(admin) {}

    // The cluster makes one membership change at a time, so a replacement starts after the earlier ones.
    void request(std::uint16_t id) { pending_.push_back(id); }
    // Returns the replica whose replacement has just taken effect, if any. After an error, that replacement is dropped.
    // The admin client learns of the new epoch from status responses, so the caller must keep polling the status.
    [[nodiscard]] Result<std::optional<std::uint16_t>> poll();
    [[nodiscard]] const std::deque<std::uint16_t>& pending() const { return pending_; }

 private:
    [[nodiscard]] Result<bool> advance(std::uint16_t id);
    [[nodiscard]] Result<void> begin(std::uint16_t id);

    LabCluster& cluster_;
    client::Client& admin_;
    std::deque<std::uint16_t> pending_;
    std::optional<kvstore::MembersStep> proposal_;  // For the first pending replica, once its learner runs.
    std::future<client::WriteResult> response_;
};

}  // namespace loyal::lab
