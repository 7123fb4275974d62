// Boost.Asio's completion tokens for the client library: #include <loyalkv/asio.h>. It uses the application's Asio. The
// library has a private one, and keeps its own thread.
//
//     WriteResult put = co_await async_write(client, kvstore::Put{key, value}, {}, asio::use_awaitable);
//
// Each operation completes with one argument, which is what its blocking form returns, so a failure throws nothing. The
// handler runs on its associated executor, which the operation keeps busy, and never inside the initiating function. A
// handler without an executor runs on a background thread. A terminal cancellation has the same effect
// as CallOptions::stop. Objects that are passed by reference, and the executor's context, must outlive the operation.
// Operations allocate on the library's threads, so they do not use the handler's allocator.
#pragma once

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/system_executor.hpp>
#include <boost/asio/thread_pool.hpp>
#include <utility>

#include "client/recipes/lock.h"
#include "client/recipes/stm.h"
#include "client/recipes/transaction.h"
#include "client/recipes/watcher.h"

namespace loyal::client {

namespace asio_detail {

// Returns a copy of `executor` that its context outlives. A handler can finish before the call that submits it returns.
template <class Executor>
auto tracked(const Executor& executor) {
    if constexpr (boost::asio::execution::is_executor<Executor>::value) {
        return boost::asio::prefer(executor, boost::asio::execution::outstanding_work.tracked);
    } else {
        return executor;  // An executor of the Networking TS, such as io_context::strand, has no properties.
    }
}

struct Cancel {
    std::stop_source source;
    void operator()() { source.request_stop(); }
    void operator()(boost::asio::cancellation_type type) {
        if ((type & boost::asio::cancellation_type::terminal) != boost::asio::cancellation_type::none) {
            source.request_stop();
        }
    }
};

// Holds a handler, and keeps its executor busy, while an operation runs in the library. The completion is posted to
// `queue`, and dispatched from there to the handler's executor.
template <class Handler, class Queue>
struct Operation {
    Operation(Handler to_call, Queue posts_to, const std::stop_token& callers)
        : handler(std::move(to_call)), queue(std::move(posts_to)), on_stop(callers, Cancel{stop}) {
        // Like Asio's own operations, this one never clears the slot. That could race with the thread that emits.
        if (auto slot = boost::asio::get_associated_cancellation_slot(handler); slot.is_connected()) {
            slot.assign(Cancel{stop});
        }
    }

    // Calls the handler, on its executor, with what `result` returns there. Any thread may call this, once.
    void complete(auto result) {
        const auto first = tracked(Queue(std::move(queue)));
        auto executor = tracked(work.get_executor());
        auto call = [to_call = std::move(handler), busy = std::move(work), result = std::move(result)]() mutable {
            std::move(to_call)(result());
        };
        boost::asio::post(first, [executor = std::move(executor), call = std::move(call)]() mutable {
            boost::asio::dispatch(executor, std::move(call));
        });
    }

    Handler handler;
    Queue queue;
    boost::asio::executor_work_guard<boost::asio::associated_executor_t<Handler, Queue>> work{
        boost::asio::get_associated_executor(handler, queue)};
    std::stop_source stop;
    std::stop_callback<Cancel> on_stop;
};

// Returns the handler's executor if it accepts post(), which Asio does not require of it, and otherwise
// system_executor.
auto queue_of(const auto& handler) {
    auto executor = boost::asio::get_associated_executor(handler, boost::asio::system_executor());
    if constexpr (boost::asio::can_require_v<decltype(executor), boost::asio::execution::blocking_t::never_t>) {
        return executor;
    } else {
        return boost::asio::system_executor();
    }
}

// A token such as cancel_after() asks for the operation's I/O executor, and runs a timer on it that must not finish
// concurrently with the operation. Such an operation therefore completes through that executor's only thread. A strand
// is not enough, because the timer of a handler such as use_future's bypasses it. Other operations avoid the detour.
class Initiation {
 public:
    using executor_type = boost::asio::thread_pool::executor_type;

    [[nodiscard]] executor_type get_executor() const {
        // It is never destroyed, because an operation of a static Client may complete while the process exits.
        static auto& one_thread = *new boost::asio::thread_pool(1);
        shares_executor_ = true;
        return one_thread.get_executor();
    }

    template <class Handler, class Start>
    void operator()(Handler handler, CallOptions options, Start start) const {
        const auto begin = [&]<class Queue>(Queue queue) {
            const auto operation =
                std::make_shared<Operation<Handler, Queue>>(std::move(handler), std::move(queue), options.stop);
            options.stop = operation->stop.get_token();
            start(operation, options);
        };
        shares_executor_ ? begin(get_executor()) : begin(queue_of(handler));
    }

