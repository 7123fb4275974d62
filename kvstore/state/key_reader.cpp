#include "kvstore/state/key_reader.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/operation/seal.h"
#include "kvstore/operation/selector.h"
#include "kvstore/tree/read_result.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

namespace {

constexpr std::uint32_t last_part = std::numeric_limits<std::uint32_t>::max();

Item item_of(ByteView key, const KeyView& view, bool with_value) {
    Item item;
    item.key.assign(key.begin(), key.end());
    if (with_value) {
        item.value.assign(view.value.begin(), view.value.end());
    }
    item.revision = view.id.revision;
    item.created = view.created;
    item.version = view.version;
    item.timestamp = view.timestamp;
    item.lease = view.lease;
    return item;
}

// Returns true if `position` lies between the changes of a revision that compaction may have deleted. No change has
// revision 0, or a revision that a restore skipped or assigned to its backup.
bool is_inside_discarded(const StateMeta& meta, const ChangeId& position) {
    const Revision revision = position.revision;
    const bool had_changes = revision.value != 0 && revision != meta.restored.first && !meta.is_foreign(revision);
    return position.part != last_part && had_changes && revision <= meta.discarded();
}

// Returns true if `selection` keeps every key in key order, so that it only adds the range's count to a page.
bool only_counts(const Selection& selection) {
    const auto holds_all = [](const Revisions& filter) {
        return filter.hold(Revision(0)) && filter.hold(Revision(UINT64_MAX));
    };
    return selection.order == SortBy::key && holds_all(selection.created) && holds_all(selection.modified);
}

}  // namespace

// An answer that is being filled.
struct KeyReader::Page {
    const Range& range;
    std::size_t bytes_max = 0;
    bool first_fits = false;
    KeyLayout* layout = nullptr;  // If set, the page collects `versions` from it instead of items.
    std::size_t items_max =
        range.limit == 0 ? limits::range_items_max : std::min<std::size_t>(range.limit, limits::range_items_max);
    std::size_t bytes = 0;
    RangeResult result = {};
    std::vector<StoredVersion> versions = {};
    Bytes last_examined = {};  // The last key that a count examined.

    [[nodiscard]] std::size_t size() const { return result.items.size() + versions.size(); }
    // Adds the version that was read last. Returns false if the page is full.
    bool add(ByteView key, const KeyView& view) {
        bytes += item_bytes(key, range.keys_only ? ByteView{} : view.value);
        bytes += range.authors ? 4 + limits::client_name_bytes_max : 0;
        bytes += range.seals ? 1 + UINT8_MAX : 0;
        const bool fits = bytes <= bytes_max || (size() == 0 && first_fits);
        if (size() == items_max || !fits) {
            result.more = true;
            return false;
        }
        if (layout == nullptr) {
            result.items.push_back(item_of(key, view, !range.keys_only));
            return true;
        }
        const Result<StoredVersion> stored = layout->stored_version(view.id);
        LOYAL_ASSERT(stored.has_value(), "a page must take a version directly after reading it");
        versions.push_back(*stored);
        return true;
    }
    // Ends the page after an interrupted read. Returns false if the client could not continue from it.
    bool end_early() {
        result.more = true;
        if (range.selection) {
            return true;  // as for a range with too many keys: the client reads it page by page
        }
        if (range.count_only && !last_examined.empty()) {
            result.items.emplace_back().key = last_examined;
        }
        return !range.history && size() > 0;
    }
};

Result<std::optional<KeyView>> KeyReader::record(ByteView key) {
    const auto content = TRY(view_.find(StateTable::keys, key));
    if (!content) {
        return std::optional<KeyView>();
    }
    return view_.layout().version_in(*content).transform([](const KeyView& view) { return std::optional(view); });
}

Result<std::optional<KeyView>> KeyReader::find(ByteView key) {
    auto found = record(key);
    if (found && *found && (*found)->deleted()) {
        found->reset();
    }
    return found;
}

Result<void> KeyReader::walk_present(ByteView begin, ByteView end, bool reverse, const StateView::Visitor& visit) {
    return feature_version_ >= consensus::feature_version_live_scans
               ? view_.walk_keys(begin, end, reverse, visit)
               : view_.walk(StateTable::keys, begin, end, reverse, visit);
}

