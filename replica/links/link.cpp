#include "replica/links/link.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <utility>

#include "base/daemon/clocks.h"
#include "base/limits.h"
#include "net/vanished.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;

constexpr std::size_t large_read_bytes = std::size_t{64} << 10U, small_read_bytes = std::size_t{8} << 10U;
// A client's bytes are decrypted in parts of this size, because a read can hold thousands of frames.
constexpr std::size_t decrypted_bytes_max = std::size_t{4} << 10U;
// The costs of a response, most of which arise outside the turns of the connection's principal.
constexpr CpuTime sent_frame_cost{2'000}, sent_byte_cost{2};
constexpr std::size_t write_bytes_max = std::size_t{256} << 10U;  // Limit of one batched write.
constexpr std::size_t kept_bytes_max = std::size_t{16} << 10U;    // Largest write buffer that an idle link keeps.
// A host that disappears is detected after about 6 s: by TCP keepalive if the connection is idle, and
// otherwise by checking for acknowledgments (net/vanished.h). Reconnecting after a partition is faster than waiting
// for TCP's exponential retransmission timer.
constexpr int keepalive_idle_s = 3, keepalive_interval_s = 1, keepalive_probes = 3;
constexpr int looks_per_silence = 6;
// With an injected rate limit, a connection writes this many times per second, and makes up for a timer that is late by
// up to `rate_lateness_max`.
constexpr std::uint64_t rate_writes_per_s = 100;
constexpr std::chrono::milliseconds rate_lateness_max{20};

}  // namespace

std::shared_ptr<Link> Link::open(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events,
                                 const LinkLimits& limits, LinkStats& stats, Scheduler& scheduler) {
    return std::shared_ptr<Link>(
        new Link(id, std::move(socket), std::move(channel), std::move(events), limits, stats, scheduler));
}

Link::Link(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events, const LinkLimits& limits,
           LinkStats& stats, Scheduler& scheduler)
    : id_(id),
      socket_(std::move(socket)),
      channel_(std::move(channel)),
      events_(std::move(events)),
      limits_(limits),
      stats_(stats),
      scheduler_(scheduler),
      timer_(socket_.get_executor()),
      rate_timer_(socket_.get_executor()) {
    boost::system::error_code error;
    const auto endpoint = socket_.remote_endpoint(error);
    remote_ = error ? "unknown" : endpoint.address().to_string() + ":" + std::to_string(endpoint.port());
}

void Link::assign(Payer payer, std::shared_ptr<PartyBuffers> buffers) {
    if (buffers_) {
        stop_receiving_large();
        buffers_->unsent_bytes -= std::exchange(counted_unsent_, 0);
    }
    payer_ = std::move(payer);
    buffers_ = std::move(buffers);
    count_unsent();
    if (has_stalled_) {
        continue_input();
    }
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
    if (limits_.is_between_replicas) {
        unsent_limit_.update(socket_.native_handle());
    }
    timer_.expires_after(limits_.silence_max / looks_per_silence);
    timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
        if (error || self->closed_) {
            return;
        }
        if (self->other_side_is_gone()) {
            self->close("the remote host stopped responding");
        } else if (self->keepalive_.must_close(self->reading_)) {
            self->close("the remote side sent no message in time; check its process and any proxy in between");
        } else if (self->holds_up_receivers()) {
            self->close("the client stopped in the middle of a large request, and others are waiting to send theirs");
        } else {
            self->watch();
            self->keep_alive();
        }
    });
}

bool Link::other_side_is_gone() {
    return net::has_vanished(socket_.native_handle(), limits_.silence_max);
}

void Link::send_keepalive() {
    if (!writing_ && !queue_.has_ready()) {
        send(limits_.own_keepalive);
    }
}

void Link::keep_alive() {
    if (keepalive_.must_send(reading_, limits_.is_between_replicas)) {
        send_keepalive();
        flush();
    }
}

