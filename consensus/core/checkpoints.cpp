#include "consensus/core/checkpoints.h"

#include <algorithm>

#include "base/assert.h"

namespace loyal::consensus {
namespace {

// Number of checkpoints whose certified root and header are kept: the stable one, the next one, and those that were
// committed while the local root or a certificate was still pending.
constexpr std::size_t checkpoints_remembered = 4;
constexpr std::size_t roots_remembered = 2;
// If only one peer reports that its log no longer has the requested blocks, wait this long for other peers before
// starting a state transfer (S6).
constexpr std::uint64_t lone_offer_ms = 1'000;
// The FetchState effect is repeated at this interval while the state is still missing.
constexpr std::uint64_t transfer_again_ms = 30'000;

template <class Value>
void keep_newest(std::map<Height, Value>& by_height, std::size_t count) {
    while (by_height.size() > count) {
        by_height.erase(by_height.begin());
    }
}

}  // namespace

Checkpoints::Checkpoints(const Setup& setup, Outbox& out, const Recovered& recovered, const std::vector<Header>& chain,
                         Height committed)
    : setup_(setup),
      out_(out),
      extra_(recovered.extra_checkpoint),
      replaces_regular_(!recovered.regular_checkpoint),
      regular_(recovered.regular_checkpoint.value_or(StateRoot())),
      lost_at_start_{recovered.state_lost, recovered.state_loss},
      serves_from_(std::max(recovered.known_committed, setup.genesis.height)),
      offers_(setup.sources()) {
    if (!setup_.grid.any()) {
        return;
    }
    if (recovered.stable && !recovered.stable->headers.empty()) {
        stable_ = recovered.stable->root();
        headers_.emplace(stable_.height, recovered.stable->block);
        certified_roots_.emplace(stable_.height, Certified{stable_.root, recovered.stable->headers.front().height});
    }
    if (recovered.installed && recovered.installed->height.value != 0) {
        headers_.emplace(recovered.installed->height, *recovered.installed);
    }
    for (const Header& header : chain) {
        remember(header, committed);
    }
    for (const StateRoot& root : recovered.roots) {
        roots_.emplace(root.height, root.root);
    }
    forget_old_roots(committed);
}

bool Checkpoints::start(Height certified_top, const Now& now) {
    bool lost = !lost_at_start_.why.empty() && lose(lost_at_start_, now.tick);
    for (const auto& [checkpoint, known] : certified_roots_) {
        lost = check_root(checkpoint, now) || lost;
    }
    certified(certified_top, now);
    return lost;
}

// ---- Headers

// Returns the checkpoint whose root the header at `height` must contain, or 0. The result is final once the block one
// window below has been executed. A regular header carries the root of a later extra checkpoint instead of that of the
// previous regular checkpoint, unless the state itself records the regular root for replicas that fetch the extra one.
Height Checkpoints::carried_by(Height height) const {
    const Height extra = extra_ < height ? extra_ : Height();
    if (setup_.grid.has(height)) {
        return std::max(setup_.grid.before(height), replaces_regular_ ? extra : Height());
    }
    return extra.plus(extra_checkpoint_delay) == height ? extra : Height();
}

std::optional<StateRoot> Checkpoints::to_carry(Height height) const {
    const Height checkpoint = carried_by(height);
    if (checkpoint.value == 0) {
        return StateRoot{};
    }
    if (checkpoint == regular_.height) {
        return regular_;
    }
    const auto own = roots_.find(checkpoint);
    return own == roots_.end() ? std::nullopt : std::optional(StateRoot{own->first, own->second});
}

// Checks the checkpoint root in a proposal (N3). If the local root is not computed yet, the proposal waits. If the
// roots differ, the proposal is never accepted, and the progress timeout replaces the primary.
bool Checkpoints::agrees(const Header& header) const {
    if (header.checkpoint != carried_by(header.height)) {
        return false;
    }
    if (header.checkpoint.value == 0) {
        return header.checkpoint_root.is_zero();
    }
    const auto own = to_carry(header.height);
    if (!own) {
        return !setup_.rules.has("S3-wait");
    }
    return own->root == header.checkpoint_root || !setup_.rules.has("S4-root");
}

bool Checkpoints::awaits_own_root(Height next, Height executed) const {
    return !state_lost() && !to_carry(next) && executed >= carried_by(next);
}

// ---- Stable checkpoints

bool Checkpoints::computed(const StateRoot& root, const Now& now) {
    if (root.height.value == 0 || !setup_.grid.any()) {
        return false;
    }
    roots_[root.height] = root.root;
    if (setup_.grid.has(root.height) && root.height >= regular_.height) {
        regular_ = root;
    }
    forget_old_roots(now.committed);
    const bool lost = check_root(root.height, now);
    emit_stable(now.executed);
    return lost;
}

void Checkpoints::executed(const Executed& block) {
    if (block.is_extra_checkpoint) {
        extra_ = block.height;
        replaces_regular_ = !block.records_regular_root;
    }
    emit_stable(block.height);
}

bool Checkpoints::committed(const Header& header, const Now& now) {
    LOYAL_ASSERT(header.height <= now.committed, "only a committed header certifies a root");
    remember(header, now.committed);
    return header.checkpoint.value != 0 && check_root(header.checkpoint, now);
}

void Checkpoints::remember(const Header& header, Height committed) {
    if (!setup_.grid.any()) {
        return;
    }
    if (setup_.grid.has(header.height) || certified_roots_.contains(header.height)) {
        headers_.insert_or_assign(header.height, header);
    }
    if (header.checkpoint.value != 0) {
        certified_roots_.try_emplace(header.checkpoint, Certified{header.checkpoint_root, header.height});
        const auto block = std::ranges::find(recent_headers_, header.checkpoint, &Header::height);
        if (block != recent_headers_.end()) {
            headers_.insert_or_assign(block->height, *block);
        }
    }
    keep_newest(headers_, checkpoints_remembered);
    keep_newest(certified_roots_, checkpoints_remembered);
    if (recent_headers_.empty() || recent_headers_.back().height < header.height) {
        recent_headers_.push_back(header);
    }
    if (recent_headers_.size() > extra_checkpoint_delay) {
        recent_headers_.pop_front();
    }
    forget_old_roots(committed);
}

void Checkpoints::certified(Height top, const Now& now) {
    LOYAL_ASSERT(top <= now.committed, "only a committed block makes a checkpoint stable");
    for (const auto& [checkpoint, known] : certified_roots_) {
        if (checkpoint > stable_.height && known.carrier <= top) {
            stable_ = {checkpoint, known.root};
        }
    }
    emit_stable(now.executed);
    const auto block = headers_.find(stable_.height);
    if (state_lost() && block != headers_.end()) {
        want_state(stable_, block->second, now.tick);  // Peers will drop the older checkpoint.
    }
}

bool Checkpoints::restored(const Header& header, Height top, const Now& now) {
    if (!setup_.grid.has(header.height) && header.checkpoint.value == 0 && !certified_roots_.contains(header.height)) {
        return false;
    }
    const bool lost = committed(header, now);
    certified(top, now);
    return lost;
}

// Emits Stable only if this replica holds the certified state itself, because only then may it truncate its log (D4,
// S3).
void Checkpoints::emit_stable(Height executed) {
    const auto own = roots_.find(stable_.height);
    if (stable_.height > stable_emitted_ && stable_.height <= executed && !state_lost() && own != roots_.end() &&
        own->second == stable_.root) {
        stable_emitted_ = stable_.height;
        out_.emit(Stable{stable_});
    }
}

// Keeps the two newest roots, which are served to peers. An older root is kept until the block of the next checkpoint
// is committed, because no later header carries it.
void Checkpoints::forget_old_roots(Height committed) {
    while (roots_.size() > roots_remembered &&
           std::min(setup_.grid.after(roots_.begin()->first), std::next(roots_.begin())->first) <= committed) {
        roots_.erase(roots_.begin());
    }
}

// Compares the local root with the certified root once both are known, in whichever order they arrive (S1, S4).
bool Checkpoints::check_root(Height checkpoint, const Now& now) {
    const auto own = roots_.find(checkpoint);
    const auto known = certified_roots_.find(checkpoint);
    if (own == roots_.end() || known == certified_roots_.end() || own->second == known->second.root) {
        return false;
    }
    certified(now.committed, now);
    return lose({"diverged: the root of the state at height " + std::to_string(checkpoint.value) +
                     " differs from the one that a quorum certified",
                 StateLoss::diverged},
                now.tick);
}

// ---- Replacing the local state

// Marks the state as lost and requests the newest checkpoint known to be certified. The transfer reuses the intact
// parts of the local store. If there is no such checkpoint yet, all blocks are executed again from the initial state.
bool Checkpoints::lose(const StateLost& loss, std::uint64_t tick) {
    if (state_lost()) {
        return false;
    }
    loss_ = loss;
    out_.emit(Trace{"state lost: " + loss.why});
    const auto block = headers_.find(stable_.height);
    if (stable_.height.value != 0 && block != headers_.end()) {
        want_state(stable_, block->second, tick);
    } else {
        want_state(StateRoot{}, Header{}, tick);
    }
    return true;
}

// Marks a checkpoint as stable when a peer proves it and the local root matches, so that the log below it can be
// truncated.
void Checkpoints::note_proven(const StateRoot& root, Height executed) {
    const auto own = roots_.find(root.height);
    if (root.height > stable_.height && own != roots_.end() && own->second == root.root && !state_lost()) {
        stable_ = root;
        emit_stable(executed);
    }
}

// An offer matters only if its checkpoint is above the local committed head. A peer keeps all blocks above its newest
// checkpoint, so with a lower checkpoint it could have sent the requested blocks.
bool Checkpoints::offered(ReplicaIndex from, const CheckpointProof& proof, const Now& now) {
    LOYAL_ASSERT(from.value < offers_.size(), "only a source of blocks may offer a checkpoint");
    const StateRoot root = proof.root();
    note_proven(root, now.executed);
    if (root.height <= now.committed && !state_lost() && setup_.rules.has("S6-forward")) {
        return false;
    }
    std::optional<Offer>& offer = offers_[from.value];
    const bool goes_on = offer && offer->wanted == now.committed;
    if (goes_on && root.height < offer->root.height) {
        return false;
    }
    offer = Offer{now.committed, goes_on ? offer->since : now.tick, root, proof.block};
    const bool was_in_order = !state_lost();
    if (was_in_order) {
        if (!believes_offers(now)) {
            return false;
        }
        loss_ = {"fell behind: the blocks above height " + std::to_string(now.committed.value) +
                     " have been truncated from the peers' logs",
                 StateLoss::fell_behind};
        out_.emit(Trace{"state lost: " + loss_.why});
    }
    if (const Offer* best = best_offer()) {
        // If this replica committed the checkpoint's block itself, prefer its own header to the one that peers claim.
        const auto own = setup_.rules.has("S6-own") ? headers_.find(best->root.height) : headers_.end();
        want_state(best->root, own == headers_.end() ? best->block : own->second, now.tick);
    }
    return was_in_order;
}

// A state transfer is expensive, so it starts only if w peers offer a checkpoint, or if one does and no other peer has
// supplied the blocks within lone_offer_ms.
bool Checkpoints::believes_offers(const Now& now) const {
    std::size_t agreeing = 0;
    std::uint64_t since = now.tick;
    for (const auto& known : offers_) {
        if (known && known->wanted == now.committed) {
            ++agreeing;
            since = std::min(since, known->since);
        }
    }
    return agreeing >= setup_.quorum.w || now.tick - since >= setup_.ticks_of(lone_offer_ms) ||
           !setup_.rules.has("S6-others");
}

// Returns the offer with the newest checkpoint, and among those the block header that most peers sent. The header
// cannot be verified until the state has been fetched.
const Checkpoints::Offer* Checkpoints::best_offer() const {
    const Offer* best = nullptr;
    std::ptrdiff_t best_count = 0;
    for (const auto& offer : offers_) {
        if (!offer) {
            continue;
        }
        const auto count = std::ranges::count_if(offers_, [&](const auto& other) {
            return other && other->root == offer->root && other->block == offer->block;
        });
        const bool newer = best == nullptr || offer->root.height > best->root.height;
        if (newer || (offer->root.height == best->root.height && count > best_count)) {
            best = &*offer;
            best_count = count;
        }
    }
    return best;
}

// Emits FetchState. The target only moves forward, but the same checkpoint is requested again if its presumed block
// header changes.
void Checkpoints::want_state(const StateRoot& root, const Header& block, std::uint64_t tick) {
    if (transfer_ && setup_.rules.has("S6-forward") &&
        (root.height < transfer_->checkpoint.height ||
         (root.height == transfer_->checkpoint.height && block == transfer_->block))) {
        return;
    }
    transfer_ = FetchState{root, block};
    transfer_request_tick_ = tick;
    out_.emit(*transfer_);
}

void Checkpoints::remind(std::uint64_t tick) {
    if (state_lost() && transfer_ && tick - transfer_request_tick_ >= setup_.ticks_of(transfer_again_ms)) {
        transfer_request_tick_ = tick;
        out_.emit(*transfer_);
    }
}

std::optional<Height> Checkpoints::missing_header(Height committed) const {
    if (!state_lost() || !transfer_ || !setup_.grid.any()) {
        return std::nullopt;
    }
    if (stable_.height > transfer_->checkpoint.height && !setup_.grid.has(stable_.height)) {
        return stable_.height;
    }
    const Height carrier = setup_.grid.up_to(committed), newest = setup_.grid.before(carrier);
    if (newest <= transfer_->checkpoint.height) {
        return std::nullopt;
    }
    return headers_.contains(newest) ? carrier : newest;
}

void Checkpoints::check_invariants(Height executed) const {
    LOYAL_ASSERT(roots_.size() <= 3 && certified_roots_.size() <= 4 && headers_.size() <= 4,
                 "too many checkpoints are kept in memory");
    // An announced stable checkpoint is never above the executed height, and a lost state is always being fetched (S4,
    // S6).
    LOYAL_ASSERT(stable_emitted_ <= executed, "a stable checkpoint must not be above the executed height");
    LOYAL_ASSERT(stable_emitted_ <= stable_.height, "the stable checkpoint must never move back");
    LOYAL_ASSERT(!state_lost() || transfer_.has_value(), "a lost state must have a transfer in progress");
}

}  // namespace loyal::consensus
