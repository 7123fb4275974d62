#include "replica/links/link.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <utility>

#include "base/limits.h"
#include "config/vanished.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;

constexpr std::size_t read_bytes = std::size_t{64} << 10U;
// Limit of one batched write, since votes wait for it.
constexpr std::size_t write_bytes_max = std::size_t{256} << 10U;
constexpr std::size_t kept_bytes_max = std::size_t{16} << 10U;  // Largest write buffer that is kept for reuse.
// A peer that disappears silently is detected after about 6 s: by TCP keepalive if the connection is idle, and
// otherwise by checking for acknowledgments (config/vanished.h). Reconnecting after a partition is faster than waiting
// for TCP's exponential retransmission timer.
constexpr int keepalive_idle_s = 3, keepalive_interval_s = 1, keepalive_probes = 3;
constexpr int looks_per_silence = 6;

}  // namespace

std::shared_ptr<Link> Link::open(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events,
                                 const LinkLimits& limits, LinkStats& stats) {
    return std::shared_ptr<Link>(new Link(id, std::move(socket), std::move(channel), std::move(events), limits, stats));
}

Link::Link(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events, const LinkLimits& limits,
           LinkStats& stats)
    : id_(id),
      socket_(std::move(socket)),
      channel_(std::move(channel)),
      events_(std::move(events)),
      limits_(limits),
      stats_(stats),
      timer_(socket_.get_executor()),
      // Not cleared: that would be memory that most links never need.
      read_buffer_(std::make_unique_for_overwrite<std::uint8_t[]>(read_bytes)) {
    boost::system::error_code error;
    const auto endpoint = socket_.remote_endpoint(error);
    remote_ = error ? "unknown" : endpoint.address().to_string() + ":" + std::to_string(endpoint.port());
}

void Link::tune_socket() {
    boost::system::error_code ignored;
    socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
    socket_.set_option(asio::socket_base::keep_alive(true), ignored);
    socket_.non_blocking(true, ignored);  // write_now() does not wait
    const int handle = socket_.native_handle();
    ::setsockopt(handle, IPPROTO_TCP, TCP_KEEPIDLE, &keepalive_idle_s, sizeof keepalive_idle_s);
    ::setsockopt(handle, IPPROTO_TCP, TCP_KEEPINTVL, &keepalive_interval_s, sizeof keepalive_interval_s);
    ::setsockopt(handle, IPPROTO_TCP, TCP_KEEPCNT, &keepalive_probes, sizeof keepalive_probes);
    if (limits_.must_read) {
        const auto silence_ms = static_cast<unsigned>(limits_.silence_max.count());
        ::setsockopt(handle, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
    }
}

void Link::start() {
    tune_socket();
    handshake_out_ = channel_.start();
    await_handshake();
    flush();
    read();
}

void Link::await_handshake() {
    timer_.expires_after(limits_.handshake_timeout);
    timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
        if (!error && !self->up_) {
            self->close("handshake timed out", true);
        }
    });
}

void Link::watch() {
    timer_.expires_after(limits_.silence_max / looks_per_silence);
    timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
        if (error || self->closed_) {
            return;
        }
        if (self->other_side_is_gone()) {
            self->close("the remote host stopped responding");
        } else {
            self->watch();
        }
    });
}

bool Link::other_side_is_gone() {
    return config::has_vanished(socket_.native_handle(), limits_.silence_max);
}

void Link::read() {
    if (reading_ || closed_ || close_after_write_ || backed_up_ || paused_) {
        return;
    }
    reading_ = true;
    socket_.async_read_some(
        asio::buffer(read_buffer_.get(), read_bytes),
        [self = shared_from_this()](const boost::system::error_code& error, std::size_t bytes) {
            self->reading_ = false;
            if (self->closed_) {
                return;
            }
            if (error) {
                self->close(error == asio::error::eof ? "connection closed by the remote side" : error.message());
                return;
            }
            self->on_read(bytes);
        });
}

void Link::on_read(std::size_t bytes) {
    stats_.bytes_in += bytes;
    has_received_ = true;
    auto received = channel_.receive(ByteView(read_buffer_.get(), bytes));
    if (!received) {
        refuse(received.error());
        return;
    }
    if (!refusal_.empty()) {
        handshake_out_ = wire::SecureChannel::refusal_frame(refusal_);
        close_after_write_ = true;
        return flush();
    }
    handshake_out_.insert(handshake_out_.end(), received->to_send.begin(), received->to_send.end());
    if (received->established) {
        up_ = true;
        watch();
        events_.up(*this);
    }
    if (!received->frames.empty() && !closed_) {
        stats_.frames_in += received->frames.size();
        unhandled_frames_ += received->frames.size();
        for (const Bytes& frame : received->frames) {
            unhandled_bytes_ += frame.size();
        }
        backed_up_ = backed_up_ || unhandled_bytes_ > limits_.unhandled_bytes_max ||
                     unhandled_frames_ > limits_.unhandled_frames_max;
        grown_to_ = 0;
        events_.frames(*this, std::move(received->frames));
    }
    tell_growth();
    flush();
    read();
}

