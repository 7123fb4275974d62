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

// The status in a close frame (RFC 6455, section 7.4.1). A client may send other values too.
enum class CloseStatus : std::uint16_t {
    normal = 1000,
    going_away = 1001,
    protocol_error = 1002,
    invalid_payload = 1007,
    policy_violation = 1008,
    too_big = 1009,
    internal_error = 1011,
};
struct WebSocketError {
    CloseStatus status = CloseStatus::protocol_error;
    Ending ending;
};
template <class T>
using FrameResult = std::expected<T, WebSocketError>;

// Returns the status for a call that has ended with `code`.
[[nodiscard]] CloseStatus close_status_of(Code code);
[[nodiscard]] std::string websocket_close_frame(CloseStatus status);

// Returns the value of the Sec-WebSocket-Accept header for a client's Sec-WebSocket-Key.
[[nodiscard]] std::string websocket_accept(std::string_view key);
[[nodiscard]] std::string websocket_frame(Opcode opcode, std::string_view payload);

// Reassembles a client's messages from their frames.
class WebSocketReader {
 public:
    struct Received {
        Opcode opcode = Opcode::text;
        std::string payload;
        CloseStatus status = CloseStatus::normal;  // Set by a close frame that has a status.
    };

    explicit WebSocketReader(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}
    // Removes frames from the front of `in` until a message or a control frame is complete. Returns nullopt if that
    // needs more bytes. After an error, the connection must be closed.
    [[nodiscard]] FrameResult<std::optional<Received>> next(std::string_view& in);
    [[nodiscard]] std::size_t buffered_bytes() const { return message_ ? message_->payload.size() : 0; }

 private:
    std::size_t message_bytes_max_;
    std::optional<Received> message_;  // The fragments so far.
};

}  // namespace loyal::gateway
