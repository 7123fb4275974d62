// Implements etcd's Lease service. As in etcd, a missing lease is not an error for LeaseKeepAlive (which returns TTL 0)
// or LeaseTimeToLive (which returns TTL -1).
#include <algorithm>
#include <chrono>

#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

constexpr std::int64_t etcd_ttl_seconds_max = 9'000'000'000;
constexpr std::size_t lease_list_cost = 128U << 10U;  // In the read window, for a list of leases or of their keys.

constexpr std::int64_t seconds_of(std::uint64_t ms) {
    return static_cast<std::int64_t>(ms / 1'000);
}

kvstore::LeaseId lease_of(const auto& request) {
    return kvstore::LeaseId(static_cast<std::uint64_t>(request.id()));
}

// No lease has the ID 0, and the store does not accept it. Passes the current revision to `done` instead.
void without_lease(Backend& backend, const CallPtr& call, std::function<void(kvstore::Revision)> done) {
    backend.read_revision(Backend::options_of(*call), [&backend, call, done = std::move(done)](const auto& revision) {
        if (backend.goes_on(*call, revision)) {
            done(*revision);
        }
    });
}

// Reads all pages of one lease's keys, or of the list of leases. The report is empty if the lease does not exist.
struct LeasePages {
    Backend& backend;
    CallPtr call;
    kvstore::LeaseQuery query;  // If it has a limit, only one page is read.
    std::function<void(const kvstore::LeaseReport&, kvstore::Revision)> done;
    kvstore::LeaseReport all{};

    void read() && {
        const kvstore::LeaseQuery page = query;
        const client::CallOptions options = Backend::options_of(*call);
        backend.client().read(page, backend.back<client::ReadResult>(std::move(*this)), options);
    }
    void operator()(const client::ReadResult& result) {
        if (result.status == kvstore::Status::no_lease) {
            return done({}, result.revision);
        }
        const auto page = client::answer_to(result).and_then(
            [&] { return kvstore::decode_lease_report(result.result).transform_error(client::undecodable); });
        if (!backend.goes_on(*call, page)) {
            return;
        }
        std::ranges::copy_if(page->leases, std::back_inserter(all.leases),
                             [](const kvstore::LeaseState& lease) { return lease.ttl_ms != 0; });  // 0: being deleted.
        all.keys.insert(all.keys.end(), page->keys.begin(), page->keys.end());
        if (!page->more || query.limit != 0 || page->leases.empty()) {
            return done(all, result.revision);
        }
        if (page->keys.empty()) {
            query.after = page->leases.back().id;
        } else {
            query.after_key = page->keys.back();
        }
        std::move(*this).read();
    }
};

// Calls `done` unless the call's user may not see the keys in `report`, in which case the call fails. Outside a
// governed cluster, the replicas show every reader the keys of any lease. etcd requires permission to read them.
void check_lease_keys(Backend& backend, const CallPtr& call, const kvstore::LeaseReport& report,
                      std::function<void()> done) {
    // Each page names the lease, whose ID may have passed to another owner in between.
    const auto is_own = [&](const kvstore::LeaseState& lease) { return lease.owner == backend.user->client; };
    if (!backend.user || report.keys.empty() || std::ranges::all_of(report.leases, is_own)) {
        return done();
    }
    const auto [first, last] = std::ranges::minmax_element(report.keys);
    auto take = [&backend, call, done = std::move(done)](const client::ReadResult& read) {
        if (backend.goes_on(*call, client::answer_to(read))) {
            done();
        }
    };
    backend.client().read(
        kvstore::Range{.begin = *first, .end = kvstore::key_after(*last), .limit = 1, .keys_only = true},
        backend.back<client::ReadResult>(std::move(take)), Backend::options_of(*call));
}

class KeepAlives final : public Handler, public std::enable_shared_from_this<KeepAlives> {
 public:
    KeepAlives(Backend& backend, CallPtr call) : backend_(backend), call_(std::move(call)) {}

    void take(const Message& message) override {
        if (call_->backlog() > limits::client_outbound_bytes_max) {
            return backend_.fail(*call_, errors::too_many_requests.error());
        }
        ++open_;
        auto start = [self = shared_from_this(), id = static_cast<const etcd::LeaseRequest&>(message).id()](
                         const client::Answer<Reservation>& part) {
            if (self->backend_.goes_on(*self->call_, part)) {
                self->renew(id, *part);
            }
        };
        backend_.enter(Backend::Access::write, call_->lane, Backend::options_of(*call_), {}, std::move(start));
    }
    void requests_ended() override { close_one(); }

 private:
    void renew(std::int64_t id, const Reservation& part) {
        if (id == 0) {
            return without_lease(backend_, call_, [self = shared_from_this(), part](kvstore::Revision now) {
                self->respond(0, 0, now);
            });
        }
        auto done = [self = shared_from_this(), id, part,
                     sent = std::chrono::steady_clock::now()](const client::WriteResult& written) {
            self->answer(id, written,
                         std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - sent));
        };
        backend_.client().write(kvstore::LeaseKeepAlive{kvstore::LeaseId(static_cast<std::uint64_t>(id))},
                                backend_.back<client::WriteResult>(std::move(done)), Backend::options_of(*call_));
    }
    // etcd's clients count the TTL from when the response arrives, but the lease runs from its block's timestamp. The
    // whole seconds that the renewal `took` are therefore subtracted. A TTL of 0 would mean that the lease has expired.
    void answer(std::int64_t id, const client::WriteResult& written, std::chrono::milliseconds took) {
        const auto left_ms = count_in(written).transform([took](std::uint64_t ms) {
            const std::uint64_t least_ms = std::min<std::uint64_t>(ms, 1'000);
            return ms - std::min(ms - least_ms, static_cast<std::uint64_t>(took.count()));
        });
        if (written.outcome.status == kvstore::Status::no_lease || backend_.goes_on(*call_, left_ms)) {
            respond(id, left_ms.value_or(0), written.outcome.revision);
        }
    }
    void respond(std::int64_t id, std::uint64_t left_ms, kvstore::Revision revision) {
        auto response = backend_.response_at<etcd::LeaseResponse>(revision);
        response.set_id(id);
        response.set_ttl(seconds_of(left_ms));
        call_->send(response);
        close_one();
    }
    void close_one() {
        if (--open_ == 0) {
            call_->end({});
        }
    }

    Backend& backend_;
    CallPtr call_;
    std::size_t open_ = 1;  // Pending requests, plus one while the request stream is open.
};

}  // namespace

