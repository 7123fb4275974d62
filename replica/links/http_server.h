// HttpServer serves GET /metrics and GET /health on a separate port, over plain HTTP or TLS, using Boost.Beast. Because
// it runs on the event loop, it limits the request size (8 KiB of headers, 1 KiB of body), the number of connections,
// the time per request, and the rate of TLS handshakes.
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

struct HttpAdmission {
    // Returns the current access settings. It is called for every request, so an open connection cannot keep using
    // revoked credentials. If it is not set, the server uses plain HTTP without authentication.
    std::function<std::shared_ptr<const HttpAccess>()> access;
    std::function<void(const std::string& address, const std::string& why)> refused;
    // Runs `respond` in a turn of the caller at `address`. If it is not set, the server responds immediately.
    std::function<void(const std::string& address, std::function<void()> respond)> schedule = {};
};

class HttpServer {
 public:
    // `answer` receives the path of each GET request, without the query string, and returns the status and body.
    HttpServer(boost::asio::io_context& loop, std::function<HttpAnswer(const std::string& path)> answer,
               HttpAdmission admission = {});
    ~HttpServer();

    // Sets the maximum number of connections. A further connection evicts an idle one (base/connection_slots.h).
    void limit_connections(std::size_t count);
    [[nodiscard]] Result<void> listen(const std::string& address, std::uint16_t port, KeptPorts* kept = nullptr);
    void stop();
    [[nodiscard]] std::uint16_t port() const;

 private:
    struct State;
    class Connection;
    std::shared_ptr<State> state_;
};

}  // namespace loyal::replica
