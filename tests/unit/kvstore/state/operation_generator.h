// Generates random operations and queries that interact with each other, for RapidCheck properties. Add new kinds of
// operations or keys here, so that every differential test of the data model covers them.
#pragma once

#include <rapidcheck.h>

#include <functional>
#include <initializer_list>
#include <vector>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore::test {

template <class T>
T pick(std::initializer_list<T> from) {
    return *rc::gen::elementOf(std::vector<T>(from));
}
inline bool maybe() {
    return *rc::gen::arbitrary<bool>();
}
// Returns a value in [0, most], which is small in RapidCheck's small test cases.
inline std::uint64_t up_to(std::uint64_t most) {
    return *rc::gen::inRange<std::uint64_t>(0, most + 1);
}
// Returns a value in [0, cases), uniformly distributed at every test size. It shrinks to 0.
inline std::uint64_t one_of(std::uint64_t cases) {
    return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange<std::uint64_t>(0, cases));
}

class OperationGenerator {
 public:
    // `revision` must return the current revision of the store that will execute the operations.
    explicit OperationGenerator(std::function<Revision()> revision) : revision_of_store_(std::move(revision)) {}

    [[nodiscard]] Operation operation() const;
    [[nodiscard]] Query query() const;
    // Returns a revision from 1 to the current revision + 2, so it may be a future revision.
    [[nodiscard]] Revision revision() const;

 private:
    [[nodiscard]] Bytes key() const;
    [[nodiscard]] Bytes value() const;
    [[nodiscard]] Bytes name() const;
    [[nodiscard]] LeaseId lease() const;
    [[nodiscard]] std::optional<Fence> fence() const;
    [[nodiscard]] Put put() const;
    [[nodiscard]] Delete erase() const;
    [[nodiscard]] CompareAndSet compare_and_set() const;
    [[nodiscard]] Range range() const;
    [[nodiscard]] Compare compare() const;
    [[nodiscard]] std::vector<TxnOperation> branch(unsigned depth) const;
    [[nodiscard]] Txn txn(unsigned depth = 0) const;

    std::function<Revision()> revision_of_store_;
};

}  // namespace loyal::kvstore::test
