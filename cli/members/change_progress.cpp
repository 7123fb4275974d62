#include "cli/members/change_progress.h"

#include <algorithm>
#include <cstdio>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "cli/members/change_text.h"
#include "cli/members/client_ports.h"
#include "cli/members/local_learners.h"
#include "cli/terminal/broken_pipe.h"
#include "cli/terminal/interrupt.h"
#include "client/membership/change_risks.h"
#include "config/epochs.h"

namespace loyal::cli {
namespace {

constexpr const char* discards_others =
    ", and an approved configuration discards all competing ones; propose this change again if you still need it";

// Names the replicas that the change removes, such as "the old replicas 2, 5", or returns an empty string. A replica
// that only rotates its key is not included.
std::string removed_replicas_text(const consensus::Configuration& now, const consensus::Configuration& next) {
    ReplicaNumbers numbers;
    for (const consensus::Member& member : now.members_not_in(next)) {
        const consensus::Member* after = next.member(member.number);
        if (after == nullptr || after->name != member.name || after->address != member.address) {
            numbers.push_back(member.id());
        }
    }
    return numbers.empty() ? "" : fmt::format("the old replica{} {}", numbers.size() > 1 ? "s" : "", list_of(numbers));
}

std::vector<std::string> awaited_lines(const ChangeProgress& progress) {
    std::vector<std::string> lines;
    lines.reserve(progress.waits_for.size());
    for (const auto& [number, awaited] : progress.waits_for) {
        lines.push_back(fmt::format("replica {} {}", number, awaited.why));
    }
    return lines;
}

class ChangeFollower {
 public:
    ChangeFollower(ApproverClient& approver, const consensus::Configuration& now, const consensus::Configuration& next,
                   const Waiting& waiting, const Proposer& proposer, const health::Faults& faulty)
        : approver_(approver), now_(now), next_(next), waiting_(waiting), poller_(waiting) {
        progress_.proposer = proposer;
        progress_.faulty = faulty;
    }

    [[nodiscard]] Answer<Exit> follow() {
        using namespace std::chrono_literals;
        auto reasons_due = std::chrono::steady_clock::now() + 2s;
        for (;; poller_.pause()) {
            TRY(poll());
            if (progress_.state == "done") {
                return finish();
            }
            const auto time = std::chrono::steady_clock::now();
            const bool stops = !blocker_.empty() || poller_.must_stop();
            // Print the reasons for waiting only every 2 s, or before returning. A healthy learner passes through
            // several reasons within moments, and showing the remedy for each would mislead.
            if (stops || progress_.waits_for.empty() || time >= reasons_due) {
                poller_.print_new(awaited_lines(progress_), printed_reasons_);
                reasons_due = time + 2s;
            }
            if (stops) {
                return stop_waiting();
            }
        }
    }

 private:
    [[nodiscard]] bool is_unsigned() const { return now_ != next_ && now_.approver(approver_.key()) == nullptr; }

