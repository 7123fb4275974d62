// Implements the methods that wait for the first place in a queue (queue_follower.h): Lock of etcd's v3lock service and
// Campaign of its v3election service. Also implements Unlock.
#include <fmt/format.h>

#include "client/recipes/whole_txn.h"
#include "gateway/etcd/queue_follower.h"
#include "gateway/etcd/services.h"

namespace loyal::gateway {

namespace {

using kvstore::Revision;
using JoinAnswer = client::Answer<client::WholeTxn>;

// As in etcd, a request without a lease gets a new lease with this TTL, which is not renewed.
constexpr std::uint64_t default_lease_ms = 60'000;
constexpr std::uint64_t queue_write_timeout_ms = 3'600'000;  // Long enough to outlast a loss of the quorum.

// Removes the key that a canceled call wrote at revision `joined`, unless another call has written it too. That call
// has the same lease, and may have been told that it holds the lock.
void leave_queue(Backend& backend, const Bytes& key, Revision joined, int attempts = 3) {
    const auto equals_joined = [&](kvstore::CompareTarget target) {
        return kvstore::Compare{key, target, kvstore::Relation::equal, joined.value, {}};
    };
    const kvstore::Txn erase{
        {equals_joined(kvstore::CompareTarget::created), equals_joined(kvstore::CompareTarget::modified)},
        {kvstore::Delete{key}},
        {}};
    auto repeat_if_lost = [&backend, key, joined, attempts](const client::WriteResult& written) {
        const client::Verdict verdict = written.verdict();
        if (verdict != client::Verdict::success && verdict != client::Verdict::refused && attempts > 1) {
            leave_queue(backend, key, joined, attempts - 1);
        }
        backend.shared.cleanups.end();
    };
    backend.shared.cleanups.begin();
    backend.client().write(erase, std::move(repeat_if_lost), {.timeout_ms = queue_write_timeout_ms});
}

class Waiter final : public QueueFollower {
 public:
    Waiter(Backend& backend, CallPtr call, bool campaigns)
        : QueueFollower(backend, std::move(call)), campaigns_(campaigns) {}
    ~Waiter() override {
        if (waits_) {
            leave_queue(backend(), key_, joined_);
        }
    }

    void take(const Message& message) override {
        if (campaigns_) {
            request_ = static_cast<const etcd::CampaignRequest&>(message);
            request_.DiscardUnknownFields();
        } else {
            request_.set_name(static_cast<const etcd::LockRequest&>(message).name());
            request_.set_lease(static_cast<const etcd::LockRequest&>(message).lease());
        }
        if (!backend().goes_on(call(), backend().check_alarms())) {
            return;
        }
        backend().start(Backend::Access::write, call().shared_from_this(), {request_.ByteSizeLong()},
                        [weak = weak_self()] {
                            if (const auto self = weak.lock()) {
                                self->get_lease();
                            }
                        });
    }

 private:
    void get_lease() {
        if (request_.lease() != 0) {
            return join();
        }
        auto done = [weak = weak_self()](const client::WriteResult& written) {
            const auto self = weak.lock();
            const auto id = count_in(written);
            if (self && self->backend().goes_on(self->call(), id)) {
                self->request_.set_lease(static_cast<std::int64_t>(*id));
                self->join();
            }
        };
        backend().client().write(kvstore::LeaseGrant{default_lease_ms},
                                 backend().back<client::WriteResult>(std::move(done)), Backend::options_of(call()));
    }

    [[nodiscard]] std::weak_ptr<Waiter> weak_self() { return std::static_pointer_cast<Waiter>(shared_from_this()); }

