// Parses the replicas' responses to the lab's status, evidence and trace requests into parts of a Record. A replica may
// be Byzantine or run another release, so anything that does not parse is skipped without an error. The functions are
// pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/evidence.h"
#include "consensus/verifier.h"
#include "health/reported_status.h"
#include "lab/run/cost_meter.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

[[nodiscard]] Sample sample_of_status(const health::ReportedStatus& status, double at_s);
// Returns nullopt if the status has no counters of an experiment.
[[nodiscard]] std::optional<ReplicaCounters> counters_of_status(const health::ReportedStatus& status);

// One piece of evidence from a replica's response to the `evidence` command. It has not been verified yet.
struct HeldProof {
    consensus::Evidence evidence;
    std::string id;  // The ID of this evidence, as the replica reported it.
};
[[nodiscard]] std::vector<HeldProof> proofs_of_answer(const std::string& json);
// Verifies evidence that replica `by` holds, using only the cluster's public keys, and describes it for the report.
[[nodiscard]] EvidenceFound examine(const HeldProof& proof, std::uint16_t by, double at_s,
                                    const consensus::Membership& membership);
// One sent or received message from a replica's message trace (the response to the admin command `trace since=US`).
// Times are from CLOCK_MONOTONIC, which all processes on this machine share.
struct TraceEntry {
    bool sent = false;  // True if the message was sent, false if it was received.
    std::uint64_t at_us = 0;
    std::uint16_t self = 0, peer = 0;
    std::string kind;
    std::uint64_t view = 0, height = 0;
    std::string detail, excerpt;
};
struct Trace {
    // The send and receive events in one replica's message trace.
    // Clients keep no trace, so both events of a client's request or response are derived from the replica's trace. The
    // send event gets the time at which the replica received the request or sent the response. The receive event gets
    // the same time plus any injected delay.
    std::vector<TraceEntry> entries;
    // The replica's facts "wrote" and "reached", each with its time in microseconds.
    std::vector<std::pair<std::uint64_t, sim::Fact>> executed;
    std::uint64_t last_us = 0;
    bool more = false;
};
// Parses a replica's message trace from its JSON response. `parties` selects the clients whose messages to keep: it
// maps each client's ID (in hex) to the number that identifies the client in the run's record. Messages of other
// clients are skipped, and so are routine messages such as heartbeats.
[[nodiscard]] Trace trace_of_answer(std::uint16_t replica, const std::string& json,
                                    const std::map<std::string, std::uint16_t>& parties);
// Pairs the send and receive entries of all replicas into messages, in time order. Two entries match if their sender,
// receiver, kind, view, height and detail are equal.
[[nodiscard]] std::vector<Message> messages_of(std::vector<TraceEntry> entries, std::uint64_t start_ns);

}  // namespace loyal::lab
