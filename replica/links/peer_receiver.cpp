#include "replica/links/peer_receiver.h"

#include <algorithm>
#include <utility>

#include "crypto/link.h"
#include "wire/framing.h"

namespace loyal::replica {
namespace {

constexpr auto unfragmented_meter = static_cast<std::size_t>(wire::SendClass::control);
constexpr auto proposal_meter = static_cast<std::size_t>(wire::SendClass::proposal);
constexpr auto relay_meter = static_cast<std::size_t>(wire::SendClass::relay);
// Subtracted from the size of an incomplete frame, so that an incomplete fragment never counts as a large message.
constexpr std::size_t fragment_overhead_bytes =
    wire::frame_prefix_bytes + wire::fragment_header_bytes + crypto::LinkCipher::overhead_bytes;

}  // namespace

std::vector<Arrival> PeerReceiver::read(std::vector<Bytes>& frames, std::size_t buffered_bytes, std::uint64_t now_us) {
    if (!frames.empty()) {
        finish(meters_[unfragmented_meter], frames.front().size(), now_us);
    }
    meters_[unfragmented_meter].message.arrived = buffered_bytes - std::min(buffered_bytes, fragment_overhead_bytes);
    for (Bytes& frame : frames) {
        if (wire::kind_of(frame) != wire::PeerFrameKind::fragment) {
            look_for_process_id(frame);
        } else if (!reassemble(frame, now_us)) {
            frame.clear();
        }
    }
    std::erase_if(frames, [](const Bytes& frame) { return frame.empty(); });
    for (Meter& meter : meters_) {
        if (meter.message.arrived > 0) {
            measure(meter, now_us);
        }
    }
    return take_reports();
}

// Only the first control frame is examined. Other classes end with bytes that a client chooses, and a client could make
// the peer seem to be a clone.
void PeerReceiver::look_for_process_id(Bytes& frame) {
    if (has_seen_control_) {
        return;
    }
    const ByteView offer = wire::fragments_offer();
    const bool has_offer = frame.size() > offer.size() && std::ranges::equal(ByteView(frame).last(offer.size()), offer);
    const std::size_t message_bytes = frame.size() - (has_offer ? offer.size() : 0);
    if (wire::send_class_of(wire::kind_of(frame), message_bytes) == wire::SendClass::control) {
        has_seen_control_ = true;
        frame.resize(message_bytes);
        process_id_ = wire::take_process_field(frame);
    }
}

// Returns true if `frame` must be delivered: it is an invalid fragment, or was replaced by the message that it ends.
bool PeerReceiver::reassemble(Bytes& frame, std::uint64_t now_us) {
    auto progress = reassembler_.add(frame);
    if (!progress) {
        return true;
    }
    Meter& meter = meters_[static_cast<std::size_t>(progress->send_class)];
    if (!progress->frame) {
        meter.message.arrived = progress->bytes;
        return false;
    }
    finish(meter, progress->bytes, now_us);
    frame = std::move(*progress->frame);
    return true;
}

// Every report needs a fragment's worth of progress, so that a peer cannot appear busy by sending single bytes.
void PeerReceiver::measure(Meter& meter, std::uint64_t now_us) {
    Message& message = meter.message;
    const bool is_due = message.arrived >= message.reported + wire::fragment_bytes;
    if (is_due) {
        Arrival arrival = meter.unreported.value_or(Arrival{});
        if (message.timed_us) {
            arrival.bytes += message.arrived - message.timed;
            arrival.elapsed_us += std::max(now_us, *message.timed_us + 1) - *message.timed_us;
        }
        meter.unreported = arrival;
        message.reported = message.arrived;
    }
    if (is_due || !message.timed_us) {
        message.timed = message.arrived;
        message.timed_us = now_us;
    }
}

// A message that arrived within one read is not reported, because its transfer time is unknown.
void PeerReceiver::finish(Meter& meter, std::size_t frame_bytes, std::uint64_t now_us) {
    if (meter.message.timed_us && frame_bytes > wire::fragment_bytes + wire::fragment_header_bytes) {
        meter.message.arrived = frame_bytes;
        meter.message.reported = 0;
        measure(meter, now_us);
    }
    meter.message = {};
}

std::vector<Arrival> PeerReceiver::take_reports() {
    std::vector<Arrival> reports;
    for (std::size_t index = 0; index < meters_.size(); ++index) {
        if (auto arrival = std::exchange(meters_[index].unreported, std::nullopt)) {
            // The content of an unfragmented frame is unknown until it is complete and decrypted.
            arrival->is_proposal = index == proposal_meter || index == unfragmented_meter;
            arrival->is_relay = index == relay_meter;
            reports.push_back(*arrival);
        }
    }
    return reports;
}

void PeerReceiver::was_paused_for(std::uint64_t elapsed_us) {
    for (Meter& meter : meters_) {
        if (meter.message.timed_us) {
            *meter.message.timed_us += elapsed_us;
        }
    }
}

}  // namespace loyal::replica
