// Link is one encrypted TCP connection to a peer or a client. It runs the framing, handshake and encryption of
// wire/secure_channel.h on an Asio socket. Outgoing frames wait in a bounded queue as plaintext and are encrypted only
// when the socket can take them, so that later ones can overtake them and the oldest ones can be dropped. Queued frames
// are batched into one write, which the socket usually accepts immediately.
//
// Received bytes are decrypted and delivered in the turns of the connection's principal (replica/shares/scheduler.h).
// The socket is read again only when they are used up, so a party that is above its share is held back by TCP.
//
// The owner calls open(), assign() and start(), and afterward flush() after each batch of send() calls. The states are:
// 1. Handshake. Frames can be queued, but none is written.
// 2. Established (`up_`), from Events::up on.
// 3. Closing (`close_after_write_`), while a refusal or the reply to an epoch request is written. Input is ignored.
// 4. Closed (`closed_`), which close() enters from any state. The queue is dropped, and Events::down follows.
//
// Input cycles through read(), on_read(), continue_input() and take_turn(). Between them it waits for the socket
// (`reading_`), for its turn (`awaits_turn_`), or for the end of a stall (`has_stalled_`). Independently, output waits
// for a write (`writing_`), or for the kernel to send what it holds (`awaits_writable_`).
//
// Runs on the event loop. Callbacks are invoked by the loop, never from inside a method of this class.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "replica/links/catch_up_pacer.h"
#include "replica/links/party_buffers.h"
#include "replica/links/peer_receiver.h"
#include "replica/links/send_queue.h"
#include "replica/links/unsent_limit.h"
#include "replica/shares/scheduler.h"
#include "wire/keepalive.h"
#include "wire/secure_channel.h"

