// Server is the gateway's single-threaded network server. It listens with or without TLS, and detects from
// the first bytes of each connection whether the client uses gRPC or JSON.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "base/fatal.h"
#include "gateway/transport/buffers.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

struct ServerOptions {
    std::string listen = "127.0.0.1:2379";
    std::size_t connections_max = 1024;  // Includes the connections that have not sent a request yet.
    // Paths of the PEM files for TLS: the server's certificate, its private key, and the CA that signs client
    // certificates. The first two go together. Without the third, clients need no certificate. The server reloads the
    // files when they change.
    std::string certificate, key, client_authority;
    bool has_users = false;  // True if the routes authenticate their callers.
    // The accounts that may call besides the server's own and root, or only "all". If it is empty, a server with users
    // or client certificates does not check accounts.
    std::vector<std::string> accounts;
};
// Each metrics port has its own limit, so that clients and probes cannot lock each other out.
inline constexpr std::size_t metrics_connections_max = 32;

struct NoServer {
    FatalCode code;
    std::string message;
};

class Server {
 public:
    // The arguments must outlive the server, which starts and stops `turns`.
    Server(Routes& routes, Turns& turns, BufferBudget& buffers);
    ~Server();

    // Starts listening and returns the server's URL. A non-loopback address requires TLS, and either client
    // certificates or users.
    [[nodiscard]] std::expected<std::string, NoServer> listen(const ServerOptions& options);
    // Also serves `routes` at `url`, which may have any address, and returns that URL with the chosen port. Call it
    // after listen(), whose TLS settings apply to an https URL. `routes` must outlive the server.
    [[nodiscard]] std::expected<std::string, NoServer> listen_for_metrics(const std::string& url, Routes& routes);
    // Serves requests until SIGTERM or SIGINT, and then gives unary calls a few seconds to finish. Calls `tick`
    // immediately and then at every tick_interval. After closing the connections, it keeps running posted tasks for as
    // long as `lingers` returns true.
    void run(const std::function<void()>& tick, const std::function<bool()>& lingers = {});
    void limit_connections(std::size_t count);  // Changes ServerOptions::connections_max for later connections.
    // Runs `task` after `delay`, unless the server stops first. Callable only from the server's thread.
    void post_after(std::chrono::milliseconds delay, std::function<void()> task);

 private:
    struct Loop;
    std::unique_ptr<Loop> loop_;
};

}  // namespace loyal::gateway
