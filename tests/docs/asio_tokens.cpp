// Checks <loyalkv/asio.h> against Asio's requirements on asynchronous operations. test_library.py compiles and runs it.
#include <loyalkv/asio.h>
#include <loyalkv/loyalkv.h>

#include <boost/asio.hpp>
#include <boost/asio/any_completion_handler.hpp>
#include <cassert>
#include <filesystem>
#include <future>

using namespace loyal::client;
using namespace std::chrono_literals;
namespace asio = boost::asio;

namespace {

using Changes = Answer<std::vector<loyal::kvstore::Change>>;

Watcher watch(Client& client, std::string_view key) {
    return Watcher::open(client, {.begin = loyal::bytes_of(key), .end = {}, .from = {}}).value();
}

std::ptrdiff_t thread_count() {
    return std::ranges::distance(std::filesystem::directory_iterator("/proc/self/task"));
}

// Run this first, because the threads of system_executor stay.
void a_coroutine_starts_no_thread(Client& client) {
    asio::io_context io;
    const std::ptrdiff_t before = thread_count();
    bool has_read = false;
    const auto read = [&]() -> asio::awaitable<void> {
        has_read = (co_await async_read(client, with_prefix("k"), {}, asio::use_awaitable)).range.count == 1;
    };
    co_spawn(io, read, asio::detached);
    io.run();
    assert(has_read && thread_count() <= before);
}

void tokens_without_an_executor_complete(Client& client) {
    Watcher watcher = watch(client, "detached");
    async_write(client, loyal::kvstore::Put{.key = loyal::bytes_of("detached"), .value = {}}, {}, asio::detached);
    assert(async_next(watcher, asio::use_future).get().value().size() == 1);

    // A read that is canceled beforehand ends at once, but not inside the initiating function.
    std::stop_source stopped;
    stopped.request_stop();
    std::promise<std::thread::id> ran_on;
    auto thread = ran_on.get_future();
    auto callback = [ran_on = std::move(ran_on)](const ReadResult&) mutable {
        ran_on.set_value(std::this_thread::get_id());
    };
    async_read(client, with_prefix("k"), {.stop = stopped.get_token()}, std::move(callback));
    assert(thread.get() != std::this_thread::get_id());
}

// `adapt` makes a token of a callback, and binds it to `strand`. The watch has a change, so it completes immediately.
void a_handler_runs_later_on_its_executor(Client& client, asio::io_context& io, const auto& strand, auto adapt) {
    Watcher watcher = watch(client, "k");
    put_key(client, "k", "v").value();
    std::promise<void> is_ready;
    watcher.notify_when_ready([&] { is_ready.set_value(); });
    is_ready.get_future().get();
    int calls = 0;
    bool is_initiating = false;
    const auto callback = [&](const Changes& changes) {
        assert(changes.value().size() == 1 && strand.running_in_this_thread() && !is_initiating);
        ++calls;
    };
    asio::post(strand, [&] {
        is_initiating = true;
        async_next(watcher, adapt(callback));
        is_initiating = false;
    });
    io.restart();
    io.run();
    assert(calls == 1);
}

void handlers_run_on_their_executors(Client& client) {
    asio::io_context io;
    const auto strand = asio::make_strand(io);
    const asio::io_context::strand old_strand(io);
    a_handler_runs_later_on_its_executor(client, io, strand, [&](auto call) { return bind_executor(strand, call); });
    a_handler_runs_later_on_its_executor(client, io, old_strand,
                                         [&](auto call) { return bind_executor(old_strand, call); });
    a_handler_runs_later_on_its_executor(client, io, strand, [&](auto call) {
        return asio::any_completion_handler<void(Changes)>(bind_executor(strand, call));
    });
}

void an_erased_handler_keeps_its_context_busy_until_it_is_canceled(Client& client) {
    asio::io_context io;
    Watcher watcher = watch(client, "unchanged");
    asio::cancellation_signal signal;
    bool is_canceled = false;
    const auto callback = [&](const Changes& changes) { is_canceled = changes.value().empty(); };
    async_next(watcher, asio::any_completion_handler<void(Changes)>(
                            bind_cancellation_slot(signal.slot(), bind_executor(io, callback))));
    assert(io.poll() == 0 && !io.stopped());
    signal.emit(asio::cancellation_type::terminal);
    io.run();
    assert(is_canceled);
}

void a_cancellation_after_the_completion_has_no_effect(Client& client) {
    asio::cancellation_signal signal;
    auto deferred = async_acquire(client, "lock", {}, {}, asio::deferred);
    Lock lock = std::move(deferred)(bind_cancellation_slot(signal.slot(), asio::use_future)).get().value();
    signal.emit(asio::cancellation_type::terminal);
    assert(!lock.stop_token().stop_requested() && async_leave(lock, {}, asio::use_future).get());
}

#if BOOST_VERSION >= 108600
void cancel_after_ends_a_wait(Client& client) {
    Watcher watcher = watch(client, "unchanged");
    asio::io_context io;
    bool is_done = false;
    const auto wait = [&]() -> asio::awaitable<void> {
        assert((co_await async_next(watcher, asio::cancel_after(1ms, asio::use_awaitable))).value().empty());
        assert((co_await async_next(watcher, asio::deferred)(asio::cancel_after(1ms))).value().empty());
        is_done = true;
    };
    co_spawn(io, wait, asio::detached);
    io.run();
    assert(is_done);
}

// Each completion cancels the timer. If the timer's handler can run at the same time, some results are lost.
void cancel_after_loses_no_result(Client& client) {
    for (int round = 0; round < 200; ++round) {
        auto future = async_read(client, with_prefix("k"), {}, asio::cancel_after(1h, asio::use_future));
        std::promise<ReadResult> read;
        auto result = read.get_future();
        auto callback = [read = std::move(read)](const ReadResult& found) mutable { read.set_value(found); };
        async_read(client, with_prefix("k"), {}, asio::cancel_after(1h, std::move(callback)));
        assert(future.get().range.count == 1 && result.get().range.count == 1);
    }
}
#endif

}  // namespace

int main() {
    const auto client = Client::open("loyal-cluster", "default").value();
    put_key(*client, "k", "v").value();
    a_coroutine_starts_no_thread(*client);
    tokens_without_an_executor_complete(*client);
    handlers_run_on_their_executors(*client);
    an_erased_handler_keeps_its_context_busy_until_it_is_canceled(*client);
    a_cancellation_after_the_completion_has_no_effect(*client);
#if BOOST_VERSION >= 108600
    cancel_after_ends_a_wait(*client);
    cancel_after_loses_no_result(*client);
#endif
}
