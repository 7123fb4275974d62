#include "replica/slowness_monitor.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "base/connection_estimate.h"
#include "base/files.h"

namespace loyal::replica {
namespace {

constexpr std::uint64_t few = 10;            // Minimum number of votes for a meaningful result.
constexpr std::uint64_t slow_syncs_min = 3;  // The slower the disk, the fewer syncs it completes.

std::uint64_t us_between(SlownessMonitor::Time begin, SlownessMonitor::Time end) {
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(end - begin).count());
}

}  // namespace

SlownessMonitor::SlownessMonitor(std::size_t replicas, std::size_t liars)
    : liars_(liars), votes_(replicas), voted_(replicas), round_trips_us_(replicas) {}

void SlownessMonitor::set_round_trip(std::size_t peer, std::uint64_t round_trip_us) {
    round_trips_us_.at(peer) = std::min(round_trip_us, ConnectionEstimate::round_trip_us_max);
}

void SlownessMonitor::voted(const consensus::Vote& vote, consensus::Height highest, Time now) {
    const std::size_t peer = vote.voter.value;
    const consensus::Height height = vote.prep.height;
    if (peer >= voted_.size() || height <= voted_[peer] || height > highest) {
        return;
    }
    voted_[peer] = height;
    FirstVotes& first = first_votes_[height.value % first_votes_.size()];
    if (first.height < height) {
        first = {height, 0, now};
    }
    if (first.height != height) {
        return;  // The height has left the ring buffer: that replica is far behind.
    }
    if (first.count <= liars_) {
        ++first.count;
        first.at = now;
    }
    const std::uint64_t late_us = us_between(first.at, now);
    Votes& votes = votes_[peer];
    ++votes.count;
    votes.late += late_us >= late_vote_ms * 1'000 + round_trips_us_[peer] ? 1 : 0;
    votes.late_us += late_us;
}

SlownessMonitor::ThreadTimes SlownessMonitor::main_thread() {
    // The scheduler asks 40 times a second, and opening the file costs far more than reading it.
    static const FileHandle file(::open("/proc/self/schedstat", O_RDONLY | O_CLOEXEC));
    std::array<char, 64> text{};
    if (::pread(file.get(), text.data(), text.size() - 1, 0) <= 0) {
        return {};
    }
    char* rest = nullptr;
    const std::uint64_t ran_ns = std::strtoull(text.data(), &rest, 10);
    return {ran_ns, std::strtoull(rest, nullptr, 10)};
}

void SlownessMonitor::look(const Durations& syncs, const ThreadTimes& loop, Time now) {
    Sample sample;
    sample.at = now;
    for (std::size_t i = 0; i <= Durations::bounds_us.size(); ++i) {
        const std::uint64_t count = syncs.count(i);
        sample.syncs += count;
        sample.slow_syncs += i > 0 && Durations::bounds_us[i - 1] >= slow_sync_ms * 1'000 ? count : 0;
    }
    sample.votes = votes_;
    sample.loop = loop.ran_ns == 0 && !samples_.empty() ? samples_.back().loop : loop;
    samples_.push_back(std::move(sample));
    while (samples_.size() > 2 && now - samples_[1].at >= span) {
        samples_.pop_front();
    }
}

SlownessReport SlownessMonitor::view() const {
    SlownessReport view;
    view.vote_late_ms.resize(votes_.size());
    view.slow_peers.resize(votes_.size());
    if (samples_.empty() || samples_.back().at - samples_.front().at < span) {
        return view;
    }
    const Sample& begin = samples_.front();
    const Sample& end = samples_.back();
    const std::uint64_t syncs = end.syncs - begin.syncs;
    const std::uint64_t slow_syncs = end.slow_syncs - begin.slow_syncs;
    view.slow_disk = slow_syncs >= slow_syncs_min && slow_syncs * 2 > syncs;
    for (std::size_t i = 0; i < votes_.size(); ++i) {
        const std::uint64_t count = end.votes[i].count - begin.votes[i].count;
        if (count >= few) {
            view.vote_late_ms[i] = (end.votes[i].late_us - begin.votes[i].late_us) / count / 1'000;
            view.slow_peers[i] = (end.votes[i].late - begin.votes[i].late) * 2 > count;
        }
    }
    const std::uint64_t ns = us_between(begin.at, end.at) * 1'000;
    view.loop_ran_percent = static_cast<unsigned>((end.loop.ran_ns - begin.loop.ran_ns) * 100 / ns);
    view.loop_waited_percent = static_cast<unsigned>((end.loop.waited_ns - begin.loop.waited_ns) * 100 / ns);
    return view;
}

}  // namespace loyal::replica
