// Observer: the interface through which the lab receives the events of a simulated run. Observing does not affect the
// run: a scenario produces the same trace with and without an observer.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "base/traffic.h"
#include "consensus/core.h"
#include "consensus/evidence.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/node/message_summary.h"
#include "sim/checkers/linearizability.h"
#include "sim/devices/scheduler.h"
#include "sim/fact.h"

namespace loyal::sim {

struct ReplicaSample {
    consensus::ReplicaIndex replica;
    bool up = false;
    consensus::Status status;  // The replica's consensus status. Valid only while the replica is up.
    // Height of the last block that the replica executed. Valid only while the replica is up.
    consensus::Height executed;
    // Digest of the replica's state after the last block that it executed. Zero if it has executed none.
    crypto::Digest digest;
    std::string fault = "none";  // The Byzantine behavior that the replica is configured with.
    // Totals since the start of the run. `traffic` has the messages that the replica and its twin have sent to peers,
    // and the requests and responses of their clients.
    TrafficByKind traffic = {};
    TimeUs cpu_us = 0;
};

// The number that MessageSeen gives to the clients that break the protocol (see hostile_client.h and greedy_client.h).
inline constexpr std::uint16_t malicious_client = UINT16_MAX;

struct MessageSeen {
    // Unique ID of this message on its way to one receiver. Each copy of a broadcast has its own ID.
    std::uint64_t id = 0;
    // The numbers of the sending and the receiving replica or client. cue.h defines the numbering.
    std::uint16_t from = 0, to = 0;
    replica::MessageSummary summary;
    // One of these is the message itself. It is valid only during the call.
    const consensus::PeerMessage* peer = nullptr;
    const wire::ReplicaMessage* response = nullptr;
    const wire::ClientMessage* request = nullptr;

    void point_to(const consensus::PeerMessage& message) { peer = &message; }
    void point_to(const wire::ReplicaMessage& message) { response = &message; }
    void point_to(const wire::ClientMessage& message) { request = &message; }
};

struct OperationSeen {
    enum class Status : std::uint8_t { ok, fail, unknown };
    std::size_t client = 0;
    std::string key;
    // The operation in the form that the linearizability checker uses. Its call and return times are values of an event
    // counter, not clock readings.
    RegisterOp op;
    Status status = Status::unknown;
    TimeUs call_us = 0, ret_us = 0;
    std::optional<TimeUs> due_us = {};  // With a fixed request rate, the scheduled time of the call.
};

struct CostsSeen {  // The resources that a run used, summed over the correct replicas.
    std::uint64_t messages = 0, bytes = 0, signatures = 0, verifications = 0, syncs = 0;
    // The number of actions of each replica that had a Byzantine behavior or a twin. Each message of a twin counts.
    std::map<std::uint16_t, std::uint64_t> actions = {};
};

class Observer {
 public:
    // The kinds of event that a simulated run reports to its observer. A failed linearizability check is reported as
    // `not_linearizable`, and any other failed check as `violation`.
    enum class Happening : std::uint8_t { crash, restart, view, violation, not_linearizable, note };

    virtual ~Observer() = default;
    // Called periodically, just before the simulation reports the status of each replica. RunOptions::sample_us sets
    // the interval. An implementation can return false to stop the run.
    [[nodiscard]] virtual bool moment(TimeUs) { return true; }
    virtual void sampled(TimeUs, const ReplicaSample&) {}
    virtual void happened(TimeUs, Happening, std::optional<consensus::ReplicaIndex>, const std::string&) {}
    // Reports that one of the scenario's planned faults was injected. The last argument is the affected replica, if
    // any. For a fault that targets a role such as "primary", it is the replica that had the role.
    virtual void injected(TimeUs, std::size_t /*index of the plan*/, std::optional<consensus::ReplicaIndex>) {}
    // Reports that SimFault::Kind::replace has taken effect for the member `id`, and passes the new membership.
    virtual void replaced(TimeUs, std::uint16_t /*id*/, const consensus::Membership&) {}
    // Reports a message that belongs to no operation of the workload: a client's probe, its response, or a request of a
    // malicious client. An implementation returns true to be told of its arrival.
    [[nodiscard]] virtual bool sent_aside(TimeUs, const MessageSeen&) { return false; }
    [[nodiscard]] virtual bool wants_messages(TimeUs) { return false; }
    virtual void sent(TimeUs, const MessageSeen&) {}
    virtual void received(TimeUs, std::uint64_t /*id*/) {}
    virtual void refused(std::uint64_t /*id*/) {}  // Reports that a received message failed to decode or verify.
    // Reports that a Byzantine replica's message passed the receiver's verifier, which lacks the removed rules.
    virtual void admitted(std::uint64_t /*id*/, consensus::ReplicaIndex /*from*/, const consensus::Membership&,
                          const crypto::SignatureVerifier&) {}
    virtual void stepped(TimeUs, std::uint16_t /*who*/, const consensus::CoreState&) {}
    virtual void synced(TimeUs, std::uint16_t /*who*/) {}  // Reports that a replica has synced its log.
    virtual void noted(TimeUs, const Fact&) {}
    virtual void executed(consensus::ReplicaIndex, consensus::Height, const crypto::Digest&) {}
    virtual void answered(const OperationSeen&) {}
    // Reports the final state of one key, which a client read at the end of the run. `value` is absent if the key does
    // not exist. `version` is the number of writes to the key since it was created.
    virtual void read_back(const std::string& /*key*/, const std::optional<std::string>& /*value*/,
                           std::uint64_t /*version*/) {}
    // Reports that a replica holds evidence of another's misbehavior. `verified` is true if the evidence can be
    // verified with only the cluster's public keys.
    virtual void convicted(TimeUs, consensus::ReplicaIndex /*by*/, const consensus::Evidence&, bool /*verified*/) {}
    virtual void ended(TimeUs, const CostsSeen&) {}
};

}  // namespace loyal::sim
