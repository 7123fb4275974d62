#include "client/recipes/lock.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "client/loop/host_program.h"
#include "client/recipes/pause.h"

namespace loyal::client {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds poll_min(20), poll_max(1'000), observe_every(200);
// Long enough to send a revocation before the program exits, and short enough for a call that was canceled.
constexpr milliseconds canceled_leave_max(250);

std::unexpected<Failure> not_held(kvstore::Status status, std::string why) {
    return std::unexpected(Failure{Verdict::refused, status, std::move(why)});
}

Answer<kvstore::LockReport> report_in(const ReadResult& read) {
    TRY(answer_to(read));
    return kvstore::decode_lock_report(read.result).transform_error(undecodable);
}

}  // namespace

// The state machine behind a Lock. The keeper's thread drives it with the results of reading the lock.
class Lock::Position {
 public:
    Position(Client& owner, std::string_view lock, std::uint64_t ttl_ms, std::unique_ptr<LeaseKeeper> lease)
        : client(owner),
          name(bytes_of(lock)),
          keeper(std::move(lease)),
          self_(owner.session_status().client),
          on_loss_(keeper->stop_token(), [this, ttl_ms] { end_wait(ttl_ms); }) {}
    Position(const Position&) = delete;
    Position& operator=(const Position&) = delete;

    ~Position() {
        const bool must_revoke = !is_revoked.exchange(true);
        keeper->join();
        if (must_revoke && was_canceled) {
            assert_may_block(client);
            client.write(kvstore::LeaseRevoke{keeper->lease()}).wait_for(canceled_leave_max);
        } else if (must_revoke) {
            (void)keeper->revoke();
        }
    }

    // Fails unless the lock is held.
    [[nodiscard]] Answer<void> held() const {
        if (std::optional<Failure> loss = keeper->loss()) {
            return std::unexpected(std::move(*loss));
        }
        return token != 0
                   ? Answer<void>()
                   : not_held(kvstore::Status::no_lock, fmt::format("still {} ahead in the queue", ahead_.load()));
    }

    void move_to(std::size_t ahead, std::uint64_t holder_token) {
        ahead_ = ahead;
        if (ahead == 0 && !keeper->is_lost()) {
            token = holder_token;
            turn.request_stop();
        }
    }

    // Reads the lock soon, and again soon after the queue has moved. Backs off while it does not move.
    void follow() {
        const auto paced = [this](const ReadResult& read) -> LeaseKeeper::Check::Pause {
            const std::size_t before = ahead_;
            (void)take(read);
            if (token != 0) {
                return read.denied ? LeaseKeeper::Check::Pause() : LeaseKeeper::check_every;
            }
            pause_ =
                ahead_ != before ? poll_min : std::min(pause_.load() * 3 / 2, before == 1 ? poll_max / 4 : poll_max);
            return pause_.load();
        };
        pause_ = poll_min;
        keeper->replace_check({kvstore::LockQuery{name}, paced}, poll_min);
    }

    // Updates the state from a read of the lock. Fails if the cluster was unavailable, which changes nothing.
    [[nodiscard]] Answer<void> take(const ReadResult& read) {
        const Answer<kvstore::LockReport> report = report_in(read);
        if (report) {
            was_readable_ = true;
            find_in(*report);
        } else if (report.error().verdict == Verdict::not_applied) {
            return std::unexpected(report.error());
        } else if (token == 0) {
            keeper->lose(report.error());
        } else if (read.denied && was_readable_) {
            keeper->lose(
                Failure{Verdict::refused, kvstore::Status::denied, "this client has lost its permission on the lock"});
        }
        return {};
    }

    Client& client;
    const Bytes name;
    const std::unique_ptr<LeaseKeeper> keeper;
    std::stop_source turn;
    std::atomic<std::uint64_t> token = 0;
    std::atomic<bool> has_left = false;    // True if leave() came before any loss.
    std::atomic<bool> is_revoked = false;  // True once the program has given up the position.
    bool was_canceled = false;

 private:
    void find_in(const kvstore::LockReport& report) {
        // Once the lease has ended, another client can choose its ID.
        const auto own = std::ranges::find_if(report.queue, [&](const kvstore::LockWaiter& waiter) {
            return waiter.lease == keeper->lease() && waiter.client == self_;
        });
        if (own == report.queue.end() || (token != 0 && (own != report.queue.begin() || report.token != token))) {
            is_queued_ = false;
            keeper->lose("has expired, was revoked, or was evicted from the lock");
        } else {
            move_to(static_cast<std::size_t>(own - report.queue.begin()), report.token);
        }
    }

    // A lease can outlive its TTL in an outage, so a lost waiter revokes it, or it could still block the queue. A lost
    // holder does not, because its work may not have stopped yet.
    void end_wait(std::uint64_t ttl_ms) {
        if (token == 0 && is_queued_ && !is_revoked) {
            client.write(kvstore::LeaseRevoke{keeper->lease()}, [](const WriteResult&) {}, {.timeout_ms = ttl_ms});
        }
        turn.request_stop();
    }

