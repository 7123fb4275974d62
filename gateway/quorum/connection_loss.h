// ConnectionLoss decides whether the gateway has just lost its connections to a quorum. Calls that require a leader are
// then refused without waiting for a probe to time out.
//
// Too few connections alone do not show an outage. A membership change closes and reopens all of them, and a gateway
// that reaches only f+1 replicas can still use a working cluster. A replica that rejects the key is not lost.
#pragma once

#include <optional>

#include "client/api/status.h"

namespace loyal::gateway {

class ConnectionLoss {
 public:
    // Records the current connections. Returns true if a quorum of this epoch was connected, too many of its replicas
    // are unreachable now, and no probe has examined that situation yet.
    bool observe(const client::Connections& now) {
        if (now.open >= now.quorum) {
            connected_in_ = now.epoch;
        }
        return connected_in_ == now.epoch && now.unreachable + now.quorum > now.replicas + now.rejecting;
    }
    // Records the end of a probe. `began_in_loss` is what observe() returned when the probe began. If it is true, the
    // probe's result replaces the suspicion.
    void probed(bool began_in_loss) {
        if (began_in_loss) {
            connected_in_.reset();
        }
    }

 private:
    std::optional<std::uint32_t> connected_in_;  // The epoch in which a quorum was connected.
};

}  // namespace loyal::gateway
