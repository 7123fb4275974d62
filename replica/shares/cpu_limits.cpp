#include "replica/shares/cpu_limits.h"

#include <algorithm>

namespace loyal::replica {
namespace {

using PartyKind = consensus::Party::Kind;

// How much more than its typical rival a party may use. The margins keep equal parties from limiting each other, and a
// member's is wider because its votes are on the path of every write.
constexpr double client_margin = 1.25, member_margin = 1.5;
// The threshold for a member, which the heartbeats and clock probes of an idle one must not reach.
constexpr double rival_messages_per_s = 50;

bool is_rival(const RecentUse& party) {
    return party.requests_per_s >= (party.kind == PartyKind::member ? rival_messages_per_s : rival_requests_per_s);
}

std::vector<double> sorted_rivals(const std::vector<RecentUse>& parties, PartyKind kind) {
    std::vector<double> cores;
    for (const RecentUse& party : parties) {
        if (party.kind == kind && is_rival(party)) {
            cores.push_back(party.cores);
        }
    }
    std::sort(cores.begin(), cores.end());
    return cores;
}

// A member is compared with the f-th busiest of the others. Quiet members therefore cannot get a correct one limited.
// A client is compared with the lower median, so that two floods do not excuse each other.
std::optional<double> limit_among(const std::vector<double>& rivals, const RecentUse& party) {
    const std::size_t others = rivals.size() - (is_rival(party) ? 1 : 0);
    if (others == 0) {
        return std::nullopt;
    }
    const bool is_member = party.kind == PartyKind::member;
    const std::size_t typical = is_member ? others - (others + 2) / 3 : (others - 1) / 2;
    const bool skips_itself = is_rival(party) && party.cores <= rivals[typical];
    return std::max(cpu_limit_min,
                    rivals[typical + (skips_itself ? 1 : 0)] * (is_member ? member_margin : client_margin));
}

}  // namespace

std::vector<std::optional<double>> cpu_limits(const std::vector<RecentUse>& parties) {
    const std::vector<double> members = sorted_rivals(parties, PartyKind::member);
    const std::vector<double> clients = sorted_rivals(parties, PartyKind::client);
    std::vector<std::optional<double>> limits;
    limits.reserve(parties.size());
    for (const RecentUse& party : parties) {
        if (party.kind == PartyKind::unauthenticated) {
            limits.push_back(clients.empty() ? std::nullopt : std::optional(cpu_limit_min));
        } else {
            limits.push_back(limit_among(party.kind == PartyKind::member ? members : clients, party));
        }
    }
    return limits;
}

}  // namespace loyal::replica
