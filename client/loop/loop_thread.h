// EventLoop::Thread implements EventLoop. This header uses Boost.Asio, so it is not installed.
#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <thread>

#include "client/loop/event_loop.h"

namespace loyal::client {

struct EventLoop::Thread {
    // Stops the thread and waits for it. `io` stays valid, but runs no further handler. Idempotent.
    void stop();
    // Returns true in the child of a fork(). The thread does not exist there, so its mutexes may stay locked, and the
    // epoll set is shared with the parent. The child must neither use nor destroy the loop or the state of its clients.
    [[nodiscard]] bool is_inherited() const { return fork_count() != forks_at_start; }
    [[nodiscard]] static unsigned fork_count();

    const unsigned forks_at_start = fork_count();
    boost::asio::io_context io{1};
    boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{io.get_executor()};
    std::thread thread;
};

}  // namespace loyal::client
