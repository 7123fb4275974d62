#include "tests/bench/etcd/load.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <memory>
#include <numeric>
#include <random>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "tests/bench/etcd/grpc_connection.h"
#include "tests/bench/etcd/guarded_updates.h"

namespace loyal::etcd_load {

namespace {

constexpr std::size_t storing_callers_min = 256;  // as `loyal bench` has them
constexpr std::uint64_t setup_ns_max = 60'000'000'000;
constexpr std::string_view txn_path = "/etcdserverpb.KV/Txn";

std::uint64_t now_ns() {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
            .count());
}

// Appends a length-delimited Protobuf field. etcd's PutRequest has key 1 and value 2.
void add_field(std::string& message, unsigned number, const std::string& bytes) {
    message += static_cast<char>(number << 3U | 2U);
    std::size_t length = bytes.size();
    for (; length > 0x7F; length >>= 7U) {
        message += static_cast<char>((length & 0x7FU) | 0x80U);
    }
    message += static_cast<char>(length);
    message += bytes;
}

std::string prefix_end(std::string prefix) {
    ++prefix.back();
    return prefix;
}

// Returns the key (1) and range_end (2) of a RangeRequest or a WatchCreateRequest.
std::string key_range(const std::string& begin, const std::string& end) {
    std::string message;
    add_field(message, 1, begin);
    add_field(message, 2, end);
    return message;
}

struct Caller {
    std::size_t connection = 0;
    cli::BenchOp op = cli::BenchOp::put;
    std::uint64_t count = 0;
    std::uint64_t key = 0;
    std::uint64_t begin_ns = 0;  // with a target rate, the scheduled start
    bool in_flight = false;
    std::size_t awaited = 0;  // the response and the watch events that the operation still waits for
};

class Load {
 public:
    Load(const cli::BenchPlan& plan, const Target& target, cli::HistoryFile* history)
        : plan_(plan),
          keys_per_read_(std::max<std::uint64_t>(1, target.list_keys)),
          once_(target.once),
          watchers_(target.watchers),
          history_(history),
          chooser_(plan.shape.keys / keys_per_read_, plan.zipf),
          random_(plan.seed),
          callers_(plan.callers) {
        const std::size_t connections = std::min(std::max(plan.callers, watchers_), target.connections_max);
        for (std::size_t i = 0; i < connections; ++i) {
            connections_.push_back(std::make_unique<GrpcConnection>(
                target.ports[i % target.ports.size()],
                [this](std::size_t caller, const CallResult& result) { complete(caller, result); }));
            watch(i, EPOLL_CTL_ADD, EPOLLIN);
        }
        waits_to_send_.resize(connections);
        for (std::size_t i = 0; i < callers_.size(); ++i) {
            callers_[i].connection = i % connections;
            idle_.push_back(callers_.size() - 1 - i);
        }
        if (once_) {
            unread_.resize(plan.shape.keys / keys_per_read_);
            std::iota(unread_.begin(), unread_.end(), std::uint64_t{0});
            std::shuffle(unread_.begin(), unread_.end(), random_);
        }
    }
    ~Load() { ::close(poll_); }
    Load(const Load&) = delete;
    Load& operator=(const Load&) = delete;

    // Puts every key once, so that reads find something.
    void store_keys() {
        loading_ = true;
        start_idle();
        while (!all_idle()) {
            turn();
        }
        if (report_.by_op[0].failed > 0) {
            throw std::runtime_error("etcd refused a key that was to be stored");
        }
    }

    cli::BenchReport run(const std::atomic<bool>& stop) {
        create_watches();
        if (plan_.mix.cas) {
            read_revisions();
        }
        due_ns_ = now_ns();
        const std::uint64_t begin = due_ns_ + static_cast<std::uint64_t>(plan_.warm_up_seconds * 1e9);
        report_.begin_ns = begin;
        end_ns_ = begin + static_cast<std::uint64_t>(plan_.seconds * 1e9);
        while (now_ns() < end_ns_ && !stop.load() && !(exhausted() && all_idle())) {
            start_idle();
            turn();
        }
        end_ns_ = 0;
        if (plan_.drain_ms > 0) {
            drain();
        }
        report_.seconds = static_cast<double>(std::max(now_ns(), begin) - begin) / 1e9;
        return report_;
    }

