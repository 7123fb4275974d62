#include "gateway/transport/server.h"

#include <spdlog/spdlog.h>

#include <list>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>

#include "base/refusal_log_limiter.h"
#include "base/text/numbers.h"
#include "gateway/transport/connection.h"
#include "gateway/transport/local_accounts.h"
#include "net/tls.h"

namespace loyal::gateway {

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// At shutdown, unary calls have this long to finish.
constexpr std::chrono::seconds drain_time(3);
// Maximum number of connections that have not sent a request yet.
constexpr std::size_t pending_connections_max = 1024;

template <class T>
using Started = std::expected<T, NoServer>;

std::unexpected<NoServer> no_server(FatalCode code, std::string message) {
    return std::unexpected(NoServer{code, std::move(message)});
}

Started<tcp::endpoint> endpoint_of(const std::string& option, const std::string& text) {
    const std::size_t colon = text.rfind(':');
    std::string host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    }
    error_code error;
    const asio::ip::address address = asio::ip::make_address(host == "localhost" ? "127.0.0.1" : host, error);
    const auto port = parse_number<std::uint16_t>(text.substr(colon + 1));
    if (error || !port) {
        return no_server(
            FatalCode::config,
            option + ": \"" + text + "\" is not an IP address with a port, such as 127.0.0.1:2379 or [::1]:2379");
    }
    return tcp::endpoint(address, *port);
}

