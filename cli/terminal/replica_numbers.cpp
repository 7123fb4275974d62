#include "cli/terminal/replica_numbers.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace loyal::cli {

ReplicaNumbers numbers_of(const config::Cluster& cluster) {
    ReplicaNumbers numbers;
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        numbers.push_back(replica.number());
    }
    return numbers;
}

ReplicaNumbers numbers_of(const std::vector<std::uint16_t>& typed) {
    ReplicaNumbers numbers;
    for (const std::uint16_t id : typed) {
        numbers.push_back(MemberNumber{id});
    }
    return numbers;
}

std::string list_of(const ReplicaNumbers& numbers) {
    return fmt::format("{}", fmt::join(numbers, ", "));
}

std::string span_of(const ReplicaNumbers& numbers) {
    const bool gapless = !numbers.empty() && numbers.back() + std::size_t{1} == numbers.size();
    return gapless ? fmt::format("0 to {}", numbers.back()) : list_of(numbers);
}

std::string peer_address_of(const config::ReplicaEntry& replica) {
    const bool v6 = replica.advertise.contains(':');
    return fmt::format("{}:{}", v6 ? "[" + replica.advertise + "]" : replica.advertise, replica.peer_port);
}

}  // namespace loyal::cli
