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

    boost::asio::io_context io{1};
    boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{io.get_executor()};
    std::thread thread;
};

}  // namespace loyal::client
