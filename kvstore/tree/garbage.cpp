#include "kvstore/tree/garbage.h"

#include <algorithm>
#include <span>

#include "base/assert.h"
#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t garbage_chunk_items = 4096, garbage_key_bytes = 20;
// An estimate of the bytes that LMDB writes to erase a record or to update a small one.
constexpr std::size_t small_write_bytes = 128;
constexpr std::size_t unpinned_bytes_max = std::size_t{128} << 10U;  // Per transaction.

struct GarbageChunk {
    std::span<const std::uint64_t> nodes;
    std::span<const ChangeId> versions;
};

Result<void> put_garbage_chunk(WriteTxn& txn, ByteView key, const GarbageChunk& chunk) {
    crypto::CanonicalWriter out;
    out.number(static_cast<std::uint32_t>(chunk.nodes.size()));
    for (const std::uint64_t node : chunk.nodes) {
        out.number(node);
    }
    for (const ChangeId& id : chunk.versions) {
        out.numbers(id.revision.value, id.part);
    }
    return txn.put(tree_garbage.index, key, crypto::with_checksum(tree_garbage.name, key, out.view()));
}

Result<Garbage> open_garbage_chunk(const RawEntry& entry) {
    const ByteView content = TRY(crypto::verify_checksum(tree_garbage.name, entry.key, entry.value));
    crypto::CanonicalReader in(content);
    Garbage garbage;
    for (auto left = in.number<std::uint32_t>(); left > 0 && in.ok(); --left) {
        garbage.nodes.push_back(in.number<std::uint64_t>());
    }
    while (in.ok() && in.left() > 0) {
        const Revision revision(in.number<std::uint64_t>());
        garbage.versions.push_back({revision, in.number<std::uint32_t>()});
    }
    if (!in.finish() || entry.key.size() != garbage_key_bytes) {
        return fail(Errc::corrupted, "malformed record in table tree_garbage");
    }
    return garbage;
}

Bytes garbage_key(consensus::Height free_from, consensus::Height first, std::uint32_t chunk) {
    Bytes key;
    append_big_endian(key, free_from.value);
    append_big_endian(key, first.value);
    append_big_endian(key, chunk);
    return key;
}

// `chunk` counts through all lists of a commit, so that their keys still differ after unpin_garbage().
Result<void> put_garbage_list(WriteTxn& txn, consensus::Height free_from, consensus::Height first, std::uint32_t& chunk,
                              GarbageChunk left) {
    for (; !left.nodes.empty() || !left.versions.empty(); ++chunk) {
        const std::size_t nodes = std::min(left.nodes.size(), garbage_chunk_items);
        const std::size_t versions = std::min(left.versions.size(), garbage_chunk_items - nodes);
        const Bytes key = garbage_key(free_from, first, chunk);
        TRY(put_garbage_chunk(txn, key, {left.nodes.first(nodes), left.versions.first(versions)}));
        left = {left.nodes.subspan(nodes), left.versions.subspan(versions)};
    }
    return {};
}

// The marks of one segment's dead versions.
class DeadMarks {
 public:
    static Result<DeadMarks> read(const ReadTxn& txn, const SegmentView& segment) {
        TRY(segment.verify_index());
        DeadMarks marks;
        marks.bits_.resize((segment.size() + 7) / 8);
        const auto stored = TRY(txn.get(tree_dead.index, segment.key()));
        if (stored) {
            const ByteView bits = TRY(crypto::verify_checksum(checksum_name(segment), segment.key(), *stored));
            if (bits.size() != marks.bits_.size()) {
                return fail(Errc::corrupted, "malformed record in table tree_dead");
            }
            std::ranges::copy(bits, marks.bits_.begin());
        }
        return marks;
    }

    Result<void> write(WriteTxn& txn, const SegmentView& segment) const {
        const Bytes key(segment.key().begin(), segment.key().end());
        return txn.put(tree_dead.index, key, crypto::with_checksum(checksum_name(segment), key, bits_));
    }

    void set(std::size_t index) {
        LOYAL_ASSERT(index / 8 < bits_.size(), "only a version of the segment can be marked");
        bits_[index / 8] |= static_cast<std::uint8_t>(1U << (index % 8));
    }
    [[nodiscard]] bool has(std::size_t index) const { return (bits_[index / 8] & (1U << (index % 8))) != 0; }

 private:
    // Each rewrite makes a segment smaller, so outdated marks from a stale page fail this checksum. They would
    // otherwise name live versions.
    static std::string checksum_name(const SegmentView& segment) { return "dead " + std::to_string(segment.size()); }

    Bytes bits_;
};

class GarbageCollector {
 public:
    GarbageCollector(WriteTxn& txn, const CollectOptions& options) : txn_(txn), options_(options) {}

