#include "gateway/etcd/backend.h"

#include <spdlog/spdlog.h>

#include <chrono>

#include "base/big_endian.h"
#include "base/daemon/spare_memory.h"
#include "gateway/etcd/feeds.h"
#include "gateway/etcd/read_cache.h"

namespace loyal::gateway {

namespace {

// Permission to read any key suffices for this query, so it does not fill the audit logs with refusals.
kvstore::LeaseQuery probe_query() {
    return {.lease = kvstore::LeaseId(UINT64_MAX), .limit = 1};
}

// The base size of a request window. The window grows with each `window_step_ms` of the round trip to the replicas.
constexpr std::size_t window_cost = 1'024 * RequestWindow::request_cost;
// The writes' window starts smaller, because a keep-alive is ordered behind all writes in it.
constexpr std::size_t write_window_cost = 384 * RequestWindow::request_cost;
constexpr std::uint64_t window_step_ms = 10, window_steps_max = 15;
// The extra cost of each step of a transaction, and of a step that can return a whole page.
constexpr std::size_t txn_step_cost = 2U << 10U, txn_page_cost = 32U << 10U;
constexpr std::uint32_t few_keys_max = 16;
constexpr std::size_t ticked_streams_max = 64;  // Per task.

}  // namespace

Backend::Backend(SharedState& state, client::Client& client, const config::Cluster& cluster, std::size_t cache_bytes,
                 std::optional<EtcdUser> for_user)
    : shared(state),
      user(std::move(for_user)),
      client_(client),
      watch_port_(open_port(*this, Lane::Kind::fan_out)),
      cache_port_(open_port(*this, Lane::Kind::shared)),
      feeds_(std::make_unique<Feeds>(*watch_port_, state.feed_bytes)),
      cache_(std::make_unique<ReadCache>(*cache_port_, cache_bytes, state.unsent_hit_bytes)),
      cluster_id_(read_big_endian<std::uint64_t>(cluster.cluster_id.view())),
      reads_(std::make_shared<RequestWindow>(state.buffers, window_cost)),
      writes_(std::make_shared<RequestWindow>(state.buffers, write_window_cost)),
      large_pages_(std::make_shared<RequestWindow>(state.buffers, window_cost)),
      tick_lane_(state.turns.open(Lane::Kind::fan_out)) {
    auto report = [&count = state.placeholders, whose = user ? fmt::format(" user={:?}", user->name) : "",
                   warning = OncePerMinute()](const Error& error) mutable {
        ++count;
        if (warning.is_due()) {
            spdlog::warn("event=placeholder_returned why={:?}{}", error.message, whose);
        }
    };
    client.set_undecryptable(state.undecryptable, std::move(report));
}

Backend::~Backend() = default;

void Backend::enter(Access access, const LanePtr& lane, const client::CallOptions& options, Weight weight,
                    std::function<void(client::Answer<Reservation>)> take) {
    RequestWindow& window = access == Access::read ? *reads_ : access == Access::write ? *writes_ : *large_pages_;
    const std::chrono::milliseconds timeout(options.timeout_ms.or_else(shared.timeout_ms));
    RequestWindow::Request request{lane, weight.bytes, weight.extra_cost, std::chrono::steady_clock::now() + timeout,
                                   options.stop};
    if (window.refuses(request)) {
        return lane->add([pinned = pin(), take = std::move(take)] {
            take(std::unexpected(
                client::Failure{client::Verdict::refused, kvstore::Status::exhausted,
                                "the requests that wait in the gateway fill its memory budget; retry later"}));
        });
    }
    request.start = [pinned = pin(), take = std::move(take)](Reservation part) {
        part ? take(std::move(part)) : take(std::unexpected(client::Failure{.why = "the request was not sent"}));
    };
    window.enter(std::move(request));
}

void Backend::start(Access access, const CallPtr& call, Weight weight, Task task) {
    enter(access, call->lane, options_of(*call), weight,
          [this, call, task = std::move(task)](client::Answer<Reservation> part) {
              if (goes_on(*call, part)) {
                  call->reserved.push_back(std::move(*part));
                  task();
              }
          });
}

Backend::Weight Backend::weight_of(const kvstore::Txn& txn) {
    Weight weight;
    const auto add_keys = [&weight](const Bytes& key, const std::optional<Bytes>& end, bool returns_page) {
        weight.bytes += key.size() + (end ? end->size() : 0);
        weight.extra_cost += end && returns_page ? txn_page_cost : 0;
    };
    for (const kvstore::Compare& compare : txn.compares) {
        weight.bytes += sizeof(compare) + compare.value.size();
        add_keys(compare.key, compare.end, false);
    }
    weight.extra_cost += txn_step_cost * std::max(txn.then.size(), txn.otherwise.size());
    for (const auto* branch : {&txn.then, &txn.otherwise}) {
        for (const kvstore::TxnOperation& step : *branch) {
            weight.bytes += sizeof(step);
            if (const auto* put = std::get_if<kvstore::Put>(&step)) {
                weight.bytes += put->key.size() + put->value.size();
            } else if (const auto* erase = std::get_if<kvstore::Delete>(&step)) {
                add_keys(erase->key, erase->end, erase->want_previous);
            } else if (const auto* range = std::get_if<kvstore::Range>(&step)) {
                add_keys(range->begin, range->end, range->limit == 0 || range->limit > few_keys_max);
            } else {
                const Weight nested = weight_of(std::get<kvstore::Txn>(step));
                weight = {weight.bytes + nested.bytes, weight.extra_cost + nested.extra_cost};
            }
        }
    }
    return weight;
}

// All status results go through the common lane, so that an older status never replaces a newer one.
void Backend::refresh_status(Task task, LanePtr lane) {
    auto take = [this, task = std::move(task), lane = std::move(lane)](const client::SessionStatus& status) mutable {
        status_ = status;
        lane->add([pinned = pin(), next = std::move(task)] { next(); });
    };
    client_.poll_session_status(back<client::SessionStatus>(std::move(take), shared.turns.common()));
}

void Backend::end_streams() {
    has_stopped_ = true;
    for (const auto& [call, handler] : streams_) {
        call->end({Code::unavailable, "etcdserver: server stopped"});
    }
}

void Backend::retire(const Ending& why) {
    has_stopped_ = true;
    retirement_ = why;
    for (const auto& [call, handler] : std::exchange(streams_, {})) {
        if (!handler.expired()) {
            fail(*call, why);
        }
    }
    cache_->clear();
    cache_->resize(0);
}

void Backend::write(const CallPtr& call, kvstore::Operation operation) {
    auto done = [this, call](const client::WriteResult& written) {
        if (goes_on(*call, client::answer_to(written))) {
            finish(*call, response_at<etcd::HeaderResponse>(written.outcome.revision));
        }
    };
    const auto* put = std::get_if<kvstore::Put>(&operation);
    const auto* txn = std::get_if<kvstore::Txn>(&operation);
    const Weight weight =
        txn != nullptr ? weight_of(*txn) : Weight{put != nullptr ? put->key.size() + put->value.size() : 0};
    start(Access::write, call, weight,
          [this, call, done = std::move(done), operation = std::move(operation)]() mutable {
              client_.write(std::move(operation), back<client::WriteResult>(std::move(done)), options_of(*call));
          });
}

std::set<std::uint64_t> Backend::space_alarms() {
    std::set<std::uint64_t> members = shared.manual_alarms;
    if (status_.disks_full) {
        members.insert(member_id());
    }
    return members;
}

void Backend::read_revision(client::CallOptions options, std::function<void(client::Answer<kvstore::Revision>)> take) {
    options.exact_revision = true;
    auto done = [this, take = std::move(take)](const client::ReadResult& read) {
        if (read.replicas.empty()) {
            return take(std::unexpected(client::answer_to(read).error()));
        }
        newest_ = std::max(newest_, read.revision);
        take(read.revision);  // A denial that the replicas agree on also carries the revision.
    };
    client_.read(probe_query(), back<client::ReadResult>(std::move(done), shared.turns.common()), options);
}

void Backend::read_together(const Call& call, const kvstore::Range& range, client::OnRead take) {
    client::CallOptions options = options_of(call);
    options.timeout_ms = is_backlogged() ? shared.timeout_ms : probe_timeout_ms();
    auto join = [this, lane = call.lane, range, options,
                 take = std::move(take)](client::Answer<Reservation> part) mutable {
        part ? join_read(range, options, {lane, std::move(*part), std::move(take)}) : take({});
    };
    enter(Access::read, call.lane, options, {range.begin.size() + (range.end ? range.end->size() : 0)},
          std::move(join));
}

void Backend::join_read(const kvstore::Range& range, client::CallOptions options, JointReader reader) {
    const auto [entry, is_first] = unsent_reads_.try_emplace(string_of(kvstore::encode_query(range)));
    entry->second.push_back(std::move(reader));
    if (!is_first) {
        return;
    }
    shared.turns.common()->add([this, pinned = pin(), unsent = entry, range, options]() mutable {
        std::vector<JointReader> readers = std::move(unsent_reads_.extract(unsent).mapped());
        if (readers.size() > 1) {
            options.stop = {};  // One caller must not cancel the read of the others.
        }
        auto done = [this, readers = std::move(readers)](client::ReadResult result) mutable {
            const auto read = std::make_shared<const client::ReadResult>(std::move(result));
            auto notify_readers = [this, read, all = std::move(readers)]() mutable {
                for (JointReader& each : all) {
                    each.lane->add([kept = pin(), read, take = std::move(each.take)] { take(*read); });
                }
            };
            const bool may_show_rollback = read->rolled_back || read->revision < newest_;
            may_show_rollback ? refresh_status(std::move(notify_readers), shared.turns.common()) : notify_readers();
        };
        client_.read(range, back<client::ReadResult>(std::move(done)), options);
    });
}

void Backend::fill_header(etcd::ResponseHeader& header, kvstore::Revision revision) {
    newest_ = std::max(newest_, revision);
    header.set_cluster_id(cluster_id_);
    header.set_member_id(member_id());
    header.set_revision(outer(revision));
    header.set_raft_term(only_term);
}

void Backend::finish(Call& call, const Message& response, std::span<const EncodedField> fields) {
    need_leader_.erase(&call);
    call.send_with(response, fields);
    call.end({});
}

void Backend::fail(Call& call, const Ending& ending) {
    need_leader_.erase(&call);
    ++shared.failures[ending.code];
    call.reserved.clear();
    call.end(ending);
}

void Backend::fail(Call& call, const client::Failure& failure) {
    if (const std::optional<Ending> ending = ending_of(failure)) {
        return fail(call, *ending);
    }
    refresh_status([this, kept = call.shared_from_this()] { fail(*kept, unavailable()); }, call.lane);
}

// Returns nullopt if unavailable() has to find the cause.
std::optional<Ending> Backend::ending_of(const client::Failure& failure) {
    spdlog::debug("event=failed why={:?}", failure.why);
    if (failure.undecryptable || failure.violates_rule) {
        return Ending{Code::failed_precondition, failure.why};  // etcd clients do not retry this code.
    }
    if (failure.malformed) {
        return Ending{Code::unavailable,
                      "the cluster feature version does not support this request yet; upgrade all replicas"};
    }
    if (failure.verdict == client::Verdict::maybe_applied) {
        // The write may have started and timed out between two probes.
        shared.stall.suspect(std::chrono::steady_clock::now());
        return errors::timed_out.error();
    }
    switch (failure.status) {
        case kvstore::Status::not_found: return errors::no_key.error();
        case kvstore::Status::denied: return errors::denied.error();
        // A long key in state format 2. The translation has already rejected every other invalid request.
        case kvstore::Status::invalid: return Ending{Code::invalid_argument, failure.why};
        case kvstore::Status::too_large: return errors::too_large.error();
        case kvstore::Status::compacted: return errors::compacted.error();
        case kvstore::Status::future_revision: return errors::future_revision.error();
        case kvstore::Status::no_lease: return errors::no_lease.error();
        case kvstore::Status::exists: return errors::lease_exists.error();
        case kvstore::Status::exhausted: return Ending{Code::resource_exhausted, "limit reached: " + failure.why};
        default: return std::nullopt;
    }
}

// Returns the error for a request that got no result and changed nothing. If the quorum is working, the request merely
// waited too long behind others.
Ending Backend::unavailable() {
    if (retirement_) {
        return *retirement_;
    }
    if (is_key_rejected_) {
        return errors::denied.error();
    }
    if (status_.disks_full) {
        return errors::no_space.error();
    }
    const bool is_overload =
        has_quorum_ && (is_backlogged() || status_.since_quorum_ms.value_or(UINT64_MAX) < recent_ms());
    return (is_overload ? errors::timed_out : errors::no_leader).error();
}

void Backend::note_rollbacks(const client::SessionStatus& status) {
    if (status.rollbacks.count > rollbacks_.count) {
        rollbacks_ = status.rollbacks;
        newest_ = rollbacks_.to;
        spdlog::error("event=rollback from={} to={} text={:?}", rollbacks_.from.value, rollbacks_.to.value,
                      rollbacks_.text());
    }
}

client::Answer<void> Backend::check_ordering(const client::SessionStatus& status, bool serves_reads) {
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(outcomes_, status.outcomes) != status.outcomes || status.disks_full) {
        shared.stall.clear();
    }
    if (status.ordering_stalled_ms > 0 && !probes_ordering_) {
        shared.stall.suspect(now);
    }
    const std::uint64_t timeout_ms = with_round_trips(9'000, 7);  // Enough for several view changes.
    if (serves_reads && !probes_ordering_ &&
        shared.stall.begin_probe(now, std::chrono::milliseconds(with_round_trips(900, 3)))) {
        probes_ordering_ = true;
        const auto done = [this](const client::ReadResult& read) {
            probes_ordering_ = false;
            if (!read.replicas.empty()) {
                shared.stall.clear();
            }
        };
        if (!is_backlogged() || !use_prober(true, timeout_ms, done)) {
            client_.read_in_order(probe_query(), back<client::ReadResult>(done), {.timeout_ms = timeout_ms});
        }
    }
    if (const std::uint64_t ms = shared.stall.duration_ms(now); ms >= timeout_ms) {
        return std::unexpected(client::Failure{.why = fmt::format("no write was ordered in the last {} ms", ms)});
    }
    return {};
}

void Backend::check_quorum(OnQuorum take) {
    quorum_checks_.push_back(std::move(take));
    if (quorum_checks_.size() == 1) {
        serve_quorum_checks();
    }
}

void Backend::serve_quorum_checks() {
    probe_quorum([this, count = std::ssize(quorum_checks_)](const client::Answer<void>& works) {
        std::vector<OnQuorum> served = std::move(quorum_checks_);
        quorum_checks_.assign(served.begin() + count, served.end());
        if (!quorum_checks_.empty()) {
            serve_quorum_checks();
        }
        std::for_each_n(served.begin(), count, [&](const OnQuorum& each) { each(works); });
    });
}

bool Backend::use_prober(bool in_order, std::uint64_t timeout_ms, client::OnRead take) {
    // A prober must not hide that this client cannot connect, or that the replicas reject its key.
    const client::Connections own = client_.connections();
    const auto prober = own.open >= own.quorum ? shared.open_prober() : nullptr;
    if (!prober) {
        return false;
    }
    const auto entry = shared.probers.insert(shared.probers.end(), prober);
    const auto done = back<client::ReadResult>([this, entry, take = std::move(take)](const client::ReadResult& read) {
        shared.turns.discard(std::move(*entry));  // Closing a client blocks.
        shared.probers.erase(entry);
        take(read);
    });
    in_order ? prober->read_in_order(probe_query(), done, {timeout_ms})
             : prober->read(probe_query(), done, {timeout_ms});
    return true;
}

// A response waits behind all watch events, pages and snapshot data on its connection, so probers repeat a late probe.
// They need a quorum's responses too, and do not extend the probe's timeout.
void Backend::repeat_probe(const std::shared_ptr<OnQuorum>& pending, std::uint64_t delay_ms) {
    shared.post_after(std::chrono::milliseconds(with_round_trips(delay_ms, 2)), [this, pinned = pin(), pending] {
        if (!*pending) {
            return;
        }
        use_prober(false, probe_timeout_ms(), [this, pending](const client::ReadResult& read) {
            if (*pending && !read.replicas.empty()) {
                backlogged_until_ = std::chrono::steady_clock::now() + std::chrono::milliseconds(recent_ms());
                std::exchange(*pending, nullptr)({});
            }
        });
        repeat_probe(pending, 1'000);
    });
}

void Backend::probe_quorum(OnQuorum take) {
    using Clock = std::chrono::steady_clock;
    auto evaluate = [this, take = std::move(take)](const client::Answer<void>& read,
                                                   const client::SessionStatus& status, Clock::duration waited) {
        note_rollbacks(status);
        (void)loss_.observe(client_.connections());
        const client::Answer<void> orders = check_ordering(status, read.has_value());
        const auto since_ms = status.since_quorum_ms;
        if (read || (since_ms && std::chrono::milliseconds(static_cast<std::int64_t>(*since_ms)) < waited)) {
            return take(orders);
        }
        take(std::unexpected(read.error()));
    };
    auto done = [this, evaluate = std::move(evaluate), began = Clock::now()](const client::Answer<void>& read) mutable {
        refresh_status([this, next = std::move(evaluate), began, read] { next(read, status_, Clock::now() - began); },
                       shared.turns.common());
    };
    const auto pending = std::make_shared<OnQuorum>(std::move(done));  // The first result empties it.
    read_revision({probe_timeout_ms()}, [pending](const client::Answer<kvstore::Revision>& read) {
        if (*pending) {
            std::exchange(*pending, nullptr)(read.transform([](kvstore::Revision) {}));
        }
    });
    repeat_probe(pending, 200);
}

// A write that is refused before it is sent gets "no leader", which is safe to retry.
void Backend::admit(const CallPtr& call, bool streams) {
    call->pinned = pin();
    if (call->needs_leader && (!has_quorum_ || (!streams && loss_.observe(client_.connections())))) {
        fail(*call, errors::no_leader.error());
    } else if (call->needs_leader) {
        need_leader_[call.get()] = call;
    }
}

// "No leader" tells an etcd client that it may repeat a write. A unary call is therefore cancelled rather than failed:
// its handler then learns from the client library whether the write may have been applied, and picks the error.
void Backend::fail_calls_that_need_leader() {
    for (const auto& [call, handler] : streams_) {
        if (need_leader_.contains(call.get()) && !handler.expired()) {
            fail(*call, errors::no_leader.error());
        }
    }
    for (const auto& [address, weak] : std::map(need_leader_)) {
        if (const CallPtr call = weak.lock(); call && !call->gone.request_stop()) {
            fail(*call, errors::timed_out.error());  // Cancelling it a second ago did not end it.
        }
    }
}

void Backend::tick_streams(std::size_t first) {
    is_ticking_ = first < streams_.size();
    if (!is_ticking_) {
        return;
    }
    tick_lane_->add_bulk([this, pinned = pin(), first] {
        for (std::size_t i = first; i < std::min(first + ticked_streams_max, streams_.size()); ++i) {
            if (const auto handler = streams_[i].second.lock();
                handler && (has_quorum_ || !streams_[i].first->needs_leader)) {
                handler->tick();
            }
        }
        tick_streams(first + ticked_streams_max);
    });
}

void Backend::tick() {
    cache_->tick();
    feeds_->tick();
    const bool in_loss = loss_.observe(client_.connections());
    const std::uint64_t steps = std::min(client_.connections().round_trip_ms / window_step_ms, window_steps_max);
    for (RequestWindow* window : {reads_.get(), writes_.get(), large_pages_.get()}) {
        const std::size_t base = window == writes_.get() ? write_window_cost : window_cost;
        window->tick(std::chrono::steady_clock::now(), base + steps * window_cost);
    }
    std::erase_if(need_leader_, [](const auto& call) { return call.second.expired(); });
    const bool is_new_second = ticks_++ % (std::chrono::seconds(1) / tick_interval) == 0;
    if (is_new_second) {
        give_back_memory_when_due();
        client_.poll_session_status([](const auto&) { give_back_memory_when_due(); });  // On the client's thread.
    }
    if (!has_quorum_ && is_new_second) {
        fail_calls_that_need_leader();
    }
    if (!is_ticking_) {
        std::erase_if(streams_, [](const auto& stream) { return stream.second.expired(); });
        tick_streams(0);
    }
    // While the quorum is lost, the probes follow each other closely, so that its return is noticed quickly.
    if ((has_quorum() && !is_new_second) || std::exchange(probes_, true)) {
        return;
    }
    probe_quorum([this, in_loss, timeout_ms = probe_timeout_ms()](const client::Answer<void>& works) {
        probes_ = false;
        if (!works && probe_timeout_ms() > timeout_ms + timeout_ms / 2) {
            return;  // The probe began before the handshakes had shown how distant the replicas are.
        }
        loss_.probed(in_loss);
        // A rejection of the key also shows that a quorum works. The client library denies calls until the key is
        // added.
        const bool is_rejected = !works && works.error().status == kvstore::Status::denied;
        const std::pair before(has_quorum_, is_key_rejected_);
        has_quorum_ = works || is_rejected;
        is_key_rejected_ = is_rejected;
        if (before == std::pair(has_quorum_, is_key_rejected_)) {
            return;
        }
        const std::string whose = user ? fmt::format(" user={:?}", user->name) : "";
        if (works) {
            return spdlog::info("event=quorum revision={}{}", newest_.value, whose);
        }
        if (is_rejected) {
            return spdlog::warn("event=key_rejected why={:?}{}", works.error().why, whose);
        }
        spdlog::warn("event=no_quorum why={:?}{}", works.error().why, whose);
        fail_calls_that_need_leader();
        ticks_ = 1;  // The canceled calls get most of a second to end with their own error.
    });
}

}  // namespace loyal::gateway
