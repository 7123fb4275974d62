// Turns divides the time of the server's thread between connections. Work waits in *lanes* and runs in short *turns*,
// between which the server polls its sockets. Work that cannot be divided runs on worker threads.
//
// A turn gives equal time to four round robins: the lanes that serve all connections, the connections that were idle
// and now have little to do, the new connections that have little to do, and the busy connections. A keep-alive
// therefore waits for a turn, and not for a round of all busy connections or of a crowd that has just connected.
#pragma once

#include <array>
#include <chrono>
#include <list>
#include <memory>
#include <vector>

#include "gateway/transport/job_thread.h"

namespace loyal::gateway {

class Turns;
using Task = std::function<void()>;
// A part of some limit, which is returned when its last copy is destroyed. That must happen on the server's thread.
using Reservation = std::shared_ptr<void>;

// A queue of tasks that run in order on the server's thread, and never from within a method of the lane.
class Lane : public std::enable_shared_from_this<Lane> {
 public:
    enum class Kind : std::uint8_t {
        connection,
        shared,   // Serves all connections.
        fan_out,  // Like `shared`, but if a task wakes many connections, they count as busy.
    };
    // A connection stops reading while its waiting requests have this size.
    static constexpr std::size_t input_bytes_max = 4U << 20U;

    Lane(Turns& turns, Kind kind) : turns_(turns), kind_(kind) {}

    // A bulk task may take about a millisecond, and makes its connection busy. Any other should be much shorter.
    void add(Task task, bool is_bulk = false);
    void add_bulk(Task task) { add(std::move(task), true); }
    void post(Task task, bool is_bulk = false);  // Like add(), but callable from any thread.
    // Runs `work`, which processes about `bytes` bytes, on a worker thread, and then `done` in this lane. Neither
    // starts after `stop` is requested. Both are destroyed on the server's thread.
    void offload(std::size_t bytes, Task work, Task done, std::stop_token stop = {});

    [[nodiscard]] Reservation hold_input(std::size_t bytes);  // Counts toward input_bytes_max.
    [[nodiscard]] bool wants_input() const { return input_bytes_ < input_bytes_max; }
    [[nodiscard]] Turns& turns() const { return turns_; }

    Task on_input_wanted;  // If set, it moves into the lane when wants_input() has become true again.

 private:
    friend class Turns;
    struct Entry {
        Task task;
        bool is_bulk = false;
    };
    struct Job {
        Task work, done;
        std::stop_token stop;
    };
    struct Jobs {
        std::list<Job> waiting;
        std::size_t started = 0;
    };
    static constexpr std::size_t worker_count = 3;  // One per order of size, so that no job waits for far larger ones.

    void start_jobs(std::size_t worker);

    Turns& turns_;
    Kind kind_;
    std::deque<Entry> tasks_;
    std::array<Jobs, worker_count> jobs_;
    std::size_t input_bytes_ = 0;
    std::size_t streak_ = 0;  // The tasks that have run since the lane reached the front of its round robin.
    std::size_t age_ = 0;     // The tasks that have ever run.
    bool is_scheduled_ = false;
    bool is_held_back_ = false;  // True if it waits among the busy lanes only because of the task that woke it.
};
using LanePtr = std::shared_ptr<Lane>;

class Turns {
 public:
    using Now = std::function<std::chrono::steady_clock::time_point()>;
    static constexpr std::chrono::milliseconds slice{1};  // The time of one round robin in one turn.

    explicit Turns(Now now = std::chrono::steady_clock::now) : now_(std::move(now)) {}
    ~Turns() { stop(); }
    Turns(const Turns&) = delete;
    Turns& operator=(const Turns&) = delete;

    // `wake` must schedule run(), and is called from any thread. Until start(), jobs run in turns instead of on
    // threads.
    void start(Task wake);
    void stop();  // Waits for the running jobs, and discards all other work, including any that is added later.
    bool run();   // Runs one turn. Returns false if there was no task.

    [[nodiscard]] LanePtr open(Lane::Kind kind = Lane::Kind::connection) { return std::make_shared<Lane>(*this, kind); }
    [[nodiscard]] const LanePtr& common() const { return common_; }  // A shared lane for very short tasks.
    // Returns the lane of the running task, or else common().
    [[nodiscard]] const LanePtr& current() const { return current_ ? current_ : common_; }
    // Returns true if the running task should leave its remaining work to another task.
    [[nodiscard]] bool is_over() const { return now_() >= slice_end_; }
    void end_slice() { slice_end_ = {}; }  // For a task that starts expensive work outside any lane.
    [[nodiscard]] bool has_stopped() const { return has_stopped_; }
    // Drops a reference on a worker thread, because freeing many small objects takes long.
    void discard(std::shared_ptr<void> garbage);

 private:
    friend class Lane;
    using Round = std::deque<LanePtr>;

    [[nodiscard]] std::array<Round*, 4> rounds() { return {&shared_, &fresh_, &new_, &busy_}; }
    void schedule(Lane& lane);
    void request_turn();
    void serve(Round& round);

    Now now_;
    Round shared_, fresh_, new_, busy_;
    LanePtr common_ = open(Lane::Kind::shared), current_;
    std::chrono::steady_clock::time_point slice_end_;
    std::size_t fresh_wakes_ = 0;  // How many more lanes the running task may add to `fresh_` or `new_`.

    std::mutex mutex_;  // Guards the next four. Only the server's thread changes `wake_` and `has_stopped_`.
    Task wake_;
    std::vector<std::pair<LanePtr, Lane::Entry>> posted_;
    bool is_requested_ = false, has_stopped_ = false;

    std::array<JobThread, Lane::worker_count> workers_{JobThread("small-jobs"), JobThread("medium-jobs"),
                                                       JobThread("large-jobs")};
    JobThread collector_{"discard"};
};

}  // namespace loyal::gateway
