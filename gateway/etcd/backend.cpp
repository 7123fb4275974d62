#include "gateway/etcd/backend.h"

#include <spdlog/spdlog.h>

#include "base/big_endian.h"

namespace loyal::gateway {

Backend::Backend(client::Client& client, const config::Cluster& cluster, std::function<void(Task)> post)
    : client_(client),
      post_(std::move(post)),
      cluster_id_(read_big_endian<std::uint64_t>(cluster.cluster_id.view())),
      member_id_(read_big_endian<std::uint64_t>(cluster.cluster_id.view().subspan(8))) {}

// One wake-up serves all tasks that arrive until it runs.
void Backend::hand_over(Task task) {
    std::unique_lock lock(mutex_);
    handed_over_.push_back(std::move(task));
    if (handed_over_.size() > 1) {
        return;
    }
    lock.unlock();
    post_([this] {
        std::unique_lock taking(mutex_);
        const std::vector<Task> tasks = std::exchange(handed_over_, {});
        taking.unlock();
        for (const Task& each : tasks) {
            each();
        }
    });
}

void Backend::write(const CallPtr& call, kvstore::Operation operation) {
    auto done = [this, call](const client::WriteResult& written) {
        if (goes_on(*call, client::answer_to(written))) {
            finish(*call, response_at<etcd::HeaderResponse>(written.outcome.revision));
        }
    };
    client_.write(std::move(operation), back<client::WriteResult>(std::move(done)), options_of(*call));
}

void Backend::read_revision(client::CallOptions options, std::function<void(client::Answer<kvstore::Revision>)> take) {
    options.exact_revision = true;
    auto done = [this, take = std::move(take)](const client::ReadResult& read) {
        if (read.replicas.empty()) {
            return take(tl::unexpected(client::answer_to(read).error()));
        }
        newest_ = std::max(newest_, read.revision);
        take(read.revision);  // A denial that the replicas agree on also carries the revision.
    };
    client_.read(kvstore::Range{.begin = bytes_of("health"), .count_only = true},
                 back<client::ReadResult>(std::move(done)), options);
}

void Backend::fill_header(etcd::ResponseHeader& header, kvstore::Revision revision) {
    newest_ = std::max(newest_, revision);
    header.set_cluster_id(cluster_id_);
    header.set_member_id(member_id_);
    header.set_revision(outer(revision));
    header.set_raft_term(only_term);
}

void Backend::finish(Call& call, const Message& response) {
    call.send(response);
    call.end({});
}

void Backend::fail(Call& call, const Ending& ending) {
    ++failures_[ending.code];
    call.end(ending);
}

Ending Backend::ending_of(const client::Failure& failure) {
    spdlog::debug("event=failed why={:?}", failure.why);
    if (failure.malformed) {
        return {Code::unavailable,
                "the cluster feature version does not support this request yet; upgrade all replicas"};
    }
    if (failure.verdict == client::Verdict::maybe_applied) {
        return errors::timed_out.value();
    }
    switch (failure.status) {
        case kvstore::Status::not_found: return errors::no_key.value();
        case kvstore::Status::denied: return errors::denied.value();
        case kvstore::Status::invalid:  // The translation has already rejected every other invalid request.
        case kvstore::Status::too_large: return errors::too_large.value();
        case kvstore::Status::compacted: return errors::compacted.value();
        case kvstore::Status::future_revision: return errors::future_revision.value();
        case kvstore::Status::no_lease: return errors::no_lease.value();
        case kvstore::Status::exists: return errors::lease_exists.value();
        case kvstore::Status::exhausted: return {Code::resource_exhausted, "limit reached: " + failure.why};
        default: return (client_.session_status().disks_full ? errors::no_space : errors::no_leader).value();
    }
}

void Backend::tick() {
    std::erase_if(streams_, [](const auto& stream) { return stream.second.expired(); });
    for (const auto& [call, weak] : streams_) {
        if (call->needs_leader && !has_quorum_) {
            fail(*call, errors::no_leader.value());
        } else if (const auto handler = weak.lock()) {
            handler->tick();
        }
    }
    if (std::exchange(probes_, true)) {
        return;
    }
    read_revision({probe_timeout_ms}, [this](const client::Answer<kvstore::Revision>& read) {
        probes_ = false;
        if (std::exchange(has_quorum_, read.has_value()) == read.has_value()) {
            return;
        }
        if (read) {
            return spdlog::info("event=quorum revision={}", read->value);
        }
        spdlog::warn("event=no_quorum why={:?}", read.error().why);
    });
}

}  // namespace loyal::gateway
