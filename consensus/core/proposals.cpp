#include "consensus/core/proposals.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

// The counter carries into the milliseconds.
Hlc after(Hlc parent) {
    return Hlc(parent.packed + 1);
}

// What make_block would find in it: `body` is made of these envelopes, which were checked when they arrived, so nothing
// is parsed and hashed again.
BlockPtr own_block(const ClusterContext& context, const Header& header, const crypto::Signature& signature,
                   const SharedBytes& body, std::vector<Envelope> envelopes) {
    std::size_t at = 0;
    for (Envelope& envelope : envelopes) {
        const ByteView before = envelope.bytes;
        at += sizeof(std::uint32_t);  // its length, see make_body
        envelope.bytes = ByteView(*body).subspan(at, before.size());
        envelope.operations = envelope.bytes.subspan(
            static_cast<std::size_t>(envelope.operations.data() - before.data()), envelope.operations.size());
        envelope.owner = body;
        at += before.size();
    }
    LOYAL_ASSERT(at == body->size(), "a body holds its envelopes and nothing else");
    return std::make_shared<const Block>(
        Block{header, signature, body, header_id(context, header), std::move(envelopes)});
}

}  // namespace

// ---- Leading: N1, N2, H1

bool Proposals::may_go_on() const {
    return !end_proposed_ && (leading_persist_.value != 0 || !setup_.rules.has("D3"));  // D3: not after a restart
}

// H1: the own clock's time, or the parent's counted on while the clock has not passed it.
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

// B1 and B2: at once while nothing of this view waits to be prepared, otherwise when that is.
BlockPtr Proposals::propose(const Place& place, Height settled, bool ends, std::uint64_t wall_ms) {
    const auto checkpoint = checkpoints_.to_carry(place.height());
    const Header parent = place.parent_header != nullptr ? *place.parent_header : Header();
    const auto hlc = next_hlc(parent.hlc, wall_ms);
    if (last_proposed_.height > settled || !place.executed_digest || !checkpoint || !hlc) {
        return nullptr;
    }
    std::vector<Envelope> envelopes = place.decision ? std::vector<Envelope>() : pool_.next_batch();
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
    header.execution_rules = std::max(parent.execution_rules, place.execution_rules);
    crypto::Signature signature;
    if (!setup_.crash_mode) {
        signature = setup_.signer.sign(
            signed_bytes(setup_.context, SignDomain::propose, header_id(setup_.context, header).view()));
    }
    BlockPtr block = own_block(setup_.context, header, signature, body, std::move(envelopes));
    last_proposed_ = block->ref();
    end_proposed_ = ends;
    return block;
}

// ---- Blocks of the leader: N3, H2

void Proposals::hold(const BlockPtr& block, Height floor, std::uint64_t wall_ms, std::uint64_t message_delay_ms) {
    const Header& header = block->header;
    if (header.height <= floor || header.height > floor.plus(2 * setup_.window)) {
        return;
    }
    Time time = Time::timely;
    const std::uint64_t physical = header.hlc.wall_ms();
    const std::uint64_t precision = setup_.options.precision_ms;
    if (setup_.rules.has("H2")) {
        if (physical > wall_ms + precision) {
            const std::uint64_t early_max = 2 * precision + message_delay_ms;
            time = physical > wall_ms + precision + early_max ? Time::far : Time::early;
        } else if (physical + precision + message_delay_ms < wall_ms) {
            time = Time::late;
        }
    }
    held_.emplace(header.height, Held{block, time});
}

bool Proposals::fits(const Header& header, const Place& place) const {
    if (place.decision != ((header.flags & flag_last) != 0 ? std::optional(header.body_root) : std::nullopt)) {
        return false;
    }
    // Without an own digest this replica has not executed so far yet; with another one somebody computed wrongly.
    return header.parent == place.parent.id && header.executed == place.executed && checkpoints_.agrees(header) &&
           place.parent_header != nullptr && header.hlc > place.parent_header->hlc &&
           header.execution_rules >= place.parent_header->execution_rules &&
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
    // L1: a view ends with its END block; without tenures there is none.
    if (place.closed || (ends && setup_.crash_mode) || !fits(header, place)) {
        return std::nullopt;
    }
    // B5: another one is empty only when something is due in the state that it changes, as f+1 correct replicas found
    // whose votes are in a prepare certificate.
    const bool upgrades = place.upgrades(header.execution_rules);
    const bool idle = !ends && (header.flags & flag_empty) != 0 && !place.is_due(header.hlc) && !upgrades;
    // N3: no leader brings new rules about by itself.
    const bool premature = upgrades && header.execution_rules > place.execution_rules_max;
    // N3: nor does the first primary choose old ones, which it could then keep in force by claiming to need them.
    const bool outdated = header.execution_rules < place.execution_rules_min;
    // H2: what only counts the parent's time on pushes nobody's time ahead, however far that is.
    const bool counts_on = header.hlc == after(place.parent_header->hlc) && setup_.rules.has("H1-parent");
    const bool timely = time == Time::timely || (counts_on && time != Time::late) ||
                        (time == Time::early && header.hlc.wall_ms() <= wall_ms + setup_.options.precision_ms);
    // H2's waiver: a prepare certificate of this view has f+1 correct timeliness checks behind it.
    if (!timely && !setup_.rules.has("N10")) {
        return std::nullopt;
    }
    return Candidate{block, idle || !timely || premature || outdated};
}

// As far as one answer reaches: a quick leader is several windows further before the question is asked again.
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
    const auto found =
        std::find_if(held_.begin(), held_.end(), [&](const auto& entry) { return entry.second.block->id == id; });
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

// ---- Envelopes: C2

EnvelopePool::Due Proposals::to_relay(std::uint64_t tick, std::uint64_t patience, std::uint64_t again) {
    if (!setup_.rules.has("C2")) {
        pool_.pretend_relayed();
        return {};
    }
    EnvelopePool::RelayPolicy policy{patience, again, limits::bytes_per_ms_min * setup_.options.tick_ms,
                                     setup_.rules.has("C2-room")};
    // The relays of all backups together should fit one block, or they would time a queue that a client has built.
    policy.operations_max = std::max(limits::envelope_ops_max, limits::block_ops_target / (setup_.quorum.n - 1));
    // Shorter than every timeout, and long enough that the tick after a verdict can relay the envelope.
    if (setup_.rules.has("C2-readmit")) {
        const std::uint64_t lasts_ms = std::min(setup_.options.order_latency_ms, setup_.options.heartbeat_ms) / 2;
        policy.admission_lasts = std::max<std::uint64_t>(2, setup_.ticks_of(lasts_ms));
    }
    return pool_.to_relay(tick, policy);
}

// ---- What becomes of blocks and views

void Proposals::accepted(const Block& block) {
    pool_.mark_in_chain(block, true);
    held_.erase(block.header.height);
}

void Proposals::committed(const BlockRef& head) {
    if (last_proposed_.height < head.height) {
        last_proposed_ = head;
    }
}

void Proposals::executed(const Block& block) {
    pool_.executed(block, setup_.rules.has("T1-pending"));
}

void Proposals::entered(const BlockRef& base, std::uint64_t tick, bool leading) {
    held_.clear();
    announced_ = Height();
    last_proposed_ = base;
    end_proposed_ = false;
    pool_.clear_in_chain();
    pool_.restart_timers(tick, leading);
}

bool Proposals::within_bounds() const {
    return held_.size() <= 2 * setup_.window + 1 && pool_.within_bounds();
}

}  // namespace loyal::consensus
