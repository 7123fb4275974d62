// The server's side of WebSocket framing (RFC 6455), without I/O. Beast's implementation does not fit here, because it
// reads and writes the socket itself, outside the gateway's buffer budget.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/transport/call.h"

namespace loyal::gateway {

enum class Opcode : std::uint8_t { continuation = 0, text = 1, binary = 2, close = 8, ping = 9, pong = 10 };

// Returns the value of the Sec-WebSocket-Accept header for a client's Sec-WebSocket-Key.
[[nodiscard]] std::string websocket_accept(std::string_view key);
[[nodiscard]] std::string websocket_frame(Opcode opcode, std::string_view payload);

// Reassembles a client's messages from their frames.
class WebSocketReader {
 public:
    struct Received {
        Opcode opcode = Opcode::text;
        std::string payload;
    };

    explicit WebSocketReader(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}
    // Removes frames from the front of `in` until a message or a control frame is complete. Returns nullopt if that
    // needs more bytes. After an error, the connection must be closed.
    [[nodiscard]] Reply<std::optional<Received>> next(std::string_view& in);
    [[nodiscard]] std::size_t buffered_bytes() const { return message_ ? message_->payload.size() : 0; }

 private:
    std::size_t message_bytes_max_;
    std::optional<Received> message_;  // The fragments so far.
};

}  // namespace loyal::gateway
