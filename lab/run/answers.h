// What replicas answer to the lab's questions, as values of a Record. Replicas may lie or be of another release: what
// does not parse is left out, never believed and never an error. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/evidence.h"
#include "consensus/verifier.h"
#include "lab/judge/record.h"

namespace loyal::lab {

// A `replicas[]` element of `status -w json`.
[[nodiscard]] Sample sample_of_status(std::uint16_t replica, double at_s, const std::string& json);
// The answer to `evidence`: what replica `by` holds, not yet checked.
struct HeldProof {
    consensus::Evidence evidence;
    std::string id;  // as the replica says
};
[[nodiscard]] std::vector<HeldProof> proofs_of_answer(const std::string& json);
// Checked with the cluster's public keys alone, and in words.
[[nodiscard]] EvidenceFound examine(const HeldProof& proof, std::uint16_t by, double at_s,
                                    const consensus::Membership& membership);
// The answer to `trace since=US` of one replica. Times in it are of CLOCK_MONOTONIC, which all processes of this
// machine share.
struct TraceEntry {
    bool sent = false;  // or received
    std::uint64_t at_us = 0;
    std::uint16_t self = 0, peer = 0;
    std::string kind;
    std::uint64_t view = 0, height = 0;
    std::string detail, says;
};
struct Trace {
    // What a client asked or was answered is seen at the replica's end only: it stands here as sent when it came or
    // left, and as received when an experiment let it pass.
    std::vector<TraceEntry> entries;
    std::vector<std::pair<std::uint64_t, std::uint64_t>> executed;  // us, height
    std::uint64_t last_us = 0;
    bool more = false;
};
// `parties`: clients' numbers by their ids, in hex; others are left out, and so are heartbeats and the like.
[[nodiscard]] Trace trace_of_answer(std::uint16_t replica, const std::string& json,
                                    const std::map<std::string, std::uint16_t>& parties);
// Sends and receipts of all replicas, joined into messages: equal link, kind, view, height and detail, in order.
[[nodiscard]] std::vector<Message> messages_of(std::vector<TraceEntry> entries, std::uint64_t start_ns);

}  // namespace loyal::lab
