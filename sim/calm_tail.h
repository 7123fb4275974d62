// CalmTail: checks that every penalty, extension and retry ends in time once all faults have ended. A run with a calm
// tail continues under a light load, until a whole round of turns has shown no aftereffect of its faults.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sim/checkers/signing_ledger.h"
#include "sim/scenario.h"

namespace loyal::sim {

class CalmTail {
 public:
    CalmTail(const Scenario& scenario, consensus::View view, TimeUs now)
        : scenario_(scenario), began_{view, now}, affected_(began_), view_(view) {}

    // These three report what correct replicas do. They return a finding if it is an aftereffect that should be over.
    [[nodiscard]] Finding committed(const consensus::Header& header, TimeUs now);
    [[nodiscard]] Finding sent(std::size_t host, const consensus::PeerMessage& message, TimeUs now);
    [[nodiscard]] Finding sampled(std::size_t host, const consensus::Status& status, TimeUs now);

    [[nodiscard]] bool is_over(TimeUs now) const;

 private:
    struct Moment {
        consensus::View view;
        TimeUs at = 0;
    };
    // Notes an aftereffect, which may last for `views` views or for `time`, whichever is longer.
    [[nodiscard]] Finding note(const std::string& what, std::uint64_t views, TimeUs time, TimeUs now);

    const Scenario& scenario_;
    Moment began_, affected_;  // The start of the tail, and its latest aftereffect.
    consensus::View view_;
    std::optional<consensus::Header> last_block_;
    std::map<std::pair<std::size_t, Bytes>, TimeUs> first_sent_;  // By sender and encoded message.
};

}  // namespace loyal::sim