void Link::deliver(Bytes&& frame) {
    if (frame != *limits_.remote_keepalive) {
        ++stats_.frames_in;
        ++payer_.account->requests;
        return events_.frame(*this, std::move(frame));
    }
    if (!limits_.is_between_replicas) {
        send_keepalive();
    }
}

std::size_t Link::read_bytes() const {
    const bool has_many = buffers_ && buffers_->connections > PartyBuffers::large_readers_max;
    return !up_ || (has_many && !receives_large_) ? small_read_bytes : large_read_bytes;
}

void Link::read() {
    if (reading_) {
        return;
    }
    if (std::exchange(has_stalled_, false) || (read_at_us_ != 0 && times_blocked_ != payer_.account->times_blocked)) {
        receiver_.was_paused_for(monotonic_us() - read_at_us_);
    }
    reading_ = true;
    if (receives_large_) {
        reading_since_ = std::chrono::steady_clock::now();
    }
    if (const std::size_t wanted = read_bytes(); std::exchange(read_buffer_bytes_, wanted) != wanted) {
        // The buffer is not zeroed, because that would touch memory that most connections never need.
        read_buffer_ = std::make_unique_for_overwrite<std::uint8_t[]>(wanted);
    }
    socket_.async_read_some(
        asio::buffer(read_buffer_.get(), read_buffer_bytes_),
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
    keepalive_.read_bytes();
    payer_.account->spend(received_byte_cost * static_cast<std::int64_t>(bytes));
    unread_ = ByteView(read_buffer_.get(), bytes);
    read_at_us_ = monotonic_us();
    times_blocked_ = payer_.account->times_blocked;
    scheduler_.post_and_serve([this] { continue_input(); });
}

// A client that does not read its responses gets no new ones while its party is above its share of them.
bool Link::is_stalled() const {
    return (paused_ && !is_exempt_) || waits_to_receive_ || is_behind_with_party();
}

void Link::continue_input() {
    if (closed_ || close_after_write_ || awaits_turn_) {
        return;
    }
    if (!has_input()) {
        return read();
    }
    if (is_stalled()) {
        has_stalled_ = true;
        return;
    }
    awaits_turn_ = true;
    scheduler_.post_input(payer_, [link = weak_from_this()] {
        if (const auto self = link.lock()) {
            self->take_turn();
        }
    });
}

void Link::take_turn() {
    const bool was_up = up_;  // The turn ends with the handshake, because the payer changes then.
    for (bool is_first = true; !closed_ && !close_after_write_ && up_ == was_up && has_input() && !is_stalled() &&
                               (is_first || scheduler_.may_continue(payer_));
         is_first = false) {
        if (next_frame_ == frames_.size()) {
            decrypt();
        }
        if (next_frame_ < frames_.size() && !closed_ && up_ == was_up) {
            deliver(std::move(frames_[next_frame_++]));
        }
    }
    if (is_behind_with_party()) {
        scheduler_.throttles().add(payer_.principal, consensus::Resource::replies);
    }
    awaits_turn_ = false;
    flush();
    continue_input();
}

void Link::decrypt() {
    if (!may_buffer_more()) {
        return;
    }
    const bool takes_all = limits_.is_between_replicas && up_;
    const ByteView bytes = unread_.first(takes_all ? unread_.size() : std::min(unread_.size(), decrypted_bytes_max));
    unread_ = unread_.subspan(bytes.size());
    auto received = channel_.receive(bytes);
    if (!received) {
        refuse(received.error());
        return;
    }
    if (!refusal_.empty()) {
        handshake_out_ = wire::SecureChannel::refusal_frame(refusal_);
        close_after_write_ = true;
        return flush();
    }
    if (received->final_reply) {
        return send_and_close(*received->final_reply, "the peer only requested the epoch-change certificates");
    }
    handshake_out_.insert(handshake_out_.end(), received->to_send.begin(), received->to_send.end());
    if (received->established) {
        up_ = true;
        watch();
        events_.up(*this);
    }
    keepalive_.received(!received->frames.empty(), channel_.buffered_bytes());
    frames_ = std::move(received->frames);
    next_frame_ = 0;
    if (!limits_.is_between_replicas && !frames_.empty()) {
        channel_.shrink();
        stop_receiving_large();
    } else if (limits_.is_between_replicas && up_ && !closed_) {
        for (const Arrival& arrival : receiver_.read(frames_, channel_.buffered_bytes(), read_at_us_)) {
            events_.grows(*this, arrival);
        }
    }
}

bool Link::may_buffer_more() {
    if (!buffers_ || receives_large_ || channel_.buffered_bytes() <= PartyBuffers::small_frame_bytes) {
        return true;
    }
    if (buffers_->receivers < PartyBuffers::receivers_max) {
        ++buffers_->receivers;
        receives_large_ = true;
        return true;
    }
    buffers_->waiting_receivers.push_back(this);
    waits_to_receive_ = true;
    scheduler_.throttles().add(payer_.principal, consensus::Resource::queue);
    return false;
}

bool Link::holds_up_receivers() const {
    return receives_large_ && reading_ && !buffers_->waiting_receivers.empty() &&
           std::chrono::steady_clock::now() - reading_since_ > limits_.silence_max;
}

void Link::stop_receiving_large() {
    if (std::exchange(waits_to_receive_, false)) {
        buffers_->waiting_receivers.remove(this);
    }
    if (!std::exchange(receives_large_, false)) {
        return;
    }
    if (buffers_->waiting_receivers.empty()) {
        --buffers_->receivers;
        return;
    }
    Link& next = *buffers_->waiting_receivers.front();
    buffers_->waiting_receivers.pop_front();
    next.waits_to_receive_ = false;
    next.receives_large_ = true;
    next.continue_input();
}

bool Link::is_behind_with_party() const {
    return buffers_ && buffers_->unsent_bytes > PartyBuffers::unsent_bytes_share && counted_unsent_ > 0;
}

// The frame must fit the send queue, and leave space for the small responses that follow it.
bool Link::can_queue_large_frame() const {
    return queue_.bytes() + 3 * limits::frame_bytes_max / 2 <= limits_.outbound_bytes_max && !is_behind_with_party() &&
           (!buffers_ || buffers_->unsent_bytes <= PartyBuffers::unsent_bytes_max);
}

bool Link::has_long_queue() {
    int count = 0;
    const std::uint64_t in_kernel =
        ::ioctl(socket_.native_handle(), SIOCOUTQNSD, &count) == 0 ? static_cast<std::uint64_t>(count) : 0;
    const std::uint64_t sent = written_ - std::min(written_, in_kernel);
    return unsent_bytes() + in_kernel > pacer_.allowance(sent, std::chrono::steady_clock::now());
}

void Link::count_unsent() {
    if (buffers_) {
        buffers_->unsent_bytes -= counted_unsent_;
        counted_unsent_ = unsent_bytes() + frame_overhead_bytes * queue_.frames(wire::SendClass::control);
        buffers_->unsent_bytes += counted_unsent_;
    }
}

// A caller is told why before the connection closes, so that it can name the reason.
void Link::refuse(const Error& error) {
    const Bytes refusal = refusal_.empty() ? channel_.take_refusal() : wire::SecureChannel::refusal_frame(refusal_);
    if (refusal.empty()) {
        // A correct peer may refuse our key, and is not to blame if our signer fails.
        close(error.message, error.code != Errc::permission && error.code != Errc::unavailable);
        return;
    }
    send_and_close(refusal, error.message);
}

void Link::send_and_close(ByteView last_frame, const std::string& why) {
    if (last_frame.empty()) {
        return close(why, true);
    }
    handshake_out_.insert(handshake_out_.end(), last_frame.begin(), last_frame.end());
    close_after_write_ = true;
    refusal_ = why;
    flush();
}

void Link::send(SharedBytes frame) {
    awaits_flush_ = true;
    if (closed_ || close_after_write_ || frame->empty() || frame->size() > limits::frame_bytes_max) {
        ++stats_.frames_dropped;
        return;
    }
    const wire::PeerFrameKind kind = limits_.is_between_replicas ? wire::kind_of(*frame) : wire::PeerFrameKind::other;
    if (!limits_.is_between_replicas || wire::send_class_of(kind, frame->size()) == wire::SendClass::bulk) {
        payer_.account->spend(sent_frame_cost + sent_byte_cost * static_cast<std::int64_t>(frame->size()));
    }
    if (buffers_ && buffers_->unsent_bytes > PartyBuffers::unsent_bytes_closing &&
        frame->size() > PartyBuffers::small_frame_bytes) {
        scheduler_.throttles().add(payer_.principal, consensus::Resource::replies);
        return close("this client or its organization has too many unread responses");
    }
    queue_.push(std::move(frame), kind);
    count_unsent();
    if (queue_.bytes() > limits_.outbound_bytes_max && !limits_.drop_oldest) {
        close("send queue is full because the remote side is not reading");
    }
    while (queue_.bytes() > limits_.outbound_bytes_max && queue_.drop_oldest()) {
        ++stats_.frames_dropped;
    }
}

void Link::limit_proposals(std::optional<std::size_t> bytes) {
    awaits_flush_ = true;
    queue_.limit_proposals(bytes);
}

void Link::drop_queued() {
    while (queue_.drop_oldest()) {
        ++stats_.frames_dropped;
    }
}

bool Link::may_take_frame() const {
    return up_ && (awaits_writable_ ? queue_.frames(wire::SendClass::control) > 0 : queue_.has_ready());
}

std::size_t Link::flush_bytes_max() {
    if (!limits_.is_between_replicas) {
        return 2 * write_bytes_max;
    }
    if (queue_.bytes() > wire::fragment_bytes) {
        unsent_limit_.update(socket_.native_handle());
    }
    return unsent_limit_.bytes();
}

// Writes synchronously while the socket accepts the data, up to a limit. The rest stays in the queue until the socket
// has sent most of it. Control frames can therefore overtake the rest, and other handlers can run in between.
void Link::flush() {
    awaits_flush_ = false;
    const auto may_write = [this] { return !writing_ && !closed_ && (!handshake_out_.empty() || may_take_frame()); };
    if (!may_write()) {
        return;
    }
    for (std::size_t left = flush_bytes_max(); left > 0 && may_write();) {
        // With an injected rate limit, one piece is written at a time. The handshake is exempt from the limit.
        const bool is_limited = bytes_per_s_ != 0 && handshake_out_.empty();
        gather(bytes_per_s_ != 0 ? 1 : std::min(left, write_bytes_max));
        left -= std::min(left, in_write_.size());
        if (is_limited) {
            write_rest(0);
        } else {
            write_now();
        }
    }
    if (!writing_) {
        await_writable();
    }
}

// Fills the write buffer until it holds at least `bytes_max` bytes, or nothing more may be sent.
void Link::gather(std::size_t bytes_max) {
    in_write_.assign(handshake_out_.begin(), handshake_out_.end());
    handshake_out_.clear();
    if (queue_.bytes() > wire::fragment_bytes && !awaits_writable_) {
        in_write_.reserve(std::min(queue_.bytes(), bytes_max) + 2 * wire::fragment_bytes);
    }
    while (may_take_frame() && in_write_.size() < bytes_max) {
        const SendQueue::Piece piece = queue_.pop();
        seal(piece);
        stats_.frames_out += piece.ends_frame() ? 1U : 0U;
    }
}

void Link::seal(const SendQueue::Piece& piece) {
    if (piece.is_fragment()) {
        channel_.seal_frame(wire::fragment_header(piece.send_class, piece.frame->size()), piece.content(), in_write_);
        return;
    }
    Bytes tail;
    if (limits_.is_between_replicas && piece.send_class == wire::SendClass::control &&
        !std::exchange(has_offered_fragments_, true)) {
        const ByteView offer = wire::fragments_offer();
        tail = wire::process_field(limits_.process_id);
        tail.insert(tail.end(), offer.begin(), offer.end());
    }
    const bool fits = piece.size + tail.size() <= limits::frame_bytes_max;
    channel_.seal_frame(piece.content(), fits ? ByteView(tail) : ByteView(), in_write_);
}

void Link::write_now() {
    boost::system::error_code error;
    const std::size_t written = socket_.write_some(asio::buffer(in_write_), error);
    if (error && error != asio::error::would_block) {
        close(error.message());
        return;
    }
    stats_.bytes_out += written;
    written_ += written;
    if (written < in_write_.size()) {
        write_rest(written);
    } else {
        wrote_all();
    }
}

void Link::write_rest(std::size_t written) {
    writing_ = true;
    const std::size_t rest = in_write_.size() - written;
    if (bytes_per_s_ == 0) {
        return write_part(written, rest);
    }
    const std::size_t bytes = std::clamp<std::uint64_t>(bytes_per_s_ / rate_writes_per_s, 1, rest);
    const auto now = std::chrono::steady_clock::now();
    const auto begin = rate_timer_.expiry() + rate_lateness_max >= now ? rate_timer_.expiry() : now;
    rate_timer_.expires_at(begin + std::chrono::nanoseconds(bytes * 1'000'000'000 / bytes_per_s_));
    rate_timer_.async_wait([self = shared_from_this(), written, bytes](const boost::system::error_code&) {
        if (!self->closed_) {
            self->write_part(written, bytes);
        }
    });
}

void Link::write_part(std::size_t written, std::size_t bytes) {
    asio::async_write(socket_, asio::buffer(in_write_.data() + written, bytes),
                      [self = shared_from_this(), written](const boost::system::error_code& error, std::size_t more) {
                          self->writing_ = false;
                          self->stats_.bytes_out += more;
                          self->written_ += more;
                          if (self->closed_) {
                              return;
                          }
                          if (error) {
                              return self->close(error.message());
                          }
                          if (written + more < self->in_write_.size()) {
                              return self->write_rest(written + more);
                          }
                          self->wrote_all();
                          self->await_writable();
                          self->flush();
                      });
}

// Continues with the queued frames, if there are any, once the kernel has sent most of what it holds.
void Link::await_writable() {
    if (closed_ || !up_ || !queue_.has_ready() || std::exchange(awaits_writable_, true)) {
        return;
    }
    socket_.async_wait(Socket::wait_write, [self = shared_from_this()](const boost::system::error_code&) {
        self->awaits_writable_ = false;
        self->flush();  // If the socket has failed, the write reports it.
    });
}

void Link::wrote_all() {
    keepalive_.wrote();
    // No limit counts spare capacity, so a few small frames must not keep the buffer of a large one.
    if (in_write_.capacity() > std::max(kept_bytes_max, 2 * queue_.bytes())) {
        Bytes().swap(in_write_);
    }
    in_write_.clear();
    count_unsent();
    if (has_stalled_) {
        continue_input();
    }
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
    rate_timer_.cancel();
    queue_ = SendQueue();
    count_unsent();
    stop_receiving_large();
    asio::post(socket_.get_executor(),
               [self = shared_from_this(), why, hostile] { self->events_.down(*self, why, hostile); });
}

void Link::close_after(std::chrono::milliseconds delay, const std::string& why) {
    timer_.expires_after(delay);
    timer_.async_wait([self = shared_from_this(), why](const boost::system::error_code& error) {
        if (!error) {
            self->close(why);
        }
    });
}

void Link::pause(bool paused) {
    paused_ = paused;
    if (has_stalled_) {
        continue_input();
    }
}

}  // namespace loyal::replica
