#include "gateway/transport/turns.h"

#include <algorithm>
#include <utility>

namespace loyal::gateway {

namespace {

constexpr std::size_t streak_max = 16, fresh_fan_out_max = 8;
constexpr std::size_t new_lane_tasks = 24;  // Enough for a handshake and the first few requests.
constexpr std::size_t small_job_bytes_max = 32U << 10U, medium_job_bytes_max = 1U << 20U;
// Few enough to make a worker's queue a round robin of the lanes, and enough for one lane to keep the worker occupied.
constexpr std::size_t started_jobs_max = 2;

}  // namespace

void Lane::add(Task task, bool is_bulk) {
    if (!turns_.has_stopped_) {
        tasks_.push_back({std::move(task), is_bulk});
        turns_.schedule(*this);
    }
}

void Lane::post(Task task, bool is_bulk) {
    std::unique_lock lock(turns_.mutex_);
    if (turns_.has_stopped_) {
        return;
    }
    turns_.posted_.emplace_back(shared_from_this(), Entry{std::move(task), is_bulk});
    if (turns_.wake_ && !std::exchange(turns_.is_requested_, true)) {
        const Task& wake = turns_.wake_;
        lock.unlock();
        wake();
    }
}

void Lane::offload(std::size_t bytes, Task work, Task done, std::stop_token stop) {
    const std::size_t worker = bytes <= small_job_bytes_max ? 0 : bytes <= medium_job_bytes_max ? 1 : 2;
    if (!turns_.has_stopped_) {
        jobs_[worker].waiting.push_back({std::move(work), std::move(done), std::move(stop)});
        start_jobs(worker);
    }
}

void Lane::start_jobs(std::size_t worker) {
    Jobs& jobs = jobs_[worker];
    for (; !jobs.waiting.empty() && jobs.started < started_jobs_max; ++jobs.started) {
        // When stop() discards a job, the waiting jobs are discarded too, because they may own their lane.
        const auto release = [self = shared_from_this(), &jobs](const Job* job) {
            delete job;
            if (self->turns_.has_stopped_) {
                jobs.waiting.clear();
            }
        };
        std::shared_ptr<Job> next(new Job(std::move(jobs.waiting.front())), release);
        jobs.waiting.pop_front();
        Task run = [this, worker, job = std::move(next)]() mutable {
            if (!job->stop.stop_requested()) {
                job->work();
            }
            auto finish = [this, worker, finished = std::move(job)] {
                --jobs_[worker].started;
                start_jobs(worker);
                if (!finished->stop.stop_requested()) {
                    finished->done();
                }
            };
            post(std::move(finish), worker != 0);
        };
        turns_.wake_ ? turns_.workers_[worker].add(std::move(run)) : add_bulk(std::move(run));
    }
}

Reservation Lane::hold_input(std::size_t bytes) {
    input_bytes_ += bytes;
    return {this, [self = shared_from_this(), bytes](Lane*) {
                const bool was_paused = !self->wants_input();
                self->input_bytes_ -= bytes;
                if (was_paused && self->wants_input() && self->on_input_wanted) {
                    self->add(std::exchange(self->on_input_wanted, nullptr));
                }
            }};
}

void Turns::start(Task wake) {
    const std::lock_guard lock(mutex_);
    wake_ = std::move(wake);
    is_requested_ = true;
    wake_();
}

void Turns::stop() {
    for (JobThread& worker : workers_) {
        worker.stop();
    }
    std::unique_lock lock(mutex_);
    has_stopped_ = true;
    const auto posted = std::exchange(posted_, {});
    lock.unlock();
    for (JobThread& worker : workers_) {
        worker.clear();
    }
    for (Round* round : rounds()) {
        for (const LanePtr& lane : std::exchange(*round, {})) {
            lane->tasks_.clear();
        }
    }
}

void Turns::discard(std::shared_ptr<void> garbage) {
    if (wake_ && !has_stopped_) {
        collector_.add([last = std::move(garbage)]() mutable { last.reset(); });
    }
}

void Turns::schedule(Lane& lane) {
    if (!current_ && lane.is_held_back_ &&
        !lane.tasks_.back().is_bulk) {  // Its client or the cluster has sent something.
        busy_.erase(std::ranges::find(busy_, lane.shared_from_this()));
    } else if (std::exchange(lane.is_scheduled_, true)) {
        return;
    }
    Round* const quick = lane.age_ < new_lane_tasks ? &new_ : &fresh_;
    Round* round = lane.kind_ != Lane::Kind::connection ? &shared_ : lane.tasks_.front().is_bulk ? &busy_ : quick;
    lane.is_held_back_ = round == quick && current_ && fresh_wakes_ == 0;
    fresh_wakes_ -= fresh_wakes_ == 0 ? 0U : 1U;
    (lane.is_held_back_ ? busy_ : *round).push_back(lane.shared_from_this());
    if (!current_) {
        request_turn();
    }
}

void Turns::request_turn() {
    const std::lock_guard lock(mutex_);
    if (wake_ && !std::exchange(is_requested_, true)) {
        wake_();
    }
}

bool Turns::run() {
    const auto has_tasks = [this] { return !std::ranges::all_of(rounds(), &Round::empty); };
    std::unique_lock lock(mutex_);
    auto posted = std::exchange(posted_, {});
    lock.unlock();
    for (auto& [lane, entry] : posted) {
        lane->add(std::move(entry.task), entry.is_bulk);
    }
    const bool had_tasks = has_tasks();
    for (Round* round : rounds()) {
        serve(*round);
    }
    lock.lock();
    is_requested_ = wake_ && (has_tasks() || !posted_.empty());
    if (is_requested_) {
        wake_();
    }
    return had_tasks;
}

// A lane stays at the front of its round robin for one bulk task, or for up to `streak_max` other tasks. Tasks are
// counted rather than timed, so that a connection is not classed as busy because the thread was preempted.
void Turns::serve(Round& round) {
    if (round.empty()) {
        return;
    }
    slice_end_ = now_() + slice;
    do {
        current_ = round.front();
        Lane& lane = *current_;
        Lane::Entry entry = std::move(lane.tasks_.front());
        lane.tasks_.pop_front();
        lane.is_held_back_ = false;
        ++lane.age_;
        fresh_wakes_ = entry.is_bulk ? 0 : lane.kind_ == Lane::Kind::fan_out ? fresh_fan_out_max : SIZE_MAX;
        std::exchange(entry.task, nullptr)();
        lane.is_scheduled_ = !lane.tasks_.empty();
        if (!lane.is_scheduled_ || entry.is_bulk || lane.tasks_.front().is_bulk || ++lane.streak_ == streak_max) {
            lane.streak_ = 0;
            round.pop_front();
            if (lane.is_scheduled_) {
                (&round == &shared_ ? shared_ : busy_).push_back(current_);
            }
        }
    } while (!round.empty() && !is_over());
    current_.reset();
}

}  // namespace loyal::gateway
