#include "sim/disk/false_value.h"

#include <iterator>

#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_roots.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::sim {

namespace {

using kvstore::StateTable;

Result<void> falsify_linked_record(SimStore& store, Random& random) {
    const kvstore::LinkedTable& keys = kvstore::linked_table(StateTable::keys);
    const SimStore::Table& table = store.table(keys.index());
    if (table.size() < 2) {  // The last record is the table's end marker.
        return fail(Errc::not_found, "the state has no key");
    }
    const auto victim = std::next(table.begin(), static_cast<std::ptrdiff_t>(random.below(table.size() - 1)));
    const Bytes key = victim->first;
    const auto entry = TRY(keys.open({victim->first, victim->second}));
    const kvstore::KeyView old = TRY(kvstore::decode_key_record(entry.content));
    kvstore::KeyRecord record{static_cast<const kvstore::KeyVersion&>(old), Bytes(old.value.begin(), old.value.end())};
    record.value.push_back('!');
    const auto txn = TRY(store.begin_write());
    TRY(keys.overwrite(*txn, key, entry.link, kvstore::encode_key_record(record.view())));
    return txn->commit(kvstore::Durability::lazy);
}

Result<kvstore::ChangeId> any_current_version(const kvstore::ReadTxn& txn, Random& random) {
    const kvstore::TreeRoots roots = TRY(kvstore::read_tree_roots(txn));
    kvstore::TreeCursor cursor(txn, roots.current.node, false);
    TRY(cursor.start({}));
    std::vector<kvstore::ChangeId> ids;
    while (!cursor.at_end() && static_cast<StateTable>(cursor.key().front()) == StateTable::keys) {
        const kvstore::KeyEntry entry = TRY(kvstore::decode_key_entry(cursor.content()));
        ids.push_back(entry.version.id);
        TRY(cursor.advance());
    }
    if (ids.empty()) {
        return fail(Errc::not_found, "the state has no key");
    }
    return ids[random.below(ids.size())];
}

Result<void> falsify_version(SimStore& store, Random& random) {
    const auto txn = TRY(store.begin_write());
    const kvstore::ChangeId id = TRY(any_current_version(*txn, random));
    const kvstore::SegmentView segment = TRY(kvstore::segment_of(*txn, id));
    const Bytes key(segment.key().begin(), segment.key().end());
    kvstore::SegmentBuilder changed;
    for (std::size_t i = 0; i < segment.size(); ++i) {
        if (segment.id(i) != id) {
            changed.copy(segment, i);
            continue;
        }
        const ByteView old = TRY(segment.version(i));
        Bytes encoded(old.begin(), old.end());
        encoded.push_back('!');
        if (!changed.fits(encoded.size())) {
            return fail(Errc::not_found, "the segment is full");
        }
        changed.add_encoded(id, encoded);
    }
    TRY(changed.write(*txn, key));
    return txn->commit(kvstore::Durability::lazy);
}

}  // namespace

bool falsify_value(SimStore& store, Random& random) {
    const bool has_tree = !store.table(kvstore::tree_nodes.index).empty();
    return (has_tree ? falsify_version(store, random) : falsify_linked_record(store, random)).has_value();
}

}  // namespace loyal::sim