 private:
    mutable bool shares_executor_ = false;
};

// `start` receives the Operation, and the options that let it be canceled.
template <class Value, class Token, class Start>
auto initiate(CallOptions call, Token&& token, Start start) {
    return boost::asio::async_initiate<Token, void(Value)>(Initiation(), token, std::move(call), std::move(start));
}

// `start` receives a callback for the result.
template <class Value, class Token, class Start>
auto with_callback(CallOptions call, Token&& token, Start start) {
    return initiate<Value>(
        std::move(call), std::forward<Token>(token),
        [start = std::move(start)](const auto& operation, const CallOptions& options) mutable {
            const auto done = [operation](Value value) {
                operation->complete([value = std::move(value)]() mutable { return std::move(value); });
            };
            start(done, options);
        });
}

// Runs a blocking call on a thread of its own. An exception from it is thrown again where the handler would have run.
template <class Value, class Token, class Blocking>
auto in_background(CallOptions call, Token&& token, Blocking blocking) {
    const auto start = [blocking = std::move(blocking)](const auto& operation, const CallOptions& options) {
        run_in_background([blocking, operation, options] {
            std::packaged_task<Value(const CallOptions&)> task(blocking);
            task(options);
            operation->complete([result = task.get_future()]() mutable { return result.get(); });
        });
    };
    return initiate<Value>(std::move(call), std::forward<Token>(token), start);
}

}  // namespace asio_detail

// Client::write(). Completes with a WriteResult.
template <class Token>
auto async_write(Client& client, kvstore::Operation operation, CallOptions call, Token&& token) {
    auto start = [&client, operation = std::move(operation)](const auto& done, const CallOptions& options) mutable {
        client.write(std::move(operation), done, options);
    };
    return asio_detail::with_callback<WriteResult>(std::move(call), std::forward<Token>(token), std::move(start));
}

// Client::resume(). Completes with a WriteResult.
template <class Token>
auto async_resume(Client& client, std::shared_ptr<PendingWrite> pending, CallOptions call, Token&& token) {
    auto start = [&client, pending = std::move(pending)](const auto& done, const CallOptions& options) {
        client.resume(pending, done, options);
    };
    return asio_detail::with_callback<WriteResult>(std::move(call), std::forward<Token>(token), std::move(start));
}

// Client::read(). Completes with a ReadResult.
template <class Token>
auto async_read(Client& client, kvstore::Query query, CallOptions call, Token&& token) {
    auto start = [&client, query = std::move(query)](const auto& done, const CallOptions& options) {
        client.read(query, done, options);
    };
    return asio_detail::with_callback<ReadResult>(std::move(call), std::forward<Token>(token), std::move(start));
}

// Transaction::commit(). Completes with an Answer<Committed>.
template <class Token>
auto async_commit(Client& client, Transaction txn, CallOptions call, Token&& token) {
    auto start = [&client, txn = std::move(txn)](const auto& done, const CallOptions& options) {
        txn.commit(client, done, options);
    };
    return asio_detail::with_callback<Answer<Committed>>(std::move(call), std::forward<Token>(token), std::move(start));
}

// Watcher::next(), without a timeout. Completes with an Answer of the changes, which are empty after a cancellation.
// Cancel the operation, and wait for its completion, before you move or destroy the Watcher.
template <class Token>
auto async_next(Watcher& watcher, Token&& token) {
    const auto start = [&watcher](const auto& operation, const CallOptions& options) {
        const auto take = [&watcher] {
            std::stop_source at_once;
            at_once.request_stop();
            return watcher.next({.stop = at_once.get_token()});
        };
        watcher.notify_when_ready([operation, take] { operation->complete(take); }, options.stop);
    };
    return asio_detail::initiate<Answer<std::vector<kvstore::Change>>>({}, std::forward<Token>(token), start);
}

// ---- Each of the remaining operations uses a thread while it runs.

// transact(). Completes with an Answer of the revision. `body` runs on that thread, and its exceptions leave the run()
// of the handler's context.
template <class Token>
auto async_transact(Client& client, std::function<void(Stm&)> body, CallOptions call, Token&& token) {
    return asio_detail::in_background<Answer<kvstore::Revision>>(
        std::move(call), std::forward<Token>(token),
        [&client, body = std::move(body)](const CallOptions& options) { return transact(client, body, options); });
}

// Watcher::open(). Completes with an Answer<Watcher>.
template <class Token>
auto async_watch(Client& client, WatchOptions watched, CallOptions call, Token&& token) {
    return asio_detail::in_background<Answer<Watcher>>(
        std::move(call), std::forward<Token>(token),
        [&client, watched = std::move(watched)](const CallOptions& options) {
            return Watcher::open(client, watched, options);
        });
}

// Lock::acquire(). Completes with an Answer<Lock>. After a cancellation, the client has left the lock's queue.
template <class Token>
auto async_acquire(Client& client, std::string name, LockTerms terms, CallOptions call, Token&& token) {
    return asio_detail::in_background<Answer<Lock>>(
        std::move(call), std::forward<Token>(token),
        [&client, name = std::move(name), terms = std::move(terms)](const CallOptions& options) {
            return Lock::acquire(client, name, terms, options);
        });
}

// Lock::leave(). Completes with an Answer<void>. Without it, the Lock's destructor blocks for one write.
template <class Token>
auto async_leave(Lock& lock, CallOptions call, Token&& token) {
    return asio_detail::in_background<Answer<void>>(
        std::move(call), std::forward<Token>(token),
        [&lock](const CallOptions& options) { return lock.leave(options); });
}

}  // namespace loyal::client
