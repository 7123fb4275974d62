// OperationSource: draws any operation of the data model, with any of its options. Writes stay below one key prefix, so
// that they do not disturb the registers whose histories are checked for linearizability.
#pragma once

#include <array>
#include <string>

#include "kvstore/operation/operation.h"
#include "sim/random.h"
#include "sim/sim_signer.h"

namespace loyal::sim {

// Clients without a SimClient, whose names and keys an operator adds, removes and reuses. Name i has key i at genesis;
// the last key is unknown then. The hostile client holds all these keys, and prefers the first.
inline constexpr std::array guest_names{"hostile", "guest1", "guest2"};
inline constexpr std::size_t guest_keys = guest_names.size() + 1;
[[nodiscard]] SimSigner guest_key(std::size_t number);

class OperationSource {
 public:
    struct Present {  // revisions and times are drawn around these
        kvstore::Revision revision;
        std::uint64_t wall_ms = 0;
    };
    // With `at_limits`, sizes and numbers are often the largest or smallest that are valid.
    OperationSource(Random& random, std::string prefix, Present present, bool at_limits)
        : random_(random), prefix_(std::move(prefix)), present_(present), at_limits_(at_limits) {}

    [[nodiscard]] kvstore::Operation write();
    [[nodiscard]] kvstore::Query query();
    // What only an operator may ask for: clients, permissions, snapshots. Most operations are about the guest with the
    // number `favourite`, so that a short run removes its name and adds it again with another key.
    [[nodiscard]] kvstore::Operation administration(std::uint64_t favourite = 0);
    // A transaction with as many comparisons and operations as are allowed.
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
    [[nodiscard]] kvstore::TxnOperation step(bool may_nest);
    [[nodiscard]] kvstore::Txn txn(bool is_outer);

    Random& random_;
    std::string prefix_;
    Present present_;
    bool at_limits_;
};

}  // namespace loyal::sim
