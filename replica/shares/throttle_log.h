// ThrottleLog remembers which parties this replica has recently held to their share of a resource, for the status and
// the metrics. Its size is bounded. Runs on the event loop.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "consensus/principal.h"

namespace loyal::replica {

// One party and one resource, as operators see them.
struct Throttled {
    std::string kind;  // "replica", "organization", "client" or "unauthenticated".
    std::string name;  // The replica ID, or the name of the organization or client. Empty if unauthenticated.
    consensus::Resource resource = consensus::Resource::queue;
    std::uint64_t for_s = 0;  // How long the party has been throttled without a break of ThrottleLog::remembered_for.
};
// How often any party was throttled, indexed by consensus::Resource.
using ThrottleCounts = std::array<std::uint64_t, consensus::resource_names.size()>;

class ThrottleLog {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds remembered_for{10};
    static constexpr std::size_t entries_max = 16;
    struct Entry {
        consensus::Principal principal;  // The principal of the party that was throttled last.
        consensus::Resource resource;
        Clock::time_point since, last;
    };

    // A full log keeps the parties that have been throttled for longest.
    void add(const consensus::Principal& principal, consensus::Resource resource,
             Clock::time_point now = Clock::now()) {
        ++counts_.at(static_cast<std::size_t>(resource));
        std::erase_if(entries_, [now](const Entry& entry) { return now - entry.last > remembered_for; });
        const auto known = std::ranges::find_if(entries_, [&](const Entry& entry) {
            return entry.resource == resource && are_listed_together(entry.principal.party, principal.party);
        });
        if (known != entries_.end()) {
            known->principal = principal;
            known->last = now;
        } else if (entries_.size() < entries_max) {
            entries_.push_back({principal, resource, now, now});
        }
    }
    [[nodiscard]] std::vector<Entry> recent(Clock::time_point now = Clock::now()) const {
        std::vector<Entry> entries = entries_;
        std::erase_if(entries, [now](const Entry& entry) { return now - entry.last > remembered_for; });
        return entries;
    }
    [[nodiscard]] const ThrottleCounts& counts() const { return counts_; }

 private:
    [[nodiscard]] static bool are_listed_together(const consensus::Party& a, const consensus::Party& b) {
        return a.kind == b.kind && (a.id == b.id || a.kind == consensus::Party::Kind::unauthenticated);
    }

    std::vector<Entry> entries_;
    ThrottleCounts counts_{};
};

}  // namespace loyal::replica
