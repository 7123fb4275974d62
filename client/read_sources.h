// ReadSources tracks how well each replica serves reads. It decides which replica to ask for a large result, and how
// long to wait for it (protocol rule R5). Nothing here affects which results are accepted.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

#include "client/replica_set.h"

namespace loyal::client {

class ReadSources {
 public:
    // How long a replica is avoided after it withheld a result or was late, and after it sent another result than
    // the accepted one or was merely slower than others. Correct replicas do both of the latter at times.
    static constexpr std::uint64_t failed_ms = 60'000, differed_ms = 5'000;

    void avoid(ReplicaSet replicas, std::uint64_t until_ms) {
        for (const consensus::ReplicaId replica : members_of(replicas)) {
            Source& source = sources_.at(replica.value);
            source.avoided_until_ms = std::max(source.avoided_until_ms, until_ms);
        }
    }
    // Returns the first of the `candidates` that is not avoided, counting from replica `turn` mod `n`. If all are
    // avoided, returns the one whose penalty ends first. Returns nullopt if there are no candidates.
    [[nodiscard]] std::optional<consensus::ReplicaId> choose(ReplicaSet candidates, std::uint64_t turn, std::size_t n,
                                                             std::uint64_t now_ms) const {
        std::optional<consensus::ReplicaId> best;
        std::uint64_t best_ms = UINT64_MAX;
        for (std::size_t i = 0; i < n; ++i) {
            const consensus::ReplicaId replica(static_cast<std::uint16_t>((turn + i) % n));
            const std::uint64_t from_ms = std::max(sources_.at(replica.value).avoided_until_ms, now_ms);
            if ((candidates & bit_of(replica)) != 0 && from_ms < best_ms) {
                best = replica;
                best_ms = from_ms;
            }
        }
        return best;
    }

    // Records how long a replica took to deliver a large result.
    void delivered(consensus::ReplicaId replica, std::uint64_t took_ms) {
        sources_.at(replica.value).took_ms = took_ms;
    }
    // Returns how long to wait for a large result, which is between 1 and 16 times `least_ms`. It follows the fastest
    // replica, so that a slow Byzantine replica cannot raise it.
    [[nodiscard]] std::uint64_t wait_ms(std::uint64_t least_ms) const {
        std::uint64_t fastest_ms = UINT64_MAX;
        for (const Source& source : sources_) {
            fastest_ms = std::min(fastest_ms, source.took_ms);
        }
        return fastest_ms == UINT64_MAX ? least_ms : std::clamp(4 * fastest_ms, least_ms, 16 * least_ms);
    }

    void replied(consensus::ReplicaId replica, std::uint64_t now_ms) { sources_.at(replica.value).replied_ms = now_ms; }
    // Returns the replicas that have responded to any read after `since_ms`.
    [[nodiscard]] ReplicaSet serving(std::uint64_t since_ms) const {
        ReplicaSet replicas = 0;
        for (std::uint16_t id = 0; id < sources_.size(); ++id) {
            replicas |= sources_.at(id).replied_ms > since_ms ? bit_of(consensus::ReplicaId(id)) : 0;
        }
        return replicas;
    }

 private:
    struct Source {
        std::uint64_t avoided_until_ms = 0;
        std::uint64_t took_ms = UINT64_MAX;
        std::uint64_t replied_ms = 0;
    };
    std::array<Source, limits::replicas_max> sources_{};
};

}  // namespace loyal::client