 private:
    void watch(std::size_t connection, int how, std::uint32_t events) {
        epoll_event event{};
        event.events = events;
        event.data.u64 = connection;
        if (::epoll_ctl(poll_, how, connections_[connection]->socket(), &event) != 0) {
            throw std::system_error(errno, std::generic_category(), "epoll_ctl");
        }
    }

    // Returns when the server has confirmed every watch.
    void create_watches() {
        std::string request;
        add_field(request, 1,
                  key_range(plan_.shape.prefix, prefix_end(plan_.shape.prefix)));  // WatchRequest.create_request
        for (std::size_t i = 0; i < watchers_; ++i) {
            connections_[i % connections_.size()]->open_stream(
                "/etcdserverpb.Watch/Watch", request,
                [this, created = false, events = std::uint64_t{0}](std::size_t bytes) mutable {
                    if (std::exchange(created, true)) {
                        on_event(++events, bytes);
                    } else {
                        ++watches_created_;
                    }
                });
        }
        flush_all();
        const std::uint64_t deadline = now_ns() + setup_ns_max;
        while (watches_created_ < watchers_) {
            if (now_ns() > deadline) {
                throw std::runtime_error("the server did not confirm every watch within a minute");
            }
            turn();
        }
    }

    // Returns when the revision of every key is known, so that the first update of a key succeeds too.
    void read_revisions() {
        const std::string& prefix = plan_.shape.prefix;
        reading_revisions_ = true;
        connections_[0]->call(txn_path, GuardedUpdates::revisions_request(prefix, prefix_end(prefix)), 0,
                              Response::keep);
        flush_all();
        const std::uint64_t deadline = now_ns() + setup_ns_max;
        while (reading_revisions_) {
            if (now_ns() > deadline) {
                throw std::runtime_error("the server did not return the keys' revisions within a minute");
            }
            turn();
        }
    }

    // Only one write is in flight, so the nth message after a watch's confirmation must be the event of the nth write.
    void on_event(std::uint64_t number, std::size_t bytes) {
        if (number != callers_[0].count || bytes <= plan_.shape.value_bytes) {
            throw std::runtime_error(
                "a watch was canceled, or sent an unexpected event; use a prefix without other writers");
        }
        arrived(0);
        flush(callers_[0].connection);  // the next write may have begun
    }

    [[nodiscard]] bool all_idle() const { return idle_.size() == callers_.size(); }
    [[nodiscard]] bool exhausted() const { return once_ && unread_.empty(); }
    [[nodiscard]] bool has_rate() const { return !loading_ && plan_.rate_per_s > 0.0; }

    [[nodiscard]] bool may_begin() const {
        if (loading_) {
            return stored_ < plan_.shape.keys;
        }
        return !exhausted() && due_ns_ < end_ns_ && (!has_rate() || due_ns_ <= now_ns());
    }

    // Waits for the operations in flight. Those that remain after plan_.drain_ms have an unknown outcome.
    void drain() {
        const std::uint64_t deadline = now_ns() + plan_.drain_ms * 1'000'000;
        while (!all_idle() && now_ns() < deadline) {
            turn();
        }
        for (std::size_t i = 0; i < callers_.size(); ++i) {
            if (callers_[i].in_flight) {
                ++report_.by_op[static_cast<std::size_t>(callers_[i].op)].unknown;
                report_.last_error = "an operation timed out";
                record(i, lab::Operation::Status::unknown);
            }
        }
    }

    void record(std::size_t number, lab::Operation::Status status) {
        if (history_ == nullptr) {
            return;
        }
        const Caller& caller = callers_[number];
        lab::Operation entry;
        entry.client = number;
        entry.op = cli::name_of(caller.op);
        entry.key = cli::key_text(plan_.shape, caller.key);
        entry.status = status;
        entry.call_ns = caller.begin_ns;
        entry.ret_ns = now_ns();
        history_->add(entry);
    }

