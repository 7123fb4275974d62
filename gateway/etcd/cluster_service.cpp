// Implements etcd's member list, status, alarm, defragment, authenticate and health methods.
#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "consensus/quorum.h"
#include "crypto/random.h"
#include "gateway/etcd/authenticator.h"
#include "gateway/etcd/services.h"
#include "health/reported_status.h"

namespace loyal::gateway {

namespace {

constexpr std::uint64_t status_timeout_ms = 500;

// Returns the median of the sizes that replicas report. A Byzantine minority cannot push it outside the honest range.
// A field that a replica omits counts as 0, because a faulty replica could otherwise be its only source.
std::int64_t median_size(const health::ReportedStatuses& replicas,
                         health::ReportedStatus::Count health::ReportedStatus::* field) {
    std::vector<std::int64_t> sizes;
    for (const health::ReportedStatus& replica : replicas) {
        if (replica.db_bytes) {
            sizes.push_back(static_cast<std::int64_t>((replica.*field).value_or(0)));
        }
    }
    std::ranges::sort(sizes);
    return sizes.empty() ? 0 : sizes[sizes.size() / 2];
}

// Asks all replicas to defragment, and completes the call once a quorum has finished, so that a faulty replica cannot
// hold it up. The others finish on their own.
class Defragmentation : public std::enable_shared_from_this<Defragmentation> {
 public:
    Defragmentation(Backend& backend, CallPtr call, consensus::Quorum quorum)
        : backend_(backend), call_(std::move(call)), quorum_(quorum) {}

    void send_request(consensus::ReplicaId replica) {
        auto done = [self = shared_from_this(), replica](const Result<std::string>& reply) {
            self->take(replica, reply);
        };
        backend_.client().control(replica, command_, backend_.back<Result<std::string>>(std::move(done)));
    }

 private:
    enum class Outcome : std::uint8_t { pending, finished, refused, failed };

    void take(consensus::ReplicaId replica, const Result<std::string>& reply) {
        if (outcome() != Outcome::pending || call_->gone.stop_requested()) {
            return;
        }
        responded_.insert(replica);
        if (!reply) {
            ++failed_;
            const Errc code = reply.error().code;
            refused_ += code == Errc::permission || code == Errc::invalid_argument ? 1U : 0U;
            last_failure_ = reply.error().message;
        } else if (const auto json = parse_untrusted_json<nlohmann::json>(*reply);
                   json.contains("done") && json["done"] == true) {
            ++finished_;
        } else if (outcome() == Outcome::pending) {
            send_request(replica);
        }
        switch (outcome()) {
            case Outcome::pending: return;
            case Outcome::finished:
                return backend_.finish(*call_, backend_.response_at<etcd::HeaderResponse>(backend_.newest()));
            case Outcome::refused:
                return backend_.fail(
                    *call_, Ending{Code::permission_denied,
                                   "the replicas refuse to defragment; that needs an admin's key, or an approver's in "
                                   "a governed cluster. Run `loyal defragment` with such a key"});
            case Outcome::failed:
                return backend_.fail(
                    *call_, Ending{Code::unavailable, "too few replicas can defragment their state: " + last_failure_});
        }
    }

    [[nodiscard]] Outcome outcome() const {
        if (failed_ <= quorum_.n - quorum_.q) {
            return finished_ >= quorum_.q ? Outcome::finished : Outcome::pending;
        }
        if (refused_ >= quorum_.w) {
            return Outcome::refused;
        }
        // A replica that is down often fails before the others have responded, and they may still refuse.
        return refused_ + (quorum_.n - responded_.size()) >= quorum_.w ? Outcome::pending : Outcome::failed;
    }

