#include "replica/links/http_server.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <set>
#include <utility>

#include "base/connection_slots.h"
#include "replica/links/descriptor_budget.h"
#include "replica/links/listener.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;

constexpr std::size_t connections_of_host_max = 16;  // Does not apply to loopback.
constexpr std::uint32_t header_bytes_max = 8U << 10U;
constexpr std::uint64_t body_bytes_max = 1024;
constexpr std::chrono::seconds request_timeout{10}, tls_handshake_timeout{5};
constexpr std::uint8_t tls_handshake_record = 22;  // The first byte that a TLS client sends.
// Each TLS handshake costs the event loop one signature.
constexpr std::chrono::milliseconds tls_handshake_spacing{40};
// An evicted connection does not give back its turn, so the wait for a turn needs a limit of its own.
constexpr auto tls_handshake_wait_max = tls_handshake_spacing * static_cast<int>(http_connections_max);

// Returns the bearer token in an Authorization header, or nullopt if there is none.
std::optional<std::string_view> bearer_of(std::string_view authorization) {
    constexpr std::string_view scheme = "Bearer ";
    if (!beast::iequals(authorization.substr(0, scheme.size()), scheme)) {
        return std::nullopt;
    }
    return authorization.substr(std::min(authorization.find_first_not_of(' ', scheme.size()), authorization.size()));
}

// Compares digests, which have a fixed length, so that the timing does not reveal the token's length either.
bool is_token(std::string_view shown, const crypto::Digest& token) {
    return CRYPTO_memcmp(HttpAccess::digest_of_token(shown).bytes.data(), token.bytes.data(), token.bytes.size()) == 0;
}

}  // namespace

struct HttpServer::State {
    State(asio::io_context& io, std::function<HttpAnswer(const std::string&)> on_get, HttpAdmission its_admission)
        : loop(io), answer(std::move(on_get)), admission(std::move(its_admission)) {}

    [[nodiscard]] std::shared_ptr<const HttpAccess> access() const {
        return admission.access ? admission.access() : without_login;
    }

    asio::io_context& loop;
    std::function<HttpAnswer(const std::string&)> answer;
    HttpAdmission admission;
    const std::shared_ptr<const HttpAccess> without_login = std::make_shared<const HttpAccess>();
    std::shared_ptr<Listener> listener;
    ConnectionSlots slots{http_connections_max, http_connections_max};
    std::multiset<asio::ip::address> connections;
    std::chrono::steady_clock::time_point next_handshake;
    bool stopped = false;
};

