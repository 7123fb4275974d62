// Sender is the party that floods. It signs only with its own keys, and collects everything else from the cluster, as a
// faulty member or client could. Its functions throw std::runtime_error if the cluster does not respond as expected.
#pragma once

#include <functional>
#include <optional>
#include <stdexcept>

#include "consensus/membership.h"
#include "tests/floods/connection.h"
#include "wire/codec.h"

namespace loyal::floods {

template <class T>
T must(Result<T> result) {
    if (!result) {
        throw std::runtime_error(result.error().message);
    }
    return value_of(std::move(result));
}

// The keys that Sender::seed() writes. In a governed cluster, they belong to the organization org-d.
inline constexpr std::string_view seeded_prefix = "d/seed/", large_key = "d/large", small_key = "d/small";
inline constexpr std::size_t seeded_keys = 1000;

struct Sender {
    const config::Cluster& cluster;
    const crypto::KeyFile* replica_key;  // Null if the sender is only a client.
    const crypto::KeyFile& client_key;
    double seconds;                  // How long the prepared writes should last before they repeat.
    std::chrono::minutes expiry{5};  // The lifetime of the envelopes.
    consensus::Membership membership = cluster.membership();

    [[nodiscard]] consensus::ReplicaIndex self() const {
        return membership.index_of(replica_key->identity.public_key());
    }
    [[nodiscard]] std::vector<const config::ReplicaEntry*> targets() const;
    [[nodiscard]] crypto::Signature sign(consensus::SignDomain domain, ByteView content) const;
    // Returns an envelope in a new session. It is signed with `key`, or with the client key if that is null.
    [[nodiscard]] consensus::Envelope envelope(const std::vector<kvstore::Operation>& operations,
                                               const crypto::KeyFile* key = nullptr) const;
    // Returns an envelope with the same session and operations as `first`, but another digest for each `number`.
    [[nodiscard]] consensus::Envelope rival_of(const consensus::Envelope& first, std::uint64_t number) const;

    // Sends `request` to all targets, repeatedly, until `is_wanted` accepts a frame from one of them.
    void exchange(const crypto::KeyFile& key, const Bytes& request,
                  const std::function<bool(const Bytes&)>& is_wanted) const;
    [[nodiscard]] kvstore::Outcome execute(const consensus::Envelope& envelope) const;
    // Writes the data that the floods read. These must be the cluster's first writes.
    void seed() const;
    // Returns the height of a snapshot whose state the replicas serve.
    [[nodiscard]] consensus::Height snapshot() const;
    // The next three functions need the replica key, and new_view() needs a cluster that has changed its view.
    [[nodiscard]] consensus::Heartbeat heartbeat() const;
    [[nodiscard]] consensus::NewView new_view() const;
    [[nodiscard]] consensus::Blocks blocks(consensus::Height from) const;
};

}  // namespace loyal::floods