    Backend& backend_;
    CallPtr call_;
    consensus::Quorum quorum_;
    std::string command_ = "defragment " + std::to_string(crypto::random_u64());
    std::set<consensus::ReplicaId> responded_;             // A request that failed counts as a response.
    std::size_t finished_ = 0, failed_ = 0, refused_ = 0;  // `failed_` includes the refusals.
    std::string last_failure_;
};

void send_alarms(Backend& backend, Call& call, const std::set<std::uint64_t>& members) {
    auto response = backend.response_at<etcd::AlarmResponse>(backend.newest());
    for (const std::uint64_t member : members) {
        etcd::AlarmMember& alarm = *response.add_alarms();
        alarm.set_memberid(member);
        alarm.set_alarm(etcd::AlarmMember::NOSPACE);
    }
    backend.finish(call, response);
}

}  // namespace

Reply<void> serve_members(Backend& backend, const CallPtr& call, const etcd::EmptyRequest&) {
    auto response = backend.response_at<etcd::MemberListResponse>(backend.newest());
    backend.shared.members.list(call->url, response);
    backend.finish(*call, response);
    return {};
}

Reply<void> serve_status(Backend& backend, const CallPtr& call, const etcd::EmptyRequest&) {
    using Replicas = std::vector<client::ReplicaStatus>;
    auto done = [&backend, call](const Replicas& replicas) {
        using health::ReportedStatus;
        const health::ReportedStatuses statuses = health::parse_statuses(replicas);
        if (const std::int64_t bytes = median_size(statuses, &ReportedStatus::db_bytes); bytes > 0) {
            backend.db_bytes = bytes;
            backend.db_used_bytes =
                std::clamp<std::int64_t>(median_size(statuses, &ReportedStatus::db_used_bytes), 1, bytes);
            backend.db_quota_bytes = median_size(statuses, &ReportedStatus::db_quota_bytes);
        }
        backend.check_quorum([&backend, call](const auto& read) {
            if (!read && read.error().status == kvstore::Status::denied) {
                return backend.fail(*call, read.error());
            }
            auto response = backend.response_at<etcd::StatusResponse>(backend.newest());
            response.set_version(backend.shared.etcd_version);
            response.set_dbsize(backend.db_bytes);
            response.set_dbsizeinuse(backend.db_used_bytes);
            response.set_dbsizequota(backend.db_quota_bytes);
            response.mutable_downgradeinfo();
            response.set_raftterm(only_term);
            response.set_raftindex(backend.newest().next().value);
            response.set_raftappliedindex(response.raftindex());
            if (read) {
                response.set_leader(backend.member_id());
            } else {
                response.add_errors(errors::no_leader.error().message);
            }
            for (const std::uint64_t member : backend.space_alarms()) {  // In Protobuf's text format, as in etcd.
                response.add_errors((member == 0 ? "" : fmt::format("memberID:{} ", member)) + "alarm:NOSPACE ");
            }
            backend.finish(*call, response);
        });
    };
    backend.start(Backend::Access::read, call, {0, 2 * RequestWindow::request_cost}, [&backend, call, done] {
        backend.client().poll_status(backend.back<Replicas>(done), status_timeout_ms);
    });
    return {};
}

// The alarm that the replicas raise clears itself when disk space is available again, and cannot be deactivated. An
// alarm that a client activates applies only to this gateway, but stops the writes of all its users.
Reply<void> serve_alarm(Backend& backend, const CallPtr& call, const etcd::AlarmRequest& request) {
    constexpr std::size_t manual_alarms_max = 64;
    const bool may_change = !backend.user || (backend.user->name == "root" && !backend.is_key_rejected());
    if (request.action() != etcd::AlarmRequest::GET && !may_change) {
        return errors::denied;
    }
    const bool is_about_space = request.alarm() == etcd::AlarmMember::NOSPACE;
    std::set<std::uint64_t> members;
    if (request.action() == etcd::AlarmRequest::ACTIVATE && request.alarm() != etcd::AlarmMember::NONE) {
        if (!is_about_space) {
            return refuse(Code::unimplemented,
                          "only the alarm NOSPACE can be activated; replicas detect and repair corruption themselves");
        }
        if (backend.shared.manual_alarms.size() >= manual_alarms_max) {
            return errors::too_many_requests;
        }
        backend.shared.manual_alarms.insert(request.memberid());
        members.insert(request.memberid());
    } else if (request.action() == etcd::AlarmRequest::DEACTIVATE) {
        if (is_about_space && backend.shared.manual_alarms.erase(request.memberid()) != 0) {
            members.insert(request.memberid());
        }
    } else if (request.action() == etcd::AlarmRequest::GET && request.alarm() != etcd::AlarmMember::CORRUPT) {
        backend.refresh_status([&backend, call] { send_alarms(backend, *call, backend.space_alarms()); }, call->lane);
        return {};
    }
    send_alarms(backend, *call, members);
    return {};
}

Reply<void> serve_defragment(Backend& backend, const CallPtr& call, const etcd::EmptyRequest&) {
    backend.start(Backend::Access::read, call, {0, 2 * RequestWindow::request_cost}, [&backend, call] {
        const config::Cluster cluster = backend.client().cluster();
        const auto defragmentation = std::make_shared<Defragmentation>(
            backend, call, consensus::Quorum::of(cluster.fault_model, cluster.replicas.size()));
        for (const config::ReplicaEntry& replica : cluster.replicas) {
            defragmentation->send_request(consensus::ReplicaId(replica.id));
        }
    });
    return {};
}

Reply<void> serve_authenticate(Backend& backend, const CallPtr& call, const etcd::AuthenticateRequest& request) {
    if (backend.shared.authenticator == nullptr) {
        return errors::no_authentication;  // On this error, etcd's Go client and Patroni continue without a token.
    }
    auto done = [&backend, call](const Reply<std::string>& token) {
        if (backend.goes_on(*call, token)) {
            auto response = backend.response_at<etcd::AuthenticateResponse>(backend.newest());
            response.set_token(*token);
            backend.finish(*call, response);
        }
    };
    backend.shared.authenticator->authenticate(call->caller.address, request.name(), request.password(), done);
    return {};
}

Reply<void> serve_health(Backend& backend, const CallPtr& call, const etcd::EmptyRequest&) {
    etcd::HealthCheckResponse response;
    response.set_status(backend.has_quorum() ? etcd::HealthCheckResponse::SERVING
                                             : etcd::HealthCheckResponse::NOT_SERVING);
    backend.finish(*call, response);
    return {};
}

}  // namespace loyal::gateway
