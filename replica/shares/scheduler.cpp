#include "replica/shares/scheduler.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cmath>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "replica/shares/cpu_limits.h"

namespace loyal::replica {
namespace {

using consensus::Party;
using consensus::Resource;
using Seconds = std::chrono::duration<double>;
using namespace std::chrono_literals;

constexpr auto turn_length = 500us, slice_length = 1000us;
constexpr auto short_turn = 100us, cpu_reading_lasts = 2000us;
constexpr auto resume_interval = 2ms;
constexpr auto review_interval = 25ms;
// A party under a CPU limit may save up its allowance for this long.
constexpr auto saved_allowance_max = 20ms;
// The estimated work that a party may have queued, normally and while it competes for CPU time with others. One input
// may exceed it.
constexpr CpuTime queued_work_max = 50ms, contended_queued_work_max = 5ms;
// A backlog of relays stays in RelayQueues, where the obsolete ones can still be dropped.
constexpr CpuTime queued_relay_work_max = 1ms;
// The limits themselves end a shortage of CPU. Each review therefore only raises or lowers them by a factor, and they
// are removed at `slack_max`. A flood then gets the idle time, but cannot build up a backlog all at once.
constexpr double slack_growth = 1.05, slack_drop = 1.4, slack_max = 16;
// A backup replica whose relays were delayed may suspect the primary for this long (T7).
constexpr auto relay_delay_remembered = 10s;
// A party is no rival once it has had no new or unfinished request for this long, however busy it was before.
constexpr auto rival_lasts = 150ms;
// For long work, a client is a rival at a far lower rate than for the CPU limits, because each of its requests can wait
// for that work. A status poll every second rarely reaches it.
constexpr double delayed_rival_requests_per_s = 2;
// The weight of the last review in the averages.
constexpr double review_weight = 0.075;
// The same for the averages that show a shortage. A single preemption must not look like one.
constexpr double shortage_weight = 0.3;
// The limit on all clients together does not stop a party that has less than this queued.
constexpr std::size_t little_inputs = 64, little_bytes = std::size_t{64} << 10U;

Scheduler::Clock::duration time_to_pay(std::int64_t cpu_ns, double cpu_limit) {
    return CpuTime(static_cast<std::int64_t>(static_cast<double>(cpu_ns) / cpu_limit));
}

}  // namespace

Scheduler::Scheduler(boost::asio::io_context& loop, SchedulerHooks hooks)
    : loop_(loop), hooks_(std::move(hooks)), timer_(loop) {
    std::ranges::generate(usage_, [] { return std::make_shared<Usage>(); });
}

Payer Scheduler::payer(const consensus::Principal& principal) {
    std::shared_ptr<Account>& account = accounts_[principal.party];
    if (!account) {
        account = std::make_shared<Account>(usage_.at(std::to_underlying(principal.party.kind)));
    }
    return {principal, account};
}

void Scheduler::post_input(const Payer& payer, Job job) {
    queue_.push({payer.principal, input_lane}, {payer, std::move(job)});
    schedule();
}

void Scheduler::post_result(const Payer& payer, Job job) {
    queue_.push({payer.principal, result_lane}, {payer, std::move(job)});
    schedule();
}

void Scheduler::post_with_later_work(const Payer& payer, CpuTime later_work, Job job) {
    queue_.push({payer.principal, later_work_lane}, {payer, std::move(job), later_work});
    schedule();
}

void Scheduler::charge(const Payer& payer, CpuTime time) {
    queue_.charge({payer.principal, input_lane}, time);
    payer.account->spend(time);
}

void Scheduler::stop() {
    stopped_ = true;
    timer_.cancel();
}

void Scheduler::schedule() {
    if (stopped_ || !queue_.has_ready() || std::exchange(is_scheduled_, true)) {
        return;
    }
    boost::asio::post(loop_, [this, lifetime = std::weak_ptr(lifetime_)] {
        if (!lifetime.expired()) {
            serve(Clock::now());
        }
    });
}

void Scheduler::serve(Clock::time_point now) {
    if (now - reviewed_at_ >= review_interval) {
        review(now);
    }
    if (now - cpu_read_at_ > cpu_reading_lasts) {
        read_cpu_clock(now);
    }
    const Clock::time_point began = now;
    Clock::time_point slice_ends = now + slice_length;
    while (!stopped_ && queue_.has_ready() && now < slice_ends) {
        auto [flow, task] = queue_.pop();
        if (const auto excess = flow.lane == input_lane ? excess_of(task.payer, false, now) : std::nullopt) {
            block(std::move(task), *excess);
            continue;
        }
        turn_ends_ = now + turn_length;
        std::exchange(task.job, nullptr)();
        hooks_.after_turn(flow.principal);
        const Clock::time_point turn_began = std::exchange(now, Clock::now());
        const CpuTime used = cpu_time_of_turn(now - turn_began, now);
        slice_ends -= task.later_work;
        queue_.charge(flow, used + task.later_work);
        task.payer.account->spend(used);
    }
    if (!stopped_) {
        hooks_.after_slice(queue_.has_ready());
    }
    busy_until_ = now + (now - began);  // Other sockets get as much time before a job runs without waiting again.
    is_scheduled_ = false;
    resume();
}

// Reading the thread's CPU clock is a system call, which would add 5 % to a single read. A short turn was hardly
// preempted, so its elapsed time counts. A longer one pays at most for the CPU time that no other turn has paid for.
CpuTime Scheduler::cpu_time_of_turn(CpuTime elapsed, Clock::time_point now) {
    if (elapsed <= short_turn) {
        cpu_charged_until_ += elapsed;
        return elapsed;
    }
    const CpuTime before = cpu_charged_until_;
    read_cpu_clock(now);
    return std::clamp(cpu_charged_until_ - before, CpuTime(), elapsed);
}

void Scheduler::read_cpu_clock(Clock::time_point now) {
    cpu_charged_until_ = thread_cpu_time();
    cpu_read_at_ = now;
}

bool Scheduler::may_continue(const Payer& payer) {
    const Clock::time_point now = Clock::now();
    return !stopped_ && now < turn_ends_ && !excess_of(payer, false, now);
}

// ---- Shares

std::optional<Resource> Scheduler::excess_of(const Payer& payer, bool is_blocked, Clock::time_point now) const {
    const Account& account = *payer.account;
    const auto is_over = [is_blocked](const Usage& usage, std::size_t inputs_max, std::size_t bytes_max) {
        const std::size_t eighths = is_blocked ? 7 : 8;
        return usage.inputs >= inputs_max / 8 * eighths || usage.bytes >= bytes_max / 8 * eighths;
    };
    const bool has_little = account.own.inputs < little_inputs && account.own.bytes < little_bytes;
    if (is_over(account.own, limits::party_inputs_max, limits::party_input_bytes_max) ||
        (payer.principal.party.kind == Party::Kind::client && !has_little &&
         is_over(*account.of_kind, limits::client_inputs_max, limits::client_input_bytes_max))) {
        return Resource::queue;
    }
    const bool is_contended =
        account.cpu_limit || (clients_contend_ && payer.principal.party.kind == Party::Kind::client);
    const auto contended_max = std::chrono::duration_cast<CpuTime>(contended_queued_work_max * slack_.value_or(1));
    const CpuTime work_max = relaying_peer(payer.principal.party) ? queued_relay_work_max
                             : is_contended                       ? std::min(contended_max, queued_work_max)
                                                                  : queued_work_max;
    if (account.own.estimated_ns > work_max.count() && !hooks_.is_needed(payer.principal.party)) {
        return Resource::queue;
    }
    return is_in_debt(payer, now) ? std::optional(Resource::cpu) : std::nullopt;
}

bool Scheduler::is_in_debt(const Payer& payer, Clock::time_point now) const {
    Account& account = *payer.account;
    if (!account.cpu_limit) {
        return false;
    }
    const std::int64_t spent_ns = account.own.spent_ns;
    account.paid_at = std::max(account.paid_at, now - saved_allowance_max) +
                      time_to_pay(spent_ns - std::exchange(account.paid_ns, spent_ns), *account.cpu_limit);
    return account.paid_at > now && !hooks_.is_needed(payer.principal.party);
}

void Scheduler::block(Task task, Resource resource) {
    const Flow flow{task.payer.principal, input_lane};
    if (const auto peer = relaying_peer(flow.principal.party); !peer) {
        throttles_.add(flow.principal, resource);
    } else if (resource == Resource::cpu) {  // Any burst of relays fills their short queue.
        throttles_.add(consensus::Principal::member(*peer), Resource::writes);
    }
    ++task.payer.account->times_blocked;
    blocked_.emplace(flow.principal.party, task.payer);
    queue_.put_back(flow, std::move(task));
    queue_.block(flow, true);
}

void Scheduler::resume() {
    if (!blocked_.empty()) {
        const Clock::time_point now = Clock::now();
        std::erase_if(blocked_, [&](const auto& entry) {
            const bool is_within_share = !excess_of(entry.second, true, now);
            if (is_within_share) {
                queue_.block({entry.second.principal, input_lane}, false);
            }
            return is_within_share;
        });
        resume_later();
    }
    schedule();
}

void Scheduler::resume_later() {
    if (stopped_ || blocked_.empty() || std::exchange(is_timer_set_, true)) {
        return;
    }
    timer_.expires_after(resume_interval);
    timer_.async_wait([this, lifetime = std::weak_ptr(lifetime_)](const boost::system::error_code& error) {
        if (!error && !lifetime.expired()) {
            is_timer_set_ = false;
            if (const Clock::time_point now = Clock::now(); now - reviewed_at_ >= review_interval) {
                review(now);
            }
            resume();
        }
    });
}

// ---- CPU limits

void Scheduler::review(Clock::time_point now) {
    const Clock::duration elapsed = now - std::exchange(reviewed_at_, now);
    const double elapsed_s = Seconds(elapsed).count();
    std::erase_if(accounts_, [now](const auto& entry) {
        const Account& account = *entry.second;
        return entry.second.use_count() == 1 && account.own.spent_ns == account.reviewed_ns && account.paid_at <= now &&
               account.requests_per_s < delayed_rival_requests_per_s && account.costliest_write < turn_length &&
               account.scans_rest_until <= now && account.reads_give_way_until.load() <= now;
    });
    const double reviews = elapsed_s / Seconds(review_interval).count();
    const double weight = std::min(1.0, review_weight * reviews);
    std::vector<RecentUse> uses;
    bool is_any_busy = !blocked_.empty();
    for (const auto& [party, account] : accounts_) {
        const std::int64_t spent_ns = account->own.spent_ns;
        const double spent_s = static_cast<double>(spent_ns - std::exchange(account->reviewed_ns, spent_ns)) / 1e9;
        const auto requests = static_cast<double>(std::exchange(account->requests, 0));
        account->cores = std::lerp(account->cores, spent_s / elapsed_s, weight);
        account->requests_per_s = std::lerp(account->requests_per_s, requests / elapsed_s, weight);
        account->costliest_write =
            std::chrono::duration_cast<CpuTime>(account->costliest_write * std::exp2(-elapsed_s));
        if (requests > 0 || account->own.estimated_ns > 0) {
            account->active_at = now;
        }
        const bool competes = now - account->active_at < rival_lasts && !relaying_peer(party);
        uses.push_back({party.kind, account->cores, competes ? account->requests_per_s : 0});
        is_any_busy = is_any_busy || account->cores > cpu_limit_min / 2;
    }
    if (!is_any_busy) {
        thread_times_.reset();
        loop_runs_ = loop_waits_ = 0;
    }
    adjust_slack(is_any_busy && is_short_of_cpu(elapsed), reviews);
    const auto is_active_client = [](const RecentUse& use) {
        return use.kind == Party::Kind::client && use.requests_per_s >= 1;
    };
    clients_contend_ = slack_ && std::ranges::count_if(uses, is_active_client) > 1;
    const auto limits =
        slack_ ? cpu_limits(uses, hooks_.writes_wait()) : std::vector<std::optional<double>>(uses.size());
    auto limit = limits.begin();
    const auto is_sending = [](const auto& entry) {
        return entry.first.kind == Party::Kind::client && entry.second->requests_per_s >= delayed_rival_requests_per_s;
    };
    const std::ptrdiff_t senders = std::ranges::count_if(accounts_, is_sending);
    for (const auto& entry : accounts_) {
        const auto& [party, account] = entry;
        account->has_rivals = senders > (is_sending(entry) ? 1 : 0);
        if (!account->cpu_limit || hooks_.is_needed(party)) {
            account->paid_ns = account->reviewed_ns;  // Time that was used without a limit is not owed.
            account->paid_at = {};
        }
        const bool is_relays = relaying_peer(party).has_value();
        const std::optional<double> base = is_relays ? cpu_limit_min : *limit;
        ++limit;
        account->cpu_limit = std::nullopt;
        if (slack_ && base) {
            const double allowed = *base * *slack_;
            // A limit that the party is far from changes nothing, not even the work that it may queue.
            const bool is_near = account->cores > allowed / 2 || account->paid_at > now;
            if (is_near && (!is_relays || may_limit_relays(party, account->cores > allowed, now))) {
                account->cpu_limit = allowed;
            }
        }
        // The pace itself can keep a client far from its limit, which must not release its backlog.
        const bool is_paced_client = slack_ && base && party.kind == Party::Kind::client;
        const double pace = is_paced_client ? *base * *slack_ : account->cpu_limit.value_or(1);
        account->worker_pace = hooks_.is_needed(party) ? 1 : std::min(1.0, pace);
        const Seconds cost(slack_ ? account->cores / std::max(account->requests_per_s, 1.0) : 0);
        account->request_cost = std::min(std::chrono::duration_cast<CpuTime>(cost), queued_work_max);
    }
}

bool Scheduler::may_limit_relays(const Party& relays, bool is_above_limit, Clock::time_point now) {
    std::erase_if(limited_relays_, [now](const auto& entry) { return now - entry.second > relay_delay_remembered; });
    if (!limited_relays_.contains(relays) && (!is_above_limit || limited_relays_.size() >= hooks_.limited_relays_max)) {
        return false;
    }
    limited_relays_[relays] = now;
    return true;
}

// A long pause of this process is no evidence that the shortage is over, so it counts as a few reviews only.
void Scheduler::adjust_slack(bool is_short, double reviews) {
    if (is_short) {
        slack_ = std::max(1.0, slack_.value_or(1) / slack_drop);
    } else if (slack_) {
        const double raised = *slack_ * std::pow(slack_growth, std::min(reviews, 8.0));
        slack_ = raised < slack_max ? std::optional(raised) : std::nullopt;
    }
}

// The host is short of CPU if the event loop has waited for a core half as long as it has run, or for an eighth of the
// time. A flood can defeat the first test, because a loop that never sleeps seldom has to wait.
bool Scheduler::is_short_of_cpu(Clock::duration elapsed) {
    const LoopTimes now = hooks_.thread_times();
    const auto before = std::exchange(thread_times_, now);
    if (!before || now.ran_ns <= before->ran_ns) {
        return false;
    }
    const double weight = std::min(1.0, shortage_weight * elapsed / review_interval);
    loop_runs_ = std::lerp(loop_runs_, Seconds(CpuTime(now.ran_ns - before->ran_ns)) / elapsed, weight);
    loop_waits_ = std::lerp(loop_waits_, Seconds(CpuTime(now.waited_ns - before->waited_ns)) / elapsed, weight);
    return 2 * loop_waits_ > loop_runs_ || 8 * loop_waits_ > 1;
}

}  // namespace loyal::replica
