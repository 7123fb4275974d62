// SendGate holds each outgoing message until the log record that it depends on is durable (protocol rule D1). A message
// never waits for an unrelated record. For example, a PROPOSE does not wait for the votes cast in the same tick to be
// written. Waiting messages are released in the order of their records, and in submission order within one record.
//
// A replica whose log is stalled still follows view changes, so the gate keeps the messages of only the last two views.
// To the other replicas, a dropped message is one that the network lost. Single-threaded.
#pragma once

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "consensus/input_effect.h"

namespace loyal::replica {

class SendGate {
 public:
    // Sends a message by passing it to the callback `leave`. This happens immediately if the log record that the
    // message depends on is already durable. Otherwise the message is queued until then.
    template <class Leave>
    void submit(consensus::Send send, Leave&& leave) {
        if (send.after <= durable_) {
            let_go(std::move(send), leave);
            return;
        }
        if (std::holds_alternative<consensus::ViewChange>(send.message) && send.after > last_view_change_) {
            drop_before(std::exchange(last_view_change_, send.after));
        }
        waiting_[send.after].push_back(std::move(send));
        ++waiting_count_;
    }

    // Records that all log records up to and including `id` are durable. Each message that was waiting for them is
    // passed to the callback `leave`, which sends it.
    template <class Leave>
    void persisted(consensus::PersistId id, Leave&& leave) {
        durable_ = std::max(durable_, id);
        while (!waiting_.empty() && waiting_.begin()->first <= durable_) {
            auto batch = std::move(waiting_.begin()->second);
            waiting_.erase(waiting_.begin());
            waiting_count_ -= batch.size();
            for (consensus::Send& send : batch) {
                let_go(std::move(send), leave);
            }
        }
    }

    [[nodiscard]] consensus::PersistId durable() const { return durable_; }
    [[nodiscard]] std::size_t waiting() const { return waiting_count_; }

 private:
    template <class Leave>
    void let_go(consensus::Send send, Leave&& leave) {
        LOYAL_ASSERT(send.after <= durable_, "a message must not be sent before its log record is durable (D1)");
        leave(std::move(send));
    }

    void drop_before(consensus::PersistId id) {
        while (!waiting_.empty() && waiting_.begin()->first < id) {
            waiting_count_ -= waiting_.begin()->second.size();
            waiting_.erase(waiting_.begin());
        }
    }

    consensus::PersistId durable_;
    consensus::PersistId last_view_change_;  // The record of the last VIEW-CHANGE that had to wait.
    std::map<consensus::PersistId, std::vector<consensus::Send>> waiting_;
    std::size_t waiting_count_ = 0;
};

}  // namespace loyal::replica
