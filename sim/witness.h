// Witness: inspects the simulated replicas and reports changes in their state to the run's Observer, as Fact values
// (see fact.h). It does nothing if the run has no observer.
#pragma once

#include <map>
#include <set>
#include <string>

#include "sim/observer.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

class Witness {
 public:
    Witness(const Scheduler& scheduler, Observer* observer) : scheduler_(scheduler), observer_(observer) {}

    // Call after each step of replica `who`. Reports its core state, and any new view, view change request, loaded
    // state or change of health (well, recovering, halted).
    void stepped(std::uint16_t who, SimReplica& replica, const consensus::CoreState& core_state);
    // Reports that replica `who` has executed a block, with the last key and value that the block changed.
    void executed(std::uint16_t who, const kvstore::ExecutedBlock& result);
    // Reports the replica's current clock offset and progress timeout to the observer. These values change slowly, so
    // they are only sampled periodically.
    void sampled(SimReplica& replica);
    // Adds a client lock (not the consensus lock) to those that committed() reports.
    void follow_lock(const std::string& name) { locks_.insert(name); }
    // Call after each commit. Reports changes in the token, holder and remaining lease time of each followed lock.
    void committed(const ReferenceModel& model, const std::vector<consensus::ClientId>& clients);

 private:
    struct Seen {
        // `promised` is the highest view that the replica has requested with VIEW-CHANGE or entered.
        consensus::View entered, promised;
        const char* state = nullptr;
        consensus::Height height;  // The node's executed height, which trails the executor's.
    };
    void report_if_new(const Fact& fact);

    const Scheduler& scheduler_;
    Observer* observer_;
    std::map<std::uint16_t, Seen> seen_;
    std::map<std::uint16_t, std::uint64_t> reported_heights_;  // Of each replica's last "wrote" or "reached".
    // The key is (Fact::who, Fact::what): the process and the kind of fact.
    std::map<std::pair<std::uint16_t, std::string>, Fact> last_reported_;
    std::set<std::string> locks_;
};

}  // namespace loyal::sim
