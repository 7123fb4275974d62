// ViewChangeChecker: checks that, apart from planned rotations, only a faulty primary or a bad network causes a view
// change. In particular, neither a client nor up to f faulty backup replicas may cause one.
//
// The check applies only while the run keeps to the timing assumptions: a fast network, fast disks, correct clocks, no
// pauses, and at most f replicas that are Byzantine or have crashed. After the first fault outside these assumptions
// any later timeout may be legitimate, so only the looser bounds of the Endurance checker apply.
//
// The delays and rates of a geography are within the assumptions. A primary that is clearly more distant than the
// others may be replaced or skipped. A fault that delays all disks equally is within the assumptions too (T8).
#pragma once

#include <set>

#include "sim/checkers/signing_ledger.h"
#include "sim/scenario.h"

namespace loyal::sim {

// The number of views that ended in each way.
struct ViewEnds {
    std::uint64_t rotated = 0;   // The primary proposed the last block of its turn.
    std::uint64_t skipped = 0;   // The primary never began the view.
    std::uint64_t recovery = 0;  // A correct primary was replaced in a view in which a replica sent RECOVER.
    std::uint64_t faulty = 0;    // The primary was Byzantine or had crashed.
    std::uint64_t distant = 0;   // The primary was clearly more distant than the others.
    std::uint64_t correct = 0;   // Any other primary was replaced.
};

class ViewChangeChecker {
 public:
    explicit ViewChangeChecker(const Scenario& scenario);

    void injected(const PlannedFault& fault);
    void crashed(consensus::ReplicaId replica);
    // Notes a consensus message that was sent. Call it for the messages of all replicas.
    void sent(const consensus::PeerMessage& message);
    // Checks that the view changes leading up to `view` were justified. Call it with the current view of a correct
    // replica.
    [[nodiscard]] Finding entered(consensus::View view);

    [[nodiscard]] bool judges() const { return judges_; }
    [[nodiscard]] const ViewEnds& ends() const { return ends_; }
    // Returns true if the network is fast and reliable apart from its geography, and the disks and clocks are healthy.
    [[nodiscard]] static bool is_healthy(const Scenario& scenario);

 private:
    [[nodiscard]] std::uint64_t block_ms(consensus::ReplicaId primary, std::size_t bytes, bool faulty_vote) const;
    [[nodiscard]] bool is_distant(consensus::ReplicaId primary) const;
    void count_end(consensus::ReplicaId primary);

    std::optional<faults::Geography> geography_;
    std::size_t block_bytes_;  // The size of the largest blocks that the workload causes.
    ViewEnds ends_;
    std::set<consensus::View> begun_{consensus::View()};  // Views for which a NEW-VIEW was sent.
    bool is_recovering_ = false;                          // True if a RECOVER was sent in the current view.
    consensus::Quorum quorum_;
    bool judges_;
    std::set<consensus::ReplicaId> faulty_;
    // Views that ended with a planned rotation of the primary rather than a suspected failure.
    std::set<consensus::View> rotated_;
    consensus::View view_;  // Highest view that a correct replica has entered.
};

}  // namespace loyal::sim
