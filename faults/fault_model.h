// FaultModel is the interface that turns an otherwise correct replica into a Byzantine one. It is a decorator between
// the replica's node and the network: it sees incoming and outgoing messages and may drop, modify, delay or add
// messages. The protocol code therefore needs no branches for fault injection. loyald and the simulator use the same
// implementations, which live in traitors/ (see traitors/behaviours.h). All randomness derives from FaultContext::seed.
// A model is not thread-safe; only the node calls it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "consensus/input_effect.h"
#include "consensus/verifier.h"
#include "faults/fault.h"
#include "kvstore/state/machine/state_machine.h"
#include "wire/client_messages.h"

namespace loyal::faults {

// What a Byzantine behavior knows about its replica and cluster. All referenced objects must outlive the model.
// `signer` is the replica's raw key, without the signing guard that stops a correct replica from signing conflicting
// messages.
struct FaultContext {
    const consensus::Membership& membership;
    consensus::ReplicaIndex self;
    const crypto::Signer& signer;
    std::uint64_t seed = 0;
    // The private keys of the other Byzantine replicas that collude with this one. Empty unless the behavior is
    // `collude`.
    std::map<consensus::ReplicaIndex, std::shared_ptr<const crypto::Signer>> accomplices;
    // The cluster's minimum progress timeout and heartbeat interval, for behaviors that delay messages until just
    // before a timeout.
    std::uint64_t progress_min_ms = 400;
    std::uint64_t heartbeat_ms = 50;
    // Maps the client names in cluster.toml to client IDs, for behaviors that target specific clients. Clients can be
    // given by ID without this map.
    std::map<std::string, consensus::ClientId> client_names = {};
    // The replica's message verifier; may be null. The message-fuzzing behavior (`mutate`) uses it to select altered
    // messages that peers will accept.
    const consensus::MessageVerifier* verifier = nullptr;
    // Input bytes from a fuzzer. If set, the message-fuzzing behavior (`mutate`) takes its decisions from these bytes
    // instead of the random seed.
    std::optional<ByteView> script = {};
    // The time after which the cluster ends a view for a recovering replica (protocol rule A4).
    std::uint64_t recovery_rotation_ms = 10'000;
    // If set, starts a timer that is exact, unlike tick(), and returns its deadline in a unit of the owner's choice.
    // The owner then passes that deadline to FaultModel::timer_expired().
    std::function<std::uint64_t(std::uint64_t delay_ms)> start_timer = {};
};

struct PeerSend {
    consensus::ReplicaIndex to;
    consensus::PeerMessage message;
};

// The actions that a Byzantine replica initiates on a timer tick, rather than in response to a message.
struct TraitorActions {
    std::vector<PeerSend> sends;
    // Client request batches (envelopes) that the Byzantine replica withheld earlier and now passes to its consensus
    // core.
    std::vector<crypto::Verified<consensus::Envelope>> submissions;
};

class FaultModel {
 public:
    virtual ~FaultModel() = default;
    // Returns the text form of the fault, as to_string() returns it. Only the combined model that make_fault()
    // returns has a name; the models of the individual behaviors inside it return an empty string.
    [[nodiscard]] virtual std::string name() const { return {}; }

    // ---- Outgoing messages
    // Intercepts one message to a peer. The returned messages are sent in its place.
    [[nodiscard]] virtual std::vector<PeerSend> to_peer(PeerSend send) { return one(std::move(send)); }
    [[nodiscard]] virtual std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId&,
                                                                      wire::ReplicaMessage message) {
        return one(std::move(message));
    }
    // May modify the encoded frame of a message to a peer, before the connection encrypts it.
    virtual void outgoing_frame(consensus::ReplicaIndex, Bytes&) {}
    // Lets the fault modify the encoded membership change certificates that this replica is about to send to a peer or
    // client.
    virtual void outgoing_epoch_certificates(Bytes&) {}

    // ---- Incoming messages
    // These two hooks inspect an incoming message. Returning false drops it, as if it had never arrived.
    [[nodiscard]] virtual bool from_peer(consensus::ReplicaIndex, const consensus::PeerMessage&) { return true; }
    [[nodiscard]] virtual bool from_client(const consensus::ClientId&, const wire::Read&) { return true; }
    // Intercepts a client's request batch (envelope) on its way to the consensus core, whether it came directly or
    // through a backup replica. The returned envelopes are passed to the core in its place.
    [[nodiscard]] virtual std::vector<crypto::Verified<consensus::Envelope>> submit(
        crypto::Verified<consensus::Envelope> envelope) {
        return one(std::move(envelope));
    }
    [[nodiscard]] virtual std::uint64_t wall_ms(std::uint64_t now) { return now; }
    virtual void executed(kvstore::ExecutedBlock&) {}

    // ---- Timer. tick() is called periodically with the time of a monotonic clock.
    [[nodiscard]] virtual TraitorActions tick(std::uint64_t /*now_ms*/) { return {}; }
    // Returns the messages that were held until this deadline of FaultContext::start_timer, or an earlier one.
    [[nodiscard]] virtual std::vector<PeerSend> timer_expired(std::uint64_t /*deadline*/) { return {}; }

    // ---- Restart. recovered() may modify the state read from the log before the consensus core receives it.
    virtual void recovered(consensus::Recovered&) {}

 protected:
    template <class T>
    static std::vector<T> one(T value) {
        std::vector<T> out;
        out.push_back(std::move(value));
        return out;
    }
};

// Creates the model that implements a Byzantine fault, by chaining the fault's behaviors in order. Returns a null
// pointer for any other kind of fault, because those are applied elsewhere. The errors are:
// - Errc::invalid_argument: an argument does not fit this cluster, such as an unknown replica ID or a colluding replica
//   whose key is missing from `context`.
// - Errc::not_found: an argument names an unknown client.
[[nodiscard]] Result<std::unique_ptr<FaultModel>> make_fault(const Fault& fault, const FaultContext& context);

}  // namespace loyal::faults
