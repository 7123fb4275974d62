// Protocol is the wire protocol of one connection (gRPC or JSON), without I/O. It turns received bytes into calls, and
// their responses into bytes to send.
#pragma once

#include <chrono>

#include "gateway/transport/buffers.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

using Clock = std::chrono::steady_clock;

class Protocol {
 public:
    virtual ~Protocol() = default;
    virtual void receive(std::string_view bytes) = 0;
    // Appends the bytes that are ready to send to `out`. Call it after receive(), when the protocol signals new output
    // through its wake callback, and whenever the previous socket write has completed.
    virtual void produce(std::string& out) = 0;
    // Returns true if the connection should be closed once all remaining output is written.
    [[nodiscard]] virtual bool is_over() const = 0;
    // Returns false while the connection should not read. That can change after produce() and on_timer().
    [[nodiscard]] virtual bool wants_input() const { return true; }
    // Returns the time at which to call on_timer(), or nullopt if nothing is scheduled. The protocol calls its wake
    // callback whenever that time becomes earlier.
    [[nodiscard]] virtual std::optional<Clock::time_point> next_timer() const = 0;
    virtual void on_timer() = 0;
    // Begins a graceful shutdown: ends the streaming calls, lets the unary calls finish, and accepts no new calls.
    virtual void drain() = 0;
    // Releases some calls of a closed connection, and returns true if more remain. Only the destructor may follow.
    [[nodiscard]] virtual bool release_calls() { return false; }
};

// The interface that a network connection gives to its wire protocol (gRPC or JSON).
struct Line {
    Routes& routes;
    BufferBudget& buffers;
    LanePtr lane;
    std::string url;  // The URL of the gateway's end of the socket.
    // Callback through which the protocol signals that produce() has work. The connection calls that later, never
    // from inside this callback.
    std::function<void()> wake;
    // Callback that makes the connection close soon, even if the client has stopped reading.
    std::function<void()> abort;
    std::function<Clock::time_point()> now = Clock::now;
    // Callback that reports a complete request, or for gRPC the valid headers of a call.
    std::function<void(const Caller&)> requested = [](const Caller&) {};
    Caller caller{};  // Has no token.
};

// The first bytes of the HTTP/2 connection preface. No HTTP/1 request starts with them.
inline constexpr std::string_view http2_mark = "PRI ";
[[nodiscard]] std::unique_ptr<Protocol> make_grpc_protocol(Line line);
[[nodiscard]] std::unique_ptr<Protocol> make_json_protocol(Line line);

// ---- Definitions that both protocols use

// produce() stops at about this size. These bytes leave the buffer budget, so each connection may hold only a few.
inline constexpr std::size_t write_bytes_target = 64U << 10U;
inline constexpr std::uint32_t header_bytes_max = 64U << 10U;
// The request limit for a caller that Routes::knows() rejects. It has space for the longest name and password.
inline constexpr std::size_t anonymous_request_bytes_max = 8U << 10U;

// Parses a grpc-timeout header such as "4999m". The result is at least 1.
[[nodiscard]] Reply<std::uint64_t> timeout_ms_of(std::string_view header);
// Returns the error with which etcd's gRPC server refuses a request of `bytes` bytes.
[[nodiscard]] Ending request_too_large(std::uint64_t bytes, std::size_t bytes_max, bool after_decompression = false);
inline const Ending deadline_exceeded{Code::deadline_exceeded, "context deadline exceeded"};
inline const Ending server_stopped{Code::unavailable, "etcdserver: server stopped"};

}  // namespace loyal::gateway
