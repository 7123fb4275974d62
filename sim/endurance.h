// Endurance: checks liveness under a steady client load, after the network has recovered but while up to f Byzantine
// replicas keep misbehaving. It enforces numeric bounds on three things:
// - Voting: a replica that is able to vote must do so promptly, long before the next planned primary rotation. It must
//   also vote for a fair share of the committed blocks, instead of constantly catching up (rule N10).
// - View changes: correct primaries must not be replaced repeatedly (rules T1, T4, T5, T7, C2).
// - Latency: each request must complete within the combined timeouts of f+1 views.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "consensus/core.h"
#include "sim/checkers/chain_checker.h"
#include "sim/scenario.h"

namespace loyal::sim {

class Endurance {
 public:
    explicit Endurance(const Scenario& scenario);

    void begin(TimeUs now);  // Starts checking. Call it when the fault phase is over.
    [[nodiscard]] bool begun() const { return begun_; }

    // ---- Functions through which the simulation reports events to this checker
    void voted(const consensus::Vote& vote);
    // Notes that a block was committed. Call it once per block.
    void committed(const consensus::Block& block, TimeUs now);
    // Notes that the replica has completed a state transfer. The checker then does not require it to vote until the
    // next view. After a transfer, the replica cannot tell whether a new vote would conflict with its earlier votes in
    // this view.
    void installed(consensus::ReplicaIndex replica) { seats_[replica.value].installed = true; }
    void away(consensus::ReplicaIndex replica, bool is_away) { seats_[replica.value].away = is_away; }
    void entered(consensus::View view, TimeUs now);  // Notes that the cluster has entered a new highest view.

    // ---- Liveness checks, each of which returns a description of the violation if a bound is exceeded
    [[nodiscard]] Finding step(consensus::ReplicaIndex replica, const consensus::CoreState& status,
                               const ChainChecker& chain);
    [[nodiscard]] Finding primaries(TimeUs now);
    [[nodiscard]] Finding waits(std::size_t client, TimeUs since, TimeUs now);

    // The worst liveness figures observed in the run. They show how close it came to the enforced limits.
    struct Longest {
        TimeUs silence = 0, request = 0;
        std::uint64_t deposed = 0;
        // The lowest voting participation observed for any replica, as the fraction of committed blocks that it voted
        // for.
        double least_share = 1;
    };
    [[nodiscard]] const Longest& longest() const { return longest_; }

 private:
    struct Seat {
        consensus::Vote last;  // The replica's latest vote.
        // Time for which this replica has not voted although the other replicas were committing new blocks.
        TimeUs silent = 0;
        // `entered` is the replica's current view. `promised_before` is the highest view for which it had requested a
        // view change by the time fault injection stopped.
        consensus::View entered, promised_before;
        bool installed = false, away = false;
        // To check that this replica votes often enough, the checker counts its votes and the committed blocks. This is
        // the time at which counting started.
        TimeUs counts_from = 0;
        std::uint64_t blocks = 0, votes = 0;
    };
    void count_anew(Seat& seat, TimeUs from);
    [[nodiscard]] Finding check_share(Seat& seat, consensus::ReplicaIndex replica);
    [[nodiscard]] bool is_excused(const Seat& seat, consensus::ReplicaIndex replica, const consensus::CoreState& status,
                                  const ChainChecker& chain) const;

    bool crash_mode_, betrayed_, greedy_;
    std::vector<bool> correct_;
    std::uint64_t window_;
    TimeUs vote_max_, request_max_, settle_us_;
    bool begun_ = false;
    TimeUs begin_us_ = 0, last_commit_ = 0;
    std::vector<Seat> seats_;
    consensus::View view_;  // Highest view that any replica has entered.
    // Views that ended with a planned rotation of the primary rather than a suspected failure.
    std::set<consensus::View> ended_;
    // The views in which a correct primary appears to have been replaced before its planned rotation, each with the
    // time of the replacement.
    std::map<consensus::View, TimeUs> deposed_;
    Longest longest_;
};

}  // namespace loyal::sim
