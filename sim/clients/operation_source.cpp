// In this file, random values for the arguments of one call are drawn in separate statements or in a braced list. C++
// does not otherwise define the evaluation order, and a seed must give the same run with every compiler.
#include "sim/clients/operation_source.h"

#include <utility>

#include "base/limits.h"
#include "crypto/encrypted_value.h"

namespace loyal::sim {

namespace {
constexpr std::size_t drawn_depth_max = 3;  // Levels of nested transactions that are drawn at random.
}  // namespace

SimSigner guest_key(std::size_t number) {
    constexpr std::uint64_t guest_key_base = 3'100;
    return SimSigner(guest_key_base + number);
}

consensus::Actions random_actions(Random& random, kvstore::Revision revision) {
    using Kind = consensus::ClientAction::Kind;
    consensus::Actions actions;
    const std::string name = guest_names.at(random.between(1, guest_names.size() - 1));
    const bool adds = random.one_in(2);
    const std::string organization = adds || random.one_in(2) ? "" : "guests";
    if (adds) {
        actions.clients.push_back({Kind::add, name, "", guest_key(random.between(1, guest_keys - 1)).public_key()});
    }
    const std::string prefix = random.one_in(2) ? "" : "h";
    const std::uint8_t rights = prefix.empty() ? kvstore::right_read | kvstore::rights_of_roles : kvstore::right_write;
    actions.clients.push_back({Kind::grant, name, organization, {}, prefix, rights});
    if (random.one_in(3)) {
        actions.clients.push_back(random.one_in(2)
                                      ? consensus::ClientAction{Kind::remove, name, organization}
                                      : consensus::ClientAction{Kind::revoke, name, organization, {}, prefix, rights});
    }
    actions.compact_revision = random.one_in(3) ? random.below(revision.value + 1) : 0;
    return actions;
}

Bytes OperationSource::key() {
    Bytes key = bytes_of(prefix_ + std::to_string(random_.below(4)));
    if (extreme()) {
        key.resize(limits::key_bytes_max, 0xFF);
    }
    if (long_keys_ && random_.one_in(5)) {
        key.resize(
            random_.pick(std::array{limits::key_bytes_max, limits::key_bytes_max + 1, limits::tree_key_bytes_max}),
            0xFF);
    }
    return key;
}

// May lie before the beginning of its range.
Bytes OperationSource::end() {
    return random_.one_in(3) ? key() : kvstore::end_of_prefix(view_of(prefix_));
}

Bytes OperationSource::value() {
    if (extreme()) {
        return Bytes(random_.one_in(2) ? 0 : limits::lock_value_bytes_max, 0xFF);
    }
    const std::uint64_t number = random_.below(4);  // One of the values looks encrypted.
    return number == 3 ? bytes_of(loyal::text_of(crypto::encrypted_value_marker)) : bytes_of(std::to_string(number));
}

kvstore::Revision OperationSource::revision() {
    return kvstore::Revision(extreme() ? UINT64_MAX : random_.between(1, present_.revision.value + 2));
}

kvstore::LeaseId OperationSource::lease() {
    return kvstore::LeaseId(extreme() ? UINT64_MAX : random_.between(1, 3));
}

std::uint64_t OperationSource::ttl_ms() {
    return extreme() ? random_.pick(std::array{limits::lease_ttl_ms_min, limits::lease_ttl_ms_max})
                     : random_.between(1'000, 3'000);
}

std::optional<kvstore::Fence> OperationSource::fence() {
    if (!random_.one_in(12)) {
        return std::nullopt;
    }
    return kvstore::Fence{key(), extreme() ? UINT64_MAX : random_.between(1, 2)};
}

kvstore::Put OperationSource::put() {
    kvstore::Put put{key(), value()};
    put.fence = fence();
    switch (random_.below(12)) {
        case 0: put.lease = lease(); break;
        case 1: put.ttl_ms = ttl_ms(); break;
        case 2: put.keep_lease = true; break;
        case 3:
            put.keep_value = true;
            put.value.clear();
            break;
        default: break;
    }
    return put;
}

kvstore::Delete OperationSource::erase() {
    return {key(), random_.one_in(3) ? std::optional(end()) : std::nullopt, fence()};
}

kvstore::CompareAndSet OperationSource::compare_and_set() {
    return {key(), random_.one_in(3) ? std::nullopt : std::optional(value()),
            random_.one_in(4) ? std::nullopt : std::optional(value()), fence()};
}

kvstore::Range OperationSource::range() {
    kvstore::Range range{key()};
    range.limit = static_cast<std::uint32_t>(extreme() ? limits::range_items_max : random_.below(4));
    range.keys_only = random_.one_in(5);
    if (random_.one_in(2)) {
        range.revision = revision();
    }
    if (random_.one_in(4)) {
        range.history = true;
        return range;
    }
    if (!range.revision && random_.one_in(3)) {
        range.at = extreme() ? consensus::Hlc(UINT64_MAX) : consensus::Hlc(present_.wall_ms - random_.below(1'500), 0);
    }
    if (!random_.one_in(4)) {
        range.end = random_.one_in(3) ? Bytes() : end();  // to the last key: reads may leave the prefix
    }
    range.reverse = random_.one_in(3);
    range.count_only = random_.one_in(6);
    if (random_.one_in(3)) {
        range.selection.emplace().order = static_cast<kvstore::SortBy>(random_.below(5));
        if (random_.one_in(2)) {
            kvstore::Revisions& filter = random_.one_in(2) ? range.selection->created : range.selection->modified;
            (random_.one_in(2) ? filter.first : filter.last) = kvstore::Revision(present_.revision.value / 2 + 1);
        }
    }
    return range;
}

kvstore::Compare OperationSource::compare() {
    kvstore::Compare compare;
    compare.key = key();
    compare.target = static_cast<kvstore::CompareTarget>(random_.between(1, 5));
    compare.relation = static_cast<kvstore::Relation>(random_.between(1, 4));
    if (compare.target == kvstore::CompareTarget::value) {
        compare.value = value();
    } else {
        compare.number = random_.one_in(2) ? random_.below(3) : revision().value;
    }
    if (random_.one_in(4)) {
        compare.end = end();
    }
    return compare;
}

kvstore::TxnOperation OperationSource::step(std::size_t depth) {
    const std::uint64_t kind = random_.below(depth == 0 ? 7 : depth < drawn_depth_max ? 6 : 5);
    if (kind < 2) {
        kvstore::Put made = put();
        made.want_previous = random_.one_in(3);
        return made;
    }
    if (kind == 2) {
        kvstore::Delete made = erase();
        made.want_previous = random_.one_in(3);
        return made;
    }
    return kind < 5 ? kvstore::TxnOperation(range()) : kvstore::TxnOperation(txn(depth + 1));
}

kvstore::Txn OperationSource::txn(std::size_t depth) {
    const bool is_outer = depth == 0;
    kvstore::Txn txn;
    for (std::uint64_t left = random_.below(3); left > 0; --left) {
        txn.compares.push_back(compare());
    }
    for (auto* branch : {&txn.then, &txn.otherwise}) {
        for (std::uint64_t left = random_.below(is_outer ? 4 : 3); left > 0; --left) {
            branch->push_back(step(depth));
        }
    }
    txn.want_path = is_outer && random_.one_in(3);
    return txn;
}

// At the limits, wraps a transaction in others until it is as deep as allowed.
kvstore::Txn OperationSource::outermost_txn() {
    if (!extreme()) {
        return txn(0);
    }
    kvstore::Txn deepest = txn(drawn_depth_max);
    for (std::size_t depth = 0; depth < limits::txn_depth_max; ++depth) {
        deepest = {{}, {range(), std::move(deepest)}, {}};
    }
    return deepest;
}

kvstore::Txn OperationSource::largest_txn() {
    const bool long_keys = std::exchange(long_keys_, false);  // So many long keys would not fit an envelope.
    kvstore::Txn txn;
    const kvstore::Compare repeated = compare();
    txn.compares.assign(limits::txn_parts_max, repeated);
    for (auto* branch : {&txn.then, &txn.otherwise}) {
        const kvstore::Range read = range();
        branch->assign(limits::txn_parts_max, read);
    }
    long_keys_ = long_keys;
    return txn;
}

kvstore::Operation OperationSource::write() {
    switch (random_.below(16)) {
        case 0: return erase();
        case 1: return compare_and_set();
        case 2: return kvstore::LeaseGrant{ttl_ms(), random_.one_in(3) ? lease() : kvstore::LeaseId()};
        case 3:
            return random_.one_in(2) ? kvstore::Operation(kvstore::LeaseRevoke{lease()})
                                     : kvstore::Operation(kvstore::LeaseKeepAlive{lease()});
        case 4:
            return random_.one_in(3) ? kvstore::Operation(kvstore::LockRelease{key(), lease()})
                                     : kvstore::Operation(kvstore::LockAcquire{key(), lease(), value()});
        case 5: return kvstore::Compact{revision(), random_.one_in(2)};
        case 6:
        case 7:
        case 8:
        case 9:
        case 10: return outermost_txn();
        default: return put();
    }
}

kvstore::Query OperationSource::query() {
    switch (random_.below(10)) {
        case 0: return kvstore::LockQuery{key()};
        case 1: return kvstore::LeaseQuery{lease(), {}, 0, random_.one_in(2) ? key() : Bytes()};
        case 2: return kvstore::LeaseQuery{{}, random_.one_in(2) ? lease() : kvstore::LeaseId()};
        default: return range();
    }
}

kvstore::Operation OperationSource::guest_control() {
    const std::string name = guest_names.at(random_.below(guest_names.size()));
    const Bytes prefix = random_.one_in(8) ? Bytes() : bytes_of("h");
    const auto rights = static_cast<std::uint8_t>(random_.between(1, kvstore::right_read | kvstore::right_write));
    constexpr std::array guests{"", "", "shared", "guests", "unknown"};
    constexpr std::array<std::optional<std::uint64_t>, 4> sizes{std::nullopt, 0U, 2'000U, UINT64_MAX};
    switch (random_.below(8)) {
        case 0: return kvstore::UsageQuery{true};
        case 1: return kvstore::ClientQuery{"", 0, true};
        case 2:
        case 3:
            return kvstore::GuestLimit{guests.at(random_.below(guests.size())), sizes.at(random_.below(sizes.size()))};
        default: return kvstore::RightSuspend{name, prefix, rights, random_.one_in(2)};
    }
}

kvstore::Operation OperationSource::administration(std::uint64_t favourite) {
    const std::uint64_t drawn = random_.below(4 * guest_names.size());
    const std::string name = guest_names.at((drawn < guest_names.size() ? drawn : favourite) % guest_names.size());
    const Bytes prefix = random_.one_in(2) ? Bytes() : bytes_of("h");
    const auto rights = static_cast<std::uint8_t>(random_.between(1, kvstore::right_read | kvstore::right_write));
    const std::uint64_t kind = random_.below(12);
    if (drawn + 1 == 4 * guest_names.size() && kind < 8) {
        const std::uint8_t role = kind % 2 == 0 ? kvstore::right_auditor : kvstore::right_backup;
        return kind < 4   ? kvstore::Operation(kvstore::RightGrant{name, {}, role})
               : kind < 6 ? kvstore::Operation(kvstore::RightRevoke{name, {}, role})
                          : kvstore::Operation(kvstore::UsageQuery{});
    }
    switch (kind) {
        case 0: return kvstore::SnapshotTake{};
        case 1: return kvstore::RightGrant{name, prefix, rights};
        case 2: return kvstore::RightRevoke{name, prefix, rights};
        case 3:
            return kvstore::PrefixEncryption{bytes_of(std::array{"h0", "h1", "h0\xFF"}.at(drawn % 3)),
                                             random_.one_in(3)};
        case 4:
            return kvstore::ClientQuery{random_.one_in(2) ? name : "", static_cast<std::uint32_t>(random_.below(3))};
        case 5:
        case 6:
        case 7: return kvstore::ClientRemove{name};
        default: return kvstore::ClientAdd{name, guest_key(random_.below(guest_keys)).public_key()};
    }
}

}  // namespace loyal::sim