client::Answer<std::uint64_t> count_in(const client::WriteResult& written) {
    TRY(client::answer_to(written));
    return kvstore::decode_count(written.outcome.result).transform_error(client::undecodable);
}

Reply<void> serve_grant(Backend& backend, const CallPtr& call, const etcd::LeaseGrantRequest& request) {
    if (request.ttl() > etcd_ttl_seconds_max) {
        return errors::ttl_too_large;
    }
    TRY(backend.check_alarms());
    const std::int64_t ttl =
        std::clamp(request.ttl(), seconds_of(limits::lease_ttl_ms_min), seconds_of(limits::lease_ttl_ms_max));
    auto done = [&backend, call, ttl](const client::WriteResult& written) {
        if (const auto id = count_in(written); backend.goes_on(*call, id)) {
            auto response = backend.response_at<etcd::LeaseResponse>(written.outcome.revision);
            response.set_id(static_cast<std::int64_t>(*id));
            response.set_ttl(ttl);
            backend.finish(*call, response);
        }
    };
    backend.start(Backend::Access::write, call, {}, [&backend, call, done, ttl, lease = lease_of(request)] {
        backend.client().write(kvstore::LeaseGrant{static_cast<std::uint64_t>(ttl) * 1'000, lease},
                               backend.back<client::WriteResult>(done), Backend::options_of(*call));
    });
    return {};
}

Reply<void> serve_revoke(Backend& backend, const CallPtr& call, const etcd::LeaseRequest& request) {
    if (request.id() == 0) {
        return errors::no_lease;
    }
    backend.write(call, kvstore::LeaseRevoke{lease_of(request)});
    return {};
}

Reply<void> serve_time_to_live(Backend& backend, const CallPtr& call, const etcd::LeaseRequest& request) {
    const auto done = [&backend, call, id = request.id(), wants_keys = request.keys()](
                          const kvstore::LeaseReport& report, kvstore::Revision revision) {
        auto response = backend.response_at<etcd::LeaseResponse>(revision);
        response.set_id(id);
        // The time left is as of a block's timestamp, which is already past, so a lease never reports its whole TTL.
        const auto left = [](std::uint64_t ms) { return seconds_of(std::max<std::uint64_t>(ms, 1) - 1); };
        response.set_ttl(report.leases.empty() ? -1 : left(report.leases.back().left_ms));
        response.set_grantedttl(report.leases.empty() ? 0 : seconds_of(report.leases.back().ttl_ms));
        if (!wants_keys || report.leases.empty()) {
            return backend.finish(*call, response);
        }
        for (const Bytes& key : report.keys) {
            response.add_keys(string_of(key));
        }
        check_lease_keys(backend, call, report,
                         [&backend, call, response = std::move(response)] { backend.finish(*call, response); });
    };
    const kvstore::LeaseQuery query{lease_of(request), {}, request.keys() ? 0U : 1U};
    backend.start(Backend::Access::read, call, {0, request.keys() ? lease_list_cost : 0},
                  [&backend, call, done, query, id = request.id()] {
                      if (id == 0) {
                          return without_lease(backend, call, [done](kvstore::Revision now) { done({}, now); });
                      }
                      LeasePages{backend, call, query, done}.read();
                  });
    return {};
}

Reply<void> serve_leases(Backend& backend, const CallPtr& call, const etcd::EmptyRequest&) {
    const auto done = [&backend, call](const kvstore::LeaseReport& report, kvstore::Revision revision) {
        auto response = backend.response_at<etcd::LeaseLeasesResponse>(revision);
        for (const kvstore::LeaseState& lease : report.leases) {
            response.add_leases()->set_id(static_cast<std::int64_t>(lease.id.value));
        }
        backend.finish(*call, response);
    };
    backend.start(Backend::Access::read, call, {0, lease_list_cost},
                  [&backend, call, done] { LeasePages{backend, call, {}, done}.read(); });
    return {};
}

std::shared_ptr<Handler> serve_keep_alive(Backend& backend, CallPtr call) {
    return std::make_shared<KeepAlives>(backend, std::move(call));
}

}  // namespace loyal::gateway
