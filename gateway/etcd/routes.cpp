#include "gateway/etcd/routes.h"

#include <algorithm>

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include "base/refusal_log_limiter.h"
#include "gateway/etcd/authenticator.h"
#include "gateway/etcd/health.h"
#include "gateway/etcd/metrics.h"
#include "gateway/etcd/services.h"
#include "gateway/transport/protocol.h"

namespace loyal::gateway {

namespace {

template <class Request>
Service unary(Reply<void> (*serve)(Backend&, const CallPtr&, const Request&)) {
    using Serve = decltype(serve);
    class Once final : public Handler {
     public:
        Once(Backend& with, Serve by, CallPtr call) : backend_(with), serve_(by), call_(std::move(call)) {}
        void take(const Message& request) override {
            if (backend_.retirement()) {  // The user changed between the call's headers and its request.
                return backend_.fail(*call_, *backend_.retirement());
            }
            (void)backend_.goes_on(*call_, serve_(backend_, call_, static_cast<const Request&>(request)));
        }

     private:
        Backend& backend_;
        Serve serve_;
        CallPtr call_;
    };
    return {&Request::default_instance(), false, [serve](Backend& backend, CallPtr call) {
                return std::make_shared<Once>(backend, serve, std::move(call));
            }};
}

using Begin = std::shared_ptr<Handler> (*)(Backend&, CallPtr);

// A method with one request and one response, whose handler may wait for a long time and needs ticks.
Service blocking(const Message& request, Begin serve) {
    return {&request, false, [serve](Backend& backend, const CallPtr& call) {
                auto handler = serve(backend, call);
                backend.add_stream(call, handler);
                return handler;
            }};
}

Service stream(const Message& request, Begin serve) {
    Service service = blocking(request, serve);
    service.streams = true;
    return service;
}

Service for_anyone(Service service) {
    service.is_public = true;
    return service;
}

Service strict(Service service) {
    service.is_strict = true;
    return service;
}

// The handler of a call that has already failed.
class Refused final : public Handler {
 public:
    void take(const Message&) override {}
};

// Keeps the stream of a caller without a user open and cancels each of its watches, as etcd does. python-etcd3 would
// reopen a failed stream in a busy loop.
class RefusedWatches final : public Handler {
 public:
    RefusedWatches(CallPtr call, Ending why) : call_(std::move(call)), why_(std::move(why)) {}

    void take(const Message& request) override {
        if (!static_cast<const etcd::WatchRequest&>(request).has_create_request() ||
            call_->backlog() > anonymous_request_bytes_max) {
            return call_->end(why_);
        }
        etcd::WatchResponse response;
        response.mutable_header();
        response.set_watch_id(-1);
        response.set_created(true);
        response.set_canceled(true);
        // etcd's Go client recognizes an expired token by this text.
        const char* code = why_.code == Code::unauthenticated     ? "Unauthenticated"
                           : why_.code == Code::permission_denied ? "PermissionDenied"
                                                                  : "InvalidArgument";
        response.set_cancel_reason(fmt::format("rpc error: code = {} desc = {}", code, why_.message));
        call_->send(response);
    }
    void requests_ended() override { call_->end(why_); }

