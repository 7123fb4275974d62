#include "client/loop/event_loop.h"

#include <boost/asio/steady_timer.hpp>
#include <string>
#include <system_error>

#include "base/thread_name.h"
#include "client/loop/loop_thread.h"

namespace loyal::client {

EventLoop::EventLoop() : thread_(std::make_unique<Thread>()) {
    // Asio opens the loop's descriptors with the first timer, so a lack of them is reported here and not to a client.
    const boost::asio::steady_timer first(thread_->io);
    thread_->thread = std::thread([&io = thread_->io] {
        name_this_thread("loyal client");
        io.run();
    });
}

// This never runs on the loop's own thread: the client whose callback is running is one of the owners.
EventLoop::~EventLoop() {
    thread_->stop();
}

Result<std::shared_ptr<EventLoop>> EventLoop::start() {
    try {
        return std::shared_ptr<EventLoop>(new EventLoop());
    } catch (const boost::system::system_error& error) {
        return fail(Errc::system, "cannot create the client's event loop: " + error.code().message() +
                                      "; close other clients, or raise the limit on open files (`ulimit -n`)");
    } catch (const std::system_error& error) {
        return fail(Errc::internal, std::string("cannot start the client's thread: ") + error.what());
    }
}

void EventLoop::Thread::stop() {
    if (thread.joinable()) {
        io.stop();
        thread.join();
    }
}

}  // namespace loyal::client
