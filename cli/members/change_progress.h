// Reports the progress of a membership change and waits for it to complete.
#pragma once

#include <atomic>
#include <chrono>

#include "cli/members/approver.h"
#include "cli/members/awaited_replica.h"
#include "cli/members/change_text.h"
#include "cli/terminal/replica_numbers.h"

namespace loyal::cli {

struct ChangeProgress {
    // The stage of the membership change. In order: "proposed", "approved" (by enough admins), "decided" (the cluster
    // has committed to it), "in_force" (in effect) and "done" (confirmed by a quorum of the new members).
    std::string state = "proposed";
    Proposer proposer;                     // Unknown if the change was never seen pending.
    std::vector<std::string> approved_by;  // Names of the approvers that have approved the change.
    // Number of admins that have voted to cancel this membership change after it was approved.
    std::size_t withdrawals = 0;
    // IDs of the replicas that are ready for the new configuration (`ready`), and of those that already use it
    // (`confirmed`).
    ReplicaNumbers ready, confirmed;
    // The replicas that the membership change is waiting for, as a map from replica ID to the reason.
    std::map<MemberNumber, AwaitedReplica> waits_for;
    health::Faults faulty;  // The members that are faulty before the change.
};

// Returns the progress of a proposed change. Contacts each learner that is not ready yet to find out why.
[[nodiscard]] ChangeProgress progress_of(const ApproverClient& approver, const MembersSnapshot& snapshot,
                                         const consensus::Proposal& proposal);
// Formats the progress of the change from configuration `now` to `next`, one line per fact.
[[nodiscard]] std::vector<std::string> progress_lines(const consensus::Configuration& now,
                                                      const consensus::Configuration& next,
                                                      const ChangeProgress& progress);
// Describes the membership change from the current configuration to `next`. A heading gives the change's ID, epoch and
// expiry time, and one line follows for each difference, each of `departures` and the proposer.
[[nodiscard]] std::string change_text(const MembersSnapshot& snapshot, const consensus::Configuration& next,
                                      const std::vector<std::string>& departures, const Proposer& proposer);
[[nodiscard]] Json change_json(const config::Cluster& cluster, const consensus::Configuration& now,
                               const consensus::Configuration& next, const ChangeProgress& progress);

// The options of every command that waits for a change.
struct WaitOptions {
    bool no_wait = false;
    bool skips_client_ports = false;  // See client_ports.h.
};

struct Waiting : WaitOptions {
    OutputFormat format = OutputFormat::simple;
    std::chrono::steady_clock::time_point deadline = std::chrono::steady_clock::time_point::max();

    [[nodiscard]] bool is_late() const { return std::chrono::steady_clock::now() >= deadline; }
};
// Starts the time that --timeout allows.
[[nodiscard]] Waiting waiting_of(const Globals& globals, const WaitOptions& options);

// Paces the polling of a pending change of either kind, and catches Ctrl-C. In each round, the caller reads the change,
// calls print_new(), and then pause() unless must_stop().
class ChangePoller {
 public:
    explicit ChangePoller(const Waiting& waiting);

    // Prints the lines that are not in `previous`, unless the output is JSON, and then replaces `previous`.
    void print_new(const std::vector<std::string>& lines, std::vector<std::string>& previous) const;
    [[nodiscard]] bool must_stop() const;
    void pause();

 private:
    const Waiting& waiting_;
    const std::atomic<bool>& interrupted_;
    std::chrono::milliseconds pause_{50};
};
[[nodiscard]] std::unexpected<Failure> refuse_change_over(const std::string& id, const std::string& why);

// Waits for the membership change from the configuration `now` to `next` to complete, and prints its progress. The
// change is complete when a quorum of the new members confirms it. If `now` and `next` are equal, it waits for a quorum
// to confirm the current configuration.
// Fails with exit code 1 if the change was withdrawn, expired or was superseded, and with exit code 4 on timeout or
// Ctrl-C.
[[nodiscard]] Answer<Exit> follow_change(ApproverClient& approver, const consensus::Configuration& now,
                                         const consensus::Configuration& next, const Waiting& waiting,
                                         const Proposer& proposer = {}, const health::Faults& faulty = {});

}  // namespace loyal::cli