    [[nodiscard]] Answer<void> poll() {
        if (is_unsigned() && now_.approvals == 0 && progress_.state != "in_force") {
            approver_.trust_change(next_);
        }
        MembersSnapshot snapshot = approver_.query_members();
        const Answer<void> queried =
            approver_.query_proposals(snapshot, QueryTimeout::brief).transform_error(failure_of_read);
        // If the change removes the caller's own key, the new epoch may refuse it before it has learned of that epoch.
        const bool is_locked_out = !queried && queried.error().exit == Exit::not_allowed &&
                                   now_.approver(approver_.key()) != nullptr &&
                                   next_.approver(approver_.key()) == nullptr;
        if (is_locked_out && snapshot.configuration.epoch < next_.epoch) {
            approver_.trust_change(next_);
            snapshot = approver_.query_members();
        }
        if (snapshot.configuration.epoch >= next_.epoch) {
            return take_new_epoch(snapshot, queried.has_value(), is_locked_out);
        }
        if (!queried) {
            print_progress_lines({"the cluster is not responding; still waiting"});
            return queried.error().exit == Exit::not_allowed ? queried : Answer<void>();
        }
        const consensus::Proposal* proposal = snapshot.proposal(next_);
        if (proposal == nullptr) {
            const bool lost = !snapshot.proposals.empty() && snapshot.proposals.front().approved;
            return refuse_change_over(change_id(next_), lost
                                                            ? "change " + change_id(snapshot.proposals.front().roster) +
                                                                  " was approved instead" + discards_others
                                                        : next_.expires < client::hlc_in(0) ? "it expired"
                                                                                            : "it was withdrawn");
        }
        const health::Faults planned = progress_.faulty;  // Members seem faulty while they switch epochs.
        progress_ = progress_of(approver_, snapshot, *proposal);
        progress_.faulty = planned;
        ChangeProgress without_reasons = progress_;
        without_reasons.waits_for.clear();
        print_progress_lines(progress_lines(now_, next_, without_reasons));
        blocker_ = exit_of_local_learner(snapshot.cluster, next_);
        return {};
    }

    [[nodiscard]] Answer<void> take_new_epoch(const MembersSnapshot& snapshot, bool serves, bool is_locked_out) {
        const consensus::Membership membership = snapshot.cluster.membership();
        if (membership.configuration(next_.epoch).id() != next_.id()) {
            return refuse_change_over(change_id(next_),
                                      std::string("another change took effect first") + discards_others);
        }
        if (now_ != next_) {
            const consensus::EpochCertificate& epoch_certificate = *membership.handovers[next_.epoch.value - 1];
            progress_.approved_by.clear();
            for (const consensus::Approval& approval : epoch_certificate.decision.approvals) {
                progress_.approved_by.push_back(approver_name(now_, approval.key));
            }
            print_progress_lines({fmt::format("epoch {} started at height {}", next_.epoch.value,
                                              epoch_certificate.last.height.value + 1)});
        }
        progress_.waits_for.clear();
        progress_.confirmed = confirming(snapshot.cluster, snapshot.members);
        is_confirmed_ = progress_.confirmed.size() >= membership.quorum().q;
        // A key that is locked out may never see the confirmations, which matter only before a replica is shut down.
        const bool is_done =
            is_locked_out ? is_confirmed_ || removed_replicas_text(now_, next_).empty() : serves && is_confirmed_;
        if (is_done && !waiting_.skips_client_ports && !is_locked_out && snapshot.configuration.epoch == next_.epoch &&
            next_.epoch.value > 0) {
            progress_.waits_for =
                unreachable_new_members(approver_, snapshot, membership.configuration(next_.epoch.minus(1)));
        }
        progress_.state = is_done && progress_.waits_for.empty() ? "done" : "in_force";
        blocker_ =
            is_locked_out ? ", but only with another key, because the replicas no longer accept this one" : blocker_;
        if (progress_.state == "done") {
            if (const Result<void> cached = config::cache_epochs(snapshot.cluster); !cached) {
                warn_of_cache_error(cached.error());
            }
        }
        return {};
    }

    void print_progress_lines(const std::vector<std::string>& lines) { poller_.print_new(lines, printed_lines_); }

    void print_document() {
        if (waiting_.format == OutputFormat::json) {
            print_json(change_json(approver_.client().cluster(), now_, next_, progress_));
        }
    }

