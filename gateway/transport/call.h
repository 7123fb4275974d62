// The transport-independent interface between the gateway's services and a remote call, which may arrive as gRPC or as
// JSON over HTTP. Everything here runs on the server's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/result.h"
#include "gateway/transport/turns.h"

namespace google::protobuf {
class Message;
}

namespace loyal::gateway {

using google::protobuf::Message;

inline constexpr std::size_t request_bytes_max = 2U << 20U;  // Maximum size of a request, which is the same as in etcd.

inline constexpr std::chrono::milliseconds tick_interval(100);  // etcd's shortest interval for progress notifications.

// The gRPC status codes that the gateway uses.
enum class Code : std::uint8_t {
    ok = 0,
    unknown = 2,
    invalid_argument = 3,
    deadline_exceeded = 4,
    not_found = 5,
    permission_denied = 7,
    resource_exhausted = 8,
    failed_precondition = 9,
    out_of_range = 11,
    unimplemented = 12,
    internal = 13,
    unavailable = 14,
    data_loss = 15,
    unauthenticated = 16,
};
// The gRPC status code and error message with which a remote call ends.
struct Ending {
    Code code = Code::ok;
    std::string message;
};
template <class T>
using Reply = std::expected<T, Ending>;
[[nodiscard]] inline std::unexpected<Ending> refuse(Code code, std::string message) {
    return std::unexpected(Ending{code, std::move(message)});
}

// One field of a response in Protobuf's encoding, including its tag. Any number of responses can share it.
using EncodedField = std::shared_ptr<const std::string>;
[[nodiscard]] inline std::size_t size_of(std::span<const EncodedField> fields) {
    std::size_t sum = 0;
    for (const EncodedField& field : fields) {
        sum += field->size();
    }
    return sum;
}

// What the connection and the request show about the client.
struct Caller {
    std::string address{};           // The client's IP address.
    std::string certificate_name{};  // The common name in its verified certificate, if it has one.
    std::string token{};             // The token that it sent. Not verified.
    std::string account_refusal{};   // Why its account may not call the gateway, or empty if it may.

    // Takes the value of a `token` or `authorization` header.
    void set_token(std::string_view header) {
        constexpr std::size_t token_bytes_max = 256;  // Longer than any valid token.
        token = header.substr(header.starts_with("Bearer ") ? 7 : 0, token_bytes_max);
    }
};

// The server's side of one remote call. It may outlive the client's connection; messages sent after the client has
// gone, or after end(), are discarded.
class Call : public std::enable_shared_from_this<Call> {
 public:
    virtual ~Call() = default;
    virtual void send(const Message& answer) { send_with(answer, {}); }
    // Sends one message that consists of `answer` and the further `fields`.
    virtual void send_with(const Message& answer, std::span<const EncodedField> fields) = 0;
    // Sends `answer`, except that a plain HTTP request gets only `content`, as a binary body.
    virtual void send_file(const Message& answer, const std::string& /*content*/) { send(answer); }
    virtual void end(const Ending& ending) = 0;
    // Returns the number of response bytes that are buffered and not yet sent to the client. While the buffers of all
    // calls together are congested, even a small backlog is reported as more than limits::watch_backlog_bytes_max, so
    // that its handler pauses until drained(). A call whose backlog keeps growing is reset (buffers.h).
    [[nodiscard]] virtual std::size_t backlog() const = 0;

    // The client's timeout, or 0 if it set none. When it expires, the transport ends the call.
    std::uint64_t timeout_ms = 0;
    // True if the client set etcd's "require leader" option, so the call fails instead of waiting while there is no
    // quorum.
    bool needs_leader = false;
    LanePtr lane;                       // The lane of its connection.
    std::vector<Reservation> reserved;  // Released once the next response is encoded.
    Caller caller;
    std::shared_ptr<void> pinned;  // Keeps the backend that serves the call from being destroyed.

    std::string api_version;  // The `client-api-version` metadata, which etcd's Go client sends; otherwise empty.
    std::string url;          // The URL at which the client reached the gateway.
    std::stop_source gone;    // Signalled when the call is over for any reason, before its handler is destroyed.
};

// Handles the requests of one call. It is destroyed when the call is over, but never from within a method of Call.
class Handler {
 public:
    virtual ~Handler() = default;
    virtual void take(const Message& request) = 0;
    virtual void requests_ended() {}
    virtual void drained() {}  // Called when the call's backlog of unsent responses is empty again.
    virtual void tick() {}     // Called at every tick_interval, for streaming and blocking calls only.
};

struct Method {
    // An instance of the method's Protobuf request type, used as a prototype to create new requests.
    const Message* request = nullptr;
    bool streams = false;  // True for a bidirectional streaming method.
    std::function<std::shared_ptr<Handler>(std::shared_ptr<Call>)> begin;
    // A strict method rejects unknown fields. It accepts only a POST with the type application/json, which a browser
    // does not send to another origin without the server's consent, and so neither WebSocket nor gRPC.
    bool is_strict = false;
};
inline const Ending needs_json_post{
    Code::invalid_argument,
    "this route accepts only an HTTP/1.1 POST with the header `Content-Type: application/json`"};

struct Page {
    unsigned status = 200;
    std::string body;
    std::string type = "application/json";
};

// The transport's part of the gateway's metrics.
struct TransportReport {
    std::size_t buffered_bytes = 0;
    std::uint64_t evictions = 0;
    std::optional<std::int64_t> certificate_expiry_s;  // Absent without TLS.
    bool tls_reload_failed = false;
};

class Routes {
 public:
    virtual ~Routes() = default;
    // Looks up a method by its gRPC path or by the path of a JSON POST request.
    [[nodiscard]] virtual Reply<const Method*> method(std::string_view path) const = 0;
    // Serves a GET request. `target` is its path and query string.
    virtual void get(std::string_view target, std::function<void(const Page&)> done) = 0;
    // Returns false if the caller has yet to authenticate. A full server closes the connections of such callers.
    [[nodiscard]] virtual bool knows(const Caller&) { return true; }
    // Returns false if the routes serve only GET requests, so that a connection needs no buffer for a body.
    [[nodiscard]] virtual bool has_methods() const { return true; }
    // Called when the server begins to shut down. It must end the unary calls that could block for a long time.
    virtual void stop() {}

    std::function<TransportReport()> transport_report = [] { return TransportReport(); };  // Set by the server.
};

}  // namespace loyal::gateway
