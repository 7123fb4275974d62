#include "replica/shares/cpu_limits.h"

#include <algorithm>

namespace loyal::replica {
namespace {

using PartyKind = consensus::Party::Kind;

// How much more than its typical rival a party may use. The margins keep equal parties from limiting each other, and a
// member's is wider because its votes are on the path of every write.
constexpr double client_margin = 1.25, member_margin = 1.5;
// The threshold for a member, which the heartbeats and clock probes of an idle one must not reach. It is lower while
// the writes of a busy client wait, because a flood can slow the blocks down until members send as little as idle ones.
constexpr double rival_messages_per_s = 50, delayed_rival_messages_per_s = 1;

struct Rivals {
    double requests_per_s_min = 0;
    std::vector<double> cores;  // in ascending order

    [[nodiscard]] bool includes(const RecentUse& party) const { return party.requests_per_s >= requests_per_s_min; }
};

Rivals rivals_among(const std::vector<RecentUse>& parties, PartyKind kind, double requests_per_s_min) {
    Rivals rivals{requests_per_s_min, {}};
    for (const RecentUse& party : parties) {
        if (party.kind == kind && rivals.includes(party)) {
            rivals.cores.push_back(party.cores);
        }
    }
    std::ranges::sort(rivals.cores);
    return rivals;
}

// A member is compared with the f-th busiest of the others. Quiet members therefore cannot get a correct one limited.
// A client is compared with the lower median, so that two floods do not excuse each other.
std::optional<double> limit_among(const Rivals& rivals, const RecentUse& party) {
    const std::size_t others = rivals.cores.size() - (rivals.includes(party) ? 1 : 0);
    if (others == 0) {
        return std::nullopt;
    }
    const bool is_member = party.kind == PartyKind::member;
    const std::size_t typical = is_member ? others - (others + 2) / 3 : (others - 1) / 2;
    const bool skips_itself = rivals.includes(party) && party.cores <= rivals.cores[typical];
    return std::max(cpu_limit_min,
                    rivals.cores[typical + (skips_itself ? 1 : 0)] * (is_member ? member_margin : client_margin));
}

}  // namespace

std::vector<std::optional<double>> cpu_limits(const std::vector<RecentUse>& parties, bool writes_wait) {
    const Rivals clients = rivals_among(parties, PartyKind::client, rival_requests_per_s);
    const Rivals members =
        rivals_among(parties, PartyKind::member,
                     writes_wait && !clients.cores.empty() ? delayed_rival_messages_per_s : rival_messages_per_s);
    std::vector<std::optional<double>> limits;
    limits.reserve(parties.size());
    for (const RecentUse& party : parties) {
        if (party.kind == PartyKind::unauthenticated) {
            limits.push_back(clients.cores.empty() ? std::nullopt : std::optional(cpu_limit_min));
        } else {
            limits.push_back(limit_among(party.kind == PartyKind::member ? members : clients, party));
        }
    }
    return limits;
}

}  // namespace loyal::replica
