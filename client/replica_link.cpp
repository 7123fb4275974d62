#include "client/replica_link.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/write.hpp>
#include <memory>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "net/vanished.h"
#include "wire/secure_channel.h"

namespace loyal::client {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr std::size_t read_bytes = 64U << 10U;
constexpr std::uint64_t backoff_first_ms = 20;
// A connection that breaks within this time plus two round trips after it was established counts as another consecutive
// failure.
constexpr auto stable_after = std::chrono::milliseconds(100);

// A host that vanishes is detected after this time (net/vanished.h), even if the limit for silence is longer.
constexpr auto host_silence_max = std::chrono::seconds(20);

// Returns the time after which the response to a handshake frame is overdue.
std::chrono::microseconds overdue_after(std::chrono::microseconds round_trip) {
    return round_trip * 5 / 4 + std::chrono::milliseconds(5);
}

void enable_keepalive(tcp::socket& socket) {
    constexpr int idle_s = 10, interval_s = 2, probes = 5;
    error_code ignored;
    socket.set_option(asio::socket_base::keep_alive(true), ignored);
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

}  // namespace

// One connection, from the attempt until it closes. Handlers of a finished attempt see that it is not current.
struct ReplicaLink::Attempt {
    Attempt(asio::io_context& io, wire::SecureChannel secure)
        : socket(io), channel(std::move(secure)), buffer(std::make_unique_for_overwrite<std::uint8_t[]>(read_bytes)) {}

