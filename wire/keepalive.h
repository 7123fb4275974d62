// Keepalive frames, and the detection of a connection that has gone silent (protocol rule W4). TCP cannot detect that,
// because a proxy may acknowledge bytes without delivering them. This code does no I/O and reads no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace loyal::wire {

// Each keepalive is an ordinary message. The receiver recognizes its exact bytes, so those must never change.
//
// Returns the keepalive between replicas: a CLOCK-ANSWER that matches no probe.
[[nodiscard]] Bytes peer_keepalive();
// Returns a client's keepalive: a READ of an impossible epoch.
[[nodiscard]] Bytes client_keepalive();
// Returns a replica's keepalive to a client: a REFUSAL that matches no request.
[[nodiscard]] Bytes replica_keepalive();

// SilenceDetector decides when the other side of a connection has been silent for too long. It measures time in
// checks, which its owner makes about once a second while it waits for input. A pause of this process therefore
// counts as one check.
class SilenceDetector {
 public:
    static constexpr std::uint64_t usual_limit = 10;
    // The bytes of an incomplete frame are not authenticated yet, so they do not reset the count of silent checks. They
    // only offset past silence, at this rate.
    static constexpr std::size_t bytes_per_check = 1'000;
    // A doubled limit returns to its first value after this many checks without a long silence.
    static constexpr std::uint64_t steady_checks = 60;

    SilenceDetector() = default;
    explicit SilenceDetector(std::uint64_t limit) : first_limit_(limit), limit_(limit) {}

    // Records received bytes. `completes_frame` is true if they completed a frame that passed authentication, and
    // `buffered_bytes` is how much of the next frame has arrived.
    void received(bool completes_frame, std::size_t buffered_bytes);
    // Records that a request was sent. If no byte arrives within half of the limit, the connection counts as silent.
    // That leaves time to renew a lease of 10 s on the next connection.
    void sent_request() { waiting_ = waiting_checks(); }
    // Makes one check, and returns true if the connection must be closed.
    [[nodiscard]] bool check();
    // Returns the detector for the connection that replaces this one. If this one was silent for too long, the limit
    // doubles, up to four times its first value, in case the network is only slow.
    [[nodiscard]] SilenceDetector successor() const;

    // Returns the number of checks since the one that followed the last complete frame.
    [[nodiscard]] std::uint64_t silent_checks() const { return without_frame_; }
    // Returns the number of checks since the first request after which nothing has arrived, or 0.
    [[nodiscard]] std::uint64_t waiting_checks() const { return waiting_.value_or(0); }

 private:
    std::uint64_t first_limit_ = usual_limit, limit_ = usual_limit;
    std::uint64_t without_frame_ = 0, steady_ = 0;
    std::uint64_t missing_bytes_ = 0;  // How far the next frame is behind `bytes_per_check`.
    std::optional<std::uint64_t> waiting_;
    std::size_t buffered_bytes_ = 0, checked_bytes_ = 0;  // Now, and at the last check.
    bool has_frame_ = false;                              // Since the last check.
    bool has_expired_ = false;
};

// ReplicaKeepalive makes the decisions of a replica's end of one connection, to a peer or a client.
class ReplicaKeepalive {
 public:
    // The limit for a client. It is longer than any limit of the client, which is the side that can reconnect.
    static constexpr std::uint64_t client_limit = 45;

    // Makes `detector` decide when the connection has been silent for too long.
    void detect_silence(const SilenceDetector& detector) { silence_ = detector; }
    [[nodiscard]] const SilenceDetector& silence() const { return silence_; }

    void read_bytes() { has_read_ = true; }
    // Records that the bytes were decrypted. The arguments are those of SilenceDetector::received().
    void received(bool completes_frame, std::size_t buffered_bytes) {
        silence_.received(completes_frame, buffered_bytes);
    }
    void wrote() { checks_since_sent_ = 0; }

    // Each check calls these two functions. The first returns true if the connection must be closed, and the second if
    // a keepalive must be sent. `is_reading` is false while the replica holds back the remote side's bytes.
    [[nodiscard]] bool must_close(bool is_reading);
    [[nodiscard]] bool must_send(bool is_reading, bool to_peer);

 private:
    SilenceDetector silence_;
    bool has_read_ = false;  // Since the last check.
    unsigned checks_since_sent_ = 0;
};

// ClientKeepalive makes the decisions of a client's end of its successive connections to one replica.
class ClientKeepalive {
 public:
    enum class Step : std::uint8_t { wait, send, close };

    void connected();
    void sent_request() { silence_.sent_request(); }
    void received(bool completes_frame, std::size_t buffered_bytes) {
        silence_.received(completes_frame, buffered_bytes);
    }
    // Makes one check, and returns whether to send a keepalive or to close the connection.
    [[nodiscard]] Step check();

 private:
    SilenceDetector silence_;
    std::uint64_t checks_ = 0;
};

}  // namespace loyal::wire
