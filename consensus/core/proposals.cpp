#include "consensus/core/proposals.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

constexpr std::size_t sample_bytes_max = 32U << 10U;
// After it had to relay a request, a backup replica relays all small ones immediately for this long, unless its pool is
// larger than the limit (C2).
constexpr std::uint64_t eager_ms = 1'000;
constexpr std::size_t eager_pool_max = 64;

// Returns the smallest timestamp after `parent`. A counter overflow carries into the milliseconds.
Hlc after(Hlc parent) {
    return Hlc(parent.packed + 1);
}

// Builds the same Block as make_block would, without parsing and hashing the body again. `body` was assembled from
// `envelopes`, which were checked when they arrived.
BlockPtr own_block(const ClusterContext& context, const Header& header, const crypto::Signature& signature,
                   const SharedBytes& body, std::vector<Envelope> envelopes) {
    std::size_t at = 0;
    for (Envelope& envelope : envelopes) {
        const ByteView before = envelope.bytes;
        at += sizeof(std::uint32_t);  // Skip the length prefix (see make_body).
        envelope.bytes = ByteView(*body).subspan(at, before.size());
        envelope.operations = envelope.bytes.subspan(
            static_cast<std::size_t>(envelope.operations.data() - before.data()), envelope.operations.size());
        envelope.owner = body;
        at += before.size();
    }
    LOYAL_ASSERT(at == body->size(), "the body must consist of exactly these envelopes");
    return std::make_shared<const Block>(
        Block{header, signature, body, header_id(context, header), std::move(envelopes)});
}

// The relays of all backup replicas together should fit in one block. Otherwise their timers would measure a queue that
// a client has built up.
std::size_t relayed_operations_max(const Setup& setup) {
    return std::max(limits::envelope_ops_max, limits::block_ops_target / std::max<std::size_t>(1, setup.quorum.n - 1));
}

}  // namespace

Proposals::Proposals(const Setup& setup, const Distances& distances, const Checkpoints& checkpoints,
                     const BlockRef& head)
    : setup_(setup),
      distances_(distances),
      checkpoints_(checkpoints),
      pool_(setup.options.pool_bytes_of_client, relayed_operations_max(setup)),
      pipeline_(setup, distances),
      last_proposed_(head) {}

// ---- Proposing (N1, N2, H1)

bool Proposals::may_go_on() const {
    // leading_persist_ is 0 after a restart, so a restarted primary never proposes in the same view again (D3).
    return !end_proposed_ && (leading_persist_.value != 0 || !setup_.rules.has("D3"));
}

// Returns the timestamp for a new block: the local time, or the parent's timestamp plus one if the local clock has not
// passed it (H1).
std::optional<Hlc> Proposals::next_hlc(Hlc parent, std::uint64_t wall_ms) const {
    if (wall_ms > parent.wall_ms()) {
        return Hlc(wall_ms, 0);
    }
    const bool may_count = wall_ms == parent.wall_ms() || setup_.rules.has("H1-parent");
    return may_count ? std::optional(after(parent)) : std::nullopt;
}

bool Proposals::is_due(const Place& place, std::uint64_t wall_ms) const {
    const auto hlc =
        place.due ? next_hlc(place.parent_header ? place.parent_header->hlc : Hlc(), wall_ms) : std::nullopt;
    return hlc && place.is_due(*hlc);
}

