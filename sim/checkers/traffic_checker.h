// TrafficChecker: counts the bytes that correct replicas and clients send, and checks that they stay within a bound
// while no fault has been injected. It detects retries that fill the network with copies of data that is still on its
// way.
//
// A request must cross the network n times: once from the client to the primary, and once to each backup replica. The
// bound is 1.5 times that, plus the allowances below. It refers to the requests that clients have submitted, all of
// which are committed in the end, so that it also holds while a request is in flight. Reads, watches and
// responses are counted but not bounded, because clients decide how much they read.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "consensus/messages.h"
#include "sim/checkers/signing_ledger.h"
#include "wire/client_messages.h"

namespace loyal::sim {

struct TrafficNumbers {
    std::uint64_t committed = 0;    // Bytes of the distinct committed requests.
    std::uint64_t by_clients = 0;   // Bytes that clients sent.
    std::uint64_t to_replicas = 0;  // Bytes that correct replicas sent to their peers.
    std::uint64_t to_clients = 0;   // Bytes that correct replicas sent to clients.
};

class TrafficChecker {
 public:
    // The allowance for a message that carries no request.
    static constexpr std::uint64_t small_message_bytes = 256;
    // Small messages between each ordered pair of replicas: per second for heartbeats, probes and repeated votes, per
    // block for its header and votes, and per view change.
    static constexpr std::uint64_t messages_per_second = 10, messages_per_block = 3, messages_per_view = 32;
    // A request may also be sent to every backup replica and be relayed by it, as a sample of the primary's latency
    // (C2). The allowance covers that up to this size.
    static constexpr std::uint64_t sample_bytes = 1'024;

    // If `enforces` is false, the object only counts.
    TrafficChecker(std::size_t replicas, bool enforces) : n_(replicas), is_enforcing_(enforces) {}

    void stop_enforcing() { is_enforcing_ = false; }

    // These functions report a message of `bytes` from a correct process to one receiver.
    void sent(const consensus::PeerMessage& message, std::size_t bytes);
    void sent(const wire::ClientMessage& message, std::size_t bytes);
    void responded(std::size_t bytes);
    void committed(const consensus::Block& block);  // Call it once per block.
    void view_changed();

    [[nodiscard]] Finding check(std::uint64_t elapsed_ms);
    [[nodiscard]] const TrafficNumbers& numbers() const { return numbers_; }

 private:
    struct Session {
        std::uint64_t next_seq = 0;                      // The lowest sequence number that has not been submitted.
        std::map<std::uint64_t, std::uint64_t> pending;  // The size of each uncommitted envelope, by its first number.
    };

    std::uint64_t n_;
    bool is_enforcing_;
    std::map<std::pair<consensus::ClientId, consensus::SessionId>, Session> sessions_;
    std::uint64_t submitted_ = 0, pending_ = 0;
    std::uint64_t counted_ = 0;    // The bytes that count towards the bound.
    std::uint64_t allowance_ = 0;  // The allowances for requests, blocks and view changes so far.
    std::uint64_t padding_ = 0;    // The bytes of padded probes.
    TrafficNumbers numbers_;
};

}  // namespace loyal::sim