Result<void> KeyReader::walk(ByteView begin, ByteView end, bool reverse, const Visitor& visit) {
    return walk_present(begin, end, reverse, [&](ByteView key, ByteView content) -> Result<bool> {
        const auto view = TRY(view_.layout().version_in(content));
        return view.deleted() || visit(key, view);
    });
}

// ---- Reads at older revisions

Result<std::optional<KeyView>> KeyReader::previous_of(const KeyView& view) {
    auto change = TRY(view_.layout().change(view.id));
    if (change.previous_dropped) {
        return missing_change(view.id);  // only changes before `compacted` are ever dropped
    }
    return change.previous;
}

Result<std::optional<KeyView>> KeyReader::version_at(const KeyView& newest, Revision at) {
    std::optional<KeyView> view = newest;
    while (view && view->id.revision > at) {
        auto before = previous_of(*view);
        if (!before) {
            return before;
        }
        view = *before;
    }
    if (view && view->deleted()) {
        view.reset();
    }
    return view;
}

Result<Revision> KeyReader::revision_at(consensus::Hlc time) {
    // Binary search for the newest revision whose block is not later than `time`. History records are ordered by both.
    std::uint64_t low = meta_.compacted.value;  // not later than `time`, as the caller has made sure
    std::uint64_t high = meta_.revision.value;
    while (low < high) {
        const std::uint64_t middle = low + (high - low + 1) / 2;
        const auto record = TRY(history_record_at(view_, {Revision(middle), last_part}));
        if (!record && Revision(middle) > meta_.restored.first) {
            return missing_change({Revision(middle), 0});
        }
        if (!record) {
            low = middle;  // a revision that a restore skipped
            continue;
        }
        const auto timestamp = TRY(decode_history_time(record->content));
        if (timestamp <= time) {
            low = middle;
        } else {
            high = record->first.revision.value - 1;
            // A block's changes may fill several records, and a transaction's may be spread over two.
            high = std::max(high, low);
        }
    }
    return Revision(low);
}

Status KeyReader::check(const Range& range) const {
    if (range.at) {
        return *range.at < meta_.compacted_at ? Status::compacted : Status::ok;
    }
    if (!range.revision) {
        return Status::ok;
    }
    return *range.revision > meta_.revision ? Status::future_revision
           : meta_.knows(*range.revision)   ? Status::ok
                                            : Status::compacted;
}

Result<std::optional<Revision>> KeyReader::revision_of(const Range& range) {
    if (!range.at) {
        return range.revision;
    }
    return revision_at(*range.at).transform([](Revision revision) { return std::optional(revision); });
}

Result<consensus::Hlc> KeyReader::time_of(Revision revision) {
    if (revision <= meta_.compacted) {
        return meta_.compacted_at;
    }
    const auto record = TRY(history_record_at(view_, {revision, last_part}));
    if (!record && revision <= meta_.restored.first) {
        return meta_.compacted_at;  // nothing was changed since
    }
    if (!record) {
        return missing_change({revision, 0});
    }
    return decode_history_time(record->content);
}

Result<bool> KeyReader::begins_with_compacted() {
    bool is_compacted = false;
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto at = TRY(parse_history_key(key));
        if (!at.apart) {
            const auto summary = TRY(view_.layout().summarize(content));
            is_compacted = summary.last.revision <= meta_.discarded();
        }
        return at.apart;
    };
    if (meta_.history_bytes > 0 && meta_.history_first.revision <= meta_.discarded()) {
        TRY(view_.walk(StateTable::history, history_key(meta_.history_first), {}, false, visit));
    }
    return is_compacted;
}

// ---- Pages

Result<KeyReader::Answer> KeyReader::range(const Range& range, std::size_t bytes_max, bool first_fits) {
    Page page{range, bytes_max, first_fits};
    return read_page(page);
}

bool KeyReader::lists_versions(const Range& range) {
    return !range.keys_only && !range.count_only && !range.history && !range.authors &&
           (!range.selection || (range.end && only_counts(*range.selection)));
}

