// ViewChangeChecker: checks that, apart from planned rotations, only a faulty primary or a bad network causes a view
// change. In particular, neither a client nor up to f faulty backup replicas may cause one.
//
// Each excuse covers only its own time (see disturbances.h): a disturbance excuses the views that overlap it,
// and a RECOVER excuses only the view changes that rules A4 and L4 allow.
//
// The delays and rates of a geography are within the assumptions. A primary that is clearly more distant than the
// others may be replaced or skipped. A fault that delays all disks equally is within the assumptions too (T8).
#pragma once

#include <map>
#include <set>

#include "sim/checkers/signing_ledger.h"
#include "sim/disturbances.h"

namespace loyal::sim {

// The number of views that ended in each way.
struct ViewEnds {
    std::uint64_t rotated = 0;   // The primary proposed the last block of its turn, or reached its deadline.
    std::uint64_t skipped = 0;   // The primary never began the view.
    std::uint64_t recovery = 0;  // A correct primary was replaced for a replica that sent RECOVER.
    std::uint64_t faulty = 0;    // The primary was Byzantine or was unable to lead.
    std::uint64_t distant = 0;   // The primary was clearly more distant than the others.
    std::uint64_t correct = 0;   // Any other primary was replaced.
};

class ViewChangeChecker {
 public:
    ViewChangeChecker(const Scenario& scenario, const Disturbances& disturbances);

    // Notes a consensus message that was sent. Call it for the messages of all replicas.
    void sent(consensus::ReplicaIndex from, const consensus::PeerMessage& message, TimeUs now);
    // Notes the highest view that a correct replica has requested. A view is judged by the time of the first request to
    // leave it, because that request stays valid (V1).
    void requested(consensus::View view, TimeUs now);
    // Checks that the view changes leading up to `view` were justified. Call it with the current view of a correct
    // replica.
    [[nodiscard]] Finding entered(consensus::View view, TimeUs now);

    [[nodiscard]] bool is_enforcing() const { return is_enforcing_; }
    [[nodiscard]] consensus::View view() const { return view_; }
    [[nodiscard]] const ViewEnds& ends() const { return ends_; }

 private:
    struct Turn {
        consensus::ReplicaIndex primary;
        TimeUs began = 0, left = 0;  // When a correct replica first requested the view, and a later one.
    };
    struct Primary {
        std::optional<TimeUs> recovers_until;  // The time until which its peers act on its last RECOVER.
        std::uint64_t failures = 0;
        consensus::View barred_below;  // Its turns may be skipped below this view (L3, L4).
    };
    [[nodiscard]] std::uint64_t block_ms(const Turn& turn, consensus::ReplicaIndex primary, std::size_t bytes,
                                         bool faulty_vote) const;
    [[nodiscard]] bool is_distant(const Turn& turn) const;
    [[nodiscard]] bool is_for_recovery(const Turn& turn, TimeUs now);
    [[nodiscard]] bool is_justified(const Turn& turn, TimeUs now);

    const Disturbances& disturbances_;
    std::optional<faults::Geography> geography_;
    std::size_t block_bytes_;  // The size of the largest blocks that the workload causes.
    TimeUs rotation_us_, recover_lasts_us_;
    std::optional<TimeUs> deadline_us_;
    ViewEnds ends_;
    std::set<consensus::View> begun_{consensus::View()};  // Views for which a NEW-VIEW was sent.
    consensus::Quorum quorum_;
    bool is_enforcing_;
    std::map<consensus::ReplicaIndex, Primary> primaries_;
    // Views that ended with a planned rotation of the primary rather than a suspected failure.
    std::set<consensus::View> rotated_;
    std::map<consensus::View, TimeUs> first_proposed_;  // When the primary of each view first proposed a block.
    std::map<consensus::View, TimeUs> requested_{{consensus::View(), 0}};
    consensus::View view_;         // Highest view that a correct replica has entered.
    consensus::View short_below_;  // Turns below this view may end after recovery_rotation_ms (L4).
};

}  // namespace loyal::sim