 private:
    CallPtr call_;
    Ending why_;
};

void log_account_refusal(const std::string& why) {
    static RefusalLogLimiter limiter;
    if (limiter.is_new("", why, RefusalLogLimiter::Clock::now())) {
        spdlog::warn("event=account_refused why={:?}", why);
    }
}

constexpr const char* only_metrics =
    "this port serves only GET /metrics, /health, /livez and /readyz; the etcd API is at the address of --listen";

// Unsupported etcd methods, by path prefix, with the advice that their error message gives.
struct Elsewhere {
    std::string_view grpc, post, advice;
};
constexpr Elsewhere elsewhere[] = {
    {"/etcdserverpb.Auth/", "auth/",
     "list users in the gateway's --users-file, and set the permissions of their keys with `loyal auth`"},
    {"/etcdserverpb.Cluster/", "cluster/", "use `loyal members` to show and change the replicas"},
    {"/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot",
     "start it with --allow-snapshots, or use `loyal backup`"},
    {"/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer",
     "the primary rotates automatically; see `loyal status`"},
    {"/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade", "use --etcd-version to report another version"},
    {"/loyalkv.Proposals/", "loyal/proposals",
     "the routes below /v3/loyal/proposals/ are propose, list, get, approve, reject and withdraw"},
    {"/loyalkv.Records/", "loyal/records", "the routes below /v3/loyal/records/ are range and journal"},
};

}  // namespace

EtcdRoutes::EtcdRoutes(Backend& backend) : backend_(backend) {
    add("etcdserverpb.KV/Range", {"kv/range"}, unary(serve_range));
    add("etcdserverpb.KV/Put", {"kv/put"}, unary(serve_put));
    add("etcdserverpb.KV/DeleteRange", {"kv/deleterange"}, unary(serve_delete_range));
    add("etcdserverpb.KV/Txn", {"kv/txn"}, unary(serve_txn));
    add("etcdserverpb.KV/Compact", {"kv/compaction"}, unary(serve_compact));
    add("etcdserverpb.Watch/Watch", {"watch"}, stream(etcd::WatchRequest::default_instance(), serve_watch));
    add("etcdserverpb.Lease/LeaseGrant", {"lease/grant"}, unary(serve_grant));
    add("etcdserverpb.Lease/LeaseRevoke", {"lease/revoke", "kv/lease/revoke"}, unary(serve_revoke));
    add("etcdserverpb.Lease/LeaseKeepAlive", {"lease/keepalive"},
        stream(etcd::LeaseRequest::default_instance(), serve_keep_alive));
    add("etcdserverpb.Lease/LeaseTimeToLive", {"lease/timetolive", "kv/lease/timetolive"}, unary(serve_time_to_live));
    add("etcdserverpb.Lease/LeaseLeases", {"lease/leases", "kv/lease/leases"}, unary(serve_leases));
    add("v3lockpb.Lock/Lock", {"lock/lock"}, blocking(etcd::LockRequest::default_instance(), serve_lock));
    add("v3lockpb.Lock/Unlock", {"lock/unlock"}, unary(serve_unlock));
    add("v3electionpb.Election/Campaign", {"election/campaign"},
        blocking(etcd::CampaignRequest::default_instance(), serve_campaign));
    add("v3electionpb.Election/Proclaim", {"election/proclaim"}, unary(serve_proclaim));
    add("v3electionpb.Election/Resign", {"election/resign"}, unary(serve_resign));
    add("v3electionpb.Election/Leader", {"election/leader"}, unary(serve_leader));
    add("v3electionpb.Election/Observe", {"election/observe"},
        stream(etcd::LeaderRequest::default_instance(), serve_observe));
    add("etcdserverpb.Cluster/MemberList", {"cluster/member/list"}, for_anyone(unary(serve_members)));
    add("etcdserverpb.Maintenance/Status", {"maintenance/status"}, unary(serve_status));
    add("etcdserverpb.Maintenance/Alarm", {"maintenance/alarm"}, unary(serve_alarm));
    add("etcdserverpb.Maintenance/Hash", {"maintenance/hash"}, unary(serve_hash));
    add("etcdserverpb.Maintenance/HashKV", {"maintenance/hashkv"}, unary(serve_hash));
    add("etcdserverpb.Maintenance/Defragment", {"maintenance/defragment"}, unary(serve_defragment));
    if (!backend.shared.snapshot_directory.empty()) {
        add("etcdserverpb.Maintenance/Snapshot", {"maintenance/snapshot"},
            stream(etcd::EmptyRequest::default_instance(), serve_snapshot));
    }
    add("etcdserverpb.Auth/Authenticate", {"auth/authenticate"}, for_anyone(unary(serve_authenticate)));
    add("loyalkv.Proofs/Prove", {"loyal/proof"}, blocking(etcd::ProofRequest::default_instance(), serve_proof));
    add("loyalkv.Proposals/Propose", {"loyal/proposals/propose"}, strict(unary(serve_propose)));
    add("loyalkv.Proposals/ProposalList", {"loyal/proposals/list"}, strict(unary(serve_proposals)));
    add("loyalkv.Proposals/ProposalGet", {"loyal/proposals/get"}, strict(unary(serve_proposal)));
    add("loyalkv.Proposals/ProposalApprove", {"loyal/proposals/approve"}, strict(unary(serve_approve)));
    add("loyalkv.Proposals/ProposalWithdraw", {"loyal/proposals/withdraw"}, strict(unary(serve_withdraw)));
    add("loyalkv.Proposals/ProposalReject", {"loyal/proposals/reject"}, strict(unary(serve_reject)));
    add("loyalkv.Records/RecordRange", {"loyal/records/range"}, strict(unary(serve_records)));
    add("loyalkv.Records/Journal", {"loyal/records/journal"}, strict(unary(serve_journal)));
    add("grpc.health.v1.Health/Check", {}, for_anyone(unary(serve_health)));
}

void EtcdRoutes::add(const std::string& name, std::initializer_list<const char*> posts, const Service& service) {
    const auto begin = [this, &count = calls_.by_method[name.substr(name.find('/') + 1)],
                        service](CallPtr call) -> std::shared_ptr<Handler> {
        ++count;
        count_by_api_version(*call, service.streams);
        const Reply<Backend*> backend = service.is_public ? Reply<Backend*>(&backend_) : backend_for(call->caller);
        if (!backend && !call->caller.account_refusal.empty()) {
            log_account_refusal(call->caller.account_refusal);
        }
        if (!backend && service.request == &etcd::WatchRequest::default_instance()) {
            ++backend_.shared.failures[backend.error().code];
            return std::make_shared<RefusedWatches>(std::move(call), backend.error());
        }
        if (!backend_.goes_on(*call, backend)) {
            return std::make_shared<Refused>();
        }
        (*backend)->admit(call, service.streams);
        return service.begin(**backend, std::move(call));
    };
    const Method method{service.request, service.streams, begin, service.is_strict};
    methods_["/" + name] = method;
    for (const char* post : posts) {
        methods_[post] = method;
    }
}

Reply<Backend*> EtcdRoutes::backend_for(const Caller& caller) {
    if (!caller.account_refusal.empty()) {
        return refuse(Code::permission_denied, caller.account_refusal);
    }
    if (backend_.shared.authenticator == nullptr) {
        return &backend_;
    }
    const std::size_t index = TRY(backend_.shared.authenticator->identify(caller));
    return backend_.shared.users.at(index);
}

void EtcdRoutes::stop() {
    backend_.end_streams();
    for (Backend* user : backend_.shared.users) {
        user->end_streams();
    }
}

// The client chooses the label's value, so only versions of the form 3.N get a counter of their own.
void EtcdRoutes::count_by_api_version(const Call& call, bool streams) {
    const std::string& version = call.api_version;
    const bool is_known = version.size() == 3 && version.starts_with("3.") && version[2] >= '0' && version[2] <= '9';
    ++calls_.by_api_version[{is_known ? version : "unknown", streams ? "stream" : "unary"}];
}

Reply<const Method*> EtcdRoutes::method(std::string_view path) const {
    for (const std::string_view version : {"/v3/", "/v3beta/", "/v3alpha/"}) {
        path.remove_prefix(path.starts_with(version) ? version.size() : 0);
    }
    if (const auto found = methods_.find(path); found != methods_.end()) {
        return &found->second;
    }
    const auto* known = std::ranges::find_if(
        elsewhere, [&](const Elsewhere& each) { return path.starts_with(each.grpc) || path.starts_with(each.post); });
    return refuse(Code::unimplemented,
                  fmt::format("LoyalKV's gateway does not support {}: {}", path.substr(0, 100),
                              known != std::end(elsewhere) ? known->advice : "it serves the v3 API of etcd 3.6"));
}

// Polls the clients of all users together. The requests that arrive meanwhile share the next page.
void EtcdRoutes::serve_metrics() {
    SharedState& shared = backend_.shared;
    const auto polled = [this, left = std::make_shared<std::size_t>(1 + shared.users.size()),
                         count = std::ssize(metrics_requests_)] {
        if (--*left != 0) {
            return;
        }
        const Page page{200, metrics_page(backend_, backend_.shared.users, calls_, transport_report()),
                        "text/plain; version=0.0.4"};
        std::for_each_n(metrics_requests_.begin(), count, [&page](const auto& done) { done(page); });
        metrics_requests_.erase(metrics_requests_.begin(), metrics_requests_.begin() + count);
        if (!metrics_requests_.empty()) {
            serve_metrics();
        }
    };
    backend_.refresh_status(polled, shared.turns.common());
    for (Backend* user : shared.users) {
        user->refresh_status(polled, shared.turns.common());
    }
}

void EtcdRoutes::get(std::string_view target, std::function<void(const Page&)> done) {
    const std::string_view path = target.substr(0, target.find('?'));
    const std::string_view query = target.substr(std::min(target.size(), path.size() + 1));
    if (path == "/version") {
        const std::string& version = backend_.shared.etcd_version;
        done({200, fmt::format(R"({{"etcdserver":"{}","etcdcluster":"{}.0"}})", version,
                               version.substr(0, version.rfind('.')))});
    } else if (path == "/metrics") {
        metrics_requests_.push_back(std::move(done));
        if (metrics_requests_.size() == 1) {
            serve_metrics();
        }
    } else if (!serve_health_page(backend_, path, query, done)) {
        done({method(path) ? 405U : 404U,
              "Use GET for /version, /health, /livez, /readyz and /metrics, and POST for the etcd API under /v3/\n",
              "text/plain"});
    }
}

Reply<const Method*> MetricsRoutes::method(std::string_view) const {
    return refuse(Code::not_found, only_metrics);
}

void MetricsRoutes::get(std::string_view target, std::function<void(const Page&)> done) {
    const std::string_view first = target.substr(0, target.find_first_of("/?", 1));
    if (first == "/metrics" || first == "/health" || first == "/livez" || first == "/readyz") {
        return all_.get(target, std::move(done));
    }
    done({404, fmt::format("{}\n", only_metrics), "text/plain"});
}

}  // namespace loyal::gateway
