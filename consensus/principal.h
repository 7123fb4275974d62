// A Principal is whoever is charged for an input (docs/internals/shares.md). A replica divides each resource first
// among the kinds of principal, then among the parties of a kind, and then among the keys of a party. Opening more
// connections or registering more keys therefore gains a party nothing.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "consensus/types.h"

namespace loyal::consensus {

struct Party {
    enum class Kind : std::uint8_t { member, client, unauthenticated };
    Kind kind = Kind::client;
    std::array<std::uint8_t, 16> id{};
    friend auto operator<=>(const Party&, const Party&) = default;
};

struct Principal {
    Party party;
    ClientId key;  // Zero unless the principal is a client.
    friend auto operator<=>(const Principal&, const Principal&) = default;

    [[nodiscard]] static Principal member(ReplicaIndex index) {
        return {{Party::Kind::member, {static_cast<std::uint8_t>(index.value)}}, {}};
    }
    // Returns a client that is a party of its own.
    [[nodiscard]] static Principal alone(const ClientId& client) {
        return {{Party::Kind::client, client.bytes}, client};
    }
    [[nodiscard]] static Principal in_organization(std::string_view name, const ClientId& client) {
        return {{Party::Kind::client, id_of("organization", name)}, client};
    }
    // `source` distinguishes the callers as far as that is possible, for example by their address.
    [[nodiscard]] static Principal unauthenticated(std::string_view source) {
        return {{Party::Kind::unauthenticated, id_of("source", source)}, {}};
    }

 private:
    [[nodiscard]] static std::array<std::uint8_t, 16> id_of(std::string_view tag, std::string_view name) {
        const crypto::Digest digest = crypto::digest_of(tag, Bytes(name.begin(), name.end()));
        std::array<std::uint8_t, 16> id{};
        std::copy_n(digest.bytes.begin(), id.size(), id.begin());
        return id;
    }
};
static_assert(limits::replicas_max * 3 <= UINT8_MAX, "the index of a member, learner or removed member fits one byte");

// The resources of a replica of which each principal has a share.
enum class Resource : std::uint8_t { connections, queue, cpu, replies, reads, writes, watches };
inline constexpr std::array resource_names{"connections", "queue", "cpu", "replies", "reads", "writes", "watches"};
[[nodiscard]] constexpr const char* name_of(Resource resource) {
    return resource_names.at(static_cast<std::size_t>(resource));
}

}  // namespace loyal::consensus
