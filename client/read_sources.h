// ReadSources tracks how well each replica serves reads. It decides which replicas to ask first, which one to ask for
// a large result, and how long to wait for it (protocol rules R1, R5). Nothing here affects which results are accepted.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "client/read_delays.h"
#include "client/read_window.h"
#include "client/replica_distances.h"
#include "client/replica_set.h"

namespace loyal::client {

class ReadSources {
 public:
    // How long a replica is avoided after it withheld a result or was late, and after it sent another result than
    // the accepted one or was merely slower than others. Correct replicas do both of the latter at times.
    static constexpr std::uint64_t failed_ms = 60'000, differed_ms = 5'000;

    void avoid(ReplicaSet replicas, std::uint64_t until_ms) {
        for (const consensus::ReplicaIndex replica : members_of(replicas)) {
            Source& source = sources_.at(replica.value);
            source.avoided_until_ms = std::max(source.avoided_until_ms, until_ms);
        }
    }
    [[nodiscard]] ReadDelays& delays() { return delays_; }
    // A replica whose vote is overdue counts as slow until it responds to any read. Its mean delay alone would let a
    // silent replica hold up a read now and then.
    void overdue(ReplicaSet replicas) { silent_ |= replicas; }
    void responded(consensus::ReplicaIndex replica) { silent_ &= ~bit_of(replica); }
    [[nodiscard]] ReplicaSet slow() const { return delays_.slow() | silent_; }
    // Returns one of the nearest `candidates` that are not avoided, and if possible not slow: the first when counting
    // from replica `turn` mod `n`. If all are avoided, returns the one whose penalty ends first. Returns nullopt if
    // there are no candidates.
    [[nodiscard]] std::optional<consensus::ReplicaIndex> choose(ReplicaSet candidates, std::uint64_t turn,
                                                                std::size_t n, const ReplicaDistances& distances,
                                                                std::uint64_t now_ms) const {
        if (distances.has_distant_replica()) {
            candidates = nearest(candidates, distances, now_ms);
        }
        std::optional<consensus::ReplicaIndex> best;
        std::pair<std::uint64_t, bool> best_rank{UINT64_MAX, true};
        for (std::size_t i = 0; i < n; ++i) {
            const consensus::ReplicaIndex replica(static_cast<std::uint16_t>((turn + i) % n));
            const std::pair rank(std::max(sources_.at(replica.value).avoided_until_ms, now_ms),
                                 (slow() & bit_of(replica)) != 0);
            if ((candidates & bit_of(replica)) != 0 && rank < best_rank) {
                best = replica;
                best_rank = rank;
            }
        }
        return best;
    }

    // Records how long a replica took to deliver a large result that the client accepted.
    void delivered(consensus::ReplicaIndex replica, std::uint64_t took_ms, std::size_t bytes) {
        Source& source = sources_.at(replica.value);
        source.took_ms = took_ms;
        source.bytes = bytes;
    }
    // Returns how long to wait for a result of `bytes` (0 if unknown), which is between 1 and 16 times `least_ms`. It
    // follows the (f+1)-th slowest replica, and a replica without a delivery counts as fast. So f Byzantine replicas
    // can neither raise it above the slowest correct replica, nor lower it once f+1 correct ones have delivered.
    [[nodiscard]] std::uint64_t wait_ms(std::uint64_t least_ms, std::size_t bytes, std::size_t f) const {
        std::array<std::uint64_t, limits::replicas_max> times{};
        std::ranges::transform(sources_, times.begin(), [&](const Source& source) -> std::uint64_t {
            return bytes == 0 || source.bytes == 0 ? source.took_ms : source.took_ms * bytes / source.bytes;
        });
        std::ranges::sort(times, std::greater<>());
        return std::clamp(4 * times.at(f), least_ms, 16 * least_ms);
    }

    // Records a replica's first response to a pending request. `sequence` numbers rounds in the order of sending.
    void replied(consensus::ReplicaIndex replica, ReadLane lane, std::uint64_t sequence, std::uint64_t now_ms) {
        Progress& progress = sources_.at(replica.value).lanes.at(static_cast<std::size_t>(lane));
        progress = {std::max(progress.sequence, sequence), now_ms};
    }
    // Returns the replicas that are still working toward the round `sequence`: they have responded to an older round
    // after `since_ms`, and to no newer one in its lane. Lanes are separate because cheap reads overtake costly ones.
    [[nodiscard]] ReplicaSet serving(ReadLane lane, std::uint64_t sequence, std::uint64_t since_ms) const {
        const auto is_working = [&](const Progress& each) {
            return each.replied_ms > since_ms && each.sequence < sequence;
        };
        ReplicaSet replicas = 0;
        for (std::size_t id = 0; id < sources_.size(); ++id) {
            const auto& lanes = sources_.at(id).lanes;
            if (lanes.at(static_cast<std::size_t>(lane)).sequence <= sequence &&
                std::ranges::any_of(lanes, is_working)) {
                replicas |= ReplicaSet{1} << id;
            }
        }
        return replicas;
    }

 private:
    // Returns the candidates that are not avoided and about as near as the nearest of them, or all if all are avoided.
    [[nodiscard]] ReplicaSet nearest(ReplicaSet candidates, const ReplicaDistances& distances,
                                     std::uint64_t now_ms) const {
        auto usable = members_of(candidates);
        std::erase_if(usable,
                      [&](consensus::ReplicaIndex each) { return sources_.at(each.value).avoided_until_ms > now_ms; });
        const auto expected_ms = [&](consensus::ReplicaIndex replica) {
            return distances.response_ms(replica) + (delays_.is_slow(replica) ? delays_.mean_ms(replica) : 0);
        };
        std::uint64_t least_ms = UINT32_MAX;
        for (const consensus::ReplicaIndex replica : usable) {
            least_ms = std::min(least_ms, expected_ms(replica));
        }
        ReplicaSet near = 0;
        for (const consensus::ReplicaIndex replica : usable) {
            near |= expected_ms(replica) <= least_ms + least_ms / 8 + 2 ? bit_of(replica) : 0;
        }
        return near != 0 ? near : candidates;
    }

    struct Progress {
        std::uint64_t sequence = 0;  // The newest round that the replica has responded to.
        std::uint64_t replied_ms = 0;
    };
    struct Source {
        std::uint64_t avoided_until_ms = 0;
        std::uint64_t took_ms = 0;  // The duration and size of the last delivery.
        std::size_t bytes = 0;
        std::array<Progress, read_lanes.size()> lanes{};
    };
    std::array<Source, limits::replicas_max> sources_{};
    ReadDelays delays_;
    ReplicaSet silent_ = 0;
};

}  // namespace loyal::client
