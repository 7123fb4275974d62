// Attachment: the lab's use of a running cluster for one run. It brings the cluster into the state that scenarios
// assume, gives the run a key prefix of its own, and afterwards clears the faults and deletes the keys.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "client/recipes/lock.h"
#include "health/reported_status.h"
#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

class Attachment {
 public:
    // Fails unless all replicas vote and have no injected fault, no other run is attached, and the key may inject
    // faults and write. Any fault that exists later is therefore the lab's.
    [[nodiscard]] static Result<std::unique_ptr<Attachment>> open(const client::ClientOptions& options);

    [[nodiscard]] const client::ClientOptions& client_options() const { return options_; }
    [[nodiscard]] const std::string& prefix() const { return prefix_; }
    // Makes replica 0 the primary, as it is in a new cluster, and notes what the replicas have counted so far.
    [[nodiscard]] Result<void> begin(const Scenario& scenario, const std::atomic<bool>* stop);
    // Makes the faults of the scenario that name a key refer to that key under the prefix.
    void adapt(Scenario& scenario) const;
    // Removes from the record what the replicas did before the run.
    void remove_past(Record& record) const;
    // Clears all faults and deletes the keys. The error says what is left, and how to remove it.
    [[nodiscard]] Result<void> end();

 private:
    Attachment(client::ClientOptions options, std::unique_ptr<client::Client> admin);
    [[nodiscard]] health::ReportedStatuses statuses() const;
    [[nodiscard]] Result<void> check_is_ready();
    [[nodiscard]] Result<void> make_first_replica_primary(const std::atomic<bool>* stop);
    [[nodiscard]] Result<void> note_evidence(const Scenario& scenario);
    [[nodiscard]] Result<void> clear_faults();
    [[nodiscard]] Result<void> delete_keys();

    client::ClientOptions options_;
    std::unique_ptr<client::Client> admin_;
    std::optional<client::Lock> lock_;  // Keeps other runs out.
    bool may_have_faults_ = false;
    std::vector<std::uint16_t> traitors_;
    std::uint16_t replicas_;
    std::string prefix_;
    std::uint64_t first_view_ = 0;
    std::set<std::string> old_evidence_;
    std::map<std::uint16_t, std::uint64_t> old_actions_;
};

}  // namespace loyal::lab
