#include "sim/clients/greedy_client.h"

#include "base/assert.h"
#include "kvstore/operation/operation.h"

namespace loyal::sim {

using consensus::Envelope;
using consensus::ReplicaIndex;

namespace {

constexpr std::uint64_t small_of_a_large = 64;  // Number of small envelopes per large one.
constexpr std::uint64_t open_max = 256;         // Operations this far behind the newest are acknowledged.
constexpr std::uint64_t valid_ms = 60'000;

}  // namespace

Envelope GreedyClient::make(std::uint64_t session, std::uint64_t seq, std::size_t bytes, std::uint64_t wall_ms) const {
    consensus::EnvelopeContent content;
    content.key = key_.public_key();
    content.session = consensus::SessionId(session);
    content.seq0 = consensus::Seq(seq);
    content.count = 1;
    content.not_after = consensus::Hlc(wall_ms + valid_ms, 0);
    content.ack_low = consensus::Seq(seq > open_max ? seq - open_max : 1);
    content.operations = kvstore::encode_operations({kvstore::Put{bytes_of("greedy"), Bytes(bytes, 0x67)}});
    auto envelope = consensus::parse_envelope(std::make_shared<const Bytes>(
        consensus::make_envelope(content, membership_.context.cluster_id, membership_.context.epoch, &key_)));
    LOYAL_ASSERT(envelope.has_value(), "a greedy client's envelopes are well-formed");
    return std::move(*envelope);
}

void GreedyClient::tick(ReplicaIndex primary, std::uint64_t wall_ms) {
    const Envelope small = make(1, ++small_, 1, wall_ms);
    send_(primary, small);
    if (small_ % small_of_a_large != 1) {
        return;
    }
    // The large envelope fits in the client's share alone, but not together with a small one.
    const Envelope large = make(2, ++large_, share_bytes_ - small.bytes.size() * 3 / 2, wall_ms);
    for (std::uint16_t id = 0; id < membership_.replicas.size(); ++id) {
        if (ReplicaIndex(id) != primary) {
            send_(ReplicaIndex(id), large);
        }
    }
}

}  // namespace loyal::sim
