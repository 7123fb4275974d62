#include "replica/shares/relay_queues.h"

#include "wire/codec.h"

namespace loyal::replica {
namespace {

constexpr std::chrono::milliseconds screening_interval{2};
// One screening covers the oldest relays up to this size, because the event loop decodes and hashes them.
constexpr std::size_t screened_bytes_max = std::size_t{256} << 10U;

}  // namespace

bool RelayQueues::post(consensus::ReplicaIndex peer, Bytes frame, Handler handle) {
    Queue& queue = queues_[peer];
    drop_obsolete(queue);
    if (queue.relays.size() == frames_max || queue.bytes + frame.size() > bytes_max) {
        return false;
    }
    const Payer payer = scheduler_.payer(relays_of(peer));
    // The peer has paid this to have the relay read. That charge moves to its relays.
    const CpuTime receiving = received_byte_cost * static_cast<std::int64_t>(frame.size());
    payer.account->spend(receiving);
    scheduler_.payer(consensus::Principal::member(peer)).account->spend(-receiving);
    queue.bytes += frame.size();
    queue.relays.push_back({std::move(frame), std::move(handle)});
    request_turn(queue, payer);
    return true;
}

void RelayQueues::request_turn(Queue& queue, const Payer& payer) {
    if (!queue.relays.empty() && !std::exchange(queue.has_turn, true)) {
        scheduler_.post_input(payer, [this, &queue, payer] { take_turn(queue, payer); });
    }
}

void RelayQueues::take_turn(Queue& queue, const Payer& payer) {
    drop_obsolete(queue);
    if (!queue.relays.empty()) {
        Relay relay = std::move(queue.relays.front());
        queue.relays.pop_front();
        queue.bytes -= relay.frame.size();
        ++payer.account->requests;
        relay.handle(std::move(relay.frame), payer);
        screen_backlog(queue, payer);
    }
    queue.has_turn = false;
    request_turn(queue, payer);
}

void RelayQueues::screen_backlog(Queue& queue, const Payer& payer) {
    const Scheduler::Clock::time_point now = Scheduler::Clock::now();
    if (queue.relays.size() < screened_frames_min || !queue.screening.expired() || now < queue.next_screening) {
        return;
    }
    ScreenTask task;
    std::size_t bytes = 0;
    for (Relay& relay : queue.relays) {
        if (bytes + relay.frame.size() > screened_bytes_max) {
            continue;
        }
        bytes += relay.frame.size();
        if (!std::exchange(relay.is_decoded, true)) {
            auto message = wire::decode_peer(context_, relay.frame);  // The verifier reports a malformed frame.
            if (auto* decoded = message ? std::get_if<consensus::Relay>(&*message) : nullptr) {
                relay.screened = std::make_shared<ScreenedEnvelope>(std::move(decoded->envelope));
            }
        }
        if (relay.screened) {
            task.envelopes.push_back(relay.screened);
        }
    }
    if (!task.envelopes.empty()) {
        task.charge = std::make_shared<const Charge>(payer, 0, CpuTime(), 0);
        queue.screening = task.charge;
        queue.next_screening = now + screening_interval;
        screen_(std::move(task));
    }
}

void RelayQueues::drop_obsolete(Queue& queue) {
    std::erase_if(queue.relays, [&queue](const Relay& relay) {
        const bool is_obsolete = relay.screened && relay.screened->is_obsolete;
        queue.bytes -= is_obsolete ? relay.frame.size() : 0;
        return is_obsolete;
    });
}

}  // namespace loyal::replica
