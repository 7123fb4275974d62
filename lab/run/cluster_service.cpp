#include "lab/run/cluster_service.h"

namespace loyal::lab {

namespace {

Ending ending_of(const client::WriteResult& result) {
    if (result.certainty != client::Certainty::done) {
        return {result.certainty == client::Certainty::not_applied ? Operation::Status::fail
                                                                   : Operation::Status::unknown};
    }
    const kvstore::Status status = result.outcome.status;
    if (status == kvstore::Status::not_found || status == kvstore::Status::mismatch) {
        return {Operation::Status::ok, false};
    }
    return status == kvstore::Status::ok ? Ending{Operation::Status::ok, true} : Ending{Operation::Status::fail};
}

// A read has no effect, so a read without a response counts as failed rather than unknown.
Ending ending_of(const client::ReadResult& result) {
    Ending ending;
    ending.status = result.ok ? Operation::Status::ok : Operation::Status::fail;
    if (result.ok && !result.range.items.empty()) {
        ending.out = string_of(result.range.items.front().value);
    }
    return ending;
}

}  // namespace

void ClusterService::get(std::size_t caller, const std::string& key, Done done) {
    kvstore::Range range;
    range.begin = stored_key(key);
    client(caller).read(std::move(range),
                        [done = std::move(done)](const client::ReadResult& result) { done(ending_of(result)); });
}

void ClusterService::put(std::size_t caller, const std::string& key, const std::string& value, Done done) {
    client(caller).write(kvstore::Put{stored_key(key), bytes_of(value)},
                         [done = std::move(done)](const client::WriteResult& result) { done(ending_of(result)); });
}

void ClusterService::del(std::size_t caller, const std::string& key, Done done) {
    client(caller).write(kvstore::Delete{stored_key(key)},
                         [done = std::move(done)](const client::WriteResult& result) { done(ending_of(result)); });
}

void ClusterService::cas(std::size_t caller, const std::string& key, const std::optional<std::string>& expect,
                         const std::string& value, Done done) {
    kvstore::CompareAndSet operation{stored_key(key), std::nullopt, bytes_of(value)};
    if (expect) {
        operation.expect = bytes_of(*expect);
    }
    client(caller).write(std::move(operation),
                         [done = std::move(done)](const client::WriteResult& result) { done(ending_of(result)); });
}

void ClusterService::close() {
    for (const auto& client : clients_) {
        client->close();
    }
}

}  // namespace loyal::lab
