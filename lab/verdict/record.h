// Record: everything that was observed in one run of a lab scenario, on real processes or in the simulator. The checks
// and the report read only this record, so they treat both kinds of run alike. Times are seconds since the start of the
// run, in real (CLOCK_MONOTONIC) or virtual time. All types are plain values.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/traffic.h"
#include "sim/cue.h"

namespace loyal::lab {

// The status that one replica reported at one moment, or the fact that it was unreachable. Samples are taken several
// times per second.
struct Sample {
    double at_s = 0;
    std::uint16_t replica = 0;
    bool up = false;
    std::string role;  // "primary", "backup", "recovering", "diverged" or "halted". Empty if the replica is down.
    std::uint64_t view = 0;
    std::uint64_t executed = 0;
    std::string digest;          // Digest of the replica's state after the last block that it executed.
    std::string fault = "none";  // The active injected fault, as `loyal status` shows it.
    // How strongly this replica's phi accrual failure detector suspects each peer, by replica ID.
    std::map<std::uint16_t, double> suspicion;
    // The name of the timeout whose expiry last made this replica request a view change. Empty if that has not
    // happened.
    std::string time_out = "";
    // The replica's state digests after its most recent blocks, by block height. The lab takes them out of the sample
    // to compare them between replicas, so this map is empty in the samples that a Record holds.
    std::map<std::uint64_t, std::string> recent_digests = {};
};

// An entry in the timeline of a run.
struct Event {
    enum class Kind : std::uint8_t {
        phase,   // A phase of the scenario started: "before", "during" or "after".
        inject,  // A fault was injected.
        mend,    // A fault was cleared.
        crash,   // A replica process crashed or was killed.
        restart,
        view,      // The cluster entered a new view. The event marks the first time that any replica was seen in it.
        evidence,  // A replica obtained evidence of misbehavior. The event's `replica` field names the accused replica.
        stall,     // No client operation completed for longer than the scenario allows.
        violation,  // A checker found a violation.
        note,
    };
    double at_s = 0;
    Kind kind = Kind::note;
    std::optional<std::uint16_t> replica;
    std::string text;
};
inline constexpr std::array event_kind_names{"phase", "inject",   "mend",  "crash",     "restart",
                                             "view",  "evidence", "stall", "violation", "note"};
[[nodiscard]] constexpr const char* name_of(Event::Kind kind) {
    return event_kind_names.at(std::to_underlying(kind));
}

// A timestamped change in the state of a replica or client. Each fact has a kind, named text fields and named number
// fields. The lab adds the kinds below to those in sim/fact.h. An empty `fault` text means that the fault was cleared.
// - lies: a replica was given a Byzantine behavior. Texts: `fault` (in command syntax), `plain` (its description).
// - pause: a process was paused. Numbers: `ms`.
// - skew: a clock fault was injected. Texts: `fault`. Numbers: `ms` (size of an offset or jump).
// - disk: a disk fault was injected. Texts: `fault` (slow, full, lost, ...).
// - link: a network fault was injected from `who` to `to`, either of which may be `all_clients`. Texts: `fault`.
//   Numbers: `to`, `cut`, `drop`, `delay`.
// - split: the network was partitioned for certain views. Texts: `fault` (as written in the step).
// - replaced: a new machine took over the replica ID `who`. Numbers: `height` (the last block of the old one's epoch).
// - healed: faults were cleared. Texts: `part` (links or all).
// - dropped: the last-write-wins store discarded a write. Texts: `key`, `value`, `kept`. Numbers: `stamp`, `kept_stamp`
//   (the timestamps of the two writes, in ms).
// - heartbeat: the primary sent a heartbeat. Recorded only for a lesson that draws timeouts. Numbers: `to`; `received`
//   (the time of arrival), unless the heartbeat was lost.
// - skip: the record omits messages from this point on. Numbers: `messages` (how many).
struct Fact : sim::Fact {
    double at_s = 0;
};
// These two functions return a fact's text field or number field called `name`. A missing field reads as "" or 0.
[[nodiscard]] inline std::string text_in(const Fact& fact, const std::string& name) {
    return fact.texts.contains(name) ? fact.texts.at(name) : "";
}
[[nodiscard]] inline double number_in(const Fact& fact, const std::string& name) {
    return fact.numbers.contains(name) ? fact.numbers.at(name) : 0;
}
inline constexpr std::uint16_t all_clients = sim::first_client - 1;

// One network message that was observed in a run. sim/cue.h defines the numbers that identify its sender and receiver.
struct Message {
    double sent_s = 0;
    std::optional<double> received_s;  // Absent if the message was lost or its arrival was not observed.
    std::uint16_t from = 0, to = 0;
    std::string kind;  // Message type, such as PROPOSE or VOTE.
    std::uint64_t view = 0, height = 0;
    std::string detail;  // A short summary of the message's other content, such as block ID prefixes or "commit 12".
    std::string excerpt = {};  // The stored value or the operation result that the message carries, for display.
    bool refused = false;      // True if the message arrived but the receiver could not decode or verify it.
};

// One client operation. Each becomes a line of history.jsonl.
struct Operation {
    enum class Status : std::uint8_t { ok, fail, unknown };
    std::uint64_t client = 0;
    std::string op;  // "put", "get", "del" or "cas".
    std::string key;
    std::optional<std::string> value, expect, out;
    std::optional<bool> applied;
    Status status = Status::unknown;
    // Times at which the operation was invoked and returned, in ns, on the same clock as the run's start time.
    std::uint64_t call_ns = 0, ret_ns = 0;
    // With a fixed request rate, the time from which the operation waited for its client. It is at most `call_ns`.
    std::optional<std::uint64_t> due_ns = {};
};
inline constexpr std::array operation_status_names{"ok", "fail", "unknown"};
[[nodiscard]] constexpr const char* name_of(Operation::Status status) {
    return operation_status_names.at(std::to_underlying(status));
}

struct EvidenceFound {
    double at_s = 0;
    std::uint16_t by = 0, culprit = 0;
    // Which protocol violation the evidence proves, given as the label of an evidence rule ("E1" to "E7").
    std::string kind;
    std::string id;  // Evidence ID in hex.
    std::string explanation;
    std::vector<std::string> statements;  // Descriptions of the one or two messages that the culprit signed.
    bool verified = false;  // True if the lab verified the evidence itself, using only the cluster's public keys.
};

// The resources that a run used, summed over the correct replicas.
struct Costs {
    std::uint64_t messages = 0, bytes = 0, signatures = 0, verifications = 0, syncs = 0;
};

// What all replicas, correct or not, did between the first and the last sample of the fault phase.
struct PhaseCosts {
    double seconds = 0;
    std::uint64_t commits = 0;  // Number of blocks.
    TrafficByKind traffic;      // The messages between replicas, and the requests and responses of clients.
    std::uint64_t cpu_us = 0;   // The CPU time of the busiest replica.
};

struct Record {
    std::string scenario;
    std::uint64_t seed = 0;
    bool simulated = false;
    std::string fault_model;  // The fault model of the cluster in this run: "byzantine" or "crash".
    std::uint16_t n = 0, f = 0, q = 0;
    // IDs of the replicas that were Byzantine at any time. Network, clock and disk faults do not make a replica
    // Byzantine.
    std::vector<std::uint16_t> traitors;
    // Start time of the run in ns, on the same clock as the timestamps of client operations.
    std::uint64_t start_ns = 0;
    // The times at which fault injection started and stopped, and at which the run ended, in seconds.
    double during_from_s = 0, during_to_s = 0, end_s = 0;
    // Time at which the client workload stopped, in seconds. It is later than planned if the run was extended to wait
    // for the cluster to recover.
    double load_until_s = 0;
    std::vector<Sample> samples;  // The status reports collected from the replicas during the run, sorted by time.
    std::vector<Event> events;
    // The network messages of the run, sorted by send time. A busy run keeps only those near notable events (see
    // moments.h).
    std::vector<Message> messages;
    std::uint64_t messages_left_out = 0;
    std::vector<Fact> facts;  // The state changes of replicas and clients during the run, sorted by time.
    std::vector<Operation> operations;
    // The observed state digests, by height and then by replica, for the agreement check.
    std::map<std::uint64_t, std::map<std::uint16_t, std::string>> digests;
    // The value of each key at the end of the run, or nullopt if the key did not exist. Keys that could not be read are
    // omitted.
    std::map<std::string, std::optional<std::string>> read_back;
    // For each key that existed at the end of the run, its version: the number of writes since it was created.
    std::map<std::string, std::uint64_t> versions;
    std::vector<EvidenceFound> evidence;
    Costs costs;
    PhaseCosts fault_phase;
    // The number of actions of each replica that had a Byzantine behavior or a twin, over the whole run. A real replica
    // that never reported its number is omitted.
    std::map<std::uint16_t, std::uint64_t> actions;
    std::vector<std::string> failures;  // Problems with the run itself, such as a process that failed to start.
    // True if the run was interrupted or is still in progress. The checks then do not fail the run just because an
    // expected event has not happened yet.
    bool unfinished = false;
    std::string trace_hash;  // Simulated runs only: hash of all events, which is equal for identical runs.

    [[nodiscard]] bool is_traitor(std::uint16_t replica) const { return std::ranges::contains(traitors, replica); }
    // Converts a timestamp of a client operation to seconds since the start of the run.
    [[nodiscard]] double seconds_at(std::uint64_t ns) const {
        return static_cast<double>(static_cast<std::int64_t>(ns - start_ns)) / 1e9;
    }
};

}  // namespace loyal::lab
