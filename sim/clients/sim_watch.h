// SimWatch: opens watches for a simulated client and checks their events against the list of committed changes.
// - Every change after the watch's start must be delivered exactly once, in order and with the right content.
// - A progress notification must never skip an undelivered change.
// A watch covers a key, a key range or all keys, and starts now or at a given revision. It is replaced by a new watch
// after a random time, or when its start revision has been compacted.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/session.h"
#include "sim/checkers/change_ledger.h"
#include "sim/devices/random.h"
#include "sim/scenario.h"

namespace loyal::sim {

class SimWatch {
 public:
    struct Outside {  // The parts of the simulation that the simulated watch uses. All of them must outlive it.
        client::Session& session;
        const ChangeLedger& ledger;
        std::function<std::uint64_t()> now_ms;
        std::function<kvstore::Revision()> completed;  // Returns the highest revision that any client has observed.
        std::function<void(const std::string&)> violation;
    };
    SimWatch(std::string name, Outside outside, const WorkloadShape& workload, Random random);

    void tick();
    // Keeps the current watch open for the rest of the run instead of replacing it periodically.
    void settle() { settled_ = true; }
    // Returns true if the watch has delivered every committed change in its range.
    [[nodiscard]] bool caught_up() const;
    [[nodiscard]] std::string waiting_for() const;
    [[nodiscard]] std::uint64_t delivered() const { return delivered_; }

 private:
    void begin(std::optional<kvstore::Revision> from);
    void leave();
    void on(const client::WatchNews& news);
    void on_changes(const client::WatchNews& news);
    void on_ended(const client::WatchNews& news);
    // Returns the committed change that the watch must deliver next, or null if it has delivered all changes in its key
    // range.
    [[nodiscard]] const kvstore::Change* next() const;
    [[nodiscard]] bool covers(const Bytes& key) const;
    void wrong(const std::string& what) const;

    std::string name_;
    Outside outside_;
    const WorkloadShape& workload_;
    Random random_;
    client::WatchOptions options_;
    client::WatchId id_;
    bool running_ = false, started_ = false, settled_ = false;
    kvstore::ChangeId at_;
    // Index into the list of committed changes. The search for the next change to deliver starts here. The watch has
    // either passed the earlier changes, or they are outside its key range.
    mutable std::size_t cursor_ = 0;
    // The highest store revision that any client had observed at the time when this watch was requested.
    kvstore::Revision completed_;
    // Earliest time, in ms, at which a new watch may be opened to replace the previous one.
    std::uint64_t begin_ms_ = 0;
    std::uint64_t end_ms_ = 0;
    std::uint64_t delivered_ = 0;
};

}  // namespace loyal::sim
