// Counts of messages and their bytes, by kind of message. Replicas, the simulator and the lab share these types, so
// that their figures can be compared.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace loyal {

struct Traffic {
    std::uint64_t messages = 0, bytes = 0;  // `bytes` excludes the framing and encryption of the connection.

    void add(const Traffic& more) {
        messages += more.messages;
        bytes += more.bytes;
    }
};

using TrafficByKind = std::map<std::string, Traffic>;  // The keys are names such as "VOTE".

[[nodiscard]] inline Traffic total_of(const TrafficByKind& kinds) {
    Traffic total;
    for (const auto& [kind, traffic] : kinds) {
        total.add(traffic);
    }
    return total;
}

}  // namespace loyal
