#include "kvstore/state/overlay.h"

#include <utility>

#include "base/assert.h"

namespace loyal::kvstore {

namespace {

// The memory that a record uses in addition to its key and value.
constexpr std::size_t record_bytes = 150;
constexpr std::size_t version_slot_bytes = 32;
constexpr std::size_t tally_entry_bytes = 16;
constexpr std::size_t session_node_bytes = 160;
constexpr std::size_t session_operation_bytes = 120;

// Only a few long keys fit in a node of the tree, so flushing them takes far more time and memory than their size
// suggests, and a larger batch saves nothing. They count several times, so that they are flushed sooner.
std::size_t key_weight(ByteView key) {
    constexpr std::size_t short_key_bytes_max = 512, extra_weight = 12;
    return key.size() + (key.size() > short_key_bytes_max ? extra_weight * (key.size() - short_key_bytes_max) : 0);
}

}  // namespace

void Overlay::put(StateTable table, ByteView key, Bytes content) {
    const ChangedRecords::Entry entry = active_.table(table).at(HashedKey(key));
    active_.bytes += content.size() + (entry.is_new ? record_bytes + key_weight(key) : 0);
    active_.bytes -= entry.content ? entry.content->size() : 0;
    entry.content = std::move(content);
    empty_spans(table).split_at(key);
    if (table == StateTable::keys) {
        keyless_spans_.split_at(key);
    }
}

void Overlay::erase(StateTable table, ByteView key) {
    const ChangedRecords::Entry entry = active_.table(table).at(HashedKey(key));
    active_.bytes += entry.is_new ? record_bytes + key_weight(key) : 0;
    active_.bytes -= entry.content ? entry.content->size() : 0;
    entry.content.reset();
}

std::optional<ByteView> Overlay::find_version(const ChangeId& id) const {
    const auto found = active_.versions.find(id);
    return found || !frozen_ ? found : frozen_->versions.find(id);
}

VersionRef Overlay::add_version(const Version& version) {
    active_.bytes += version_slot_bytes + version_bytes(version);
    return active_.versions.add(version);
}

void Overlay::release_version(const ChangeId& id) {
    active_.bytes += sizeof id;
    active_.released.push_back(id);
}

void Overlay::count_key(ByteView key, bool is_created) {
    const ChangedRecords::Entry entry = active_.table(StateTable::keys).at(HashedKey(key));
    LOYAL_ASSERT(!entry.is_new, "a key must be put before it is counted");
    active_.bytes += tally_entry_bytes;
    (is_created ? active_.created : active_.deleted).add(entry.key);
}

ExecutedWindow* Overlay::active_session(const SessionKey& key) {
    const auto found = active_.sessions.find(key);
    return found == active_.sessions.end() || !found->second ? nullptr : &*found->second;
}

ExecutedWindow& Overlay::put_session(const SessionKey& key, ExecutedWindow session) {
    active_.bytes += session_node_bytes + session.size() * session_operation_bytes;
    const auto put = active_.sessions.insert_or_assign(key, std::optional<ExecutedWindow>(std::move(session)));
    return *put.first->second;
}

void Overlay::erase_session(const SessionKey& key) {
    active_.bytes += session_node_bytes;
    active_.sessions.insert_or_assign(key, std::nullopt);
}

void Overlay::count_session_change(std::size_t before, std::size_t after) {
    active_.bytes += after * session_operation_bytes;
    active_.bytes -= std::min(active_.bytes, before * session_operation_bytes);
}

void Overlay::freeze(StateMeta meta, std::uint8_t feature_version) {
    LOYAL_ASSERT(frozen_ == nullptr, "the previous frozen generation must be dropped before freezing again");
    auto frozen = std::make_unique<Generation>(std::exchange(active_, Generation{}));
    frozen->meta = std::move(meta);
    frozen->feature_version = feature_version;
    for (const ChangedRecords& table : frozen->tables) {
        (void)table.ordered();  // sort it now, because two threads will read it
    }
    frozen_ = std::move(frozen);
}

void Overlay::thaw() {
    LOYAL_ASSERT(frozen_ != nullptr, "thaw() requires a frozen generation");
    Generation newer = std::exchange(active_, std::move(*frozen_));
    frozen_.reset();
    for (const RootedTable& rooted : rooted_tables) {
        for (const ChangedRecords::Record* record : newer.table(rooted.id).ordered()) {
            if (record->content) {
                put(rooted.id, record->key, *record->content);
            } else {
                erase(rooted.id, record->key);
            }
        }
    }
    for (const SegmentBuilder& segment : newer.versions.segments()) {
        active_.bytes += segment.bytes();
    }
    active_.versions.append(std::move(newer.versions));
    for (const ChangeId& id : newer.released) {
        release_version(id);
    }
    for (const KeyTally* tally : {&newer.created, &newer.deleted}) {
        for (const ByteView key : tally->keys()) {
            count_key(key, tally == &newer.created);
        }
    }
    for (auto& [key, session] : newer.sessions) {
        if (session) {
            put_session(key, std::move(*session));
        } else {
            erase_session(key);
        }
    }
}

void Overlay::drop_frozen() {
    LOYAL_ASSERT(frozen_ != nullptr, "drop_frozen() requires a frozen generation");
    frozen_.reset();
    for (EmptySpans& spans : empty_spans_) {
        spans.clear();  // most of their markers are gone now
    }
    keyless_spans_.clear();
}

}  // namespace loyal::kvstore
