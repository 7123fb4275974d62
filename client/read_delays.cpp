#include "client/read_delays.h"

#include <algorithm>
#include <functional>

namespace loyal::client {
namespace {

constexpr std::uint64_t units_per_ms = std::uint64_t{1} << 32U;
constexpr std::uint64_t remembered_reads = 4'096;
// One long pause does not keep a replica out for longer than a few times `remembered_reads`.
constexpr std::uint64_t late_ms_max = 1'000;
// A replica is slow if its mean exceeds this multiple of the (f+1)-th highest, plus the margin. Equal replicas stay
// below that, so they all get the same share of the reads. Byzantine replicas cannot raise the (f+1)-th highest mean
// above that of a correct replica.
constexpr std::uint64_t slow_factor = 2, slow_margin = units_per_ms / 100;

}  // namespace

void ReadDelays::add(const PerReplica& late_ms, const consensus::Quorum& quorum) {
    for (std::size_t id = 0; id < quorum.n; ++id) {
        means_.at(id) -= means_.at(id) / remembered_reads;
        means_.at(id) += std::min(late_ms.at(id), late_ms_max) * (units_per_ms / remembered_reads);
    }
    PerReplica sorted = means_;
    std::sort(sorted.begin(), sorted.begin() + static_cast<std::ptrdiff_t>(quorum.n), std::greater<>());
    const std::uint64_t limit = slow_factor * sorted.at(quorum.f) + slow_margin;
    slow_ = 0;
    for (std::size_t id = 0; id < quorum.n; ++id) {
        slow_ |= means_.at(id) > limit ? ReplicaSet{1} << id : 0;
    }
}

std::uint64_t ReadDelays::mean_ms(consensus::ReplicaIndex replica) const {
    return means_.at(replica.value) / units_per_ms;
}

}  // namespace loyal::client
