// HostileClient: a client with valid keys that follows no rule of the client protocol. It has no script. In each
// episode it draws a series of envelopes: every header field is either what a correct client would send, or a boundary
// value, or a value that collides with the episode's other envelopes. Each envelope goes to any subset of the replicas,
// with a separate delay for each. Episodes do not depend on each other, so `loyal-sim shrink` can remove them.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "sim/clients/operation_source.h"
#include "sim/scenario.h"
#include "sim/trace.h"
#include "wire/client_messages.h"

namespace loyal::sim {

class HostileClient {
 public:
    struct Outside {  // all outlive the client
        const Scenario& scenario;
        const consensus::Membership& membership;
        Scheduler& scheduler;
        Trace& trace;
        std::function<consensus::ReplicaId()> primary;
        std::function<OperationSource::Present()> present;
        std::function<void(consensus::ReplicaId to, const consensus::ClientId& from, const wire::ClientMessage&)> send;
    };
    explicit HostileClient(Outside outside) : outside_(std::move(outside)) {}

    // Sends up to `envelopes_max` envelopes from now on, and stops when the faults end.
    void begin_episode(std::uint64_t number, std::uint64_t envelopes_max);

 private:
    enum class Audience : std::uint8_t { primary, backups, one, some, all };
    struct Episode;

    void step(const std::shared_ptr<Episode>& episode);
    [[nodiscard]] consensus::Envelope draw_envelope(Episode& episode);
    [[nodiscard]] Bytes draw_operations(Episode& episode, std::size_t count);
    [[nodiscard]] kvstore::Operation draw_operation(Episode& episode, OperationSource& source);
    [[nodiscard]] wire::ClientMessage draw_read(Episode& episode) const;
    void scatter(Episode& episode, const wire::ClientMessage& message);

    Outside outside_;
    std::size_t large_values_left_ = 2;  // each costs as much CPU time as a whole run
};

}  // namespace loyal::sim
