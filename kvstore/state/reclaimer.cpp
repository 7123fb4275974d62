#include "kvstore/state/reclaimer.h"

#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_entries.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::string_view erased_key = "erased";
constexpr std::chrono::milliseconds look_for_round_every{500};

// A corrupt record counts as missing, so the round is repeated and the record rewritten.
Result<ErasureRound> read_erased_round(const ReadTxn& txn) {
    const auto stored = TRY(txn.get(tree_roots.index, view_of(erased_key)));
    const auto content = crypto::verify_checksum(tree_roots.name, view_of(erased_key), stored.value_or(ByteView()));
    crypto::CanonicalReader in(content.value_or(ByteView()));
    const consensus::Height height(in.number<std::uint64_t>());
    const Revision revision(in.number<std::uint64_t>());
    return in.finish() ? ErasureRound{height, revision} : ErasureRound();
}

Result<ErasureRound> read_newest_round(const ReadTxn& txn) {
    const TreeRoots roots = TRY(read_complete_tree_roots(txn));
    if (roots.current.node.number == 0) {
        return ErasureRound();
    }
    InnerNodeCache cache;
    const auto content =
        TRY(find_in_tree(txn, roots.current.node, tree_key(StateTable::meta, view_of(meta_key)), cache));
    const StateMeta meta = TRY(decode_meta(content.value_or(ByteView())));
    return ErasureRound{meta.erasure.height, meta.erasure.revision};
}

}  // namespace

Result<bool> Reclaimer::step(Store& store, Checkpoints& checkpoints, consensus::Height log_erased,
                             Clock::time_point now) {
    if (pass_) {
        const bool has_more = TRY(advance(store, *pass_));
        if (!has_more) {
            is_state_erased_ = is_state_erased_ || pass_->erases;
            pass_.reset();
            ++passes_;
        }
        return true;
    }
    if (checkpoints.supports_erasure() && !erasing_ && now >= next_look_) {
        TRY(look_for_round(store, now));
    }
    bool erases = false;
    if (erasing_ && !is_state_erased_) {
        const bool is_overdue = now - erasing_since_ >= snapshot_patience;
        erases = TRY(checkpoints.evict_below(erasing_->height, is_overdue));
        if (erases) {
            TRY(extend_round(store, checkpoints));
        }
    } else if (erasing_ && disk_hooks_are_bypassed()) {  // LMDB's pages may still hold the erased values.
        erasing_.reset();
        is_state_erased_ = false;
    } else if (erasing_ && log_erased >= erasing_->height) {
        TRY(complete_round(store));
    }
    if (erases || wanted_ > passes_) {
        pass_ = Pass{checkpoints.supports_erasure() ? Pass::Phase::garbage : Pass::Phase::first_clearing, erases};
    }
    return pass_.has_value();
}

Result<void> Reclaimer::look_for_round(Store& store, Clock::time_point now) {
    next_look_ = now + look_for_round_every;
    const auto txn = TRY(store.begin_read());
    erased_ = TRY(read_erased_round(*txn));
    const ErasureRound newest = TRY(read_newest_round(*txn));
    if (newest.height > erased_.height && !disk_hooks_are_bypassed()) {
        erasing_ = newest;
        erasing_since_ = now;
    }
    return {};
}

// Lets the pass that is about to begin cover the newest round too, if no state from before that round is kept either.
Result<void> Reclaimer::extend_round(Store& store, Checkpoints& checkpoints) {
    const ErasureRound newest = TRY(store.begin_read().and_then([](auto txn) { return read_newest_round(*txn); }));
    const bool is_covered = TRY(checkpoints.evict_below(newest.height, false));
    if (is_covered) {
        erasing_ = newest;
    }
    return {};
}

Result<void> Reclaimer::complete_round(Store& store) {
    crypto::CanonicalWriter out;
    out.numbers(erasing_->height.value, erasing_->revision.value);
    const ByteView key = view_of(erased_key);
    const auto txn = TRY(store.begin_write());
    TRY(txn->put(tree_roots.index, key, crypto::with_checksum(tree_roots.name, key, out.view())));
    TRY(txn->commit(Durability::synced));
    erased_ = *std::exchange(erasing_, std::nullopt);
    is_state_erased_ = false;
    return {};
}

// Returns false once the pass is complete.
Result<bool> Reclaimer::advance(Store& store, Pass& pass) const {
    if (pass.phase == Pass::Phase::garbage) {
        const auto txn = TRY(store.begin_read());
        const bool waits = TRY(has_free_garbage(*txn));  // Checkpoints::work() collects it.
        pass.phase = waits ? Pass::Phase::garbage : Pass::Phase::segments;
        return true;
    }
    if (pass.phase == Pass::Phase::segments) {
        const auto next = TRY(rewrite_marked_segments(store, pass.next_segment));
        pass.phase = next ? Pass::Phase::segments : Pass::Phase::first_clearing;
        pass.next_segment = next.value_or(Bytes());
        return true;
    }
    const bool has_more = TRY(store.clear_unused_space(pass.phase == Pass::Phase::first_clearing));
    pass.phase = Pass::Phase::clearing;
    return has_more;
}

}  // namespace loyal::kvstore
