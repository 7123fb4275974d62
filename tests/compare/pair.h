// Pair sends the same operations to a LoyalKV state machine and to etcd, both initially empty. If their responses
// differ, it throws a Difference that lists all requests so far.
#pragma once

#include <nlohmann/json.hpp>
#include <stdexcept>
#include <string>

#include "tests/compare/etcd_client.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::compare {

struct Difference : std::runtime_error {
    using runtime_error::runtime_error;
};

class Pair {
 public:
    // Empties the etcd.
    Pair(EtcdClient& etcd, kvstore::StateMachineOptions options);

    // Applies `operation` to both stores and compares the responses. It must come from in_common() (differences.h).
    void apply(const kvstore::Operation& operation);
    // Like apply(), for a read-only query, which LoyalKV serves without ordering it.
    void ask(const kvstore::Query& query);
    // Compares all keys, both now and at `revision`, and all leases with their keys, using ask().
    void compare_everything(kvstore::Revision revision);
    // Flushes LoyalKV's state, so that later reads come from disk. This must not change any response.
    void flush() { store_.flush(); }
    void restart() {
        flush();
        store_.reopen();
    }

    [[nodiscard]] kvstore::Revision revision() { return store_->revision(); }
    // The numbers of operations applied and of responses compared so far.
    [[nodiscard]] std::uint64_t operations() const { return operations_; }
    [[nodiscard]] std::uint64_t answers() const { return answers_; }

 private:
    void empty_etcd();
    [[nodiscard]] nlohmann::json told_by_etcd(const kvstore::Operation& operation);
    void compare(const kvstore::Operation& operation, const kvstore::Outcome& outcome);

    EtcdClient& etcd_;
    kvstore::test::Machine store_;
    kvstore::Revision empty_;  // etcd's revision when both stores were empty (translation.h).
    kvstore::LeaseId next_lease_{1};
    std::string told_;
    std::uint64_t operations_ = 0;
    std::uint64_t answers_ = 0;
};

}  // namespace loyal::compare
