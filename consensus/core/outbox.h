// The consensus core does no I/O itself. It requests actions ("effects"), such as sending a message or writing to the
// log, from the code that runs it. Outbox collects, in order, the effects that result from one input to the core. The
// core's components can only append to it, so no component can depend on what another one has emitted.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "consensus/input_effect.h"

namespace loyal::consensus {

class Outbox {
 public:
    // After open(), all emitted effects are appended to `effects`, until close() is called. The Dispatcher calls open()
    // before it processes an input, and close() afterwards.
    void open(Effects& effects) {
        LOYAL_ASSERT(effects_ == nullptr, "the core must not be entered again during a step");
        effects_ = &effects;
    }
    void close() { effects_ = nullptr; }

    void emit(Effect effect) {
        LOYAL_ASSERT(effects_ != nullptr, "an effect may be emitted only during a step");
        effects_->push_back(std::move(effect));
    }
    // Requests that a message be sent to replica `to`, or to all other replicas if `to` is nullopt. The message is sent
    // only once the log write with the ID `after` is durable.
    void send(std::optional<ReplicaIndex> to, PeerMessage message, PersistId after = PersistId()) {
        emit(Send{to, std::move(message), after});
    }
    void reject(ReplicaIndex from, std::string why) { emit(Rejected{from, std::move(why)}); }

 private:
    Effects* effects_ = nullptr;
};

}  // namespace loyal::consensus
