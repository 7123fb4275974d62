// One HTTP/2 connection that carries many concurrent gRPC calls. It implements only as much of the protocol (RFC 9113,
// RFC 7541) as a measurement needs, because the load shares its CPUs with the servers: response headers are not parsed,
// and a call counts as failed if only headers came back. No function blocks. A broken connection throws
// std::runtime_error.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace loyal::etcd_load {

struct CallResult {
    bool ok = false;
    std::size_t body_bytes = 0;  // The response size, including gRPC's five-byte message prefix.
    std::string message;         // empty unless the call asked for Response::keep
};

enum class Response : std::uint8_t { discard, keep };

class GrpcConnection {
 public:
    // `done` is called from receive(), with the number that call() was given.
    using Done = std::function<void(std::size_t caller, const CallResult& result)>;

    // Called from receive() with the size of each complete message of a stream.
    using OnMessage = std::function<void(std::size_t bytes)>;

    // Connects to `port` on 127.0.0.1.
    GrpcConnection(std::uint16_t port, Done done);
    ~GrpcConnection();
    GrpcConnection(const GrpcConnection&) = delete;
    GrpcConnection& operator=(const GrpcConnection&) = delete;

    [[nodiscard]] int socket() const { return link_; }
    // Queues a call for the next send(). `path` is "/package.Service/Method".
    void call(std::string_view path, const std::string& message, std::size_t caller,
              Response response = Response::discard);
    // Sends one message on a stream that stays open in both directions. receive() throws if the server closes it.
    void open_stream(std::string_view path, const std::string& message, OnMessage on_message);
    // Reads and processes the data that has arrived.
    void receive();
    // Writes as much as the socket accepts. Returns false if data remains; call it again when the socket is writable.
    [[nodiscard]] bool send();

 private:
    struct Call {
        std::size_t caller = 0;
        std::string body;  // what has not been sent yet
        std::int64_t window = 0;
        Response response = Response::discard;
        CallResult result;
        OnMessage on_message;          // set only for open_stream()
        std::string prefix;            // the received part of the five bytes before the current message
        std::size_t message_left = 0;  // bytes of the current message that have not arrived yet
    };
    struct Frame {
        std::uint8_t type = 0, flags = 0;
        std::uint32_t stream = 0;
        std::string_view content;
    };

    static void split_messages(Call& call, std::string_view content);
    void start(std::string_view path, const std::string& message, Call started);
    void add_headers(std::string_view path, std::uint32_t stream);
    void add_body(std::uint32_t stream, Call& call);
    void add_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream, std::string_view content);
    void on_frame(const Frame& frame);
    void on_settings(std::string_view content);
    void on_window(std::uint32_t stream, std::uint32_t more);

    const int link_;
    const Done done_;
    std::string in_, out_;
    std::size_t out_sent_ = 0;
    std::unordered_map<std::uint32_t, Call> calls_;
    std::deque<std::uint32_t> held_back_;  // Streams whose body is blocked by HTTP/2 flow control.
    std::uint32_t next_stream_ = 1;
    std::int64_t window_, stream_window_;
    std::size_t received_ = 0;  // bytes in DATA frames that no WINDOW_UPDATE has returned yet
    std::string known_path_;    // The first call's path, which the server keeps in its HPACK table.
};

}  // namespace loyal::etcd_load