Result<KeyReader::Answer> KeyReader::versions(const Range& range, std::size_t bytes_max,
                                              std::vector<StoredVersion>& versions) {
    Page page{range, bytes_max, true, &view_.layout()};
    Result<Answer> answer = read_page(page);
    versions = std::move(page.versions);
    return answer;
}

Result<KeyReader::Answer> KeyReader::read_page(Page& page) {
    const Range& range = page.range;
    Answer answer;
    answer.status = check(range);
    if (answer.status != Status::ok) {
        return answer;
    }
    const bool whole = TRY(view_.meter().try_read([&] { return fill(range, page); }));
    if (!whole && !page.end_early()) {
        answer.status = Status::too_large;
        return answer;
    }
    if (!range.count_only) {
        page.result.count = page.size();
    }
    answer.range = std::move(page.result);
    return answer;
}

Result<void> KeyReader::fill(const Range& range, Page& page) {
    const auto at = TRY(revision_of(range));
    if (range.history) {
        return history(range, page);
    }
    if (range.selection) {
        return select(range, at, page);
    }
    if (!range.end) {
        return single(range, at, page);
    }
    if (range.count_only) {
        return count(range, at, page);
    }
    return walk_at(range, at, page, [&](ByteView key, const KeyView& view) { return page.add(key, view); });
}

Result<std::optional<std::uint64_t>> KeyReader::count_without_scan(const Range& range, std::optional<Revision> at) {
    const Revision counted_at = at.value_or(meta_.revision);
    const std::uint64_t changes_since = meta_.revision.minus(counted_at.value).value;
    return view_.layout().count(range.begin, *range.end, counted_at, changes_since);
}

Result<void> KeyReader::count(const Range& range, std::optional<Revision> at, Page& page) {
    const auto keys = TRY(count_without_scan(range, at));
    if (keys) {
        page.result.count = *keys;
        return {};
    }
    Item last;
    const auto visit = [&](ByteView key, const KeyView& view) {
        if (page.result.count == range_count_max) {
            page.result.more = true;
            return false;
        }
        if (++page.result.count == range_count_max) {
            last = item_of(key, view, false);
        }
        return true;
    };
    TRY(walk_at(range, at, page, visit));
    if (page.result.more) {
        page.result.items.push_back(std::move(last));
    }
    return {};
}

Result<void> KeyReader::walk_at(const Range& range, std::optional<Revision> at, Page& page, const Visitor& visit) {
    const bool is_present = !at || *at >= meta_.revision;
    const auto examine = [&](ByteView key, ByteView content) -> Result<bool> {
        std::optional<KeyView> view = TRY(view_.layout().version_in(content));
        if (!is_present) {
            view = TRY(version_at(*view, *at));
        }
        if (range.count_only) {
            page.last_examined.assign(key.begin(), key.end());
        }
        return !view || view->deleted() || visit(key, *view);
    };
    // A key that is deleted now may have existed at a past revision.
    return is_present ? walk_present(range.begin, *range.end, range.reverse, examine)
                      : view_.walk(StateTable::keys, range.begin, *range.end, range.reverse, examine);
}

Result<void> KeyReader::single(const Range& range, std::optional<Revision> at, Page& page) {
    view_.count_scanned(1);
    const auto newest = TRY(record(range.begin));
    if (!newest) {
        return {};
    }
    const auto view = TRY(version_at(*newest, at.value_or(meta_.revision)));
    if (view && range.count_only) {
        page.result.count = 1;
    } else if (view) {
        (void)page.add(range.begin, *view);
    }
    return {};
}

Result<void> KeyReader::select(const Range& range, std::optional<Revision> at, Page& page) {
    page.result.more = true;
    if (is_past_scan_max()) {
        return {};
    }
    if (range.end && only_counts(*range.selection)) {
        const auto total = TRY(count_without_scan(range, at));
        if (total) {
            return page_with_total(range, at, *total, page);
        }
    }
    Selector selector(range, page.items_max, page.bytes_max);
    Page in_order{range, page.bytes_max, false, page.layout};
    const auto visit = [&](ByteView key, const KeyView& view) {
        selector.add(item_of(key, view, false), view.value);
        if (page.layout != nullptr && !selector.has_more()) {
            (void)in_order.add(key, view);  // Without sorting or filters, the selector keeps the first keys.
        }
        return selector.seen() <= range_count_max;
    };
    TRY(walk_at({range.begin, range.end ? *range.end : key_after(range.begin), 0, range.reverse}, at, page, visit));
    if (selector.seen() <= range_count_max) {
        page.result = selector.take();
        page.versions = std::move(in_order.versions);
        if (page.layout != nullptr) {
            page.result.items.clear();
        }
    }
    return {};
}

