#include "tests/bench/etcd/guarded_updates.h"

#include <stdexcept>
#include <utility>

#include "gateway/etcd/etcd.pb.h"

namespace loyal::etcd_load {

namespace {

etcd::TxnResponse parse(std::string_view bytes) {
    etcd::TxnResponse response;
    if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) || response.responses_size() != 1) {
        throw std::runtime_error("a transaction failed or had a malformed response; check the server's log");
    }
    return response;
}

}  // namespace

std::string GuardedUpdates::revisions_request(const std::string& begin, const std::string& end) {
    etcd::TxnRequest request;
    etcd::RangeRequest& range = *request.add_success()->mutable_request_range();
    range.set_key(begin);
    range.set_range_end(end);
    range.set_keys_only(true);
    return request.SerializeAsString();
}

std::size_t GuardedUpdates::on_revisions(std::string_view response) {
    const etcd::TxnResponse parsed = parse(response);
    for (const etcd::KeyValue& item : parsed.responses(0).response_range().kvs()) {
        revisions_[item.key()] = item.mod_revision();
    }
    return revisions_.size();
}

std::string GuardedUpdates::update_request(const std::string& key, std::string value) const {
    etcd::TxnRequest request;
    etcd::Compare& compare = *request.add_compare();
    compare.set_target(etcd::Compare::MOD);
    compare.set_key(key);
    compare.set_mod_revision(revisions_.at(key));
    etcd::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(key);
    put.set_value(std::move(value));
    request.add_failure()->mutable_request_range()->set_key(key);
    return request.SerializeAsString();
}

bool GuardedUpdates::on_update(const std::string& key, std::string_view response) {
    const etcd::TxnResponse parsed = parse(response);
    if (parsed.succeeded()) {
        revisions_[key] = parsed.header().revision();
        return true;
    }
    const auto& items = parsed.responses(0).response_range().kvs();
    revisions_[key] = items.empty() ? 0 : items[0].mod_revision();
    return false;
}

}  // namespace loyal::etcd_load