    [[nodiscard]] Exit finish() {
        const std::string removed = removed_replicas_text(now_, next_);
        if (is_confirmed_) {
            print_progress_lines({"confirmed by " + list_of(progress_.confirmed),
                                  removed.empty() ? "done" : "done: " + removed + " can be shut down permanently"});
        } else {
            print_progress_lines(
                {"done: the replicas no longer accept this key, so check the new epoch with `loyal status` and another "
                 "key"});
        }
        if (next_.policy && !now_.policy) {
            print_error(
                "note: each organization should now review its clients with `loyal auth list`, because any "
                "admin could add clients until this change\n");
        }
        if (is_unsigned() && now_.approvals == 0) {
            print_error(
                "note: no approver listed in cluster.toml signed this change, so other clients will not accept the new "
                "membership; run `loyal members export` here and give them the resulting file\n");
        }
        print_document();
        return Exit::done;
    }

    [[nodiscard]] std::unexpected<Failure> stop_waiting() {
        print_document();
        const std::string removed = removed_replicas_text(now_, next_);
        const std::string where = progress_.state == "in_force"
                                      ? fmt::format("epoch {} has started, but {}", next_.epoch.value,
                                                    progress_.waits_for.empty() ? "a quorum has not confirmed it yet"
                                                                                : "a new client port does not respond")
                                      : fmt::format("change {} has not taken effect yet", change_id(next_));
        return refuse(Exit::maybe_applied, "change_under_way",
                      fmt::format("{}{}. The change continues in the background: `loyal members` shows its progress, "
                                  "and {} resumes waiting{}",
                                  where, removed.empty() ? "" : "; do not shut down " + removed + " yet",
                                  now_ == next_ ? "running the same command again"
                                                : "`loyal members wait " + next_.id().hex() + "`",
                                  blocker_));
    }

