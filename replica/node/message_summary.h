// MessageSummary is a short description of a protocol message, shown in the traces of experiments. Sender and receiver
// compute the same summary, in both the simulator and loyald. The functions have no side effects.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/messages.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct MessageSummary {
    const char* kind = "";
    std::uint64_t view = 0, height = 0;
    std::string detail = {};  // Readable details of the message, for example "prepare 12 4fd0a81c, commit 11 07ab33e0".
    // The value or operation result that the message carries, for display. May contain arbitrary bytes.
    std::string excerpt = {};
    bool is_value = false;  // False if `excerpt` names an operation or a status, such as "read" or "ok".

    // Returns `excerpt`, in quotes if it is a value.
    [[nodiscard]] std::string shown() const { return is_value && !excerpt.empty() ? '"' + excerpt + '"' : excerpt; }
};

[[nodiscard]] MessageSummary summarize(const consensus::PeerMessage& message);
[[nodiscard]] MessageSummary summarize(const consensus::Envelope& submitted);
[[nodiscard]] MessageSummary summarize(const wire::ClientMessage& message);
[[nodiscard]] MessageSummary summarize(const wire::ReplicaMessage& message);
// Returns what a trace shows for a client's probe and for its rejection (wire/probe.h), instead of a failed read.
[[nodiscard]] inline MessageSummary probe_summary() {
    return {"PROBE"};
}

[[nodiscard]] std::string short_id(const crypto::Digest& id);
// Returns the first 32 bytes of a value, without the trailing dots that test workloads use as padding.
[[nodiscard]] std::string short_value(ByteView value);

}  // namespace loyal::replica
