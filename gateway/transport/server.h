// Server: one port, plain or TLS, and one thread. Each connection speaks what its first bytes say.
#pragma once

#include "base/fatal.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

struct ServerOptions {
    std::string listen = "127.0.0.1:2379";
    std::string advertise;                           // empty: the address that a client has reached
    std::string certificate, key, client_authority;  // files in PEM; all or none
};
struct NoServer {
    FatalCode code;
    std::string message;
};

class Server {
 public:
    explicit Server(Routes& routes);  // which outlive it
    ~Server();

    // Gives its URL. Beyond loopback only with TLS.
    [[nodiscard]] tl::expected<std::string, NoServer> listen(const ServerOptions& options);
    // Until SIGTERM or SIGINT. `tick` is called at once, and every second.
    void run(const std::function<void()>& tick);
    // From any thread.
    void post(std::function<void()> task);

 private:
    struct Loop;
    std::unique_ptr<Loop> loop_;
};

}  // namespace loyal::gateway
