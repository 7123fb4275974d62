// An envelope is a signed batch of 1 to 256 operations from one client session (message 5, SUBMIT). Replicas forward,
// log and hash the exact bytes that the client produced, and never re-encode them. This layer treats the operations as
// opaque bytes; kvstore/operation/operation.h parses them.
//
// Layout, little-endian:  client 16 | key 32 | session u64 | seq0 u64 | count u16 | not_after u64 | ack_low u64 |
//                         ops u32+bytes | signature 64
// The envelope contains the client's public key, and `client` is derived from that key (client_id_of), so the signature
// can be verified from the envelope alone. Whether the client is registered and has permission is checked elsewhere.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "crypto/signature.h"

namespace loyal::consensus {

// A client's signed batch of operations, with its fields parsed. The operations stay encoded, because consensus orders
// them without interpreting them.
struct Envelope {
    ClientId client;
    crypto::PublicKey key;  // The client's public key, from which its client ID is derived.
    SessionId session;
    Seq seq0;  // Sequence number of the first operation. The others follow consecutively.
    std::uint16_t count = 0;
    Hlc not_after;  // Expiry time. The envelope is not executed in a block with a later timestamp (protocol rule C4).
    Seq ack_low;  // The client's acknowledgment: it has received the responses for all sequence numbers below this one.
    ByteView operations;  // The encoded operations, as a view into the shared buffer `owner`.
    crypto::Signature signature;
    ByteView bytes;  // The whole encoded envelope, including the signature, as a view into the shared buffer `owner`.
    SharedBytes owner;
    // The hash that identifies the envelope: H("env", the encoded envelope without its signature).
    crypto::Digest digest;
};

// Parses an envelope and checks its structure, its size limits, and that the client ID matches the public key. Does not
// verify the signature or parse the operations.
[[nodiscard]] Result<Envelope> parse_envelope(SharedBytes bytes);
[[nodiscard]] Result<Envelope> parse_envelope(ByteView bytes, SharedBytes owner);

struct EnvelopeContent {
    crypto::PublicKey key;  // The client's public key.
    SessionId session;
    Seq seq0;
    std::uint16_t count = 0;
    Hlc not_after;
    Seq ack_low;
    Bytes operations;
};
// Encodes and signs an envelope. In the crash fault model the connection authenticates the client, so `signer` is null
// and the signature is all zeros.
[[nodiscard]] Bytes make_envelope(const EnvelopeContent& content, const crypto::Digest& cluster_id, Epoch epoch,
                                  const crypto::Signer* signer);
// Returns the same as parse_envelope() on the result of make_envelope(), but hashes the operations only once.
// Fails with the signer's error if signing fails.
[[nodiscard]] Result<Envelope> make_parsed_envelope(const EnvelopeContent& content, const crypto::Digest& cluster_id,
                                                    Epoch epoch, const crypto::Signer* signer);

// make_body() encodes the body of a block from its client request batches (envelopes), each as a u32 length followed by
// its bytes. parse_body() does the reverse, and rejects any other content.
[[nodiscard]] Bytes make_body(const std::vector<Envelope>& envelopes);
[[nodiscard]] Result<std::vector<Envelope>> parse_body(const SharedBytes& body);

}  // namespace loyal::consensus
