// JobThread runs jobs that block, one at a time and off the server's thread. The thread starts with the first job.
#pragma once

#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "base/daemon/spare_memory.h"
#include "base/sync/condition_variable.h"
#include "base/thread_name.h"

namespace loyal::gateway {

class JobThread {
 public:
    explicit JobThread(const char* name) : name_(name) {}

    // The caller bounds the number of jobs. Call add() and stop() from one thread.
    void add(std::move_only_function<void()> job) {
        if (!thread_.joinable()) {
            thread_ = std::jthread([this](const std::stop_token& token) { run(token); });
        }
        const std::lock_guard lock(mutex_);
        jobs_.push_back(std::move(job));
        has_work_.notify_one();
    }
    // Waits for the job that is running, and starts no other.
    void stop() { thread_ = std::jthread(); }
    void clear() { jobs_.clear(); }  // Discards the jobs that stop() has left.

 private:
    void run(const std::stop_token& token) {
        name_this_thread(name_);
        std::unique_lock lock(mutex_);
        while (!token.stop_requested()) {
            std::move_only_function<void()> job = give_back_memory;
            if (has_work_.wait_for(lock, token, rest_before_giving_back, [this] { return !jobs_.empty(); }) &&
                !token.stop_requested()) {
                job = std::move(jobs_.front());
                jobs_.pop_front();
            }
            lock.unlock();
            job();
            lock.lock();
        }
    }

    const char* name_;
    std::mutex mutex_;
    StoppableConditionVariable has_work_;
    std::deque<std::move_only_function<void()>> jobs_;
    std::jthread thread_;  // Last, so that it stops before the other members are destroyed.
};

}  // namespace loyal::gateway
