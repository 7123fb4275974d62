// MessageTrace records a replica's most recent messages and block executions, so that `loyal lab` can show them in a
// browser. The lab fetches them with the admin command `trace since=US`. A message counts as sent even if an injected
// network fault then drops it, and as received only if it was decoded and verified. The trace is a ring buffer of
// limits::message_trace_max entries. Single-threaded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "replica/node/execution_summary.h"
#include "replica/node/message_summary.h"

namespace loyal::replica {

class MessageTrace {
 public:
    // Delay that an injected fault added to a message, in microseconds, or nullopt if it dropped the message.
    using Delay = std::optional<std::uint64_t>;

    explicit MessageTrace(consensus::ReplicaIndex self, std::size_t entries_max = limits::message_trace_max)
        : self_(self), entries_max_(entries_max) {}

    // Records a message sent to a peer. Here and in the other methods, `now_us` is CLOCK_MONOTONIC, so that the traces
    // of different processes on one machine are comparable.
    void sent(consensus::ReplicaIndex to, const consensus::PeerMessage& message, std::uint64_t now_us) {
        add({now_us, Way::sent, summarize(message), to});
    }
    void received(consensus::ReplicaIndex from, const consensus::PeerMessage& message, std::uint64_t now_us) {
        add({now_us, Way::received, summarize(message), from});
    }
    void requested(const consensus::ClientId& by, MessageSummary summary, std::uint64_t now_us, Delay delay) {
        add({now_us, Way::requested, std::move(summary), {}, by, delay});
    }
    void answered(const consensus::ClientId& to, MessageSummary summary, std::uint64_t now_us, Delay delay) {
        add({now_us, Way::answered, std::move(summary), {}, to, delay});
    }
    void executed(ExecutionSummary execution, std::uint64_t now_us) {
        height_ = execution.height;
        add({now_us, Way::executed, {}, {}, {}, {}, std::move(execution)});
    }
    // Records the height of the replica's state, without a block, if the trace's last entry gave another one. That
    // happens when the replica has loaded a state, from its disk or from its peers.
    void reached(consensus::Height height, std::uint64_t now_us) {
        if (height_ != height.value) {
            executed({height.value}, now_us);
        }
    }

    // Returns the entries since `since_us` as JSON, oldest first, in at most `bytes_max` bytes. "more" is true if newer
    // entries did not fit:
    //   {"replica": 0, "more": false,
    //    "messages": [{"us", "dir": "sent"|"received", "peer", "kind", "view", "height", "detail", "says"}, ...],
    //    "clients":  [{"us", "dir": "asked"|"answered", "client", "delay_us", "kind", ... as above}, ...],
    //    "executed": [{"us", "height", and the texts of ExecutionSummary}, ...]}
    [[nodiscard]] std::string json(std::uint64_t since_us,
                                   std::size_t bytes_max = limits::control_text_bytes_max) const;

 private:
    enum class Way : std::uint8_t { sent, received, requested, answered, executed };
    struct Entry {
        std::uint64_t at_us = 0;
        Way way = Way::sent;
        MessageSummary summary;
        consensus::ReplicaIndex peer = {};
        consensus::ClientId client = {};
        Delay delay = {};
        ExecutionSummary execution = {};
    };
    void add(Entry entry);
    [[nodiscard]] static std::string text_of(const Entry& entry);

    consensus::ReplicaIndex self_;
    std::size_t entries_max_;
    std::vector<Entry> ring_;
    std::size_t next_ = 0;                 // Index of the oldest entry once the ring buffer is full.
    std::optional<std::uint64_t> height_;  // The height in the last entry of Way::executed.
};

}  // namespace loyal::replica