    tcp::socket socket;
    wire::SecureChannel channel;
    std::unique_ptr<std::uint8_t[]> buffer;  // Has read_bytes. Not zeroed, so most of its pages stay untouched.
    Bytes queued;                            // Bytes to write next.
    Bytes writing;                           // Bytes being written; empty if no write is in progress.
    std::chrono::steady_clock::time_point begun = std::chrono::steady_clock::now();
    std::optional<std::chrono::steady_clock::time_point> hello_sent;
};

ReplicaLink::ReplicaLink(asio::io_context& io, ReplicaLinkOptions options, LinkObserver& observer)
    : io_(io),
      options_(std::move(options)),
      observer_(observer),
      timer_(io),
      dialer_(io),
      jitter_(static_cast<std::minstd_rand::result_type>(options_.jitter_seed % 0x7FFFFFFFU)) {}

ReplicaLink::~ReplicaLink() {
    guard_.revoke();
    if (attempt_) {  // Its pending read shares ownership, and would keep the socket open.
        error_code ignored;
        attempt_->socket.close(ignored);
    }
}

void ReplicaLink::start() {
    begin_attempt();
}

void ReplicaLink::drop(const std::string& why) {
    if (up_) {
        up_since_ = std::chrono::steady_clock::now();  // Makes this count as a consecutive failure.
        lose(AttemptPtr(attempt_), address() + ": " + why, false);
    }
}

void ReplicaLink::hurry() {
    if (pausing_) {
        timer_.cancel();
        begin_attempt();
    }
}

void ReplicaLink::begin_attempt() {
    pausing_ = false;
    attempt_ = std::make_shared<Attempt>(
        io_, wire::SecureChannel::initiator(options_.link, {crypto::LinkRole::replica, options_.key}));
    give_up_after(std::chrono::milliseconds(options_.connect_timeout_ms));
    dialer_.dial(options_.address.host, options_.address.port, failed_attempts_,
                 [this, attempt = attempt_](Result<tcp::socket> socket) { dialed(attempt, std::move(socket)); });
}

// `time` counts from the start of the current attempt.
void ReplicaLink::give_up_after(std::chrono::microseconds time) {
    timer_.expires_at(attempt_->begun + time);
    timer_.async_wait(guard_([this, attempt = attempt_](const error_code& error) {
        if (!error && is_current(attempt) && !up_) {
            lose(attempt,
                 dialer_.awaits_lookup() ? net::silent_lookup_text(options_.address.host)
                                         : "no response from " + address() + " within " +
                                               std::to_string(options_.connect_timeout_ms) + " ms",
                 false);
            observer_.link_idle();
        }
    }));
}

bool ReplicaLink::awaits_first_contact() const {
    return !has_lost_ && attempt_ && !attempt_->hello_sent &&
           std::chrono::steady_clock::now() < attempt_->begun + overdue_after(net::round_trip_allowed_max);
}

bool ReplicaLink::is_about_to_open() const {
    return !has_lost_ && !up_ && attempt_ && attempt_->hello_sent &&
           std::chrono::steady_clock::now() < *attempt_->hello_sent + overdue_after(round_trip_);
}

void ReplicaLink::dialed(const AttemptPtr& attempt, Result<tcp::socket> socket) {
    if (socket) {
        attempt->socket = std::move(*socket);
        return connected(attempt);
    }
    const Error& error = socket.error();
    lose(attempt, (error.code == Errc::not_found ? "" : "cannot connect to " + address() + ": ") + error.message,
         false);
    observer_.link_idle();
}

void ReplicaLink::connected(const AttemptPtr& attempt) {
    error_code ignored;
    attempt->socket.set_option(tcp::no_delay(true), ignored);
    attempt->socket.non_blocking(true, ignored);
    enable_keepalive(attempt->socket);
    round_trip_ = net::tcp_round_trip(attempt->socket);
    give_up_after(std::chrono::milliseconds(options_.connect_timeout_ms) + 2 * round_trip_);
    attempt->hello_sent = std::chrono::steady_clock::now();
    attempt->queued = attempt->channel.start();
    write(attempt);
    read(attempt);
}

void ReplicaLink::await_check(const AttemptPtr& attempt) {
    timer_.expires_after(options_.check_interval);
    timer_.async_wait(guard_([this, attempt](const error_code& error) {
        if (!error && is_current(attempt)) {
            check(attempt);
        }
    }));
}

void ReplicaLink::check(const AttemptPtr& attempt) {
    using Step = wire::ClientKeepalive::Step;
    const Step step = keepalive_.check();
    if (step == Step::close || net::has_vanished(attempt->socket.native_handle(), host_silence_max)) {
        lose(attempt, address() + ": connection lost: the replica, or a proxy in between, stopped responding", false);
        return observer_.link_idle();
    }
    await_check(attempt);
    if (step == Step::send) {
        attempt->channel.seal_frame(wire::client_keepalive(), attempt->queued);
        write(attempt);
    }
}

void ReplicaLink::read(const AttemptPtr& attempt) {
    attempt->socket.async_read_some(
        asio::buffer(attempt->buffer.get(), read_bytes),
        guard_([this, attempt](const error_code& error, std::size_t size) {
            if (!is_current(attempt)) {
                return;
            }
            if (error) {
                const std::string what = error == asio::error::eof ? "closed by the replica" : error.message();
                lose(attempt, address() + (up_ ? ": connection lost: " : ": handshake failed: ") + what, false);
            } else {
                received(attempt, size);
            }
            observer_.link_idle();
            if (is_current(attempt)) {
                read(attempt);
            }
        }));
}

void ReplicaLink::received(const AttemptPtr& attempt, std::size_t size) {
    bytes_received_ += size;
    auto got = attempt->channel.receive(ByteView(attempt->buffer.get(), size));
    if (!got) {
        if (!up_ && got.error().code == Errc::unavailable) {
            observer_.signing_failed(got.error().message);
        }
        lose(attempt, address() + ": " + got.error().message, got.error().code == Errc::permission);
        return;
    }
    attempt->queued.insert(attempt->queued.end(), got->to_send.begin(), got->to_send.end());
    write(attempt);
    if (got->established) {
        keepalive_.connected();
        await_check(attempt);
        up_ = true;
        unreachable_ = false;
        up_since_ = std::chrono::steady_clock::now();
        // Unlike TCP's measurement, this one includes the distance behind a proxy.
        const auto handshake = up_since_ - attempt->hello_sent.value_or(up_since_);
        round_trip_ = std::min(std::chrono::ceil<std::chrono::microseconds>(handshake), net::round_trip_allowed_max);
        last_error_.clear();
        observer_.link_up(options_.replica_index);
    }
    keepalive_.received(!got->frames.empty(), attempt->channel.buffered_bytes());
    for (const Bytes& frame : got->frames) {
        if (!is_current(attempt)) {
            return;
        }
        if (frame != replica_keepalive_) {
            observer_.frame_received(options_.replica_index, frame);
        }
    }
}

void ReplicaLink::send(ByteView message) {
    if (!up_) {
        return;
    }
    keepalive_.sent_request();
    attempt_->channel.seal_frame(message, attempt_->queued);
}

void ReplicaLink::flush() {
    if (!up_) {
        return;
    }
    // The replica is not reading. What it missed is resent after the reconnect.
    if (attempt_->queued.size() > limits::client_outbound_bytes_max) {
        lose(AttemptPtr(attempt_), address() + ": the replica is not reading its requests", false);
        return;
    }
    write(AttemptPtr(attempt_));
}

void ReplicaLink::write(const AttemptPtr& attempt) {
    if (!attempt->writing.empty() || attempt->queued.empty()) {
        return;
    }
    attempt->writing.swap(attempt->queued);
    // The socket usually accepts everything immediately. An error is reported by the asynchronous write below.
    error_code ignored;
    const std::size_t written = attempt->socket.write_some(asio::buffer(attempt->writing), ignored);
    if (written == attempt->writing.size()) {
        attempt->writing.clear();
        return;
    }
    asio::async_write(attempt->socket, asio::buffer(attempt->writing) + written,
                      guard_([this, attempt](const error_code& error, std::size_t) {
                          attempt->writing.clear();
                          if (!is_current(attempt)) {
                              return;
                          }
                          // The pending read also sees a failed write, and first receives what the replica sent before
                          // it closed.
                          if (!error) {
                              write(attempt);
                          }
                      }));
}

void ReplicaLink::lose(const AttemptPtr& attempt, const std::string& why, bool denied) {
    error_code ignored;
    attempt->socket.close(ignored);
    dialer_.cancel();
    attempt_.reset();
    last_error_ = why;
    const bool was_up = std::exchange(up_, false);
    if (was_up && std::chrono::steady_clock::now() - up_since_ >= stable_after + 2 * round_trip_) {
        failures_ = 0;
    }
    has_lost_ = true;
    unreachable_ = !was_up;
    failed_attempts_ += was_up ? 0U : 1U;
    pause();
    if (was_up) {
        observer_.link_down(options_.replica_index, why);
    } else {
        observer_.link_failed(options_.replica_index, why, denied);
    }
}

// Backs off exponentially, with jitter so that clients do not all reconnect at the same moment.
void ReplicaLink::pause() {
    const unsigned doublings = std::min(failures_++, 16U);
    const std::uint64_t whole =
        std::min(backoff_first_ms << doublings, std::max(options_.backoff_max_ms, backoff_first_ms));
    const std::uint64_t pause_ms = whole / 2 + jitter_() % (whole / 2 + 1);
    pausing_ = true;
    timer_.expires_after(std::chrono::milliseconds(pause_ms));
    timer_.async_wait(guard_([this](const error_code& error) {
        if (!error && pausing_) {
            begin_attempt();
        }
    }));
}

}  // namespace loyal::client
