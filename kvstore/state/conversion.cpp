#include "kvstore/state/conversion.h"

#include "base/limits.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/tree_loader.h"

namespace loyal::kvstore {

namespace {

// A version that is older than the history: the current version of `key`, or the one that `successor` replaced.
struct OldVersion {
    ChangeId id;
    ByteView key;
    std::optional<ChangeId> successor;
};

// The history's compacted changes are left out, because format 2 does not always have their previous versions.
class Converter {
 public:
    Converter(Store& store, std::size_t version_batch)
        : engine_(linked_tables_engine(store, {})),
          view_(*engine_, no_changes_),
          loader_(store),
          batch_(version_batch) {}

    Result<StateMeta> run() {
        const auto meta = TRY(view_.stored().meta());
        if (!meta) {
            return fail(Errc::corrupted, "the state that is to be converted has no meta record");
        }
        meta_ = *meta;
        meta_.history_bytes = 0;
        TRY(loader_.begin());
        TRY(add_old_versions());
        TRY(add_history_versions());
        for (const RootedTable& rooted : rooted_tables) {
            TRY(add_table(rooted.id));
        }
        TRY(loader_.finish({meta_.height, meta_.revision, false, false, true}));
        return meta_;
    }

 private:
    [[nodiscard]] bool is_old(const ChangeId& id) const { return id.revision <= meta_.discarded(); }

    template <class Visit>
    Result<void> each_record(StateTable table, const Visit& visit) {
        const auto cursor = TRY(view_.stored().scan(table, {}, false));
        while (!cursor->key().empty()) {
            TRY(visit(cursor->key(), cursor->content()));
            TRY(cursor->advance());
        }
        return {};
    }

    // Calls `visit` with the changes of each history record, complete with their previous versions.
    template <class Visit>
    Result<void> each_history_record(const Visit& visit) {
        return each_record(StateTable::history, [&](ByteView key, ByteView content) -> Result<void> {
            const HistoryKey at = TRY(parse_history_key(key));
            if (at.apart) {
                return {};
            }
            auto changes = TRY(view_.layout().changes_in(content));
            std::erase_if(changes, [this](const ChangeView& change) { return is_old(change.now.id); });
            for (ChangeView& change : changes) {
                TRY(view_.layout().fill_previous(change));
            }
            return visit(changes);
        });
    }

    template <class Visit>
    Result<void> each_change(const Visit& visit) {
        return each_history_record([&](const std::vector<ChangeView>& changes) -> Result<void> {
            for (const ChangeView& change : changes) {
                TRY(visit(change));
            }
            return {};
        });
    }

    // ---- Versions

    static Version version_of(const ChangeView& change) {
        return {change.key, change.now, change.previous ? std::optional(change.previous->id) : std::nullopt,
                change.author};
    }

    Result<void> add(const Version& version) {
        encoded_.clear();
        append_version(encoded_, version);
        return loader_.add_version(encoded_);
    }

    // The keys point into the read transaction of `view_`.
    Result<void> select_old_versions(LowestIds<OldVersion>& lowest) {
        TRY(each_record(StateTable::keys, [&](ByteView key, ByteView content) {
            return decode_key_record(content).transform([&](const KeyView& current) {
                if (is_old(current.id) && !current.deleted()) {
                    lowest.offer({current.id, key, {}});
                }
            });
        }));
        return each_change([&](const ChangeView& change) {
            if (change.previous && is_old(change.previous->id)) {
                lowest.offer({change.previous->id, change.key, change.now.id});
            }
            return Result<void>();
        });
    }

    Result<KeyView> read_old(const OldVersion& old) {
        if (old.successor) {
            const ChangeView change = TRY(view_.layout().change(*old.successor));
            return change.previous ? Result<KeyView>(*change.previous) : missing_change(*old.successor);
        }
        const auto content = TRY(view_.stored().find(StateTable::keys, old.key));
        return decode_key_record(content.value_or(ByteView()));
    }