void Link::tell_growth() {
    const std::size_t bytes = channel_.buffered_bytes();
    if (bytes >= grown_to_ + growth_bytes && up_ && !closed_) {
        grown_to_ = bytes;
        events_.grows(*this);
    }
}

// A caller is told why before the connection closes, so that it can name the reason.
void Link::refuse(const Error& error) {
    const Bytes refusal = channel_.take_refusal();
    if (refusal.empty()) {
        // A correct peer may refuse our key, or run a release that does not replace session keys.
        close(error.message, error.code != Errc::permission && error.code != Errc::unavailable);
        return;
    }
    handshake_out_.insert(handshake_out_.end(), refusal.begin(), refusal.end());
    close_after_write_ = true;
    refusal_ = error.message;
    flush();
}

void Link::send(SharedBytes frame, bool first) {
    if (closed_ || close_after_write_ || frame->empty() || frame->size() > limits::frame_bytes_max) {
        ++stats_.frames_dropped;
        return;
    }
    outbound_bytes_ += frame->size();
    (first ? outbound_first_ : outbound_).push_back(std::move(frame));
    if (outbound_bytes_ <= limits_.outbound_bytes_max) {
        return;
    }
    if (!limits_.drop_oldest) {
        close("send queue is full because the remote side is not reading");
        return;
    }
    while (outbound_bytes_ > limits_.outbound_bytes_max) {
        std::deque<SharedBytes>& oldest = outbound_.empty() ? outbound_first_ : outbound_;
        outbound_bytes_ -= oldest.front()->size();
        oldest.pop_front();
        ++stats_.frames_dropped;
    }
}

// Precondition: at least one frame is queued.
SharedBytes Link::next_outbound() {
    std::deque<SharedBytes>& next = outbound_first_.empty() ? outbound_ : outbound_first_;
    SharedBytes frame = std::move(next.front());
    next.pop_front();
    outbound_bytes_ -= frame->size();
    return frame;
}

// Writes the first batch synchronously if the socket accepts it. The rest is written asynchronously, so that other
// handlers of the event loop can run in between.
void Link::flush() {
    if (writing_ || closed_ || !has_outbound()) {
        return;
    }
    gather();
    write_now();
    if (!writing_ && !closed_ && has_outbound()) {
        gather();
        write_rest(0);
    }
}

void Link::gather() {
    in_write_.swap(handshake_out_);
    handshake_out_.clear();
    while (up_ && outbound_bytes_ > 0 && in_write_.size() < write_bytes_max) {
        channel_.seal_frame(*next_outbound(), in_write_);
        ++stats_.frames_out;
    }
}

void Link::write_now() {
    boost::system::error_code error;
    const std::size_t written = socket_.write_some(asio::buffer(in_write_), error);
    if (error && error != asio::error::would_block) {
        close(error.message());
        return;
    }
    stats_.bytes_out += written;
    if (written < in_write_.size()) {
        write_rest(written);
    } else {
        wrote_all();
    }
}

void Link::write_rest(std::size_t written) {
    writing_ = true;
    asio::async_write(socket_, asio::buffer(in_write_) + written,
                      [self = shared_from_this()](const boost::system::error_code& error, std::size_t bytes) {
                          self->writing_ = false;
                          self->stats_.bytes_out += bytes;
                          if (self->closed_) {
                              return;
                          }
                          if (error) {
                              self->close(error.message());
                              return;
                          }
                          self->wrote_all();
                          self->flush();
                      });
}

void Link::wrote_all() {
    if (in_write_.capacity() > kept_bytes_max) {
        Bytes().swap(in_write_);
    }
    in_write_.clear();
    if (close_after_write_ && handshake_out_.empty()) {
        close(refusal_, true);
    }
}

void Link::close(const std::string& why, bool hostile) {
    if (std::exchange(closed_, true)) {
        return;
    }
    boost::system::error_code ignored;
    socket_.shutdown(Socket::shutdown_both, ignored);
    socket_.close(ignored);
    timer_.cancel();
    outbound_first_.clear();
    outbound_.clear();
    outbound_bytes_ = 0;
    asio::post(socket_.get_executor(),
               [self = shared_from_this(), why, hostile] { self->events_.down(*self, why, hostile); });
}

void Link::handled(std::size_t frame_bytes) {
    unhandled_bytes_ -= frame_bytes;
    --unhandled_frames_;
    if (backed_up_ && unhandled_bytes_ < limits_.unhandled_bytes_max / 2 &&
        unhandled_frames_ < limits_.unhandled_frames_max / 2) {
        backed_up_ = false;
        read();
    }
}

void Link::pause(bool paused) {
    paused_ = paused;
    read();
}

}  // namespace loyal::replica
