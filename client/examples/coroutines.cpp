// Locks, watches, writes, reads and commits from a Boost.Asio coroutine, without blocking its thread.
#include <loyalkv/asio.h>
#include <loyalkv/loyalkv.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <iostream>

using namespace loyal::client;
namespace asio = boost::asio;
using asio::use_awaitable;

asio::awaitable<void> serve(Client& client) {
    Lock lock = (co_await async_acquire(client, "greeter", {}, {}, use_awaitable)).value();
    const WatchOptions watched{.begin = loyal::bytes_of("mood"), .end = {}, .from = {}};
    Watcher watcher = (co_await async_watch(client, watched, {}, use_awaitable)).value();

    const loyal::kvstore::Put put{.key = watched.begin, .value = loyal::bytes_of("fine"), .fence = lock.fence()};
    std::cout << "put: " << (co_await async_write(client, put, {}, use_awaitable)).verdict() << '\n';
    std::cout << "watched: " << (co_await async_next(watcher, use_awaitable)).value().at(0).value_text() << '\n';
    const ReadResult read = co_await async_read(client, with_prefix("mood"), {}, use_awaitable);
    std::cout << "read: " << read.range.items.at(0).value_text() << '\n';

    // The timer ends first, and cancels the wait for another change.
    using asio::experimental::awaitable_operators::operator||;
    asio::steady_timer timer(co_await asio::this_coro::executor, std::chrono::milliseconds(100));
    const auto first = co_await (async_next(watcher, use_awaitable) || timer.async_wait(use_awaitable));
    std::cout << (first.index() == 1 ? "no further change\n" : "changed again\n");

    Transaction txn;
    txn.if_value("mood", "fine").then.erase("mood");
    std::cout << "deleted: " << (co_await async_commit(client, txn, {}, use_awaitable)).value().succeeded() << '\n';
    (co_await async_leave(lock, {}, use_awaitable)).value();
}

int main() {
    asio::io_context io;
    const auto client = Client::open("loyal-cluster", "default").value();
    co_spawn(io, serve(*client), [](const std::exception_ptr& error) {
        if (error) {
            std::rethrow_exception(error);
        }
    });
    io.run();
}
