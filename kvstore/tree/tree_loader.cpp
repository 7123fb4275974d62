#include "kvstore/tree/tree_loader.h"

#include "base/limits.h"

namespace loyal::kvstore {

Result<void> SortedRecordFeed::add(StateTable table, ByteView key, ByteView content) {
    if (table < StateTable::keys || table > StateTable::clients || key.empty() ||
        key.size() > limits::tree_table_key_bytes_max || content.size() > limits::state_record_bytes_max) {
        return fail(Errc::corrupted, "malformed record in the state");
    }
    Bytes whole_key = tree_key(table, key);
    if (!key_less(last_key_, whole_key)) {
        return fail(Errc::corrupted, "the records of the state are out of order");
    }
    last_key_ = std::move(whole_key);
    return tree_.add_record(last_key_, content);
}

Result<void> TreeLoader::begin() {
    const TreeRoot current = TRY(writer_.begin());
    return current.node.number == 0 ? Result<void>() : fail(Errc::conflict, "the store already holds a state");
}

Result<void> TreeLoader::add_version(ByteView encoded) {
    const Version version = TRY(decode_version(encoded));
    if (version.now.id.revision == Revision(0) || version.now.id <= last_version_) {
        return fail(Errc::corrupted, "the versions of the state are out of order");
    }
    last_version_ = version.now.id;
    if (!segment_.fits(encoded.size())) {
        TRY(writer_.append(std::exchange(segment_, {})));
    }
    segment_.add_encoded(last_version_, encoded);
    return {};
}

Result<crypto::Digest> TreeLoader::digest_of(const ChangeId& id) const {
    const auto buffered = segment_.find(id);
    return buffered ? version_digest(*buffered) : read_encoded_version(writer_.written(), id).transform(version_digest);
}

Result<crypto::Digest> TreeLoader::finish(const TreeLabel& label) {
    if (last_version_.revision > label.revision) {
        return fail(Errc::corrupted, "the state holds a version that is newer than its revision");
    }
    if (!segment_.empty()) {
        TRY(writer_.append(segment_));
    }
    const NodeRef root = TRY(records_.finish());
    TRY(writer_.finish(root, label, Durability::synced));
    return root.digest;
}

}  // namespace loyal::kvstore