namespace loyal::replica {

struct LinkStats {  // Traffic counters, summed over all connections of one LinkSet.
    std::uint64_t bytes_in = 0, bytes_out = 0;
    std::uint64_t frames_in = 0, frames_out = 0, frames_dropped = 0;
    std::uint64_t refused = 0;  // Number of connections that did not complete the handshake.
    // Number of established connections that were closed because the other side sent invalid data.
    std::uint64_t expelled = 0;
};

struct LinkLimits {
    std::size_t outbound_bytes_max = 0;
    // If true, a full send queue drops its oldest frames. If false, it closes the connection.
    bool drop_oldest = false;
    std::chrono::milliseconds handshake_timeout{5'000};
    // The connection is closed if the remote host acknowledges nothing for this long. A sixth of it is the interval
    // between the checks of wire::SilenceDetector.
    std::chrono::milliseconds silence_max{6'000};
    // If true, the connection is also closed when the remote process is alive but has stopped reading for too long
    // (`silence_max`). This frees the memory of the frames queued for it. Connections between replicas set it to false,
    // because a replica may legitimately be busy for longer.
    bool must_read = false;
    // If true, frames have send classes and large ones travel in fragments (protocol rule W2). If false, all frames are
    // sent whole and in order.
    bool is_between_replicas = false;
    // The keepalive frames of this side and of the remote side (protocol rule W4). The latter is never delivered.
    SharedBytes own_keepalive, remote_keepalive;
    std::uint64_t process_id = 0;  // The ID that this process states to a replica (clone_detector.h), or 0 for none.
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
    struct Events {
        std::function<void(Link&)> up;  // Called when the handshake has completed.
        std::function<void(Link&, Bytes&& frame)> frame;
        // Called at most once per read while a large message from a replica is arriving, and before it is delivered.
        std::function<void(Link&, const Arrival&)> grows;
        // Called once, when the connection closes. `hostile` is true if it was closed because the other side sent an
        // invalid handshake or a frame that failed authentication.
        std::function<void(Link&, const std::string& why, bool hostile)> down;
    };

    // Creates a connection on an open socket. `stats` and `scheduler` must outlive it.
    static std::shared_ptr<Link> open(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events,
                                      const LinkLimits& limits, LinkStats& stats, Scheduler& scheduler);
    // Sets who pays for this connection from now on. `buffers` is null unless it is a client's. Call it before start().
    void assign(Payer payer, std::shared_ptr<PartyBuffers> buffers = nullptr);
    void start();
    // Queues a frame for the next flush().
    void send(SharedBytes frame);
    // Lets only `bytes` more of proposals leave, from the next flush() on. Nullopt removes the limit.
    void limit_proposals(std::optional<std::size_t> bytes);
    // Returns true if one of those two functions has been called since the last flush().
    [[nodiscard]] bool awaits_flush() const { return awaits_flush_; }
    void flush();
    // These two functions serve injected network faults. The first makes the connection send at most `bytes_per_s`,
    // where 0 means no limit. The second drops all frames of which nothing has been sent.
    void limit_rate(std::uint64_t bytes_per_s) { bytes_per_s_ = bytes_per_s; }
    void drop_queued();
    void close(const std::string& why, bool hostile = false);
    // Closes an established connection after `delay`. This deadline replaces the periodic checks of the connection.
    void close_after(std::chrono::milliseconds delay, const std::string& why);
    // Answers the handshake frame that is being received with a refusal that gives `why`, and then closes.
    void turn_away(std::string why) { refusal_ = std::move(why); }

    // See wire::ReplicaKeepalive::detect_silence().
    void detect_silence(const wire::SilenceDetector& detector) { keepalive_.detect_silence(detector); }
    [[nodiscard]] const wire::SilenceDetector& silence() const { return keepalive_.silence(); }

    // Pauses or resumes receiving, whatever the share of the connection's party.
    void pause(bool paused);
    // While a connection is exempt, pause() has no effect on it. It may be made exempt only before its first input.
    void exempt_from_pause(bool is_exempt) { is_exempt_ = is_exempt; }

    [[nodiscard]] std::uint64_t id() const { return id_; }
    [[nodiscard]] const Payer& payer() const { return payer_; }
    // Returns false if this connection, or its party, has too many responses that it has not read.
    [[nodiscard]] bool can_queue_large_frame() const;
    [[nodiscard]] bool has_long_queue();  // Returns true if past watch events must wait (catch_up_pacer.h).
    [[nodiscard]] bool is_outgoing() const { return channel_.initiates(); }
    // Returns the remote side's authenticated role and key. Valid only after the handshake.
    [[nodiscard]] const crypto::LinkPeer& peer() const { return channel_.peer(); }
    [[nodiscard]] const crypto::PublicKey& peer_key() const { return peer().key; }
    [[nodiscard]] std::uint64_t peer_process_id() const { return receiver_.process_id(); }
    [[nodiscard]] const crypto::HandshakeRefusal& handshake_refusal() const { return channel_.handshake_refusal(); }
    [[nodiscard]] std::size_t outbound_bytes() const { return queue_.bytes(); }
    [[nodiscard]] std::size_t outbound_bulk_bytes() const {
        return queue_.bytes(wire::SendClass::bulk) + frame_overhead_bytes * queue_.frames(wire::SendClass::bulk);
    }
    [[nodiscard]] std::size_t outbound_proposals() const { return queue_.frames(wire::SendClass::proposal); }
    [[nodiscard]] std::size_t outbound_bytes_of(wire::SendClass send_class) const { return queue_.bytes(send_class); }
    // Returns the memory, in bytes, that this connection uses for frames that are unsent or partly received.
    [[nodiscard]] std::size_t held_bytes() const {
        return unsent_bytes() + channel_.buffered_bytes() + receiver_.buffered_bytes();
    }
    // Returns when the bytes of the frame that is being delivered were read from the socket.
    [[nodiscard]] std::chrono::steady_clock::time_point received_at() const {
        return std::chrono::steady_clock::time_point(std::chrono::microseconds(read_at_us_));
    }
    [[nodiscard]] bool has_received() const { return has_received_; }
    [[nodiscard]] const std::string& remote() const { return remote_; }
    [[nodiscard]] std::string remote_host() const { return remote_.substr(0, remote_.rfind(':')); }

 private:
    static constexpr std::size_t frame_overhead_bytes = 96;  // The memory of a queued frame beyond its content.

    Link(std::uint64_t id, Socket socket, wire::SecureChannel channel, Events events, const LinkLimits& limits,
         LinkStats& stats, Scheduler& scheduler);
    void tune_socket();
    void await_handshake();
    void watch();
    [[nodiscard]] bool other_side_is_gone();
    void keep_alive();
    // Queues a keepalive for the next flush(), unless other frames are on their way.
    void send_keepalive();
    void deliver(Bytes&& frame);
    [[nodiscard]] std::size_t read_bytes() const;  // Returns the size of the buffer for the next read.
    void read();
    void on_read(std::size_t bytes);
    [[nodiscard]] bool has_input() const { return !unread_.empty() || next_frame_ < frames_.size(); }
    [[nodiscard]] bool is_stalled() const;
    void continue_input();
    void take_turn();
    void decrypt();
    [[nodiscard]] bool may_buffer_more();
    [[nodiscard]] bool holds_up_receivers() const;
    void stop_receiving_large();
    [[nodiscard]] std::size_t unsent_bytes() const { return closed_ ? 0 : queue_.bytes() + in_write_.size(); }
    [[nodiscard]] bool is_behind_with_party() const;
    void count_unsent();
    [[nodiscard]] bool may_take_frame() const;
    [[nodiscard]] std::size_t flush_bytes_max();
    void gather(std::size_t bytes_max);
    void seal(const SendQueue::Piece& piece);
    void write_now();
    void write_rest(std::size_t written);
    void write_part(std::size_t written, std::size_t bytes);
    void wrote_all();
    void await_writable();
    void refuse(const Error& error);
    // Ends the handshake with `last_frame`, which may be empty. The peer counts as hostile, as after a refusal.
    void send_and_close(ByteView last_frame, const std::string& why);

    std::uint64_t id_;
    Socket socket_;
    wire::SecureChannel channel_;
    Events events_;
    LinkLimits limits_;
    LinkStats& stats_;
    Scheduler& scheduler_;
    Payer payer_;
    std::shared_ptr<PartyBuffers> buffers_;
    std::size_t counted_unsent_ = 0;  // This connection's part of PartyBuffers::unsent_bytes.
    // Whether this connection counts toward PartyBuffers::receivers, or waits to do so.
    bool receives_large_ = false, waits_to_receive_ = false;
    std::chrono::steady_clock::time_point reading_since_;  // When a read began while `receives_large_` was true.
    // Times out the handshake, and afterward schedules the checks that the remote side is alive.
    boost::asio::steady_timer timer_;
    wire::ReplicaKeepalive keepalive_;
    std::string remote_;
    std::unique_ptr<std::uint8_t[]> read_buffer_;
    std::size_t read_buffer_bytes_ = 0;
    Bytes handshake_out_;
    SendQueue queue_;
    UnsentLimit unsent_limit_;
    CatchUpPacer pacer_;
    std::uint64_t written_ = 0;  // Number of bytes that the socket has accepted.
    Bytes in_write_;
    PeerReceiver receiver_;
    ByteView unread_;            // The part of `read_buffer_` that is not decrypted yet.
    std::vector<Bytes> frames_;  // Decrypted frames, of which those from `next_frame_` on are not delivered yet.
    std::size_t next_frame_ = 0;
    std::uint64_t read_at_us_ = 0;
    // Show whether the last read had to wait for more than its turn: Account::times_blocked at that read, and whether
    // the connection has stalled since.
    std::uint64_t times_blocked_ = 0;
    bool has_stalled_ = false;
    bool awaits_turn_ = false;
    // The injected rate limit, or 0. The timer expires when the bytes that are being written have taken their time.
    std::uint64_t bytes_per_s_ = 0;
    boost::asio::steady_timer rate_timer_;
    bool paused_ = false;  // True while reading is paused by pause().
    bool is_exempt_ = false;
    bool has_received_ = false;  // True once the remote side has sent a byte.
    bool reading_ = false;
    bool writing_ = false;
    bool awaits_writable_ = false;  // While true, only control frames are passed to the socket.
    bool awaits_flush_ = false;
    bool has_offered_fragments_ = false;
    bool up_ = false;
    bool closed_ = false;
    bool close_after_write_ = false;
    // Why this side ends the handshake. It is kept while the last frame is being sent to the remote side.
    std::string refusal_;
};

}  // namespace loyal::replica
