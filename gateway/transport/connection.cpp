#include "gateway/transport/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <spdlog/spdlog.h>

#include <boost/asio/write.hpp>

#include "base/bytes.h"
#include "base/refusal_log_limiter.h"

namespace loyal::gateway {

namespace {

using boost::system::error_code;

constexpr std::chrono::seconds handshake_time(10), linger_time(2);
constexpr std::chrono::milliseconds shutdown_linger_time(200);
// TCP keepalive probes detect a client whose machine has vanished while a call is blocked. etcd uses the same interval.
constexpr int keepalive_seconds = 30;
// Larger reads and writes are scheduled as bulk tasks: such a read can hold many requests, and such a write is likely
// to be followed by more.
constexpr std::size_t quick_read_bytes_max = 2U << 10U, quick_write_bytes_max = 32U << 10U;

RefusalLogLimiter& handshake_failures() {
    static RefusalLogLimiter limiter;
    return limiter;
}

// Returns an empty string unless the certificate's subject has exactly one common name.
std::string common_name_of(const X509* certificate) {
    const X509_NAME* const subject = X509_get_subject_name(certificate);
    const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0) {
        return "";
    }
    unsigned char* text = nullptr;
    const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
    std::string name = size > 0 ? string_of({text, static_cast<std::size_t>(size)}) : "";
    OPENSSL_free(text);
    return name;
}

}  // namespace

Connection::Connection(boost::asio::ip::tcp::socket socket, ServerState& server, Routes& routes, std::string url,
                       std::unique_ptr<ConnectionSlots::Slot> slot)
    : server_(server),
      socket_(std::move(socket)),
      timer_(socket_.get_executor()),
      protocol_timer_(socket_.get_executor()),
      line_{routes,         server.buffers,     server.turns.open(),
            std::move(url), [this] { wake(); }, [this] { close_within({}); }},
      slot_(std::move(slot)) {
    server_.connections.insert(this);
    slot_->on_eviction([this] { close(); });
    line_.requested = [this](const Caller& caller) {
        is_known_ = is_known_ || line_.routes.knows(caller);
        if (is_known_) {
            slot_->establish();
        }
    };
}

Connection::~Connection() {
    over_ = true;
    error_code ignored;
    socket_.close(ignored);
    protocol_.reset();
    server_.connections.erase(this);
}

void Connection::start(bool uses_tls, std::string account_refusal) {
    error_code ignored;
    socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
    socket_.set_option(boost::asio::socket_base::keep_alive(true), ignored);
    for (const int option : {TCP_KEEPIDLE, TCP_KEEPINTVL}) {
        ::setsockopt(socket_.native_handle(), IPPROTO_TCP, option, &keepalive_seconds, sizeof(keepalive_seconds));
    }
    line_.caller.address = socket_.remote_endpoint(ignored).address().to_string();
    line_.caller.account_refusal = std::move(account_refusal);
    if (!uses_tls) {
        return read();
    }
    close_within(handshake_time);
    // A connection that closes without sending anything is a TCP probe, and is not logged.
    socket_.async_receive(boost::asio::buffer(in_, 1), boost::asio::socket_base::message_peek,
                          [self = shared_from_this()](error_code error, std::size_t) {
                              if (error || self->over_) {
                                  return self->close();
                              }
                              self->slot_->progressed();
                              self->line_.lane->add_bulk([self] { self->shake_hands(); });
                          });
}

void Connection::shake_hands() {
    SSL* const session = over_ ? nullptr : SSL_new(server_.tls->get());
    if (session == nullptr) {
        return close();
    }
    server_.turns.end_slice();  // Asio computes the handshake after this turn.
    tls_.emplace(socket_, session)
        .async_handshake(boost::asio::ssl::stream_base::server,
                         [self = shared_from_this()](error_code error) { self->handshake_ended(error); });
}

void Connection::handshake_ended(error_code error) {
    timer_.cancel();
    const std::string& host = line_.caller.address;
    if (error && handshake_failures().is_new(host, error.message(), RefusalLogLimiter::Clock::now())) {
        spdlog::info("event=handshake_failed address={} why={:?}", host, error.message());
    }
    if (error || over_) {
        return;
    }
    handshake_failures().well(host);
    if (const X509* const certificate = SSL_get0_peer_certificate(tls_->native_handle())) {
        line_.caller.certificate_name = common_name_of(certificate);
        slot_->establish();
    }
    is_established_ = true;
    check_client();  // The authorities may have changed during the handshake.
    read();
}

