// Implements Proclaim, Resign, Leader and Observe of etcd's v3election service. Campaign is in lock_service.cpp.
#include "client/recipes/whole_txn.h"
#include "gateway/etcd/queue_follower.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

// Sends the leader's key, and then every new value of that key and of each later leader's key.
class Observer final : public QueueFollower {
 public:
    using QueueFollower::QueueFollower;

    void take(const Message& message) override {
        if (!queue_) {
            queue_ = queue_of(static_cast<const etcd::LeaderRequest&>(message).name(), 1);
            read(*queue_);
        }
    }
    void requests_ended() override {
        if (!queue_) {
            backend().fail(call(), {Code::invalid_argument, "the call has no request; send the election's name"});
        }
    }

 private:
    void on_read(const client::WholeRange& found) override {
        has_leader_ = !found.range.items.empty();
        if (!has_leader_) {
            return watch(*queue_, found.revision);
        }
        auto response = backend().response_at<etcd::LeaderResponse>(found.revision);
        fill(*response.mutable_kv(), found.range.items.front());
        send(response);
        watch({found.range.items.front().key}, found.revision);
    }
    void on_change(const kvstore::Change& change) override {
        if (change.now.version == 0) {
            return read_again();
        }
        etcd::Event event;
        fill(event, change);
        auto response = backend().response_at<etcd::LeaderResponse>(change.now.id.revision);
        response.mutable_kv()->Swap(event.mutable_kv());
        send(response);
        if (!std::exchange(has_leader_, true)) {
            watch({change.key}, change.now.id.revision);
        }
    }
    // Skips a version of a key that was already sent before the watch was interrupted.
    void send(const etcd::LeaderResponse& response) {
        if (call().backlog() > limits::client_outbound_bytes_max) {
            return backend().fail(call(), errors::too_many_requests.error());
        }
        const std::pair version(response.kv().key(), response.kv().mod_revision());
        if (std::exchange(sent_, version) != version) {
            call().send(response);
        }
    }

    std::optional<kvstore::Range> queue_;
    bool has_leader_ = false;
    std::pair<std::string, std::int64_t> sent_;
};

// Returns a transaction without operations that succeeds if the key in `leader` still exists.
Reply<etcd::TxnRequest> if_still_candidate(const etcd::LeaderKeyRequest& request) {
    if (!request.has_leader()) {
        return errors::no_leader_key;
    }
    etcd::TxnRequest txn;
    etcd::Compare& compare = *txn.add_compare();
    compare.set_key(request.leader().key());
    compare.set_target(etcd::Compare::CREATE);
    compare.set_create_revision(request.leader().rev());
    return txn;
}

}  // namespace

Reply<void> serve_proclaim(Backend& backend, const CallPtr& call, const etcd::LeaderKeyRequest& request) {
    using Proclaimed = client::Answer<client::WholeTxn>;
    etcd::TxnRequest guarded = TRY(if_still_candidate(request));
    TRY(backend.check_alarms());
    etcd::PutRequest& put = *guarded.add_success()->mutable_request_put();
    put.set_key(request.leader().key());
    put.set_value(request.value());
    put.set_lease(request.leader().lease());
    put.set_ignore_lease(put.lease() == 0);  // A key without a lease would keep its candidate the leader forever.
    kvstore::Txn txn = TRY(translate(guarded));
    auto done = [&backend, call](const Proclaimed& answer) {
        if (!backend.goes_on(*call, answer)) {
            return;
        }
        if (!answer->result.succeeded) {
            return backend.fail(*call, errors::not_elected.error());
        }
        backend.finish(*call, backend.response_at<etcd::HeaderResponse>(answer->revision));
    };
    backend.start(Backend::Access::write, call, Backend::weight_of(txn), [&backend, call, done, txn] {
        client::write_whole(backend.client(), txn, backend.back<Proclaimed>(done), Backend::options_of(*call));
    });
    return {};
}

Reply<void> serve_resign(Backend& backend, const CallPtr& call, const etcd::LeaderKeyRequest& request) {
    etcd::TxnRequest guarded = TRY(if_still_candidate(request));
    guarded.add_success()->mutable_request_delete_range()->set_key(request.leader().key());
    kvstore::Txn txn = TRY(translate(guarded));
    backend.write(call, std::move(txn));
    return {};
}

Reply<void> serve_leader(Backend& backend, const CallPtr& call, const etcd::LeaderRequest& request) {
    using Found = client::Answer<client::WholeRange>;
    auto done = [&backend, call](const Found& found) {
        if (!backend.goes_on(*call, found)) {
            return;
        }
        if (found->range.items.empty()) {
            return backend.fail(*call, errors::none_elected.error());
        }
        auto response = backend.response_at<etcd::LeaderResponse>(found->revision);
        fill(*response.mutable_kv(), found->range.items.front());
        backend.finish(*call, response);
    };
    const kvstore::Range queue = queue_of(request.name(), 1);
    backend.start(Backend::Access::read, call, {2 * queue.begin.size()}, [&backend, call, done, queue] {
        client::read_whole(backend.client(), queue, backend.back<Found>(done), Backend::options_of(*call));
    });
    return {};
}

std::shared_ptr<Handler> serve_observe(Backend& backend, CallPtr call) {
    return std::make_shared<Observer>(backend, std::move(call));
}

}  // namespace loyal::gateway
