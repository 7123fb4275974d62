// Scheduler divides the event loop's time among the principals, and decides when a party may bring more work
// (docs/internals/shares.md). Everything that an input makes the loop do runs as a short job in its principal's turn.
// After each slice of turns, the loop serves its sockets and timers again.
//
// Runs on the event loop. Jobs are invoked by the loop, and from inside no method of this class but post_and_serve().
#pragma once

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "replica/shares/account.h"
#include "replica/shares/fair_queue.h"
#include "replica/shares/throttle_log.h"

namespace loyal::replica {

// How long the event loop has run, and how long it has waited for a core.
struct LoopTimes {
    std::uint64_t ran_ns = 0, waited_ns = 0;
};

struct SchedulerHooks {
    // Called at the end of every turn. Its time is charged to the turn's principal.
    std::function<void(const consensus::Principal&)> after_turn = [](const consensus::Principal&) {};
    // Called after every slice of turns. `has_more` is true if further jobs are ready.
    std::function<void(bool has_more)> after_slice = [](bool) {};
    // Returns true if the replica depends on this party's messages at the moment, so that it gets no CPU limit.
    std::function<bool(const consensus::Party&)> is_needed = [](const consensus::Party&) { return false; };
    std::function<bool()> writes_wait = [] { return false; };  // See cpu_limits().
    std::function<LoopTimes()> thread_times = [] { return LoopTimes(); };
    // The number of peers whose relays may be limited. Their timeouts must not be enough to replace the primary.
    std::size_t limited_relays_max = 0;
};

class Scheduler {
 public:
    using Job = std::function<void()>;
    using Clock = std::chrono::steady_clock;
    static constexpr std::size_t kinds = 3;

    explicit Scheduler(boost::asio::io_context& loop, SchedulerHooks hooks = {});

    [[nodiscard]] Payer payer(const consensus::Principal& principal);
    // Queues a job that takes new input from a party. It waits while the party is above its share. The job must do
    // little work, or stop when may_continue() returns false.
    void post_input(const Payer& payer, Job job);
    // Calls `post`, which may queue jobs. If the scheduler has been idle, it then runs them before it returns, which
    // saves a round of the event loop. Only a handler of the loop may call it.
    template <class Post>
    void post_and_serve(const Post& post) {
        const Clock::time_point now = Clock::now();
        if (is_scheduled_ || now < busy_until_) {
            return post();
        }
        is_scheduled_ = true;
        post();
        serve(now);
    }
    // Queues a job that finishes work which the replica has already accepted. The caller must bound their number.
    void post_result(const Payer& payer, Job job);
    // Like post_result(), for a job that causes about `later_work` outside the turns. That time counts for the slice
    // and for the order of the turns, but not for the account. The party's other jobs do not wait behind these.
    void post_with_later_work(const Payer& payer, CpuTime later_work, Job job);
    // Returns true if the job that is running may take another input.
    [[nodiscard]] bool may_continue(const Payer& payer);
    // Returns true if the party has used more CPU time than its limit allows so far.
    [[nodiscard]] bool is_in_debt(const Payer& payer, Clock::time_point now = Clock::now()) const;
    // Charges for event loop time that could not wait for a turn, so that the party's next input waits longer.
    void charge(const Payer& payer, CpuTime time);
    // Resumes the parties that are within their share again. A timer does that too, but later.
    void resume();
    // Returns how many times as long the event loop's work has recently taken because it had to wait for a core. The
    // result is 1 while no party is busy.
    [[nodiscard]] double contention() const { return loop_runs_ > 0 ? 1 + loop_waits_ / loop_runs_ : 1; }
    // Runs no more jobs.
    void stop();

    [[nodiscard]] ThrottleLog& throttles() { return throttles_; }
    [[nodiscard]] const ThrottleLog& throttles() const { return throttles_; }
    // Returns the sum over all parties of one kind, indexed by consensus::Party::Kind.
    [[nodiscard]] const Usage& usage(std::size_t kind) const { return *usage_.at(kind); }

 private:
    enum Lane : std::uint8_t { result_lane, input_lane, later_work_lane };
    struct Task {
        Payer payer;
        Job job;
        CpuTime later_work = {};
    };
    void schedule();
    void serve(Clock::time_point now);
    [[nodiscard]] CpuTime cpu_time_of_turn(CpuTime elapsed, Clock::time_point now);
    void read_cpu_clock(Clock::time_point now);
    void block(Task task, consensus::Resource resource);
    void resume_later();
    // Returns the resource of which the party has more than its share. A party that `is_blocked` must get clearly below
    // its share, so that it does not bring its inputs one at a time.
    [[nodiscard]] std::optional<consensus::Resource> excess_of(const Payer& payer, bool is_blocked,
                                                               Clock::time_point now) const;
    void review(Clock::time_point now);
    [[nodiscard]] bool may_limit_relays(const consensus::Party& relays, bool is_above_limit, Clock::time_point now);
    void adjust_slack(bool is_short, double reviews);
    [[nodiscard]] bool is_short_of_cpu(Clock::duration elapsed);

    boost::asio::io_context& loop_;
    SchedulerHooks hooks_;
    std::array<std::shared_ptr<Usage>, kinds> usage_;
    std::map<consensus::Party, std::shared_ptr<Account>> accounts_;
    FairQueue<Task> queue_;
    std::map<consensus::Party, Clock::time_point> limited_relays_;  // When each was last under a CPU limit.
    std::map<consensus::Party, Payer> blocked_;
    ThrottleLog throttles_;
    boost::asio::steady_timer timer_;
    Clock::time_point turn_ends_, busy_until_, reviewed_at_ = Clock::now();
    Clock::time_point cpu_read_at_;
    CpuTime cpu_charged_until_{};  // The thread's CPU time at `cpu_read_at_`, plus the short turns since then.
    std::optional<double> slack_;  // The factor by which the CPU limits are raised, or nullopt if none apply.
    std::optional<LoopTimes> thread_times_;  // At the last review, if it needed them.
    double loop_runs_ = 0, loop_waits_ = 0;  // The recent averages of those times, as fractions of all time.
    // Expires with this object, because the loop may still hold its handlers then.
    const std::shared_ptr<bool> lifetime_ = std::make_shared<bool>();
    bool clients_contend_ = false;  // True while limits apply and several client parties send requests.
    bool is_scheduled_ = false, is_timer_set_ = false, stopped_ = false;
};

}  // namespace loyal::replica
