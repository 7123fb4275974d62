// Cue: a simulator event that occurs only in hand-written lab scenarios, never in random ones. It is either an
// operation of a scripted client, or a network partition that applies only in certain views. Cues are plain values.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "sim/fact.h"

namespace loyal::sim {

// Every participant in a simulated run has a unique number. Replicas are numbered from 0, twins from 500 and clients
// from 1,000. A twin is a second process that uses a replica's key.
inline constexpr std::uint16_t first_twin = 500, first_client = 1'000;

// One operation of a scripted client. It starts when that client's earlier operations have finished.
struct ScriptedOperation {
    enum class Kind : std::uint8_t { put, get, lock, fenced_put, unlock, sleep };
    Kind kind = Kind::get;
    std::size_t client = 0;
    std::string key, value;
    // A duration in ms, used by two kinds of operation. For `lock` it is the TTL of the lock's lease, and for `sleep`
    // it is the time to wait.
    std::uint64_t duration_ms = 0;

    // Builds the event (Fact) that reports the start of this operation to the lab. `token` is the fencing token of the
    // distributed lock that the client last acquired.
    [[nodiscard]] Fact begun(std::uint64_t token) const {
        constexpr std::array verbs = {"put", "get", "lock", "put", "unlock", "sleep"};
        Fact fact{"asks", party(), {{"verb", verbs.at(std::to_underlying(kind))}, {"key", key}, {"value", value}}};
        fact.numbers = {{"ms", static_cast<double>(duration_ms)},
                        {"token", static_cast<double>(kind == Kind::fenced_put ? token : 0)}};
        return fact;
    }
    [[nodiscard]] Fact ended(const char* outcome, const std::string& result_value, std::uint64_t token) const {
        return {
            "told", party(), {{"outcome", outcome}, {"value", result_value}}, {{"token", static_cast<double>(token)}}};
    }
    [[nodiscard]] std::uint16_t party() const { return static_cast<std::uint16_t>(first_client + client); }
};

// A network partition that applies only to the messages of certain views (Bano et al., "Twins: BFT systems made
// robust", OPODIS'21).
struct Split {
    // The sides of the partition. Replica processes can communicate only with others in the same group.
    std::vector<std::vector<std::uint16_t>> groups;
    std::uint64_t first_view = 0, last_view = UINT64_MAX;
    // The message types that the partition blocks, as named by consensus::name_of(). If empty, it blocks all types.
    std::vector<std::string> kinds;

    [[nodiscard]] bool parts(std::uint16_t from, std::uint16_t to, std::uint64_t view, std::string_view kind) const {
        const auto has = [](const auto& list, const auto& one) { return std::ranges::contains(list, one); };
        return first_view <= view && view <= last_view && (kinds.empty() || has(kinds, kind)) &&
               std::ranges::none_of(groups, [&](const auto& group) { return has(group, from) && has(group, to); });
    }
};

using Cue = std::variant<ScriptedOperation, Split>;

}  // namespace loyal::sim