// gRPC clients offer only h2. A client that offers both protocols wants JSON, so prefer HTTP/1.1.
int choose_protocol(SSL*, const unsigned char** chosen, unsigned char* size, const unsigned char* offered,
                    unsigned offered_size, void*) {
    static constexpr unsigned char ours[] = "\x08http/1.1\x02h2";
    const int found =
        SSL_select_next_proto(const_cast<unsigned char**>(chosen), size, ours, sizeof(ours) - 1, offered, offered_size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

}  // namespace

struct ListeningPort {
    ListeningPort(asio::io_context& io, Routes& served, bool with_tls, std::size_t connections_max)
        : routes(served), uses_tls(with_tls), acceptor(io), slots(connections_max, pending_connections_max) {}

    // Returns the port's URL. `option` is the command-line option that gave the address.
    [[nodiscard]] Started<std::string> open(const tcp::endpoint& at, std::string_view option,
                                            std::string_view address) {
        error_code error;
        if (acceptor.open(at.protocol(), error) || acceptor.set_option(tcp::acceptor::reuse_address(true), error) ||
            acceptor.bind(at, error) || acceptor.listen(tcp::acceptor::max_listen_connections, error)) {
            return no_server(FatalCode::port_in_use,
                             fmt::format("cannot listen on {}: {}; choose another address with {}", address,
                                         error.message(), option));
        }
        return url_of(acceptor.local_endpoint());
    }

    [[nodiscard]] std::string url_of(const tcp::endpoint& at) const {
        const std::string host = at.address().to_string();
        return fmt::format("{}://{}:{}", uses_tls ? "https" : "http", at.address().is_v6() ? "[" + host + "]" : host,
                           at.port());
    }

    // Returns null if the connection must be closed.
    [[nodiscard]] std::unique_ptr<ConnectionSlots::Slot> slot_for(const tcp::socket& socket) {
        error_code gone;
        const asio::ip::address from = socket.remote_endpoint(gone).address();
        auto slot = gone ? nullptr : slots.take(from.to_string());
        if (slot || gone || !full_warning.is_due()) {
            return slot;
        }
        if (routes.has_methods()) {
            spdlog::warn(R"(event=connections_refused why="the limit on open files allows only {} connections; {}")",
                         slots.total_max(), "raise it with `ulimit -n` or LimitNOFILE=");
        } else {
            spdlog::warn(R"(event=connections_refused why="a metrics port allows only {} connections; {}")",
                         slots.total_max(), "restrict it to probes and scrapers");
        }
        return nullptr;
    }

    Routes& routes;
    const bool uses_tls;
    tcp::acceptor acceptor;
    ConnectionSlots slots;
    std::optional<LocalAccounts> accounts;  // Absent if the port serves every account.
    OncePerMinute full_warning;
    bool accepts = false;
};

struct Server::Loop {
    Loop(Routes& all, Turns& turns, BufferBudget& buffers) : state{all, turns, buffers} {}

    void accept(ListeningPort& port) {
        port.accepts = true;
        port.acceptor.async_accept([this, &port](error_code error, tcp::socket socket) {
            if (!port.acceptor.is_open()) {
                return;
            }
            if (error) {  // Usually out of file descriptors. every_second() retries.
                port.accepts = false;
                if (accept_warning.is_due()) {
                    spdlog::warn(R"(event=accept_failed why="{}")", error.message());
                }
                return;
            }
            auto slot = port.slot_for(socket);
            if (!slot) {
                return accept(port);
            }
            std::string url = port.url_of(socket.local_endpoint(error));
            reload_tls();  // As in etcd, a new connection always sees the current files.
            std::string refusal = port.accounts ? port.accounts->refusal_of(socket) : "";
            std::make_shared<Connection>(std::move(socket), state, port.routes, std::move(url), std::move(slot))
                ->start(port.uses_tls, std::move(refusal));
            accept(port);
        });
    }

    void every_second() {
        for (ListeningPort& port : ports) {
            if (!port.accepts) {
                accept(port);
            }
        }
        reload_tls();
        state.buffers.evict_excess();
        warn_of_evictions();
    }

    void keep_ticking(const std::function<void()>& tick, std::uint64_t count) {
        if (count % (std::chrono::seconds(1) / tick_interval) == 0) {
            every_second();
        }
        tick();
        timer.expires_after(tick_interval);
        timer.async_wait([this, &tick, count](error_code) { keep_ticking(tick, count + 1); });
    }

    void use_tls(std::shared_ptr<const net::TlsContext> context) {
        SSL_CTX_set_alpn_select_cb(context->get(), choose_protocol, nullptr);
        state.tls = std::move(context);
    }

    void reload_tls() {
        if (auto context = tls_reloader.poll(state.tls.get())) {
            use_tls(std::move(context));
            for (Connection* connection : state.connections) {
                connection->check_client();
            }
        }
    }

    void warn_of_evictions() {
        const std::uint64_t now = state.buffers.evictions();
        if (const std::uint64_t before = std::exchange(logged_evictions, now); before != now) {
            spdlog::warn(R"(event=slow_clients calls={} why="the buffers of all clients exceeded {} MiB")",
                         now - before, buffered_bytes_max >> 20U);
        }
    }

    void shut_down() {
        error_code ignored;
        for (ListeningPort& port : ports) {
            port.acceptor.close(ignored);
        }
        for (Connection* connection : state.connections) {
            connection->drain();
        }
        state.routes.stop();
        for (const auto end = Clock::now() + drain_time; !state.connections.empty() && Clock::now() < end;) {
            io.run_one_until(end);
        }
        for (Connection* connection : state.connections) {
            connection->close();
        }
    }

    ServerState state;
    net::TlsReloader tls_reloader;
    std::uint64_t logged_evictions = 0;
    asio::io_context io{1};
    std::list<ListeningPort> ports;
    asio::steady_timer timer{io};
    asio::signal_set signals{io, SIGTERM, SIGINT};
    OncePerMinute accept_warning;
};

Server::Server(Routes& routes, Turns& turns, BufferBudget& buffers)
    : loop_(std::make_unique<Loop>(routes, turns, buffers)) {
    turns.start([&io = loop_->io, &turns] { asio::post(io, [&turns] { turns.run(); }); });
    routes.transport_report = [&loop = *loop_] {
        const ServerState& state = loop.state;
        return TransportReport{state.buffers.used(), state.buffers.evictions(),
                               state.tls ? std::optional(state.tls->expiry()) : std::nullopt,
                               loop.tls_reloader.has_failed()};
    };
}

Server::~Server() {
    loop_->state.turns.stop();  // Its tasks own connections.
}

std::expected<std::string, NoServer> Server::listen(const ServerOptions& options) {
    const tcp::endpoint at = TRY(endpoint_of("--listen", options.listen));
    const bool authenticates = options.has_users || !options.client_authority.empty();
    if (!at.address().is_loopback() && (options.certificate.empty() || !authenticates)) {
        const char* const why =
            options.has_users
                ? "passwords and tokens would cross the network unencrypted; turn on TLS with --cert-file and "
                  "--key-file"
                : "anyone who can reach the gateway can act with its key; listen on loopback next to the application, "
                  "or use --cert-file and --key-file with either --trusted-ca-file or --users-file";
        return no_server(FatalCode::config,
                         fmt::format("--listen {} is not a loopback address, and {}", options.listen, why));
    }
    if (!options.certificate.empty()) {
        auto tls = net::TlsContext::load(options.certificate, options.key, options.client_authority,
                                         net::TlsContext::ClientCertificate::required);
        if (!tls) {
            return no_server(FatalCode::key, tls.error().message);
        }
        loop_->use_tls(std::move(*tls));
    }
    ListeningPort& port =
        loop_->ports.emplace_back(loop_->io, loop_->state.routes, loop_->state.tls != nullptr, options.connections_max);
    std::string url = TRY(port.open(at, "--listen", options.listen));
    if (options.accounts.empty() ? authenticates : options.accounts == std::vector<std::string>{"all"}) {
        return url;
    }
    Result<LocalAccounts> accounts = LocalAccounts::open(options.accounts, port.acceptor.local_endpoint());
    if (!accounts) {
        return no_server(accounts.error().code == Errc::system ? FatalCode::system : FatalCode::config,
                         accounts.error().message);
    }
    port.accounts = std::move(*accounts);
    return url;
}

std::expected<std::string, NoServer> Server::listen_for_metrics(const std::string& url, Routes& routes) {
    const std::string option = "--listen-metrics-urls";
    const bool uses_tls = url.starts_with("https://");
    if (!uses_tls && !url.starts_with("http://")) {
        return no_server(
            FatalCode::config,
            fmt::format("{}: {:?} is not an http or https URL, such as http://127.0.0.1:2381", option, url));
    }
    if (uses_tls && !loop_->state.tls) {
        return no_server(FatalCode::config, fmt::format("{}: {} needs --cert-file and --key-file", option, url));
    }
    const tcp::endpoint at = TRY(endpoint_of(option, url.substr(url.find("//") + 2)));
    return loop_->ports.emplace_back(loop_->io, routes, uses_tls, metrics_connections_max).open(at, option, url);
}

void Server::run(const std::function<void()>& tick, const std::function<bool()>& lingers) {
    loop_->signals.async_wait([this](error_code, int) { loop_->io.stop(); });
    loop_->keep_ticking(tick, 0);
    loop_->io.run();
    loop_->io.restart();
    loop_->shut_down();
    loop_->io.poll();  // Releases the handlers of the closed connections.
    while (lingers && lingers()) {
        loop_->io.run_one_for(std::chrono::milliseconds(10));
    }
}

void Server::limit_connections(std::size_t count) {
    loop_->ports.front().slots.resize(count, pending_connections_max);
}

void Server::post_after(std::chrono::milliseconds delay, std::function<void()> task) {
    const auto timer = std::make_shared<asio::steady_timer>(loop_->io, delay);
    timer->async_wait([timer, task = std::move(task)](error_code) { task(); });
}

}  // namespace loyal::gateway