// The primary proposes immediately if its previous block is prepared. Otherwise it collects envelopes until that
// happens, or until the pipeline has a place for another block (B1 to B3).
BlockPtr Proposals::propose(const Place& place, Height settled, bool ends, Instant now) {
    LOYAL_ASSERT(setup_.leads(place.view) && may_go_on(),
                 "N1: only the primary may propose, and only until its turn ends");
    LOYAL_ASSERT(!ends || (!setup_.crash_mode && !place.decision),
                 "L1: an END block must not end an epoch, or be proposed in crash mode");
    pipeline_.settled(settled, now.tick);
    if (last_proposed_.height > settled && !pipeline_.may_run_ahead(pool_, now)) {
        return nullptr;
    }
    const auto checkpoint = checkpoints_.to_carry(place.height());
    if (place.parent_header == nullptr) {
        return nullptr;  // The log has lost the parent, whose timestamp and feature version the block needs (A6).
    }
    const Header parent = *place.parent_header;
    const auto hlc = next_hlc(parent.hlc, now.wall_ms);
    if (!place.executed_digest || !checkpoint || !hlc) {
        return nullptr;
    }
    std::vector<Envelope> envelopes =
        place.decision ? std::vector<Envelope>() : pool_.next_batch(pipeline_.block_bytes_target());
    const auto body = std::make_shared<const Bytes>(make_body(envelopes));
    Header header;
    header.view = place.view;
    header.height = place.height();
    header.parent = place.parent.id;
    header.body_root = place.decision ? *place.decision : body_root_of(*body);
    header.body_bytes = static_cast<std::uint32_t>(body->size());
    header.envelopes = static_cast<std::uint32_t>(envelopes.size());
    header.hlc = *hlc;
    header.executed = place.executed;
    header.executed_digest = *place.executed_digest;
    header.checkpoint = checkpoint->height;
    header.checkpoint_root = checkpoint->root;
    header.flags =
        static_cast<std::uint8_t>((ends ? flag_end : flag_none) | (envelopes.empty() ? flag_empty : flag_none) |
                                  (place.decision ? flag_last : flag_none));
    header.feature_version = std::max(parent.feature_version, place.feature_version);
    if (header.feature_version >= feature_version_elapsed_time) {
        header.hlc = timestamp_stating(parent.hlc, now.wall_ms, place.elapsed_ms);
    }
    crypto::Signature signature;
    if (!setup_.crash_mode) {
        signature = setup_.signer.sign(
            signed_bytes(setup_.context, SignDomain::propose, header_id(setup_.context, header).view()));
    }
    BlockPtr block = own_block(setup_.context, header, signature, body, std::move(envelopes));
    last_proposed_ = block->ref();
    end_proposed_ = ends;
    follows_large_block_ = pipeline_.may_be_sending(now);
    pipeline_.proposed(header, now);
    return block;
}

bool Proposals::needs_announcement() const {
    return follows_large_block_ ||
           pipeline_.unsettled_bytes() >= distances_.lowest_bytes_per_ms() * setup_.options.message_delay_ms / 4;
}

// ---- Proposals received from the primary (N3, H2)

void Proposals::expect(const BlockRef& block, Height floor, std::uint64_t wall_ms) {
    const auto is_near = [&](Height height) { return height > floor && height <= floor.plus(2 * setup_.window); };
    std::erase_if(expected_, [&](const auto& entry) { return !is_near(entry.first); });
    if (is_near(block.height) && setup_.rules.has("H2-announced")) {
        expected_.try_emplace(block.height, block.id, wall_ms);
    }
}

// A block is not too old if its ID arrived in time. The ID is a hash of the whole block, so the clients had sent their
// requests by then, and the timestamp is no earlier relative to them than that of any other accepted block (H2, H5).
void Proposals::hold(const BlockPtr& block, Height floor, std::uint64_t wall_ms, std::uint64_t message_delay_ms) {
    const Header& header = block->header;
    if (header.height <= floor || header.height > floor.plus(2 * setup_.window)) {
        return;
    }
    Time time = Time::timely;
    const std::uint64_t physical = header.hlc.wall_ms();
    const std::uint64_t precision = setup_.options.precision_ms;
    std::uint64_t arrived_ms = wall_ms;
    if (const auto found = expected_.find(header.height); found != expected_.end()) {
        const auto& [id, announced_ms] = found->second;
        // The progress timer also waits for the transfer of this block and of the data ahead of it (T1).
        const std::uint64_t lasts_ms =
            setup_.options.progress_max_ms +
            2 * limits::body_bytes_max / distances_.expected_bytes_per_ms(setup_.primary_of(header.view));
        arrived_ms = id == block->id && wall_ms - announced_ms <= lasts_ms ? announced_ms : wall_ms;
    }
    if (setup_.rules.has("H2")) {
        if (physical > wall_ms + precision) {
            const std::uint64_t early_max = 2 * precision + message_delay_ms;
            time = physical > wall_ms + precision + early_max ? Time::far : Time::early;
        } else if (physical + precision + message_delay_ms < arrived_ms) {
            time = Time::late;
        }
    }
    const bool is_first = held_.emplace(header.height, Held{block, time}).second;
    LOYAL_ASSERT(is_first, "a second proposal for a height must be examined for equivocation and not held");
}