// One HTTP connection. The object stays alive as long as one of its asynchronous operations is pending.
class HttpServer::Connection : public std::enable_shared_from_this<Connection> {
 public:
    Connection(std::shared_ptr<State> server, tcp::socket socket, const asio::ip::address& from,
               std::unique_ptr<ConnectionSlots::Slot> slot)
        : server_(std::move(server)),
          slot_(std::move(slot)),
          counted_(server_->connections.insert(from)),
          stream_(std::move(socket)),
          turn_(server_->loop) {
        slot_->on_eviction([this] { stream_.close(); });
    }
    ~Connection() { server_->connections.erase(counted_); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    void start() {
        begun_with_ = server_->access();
        if (!begun_with_->tls) {
            return read();
        }
        turn_.expires_after(tls_handshake_timeout);
        turn_.async_wait([self = shared_from_this()](const beast::error_code& cancelled) {
            if (!cancelled) {
                self->stream_.close();
            }
        });
        // A TCP probe or an idle connection must not use up a turn.
        stream_.socket().async_receive(asio::buffer(&first_byte_, 1), tcp::socket::message_peek,
                                       [self = shared_from_this()](const beast::error_code& error, std::size_t) {
                                           self->turn_.cancel();
                                           if (!error) {
                                               self->await_turn();
                                           }
                                       });
    }

 private:
    void await_turn() {
        const auto now = std::chrono::steady_clock::now();
        if (first_byte_ != tls_handshake_record || server_->next_handshake > now + tls_handshake_wait_max) {
            return;
        }
        slot_->progressed();
        server_->next_handshake = std::max(server_->next_handshake, now);
        turn_.expires_at(server_->next_handshake);
        server_->next_handshake += tls_handshake_spacing;
        turn_.async_wait([self = shared_from_this()](const beast::error_code&) { self->shake_hands(); });
    }

    void shake_hands() {
        SSL* const session =
            server_->stopped || !stream_.socket().is_open() ? nullptr : SSL_new(begun_with_->tls->get());
        if (session == nullptr) {
            return;
        }
        tls_.emplace(stream_, session);
        stream_.expires_after(tls_handshake_timeout);
        tls_->async_handshake(asio::ssl::stream_base::server, [self =
                                                                   shared_from_this()](const beast::error_code& error) {
            if (!error) {
                self->read();
            } else if (const long verdict = SSL_get_verify_result(self->tls_->native_handle()); verdict != X509_V_OK) {
                self->report_refusal(std::string("certificate: ") + X509_verify_cert_error_string(verdict));
            }
        });
    }

    void read() {
        parser_.emplace();
        parser_->header_limit(header_bytes_max);
        parser_->body_limit(body_bytes_max);
        stream_.expires_after(request_timeout);
        auto then = [self = shared_from_this()](const beast::error_code& error, std::size_t) {
            if (!error && !self->server_->stopped) {
                self->schedule_response();
            } else if (error != http::error::end_of_stream && error != beast::error::timeout) {
                self->refuse(error);
            }
        };
        if (tls_) {
            http::async_read(*tls_, buffer_, *parser_, std::move(then));
        } else {
            http::async_read(stream_, buffer_, *parser_, std::move(then));
        }
    }

    // Returns the reason for refusing the caller, or null if the caller is allowed in.
    [[nodiscard]] const char* why_not_in(const HttpAccess& access) {
        if (!access.has_login() || (tls_ && SSL_get0_peer_certificate(tls_->native_handle()) != nullptr)) {
            return nullptr;
        }
        const auto shown = bearer_of(parser_->get()[http::field::authorization]);
        if (!shown) {
            return "no login";
        }
        return access.token && is_token(*shown, *access.token) ? nullptr : "wrong token";
    }

    void schedule_response() {
        if (!server_->admission.schedule) {
            return respond();
        }
        server_->admission.schedule(counted_->to_string(), [self = shared_from_this()] {
            if (!self->server_->stopped && self->stream_.socket().is_open()) {
                self->respond();
            }
        });
    }

    void respond() {
        if (server_->access() != begun_with_ && has_served_) {
            return;  // Close as if idle, so that the caller reconnects under the new settings.
        }
        has_served_ = true;
        const auto& request = parser_->get();
        const bool is_head = request.method() == http::verb::head;
        if (const char* why = why_not_in(*begun_with_)) {
            report_refusal(why);
            return write({401, "text/plain", "a valid bearer token or client certificate is required\n"},
                         request.version(), false, is_head);
        }
        slot_->progressed();
        HttpAnswer answer{405, "text/plain", "only GET and HEAD requests are supported\n"};
        if (request.method() == http::verb::get || is_head) {
            const std::string target(request.target());
            answer = server_->answer(target.substr(0, target.find('?')));
        }
        write(std::move(answer), request.version(), request.keep_alive(), is_head);
    }

    void report_refusal(const std::string& why) {
        if (server_->admission.refused && !server_->stopped) {
            server_->admission.refused(counted_->to_string(), why);
        }
    }

    void refuse(const beast::error_code& error) {
        const bool too_large = error == http::error::header_limit || error == http::error::body_limit ||
                               error == http::error::buffer_overflow;
        if (too_large) {
            write({413, "text/plain", "the request is too large\n"}, 11, false, false);
        } else if (error.category() == http::make_error_code(http::error::bad_version).category()) {
            write({400, "text/plain", "malformed HTTP request\n"}, 11, false, false);
        }
    }

    void write(HttpAnswer answer, unsigned version, bool keep_alive, bool head) {
        response_ = {};
        response_.result(answer.status);
        response_.version(version);
        response_.set(http::field::content_type, answer.content_type);
        response_.set(http::field::cache_control, "no-store");
        if (response_.result() == http::status::unauthorized) {
            response_.set(http::field::www_authenticate, "Bearer");
        }
        response_.keep_alive(keep_alive);
        const std::size_t size = answer.body.size();
        response_.body() = head ? std::string() : std::move(answer.body);
        response_.content_length(size);
        stream_.expires_after(request_timeout);
        auto then = [self = shared_from_this(), keep_alive](const beast::error_code& error, std::size_t) {
            if (!error && keep_alive && !self->server_->stopped) {
                self->read();
            } else {
                self->close();
            }
        };
        if (tls_) {
            http::async_write(*tls_, response_, std::move(then));
        } else {
            http::async_write(stream_, response_, std::move(then));
        }
    }

    void close() {
        if (tls_) {
            stream_.expires_after(std::chrono::seconds(1));
            tls_->async_shutdown([self = shared_from_this()](const beast::error_code&) {});
        } else {
            beast::error_code ignored;
            stream_.socket().shutdown(tcp::socket::shutdown_send, ignored);
        }
    }

    std::shared_ptr<State> server_;
    std::unique_ptr<ConnectionSlots::Slot> slot_;
    std::multiset<asio::ip::address>::iterator counted_;
    std::shared_ptr<const HttpAccess> begun_with_;
    bool has_served_ = false;
    std::uint8_t first_byte_ = 0;
    beast::tcp_stream stream_;
    asio::steady_timer turn_;
    std::optional<asio::ssl::stream<beast::tcp_stream&>> tls_;
    beast::flat_buffer buffer_{2 * header_bytes_max};
    std::optional<http::request_parser<http::string_body>> parser_;
    http::response<http::string_body> response_;
};

HttpServer::HttpServer(asio::io_context& loop, std::function<HttpAnswer(const std::string& path)> answer,
                       HttpAdmission admission)
    : state_(std::make_shared<State>(loop, std::move(answer), std::move(admission))) {}

HttpServer::~HttpServer() {
    stop();
}

void HttpServer::limit_connections(std::size_t count) {
    state_->slots.resize(count, count);
}

Result<void> HttpServer::listen(const std::string& address, std::uint16_t port, KeptPorts* kept) {
    const auto accepted = [weak = std::weak_ptr<State>(state_)](tcp::socket socket) {
        beast::error_code gone;
        asio::ip::address from = socket.remote_endpoint(gone).address();
        if (from.is_v6() && from.to_v6().is_v4_mapped()) {
            from = asio::ip::make_address_v4(asio::ip::v4_mapped, from.to_v6());
        }
        const auto state = weak.lock();
        if (!state || gone || (!from.is_loopback() && state->connections.count(from) >= connections_of_host_max)) {
            return;
        }
        if (auto slot = state->slots.take(from.to_string())) {
            socket.set_option(tcp::no_delay(true), gone);  // With TLS, the header and body are separate writes.
            std::make_shared<Connection>(state, std::move(socket), from, std::move(slot))->start();
        }
    };
    state_->listener = TRY(Listener::open(state_->loop, "HTTP", address, port, accepted, kept));
    state_->listener->start();
    return {};
}

void HttpServer::stop() {
    state_->stopped = true;
    if (state_->listener) {
        state_->listener->stop();
    }
}

std::uint16_t HttpServer::port() const {
    return state_->listener ? state_->listener->port() : std::uint16_t{0};
}

}  // namespace loyal::replica
