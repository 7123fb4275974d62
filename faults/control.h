// Parses the admin commands that an operator can send to a running replica in a wire::Control message. A command either
// injects a fault (fault.h) or is one of these queries, which return JSON:
//
//     net show          the faults on the replica's connections, with message counters
//     unban IDS         lifts the replica's bans on these peers
//     trace since=US    the messages seen since US microseconds of CLOCK_MONOTONIC (faults/README.md)
//     activity          the replica's Byzantine actions and its reactions to its peers, for `loyal fault report`
//     evidence          the evidence that the replica holds against other replicas
//     defragment ID     starts the defragmentation with this number, or continues to wait for it
//     step-clock        steps the replica's clock to its system clock, if a quorum of system clocks agrees
//
// All commands except the last three require a cluster created with --experiments. A command is validated completely
// before any part of it takes effect. This code does no I/O and does not use Asio, because `loyal` and the lab also
// link it.
#pragma once

#include "faults/fault.h"

namespace loyal::faults {

struct NetShow {};
struct TraceSince {
    std::uint64_t us = 0;
};
struct ActivityQuery {};
struct EvidenceList {};
struct Defragment {
    std::uint64_t id = 0;
};
struct StepClock {};
struct Unban {
    std::vector<std::uint16_t> peers;
};

using ControlCommand =
    std::variant<Fault, NetShow, TraceSince, EvidenceList, Defragment, StepClock, ActivityQuery, Unban>;

// Parses one admin command. Replica IDs in it must be less than `replicas`. On failure it returns
// Errc::invalid_argument with a message that names the invalid word and the expected syntax.
[[nodiscard]] Result<ControlCommand> parse_control(std::string_view line, std::size_t replicas);
[[nodiscard]] bool is_experiment(const ControlCommand& command);

}  // namespace loyal::faults
