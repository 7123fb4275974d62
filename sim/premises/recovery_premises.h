// RecoveryPremises: checks the premises about replicas that lose their votes and recover (protocol rules A2 to A5, G8).
// It uses the events that VotingPremises has recorded.
#pragma once

#include "sim/premises/history.h"

namespace loyal::sim::premises {

// Checks a read target or RECOVER-ACK of a correct replica.
void check_action(History& history, const Event& event);
// Checks and records a vote, report, proposal or NEW-VIEW of a correct replica. Call it before recording a report.
void check_signing(History& history, const Event& event);
// Like check_signing(), for a report.
void check_report(History& history, const Event& event, const consensus::ViewChange& report);

// Takes only the events of correct replicas.
class RecoveryPremises {
 public:
    explicit RecoveryPremises(History& history) : history_(history) {}

    void lost_votes(std::size_t host);
    // Call it when the replica's core is created from the disk, which can undo a change of the amnesiac flag.
    void started(std::size_t host) { requesters_[host].lock.reset(); }
    // Notes the voting state in memory. Becoming an amnesiac counts as a loss, and ceasing to be one as a recovery.
    void observe(std::size_t host, bool is_amnesiac, View promised, const consensus::Lock& lock);
    void requested(std::size_t host, const consensus::Recover& request) {
        requesters_[host].nonces.insert(request.nonce);
    }
    void responded(std::size_t host, const consensus::RecoverAck& response);

 private:
    struct Response {
        std::size_t host = 0;
        std::uint64_t nonce = 0;
        View proven;
    };
    struct Requester {
        std::set<std::uint64_t> nonces;
        std::size_t stale_responses = 0;      // The size of `responses_` at the last loss.
        std::optional<consensus::Lock> lock;  // The last one observed. Absent unless the replica was an amnesiac then.
    };

    void recovered(std::size_t host, View promised, const consensus::Lock& lock);
    [[nodiscard]] std::vector<consensus::Lock> possible_locks(std::size_t host, View promised,
                                                              const consensus::Lock& now) const;
    // Returns true if enough members may have responded to the host from `responses_[first]` on, proving a view below
    // `limit`.
    [[nodiscard]] bool has_responses(std::size_t host, View promised, std::size_t first, View limit);
    [[nodiscard]] bool is_backed(const consensus::Lock& lock);

    History& history_;
    std::vector<Response> responses_;
    std::map<std::size_t, Requester> requesters_;
};

}  // namespace loyal::sim::premises