    void start_idle() {
        if (idle_.empty() || !may_begin()) {
            return;
        }
        while (!idle_.empty() && may_begin()) {
            begin(idle_.back());
            idle_.pop_back();
        }
        flush_all();
    }

    // Returns the index of the next key, or of the first key of the next range.
    std::uint64_t choose_key() {
        if (loading_) {
            return stored_++;
        }
        if (!once_) {
            return chooser_(random_) * keys_per_read_;
        }
        const std::uint64_t next = unread_.back();
        unread_.pop_back();
        return next * keys_per_read_;
    }

    cli::BenchOp choose_op() {
        if (loading_) {
            return cli::BenchOp::put;
        }
        if (plan_.mix.cas) {
            return cli::BenchOp::cas;
        }
        const bool reads = std::uniform_int_distribution<unsigned>(1, 100)(random_) <= plan_.mix.read_percent;
        return reads ? cli::BenchOp::get : cli::BenchOp::put;
    }

    std::string next_request(std::size_t number) {
        Caller& caller = callers_[number];
        const cli::WorkloadShape& shape = plan_.shape;
        const std::string key = cli::key_text(shape, caller.key);
        if (caller.op == cli::BenchOp::cas) {
            return updates_.update_request(key, cli::value_text(shape, number, caller.count++));
        }
        if (caller.op == cli::BenchOp::get && keys_per_read_ > 1) {
            return keys_per_read_ == shape.keys
                       ? key_range(shape.prefix, prefix_end(shape.prefix))
                       : key_range(key, prefix_end(cli::key_text(shape, caller.key + keys_per_read_ - 1)));
        }
        std::string message;
        add_field(message, 1, key);
        if (caller.op == cli::BenchOp::put) {
            add_field(message, 2, cli::value_text(shape, number, caller.count++));
        }
        return message;
    }

    void begin(std::size_t number) {
        Caller& caller = callers_[number];
        caller.key = choose_key();
        caller.op = choose_op();
        const std::string message = next_request(number);
        caller.begin_ns = has_rate() ? due_ns_ : now_ns();
        caller.in_flight = true;
        caller.awaited = 1 + watchers_;
        if (has_rate()) {
            due_ns_ += static_cast<std::uint64_t>(1e9 / plan_.rate_per_s);
        }
        GrpcConnection& connection = *connections_[caller.connection];
        switch (caller.op) {
            case cli::BenchOp::get: connection.call("/etcdserverpb.KV/Range", message, number); break;
            case cli::BenchOp::put: connection.call("/etcdserverpb.KV/Put", message, number); break;
            case cli::BenchOp::cas: connection.call(txn_path, message, number, Response::keep); break;
        }
    }

    // Processes a response. Returns why the operation failed, or null if it succeeded.
    const char* check_response(const Caller& caller, const CallResult& result) {
        if (!result.ok) {
            return "etcd answered with an error";
        }
        if (caller.op == cli::BenchOp::cas &&
            !updates_.on_update(cli::key_text(plan_.shape, caller.key), result.message)) {
            return "the comparison of a guarded update failed";
        }
        // A response that is smaller than the requested data would be cheaper than the intended one.
        const std::size_t read_bytes_min = keys_per_read_ * (plan_.shape.key_bytes + plan_.shape.value_bytes);
        return caller.op == cli::BenchOp::get && result.body_bytes <= read_bytes_min ? "a key was not found" : nullptr;
    }

    void complete(std::size_t number, const CallResult& result) {
        if (std::exchange(reading_revisions_, false)) {
            if (updates_.on_revisions(result.message) < plan_.shape.keys) {
                throw std::runtime_error("some keys to update do not exist; omit --prefix to store them first");
            }
            return;
        }
        const Caller& caller = callers_[number];
        const char* const error = check_response(caller, result);
        if (error == nullptr) {
            arrived(number);
            return;
        }
        if (watchers_ > 0) {
            throw std::runtime_error("a write failed, so its watch events cannot be counted; check the server's log");
        }
        ++report_.by_op[static_cast<std::size_t>(caller.op)].failed;
        report_.last_error = error;
        finish(number, lab::Operation::Status::fail);
    }

