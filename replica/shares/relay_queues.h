// RelayQueues separates a peer's relays from its other messages (docs/internals/shares.md). A correct peer relays what
// clients send to it. If it paid for that, a client could make the primary stop reading that peer's votes. The relays
// therefore wait for turns of their own, while the peer's connection is still read.
//
// A client can also make relays obsolete faster than the primary verifies them, for example by sending it the same
// envelopes directly. The peer would blame the primary for the delay of the relays behind them (rule T7). The executor
// therefore screens a backlog, and the relays that would not be admitted are dropped without verification.
//
// Runs on the event loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "consensus/messages.h"
#include "replica/shares/scheduler.h"
#include "replica/shares/screen_task.h"

namespace loyal::replica {

class RelayQueues {
 public:
    // Twice the relay quota (rule C2), because a correct peer repeats its relays.
    static constexpr std::size_t frames_max = 128, bytes_max = 4 * limits::envelope_bytes_max;
    static constexpr std::size_t screened_frames_min = 4;
    using Handler = std::function<void(Bytes frame, const Payer& payer)>;

    // `scheduler` must run no jobs once this object is destroyed. `screen` passes a task to the executor.
    RelayQueues(Scheduler& scheduler, const consensus::ClusterContext& context, std::function<void(ScreenTask)> screen)
        : scheduler_(scheduler), context_(context), screen_(std::move(screen)) {}

    // Queues a RELAY for `handle`. Returns false if the peer's queue is full. The frame is then dropped, and a correct
    // peer sends it again unless the envelope is proposed anyway.
    [[nodiscard]] bool post(consensus::ReplicaIndex peer, Bytes frame, Handler handle);

 private:
    struct Relay {
        Bytes frame;
        Handler handle;
        bool is_decoded = false;
        std::shared_ptr<ScreenedEnvelope> screened = nullptr;  // Null unless the frame was decoded successfully.
    };
    struct Queue {
        std::deque<Relay> relays;
        std::size_t bytes = 0;
        bool has_turn = false;
        std::weak_ptr<const Charge> screening;  // Expires when the executor has finished the last ScreenTask.
        Scheduler::Clock::time_point next_screening;
    };
    void request_turn(Queue& queue, const Payer& payer);
    void take_turn(Queue& queue, const Payer& payer);
    void screen_backlog(Queue& queue, const Payer& payer);
    static void drop_obsolete(Queue& queue);

    Scheduler& scheduler_;
    const consensus::ClusterContext& context_;
    std::function<void(ScreenTask)> screen_;
    std::map<consensus::ReplicaIndex, Queue> queues_;
};

}  // namespace loyal::replica
