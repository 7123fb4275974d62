// HostileClient: a simulated client with valid keys that breaks the rules of the client protocol at random.
// It sends bursts ("episodes") of request batches. Each header field of a batch is correct, a boundary value, or a
// value that collides with another batch of the episode. Each batch goes to a random subset of the replicas, with a
// separate delay for each. Episodes are independent, so `loyal-sim shrink` can remove them one by one.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "sim/checkers/reference_model.h"
#include "sim/clients/operation_source.h"
#include "sim/devices/trace.h"
#include "sim/scenario.h"
#include "wire/client_messages.h"

namespace loyal::sim {

class HostileClient {
 public:
    struct Outside {  // The parts of the simulation that the hostile client uses. All of them must outlive it.
        const Scenario& scenario;
        const consensus::Membership& membership;
        Scheduler& scheduler;
        Trace& trace;
        std::function<consensus::ReplicaIndex()> primary;
        std::function<OperationSource::Present()> present;
        std::function<void(consensus::ReplicaIndex to, const consensus::ClientId& from, const wire::ClientMessage&)>
            send;
        const ReferenceModel* store = nullptr;  // Needed only in a scenario with proposals.
    };
    explicit HostileClient(Outside outside) : outside_(std::move(outside)) {}

    // Starts one burst (episode) of up to `envelopes_max` rule-breaking request batches. The burst stops early when the
    // run stops injecting faults.
    void begin_episode(std::uint64_t number, std::uint64_t envelopes_max);

 private:
    enum class Audience : std::uint8_t { primary, backups, one, some, all };
    struct Episode;

    void attempt_eviction(Random& random, std::uint64_t number);
    void attempt_proposal(std::uint64_t number);
    void step(const std::shared_ptr<Episode>& episode);
    [[nodiscard]] consensus::Envelope draw_envelope(Episode& episode);
    [[nodiscard]] Bytes draw_operations(Episode& episode, std::size_t count);
    [[nodiscard]] kvstore::Operation draw_operation(Episode& episode, OperationSource& source);
    [[nodiscard]] wire::ClientMessage draw_read(Episode& episode) const;
    void scatter(Episode& episode, const wire::ClientMessage& message);

    Outside outside_;
    // Number of values of the maximum size that this client may still write. There is a limit because simulating one
    // such write takes as much CPU time as a whole ordinary run.
    std::size_t large_values_left_ = 2;
};

}  // namespace loyal::sim