    // Writes the caller's key. If the key exists, it keeps its create revision and thus its place in the queue.
    void join() {
        etcd::PutRequest entry;
        entry.set_key(fmt::format("{}/{:x}", request_.name(), request_.lease()));
        entry.mutable_value()->swap(*request_.mutable_value());  // A waiting call does not keep the value.
        entry.set_lease(request_.lease());
        const Reply<kvstore::Put> put = translate(entry);
        if (!backend().goes_on(call(), put)) {
            return;
        }
        key_ = put->key;
        kvstore::Range first = queue_of(request_.name(), 1);
        first.keys_only = true;
        const kvstore::Range own{.begin = key_, .keys_only = true};
        kvstore::Txn txn{{}, {*put, own, first}, {}};
        auto done = [weak = weak_self(), &owner = backend(), key = key_,
                     window_part = std::exchange(call().reserved, {})](const JoinAnswer& joined) {
            if (const auto self = weak.lock()) {
                self->on_joined(joined);
            } else if (joined) {
                leave_queue(owner, key, joined->revision);
            }
            owner.shared.cleanups.end();
        };
        // The write outlives a canceled call, so that its key can be removed again.
        client::CallOptions options = Backend::options_of(call());
        options.stop = {};
        options.timeout_ms = queue_write_timeout_ms;
        backend().shared.cleanups.begin();
        client::write_whole(backend().client(), std::move(txn), backend().back<JoinAnswer>(std::move(done)), options);
    }

    void on_joined(const JoinAnswer& joined) {
        if (!backend().goes_on(call(), joined)) {
            return;
        }
        const std::vector<kvstore::TxnPart>& parts = *joined->result.parts;
        const auto& own = std::get<kvstore::RangeResult>(parts[1]).items;
        const auto& first = std::get<kvstore::RangeResult>(parts[2]).items;
        if (own.empty() || first.empty()) {
            return lose_place();
        }
        created_ = own.front().created;
        joined_ = joined->revision;
        if (first.front().created == created_) {
            return succeed(joined_);
        }
        waits_ = true;
        kvstore::Range own_and_previous = queue_of(request_.name(), 2);
        own_and_previous.keys_only = own_and_previous.reverse = true;
        own_and_previous.selection->created.last = created_;
        read(std::move(own_and_previous));
    }

    // One read shows both that the caller's key still exists and that no key precedes it.
    void on_read(const client::WholeRange& found) override {
        const std::vector<kvstore::Item>& items = found.range.items;
        if (items.empty() || items.front().key != key_ || items.front().created != created_) {
            return lose_place();
        }
        if (items.size() == 1) {
            return succeed(campaigns_ ? joined_ : found.revision);
        }
        watch({items.back().key}, found.revision);
    }
    void on_change(const kvstore::Change& change) override {
        if (change.now.version == 0) {
            read_again();
        }
    }

    void lose_place() {
        waits_ = false;
        backend().fail(call(), (campaigns_ ? errors::not_elected : errors::session_expired).error());
    }
    void succeed(Revision revision) {
        // A shutdown has already failed the call, so the caller would never learn that it holds the lock.
        waits_ = backend().has_stopped();
        if (waits_) {
            return;
        }
        if (!campaigns_) {
            auto response = backend().response_at<etcd::LockResponse>(revision);
            response.set_key(string_of(key_));
            return backend().finish(call(), response);
        }
        auto response = backend().response_at<etcd::CampaignResponse>(revision);
        etcd::LeaderKey& leader = *response.mutable_leader();
        leader.set_name(request_.name());
        leader.set_key(string_of(key_));
        leader.set_rev(outer(created_));
        leader.set_lease(request_.lease());
        backend().finish(call(), response);
    }

    bool campaigns_;
    etcd::CampaignRequest request_;
    Bytes key_;
    Revision created_;    // The revision that created the caller's key.
    Revision joined_;     // The revision of the transaction with which the caller joined the queue.
    bool waits_ = false;  // True if the caller's key must be removed should the call be canceled or fail.
};

}  // namespace

std::shared_ptr<Handler> serve_lock(Backend& backend, CallPtr call) {
    return std::make_shared<Waiter>(backend, std::move(call), false);
}

std::shared_ptr<Handler> serve_campaign(Backend& backend, CallPtr call) {
    return std::make_shared<Waiter>(backend, std::move(call), true);
}

Reply<void> serve_unlock(Backend& backend, const CallPtr& call, const etcd::UnlockRequest& request) {
    kvstore::Range key = TRY(keys_of(request.key(), ""));
    backend.write(call, kvstore::Txn{{}, {kvstore::Delete{std::move(key.begin), std::move(key.end)}}, {}});
    return {};
}

}  // namespace loyal::gateway