    const consensus::ClientId self_;
    std::atomic<std::size_t> ahead_ = 0;
    std::atomic<milliseconds> pause_ = poll_min;
    std::atomic<bool> was_readable_ = false, is_queued_ = true;
    const std::stop_callback<std::function<void()>> on_loss_;
};

Lock::Lock(std::unique_ptr<Position> position) : position_(std::move(position)) {}
Lock::Lock(Lock&& other) noexcept = default;
Lock& Lock::operator=(Lock&& other) noexcept = default;
Lock::~Lock() = default;

Lock::Position& Lock::position() const {
    LOYAL_ASSERT(position_ != nullptr, "this Lock was moved from; use the object that it was moved to");
    return *position_;
}

Answer<Lock> Lock::enter(Client& client, std::string_view name, const LockTerms& terms, const CallOptions& call) {
    auto keeper = TRY(LeaseKeeper::grant(client, terms.ttl_ms, call));
    auto position = std::make_unique<Position>(client, name, terms.ttl_ms, std::move(keeper));
    const WriteResult entered =
        client.write_sync(kvstore::LockAcquire{position->name, position->keeper->lease(), bytes_of(terms.value)}, call);
    position->was_canceled = call.stop.stop_requested();
    TRY(answer_to(entered));
    const kvstore::LockPlace place =
        TRY(kvstore::decode_lock_place(entered.outcome.result).transform_error(undecodable));
    position->move_to(place.ahead, place.token);
    position->follow();
    return Lock(std::move(position));
}

Answer<Lock> Lock::acquire(Client& client, std::string_view name, const LockTerms& terms, const CallOptions& call) {
    Lock lock = TRY(enter(client, name, terms, call));
    TRY(lock.wait_for_turn(call));
    return lock;
}

Lock::State Lock::state() const {
    if (keeper().is_lost()) {
        return position().has_left ? State::left : State::lost;
    }
    return token() != 0 ? State::held : State::waiting;
}

std::stop_token Lock::turn_token() const {
    return position().turn.get_token();
}

std::uint64_t Lock::token() const {
    return position().token;
}

kvstore::Fence Lock::fence() const {
    return {position().name, token()};
}

const LeaseKeeper& Lock::keeper() const {
    return *position().keeper;
}

Answer<void> Lock::leave(const CallOptions& call) {
    position().is_revoked = true;
    {
        // No thread may see the state lost and then the state left.
        const std::lock_guard lock(position().keeper->mutex_);
        if (!keeper().is_lost()) {
            position().has_left = true;
        }
    }
    return position().keeper->revoke(call);
}

Answer<void> Lock::wait_for_turn(const CallOptions& call) {
    if (state() == State::waiting) {
        assert_may_block(position().client);
        position().follow();
        std::stop_source over;
        const auto end = [&over] { over.request_stop(); };
        const std::stop_callback on_turn(turn_token(), end), on_cancel(call.stop, end);
        pause_for(end_of_wait(call) - std::chrono::steady_clock::now(), over.get_token());
    }
    Answer<void> held = position().held();
    position().was_canceled = !held && call.stop.stop_requested();
    if (!held && held.error().status == kvstore::Status::no_lock) {
        held.error().why = position().was_canceled
                               ? "interrupted while waiting for it"
                               : fmt::format("{} after {} ms", held.error().why, call.timeout_ms.count());
    }
    if (!held) {
        held.error().why.insert(0, "lock not held: ");
    }
    return held;
}

Answer<void> Lock::confirm(const CallOptions& call) {
    TRY(position().held());
    TRY(position().take(position().client.read_sync(
        kvstore::LockQuery{position().name}, {.timeout_ms = call.timeout_ms, .stop = call.stop, .raw_values = true})));
    return position().held();
}

Answer<kvstore::LockReport> read_lock(Client& client, std::string_view name, const CallOptions& call) {
    return report_in(client.read_sync(kvstore::LockQuery{bytes_of(name)}, call));
}

Answer<kvstore::LockReport> next_leader(Client& client, std::string_view name, std::uint64_t token,
                                        const CallOptions& call) {
    const auto left = [end = end_of_wait(call)] {
        return std::chrono::ceil<milliseconds>(end - std::chrono::steady_clock::now());
    };
    do {
        CallOptions query = call;
        query.timeout_ms = static_cast<std::uint64_t>(std::clamp(left(), milliseconds(1), 5 * poll_max).count());
        Answer<kvstore::LockReport> report = read_lock(client, name, query);
        // An unavailable cluster may recover, but a closed client does not.
        if (report ? !report->queue.empty() && report->token > token
                   : report.error().verdict != Verdict::not_applied || client.is_closed()) {
            return report;
        }
    } while (pause_for(std::min(observe_every, left()), call.stop) && left().count() > 0);
    return not_held(kvstore::Status::no_lock, "no new leader was elected before the wait timed out or was canceled");
}

}  // namespace loyal::client