    // Counts the response or one watch event of a caller's operation.
    void arrived(std::size_t number) {
        Caller& caller = callers_[number];
        if (--caller.awaited == 0) {
            if (const std::uint64_t now = now_ns(); now >= report_.begin_ns) {
                report_.by_op[static_cast<std::size_t>(caller.op)].latency_ns.record(now - caller.begin_ns);
            }
            finish(number, lab::Operation::Status::ok);
        }
    }

    void finish(std::size_t number, lab::Operation::Status status) {
        record(number, status);
        callers_[number].in_flight = false;
        if (may_begin()) {
            begin(number);
        } else {
            idle_.push_back(number);
        }
    }

    void flush(std::size_t connection) {
        const bool waits = !connections_[connection]->send();
        if (waits != waits_to_send_[connection]) {
            waits_to_send_[connection] = waits;
            watch(connection, EPOLL_CTL_MOD, waits ? EPOLLIN | EPOLLOUT : EPOLLIN);
        }
    }

    void flush_all() {
        for (std::size_t i = 0; i < connections_.size(); ++i) {
            flush(i);
        }
    }

    // Returns how long turn() may wait for responses: until the next scheduled start, or at most 100 ms.
    [[nodiscard]] int wait_ms() const {
        constexpr std::uint64_t wait_ms_max = 100;
        if (!has_rate() || idle_.empty() || due_ns_ >= end_ns_) {
            return wait_ms_max;
        }
        const std::uint64_t left_ns = due_ns_ - std::min(due_ns_, now_ns());
        return static_cast<int>(std::min(wait_ms_max, (left_ns + 999'999) / 1'000'000));
    }

    void turn() {
        std::array<epoll_event, 64> events{};
        const int ready = ::epoll_wait(poll_, events.data(), static_cast<int>(events.size()), wait_ms());
        for (int i = 0; i < ready; ++i) {
            const std::size_t connection = events[static_cast<std::size_t>(i)].data.u64;
            if ((events[static_cast<std::size_t>(i)].events & ~std::uint32_t{EPOLLOUT}) != 0) {
                connections_[connection]->receive();
            }
            flush(connection);
        }
    }

    const cli::BenchPlan plan_;
    const std::uint64_t keys_per_read_;
    const bool once_;
    const std::size_t watchers_;
    std::size_t watches_created_ = 0;
    cli::HistoryFile* const history_;
    const cli::KeyChooser chooser_;
    std::mt19937_64 random_;
    std::vector<Caller> callers_;
    const int poll_ = ::epoll_create1(EPOLL_CLOEXEC);
    std::vector<std::unique_ptr<GrpcConnection>> connections_;
    std::vector<bool> waits_to_send_;
    std::vector<std::uint64_t> unread_;  // with once_, the keys or ranges that are left
    GuardedUpdates updates_;
    bool reading_revisions_ = false;
    bool loading_ = false;
    std::uint64_t stored_ = 0;
    std::vector<std::size_t> idle_;  // callers without an operation in flight
    std::uint64_t due_ns_ = 0;       // with a target rate, the scheduled start of the next operation
    std::uint64_t end_ns_ = 0;       // no operation is scheduled at or after this time
    cli::BenchReport report_;
};

}  // namespace

cli::BenchReport run_load(const cli::BenchPlan& plan, const Target& target, bool keys_are_there,
                          cli::HistoryFile* history, const std::atomic<bool>& stop) {
    if (!keys_are_there && (plan.mix.cas || plan.mix.read_percent > 0)) {
        cli::BenchPlan storing = plan;
        storing.callers = std::max(plan.callers, storing_callers_min);
        Load(storing, target, nullptr).store_keys();
    }
    return Load(plan, target, history).run(stop);
}

}  // namespace loyal::etcd_load
