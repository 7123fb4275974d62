// A remote call as services see it, whether it came by gRPC or as JSON. Everything here is for the server's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/result.h"

namespace google::protobuf {
class Message;
}

namespace loyal::gateway {

using google::protobuf::Message;

inline constexpr std::size_t request_bytes_max = 2U << 20U;  // as etcd's

// gRPC's.
enum class Code : std::uint8_t {
    ok = 0,
    invalid_argument = 3,
    not_found = 5,
    permission_denied = 7,
    resource_exhausted = 8,
    failed_precondition = 9,
    out_of_range = 11,
    unimplemented = 12,
    unavailable = 14,
};
struct Ending {
    Code code = Code::ok;
    std::string message;
};
template <class T>
using Reply = tl::expected<T, Ending>;
[[nodiscard]] inline tl::unexpected<Ending> refuse(Code code, std::string message) {
    return tl::unexpected(Ending{code, std::move(message)});
}

// It may outlive its caller: what is sent then, or after its end, goes nowhere.
class Call {
 public:
    virtual ~Call() = default;
    virtual void send(const Message& answer) = 0;
    virtual void end(const Ending& ending) = 0;
    // Bytes that the caller has yet to take.
    [[nodiscard]] virtual std::size_t backlog() const = 0;

    std::uint64_t timeout_ms = 0;  // 0: the caller named none
    bool needs_leader = false;     // it would rather fail than wait for a quorum
    std::string url;               // at which it reached the gateway
    std::stop_source gone;
};

// Of one call. It is dropped when that is over, but never from within Call's methods.
class Handler {
 public:
    virtual ~Handler() = default;
    virtual void take(const Message& request) = 0;
    virtual void requests_ended() {}
    virtual void drained() {}  // the backlog is 0 again
    virtual void tick() {}     // of a stream, every second
};

struct Method {
    const Message* request = nullptr;  // its prototype
    bool streams = false;              // in both directions
    std::function<std::shared_ptr<Handler>(std::shared_ptr<Call>)> begin;
};

struct Page {
    unsigned status = 200;
    std::string body;
    std::string type = "application/json";
};

class Routes {
 public:
    virtual ~Routes() = default;
    // By the path of gRPC, or of a POST.
    [[nodiscard]] virtual Reply<const Method*> method(std::string_view path) const = 0;
    virtual void get(std::string_view path, std::function<void(const Page&)> done) = 0;
};

}  // namespace loyal::gateway
