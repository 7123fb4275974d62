// SendQueue holds the frames that wait to be sent on one connection, and decides their order (protocol rule W2):
// - Control frames go first, so no frame overtakes a control frame that was queued before it.
// - The other classes share the rest by bytes: three parts for proposals, and one each for relays and bulk data.
// - Within a class, frames stay in order.
// - Proposals can be held back, without delaying the other classes.
//
// The class does no I/O. Single-threaded.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>

#include "base/bytes.h"
#include "wire/fragments.h"

namespace loyal::replica {

class SendQueue {
 public:
    // A whole frame, or the content of one fragment.
    struct Piece {
        SharedBytes frame;
        wire::SendClass send_class = wire::SendClass::control;
        std::size_t offset = 0, size = 0;

        [[nodiscard]] ByteView content() const { return ByteView(*frame).subspan(offset, size); }
        [[nodiscard]] bool is_fragment() const { return size < frame->size(); }
        [[nodiscard]] bool ends_frame() const { return offset + size == frame->size(); }
    };

    // Queues a frame, which must not be empty. A RELAY, VIEW-CHANGE or NEW-VIEW is skipped if an equal frame is waiting
    // or partly sent. Passing the same object twice queues it twice, which is how an injected fault duplicates it.
    void push(SharedBytes frame, wire::PeerFrameKind kind);
    // Removes and returns the next piece. has_ready() must be true.
    [[nodiscard]] Piece pop();
    // Drops the oldest frame, but a control frame only if no other can be dropped. A partly sent frame is never
    // dropped, because the receiver expects its rest. Returns false if there is nothing to drop.
    bool drop_oldest();
    // Lets only `bytes` more of proposals be taken, rounded up to a piece. Nullopt removes the limit.
    void limit_proposals(std::optional<std::size_t> bytes);

    // Returns true if a piece may be taken.
    [[nodiscard]] bool has_ready() const;
    [[nodiscard]] bool empty() const { return bytes_ == 0; }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }  // Returns the bytes that have not been taken yet.
    [[nodiscard]] std::size_t bytes(wire::SendClass send_class) const {
        return lanes_[static_cast<std::size_t>(send_class)].bytes;
    }
    [[nodiscard]] std::size_t frames(wire::SendClass send_class) const {
        return lanes_[static_cast<std::size_t>(send_class)].entries.size();
    }

 private:
    struct Entry {
        SharedBytes frame;
        std::uint64_t number = 0;  // Gives the order in which the frames of all classes were queued.
        bool is_unique = false;    // True if the frame is in `unique_`.
    };
    struct Lane {
        std::deque<Entry> entries;
        std::size_t bytes = 0;  // Number of bytes that have not been taken yet.
        std::size_t taken = 0;  // Number of bytes of the first frame that were already taken.
        // The virtual time at which the next piece is due (start-time fair queueing). The earliest lane goes next.
        std::uint64_t due = 0;
        std::optional<std::size_t> limit;  // Number of bytes that may still be taken.

        [[nodiscard]] bool is_ready() const { return !entries.empty() && limit != 0U; }
    };
    struct ByContent {
        bool operator()(const Bytes* a, const Bytes* b) const;
    };
    [[nodiscard]] std::size_t next_lane() const;
    void remove(Lane& lane, std::size_t index);

    std::array<Lane, wire::send_classes> lanes_;
    std::set<const Bytes*, ByContent> unique_;  // The queued frames that must not be queued again.
    std::size_t bytes_ = 0;
    std::uint64_t pushed_ = 0;
    std::uint64_t virtual_time_ = 0;
};

}  // namespace loyal::replica
