// ClusterMonitor polls the replicas' status once per second on its own thread, so that the plots have a history and a
// slow replica never delays the page.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/sync/condition_variable.h"
#include "cli/cluster/cluster_status.h"
#include "cli/console/command_lines.h"
#include "client/client.h"

namespace loyal::cli {

class ClusterMonitor {
 public:
    // Both arguments must outlive the monitor.
    ClusterMonitor(client::Client& client, const CommandLines& commands) : client_(client), commands_(commands) {}

    // Polls once and then starts the thread, which calls `after_poll` after each further poll. Fails with exit code 5
    // if the replicas do not know the client's key.
    [[nodiscard]] Answer<void> start(std::function<void()> after_poll);
    // Returns the latest result as the type Snapshot of lab/player/console/data.ts. Thread-safe.
    [[nodiscard]] Answer<Json> snapshot() const;
    // Returns a prefix that the client may read, or an empty one if it may read all keys or none. Thread-safe.
    [[nodiscard]] Bytes read_prefix() const;

 private:
    using Clock = std::chrono::steady_clock;
    struct Round {
        Clock::time_point at;
        ClusterStatus status;
    };

    void run(const std::stop_token& stop, const std::function<void()>& after_poll);
    // Updates the snapshot. Returns false if the replicas do not know the client's key.
    bool poll();
    [[nodiscard]] std::optional<double> measure_read_ms();

    client::Client& client_;
    const CommandLines& commands_;
    // Only the polling thread uses these three.
    std::optional<Round> previous_;
    std::deque<Json> samples_;
    std::size_t denied_probes_ = 0;

    mutable std::mutex mutex_;
    Answer<Json> snapshot_;
    Clock::time_point polled_at_;  // When the poll for `snapshot_` began.
    Bytes read_prefix_;
    StoppableConditionVariable pause_;
    std::jthread thread_;  // Declared last, so that it is joined before the other members are destroyed.
};

}  // namespace loyal::cli
