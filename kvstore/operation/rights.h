// Access control: each client has read, write or admin permissions on key prefixes. The initial (genesis) permissions
// come from the cluster file. Later changes are part of the replicated state, so every replica enforces the same
// permissions at the same point in the log. Lock names are checked like keys, so a prefix is a namespace for both.
//
// Changes are stored in the table `clients`, which is covered by the state's Merkle root:
//   client ID 16 -> present u8 | name u8+bytes | key 32 | grants u16, each (prefix u16+bytes | rights u8)
//                   | [in a governed cluster: flags u8, 1: approves, 2: manages, 4: has suspended permissions,
//                      8: has a sponsor | organization u8+bytes | [for each grant: suspended u8] | [sponsor u8+bytes]]
// Grants are sorted by prefix, and `present` is 0 for a removed client. A genesis client has a record only after it has
// been changed. ClientDirectory is built from the cluster file and this table when the state is opened. The types here
// are plain values, owned by the executor, and are not synchronized.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "crypto/signature.h"

namespace loyal::kvstore {

inline constexpr std::uint8_t right_read = 1;
inline constexpr std::uint8_t right_write = 2;
// Allows granting and revoking permissions on the prefix. A client with this permission on all keys is an operator.
inline constexpr std::uint8_t right_admin = 4;
inline constexpr std::uint8_t rights_all = right_read | right_write | right_admin;
// The two roles, which can be granted only on all keys, from cluster feature version 6 on. An auditor may list the
// clients, pending changes, evidence, keys and authors, but cannot read values. The backup role may take backups.
inline constexpr std::uint8_t right_auditor = 8;
inline constexpr std::uint8_t right_backup = 16;
inline constexpr std::uint8_t rights_of_roles = right_auditor | right_backup;
// Returns true if `rights` is a nonempty set of known permissions that can be granted on `prefix`.
[[nodiscard]] bool are_valid_rights(std::uint8_t rights, ByteView prefix);

struct Grant {
    Bytes prefix;  // An empty prefix means all keys.
    std::uint8_t rights = 0;
    // The permissions that are not in effect until the prefix's owner resumes them. They are not part of `rights`.
    std::uint8_t suspended = 0;
    friend bool operator==(const Grant&, const Grant&) = default;
};
// A client's place in a governed cluster (governed_clients.h).
struct Affiliation {
    std::string organization = {};  // Empty if only an approved change can modify the client.
    bool approves = false;          // True if the client is an approver.
    bool manages = false;           // True if the client is its organization's admin, which adds and removes clients.
    // The organization whose proposal added the client, which is removed together with it. Empty for other clients.
    std::string sponsor = {};
    friend bool operator==(const Affiliation&, const Affiliation&) = default;
};
struct ClientRecord {
    std::string name;
    crypto::PublicKey key;
    std::vector<Grant> grants;                    // Sorted by prefix. Each has a permission, perhaps suspended.
    std::optional<Affiliation> affiliation = {};  // Present if and only if the cluster is governed.
    friend bool operator==(const ClientRecord&, const ClientRecord&) = default;
};
// Returns a client record that has `rights` on all keys.
[[nodiscard]] ClientRecord client_with(std::string name, const crypto::PublicKey& key, std::uint8_t rights);
// The keys in [begin, end), where an empty `end` means no upper bound. If `end` is nullopt, the single key `begin`.
struct KeySpan {
    ByteView begin;
    std::optional<ByteView> end;
};
// Returns true if every key in the span starts with `prefix`.
[[nodiscard]] bool is_below(const KeySpan& keys, ByteView prefix);
[[nodiscard]] bool may(const ClientRecord& client, const KeySpan& keys, std::uint8_t rights);
// Returns true if the client has at least one of `rights` on at least one prefix.
[[nodiscard]] bool may_anything(const ClientRecord& client, std::uint8_t rights);
// Returns true if the client has admin permission on all keys. A governed cluster has no such client.
[[nodiscard]] bool is_operator(const ClientRecord& client);
// Returns true if the client is an operator, or an approver of a governed cluster.
[[nodiscard]] bool is_operator_or_approver(const ClientRecord& client);
// Returns true if the client may list clients, pending membership changes and evidence.
[[nodiscard]] bool may_inspect(const ClientRecord& client);
[[nodiscard]] bool may_back_up(const ClientRecord& client);
// Returns true if some key starts with both prefixes.
[[nodiscard]] bool overlap(ByteView prefix, ByteView other);
void add_rights(ClientRecord& client, const Bytes& prefix, std::uint8_t rights);
// Removes `rights` from the client's grant for exactly this prefix, even if they are suspended. Returns false if that
// grant includes none of them.
[[nodiscard]] bool take_rights(ClientRecord& client, const Bytes& prefix, std::uint8_t rights);
// Suspends or resumes those of `rights` that the client's grant for exactly this prefix includes. Returns false if it
// includes none of them.
[[nodiscard]] bool set_suspended(ClientRecord& client, const Bytes& prefix, std::uint8_t rights, bool is_suspended);

// Encodes a record of the `clients` table. Pass `present = false` to record that the client was removed.
[[nodiscard]] Bytes encode_client(const ClientRecord& client, bool present = true);
struct StoredClient {
    ClientRecord client;
    bool present = true;
};
[[nodiscard]] Result<StoredClient> decode_client(ByteView content);

// Indexes the registered clients by ID and by name. The name index depends only on the set of clients, not on the order
// of the changes that produced it, so an index loaded from disk equals the one that was in memory before the restart.
//
// Names are normally unique. However, after a restart, release 0.2.0 could omit a name from its index and then register
// a second client under that name. The directory keeps all clients that share a name in this way.
class ClientDirectory {
 public:
    using Clients = std::map<consensus::ClientId, ClientRecord>;
    ClientDirectory() = default;
    explicit ClientDirectory(Clients clients);

    // Returns null if the client is unknown.
    [[nodiscard]] const ClientRecord* find(const consensus::ClientId& id) const;
    // Returns the ID of the client with this name, or nullopt if there is none. If several clients share the name,
    // returns the highest ID.
    [[nodiscard]] std::optional<consensus::ClientId> find_name(const std::string& name) const;
    // Returns every client with that name, by ascending ID.
    [[nodiscard]] std::vector<consensus::ClientId> all_named(const std::string& name) const;
    // Returns a name for a new approver: `wanted` if no client has it, and otherwise the first free approver-N.
    [[nodiscard]] std::string free_name(const std::string& wanted) const;
    void put(const consensus::ClientId& id, ClientRecord client);
    void remove(const consensus::ClientId& id);
    [[nodiscard]] std::size_t operators() const;  // Returns the number of clients with admin permission on all keys.
    [[nodiscard]] const Clients& all() const { return clients_; }
    // Returns a map from each client name to its ID (the highest ID if several clients share the name).
    [[nodiscard]] const std::map<std::string, consensus::ClientId>& names() const { return names_; }

 private:
    void index(const std::string& name, const consensus::ClientId& id);

    Clients clients_;
    std::map<std::string, consensus::ClientId> names_;
    // If several clients share a name, the main index (`names_`) holds only the highest of their IDs. This map holds
    // the other IDs.
    std::map<std::string, std::set<consensus::ClientId>> duplicates_;
};

}  // namespace loyal::kvstore
