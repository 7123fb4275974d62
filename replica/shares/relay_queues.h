// RelayQueues separates a peer's relays from its other messages (docs/internals/shares.md). A correct peer relays what
// clients send to it. If it paid for that, a client could make the primary stop reading that peer's votes. The relays
// therefore wait for turns of their own, while the peer's connection is still read. Runs on the event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "replica/shares/scheduler.h"

namespace loyal::replica {

class RelayQueues {
 public:
    // Twice the relay quota (rule C2), because a correct peer repeats its relays.
    static constexpr std::size_t frames_max = 128, bytes_max = 4 * limits::envelope_bytes_max;
    using Handler = std::function<void(Bytes frame, const Payer& payer)>;

    // `scheduler` must run no jobs once this object is destroyed.
    explicit RelayQueues(Scheduler& scheduler) : scheduler_(scheduler) {}

    // Queues a RELAY for `handle`. Returns false if the peer's queue is full. The frame is then dropped, and a correct
    // peer sends it again unless the envelope is proposed anyway.
    [[nodiscard]] bool post(consensus::ReplicaId peer, Bytes frame, Handler handle) {
        Waiting& waiting = waiting_[peer];
        if (waiting.frames == frames_max || waiting.bytes + frame.size() > bytes_max) {
            return false;
        }
        ++waiting.frames;
        waiting.bytes += frame.size();
        const Payer payer = scheduler_.payer(relays_of(peer));
        const CpuTime receiving = received_byte_cost * static_cast<std::int64_t>(frame.size());
        payer.account->spend(receiving);
        scheduler_.payer(consensus::Principal::member(peer)).account->spend(-receiving);
        scheduler_.post_input(payer, [&waiting, payer, frame = std::move(frame), handle = std::move(handle)]() mutable {
            --waiting.frames;
            waiting.bytes -= frame.size();
            ++payer.account->requests;
            handle(std::move(frame), payer);
        });
        return true;
    }

 private:
    // About what the peer has paid to have a relay read and decrypted. That charge moves to its relays.
    static constexpr CpuTime received_byte_cost{2};

    struct Waiting {
        std::size_t frames = 0, bytes = 0;
    };

    Scheduler& scheduler_;
    std::map<consensus::ReplicaId, Waiting> waiting_;
};

}  // namespace loyal::replica
