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

}  // namespace loyal::replica