    Result<void> add_old_versions() {
        ChangeId after;
        for (bool more = true; more;) {
            LowestIds<OldVersion> lowest(after, batch_);
            TRY(select_old_versions(lowest));
            more = lowest.has_more();
            for (const OldVersion& old : lowest.take_sorted()) {
                const KeyView view = TRY(read_old(old));
                TRY(add({old.key, view, {}, {}}));
                after = old.id;
            }
        }
        return {};
    }

    static HistoryEntry entry_of(const ChangeView& change) {
        return history_entry_of(version_of(change), change.previous ? change.previous->value.size() : 0, {});
    }

    // Also computes the history's size, because the meta record precedes the history in the tree.
    Result<void> add_history_versions() {
        return each_history_record([this](const std::vector<ChangeView>& changes) -> Result<void> {
            HistoryGroup group;
            for (const ChangeView& change : changes) {
                TRY(add(version_of(change)));
                const HistoryEntry entry = entry_of(change);
                meta_.history_bytes += entry.previous_bytes;
                if (group.add(change.now.timestamp, entry, encoded_.size()) || &change == &changes.back()) {
                    meta_.history_bytes += group.take().content.size();
                }
            }
            return {};
        });
    }

    // ---- Records

    Result<void> add_table(StateTable table) {
        if (table == StateTable::history) {
            return each_history_record([this](const auto& changes) { return add_history_records(changes); });
        }
        return each_record(table, [&](ByteView key, ByteView content) {
            if (table == StateTable::keys) {
                return add_key(key, content);
            }
            const bool is_meta = table == StateTable::meta && text_of(key) == meta_key;
            return is_meta ? loader_.add_record(table, key, encode_meta(meta_))
                           : loader_.add_record(table, key, content);
        });
    }

    Result<void> add_key(ByteView key, ByteView content) {
        const KeyView current = TRY(decode_key_record(content));
        if (current.deleted() && is_old(current.id)) {
            return {};
        }
        const crypto::Digest digest = TRY(loader_.digest_of(current.id));
        return loader_.add_record(StateTable::keys, key, encode_key_entry({{current.id, digest}, !current.deleted()}));
    }

    Result<void> add_history_records(const std::vector<ChangeView>& changes) {
        HistoryGroup group;
        for (const ChangeView& change : changes) {
            HistoryEntry entry = entry_of(change);
            if (entry.previous) {
                entry.previous->digest = TRY(loader_.digest_of(entry.previous->id));
            }
            if (group.add(change.now.timestamp, entry, version_bytes(version_of(change))) ||
                &change == &changes.back()) {
                const HistoryGroup::Record record = group.take();
                TRY(loader_.add_record(StateTable::history, record.key, record.content));
            }
        }
        return {};
    }

    const Overlay no_changes_;
    std::unique_ptr<StateEngine> engine_;
    StateView view_;
    TreeLoader loader_;
    std::size_t batch_;
    StateMeta meta_;
    Bytes encoded_;  // The version that was added last.
};

}  // namespace

Result<StateFormat> stored_format(Store& store, const StateFormats& formats) {
    if (formats.newest() == StateFormat::linked_tables) {
        return StateFormat::linked_tables;
    }
    const auto txn = TRY(store.begin_read());
    if (formats.at(consensus::Height(0)) == StateFormat::tree) {
        const auto linked = TRY(txn->seek(meta_table, {}));
        if (linked) {
            return fail(Errc::conflict,
                        "this cluster was created with state format 3, but an older release has run it with format 2; "
                        "back it up with that release, and restore the backup with this one");
        }
        return StateFormat::tree;
    }
    const TreeRoots roots = TRY(read_complete_tree_roots(*txn));
    return roots.current.node.number != 0 ? StateFormat::tree : StateFormat::linked_tables;
}

Result<StateMeta> convert_to_tree(Store& store, std::size_t version_batch) {
    return Converter(store, version_batch).run();
}

}  // namespace loyal::kvstore
