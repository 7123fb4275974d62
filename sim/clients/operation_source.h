// OperationSource: generates random operations that cover the whole data model and all options. It writes only keys
// with one prefix, so that it does not disturb the keys whose histories are checked for linearizability.
#pragma once

#include <array>
#include <string>

#include "consensus/policy.h"
#include "kvstore/operation/operation.h"
#include "sim/devices/random.h"
#include "sim/devices/sim_signer.h"

namespace loyal::sim {

// The names of the "guest" clients. These identities run no workload, but an admin removes and re-adds them during a
// run to exercise client management.
// Each guest starts with its own signing key, and there is one spare key. The simulator's rule-breaking client
// (hostile_client.h) can sign with any of these keys, but usually signs as the guest "hostile".
inline constexpr std::array guest_names{"hostile", "guest1", "guest2"};
inline constexpr std::size_t guest_keys = guest_names.size() + 1;
[[nodiscard]] SimSigner guest_key(std::size_t number);

// Returns random actions for a change of a governed cluster. They concern the guests other than "hostile", and need not
// apply to the current clients. A compaction stays at or below `revision`.
[[nodiscard]] consensus::Actions random_actions(Random& random, kvstore::Revision revision);

class OperationSource {
 public:
    // The store's current revision and wall-clock time. When a generated operation needs a revision or a timestamp, it
    // gets one close to these values.
    struct Present {
        kvstore::Revision revision;
        std::uint64_t wall_ms = 0;
    };
    // Creates a generator of random operations on keys that start with `prefix`. If `at_limits` is true, the sizes and
    // numbers in those operations are often the largest or smallest valid ones. If `long_keys` is true, some keys
    // are longer than state format 2 allows.
    OperationSource(Random& random, std::string prefix, Present present, bool at_limits, bool long_keys = false)
        : random_(random),
          prefix_(std::move(prefix)),
          present_(present),
          at_limits_(at_limits),
          long_keys_(long_keys) {}

    [[nodiscard]] kvstore::Operation write();
    [[nodiscard]] kvstore::Query query();
    // Generates a random admin operation: adding or removing a client, changing permissions or roles, or requesting a
    // snapshot or the storage usage. Most of these operations target the client guest_names[favourite]. Concentrating
    // on one client makes it likely that even a short run removes a client and adds it again with another key.
    [[nodiscard]] kvstore::Operation administration(std::uint64_t favourite = 0);
    // Generates an operation with which the owner of the prefix "h" in a governed cluster controls its guests.
    [[nodiscard]] kvstore::Operation guest_control();
    // Returns a transaction with the maximum number of comparisons and operations.
    [[nodiscard]] kvstore::Txn largest_txn();

 private:
    [[nodiscard]] bool extreme() { return at_limits_ && random_.one_in(4); }
    [[nodiscard]] Bytes key();
    [[nodiscard]] Bytes end();
    [[nodiscard]] Bytes value();
    [[nodiscard]] kvstore::Revision revision();
    [[nodiscard]] kvstore::LeaseId lease();
    [[nodiscard]] std::uint64_t ttl_ms();
    [[nodiscard]] std::optional<kvstore::Fence> fence();
    [[nodiscard]] kvstore::Put put();
    [[nodiscard]] kvstore::Delete erase();
    [[nodiscard]] kvstore::CompareAndSet compare_and_set();
    [[nodiscard]] kvstore::Range range();
    [[nodiscard]] kvstore::Compare compare();
    [[nodiscard]] kvstore::TxnOperation step(std::size_t depth);
    [[nodiscard]] kvstore::Txn txn(std::size_t depth);  // `depth` is the number of enclosing transactions.
    [[nodiscard]] kvstore::Txn outermost_txn();

    Random& random_;
    std::string prefix_;
    Present present_;
    bool at_limits_;
    bool long_keys_;
};

}  // namespace loyal::sim