    ApproverClient& approver_;
    const consensus::Configuration &now_, &next_;
    const Waiting& waiting_;
    ChangePoller poller_;
    ChangeProgress progress_;
    bool is_confirmed_ = false;  // True if a quorum of the new epoch has confirmed the change.
    std::vector<std::string> printed_lines_, printed_reasons_;
    std::string blocker_;  // Describes a problem that waiting will not fix. Empty if there is none.
};

}  // namespace

ChangeProgress progress_of(const ApproverClient& approver, const MembersSnapshot& snapshot,
                           const consensus::Proposal& proposal) {
    ChangeProgress progress;
    progress.state = snapshot.decided ? "decided" : proposal.approved ? "approved" : "proposed";
    progress.proposer = proposer_with(snapshot.configuration, proposal.author);
    progress.faulty = snapshot.faulty;
    progress.withdrawals = proposal.withdrawals.size();
    for (const consensus::Approval& approval : proposal.approvals) {
        progress.approved_by.push_back(approver_name(snapshot.configuration, approval.key));
    }
    if (!proposal.approved) {
        return progress;
    }
    for (const consensus::Member& member : proposal.roster.members) {
        if (proposal.is_ready(member.key, client::hlc_in(0))) {
            progress.ready.push_back(member.id());
        } else if (auto awaited = snapshot.decided ? std::nullopt : why_not_ready(approver, snapshot, member)) {
            progress.waits_for[member.id()] = std::move(*awaited);
        }
    }
    return progress;
}

std::vector<std::string> progress_lines(const consensus::Configuration& now, const consensus::Configuration& next,
                                        const ChangeProgress& progress) {
    std::vector<std::string> lines{fmt::format(
        "approvals {} of {}: {}{}", progress.approved_by.size(), now.approvals_needed(),
        fmt::join(progress.approved_by, ", "),
        progress.state == "proposed" ? "; other approvers must run: loyal members approve " + next.id().hex() : "")};
    if (progress.withdrawals > 0) {
        lines.push_back(fmt::format("withdrawals {} of {}", progress.withdrawals, now.approvals_needed()));
    }
    lines.append_range(awaited_lines(progress));
    if (!progress.ready.empty()) {
        lines.push_back("ready: " + list_of(progress.ready));
    }
    if (progress.state == "decided") {
        lines.emplace_back("decided: the members are switching to the new epoch");
    }
    return lines;
}

std::string change_text(const MembersSnapshot& snapshot, const consensus::Configuration& next,
                        const std::vector<std::string>& departures, const Proposer& proposer) {
    const consensus::Configuration& now = snapshot.configuration;
    std::vector<std::string> lines = differences(snapshot.cluster, now, next, snapshot.faulty);
    if (now.epoch.value == 0) {
        lines.push_back("after this change, these settings override every copy of cluster.toml: " +
                        settings_text(next));
    }
    lines.append_range(departures);
    return fmt::format("change {} of epoch {}, open until {}:\n  {}\n{}", change_id(next), now.epoch.value,
                       rfc3339(next.expires.wall_ms()), fmt::join(lines, "\n  "), proposer_line(now, proposer));
}

Json change_json(const config::Cluster& cluster, const consensus::Configuration& now,
                 const consensus::Configuration& next, const ChangeProgress& progress) {
    const bool is_change = now != next;
    Json waits_for = Json::array();
    for (const auto& [number, awaited] : progress.waits_for) {
        waits_for.push_back({{"id", number},
                             {"why", awaited.why},
                             {"reason", awaited.reason},
                             {"bytes", awaited.bytes ? Json(*awaited.bytes) : Json()},
                             {"bytes_left", awaited.bytes_left ? Json(*awaited.bytes_left) : Json()}});
    }
    Json document = {
        {"change", is_change ? Json(change_id(next)) : Json()},
        {"state", progress.state},
        {"expires", is_change ? Json(rfc3339(next.expires.wall_ms())) : Json()},
        {"differences",
         is_change ? differences(cluster, now, next, progress.faulty, Audience::program) : std::vector<std::string>()},
        {"approvals_needed", now.approvals_needed()},
        {"approved_by", progress.approved_by},
        {"withdrawals", progress.withdrawals},
        {"ready", progress.ready},
        {"waits_for", waits_for},
        {"confirmed_by", progress.confirmed},
        {"tolerates", std::max(client::tolerance_after(cluster.fault_model, now, next, progress.faulty).spare, 0)},
        {"new_epoch", is_change},
        {"id", is_change ? Json(next.id().hex()) : Json()}};
    document.update(proposer_json(progress.proposer));
    document.update(configuration_json(cluster, next));
    return document;
}

Waiting waiting_of(const Globals& globals, const WaitOptions& options) {
    Waiting waiting{options, globals.format};
    if (options.no_wait || !globals.timeout.empty()) {
        waiting.deadline =
            std::chrono::steady_clock::now() + std::chrono::milliseconds(options.no_wait ? 0 : globals.timeout_or(0));
    }
    return waiting;
}

ChangePoller::ChangePoller(const Waiting& waiting)
    : waiting_(waiting), interrupted_(catch_interrupt(SecondInterrupt::ends_program)) {}

void ChangePoller::print_new(const std::vector<std::string>& lines, std::vector<std::string>& previous) const {
    for (const std::string& line : lines) {
        if (waiting_.format != OutputFormat::json && !std::ranges::contains(previous, line)) {
            print(line + "\n");
        }
    }
    previous = lines;
    (void)std::fflush(stdout);
}

bool ChangePoller::must_stop() const {
    return interrupted_ || output_is_closed() || waiting_.is_late();
}

void ChangePoller::pause() {
    using namespace std::chrono_literals;
    std::this_thread::sleep_for(std::exchange(pause_, std::min(pause_ + 10ms, 1000ms)));
}

std::unexpected<Failure> refuse_change_over(const std::string& id, const std::string& why) {
    return refuse(Exit::negative, "change_over", fmt::format("change {} was not applied: {}", id, why));
}

Answer<Exit> follow_change(ApproverClient& approver, const consensus::Configuration& now,
                           const consensus::Configuration& next, const Waiting& waiting, const Proposer& proposer,
                           const health::Faults& faulty) {
    return ChangeFollower(approver, now, next, waiting, proposer, faulty).follow();
}

}  // namespace loyal::cli
