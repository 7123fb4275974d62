// PartyBuffers bounds the memory of all client connections of one party, however many it opens. Runs on the event loop.
#pragma once

#include <cstddef>
#include <list>

namespace loyal::replica {

class Link;

inline constexpr const char* unread_responses_text =
    "this client or its organization has too many responses that it has not read yet; try again";

struct PartyBuffers {
    // Above the first limit, a connection that has unsent bytes is not read and gets no large response. Above the
    // second, no connection of the party gets a large response.
    static constexpr std::size_t unsent_bytes_share = std::size_t{24} << 20U, unsent_bytes_max = 2 * unsent_bytes_share;
    // Replies to writes and receipts cannot wait or be refused. Above this limit, a large one closes its connection.
    static constexpr std::size_t unsent_bytes_closing = std::size_t{64} << 20U;
    // Only `receivers_max` connections at a time may buffer more than `small_frame_bytes` of an incomplete frame.
    static constexpr std::size_t small_frame_bytes = std::size_t{16} << 10U, receivers_max = 12;
    // While the party has more connections than this, only a connection that is receiving a large frame begins a read
    // with a large buffer. A connection keeps its buffer until it has processed those bytes.
    static constexpr std::size_t large_readers_max = 16;

    std::size_t connections = 0;
    std::size_t unsent_bytes = 0;
    std::size_t receivers = 0;
    std::list<Link*> waiting_receivers;  // The connections that wait to become one of those, oldest first.
};

}  // namespace loyal::replica
