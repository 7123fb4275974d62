#include "tests/bench/etcd/load.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <memory>
#include <random>
#include <system_error>

#include "tests/bench/etcd/grpc_connection.h"

namespace loyal::etcd_load {

namespace {

constexpr std::size_t storing_callers_min = 256;  // as `loyal bench` has them

std::uint64_t now_ns() {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
            .count());
}

// etcd's PutRequest has key 1 and value 2, its RangeRequest key 1.
void add_field(std::string& message, unsigned number, const std::string& bytes) {
    message += static_cast<char>(number << 3U | 2U);
    std::size_t length = bytes.size();
    for (; length > 0x7F; length >>= 7U) {
        message += static_cast<char>((length & 0x7FU) | 0x80U);
    }
    message += static_cast<char>(length);
    message += bytes;
}

struct Caller {
    std::size_t connection = 0;
    cli::BenchOp op = cli::BenchOp::put;
    std::uint64_t count = 0;
    std::uint64_t key = 0;
    std::uint64_t begin_ns = 0;  // with a target rate, the scheduled start
    bool in_flight = false;
};

class Load {
 public:
    Load(const cli::BenchPlan& plan, const Target& target, cli::HistoryFile* history)
        : plan_(plan),
          history_(history),
          chooser_(plan.shape.keys, plan.zipf),
          random_(plan.seed),
          callers_(plan.callers) {
        const std::size_t connections = std::min(plan.callers, target.connections_max);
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
        const std::uint64_t begin = now_ns();
        due_ns_ = begin;
        end_ns_ = begin + static_cast<std::uint64_t>(plan_.seconds * 1e9);
        while (now_ns() < end_ns_ && !stop.load()) {
            start_idle();
            turn();
        }
        end_ns_ = 0;
        if (plan_.drain_ms > 0) {
            drain();
        }
        report_.seconds = static_cast<double>(now_ns() - begin) / 1e9;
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

    [[nodiscard]] bool all_idle() const { return idle_.size() == callers_.size(); }
    [[nodiscard]] bool has_rate() const { return !loading_ && plan_.rate_per_s > 0.0; }

    [[nodiscard]] bool may_begin() const {
        if (loading_) {
            return stored_ < plan_.shape.keys;
        }
        return due_ns_ < end_ns_ && (!has_rate() || due_ns_ <= now_ns());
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
                record(i, cli::HistoryStatus::unknown);
            }
        }
    }

    void record(std::size_t number, cli::HistoryStatus status) {
        if (history_ == nullptr) {
            return;
        }
        const Caller& caller = callers_[number];
        cli::HistoryEntry entry;
        entry.client = number;
        entry.op = cli::name_of(caller.op);
        entry.key = cli::key_text(plan_.shape, caller.key);
        entry.status = status;
        entry.call_ns = caller.begin_ns;
        entry.return_ns = now_ns();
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
        for (std::size_t i = 0; i < connections_.size(); ++i) {
            flush(i);
        }
    }

    void begin(std::size_t number) {
        Caller& caller = callers_[number];
        caller.key = loading_ ? stored_++ : chooser_(random_);
        const bool reads =
            !loading_ && std::uniform_int_distribution<unsigned>(1, 100)(random_) <= plan_.mix.read_percent;
        caller.op = reads ? cli::BenchOp::get : cli::BenchOp::put;
        std::string message;
        add_field(message, 1, cli::key_text(plan_.shape, caller.key));
        if (!reads) {
            add_field(message, 2, cli::value_text(plan_.shape, number, caller.count++));
        }
        caller.begin_ns = has_rate() ? due_ns_ : now_ns();
        caller.in_flight = true;
        if (has_rate()) {
            due_ns_ += static_cast<std::uint64_t>(1e9 / plan_.rate_per_s);
        }
        connections_[caller.connection]->call(reads ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/Put", message,
                                              number);
    }

    void complete(std::size_t number, const CallResult& result) {
        Caller& caller = callers_[number];
        cli::BenchTally& tally = report_.by_op[static_cast<std::size_t>(caller.op)];
        // A read that found nothing would be cheaper than the one that was meant.
        if (result.ok && (caller.op == cli::BenchOp::put || result.body_bytes > plan_.shape.value_bytes)) {
            tally.latency_ns.record(now_ns() - caller.begin_ns);
            record(number, cli::HistoryStatus::ok);
        } else {
            ++tally.failed;
            report_.last_error = result.ok ? "a key was not found" : "etcd answered with an error";
            record(number, cli::HistoryStatus::fail);
        }
        caller.in_flight = false;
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
    cli::HistoryFile* const history_;
    const cli::KeyChooser chooser_;
    std::mt19937_64 random_;
    std::vector<Caller> callers_;
    const int poll_ = ::epoll_create1(EPOLL_CLOEXEC);
    std::vector<std::unique_ptr<GrpcConnection>> connections_;
    std::vector<bool> waits_to_send_;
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
    if (!keys_are_there && plan.mix.read_percent > 0) {
        cli::BenchPlan storing = plan;
        storing.callers = std::max(plan.callers, storing_callers_min);
        Load(storing, target, nullptr).store_keys();
    }
    return Load(plan, target, history).run(stop);
}

}  // namespace loyal::etcd_load