    // Returns false if there was nothing to do.
    Result<bool> run() {
        const TreeRoots roots = TRY(read_tree_roots(txn_));
        const consensus::Height oldest = roots.oldest_readable();
        for (bool more = true; more && !is_spent();) {
            more = TRY(collect_chunk(oldest));
        }
        if (options_.is_thorough) {
            TRY(rewrite_marked({}));
        }
        return has_written();
    }

    // Returns the key of the first marked segment that is left, if any.
    Result<std::optional<Bytes>> rewrite_marked(ByteView from) {
        while (true) {
            const auto marked = TRY(txn_.seek(tree_dead.index, from));
            if (!marked || is_spent()) {
                return marked ? std::optional(Bytes(marked->key.begin(), marked->key.end())) : std::nullopt;
            }
            const auto stored = TRY(txn_.get(tree_versions.index, marked->key));
            const SegmentView segment = TRY(SegmentView::parse({marked->key, stored.value_or(ByteView())}));
            const DeadMarks marks = TRY(DeadMarks::read(txn_, segment));
            TRY(rewrite(segment, marks));
        }
    }

    [[nodiscard]] bool has_written() const { return written_ > 0; }

 private:
    [[nodiscard]] bool is_spent() const { return written_ >= options_.step_bytes; }

    Result<bool> collect_chunk(consensus::Height oldest) {
        const auto entry = TRY(txn_.seek(tree_garbage.index, {}));
        if (!entry) {
            return false;
        }
        const Garbage garbage = TRY(open_garbage_chunk(*entry));
        if (read_big_endian<std::uint64_t>(entry->key) > oldest.value) {
            return false;
        }
        const Bytes key(entry->key.begin(), entry->key.end());
        for (const std::uint64_t node : garbage.nodes) {
            TRY(txn_.erase(tree_nodes.index, node_key(node)));
            written_ += small_write_bytes;
        }
        std::span<const ChangeId> left = garbage.versions;
        while (!left.empty() && !is_spent()) {
            const std::size_t marked = TRY(mark_in_one_segment(left));
            left = left.subspan(marked);
        }
        written_ += small_write_bytes;
        TRY(left.empty() ? txn_.erase(tree_garbage.index, key) : put_garbage_chunk(txn_, key, {{}, left}));
        return true;
    }

    // Marks the first of `versions`, and those after it that are in the same segment. Returns their number.
    Result<std::size_t> mark_in_one_segment(std::span<const ChangeId> versions) {
        LOYAL_ASSERT(!versions.empty(), "there must be a version to mark");
        const SegmentView segment = TRY(segment_of(txn_, versions.front()));
        DeadMarks marks = TRY(DeadMarks::read(txn_, segment));
        std::size_t count = 0;
        do {
            const std::size_t position = TRY(segment.position_of(versions[count]));
            marks.set(position);
        } while (++count < versions.size() && versions[count] <= segment.id(segment.size() - 1));
        std::size_t dead_bytes = 0, live_bytes = 0;
        for (std::size_t i = 0; i < segment.size(); ++i) {
            (marks.has(i) ? dead_bytes : live_bytes) += segment.stored(i).size();
        }
        written_ += small_write_bytes;
        TRY(dead_bytes >= live_bytes ? rewrite(segment, marks) : marks.write(txn_, segment));
        return count;
    }

    // Versions keep their checksums, so copying a corrupt one does not hide the corruption.
    Result<void> rewrite(const SegmentView& segment, const DeadMarks& marks) {
        SegmentBuilder live;
        for (std::size_t i = 0; i < segment.size(); ++i) {
            if (!marks.has(i)) {
                live.copy(segment, i);
            }
        }
        const Bytes key(segment.key().begin(), segment.key().end());
        written_ += small_write_bytes + live.bytes();
        TRY(txn_.erase(tree_dead.index, key));
        return live.empty() ? txn_.erase(tree_versions.index, key) : live.write(txn_, key);
    }

    WriteTxn& txn_;
    const CollectOptions& options_;
    std::size_t written_ = 0;
};

}  // namespace

// Nodes and versions that are younger than the newest kept root belong to no kept root, so they are free immediately.
Result<void> write_garbage(WriteTxn& txn, consensus::Height height, const std::vector<TreeRoot>& kept,
                           Garbage garbage) {
    std::ranges::sort(garbage.nodes);
    std::ranges::sort(garbage.versions);
    GarbageChunk left{garbage.nodes, garbage.versions};
    std::uint32_t chunk = 0;
    for (const TreeRoot& root : kept) {
        const auto nodes = std::ranges::lower_bound(left.nodes, root.next_node);
        const auto versions = std::ranges::lower_bound(left.versions, ChangeId{root.revision.next(), 0});
        TRY(put_garbage_list(txn, height, &root == &kept.front() ? height : root.height, chunk,
                             {{left.nodes.begin(), nodes}, {left.versions.begin(), versions}}));
        left = {{nodes, left.nodes.end()}, {versions, left.versions.end()}};
    }
    return put_garbage_list(txn, {}, height, chunk, left);
}

