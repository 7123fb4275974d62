#include "replica/links/descriptor_budget.h"

#include <algorithm>
#include <array>

#include "base/limits.h"

namespace loyal::replica {
namespace {

// The standard streams, the logs, the event loop, the listening sockets, the data directory's lock and the state.
constexpr std::size_t descriptors_always_open = 24;
// Each segment of the consensus log is open. A log of 64 MiB has 16 segments, and one of 64 GiB about 130.
constexpr std::size_t storage_descriptors_min = 9, storage_descriptors_max = 256;
constexpr std::size_t recommended_descriptors = 4096;

struct DescriptorShare {
    std::size_t DescriptorBudget::* field;
    std::size_t least, most;
};

}  // namespace

DescriptorBudget descriptor_budget(std::size_t members, const Descriptors& have) {
    const std::size_t of_peers = 2 * (std::max<std::size_t>(members, 1) - 1);
    const std::array<DescriptorShare, 5> divided{{
        {&DescriptorBudget::peers, of_peers, of_peers + 2 * limits::replicas_max},  // Learners and removed members.
        {&DescriptorBudget::peer_handshakes, 3, peer_handshakes_max},
        {&DescriptorBudget::clients, 3, limits::client_connections_max},
        {&DescriptorBudget::client_spare, 1, 16},
        {&DescriptorBudget::http, 2, http_connections_max},
    }};
    std::size_t needed = descriptors_always_open + storage_descriptors_min, wanted = 0;
    for (const DescriptorShare& share : divided) {
        needed += share.least;
        wanted += share.most - share.least;
    }

    // Storage gets up to half of what exceeds the minimum. The other shares divide the rest in proportion.
    DescriptorBudget budget;
    budget.is_enough = have.usable() >= needed;
    const std::size_t spare = budget.is_enough ? have.usable() - needed : 0;
    const std::size_t for_storage = std::min(spare / 2, storage_descriptors_max - storage_descriptors_min);
    const std::size_t for_others = std::min(spare - for_storage, wanted);
    budget.storage = storage_descriptors_min + for_storage;
    for (const DescriptorShare& share : divided) {
        budget.*share.field = share.least + (share.most - share.least) * for_others / wanted;
    }

    const std::string limit = "the limit of " + std::to_string(have.limit) + " open files ";
    if (!budget.is_enough) {
        budget.shortage = limit + "is too low: a replica in a cluster of " + std::to_string(members) +
                          " needs at least " + std::to_string(needed) + "; " + have.advice(recommended_descriptors);
    } else if (for_others < wanted) {
        const bool storage_is_short = budget.storage < storage_descriptors_max;
        budget.shortage = limit + "allows only " + std::to_string(budget.clients) + " client connections instead of " +
                          std::to_string(limits::client_connections_max) +
                          (storage_is_short ? ", and may be too low for a large consensus log; " : "; ") +
                          have.advice(recommended_descriptors);
    }
    return budget;
}

}  // namespace loyal::replica