void Connection::check_client() {
    if (is_established_ && !server_.tls->trusts_client(tls_->native_handle())) {
        close();
    }
}

void Connection::drain() {
    is_draining_ = true;
    if (!protocol_ || over_) {
        return close();
    }
    protocol_->drain();
    wake();
}

void Connection::read() {
    if (reads_ || !socket_.is_open()) {
        return;
    }
    if (protocol_ && !over_ && !(protocol_->wants_input() && line_.lane->wants_input())) {
        line_.lane->on_input_wanted = [self = shared_from_this()] { self->read(); };
        return;
    }
    reads_ = true;
    auto done = [self = shared_from_this()](error_code error, std::size_t size) {
        const auto take = [self, error, size] {
            self->reads_ = false;
            if (error) {
                return self->close();
            }
            self->received({self->in_.data(), size});
            self->read();
        };
        // An error is a bulk task too, because many clients can disconnect at once.
        self->line_.lane->add(take, error || size > quick_read_bytes_max);
    };
    tls_ ? tls_->async_read_some(boost::asio::buffer(in_), std::move(done))
         : socket_.async_read_some(boost::asio::buffer(in_), std::move(done));
}

void Connection::received(std::string_view bytes) {
    if (over_) {
        return;
    }
    if (!protocol_) {
        bytes = first_bytes_.append(bytes);
        if (bytes.size() < http2_mark.size()) {
            return;
        }
        slot_->progressed();  // Only once, so that a trickle of bytes does not protect the connection.
        protocol_ = bytes.starts_with(http2_mark) ? make_grpc_protocol(line_) : make_json_protocol(line_);
    }
    protocol_->receive(bytes);
    wake();
}

// Schedules the write after the lane's other tasks, so that several responses share one write.
void Connection::wake() {
    if (over_) {
        return;
    }
    set_protocol_timer();
    is_woken_ = true;
    if (!writes_) {
        schedule_write(false);
    }
}

void Connection::schedule_write(bool is_bulk) {
    writes_ = true;
    line_.lane->add([self = shared_from_this()] { self->write(); }, is_bulk);
}

void Connection::write() {
    if (over_) {
        return;
    }
    out_.clear();
    is_woken_ = false;
    protocol_->produce(out_);
    writes_ = !out_.empty();
    if (writes_) {
        auto done = [self = shared_from_this()](error_code error, std::size_t size) {
            error ? self->close() : self->schedule_write(size > quick_write_bytes_max);
        };
        tls_ ? boost::asio::async_write(*tls_, boost::asio::buffer(out_), std::move(done))
             : boost::asio::async_write(socket_, boost::asio::buffer(out_), std::move(done));
    } else if (protocol_->is_over()) {
        // Closing while the client is still sending would reset the connection and lose the last response.
        over_ = true;
        error_code ignored;
        socket_.shutdown(boost::asio::socket_base::shutdown_send, ignored);
        close_within(is_draining_ ? shutdown_linger_time : std::chrono::milliseconds(linger_time));
    } else if (is_woken_) {
        schedule_write(false);
    }
    read();
}

void Connection::set_protocol_timer() {
    const std::optional<Clock::time_point> next = protocol_->next_timer();
    if (!next || (protocol_timer_due_ && *protocol_timer_due_ <= *next)) {
        return;
    }
    protocol_timer_due_ = next;
    protocol_timer_.expires_at(*next);
    protocol_timer_.async_wait([self = shared_from_this()](error_code cancelled) {
        if (cancelled) {
            return;
        }
        self->line_.lane->add([self] {
            if (!self->over_) {
                self->protocol_->on_timer();
                self->protocol_timer_due_.reset();
                self->wake();
                self->read();
            }
        });
    });
}

void Connection::close_within(std::chrono::milliseconds time) {
    if (!socket_.is_open()) {
        return;
    }
    timer_.expires_after(time);
    timer_.async_wait([self = shared_from_this()](error_code cancelled) {
        if (!cancelled) {
            self->close();
        }
    });
}

void Connection::close() {
    over_ = true;
    error_code ignored;
    socket_.close(ignored);
    timer_.cancel();
    protocol_timer_.cancel();
    release_protocol();
    slot_.reset();
    if (Task owner = std::exchange(line_.lane->on_input_wanted, nullptr)) {
        line_.lane->add(std::move(owner));  // The caller may be iterating over the connections.
    }
}

void Connection::release_protocol() {
    if (protocol_ && protocol_->release_calls()) {
        return line_.lane->add_bulk([self = shared_from_this()] { self->release_protocol(); });
    }
    protocol_.reset();
}

}  // namespace loyal::gateway
