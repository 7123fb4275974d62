// A Policy makes a cluster governed: it divides the keys among organizations and fixes how long their history is kept.
// Actions are the operations that reach beyond one organization, which such a cluster executes only as part of an
// approved membership change. Both belong to a configuration (configuration.h); see protocol rules G20 to G22.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "crypto/signature.h"

namespace loyal::consensus {

inline constexpr std::size_t organizations_max = 32;
inline constexpr std::size_t prefixes_per_organization_max = 8;
inline constexpr std::size_t owned_prefix_bytes_max = 64;
inline constexpr std::uint64_t quota_bytes_default = std::uint64_t{8} << 30U;
inline constexpr std::uint64_t quota_bytes_max = std::uint64_t{1} << 40U;
inline constexpr std::uint64_t retention_ms_min = 1'000;
inline constexpr std::uint64_t retention_ms_default = 86'400'000;
inline constexpr std::uint64_t retention_ms_max = 3'650 * retention_ms_default;
inline constexpr std::size_t client_actions_max = 32;
inline constexpr std::size_t action_prefix_bytes_max = 255;

struct Organization {
    std::string name;
    // The name of the approver that manages the organization's clients. If it is empty, the prefixes are shared, and
    // every permission on them needs an approved change.
    std::string admin;
    std::vector<std::string> prefixes;  // Sorted. No prefix in a policy starts with another one.
    std::uint64_t quota_bytes = quota_bytes_default;
    friend bool operator==(const Organization&, const Organization&) = default;
};

struct Policy {
    std::uint64_t retention_ms = retention_ms_default;  // Automatic compaction keeps at least this much history.
    std::vector<Organization> organizations = {};       // Sorted by name.
    friend bool operator==(const Policy&, const Policy&) = default;

    // These three lookups return null if there is no match.
    [[nodiscard]] const Organization* named(std::string_view name) const;
    [[nodiscard]] const Organization* managed_by(std::string_view approver) const;
    // Returns the organization that owns `key`, and therefore every key that starts with it.
    [[nodiscard]] const Organization* owner_of(ByteView key) const;
};

struct ClientAction {
    enum class Kind : std::uint8_t { add, remove, grant, revoke };
    Kind kind = Kind::add;
    std::string client;
    // The client's organization, or empty for none. It keeps another organization from receiving a grant by registering
    // the client's name while the change is pending. An added client has no organization.
    std::string organization = {};
    crypto::PublicKey key = {};  // Set only for `add`.
    std::string prefix = {};     // This field and the next are set only for `grant` and `revoke`.
    std::uint8_t rights = 0;
    friend bool operator==(const ClientAction&, const ClientAction&) = default;
};

// The operations that the first block of an epoch executes.
struct Actions {
    std::vector<ClientAction> clients = {};  // In the order of execution.
    std::uint64_t compact_revision = 0;      // If nonzero, the history before this revision is discarded.
    bool erase = false;                      // If true, the compaction also erases the values from the files.
    friend bool operator==(const Actions&, const Actions&) = default;
};

// These two functions return Errc::invalid_argument with the reason if their argument is not well-formed. `approvers`
// holds the names of the configuration's approvers.
[[nodiscard]] Result<void> check_policy(const Policy& policy, std::vector<std::string> approvers);
[[nodiscard]] Result<void> check_actions(const Actions& actions);

[[nodiscard]] Bytes encode_policy(const Policy& policy);

}  // namespace loyal::consensus
