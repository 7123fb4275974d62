// What is spoken on one connection, without I/O: bytes in, calls, bytes out.
#pragma once

#include "gateway/transport/call.h"

namespace loyal::gateway {

class Protocol {
 public:
    virtual ~Protocol() = default;
    virtual void receive(std::string_view bytes) = 0;
    // What to write now. To be asked after receive(), after a wake-up, and when the last was written.
    virtual void produce(std::string& out) = 0;
    // The connection ends when nothing is left to write.
    [[nodiscard]] virtual bool is_over() const = 0;
};

struct Line {
    Routes& routes;
    std::string url;
    std::function<void()> wake;  // produce() has something; it is not called from within this
};

// HTTP/2 begins so, and no request of HTTP/1 does.
inline constexpr std::string_view http2_mark = "PRI ";
[[nodiscard]] std::unique_ptr<Protocol> speak_grpc(Line line);
[[nodiscard]] std::unique_ptr<Protocol> speak_json(Line line);

}  // namespace loyal::gateway