// Only the collector's thread changes existing lists, and a root never becomes readable again, so the result of the
// read transaction still holds in the write transaction.
Result<std::optional<Bytes>> unpin_garbage(Store& store, ByteView from) {
    constexpr std::size_t lists_max = 1'024;
    struct Move {
        Bytes from, to;
        Garbage garbage;
    };
    std::vector<Move> moves;
    auto reading = TRY(store.begin_read());
    const TreeRoots roots = TRY(read_tree_roots(*reading));
    Bytes next = from.empty() ? garbage_key(roots.oldest_readable().next(), {}, 0) : Bytes(from.begin(), from.end());
    std::size_t lists = 0;
    for (std::size_t bytes = 0; lists < lists_max && bytes < unpinned_bytes_max; ++lists) {
        const auto entry = TRY(reading->seek(tree_garbage.index, next));
        if (!entry) {
            break;
        }
        if (entry->key.size() != garbage_key_bytes || key_less(entry->key, next)) {
            return fail(Errc::corrupted, "malformed key in table tree_garbage");
        }
        const consensus::Height commit(read_big_endian<std::uint64_t>(entry->key));
        const consensus::Height first(read_big_endian<std::uint64_t>(entry->key.subspan(8)));
        const auto needs_it = [&](const TreeRoot& root) {
            return !root.is_evicted && root.height >= first && root.height < commit;
        };
        next.assign(entry->key.begin(), entry->key.end());
        if (first < commit && std::ranges::none_of(roots.kept, needs_it)) {
            Garbage garbage = TRY(open_garbage_chunk(*entry));
            const auto chunk = read_big_endian<std::uint32_t>(entry->key.subspan(16));
            moves.push_back({next, garbage_key({}, commit, chunk), std::move(garbage)});
            bytes += entry->value.size() + small_write_bytes;
        }
        next.push_back(0);
    }
    reading.reset();
    if (moves.empty()) {
        return lists < lists_max ? std::nullopt : std::optional(next);
    }
    const auto txn = TRY(store.begin_write());
    for (const Move& move : moves) {
        TRY(txn->erase(tree_garbage.index, move.from));
        TRY(put_garbage_chunk(*txn, move.to, {move.garbage.nodes, move.garbage.versions}));
    }
    TRY(txn->commit(Durability::lazy));
    return std::optional(next);
}

Result<bool> has_free_garbage(const ReadTxn& txn, const CollectOptions& options) {
    const TreeRoots roots = TRY(read_tree_roots(txn));
    const auto first = TRY(txn.seek(tree_garbage.index, {}));
    if (first && (first->key.size() != garbage_key_bytes ||
                  read_big_endian<std::uint64_t>(first->key) <= roots.oldest_readable().value)) {
        return true;
    }
    const auto marked = TRY(txn.seek(tree_dead.index, {}));
    return options.is_thorough && marked.has_value();
}

Result<bool> PinnedGarbage::count_more(const ReadTxn& txn) {
    const TreeRoots roots = TRY(read_tree_roots(txn));
    if (next_list.empty() || oldest != roots.oldest_readable()) {
        *this = {0, false, roots.oldest_readable(), {}};
        append_big_endian(next_list, oldest.next().value);
    }
    const auto entry = TRY(txn.seek(tree_garbage.index, next_list));
    if (!entry) {
        return false;
    }
    const Garbage garbage = TRY(open_garbage_chunk(*entry));
    for (const std::uint64_t node : garbage.nodes) {
        const auto stored = TRY(txn.get(tree_nodes.index, node_key(node)));
        bytes += stored ? stored->size() : 0;
    }
    for (const ChangeId& id : garbage.versions) {
        const SegmentView segment = TRY(segment_of(txn, id));
        const std::size_t position = TRY(segment.position_of(id));
        bytes += segment.stored(position).size();
        has_versions = true;
    }
    next_list.assign(entry->key.begin(), entry->key.end());
    next_list.push_back(0);
    return true;
}

Result<void> verify_garbage_list(const RawEntry& entry) {
    TRY(open_garbage_chunk(entry));
    return {};
}

Result<void> verify_dead_marks(const ReadTxn& txn, const SegmentView& segment) {
    TRY(DeadMarks::read(txn, segment));
    return {};
}

Result<bool> collect_garbage(Store& store, const CollectOptions& options) {
    const auto txn = TRY(store.begin_write());
    const bool worked = TRY(GarbageCollector(*txn, options).run());
    if (worked) {
        TRY(txn->commit(Durability::lazy));
    }
    return worked;
}

Result<std::optional<Bytes>> rewrite_marked_segments(Store& store, ByteView from) {
    const CollectOptions options;
    const auto txn = TRY(store.begin_write());
    GarbageCollector collector(*txn, options);
    auto next = TRY(collector.rewrite_marked(from));
    if (collector.has_written()) {
        TRY(txn->commit(Durability::lazy));
    }
    return next;
}

}  // namespace loyal::kvstore
