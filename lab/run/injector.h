// Injector: applies a scenario's steps to a running cluster of real processes and tracks which faults are active. It
// marks the run as failed in three cases:
// - A replica rejects a fault command.
// - A replica process fails to start.
// - A replica process starts although the scenario expects it to refuse.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "lab/plan/scenario.h"
#include "lab/run/geography_links.h"
#include "lab/run/lab_cluster.h"
#include "lab/run/observer.h"
#include "lab/run/replacer.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

class Injector {
 public:
    // Creates an injector for `cluster`. All arguments must outlive it. Close the client `admin` before destroying the
    // injector.
    Injector(LabCluster& cluster, client::Client& admin, Observer& observer, RunClock clock);

    // Applies the cluster's geography, if it has one, and keeps it in effect across restarts and healing.
    void set_geography(const ClusterShape& shape);
    void perform(const Step& step);
    // Checks for replica processes that have exited without being killed, and records them. It also removes injected
    // pauses that have expired from the list of active faults, and advances the replacement of a member.
    void look_for_deaths();
    // Clears all Byzantine behaviors and network, clock and disk faults. It does not restart stopped processes.
    void heal_all(const std::string& why);
    // Restarts all stopped replicas.
    void start_dead();

    [[nodiscard]] std::vector<std::string> broken() const;
    [[nodiscard]] std::vector<std::uint16_t> dead() const;
    [[nodiscard]] std::vector<std::string> take_failures();
    // Returns a description of the events since the last call, for the progress display.
    [[nodiscard]] std::string take_news();
    // Returns true if the replicas have responded to all fault commands sent so far, and no replacement is pending.
    [[nodiscard]] bool settled() const;

 private:
    struct Shared;
    [[nodiscard]] std::vector<std::uint16_t> ids_of(const faults::Who& who) const;
    // Injects a fault into the replicas `ids`. `text` describes the scenario step that asked for it.
    void apply(const std::vector<std::uint16_t>& ids, const faults::Fault& fault, const std::string& text);
    void apply(const std::vector<std::uint16_t>& ids, const faults::Machine& machine, const std::string& text);
    void send_or_queue(std::uint16_t id, const faults::Fault& fault);
    void send(std::uint16_t id, const faults::Fault& fault);
    void send_queued(std::uint16_t id);
    void send_link_faults(std::uint16_t from, faults::Links links);
    void restore_geography(std::uint16_t id);
    void keep_geography();
    void follow_replacements();
    void forget_faults(std::uint16_t id);
    void kill(const std::vector<std::uint16_t>& ids);
    void change_disk(faults::Machine::Kind kind, std::uint16_t id);
    void start(std::uint16_t id);
    void expect_refusal(std::uint16_t id);
    void note(Event::Kind kind, std::optional<std::uint16_t> replica, const std::string& text);
    void failure(const std::string& text);
    void set_broken(const std::string& what, const std::string& text);
    void clear_broken(const std::string& prefix);

    LabCluster& cluster_;
    client::Client& admin_;
    Observer& observer_;
    RunClock clock_;
    std::uint16_t replicas_;
    std::set<std::uint16_t> dead_;  // IDs of the replicas that are down, because they were killed or have exited.
    // Replicas that were given a crash fault or a disk fault, so that their exit is expected.
    std::set<std::uint16_t> expected_to_crash_;
    std::map<std::string, std::string> broken_;  // Maps each active fault to its description.
    std::map<std::string, double> paused_until_s_;
    std::optional<GeographyLinks> geography_;
    std::set<std::uint16_t> restarting_;  // Replicas that were given the fault `crash-recovery`.
    double geography_kept_s_ = 0;         // The time of the last check for replicas that have lost their geography.
    Replacer replacer_{cluster_, admin_};
    // A replica loses its network, clock and disk faults when it enters a new epoch, so they are sent again.
    struct DeviceFaults {
        consensus::Epoch epoch;
        std::vector<faults::Fault> sent;
    };
    std::map<std::uint16_t, DeviceFaults> device_faults_;
    std::string news_;
    std::shared_ptr<Shared> shared_;
};

}  // namespace loyal::lab
