#include "client/backup/tree_stream.h"

#include "crypto/canonical.h"
#include "crypto/random.h"
#include "kvstore/tree/tree_reader.h"

namespace loyal::backup {
namespace {

using kvstore::NodeRef;
using kvstore::StateTable;

// `last_key` is the last key before the subtree, and becomes the subtree's last key. Keys must ascend strictly, so no
// node can be reached twice.
Result<void> check_subtree(const kvstore::ReadTxn& txn, const NodeRef& ref, Bytes& last_key) {
    const kvstore::NodeView node = TRY(kvstore::read_tree_node(txn, ref));
    bool is_valid = node.keys_before(node.size()) == ref.keys && node.records_before(node.size()) == ref.records;
    Bytes key;
    for (std::size_t i = 0; is_valid && i < node.size(); ++i) {
        node.copy_key(i, key);
        if (node.is_leaf()) {
            is_valid = kvstore::key_less(last_key, key);
            last_key = key;
        } else {
            TRY(check_subtree(txn, node.child(i), last_key));
            is_valid = last_key == key;
        }
    }
    if (!is_valid || node.compute_digest() != ref.digest) {
        return fail(Errc::corrupted, "the nodes of the state do not form a tree");
    }
    return {};
}

Result<void> visit_records(const kvstore::ReadTxn& txn, const NodeRef& root, const TreeVisitor& visitor) {
    kvstore::TreeCursor cursor(txn, root, false);
    TRY(cursor.start({}));
    kvstore::StateRecord record;
    while (!cursor.at_end()) {
        const ByteView key = cursor.key(), content = cursor.content();
        if (key.empty()) {
            return fail(Errc::corrupted, "malformed record in the state");
        }
        record.table = static_cast<StateTable>(key.front());
        record.key.assign(key.begin() + 1, key.end());
        record.content.assign(content.begin(), content.end());
        TRY(visitor.record(record));
        TRY(cursor.advance());
    }
    return {};
}

}  // namespace

Result<void> check_tree_shape(const kvstore::ReadTxn& txn, const NodeRef& root) {
    Bytes last_key;
    return root.number == 0 ? Result<void>() : check_subtree(txn, root, last_key);
}

Result<void> visit_tree(const kvstore::ReadTxn& txn, const NodeRef& root, const TreeVisitor& visitor,
                        std::size_t version_batch) {
    TRY(visit_records(txn, root, visitor));
    kvstore::ChangeId after;
    for (bool more = true; more;) {
        kvstore::VersionScan scan(root, after, version_batch);
        TRY(scan.step(txn));
        more = scan.has_more();
        for (const kvstore::VersionRef& ref : scan.take_sorted()) {
            const ByteView encoded = TRY(kvstore::read_encoded_version(txn, ref.id));
            if (!kvstore::decode_version(encoded) || kvstore::version_digest(encoded) != ref.digest) {
                return fail(Errc::corrupted, "a version of revision " + std::to_string(ref.id.revision.value) +
                                                 " does not match its digest in the state's tree");
            }
            TRY(visitor.version(encoded));
            after = ref.id;
        }
    }
    return {};
}

TreeStream stream_of(kvstore::Store& store) {
    return [&store](const TreeVisitor& visitor) -> Result<void> {
        const auto txn = TRY(store.begin_read());
        const kvstore::TreeRoots roots = TRY(kvstore::read_complete_tree_roots(*txn));
        return visit_tree(*txn, roots.current.node, visitor);
    };
}

// ---- Checking

TreeChecker::TreeChecker() {
    crypto::fill_random(secret_.bytes);
}

void TreeChecker::add_to(VersionSum& sum, const kvstore::VersionRef& version) const {
    const auto id = crypto::little_endian(version.id.revision.value, version.id.part);
    const crypto::Digest term =
        crypto::Hasher("backup-versions").update(secret_.view()).update(id).update(version.digest.view()).finish();
    crypto::CanonicalReader in(term.view());
    for (std::uint64_t& lane : sum) {
        lane += in.number<std::uint64_t>();
    }
}

Result<void> TreeChecker::add_record(const kvstore::StateRecord& record) {
    if (last_version_ != kvstore::ChangeId()) {
        return fail(Errc::corrupted, "the records and versions of the state are out of order");
    }
    TRY(records_.add(record.table, record.key, record.content));
    ++items_;
    if (record.table == StateTable::keys) {
        const kvstore::KeyEntry entry = TRY(kvstore::decode_key_entry(record.content));
        add_to(referenced_, entry.version);
        other_bytes_ += record.key.size();
    } else if (record.table == StateTable::history) {
        const auto entries = TRY(kvstore::decode_history_entries(record.content));
        for (const kvstore::HistoryEntry& entry : entries) {
            if (entry.previous) {
                add_to(referenced_, *entry.previous);
                other_bytes_ += entry.previous_bytes;
            }
        }
    }
    return {};
}

Result<void> TreeChecker::add_version(ByteView encoded) {
    const kvstore::Version version = TRY(kvstore::decode_version(encoded));
    if (version.now.id.revision == kvstore::Revision(0) || version.now.id <= last_version_) {
        return fail(Errc::corrupted, "the versions of the state are out of order");
    }
    last_version_ = version.now.id;
    ++items_;
    add_to(present_, {last_version_, kvstore::version_digest(encoded)});
    stored_bytes_ += version.key.size() + version.now.value.size();
    return {};
}

Result<void> TreeChecker::check_versions() const {
    return referenced_ == present_ ? Result<void>()
                                   : fail(Errc::corrupted, "the versions of the state do not match its records");
}

Result<crypto::Digest> tree_root_of(const TreeStream& stream) {
    TreeChecker checker;
    TRY(stream({[&](const kvstore::StateRecord& record) { return checker.add_record(record); },
                [&](ByteView encoded) { return checker.add_version(encoded); }}));
    const NodeRef root = TRY(checker.finish_records());
    TRY(checker.check_versions());
    return root.digest;
}

// ---- Loading

Result<void> load_tree(kvstore::Store& store, const kvstore::StateRoot& root, const TreeStream& stream) {
    kvstore::TreeLoader loader(store);
    TRY(loader.begin());
    std::optional<kvstore::StateMeta> meta;
    const auto add_record = [&](const kvstore::StateRecord& record) -> Result<void> {
        if (record.table == StateTable::meta && text_of(record.key) == kvstore::meta_key) {
            meta = TRY(kvstore::decode_meta(record.content));
        }
        return loader.add_record(record.table, record.key, record.content);
    };
    TRY(stream({add_record, [&](ByteView encoded) { return loader.add_version(encoded); }}));
    if (meta && meta->height == root.height) {
        const crypto::Digest built = TRY(loader.finish({meta->height, meta->revision, true}));
        if (built == root.root) {
            return {};
        }
    }
    return fail(Errc::corrupted,
                "the state after block " + std::to_string(root.height.value) + " does not match its root");
}

}  // namespace loyal::backup
