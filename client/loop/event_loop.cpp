#include "client/loop/event_loop.h"

#include <pthread.h>

#include <boost/asio/steady_timer.hpp>
#include <csignal>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/signals.h"
#include "base/thread_name.h"
#include "client/loop/host_program.h"
#include "client/loop/loop_thread.h"

namespace loyal::client {

std::thread start_library_thread(std::function<void()> run) {
    sigset_t callers, mask;
    (void)::pthread_sigmask(SIG_SETMASK, nullptr, &callers);
    ::sigfillset(&mask);
    for (const int number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPIPE, SIGXFSZ}) {
        if (::sigismember(&callers, number) == 0) {
            ::sigdelset(&mask, number);
        }
    }
    const BlockedSignals until_the_thread_has_its_mask;
    return std::thread([mask, run = std::move(run)] {
        (void)::pthread_sigmask(SIG_SETMASK, &mask, nullptr);
        run();
    });
}

void run_in_background(std::function<void()> task) {
    start_library_thread(std::move(task)).detach();
}

// Comparing process IDs would cost a system call for every operation.
unsigned EventLoop::Thread::fork_count() {
    static unsigned count = 0;  // Changes only while the process has one thread.
    [[maybe_unused]] static const int registered = ::pthread_atfork(nullptr, nullptr, [] { ++count; });
    return count;
}

EventLoop::EventLoop() : thread_(std::make_unique<Thread>()) {
    // Asio opens the loop's descriptors with the first timer, so a lack of them is reported here and not to a client.
    const boost::asio::steady_timer first(thread_->io);
    thread_->thread = start_library_thread([&io = thread_->io] {
        name_this_thread("loyal client");
        io.run();
    });
}

// This never runs on the loop's own thread: the client whose callback is running is one of the owners.
EventLoop::~EventLoop() {
    if (thread_->is_inherited()) {
        std::ignore = thread_.release();
        return;
    }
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
