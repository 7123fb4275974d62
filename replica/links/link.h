// Link: one encrypted TCP connection with a peer or a client: framing, handshake and cipher (wire/secure_channel.h) on
// an Asio socket. Outbound frames wait in a bounded queue as plain text and are sealed when they are written, so that
// the oldest can be dropped; one write takes whatever waits, and most often the socket takes all of it at once.
// Everything runs on the event loop. Callbacks come from the loop, never from inside a call of this class.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "wire/secure_channel.h"

namespace loyal::replica {

struct LinkStats {  // sums over all links of an owner
    std::uint64_t bytes_in = 0, bytes_out = 0;
    std::uint64_t frames_in = 0, frames_out = 0, frames_dropped = 0;
    std::uint64_t refused = 0;   // connections that never became links
    std::uint64_t expelled = 0;  // links closed for what they sent
};

struct LinkLimits {
    std::size_t outbound_bytes_max = 0;
    bool drop_oldest = false;  // otherwise an overflow closes the link
    // Frames that were delivered and are not handled(). Beyond either nothing is read until both are below half.
    std::size_t unhandled_bytes_max = std::numeric_limits<std::size_t>::max();
    std::size_t unhandled_frames_max = std::numeric_limits<std::size_t>::max();
    std::chrono::milliseconds handshake_timeout{5'000};
    // Whoever answers nothing for so long is gone.
    std::chrono::milliseconds silence_max{6'000};
    // So is whoever reads nothing: what waits for it takes memory. A replica may be busy for longer.
    bool must_read = false;
};

// A connection that closed before its handshake was complete.
struct FailedHandshake {
    std::string host;
    crypto::HandshakeRefusal refusal;
    std::string why;
};

class Link : public std::enable_shared_from_this<Link> {
 public:
    using Socket = boost::asio::ip::tcp::socket;
    static constexpr std::size_t growth_bytes = std::size_t{64} << 10U;
    struct Events {
        std::function<void(Link&)> up;  // the handshake is done
        std::function<void(Link&, std::vector<Bytes>&& frames)> frames;
        std::function<void(Link&)> grows;  // a frame that is not complete has `growth_bytes` more than when last told
        std::function<void(Link&, const std::string& why, bool hostile)> down;  // once; hostile: a bad handshake or tag
    };

    // `stats` outlives the link.
    static std::shared_ptr<Link> open(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events,
                                      const LinkLimits& limits, LinkStats& stats);
    void start();
    // Queues a frame; written by the next flush(). `first`: it overtakes those that are not.
    void send(SharedBytes frame, bool first = false);
    void flush();
    void close(const std::string& why, bool hostile = false);

    // A delivered frame of so many bytes needs no memory any more.
    void handled(std::size_t frame_bytes);
    // Stops reading, whatever the limits say, until it is called with false.
    void pause(bool paused);

    [[nodiscard]] std::uint64_t id() const { return id_; }
    [[nodiscard]] const crypto::PublicKey& peer_key() const { return channel_.peer().key; }  // once it is up
    [[nodiscard]] const crypto::HandshakeRefusal& handshake_refusal() const { return channel_.handshake_refusal(); }
    [[nodiscard]] std::size_t outbound_bytes() const { return outbound_bytes_; }
    [[nodiscard]] std::size_t outbound_frames() const { return outbound_.size(); }  // but for those that overtake
    // What it takes memory for: that waits to be sent, to be complete, or to be handled.
    [[nodiscard]] std::size_t held_bytes() const {
        return outbound_bytes_ + channel_.buffered_bytes() + unhandled_bytes_;
    }
    [[nodiscard]] const std::string& remote() const { return remote_; }
    [[nodiscard]] std::string remote_host() const { return remote_.substr(0, remote_.rfind(':')); }

 private:
    Link(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events, const LinkLimits& limits,
         LinkStats& stats);
    void tune_socket();
    void await_handshake();
    void watch();
    [[nodiscard]] bool other_side_is_gone();
    void read();
    void on_read(std::size_t bytes);
    void tell_growth();
    [[nodiscard]] bool has_outbound() const { return !handshake_out_.empty() || (up_ && outbound_bytes_ > 0); }
    void gather();
    void write_now();
    void write_rest(std::size_t written);
    void wrote_all();
    [[nodiscard]] SharedBytes next_outbound();
    void refuse(const Error& error);

    std::uint64_t id_;
    Socket socket_;
    wire::SecureChannel channel_;
    Events events_;
    LinkLimits limits_;
    LinkStats& stats_;
    boost::asio::steady_timer timer_;  // of the handshake, and then of the next look at the other side
    std::string remote_;
    std::unique_ptr<std::uint8_t[]> read_buffer_;
    Bytes handshake_out_;
    std::deque<SharedBytes> outbound_first_, outbound_;
    std::size_t outbound_bytes_ = 0;
    Bytes in_write_;
    std::size_t unhandled_bytes_ = 0, unhandled_frames_ = 0;
    std::size_t grown_to_ = 0;  // the frame that is not complete, when that was told last
    bool backed_up_ = false;    // by unhandled frames
    bool paused_ = false;       // by the owner
    bool reading_ = false;
    bool writing_ = false;
    bool up_ = false;
    bool closed_ = false;
    bool close_after_write_ = false;
    std::string refusal_;  // why, while the caller is still being told
};

}  // namespace loyal::replica
