// EventLoop is a thread that does the work of any number of clients (ClientOptions::event_loop). It saves CPU time in a
// program that acts for many keys, and so needs many clients.
//
//     options.event_loop = client::EventLoop::start().value();
//
// The clients keep their own connections, sessions and limits. The loop handles their events in the order of arrival,
// and runs their callbacks one at a time. Each client keeps its loop alive, and the thread stops with the last owner.
#pragma once

#include <functional>
#include <memory>

#include "base/result.h"

namespace loyal::client {

class EventLoop {
 public:
    // Starts the thread. Fails with Errc::system if the process is out of file descriptors, and with Errc::internal if
    // the thread cannot be started.
    [[nodiscard]] static Result<std::shared_ptr<EventLoop>> start();
    ~EventLoop();
    EventLoop(const EventLoop&) = delete;
    EventLoop& operator=(const EventLoop&) = delete;

 private:
    friend class Client;
    struct Thread;
    EventLoop();
    std::unique_ptr<Thread> thread_;
};

// Runs `task` on a new, detached thread that blocks the program's signals. Throws like std::thread.
void run_in_background(std::function<void()> task);

}  // namespace loyal::client