bool Proposals::fits(const Header& header, const Place& place) const {
    if (place.decision != ((header.flags & flag_last) != 0 ? std::optional(header.body_root) : std::nullopt)) {
        return false;
    }
    // If there is no local digest, this replica has not executed that far and the proposal waits. If the digests
    // differ, either this replica or the primary has diverged.
    return header.parent == place.parent.id && header.executed == place.executed && checkpoints_.agrees(header) &&
           place.parent_header != nullptr && header.hlc > place.parent_header->hlc &&
           header.feature_version >= place.parent_header->feature_version &&
           (place.executed_digest ? *place.executed_digest == header.executed_digest : !setup_.rules.has("G5-wait"));
}

std::optional<Proposals::Candidate> Proposals::next(const Place& place, std::uint64_t wall_ms) const {
    const auto found = held_.find(place.height());
    if (found == held_.end()) {
        return std::nullopt;
    }
    const auto& [block, time] = found->second;
    const Header& header = block->header;
    const bool ends = (header.flags & flag_end) != 0;
    // No block may follow an END block (L1). Crash mode has no planned rotation, so it rejects END blocks.
    if (place.closed || (ends && setup_.crash_mode) || !fits(header, place)) {
        return std::nullopt;
    }
    // Any other empty block is valid only if the state needs a block (B5). If this replica cannot confirm that, it
    // needs a prepare certificate, which shows that f+1 correct replicas did.
    const bool upgrades = place.upgrades(header.feature_version);
    const Hlc parent = place.parent_header->hlc;
    const bool has_waited =
        place.wait_ms && stated_elapsed_ms(parent, header.hlc) >= std::min(*place.wait_ms, limits::lease_tick_ms);
    const bool idle =
        !ends && (header.flags & flag_empty) != 0 && !place.is_due(header.hlc) && !has_waited && !upgrades;
    // The primary cannot raise the feature version before the members are ready (N3).
    const bool premature = upgrades && header.feature_version > place.feature_version_max;
    // A primary cannot make blocks of an old feature version, at which it could then hold the cluster by claiming not
    // to support a newer one (N3).
    const bool outdated = header.feature_version < place.feature_version_min && setup_.rules.has("N3-oldest");
    // A timestamp that only counts on from the parent's does not advance time, so it is never too far ahead (H2).
    const bool counts_on = only_counts_on(parent, header.hlc, header.feature_version) && setup_.rules.has("H1-parent");
    const bool timely = time == Time::timely || (counts_on && time != Time::late) ||
                        (time == Time::early && header.hlc.wall_ms() <= wall_ms + setup_.options.precision_ms);
    // A block with an untimely timestamp is still accepted with a prepare certificate of this view, which shows that
    // f+1 correct replicas found it timely (H2).
    if (!timely && !setup_.rules.has("N10")) {
        return std::nullopt;
    }
    return Candidate{block, idle || !timely || premature || outdated};
}

// The gap may be as large as one BLOCKS response can close, because a fast primary advances several windows between two
// requests.
bool Proposals::lacks_any(const BlockRef& head) const {
    const Height reach = head.height.plus(4 * setup_.window + limits::fetch_blocks_max);
    const bool ahead = announced_ > head.height && announced_ <= reach;
    return ahead && announced_ > head.height.plus(chain_on(head).size()) && setup_.rules.has("N10-gap");
}

BlockPtr Proposals::held_at(Height height) const {
    const auto found = held_.find(height);
    return found == held_.end() ? nullptr : found->second.block;
}

BlockPtr Proposals::held(const crypto::Digest& id) const {
    const auto found = std::ranges::find_if(held_, [&](const auto& entry) { return entry.second.block->id == id; });
    return found == held_.end() ? nullptr : found->second.block;
}

