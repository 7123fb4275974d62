// The floods of every message that a replica receives. A new alternative of consensus::PeerMessage or
// wire::ClientMessage does not compile until catalogue.cpp has its floods.
#pragma once

#include <string>

#include "tests/floods/sender.h"

namespace loyal::floods {

struct Frames {
    std::vector<Bytes> all;  // The encoded messages, which are sent in a cycle.
    // If not 0, the first message must get a response of at least this size that is not a refusal. This proves that it
    // requests data that exists.
    std::size_t response_bytes = 0;
    // If not 0, the messages are SUBMITs, and at most this many are unanswered at a time. Every eighth one skips a
    // replica, so that the backup replicas have to relay some of them.
    std::size_t window = 0;
    // If not empty, replica i gets the messages of `rivals[i]` instead.
    std::vector<std::vector<Bytes>> rivals = {};
};

struct Flood {
    std::string name;  // MESSAGE.VARIANT, where MESSAGE is the field's name in wire/loyal.proto.
    bool is_from_peer = false;
    std::function<Frames(const Sender&)> prepare;
};

[[nodiscard]] std::vector<Flood> all_floods();

}  // namespace loyal::floods
