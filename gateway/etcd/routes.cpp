#include "gateway/etcd/routes.h"

#include <fmt/format.h>

#include "gateway/etcd/metrics.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

template <class Request>
Method unary(Backend& backend, Reply<void> (*serve)(Backend&, const CallPtr&, const Request&)) {
    using Serve = decltype(serve);
    class Once final : public Handler {
     public:
        Once(Backend& with, Serve by, CallPtr call) : backend_(with), serve_(by), call_(std::move(call)) {}
        void take(const Message& request) override {
            (void)backend_.goes_on(*call_, serve_(backend_, call_, static_cast<const Request&>(request)));
        }

     private:
        Backend& backend_;
        Serve serve_;
        CallPtr call_;
    };
    return {&Request::default_instance(), false,
            [&backend, serve](CallPtr call) { return std::make_shared<Once>(backend, serve, std::move(call)); }};
}

Method stream(Backend& backend, const Message& request, std::shared_ptr<Handler> (*serve)(Backend&, CallPtr)) {
    return {&request, true, [&backend, serve](const CallPtr& call) {
                auto handler = serve(backend, call);
                backend.add_stream(call, handler);
                return handler;
            }};
}

// Unsupported etcd methods, by path prefix, with the advice that their error message gives.
struct Elsewhere {
    std::string_view grpc, post, advice;
};
constexpr Elsewhere elsewhere[] = {
    {"/etcdserverpb.Auth/", "auth/",
     "the gateway signs all requests with one client's key; set its permissions with `loyal auth`"},
    {"/etcdserverpb.Cluster/", "cluster/", "use `loyal members` to show and change the replicas"},
    {"/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", "use `loyal backup`"},
    {"/etcdserverpb.Maintenance/Hash", "maintenance/hash",
     "replicas compare their states automatically; see `loyal status`"},
    {"/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer",
     "the primary rotates automatically; see `loyal status`"},
    {"/v3lockpb.", "lock/", "use your client's own locks, or `loyal lock`"},
    {"/v3electionpb.", "election/", "use your client's own elections, or `loyal elect`"},
};

}  // namespace

EtcdRoutes::EtcdRoutes(Backend& backend) : backend_(backend) {
    add("etcdserverpb.KV/Range", {"kv/range"}, unary(backend, serve_range));
    add("etcdserverpb.KV/Put", {"kv/put"}, unary(backend, serve_put));
    add("etcdserverpb.KV/DeleteRange", {"kv/deleterange"}, unary(backend, serve_delete_range));
    add("etcdserverpb.KV/Txn", {"kv/txn"}, unary(backend, serve_txn));
    add("etcdserverpb.KV/Compact", {"kv/compaction"}, unary(backend, serve_compact));
    add("etcdserverpb.Watch/Watch", {"watch"}, stream(backend, etcd::WatchRequest::default_instance(), serve_watch));
    add("etcdserverpb.Lease/LeaseGrant", {"lease/grant"}, unary(backend, serve_grant));
    add("etcdserverpb.Lease/LeaseRevoke", {"lease/revoke", "kv/lease/revoke"}, unary(backend, serve_revoke));
    add("etcdserverpb.Lease/LeaseKeepAlive", {"lease/keepalive"},
        stream(backend, etcd::LeaseRequest::default_instance(), serve_keep_alive));
    add("etcdserverpb.Lease/LeaseTimeToLive", {"lease/timetolive", "kv/lease/timetolive"},
        unary(backend, serve_time_to_live));
    add("etcdserverpb.Lease/LeaseLeases", {"lease/leases", "kv/lease/leases"}, unary(backend, serve_leases));
    add("etcdserverpb.Cluster/MemberList", {"cluster/member/list"}, unary(backend, serve_members));
    add("etcdserverpb.Maintenance/Status", {"maintenance/status"}, unary(backend, serve_status));
    add("etcdserverpb.Maintenance/Alarm", {"maintenance/alarm"}, unary(backend, serve_alarm));
    add("etcdserverpb.Maintenance/Defragment", {"maintenance/defragment"}, unary(backend, serve_defragment));
    add("etcdserverpb.Auth/Authenticate", {"auth/authenticate"}, unary(backend, serve_authenticate));
    add("grpc.health.v1.Health/Check", {}, unary(backend, serve_health));
}

void EtcdRoutes::add(const std::string& name, std::initializer_list<const char*> posts, Method method) {
    method.begin = [this, &count = calls_[name.substr(name.find('/') + 1)], begin = method.begin](CallPtr call) {
        ++count;
        if (call->needs_leader && !backend_.has_quorum()) {
            backend_.fail(*call, errors::no_leader.value());
        }
        return begin(std::move(call));
    };
    methods_["/" + name] = method;
    for (const char* post : posts) {
        methods_[post] = method;
    }
}

Reply<const Method*> EtcdRoutes::method(std::string_view path) const {
    for (const std::string_view version : {"/v3/", "/v3beta/", "/v3alpha/"}) {
        path.remove_prefix(path.starts_with(version) ? version.size() : 0);
    }
    if (const auto found = methods_.find(path); found != methods_.end()) {
        return &found->second;
    }
    const auto* known = std::find_if(std::begin(elsewhere), std::end(elsewhere), [&](const Elsewhere& each) {
        return path.starts_with(each.grpc) || path.starts_with(each.post);
    });
    return refuse(Code::unimplemented,
                  fmt::format("LoyalKV's gateway does not support {}: {}", path.substr(0, 100),
                              known != std::end(elsewhere) ? known->advice : "it serves the v3 API of etcd 3.4"));
}

void EtcdRoutes::get(std::string_view path, std::function<void(const Page&)> done) {
    if (path == "/version") {
        done({200, fmt::format(R"({{"etcdserver":"{}","etcdcluster":"{}"}})", etcd_version, etcd_cluster_version)});
    } else if (path == "/health") {
        backend_.read_revision({probe_timeout_ms}, [this, done](const auto& read) {
            const bool is_well = read && !backend_.client().session_status().disks_full;
            done({is_well ? 200U : 503U, fmt::format(R"({{"health":"{}"}})", is_well)});
        });
    } else if (path == "/metrics") {
        done({200, metrics_page(backend_, calls_, transport_report()), "text/plain; version=0.0.4"});
    } else {
        done({method(path) ? 405U : 404U,
              "Use GET for /version, /health and /metrics, and POST for the etcd API under /v3/\n", "text/plain"});
    }
}

}  // namespace loyal::gateway
