// Describes messages, and the differences between two versions of a message, for `loyal fault report`. The functions
// have no side effects. Their results may contain arbitrary bytes of a client's value.
#pragma once

#include <optional>
#include <string>

#include "replica/node/message_summary.h"

namespace loyal::replica {

// Returns a text such as "view 2, prepare 12 4fd0a81c".
[[nodiscard]] std::string describe_message(const MessageSummary& summary);

// Returns a text such as "committed height 1000004 instead of 4". It covers the main fields, so it can be empty for two
// different messages.
[[nodiscard]] std::string describe_changes(const consensus::PeerMessage& before, const consensus::PeerMessage& after);
[[nodiscard]] std::string describe_changes(const wire::ReplicaMessage& before, const wire::ReplicaMessage& after);

// The result of a read, or of the last operation of a write, in a form that is comparable between replicas.
struct ClientResult {
    bool is_read = false;
    std::uint64_t request = 0;  // Derived from the client and its request. A client's next process reuses read nonces.
    crypto::Digest digest;
    std::string excerpt;  // MessageSummary::shown(). Empty if the reply holds only the digest.
};
// Returns nullopt if the message holds no result. `summary` is that of `message`.
[[nodiscard]] std::optional<ClientResult> result_in(const consensus::ClientId& client,
                                                    const wire::ReplicaMessage& message, const MessageSummary& summary);

// Returns a fast, non-cryptographic hash.
[[nodiscard]] std::size_t quick_hash(ByteView bytes);

}  // namespace loyal::replica
