// PeerReceiver processes the decrypted frames of a connection to another replica (protocol rule W2). It reads the
// peer's process ID, reassembles fragmented frames, and measures how large messages arrive, for the estimate of the
// connection's rate (W1).
//
// The class does no I/O and reads no clock. Times are in microseconds on any monotonic clock. Single-threaded.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "wire/fragments.h"

namespace loyal::replica {

// Reports that more of a large message has arrived. The fields are those of consensus::Transfer.
struct Arrival {
    std::uint64_t bytes = 0;
    std::uint64_t elapsed_us = 0;
    bool is_proposal = false;
    bool is_relay = false;
};

class PeerReceiver {
 public:
    // Processes one read from the socket. `frames` holds the frames that the read completed, and `buffered_bytes` is
    // how much of the next one has arrived. On return, `frames` holds whole messages only, except that an invalid
    // fragment stays in it, so that it fails to decode and counts against the peer like any invalid message.
    //
    // Returns the progress of the large messages, at most once per send class. The caller must report it before the
    // frames, or the core would take it for the start of another message.
    [[nodiscard]] std::vector<Arrival> read(std::vector<Bytes>& frames, std::size_t buffered_bytes,
                                            std::uint64_t now_us);
    // Excludes a period in which this replica did not read from the socket from all transfer times.
    void was_paused_for(std::uint64_t elapsed_us);

    // Returns the process ID that the peer stated in its first control frame, or 0.
    [[nodiscard]] std::uint64_t process_id() const { return process_id_; }
    [[nodiscard]] std::size_t buffered_bytes() const { return reassembler_.buffered_bytes(); }

 private:
    // An incomplete message. Its bytes are timed from the end of the read that brought its beginning.
    struct Message {
        std::size_t arrived = 0;
        std::size_t reported = 0;  // The value of `arrived` at the last report.
        std::size_t timed = 0;     // The value of `arrived` at `timed_us`.
        std::optional<std::uint64_t> timed_us = {};
    };
    struct Meter {
        Message message;
        std::optional<Arrival> unreported;
    };
    void look_for_process_id(Bytes& frame);
    [[nodiscard]] bool reassemble(Bytes& frame, std::uint64_t now_us);
    static void measure(Meter& meter, std::uint64_t now_us);
    static void finish(Meter& meter, std::size_t frame_bytes, std::uint64_t now_us);
    [[nodiscard]] std::vector<Arrival> take_reports();

    wire::Reassembler reassembler_;
    // One meter per send class. That of the control class, which has no fragments, measures unfragmented frames.
    std::array<Meter, wire::send_classes> meters_;
    bool has_seen_control_ = false;
    std::uint64_t process_id_ = 0;
};

}  // namespace loyal::replica
