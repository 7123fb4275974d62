// Disturbances: records when a run was last outside the timing assumptions, and when each replica was last unable to
// do its part. The checks of view changes and latency take their excuses from it, so each excuse ends with its cause.
// sim/README.md explains the bounds.
//
// Only a fault can start an excuse. The state of the replicas decides when the excuse ends.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "sim/scenario.h"

namespace loyal::sim {

class Disturbances {
 public:
    explicit Disturbances(const Scenario& scenario);

    // The state of one member at one moment.
    struct Member {
        std::size_t host = 0;
        bool is_byzantine = false;
        bool is_able = true;  // True if the replica is running, is not paused, and has its votes and an intact state.
        bool leads = false;   // True if it is the primary of the highest view that was entered or requested.
        consensus::Height executed = {};
        consensus::View entered = {}, promised = {};
        std::uint64_t wall_ms = 0;  // Its last clock reading, or 0 if there is none.
    };
    // One turn of a faulty primary, or the part of it in which the timeout had one value.
    struct FaultyTurn {
        TimeUs until = 0, timeout = 0;
        bool is_byzantine = false;
    };

    // ---- Events
    // `hosts` are the replicas that the fault hits. A fault of an unknown kind disturbs the cluster until healed().
    void injected(const PlannedFault& fault, const std::vector<std::size_t>& hosts);
    void crashed(std::size_t host);
    void installed(std::size_t host, consensus::View entered) { replicas_[host].installed_in = entered; }
    void cut_off(std::size_t host, bool is_cut_off);
    void healed();                         // All faults have been cleared, and the network is calm from here on.
    void requested(consensus::View view);  // A correct replica has sent VIEW-CHANGE for `view`, or has entered it.
    void committed(const consensus::Header& header, TimeUs now);
    void relayed(std::size_t bytes);  // A correct replica has relayed a request, which may be a hostile client's.
    // Brings the record up to date. `is_disturbed` reports a cause that the record cannot see, such as a membership
    // change.
    void observe(const std::vector<Member>& members, consensus::Height chain, bool is_disturbed, TimeUs now);

    // ---- Queries
    // These two return true if a disturbance of the cluster, or of one replica, can explain a timeout at `at` in a
    // view that began at `began`.
    [[nodiscard]] bool explains(TimeUs began, TimeUs at) const { return cluster_.explains(began, at); }
    [[nodiscard]] bool is_faulty(std::size_t host, TimeUs began, TimeUs at) const;
    // Returns the last time at which the cluster was disturbed, or nullopt if it never was.
    [[nodiscard]] std::optional<TimeUs> ended() const { return cluster_.ended; }
    // Returns how long timeouts may still follow from that disturbance.
    [[nodiscard]] TimeUs aftermath() const { return cluster_.aftermath; }
    // These two describe the last observation. Clocks that are wrong together, or behind the blocks, are no outage.
    [[nodiscard]] bool has_outage() const { return has_outage_; }
    [[nodiscard]] bool has_faulty_primary() const { return has_faulty_primary_; }
    [[nodiscard]] TimeUs clients_ended() const { return clients_ended_; }  // The last time that a client was cut off.
    [[nodiscard]] bool had_faulty_replica(TimeUs since) const { return faulty_until_ && *faulty_until_ >= since; }
    [[nodiscard]] const std::map<std::size_t, std::vector<FaultyTurn>>& faulty_turns() const { return turns_; }
    [[nodiscard]] consensus::View requested() const { return requested_; }
    // Like requested(), but ignores backup replicas that have left their view alone, because the primary stays (V1).
    [[nodiscard]] consensus::View changed_to() const { return changed_to_; }
    // Returns the longest time that a write of `bytes` needs under a correct primary.
    [[nodiscard]] TimeUs write_us(std::size_t bytes) const;
    [[nodiscard]] TimeUs round_trip_us() const { return round_trip_us_; }
    // Returns an upper bound on the replicas' current timeouts for a primary (T1, T4, T6).
    [[nodiscard]] TimeUs timeout_us() const;

    // Returns true if the network is fast and reliable apart from its geography, and the disks and clocks are healthy.
    [[nodiscard]] static bool is_healthy(const Scenario& scenario);

 private:
    enum class Cause : std::uint8_t {
        unknown,
        links,
        storm,
        clients,
        slow_disk,
        delayed_disk,
        full_disk,
        little_space,
        bad_disk
    };

    // The latest period in which a replica or the cluster did not work, and the time that it then took to catch up.
    struct Lapse {
        std::optional<TimeUs> ended;
        TimeUs aftermath = 0, caught_up = 0;
        bool is_open = false;
        // A message or a sync that a fault has delayed is still under way for this long after the fault is cleared.
        TimeUs lingers = 0;
        consensus::Height target;  // The height of the chain when the period ended.
        [[nodiscard]] bool explains(TimeUs began, TimeUs at) const {
            return ended && began <= caught_up && at <= *ended + aftermath;
        }
    };
    struct Replica {
        std::set<Cause> causes;
        bool was_hit = false, has_lapsed = false;     // `has_lapsed` holds a crash or pause until the next observe().
        std::optional<consensus::View> installed_in;  // The view in which it last completed a state transfer.
        Lapse lapse;
    };

    void injected(const SimFault& fault, const std::vector<std::size_t>& hosts);
    void injected(const faults::Fault& fault, const std::vector<std::size_t>& hosts, bool hits_all);
    void set(Cause cause, bool is_active);
    void set(Cause cause, bool is_active, const std::vector<std::size_t>& hosts);
    void delay(Cause cause, TimeUs by, const std::vector<std::size_t>& hosts);
    [[nodiscard]] bool lacks_support(const Member& member, const std::vector<Member>& members) const;
    [[nodiscard]] bool abstains(const Member& member, const std::vector<Member>& members) const;
    void update(Lapse& lapse, bool is_active, consensus::Height executed, consensus::Height chain, TimeUs now) const;
    [[nodiscard]] bool clocks_disagree(std::uint64_t earliest_ms, std::uint64_t latest_ms);

    const Scenario& scenario_;
    TimeUs round_trip_us_, sync_delay_us_ = 0;
    std::set<Cause> causes_;
    bool clocks_were_hit_ = false, has_outage_ = false, has_faulty_primary_ = false;
    // True once a fault may have raised the latency estimates from which replicas derive their timeouts (T8, W1). It is
    // never reset: from then on timeout_us() assumes the maximum timeout.
    bool is_trained_ = false;
    std::uint64_t latest_wall_ms_ = 0;
    std::size_t largest_relay_bytes_ = 0;
    Lapse cluster_;
    std::map<std::size_t, Replica> replicas_;
    std::set<std::size_t> byzantine_;
    std::map<std::size_t, std::vector<FaultyTurn>> turns_;
    std::optional<TimeUs> faulty_until_;
    TimeUs clients_ended_ = 0;
    TimeUs peers_silent_until_ = 0, clients_silent_until_ = 0;  // Silence outlasts healed(), until W4 ends it.
    consensus::View requested_, changed_to_;
    std::uint64_t doublings_ = 0;
    TimeUs decayed_ = 0;
};

}  // namespace loyal::sim
