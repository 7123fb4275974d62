// HttpServer: GET /metrics and GET /health for operators, on a port of its own (Boost.Beast), plain or by TLS. Requests
// are bounded (8 KiB of header, no body), connections limited in number and time, and handshakes of TLS in their rate:
// it runs on the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "replica/links/http_access.h"
#include "replica/links/kept_ports.h"

namespace boost::asio {
class io_context;
}

namespace loyal::replica {

struct HttpAnswer {
    unsigned status = 200;
    std::string content_type;
    std::string body;
};

struct HttpDoor {
    // A connection that is open gets no further with a login that was taken back.
    std::function<std::shared_ptr<const HttpAccess>()> access;  // null: plain, for anybody
    std::function<void(const std::string& address, const std::string& why)> refused;
};

class HttpServer {
 public:
    // `answer` gets the path of a GET, without its query, and decides on the status.
    HttpServer(boost::asio::io_context& loop, std::function<HttpAnswer(const std::string& path)> answer,
               HttpDoor door = {});
    ~HttpServer();

    [[nodiscard]] Result<void> listen(const std::string& address, std::uint16_t port, KeptPorts* kept = nullptr);
    void stop();
    [[nodiscard]] std::uint16_t port() const;

 private:
    struct State;
    class Connection;
    std::shared_ptr<State> state_;
};

}  // namespace loyal::replica
