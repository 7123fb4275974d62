#include "replica/links/send_queue.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"

namespace loyal::replica {
namespace {

constexpr auto control_lane = static_cast<std::size_t>(wire::SendClass::control);
// The virtual time that one byte costs, by send class. A class's share is inversely proportional to it.
constexpr std::array<std::uint64_t, wire::send_classes> cost_per_byte{0, 1, 3, 3};

// Returns true for the messages that the core retransmits on a timer, and that can be large.
bool is_retransmitted(wire::PeerFrameKind kind) {
    return kind == wire::PeerFrameKind::relay || kind == wire::PeerFrameKind::view_change ||
           kind == wire::PeerFrameKind::new_view;
}

}  // namespace

bool SendQueue::ByContent::operator()(const Bytes* a, const Bytes* b) const {
    return a->size() != b->size() ? a->size() < b->size() : std::memcmp(a->data(), b->data(), a->size()) < 0;
}

void SendQueue::push(SharedBytes frame, wire::PeerFrameKind kind) {
    bool is_unique = false;
    if (is_retransmitted(kind)) {
        const auto [equal, is_new] = unique_.insert(frame.get());
        if (*equal != frame.get()) {
            return;
        }
        is_unique = is_new;
    }
    Lane& lane = lanes_[static_cast<std::size_t>(wire::send_class_of(kind, frame->size()))];
    if (lane.entries.empty()) {
        lane.due = std::max(lane.due, virtual_time_);  // An idle class does not save up its share.
    }
    bytes_ += frame->size();
    lane.bytes += frame->size();
    lane.entries.push_back({std::move(frame), pushed_++, is_unique});
}

void SendQueue::limit_proposals(std::optional<std::size_t> bytes) {
    Lane& lane = lanes_[std::to_underlying(wire::SendClass::proposal)];
    lane.due = std::max(lane.due, virtual_time_);  // A held class does not save up its share either.
    lane.limit = bytes;
}

bool SendQueue::has_ready() const {
    return std::ranges::any_of(lanes_, &Lane::is_ready);
}

std::size_t SendQueue::next_lane() const {
    if (!lanes_[control_lane].entries.empty()) {
        return control_lane;
    }
    std::size_t next = control_lane;
    for (std::size_t i = control_lane + 1; i < lanes_.size(); ++i) {
        if (lanes_[i].is_ready() && (next == control_lane || lanes_[i].due < lanes_[next].due)) {
            next = i;
        }
    }
    return next;
}

SendQueue::Piece SendQueue::pop() {
    LOYAL_ASSERT(has_ready(), "pop() requires a frame that may be sent");
    const std::size_t index = next_lane();
    Lane& lane = lanes_[index];
    const SharedBytes& frame = lane.entries.front().frame;
    Piece piece{frame, static_cast<wire::SendClass>(index), lane.taken, frame->size() - lane.taken};
    if (index != control_lane) {
        piece.size = std::min(piece.size, wire::fragment_bytes);
        virtual_time_ = lane.due;
        lane.due += piece.size * cost_per_byte[index];
    }
    bytes_ -= piece.size;
    lane.bytes -= piece.size;
    lane.taken += piece.size;
    if (lane.limit) {
        *lane.limit -= std::min(*lane.limit, piece.size);
    }
    if (piece.ends_frame()) {
        lane.taken = 0;
        remove(lane, 0);
    }
    return piece;
}

bool SendQueue::drop_oldest() {
    const auto first_whole = [](const Lane& lane) -> std::size_t { return lane.taken > 0 ? 1 : 0; };
    const auto age_of = [&](const Lane& lane) { return pushed_ - lane.entries[first_whole(lane)].number; };
    Lane* oldest = nullptr;
    for (std::size_t i = control_lane + 1; i < lanes_.size(); ++i) {
        Lane& lane = lanes_[i];
        if (first_whole(lane) < lane.entries.size() && (oldest == nullptr || age_of(lane) > age_of(*oldest))) {
            oldest = &lane;
        }
    }
    Lane& lane = oldest != nullptr ? *oldest : lanes_[control_lane];
    if (lane.entries.empty()) {
        return false;
    }
    const std::size_t size = lane.entries[first_whole(lane)].frame->size();
    bytes_ -= size;
    lane.bytes -= size;
    remove(lane, first_whole(lane));
    return true;
}

void SendQueue::remove(Lane& lane, std::size_t index) {
    const auto entry = lane.entries.begin() + static_cast<std::ptrdiff_t>(index);
    if (entry->is_unique) {
        unique_.erase(entry->frame.get());
    }
    lane.entries.erase(entry);
}

}  // namespace loyal::replica
