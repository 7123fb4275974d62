#include "sim/endurance.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace loyal::sim {

using consensus::ReplicaIndex;
using consensus::View;

namespace {

constexpr TimeUs commit_gap_max = 100 * ms;  // Longer gaps between commits count as only this much silence.
constexpr std::uint64_t silent_heartbeats_max = 15;
// A replica may be the slowest for a while, but it must not be missing blocks every time that it should vote.
constexpr TimeUs share_over = 400 * ms, share_after = 300 * ms;
constexpr std::uint64_t share_blocks_min = 40;
constexpr double share_min = 0.1;
constexpr TimeUs execution_max = 100 * ms;
// Byzantine replicas or a cut-off backup replica can cause this many replacements of correct primaries.
constexpr std::uint64_t deposed_max = 3;
// Four timeouts for a primary that ignores a request (T5), and one for the next NEWVIEW (T6).
constexpr std::uint64_t time_outs_of_a_view = 5;

auto rank_of(const consensus::Vote& vote) {
    return std::tuple(vote.view, vote.prep.height, vote.com.height);
}

}  // namespace

Endurance::Endurance(const Scenario& scenario)
    : crash_mode_(scenario.fault_model == consensus::FaultModel::crash),
      betrayed_(!scenario.traitors.empty()),
      greedy_(scenario.workload.greedy),
      correct_(scenario.n, true),
      window_(scenario.window),
      vote_max_(silent_heartbeats_max * scenario.core.heartbeat_ms * ms),
      request_max_((scenario.quorum().f + 1) * time_outs_of_a_view * scenario.core.progress_max_ms * ms),
      settle_us_(scenario.core.progress_max_ms * ms / 2),
      seats_(scenario.n) {
    for (const std::uint16_t traitor : scenario.traitors) {
        correct_[traitor] = false;
    }
}

void Endurance::begin(TimeUs now) {
    begun_ = true;
    begin_us_ = last_commit_ = now;
    for (Seat& seat : seats_) {
        count_anew(seat, now + share_after);
    }
}

// ---- Votes

void Endurance::voted(const consensus::Vote& vote) {
    Seat& seat = seats_[vote.voter.value];
    if (rank_of(vote) > rank_of(seat.last)) {
        const std::uint64_t higher =
            vote.prep.height > seat.last.prep.height ? vote.prep.height.value - seat.last.prep.height.value : 0;
        seat.votes += std::min(higher, window_);  // One vote can cover several blocks.
        seat.last = vote;
        seat.silent = 0;
    }
}

void Endurance::committed(const consensus::Block& block, TimeUs now) {
    if ((block.header.flags & consensus::flag_end) != 0) {
        ended_.insert(block.header.view);
        deposed_.erase(block.header.view);
    }
    const TimeUs gap = std::min(now - last_commit_, commit_gap_max);
    last_commit_ = now;
    for (Seat& seat : seats_) {
        seat.blocks += now >= seat.counts_from ? 1 : 0;
        seat.silent += begun_ && block.header.height > seat.last.prep.height ? gap : 0;
    }
}

// Returns true if the replica has a legitimate reason not to vote. A replica that voted for the losing side of an
// equivocation, or cannot tell whether it did, is silent until the next view. One timeout plus complaints from
// Byzantine replicas can make a replica promise the next view (V1), and a promise made during the faults still binds
// it.
bool Endurance::is_excused(const Seat& seat, ReplicaIndex replica, const consensus::CoreState& status,
                           const ChainChecker& chain) const {
    const auto own = chain.id_at(status.prep.height);
    return status.amnesiac || status.halted || !status.state_lost.empty() || seat.installed || seat.away ||
           (crash_mode_ && status.primary == replica) ||
           (status.in_view_change && (betrayed_ || status.promised == seat.promised_before)) ||
           (own && *own != status.prep.id);
}

Finding Endurance::step(ReplicaIndex replica, const consensus::CoreState& status, const ChainChecker& chain) {
    Seat& seat = seats_[replica.value];
    if (status.entered != seat.entered) {
        seat.entered = status.entered;
        seat.installed = false;
    }
    if (!begun_) {
        seat.promised_before = status.promised;
        return std::nullopt;
    }
    if (is_excused(seat, replica, status, chain)) {
        seat.silent = 0;
        count_anew(seat, last_commit_ + share_after);
        return std::nullopt;
    }
    if (Finding finding = check_share(seat, replica)) {
        return finding;
    }
    longest_.silence = std::max(longest_.silence, seat.silent);
    if (seat.silent <= vote_max_) {
        return std::nullopt;
    }
    return fmt::format(
        "SILENT: replica {} was able to vote but has not voted for {} ms, while others committed up to height {}: last "
        "vote at height {} in view {}, entered {}, promised {}, head {}, committed {}",
        replica.value, seat.silent / ms, chain.height().value, seat.last.prep.height.value, seat.last.view.value,
        status.entered.value, status.promised.value, status.prep.height.value, status.committed.height.value);
}

void Endurance::count_anew(Seat& seat, TimeUs from) {
    seat.counts_from = from;
    seat.blocks = seat.votes = 0;
}

Finding Endurance::check_share(Seat& seat, ReplicaIndex replica) {
    if (last_commit_ < seat.counts_from) {
        seat.votes = 0;
    }
    if (last_commit_ < seat.counts_from + share_over) {
        return std::nullopt;
    }
    const std::uint64_t blocks = seat.blocks, votes = seat.votes;
    count_anew(seat, last_commit_);
    if (blocks < share_blocks_min) {
        return std::nullopt;
    }
    const double share = static_cast<double>(votes) / static_cast<double>(blocks);
    longest_.least_share = std::min(longest_.least_share, share);
    return share >= share_min ? std::nullopt
                              : Finding(fmt::format("SILENT: replica {} voted for only {} of the {} blocks that others "
                                                    "committed in {} ms",
                                                    replica.value, votes, blocks, share_over / ms));
}

// ---- Primaries

void Endurance::entered(View view, TimeUs now) {
    const View former = std::exchange(view_, view);
    const ReplicaIndex primary = consensus::primary_of(former, seats_.size());
    if (begun_ && now >= begin_us_ + settle_us_ && !ended_.contains(former) && correct_[primary.value]) {
        deposed_.emplace(former, now);
    }
}

Finding Endurance::primaries(TimeUs now) {
    // A replacement counts only once the view's last block, which may mark a planned rotation, has had time to execute.
    const auto deposed =
        std::ranges::count_if(deposed_, [now](const auto& each) { return now - each.second >= execution_max; });
    longest_.deposed = static_cast<std::uint64_t>(deposed);
    if (longest_.deposed <= (greedy_ ? 0 : deposed_max)) {
        return std::nullopt;
    }
    const View last = deposed_.rbegin()->first;
    return fmt::format(
        "DEPOSED: {} correct primaries were replaced after the faults ended, most recently replica {} in view {}",
        longest_.deposed, consensus::primary_of(last, seats_.size()).value, last.value);
}

// ---- Requests

Finding Endurance::waits(std::size_t client, TimeUs since, TimeUs now) {
    const TimeUs waited = now - std::max(since, begin_us_);
    longest_.request = std::max(longest_.request, waited);
    return waited <= request_max_ ? std::nullopt
                                  : Finding(fmt::format("LIVENESS: a request of client {} has been pending for {} ms, "
                                                        "but the timeouts add up to only {} ms",
                                                        client, waited / ms, request_max_ / ms));
}

}  // namespace loyal::sim