std::vector<BlockPtr> Proposals::chain_on(const BlockRef& head) const {
    std::vector<BlockPtr> chain;
    crypto::Digest parent = head.id;
    for (auto next = held_.find(head.height.next()); next != held_.end() && next->second.block->header.parent == parent;
         next = held_.find(next->first.next())) {
        chain.push_back(next->second.block);
        parent = next->second.block->id;
    }
    return chain;
}

// ---- Pooling and relaying envelopes (C2)

bool Proposals::submit(const Envelope& envelope, std::uint64_t tick, bool at_primary,
                       std::optional<MemberIndex> relayed_by, const std::optional<Principal>& principal, Outbox& out) {
    const bool is_new =
        pool_.add(envelope, tick, at_primary, setup_.rules.has("C2-room") ? relayed_by : std::nullopt, principal);
    for (CrowdedOut& each : pool_.take_crowded_out()) {
        out.emit(std::move(each));
    }
    return is_new;
}

EnvelopePool::Due Proposals::to_relay(std::uint64_t tick, std::uint64_t patience, std::uint64_t again,
                                      std::uint64_t bytes_per_ms) {
    if (!setup_.rules.has("C2")) {
        pool_.pretend_relayed();
        return {};
    }
    EnvelopePool::RelayPolicy policy{patience, again, bytes_per_ms * setup_.options.tick_ms,
                                     setup_.rules.has("C2-room")};
    policy.operations_max = relayed_operations_max(setup_);
    // An admission result stays valid for less than any timeout, but long enough that the envelope can be relayed on
    // the next tick.
    if (setup_.rules.has("C2-readmit")) {
        const std::uint64_t lasts_ms = std::min(setup_.options.order_latency_ms, setup_.options.heartbeat_ms) / 2;
        policy.admission_lasts = std::max<std::uint64_t>(2, setup_.ticks_of(lasts_ms));
    }
    EnvelopePool::Due due = pool_.to_relay(tick, policy);
    if (!due.relay.empty()) {
        eager_until_tick_ = tick + setup_.ticks_of(eager_ms);
    }
    return due;
}

// Samples take at most half of the rate that a primary's blocks may take. A primary cannot escape by serving only the
// samples quickly, because all small requests are then relayed.
bool Proposals::take_sample(const Envelope& envelope, ReplicaIndex primary, std::uint64_t tick) {
    const std::size_t bytes = envelope.bytes.size();
    if (tick < next_sample_tick_ || bytes > sample_bytes_max || !setup_.rules.has("C2")) {
        return false;
    }
    const bool is_eager = tick < eager_until_tick_ && pool_.size() <= eager_pool_max;
    const std::uint64_t transfer_ms = 2 * bytes / distances_.expected_bytes_per_ms(primary);
    next_sample_tick_ =
        tick + std::max(is_eager ? 0 : setup_.options.heartbeat_ms / 2, transfer_ms) / setup_.options.tick_ms;
    return pool_.relay_newest(tick);
}

// ---- Block and view events

void Proposals::accepted(const Block& block) {
    pool_.mark_in_chain(block);
    held_.erase(block.header.height);
}

void Proposals::committed(const BlockRef& head) {
    if (last_proposed_.height < head.height) {
        last_proposed_ = head;
    }
}

void Proposals::executed(const Block& block, Instant now) {
    pipeline_.executed(block.header.height, now);
    pool_.executed(block, setup_.rules.has("T1-pending"));
}

void Proposals::entered(const BlockRef& base, std::uint64_t tick, bool leading) {
    held_.clear();
    announced_ = Height();
    expected_.clear();
    pipeline_.clear();
    last_proposed_ = base;
    end_proposed_ = false;
    pool_.clear_in_chain();
    pool_.restart_timers(tick, leading);
}

bool Proposals::within_bounds() const {
    return held_.size() <= 2 * setup_.window + 1 && expected_.size() <= 2 * setup_.window && pool_.within_bounds();
}

}  // namespace loyal::consensus
