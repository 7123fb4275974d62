#include "replica/transport.h"

#include <memory>
#include <utility>

#include "wire/codec.h"

namespace loyal::replica {

void SocketTransport::send(LinkId to, const wire::ReplicaMessage& message) {
    for (Bytes& frame : wire::encode_frames(message)) {
        send_frame(to, std::make_shared<const Bytes>(std::move(frame)));
    }
}

void SocketTransport::impair(consensus::ReplicaIndex to, std::uint64_t bytes_per_s, bool is_cut) {
    peers_.limit_rate(to, is_cut ? 0 : bytes_per_s);
    if (Link* link = peers_.link_of(to); link != nullptr && is_cut) {
        link->drop_queued();
    }
}

void SocketTransport::lift_ban(consensus::MemberNumber id) {
    for (consensus::ReplicaIndex peer; peers_.entry_of(peer) != nullptr; peer = peer.next()) {
        if (const config::ReplicaEntry& entry = *peers_.entry_of(peer); entry.id == id) {
            peers_.lift_ban(entry.public_key);
        }
    }
}

}  // namespace loyal::replica