Result<void> KeyReader::page_with_total(const Range& range, std::optional<Revision> at, std::uint64_t total,
                                        Page& page) {
    // A separate page, because an interrupted selection must return no items.
    Page filled{range, page.bytes_max, false, page.layout};
    if (range.count_only) {
        filled.result.count = total;
    } else {
        TRY(walk_at(range, at, filled, [&](ByteView key, const KeyView& view) { return filled.add(key, view); }));
    }
    filled.result.total = total;
    page.result = std::move(filled.result);
    page.versions = std::move(filled.versions);
    return {};
}

Result<void> KeyReader::history(const Range& range, Page& page) {
    const auto newest = TRY(record(range.begin));
    std::optional<KeyView> view = newest;
    while (view) {
        view_.count_scanned(1);
        const bool is_compacted = view->id.revision <= meta_.compacted;
        // In state format 3, a version that compaction has kept still has its author.
        Bytes kept_author;
        if (is_compacted && range.seals && view_.layout().can_erase()) {
            const StoredVersion stored = TRY(view_.layout().stored_version(view->id));
            const Version version = TRY(decode_version(stored.encoded));
            kept_author.assign(version.author.begin(), version.author.end());
        }
        if (view->deleted() && is_compacted && !seal_in(kept_author).has(seal_erased)) {
            return {};
        }
        const bool wanted = !range.revision || view->id.revision <= *range.revision;
        if (wanted && !page.add(range.begin, *view)) {
            return {};
        }
        const auto set_author = [&](ByteView author) {
            if (wanted && range.authors) {
                page.result.items.back().author = author_name(author);
                page.result.items.back().seal = range.seals ? seal_in(author) : Seal();
            }
        };
        // The change that created this version has been compacted, so the history ends here.
        if (is_compacted) {
            set_author(kept_author);
            return {};
        }
        auto change = TRY(view_.layout().change(view->id));
        set_author(change.author);
        view = change.previous;
    }
    return {};
}

// ---- Changes

Result<ChangePage> KeyReader::changes(const ChangeQuery& query) {
    ChangePage page;
    page.upto = query.after;
    if (!meta_.knows_after(query.after.revision) || is_inside_discarded(meta_, query.after)) {
        page.compacted = meta_.oldest_after(query.after.revision);
        return page;
    }
    if (query.after.revision >= meta_.revision && query.after.part == last_part) {
        return page;
    }
    const auto record = TRY(history_record_at(view_, query.after));
    const Bytes from = history_key(record ? record->first : query.after);
    std::size_t bytes = 0;
    std::size_t records = 0;
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto at = TRY(parse_history_key(key));
        if (at.apart) {
            return true;
        }
        if (records++ == query.records_max) {
            page.more = true;
            return false;
        }
        auto changes = TRY(view_.layout().changes_in(content));
        for (ChangeView& change : changes) {
            if (change.now.id <= query.after) {
                continue;
            }
            if (!covers(query.begin, query.end, change.key)) {
                page.upto = change.now.id;
                continue;
            }
            TRY(view_.layout().fill_previous(change));
            const std::size_t size =
                change.key.size() + change.now.value.size() + (change.previous ? change.previous->value.size() : 0);
            const bool full = page.changes.size() == query.changes_max || bytes + size > query.bytes_max;
            if (full && !page.changes.empty()) {
                page.more = true;
                return false;
            }
            bytes += size;
            page.upto = change.now.id;
            page.changes.push_back(to_change(change));
        }
        return true;
    };
    TRY(view_.walk(StateTable::history, from, {}, false, visit));
    if (!page.more) {
        page.upto = std::max(page.upto, ChangeId{meta_.revision, last_part});
    }
    return page;
}

}  // namespace loyal::kvstore
