// The normal case of the protocol, from a client's envelope to an executed block
// (docs/internals/protocol/normal-case.md). voter.h has an outline.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/dispatcher.h"

namespace loyal::consensus {

void Core::Dispatcher::on_submitted(const Envelope& envelope, std::optional<ReplicaIndex> relayed_by,
                                    const std::optional<Principal>& principal) {
    const bool at_primary = setup_.leads(voter_.entered()) && voter_.in_view();
    const std::optional<MemberIndex> member = relayed_by ? setup_.members.find(*relayed_by) : std::nullopt;
    if (relayed_by && (!at_primary || !member)) {
        return;  // Only the primary accepts relayed envelopes, and only from voting members.
    }
    if (proposals_.submit(envelope, tick_, at_primary, member, principal, out_) && times_primary() &&
        proposals_.take_sample(envelope, voter_.primary(), tick_)) {
        relay(envelope);
    }
}

// ---- Proposing (N1, N2)

bool Core::Dispatcher::may_propose() const {
    return !chain_.halted() && !voter_.must_stay_silent() && !checkpoints_.state_lost() &&
           setup_.leads(voter_.entered()) && voter_.in_view() && voter_.base_ready() && voter_.led(voter_.entered()) &&
           proposals_.may_go_on();
}

Proposals::Place Core::Dispatcher::next_place() const {
    Proposals::Place place;
    place.view = voter_.entered();
    place.parent = voter_.head();
    place.parent_header = chain_.tree().header(place.parent);
    place.executed = place.height().minus(setup_.window);
    place.executed_digest = chain_.executed_digest(place.executed);
    place.due = chain_.due_after(place.parent.height);
    place.wait_ms = chain_.wait_after(place.parent.height);
    if (place.wait_ms && place.due && place.parent_header != nullptr &&
        gap_ms_between(place.parent_header->hlc, *place.due) >= std::max<std::uint64_t>(1, *place.wait_ms)) {
        place.due.reset();
    }
    place.closed = voter_.view_ends();
    if (const Header* parent = place.parent_header;
        parent != nullptr && parent->feature_version < setup_.options.feature_version) {
        place.may_upgrade = !feature_versions_.is_birth(*parent);
        place.feature_version = feature_versions_.to_propose(*parent, tick_);
        place.feature_version_max = feature_versions_.to_accept(*parent, tick_);
        place.feature_version_min = setup_.options.oldest_feature_version();
    }
    if (const auto& end = chain_.end(); end && (place.height() <= end->last || setup_.rules.has("G5"))) {
        // While the epoch is ending, a block is always due: the primary proposes without waiting for clients, and the
        // progress timer runs until the last block is certified.
        place.due = Hlc();
        place.closed = place.closed || place.height() > end->last;
        place.decision = place.height() == end->last ? std::optional(end->decision) : std::nullopt;
    }
    return place;
}

bool Core::Dispatcher::is_lease_time_stale() const {
    const auto wait_ms = chain_.wait_after(voter_.head().height);
    return wait_ms && lease_timer_.is_stale(*wait_ms);
}

// A replica that cannot vote, for example because it has left the view alone (V1), still commits blocks while its
// prepare head stays behind. It times the committed chain then, because the primary may need its reports (H7).
void Core::Dispatcher::follow_head() {
    const BlockRef& committed = chain_.committed();
    const bool is_left_behind =
        chain_.tree().contains(voter_.head(), committed) == Relation::no && setup_.rules.has("H7-committed");
    lease_timer_.follow(is_left_behind ? committed : voter_.head(), committed);
}

// Returns true if this replica agrees with the elapsed time that a proposal counts for leases. In crash mode the
// primary is trusted not to state more time than has passed on its own clock, which is all that the lease margin needs.
bool Core::Dispatcher::confirms_time(const Header& header, const Proposals::Place& place) const {
    return setup_.crash_mode || header.feature_version < feature_version_elapsed_time ||
           lease_timer_.confirms(stated_elapsed_ms(place.parent_header->hlc, header.hlc), place.wait_ms.has_value());
}

// Proposes blocks for as long as there is work. A block may be empty in these cases:
// - It is the END block that ends the primary's turn (L1).
// - The state needs a block, for example to expire a lease (B5).
// - It raises the cluster feature version (N2).
// - An amnesiac needs a lock to recover and the epoch has no block yet, so the primary ends its view with one (A5).
void Core::Dispatcher::propose() {
    // A proposal cannot leave before the NEW-VIEW is durable. On a slow disk its timestamp would be too old by then
    // (H2).
    if (journal_.durable_id() < proposals_.leading_persist() && pacemaker_.slow_disk_ms() > 0) {
        return;
    }
    while (may_propose()) {
        Proposals::Place place = next_place();
        follow_head();
        place.elapsed_ms = lease_timer_.to_state(place.wait_ms);
        const bool needs_lock =
            !setup_.crash_mode && place.parent == setup_.genesis && amnesia_.somebody_recovers(tick_);
        const bool ends = !place.decision && (needs_lock || pacemaker_.tenure_over(voter_.blocks_of_view()));
        // The release that created a cluster would reject an empty first block of its own version.
        const bool upgrades =
            place.upgrades(place.feature_version) &&
            (place.parent.height.value != 0 || place.feature_version > setup_.options.upgrade.directory_version);
        const bool wanted = proposals_.pool().has_unproposed() || ends || upgrades ||
                            proposals_.is_due(place, wall_ms_) ||
                            (place.wait_ms && lease_timer_.is_due(*place.wait_ms));
        if (!wanted || (place.closed && chain_.end()) || place.executed > chain_.executed() ||
            place.feature_version < place.feature_version_min) {
            return;
        }
        const Height settled = setup_.crash_mode ? std::max(chain_.committed().height, voter_.base().height)
                                                 : std::max(voter_.locked_in_view(), voter_.prepared());
        const BlockPtr block = proposals_.propose(place, settled, ends, instant());
        if (block == nullptr) {
            return;
        }
        LOYAL_ASSERT(block->header.height.value <= chain_.executed().value + setup_.window,
                     "I9: the primary must not propose beyond the window");
        // A proposal replaces a heartbeat, unless heartbeats are needed to advertise a newer feature version.
        if (block->header.feature_version >= setup_.options.feature_version) {
            pacemaker_.proposal_sent(chain_.committed().height, tick_);
        }
        accept(block);
        if (proposals_.needs_announcement()) {
            Heartbeat announcement = make_heartbeat();
            announcement.proposed = block->id;
            journal_.send_behind({std::nullopt, announcement, proposals_.leading_persist()});
        }
        // The proposal is queued after any NEW-VIEW of the same batch, because backup replicas ignore it until they
        // have entered the view.
        journal_.send_behind({std::nullopt, Propose{block, committed_to_report()}, proposals_.leading_persist()});
    }
}

// ---- Accepting proposals (N3, N4)

// Handles a PROPOSE. The verifier has already checked its signature, body and envelopes.
void Core::Dispatcher::on_propose(ReplicaIndex from, const Propose& message) {
    const View view = message.block->header.view;
    examine_block(message.block);
    view_changes_.proposed_early(view, message.block->ref(), wall_ms_);
    if ((view != voter_.entered() || !voter_.in_view()) && setup_.rules.has("V1")) {
        // Only a NEW-VIEW can make this replica enter another view, but its view may build on a late proposal (N10).
        if (view <= voter_.entered()) {
            catch_up_.on_late_proposal(from, message.block, position());
        }
        return;
    }
    note_primary_alive(view);
    catch_up_.observe(from, message);
    proposals_.announced(message.block->header.height);
    hold_proposal(message.block);
    trust_committed(from, view, message.committed);
}

// Holds a proposal until it can be accepted. Only one block is ever accepted per view and height; a second one proves
// that the primary equivocated.
void Core::Dispatcher::hold_proposal(const BlockPtr& block) {
    const Header& header = block->header;
    if (const BlockPtr held = proposals_.held_at(header.height)) {
        if (held->id != block->id) {
            on_equivocation(held, block);
        }
        return;
    }
    if (header.height <= voter_.head().height && voter_.head_in_view()) {
        const auto own = chain_.tree().ancestor(voter_.head(), header.height);
        const BlockTree::Node* node = own ? chain_.tree().find(*own) : nullptr;
        if (node != nullptr && node->block != nullptr && node->header.view == header.view && *own != block->id) {
            on_equivocation(node->block, block);
        }
        return;
    }
    proposals_.hold(block, hold_floor(), wall_ms_, pacemaker_.message_delay_ms());
}

// Returns the height of the block after which this replica will accept its next proposal.
Height Core::Dispatcher::hold_floor() const {
    return voter_.base_ready() ? voter_.head().height : voter_.base().height;
}

void Core::Dispatcher::accept_held() {
    while (voter_.in_view() && voter_.base_ready() && !chain_.halted() && proposals_.holds_next_to(voter_.head())) {
        const Proposals::Place place = next_place();
        follow_head();
        const auto next = proposals_.next(place, wall_ms_);
        if (!next || ((next->needs_certificate || !confirms_time(next->block->header, place)) &&
                      next->block->header.height > voter_.certified_height(proposals_.chain_on(voter_.head())))) {
            break;
        }
        LOYAL_ASSERT(place.parent_header != nullptr && place.parent_header->hlc < next->block->header.hlc,
                     "I11: an accepted proposal must be later than its parent");
        if (const Header& header = next->block->header; header.feature_version >= feature_version_elapsed_time) {
            // Until the parent is executed, the state may turn out to wait for some time.
            const Height parent = place.parent.height;
            const bool is_timed = place.wait_ms || chain_.due_after(parent) || parent > chain_.executed();
            lease_timer_.accepted(stated_elapsed_ms(place.parent_header->hlc, header.hlc), is_timed);
        }
        accept(next->block);
        if (times_primary()) {
            turnaround_.accepted(*next->block, proposals_.pool(), ranking_.on_trial(voter_.primary()),
                                 {pacemaker_.slow_disk_ms(), pacemaker_.slow_votes_ms()}, instant());
        }
    }
    proposals_.drop_held(voter_.head_in_view() ? voter_.head().height : Height(0));
}

void Core::Dispatcher::accept(const BlockPtr& block) {
    LOYAL_ASSERT(!chain_.halted(), "a halted replica must not accept a block");
    chain_.add_proposal(block, tick_);
    write_block(block->id);
    voter_.accept(block);
    proposals_.accepted(*block);
}

void Core::Dispatcher::write_block(const crypto::Digest& id) {
    if (BlockPtr block = chain_.take_unwritten(id)) {
        journal_.write(BlockRecord{std::move(block)});
    }
}

// ---- Voting (N5, N8)

void Core::Dispatcher::vote() {
    const auto vote = voter_.next_vote(tick_);
    if (!vote) {
        return;
    }
    if (!setup_.crash_mode) {
        out_.send(std::nullopt, *vote, setup_.rules.has("D1") ? journal_.durable_id() : PersistId());
    } else if (!setup_.leads(voter_.entered())) {
        out_.send(voter_.primary(), *vote, journal_.durable_id());
    }
}

// The connection authenticates the voter, which is enough for local decisions. The signature check is deferred until
// the vote goes into a certificate (N9).
void Core::Dispatcher::on_vote(MemberIndex from, const Vote& vote) {
    const bool proven = !setup_.rules.has("N9-late") || setup_.crash_mode;
    if (!proven && voter_.is_exposed(from)) {
        voter_.take(from, vote, false);
        return;
    }
    take_vote(from, vote, proven);
}

// Verifies the waiting votes of exposed voters, which are those that have sent an invalid signature. The checks per
// tick are limited, because no peer is charged for work at the end of a batch, and each such vote could start a batch.
void Core::Dispatcher::check_exposed() {
    constexpr std::size_t checks_per_tick_max = 4;
    if (exposed_checks_ == checks_per_tick_max) {
        return;
    }
    std::vector<ReplicaIndex> refused;
    const auto valid = voter_.check_exposed(refused);
    exposed_checks_ += valid.empty() && refused.empty() ? 0 : 1;
    for (const auto& [voter, vote] : valid) {
        take_vote(voter, vote, true);
    }
    for (const ReplicaIndex voter : refused) {
        out_.reject(voter, "bad signature on a vote");
    }
}

void Core::Dispatcher::take_vote(MemberIndex from, const Vote& vote, bool proven) {
    const std::uint64_t unfounded = accountability_.unfounded();
    examine(vote);
    if (accountability_.unfounded() != unfounded && !proven) {
        voter_.expose(from);  // The voter contradicted itself, but with an invalid signature, so there is no evidence.
    }
    voter_.take(from, vote, proven);
    if (vote.view != voter_.entered() || !voter_.in_view()) {
        return;
    }
    proposals_.voted(from, vote.prep.height, instant());
    if (setup_.crash_mode) {
        return;
    }
    catch_up_.observe(from, vote);
    // If the vote names a different block than the local one at that height, fetch that block from the voter. It may
    // prove that the primary equivocated.
    const BlockPtr held = proposals_.held_at(vote.prep.height);
    const auto own = voter_.head_in_view() ? chain_.tree().ancestor(voter_.head(), vote.prep.height) : std::nullopt;
    const bool conflicts = (held != nullptr && held->id != vote.prep.id) ||
                           (own && *own != vote.prep.id && vote.prep.height > voter_.base().height);
    if (conflicts) {
        if (auto fetch = catch_up_.request_sibling(from, voter_.entered(), vote.prep)) {
            out_.send(from, std::move(*fetch));
        }
    }
}

void Core::Dispatcher::learn_prepared() {
    if (!chain_.halted()) {
        (void)voter_.learn_prepared(proposals_.chain_on(voter_.head()));
    }
}

// Returns true if the lock should be advanced now. While fast commits succeed, a lock has only two uses: a later fast
// commit needs a lock at most one window below it, and commit certificates need commit votes. Both can wait for a log
// write that happens anyway, or for an idle moment. Between distant replicas a lock costs little, and two rounds among
// the nearest quorum can be faster than one round with all replicas.
bool Core::Dispatcher::lock_is_due() const {
    const Lock& lock = voter_.decided().lock;
    if (!setup_.rules.has("N5-wait") || !setup_.rules.has("N6-fast") || !voter_.on_fast_chain() ||
        !lock.view.is(voter_.entered()) || voter_.view_ends() || chain_.end() || !unanimity_.expected() ||
        distances_.is_wide_area()) {
        return true;
    }
    if (voter_.prepared() <= lock.block.height) {
        return false;
    }
    const std::uint64_t behind = voter_.prepared().value - lock.block.height.value;
    const bool idle = voter_.prepared() <= chain_.committed().height && pacemaker_.is_idle(tick_);
    return idle || voter_.others_locked_more() || behind >= setup_.window ||
           (behind >= 3 * setup_.window / 4 && journal_.has_to_write());
}

void Core::Dispatcher::learn_lock() {
    if (chain_.halted() || !voter_.may_lock_more()) {
        return;
    }
    // Peers that have locked further may lack the votes for a fast commit. Ignore this when the cluster is idle,
    // because then all replicas write their locks, some a tick earlier than others.
    const bool overtaken = voter_.others_locked_more() && voter_.prepared() <= chain_.committed().height &&
                           tick_ - pacemaker_.last_commit() < setup_.ticks_of(setup_.options.heartbeat_ms / 2);
    if (!lock_is_due() || !voter_.learn_lock(proposals_.chain_on(voter_.head()))) {
        return;
    }
    if (overtaken) {
        unanimity_.overtaken();
    }
    LOYAL_ASSERT(voter_.lock_certificate().has_value(), "I4: a new lock must have a certificate");
    journal_.write(LockRecord{*voter_.lock_certificate()});
}

// ---- Committing (N6; rule 8c in crash mode)

void Core::Dispatcher::learn_unanimous_commit() {
    if (chain_.halted()) {
        return;
    }
    if (const auto block = voter_.learn_unanimous_commit()) {
        commit(*block, std::nullopt);
        unanimity_.committed();
    }
    const Height committed = chain_.committed().height;
    const Height prepared = std::max(voter_.prepared(), committed);
    unanimity_.look(voter_.head().height.minus(prepared.value).value, prepared.minus(committed.value).value,
                    pacemaker_.slow_disk_ms() / 2, tick_);
}

void Core::Dispatcher::learn_commit() {
    if (chain_.halted() || (setup_.crash_mode && !setup_.leads(voter_.entered()))) {
        return;
    }
    // Only a simulated run disables the second voting round. A prepare certificate then commits its block.
    if (!setup_.rules.has("N6-second") && voter_.decided().lock.block.height > chain_.committed().height) {
        commit(BlockRef(voter_.decided().lock.block), std::nullopt);
    }
    for (const View view : voter_.views_to_commit_in()) {
        auto found = voter_.learn_commit(view, proposals_.chain_on(voter_.head()));
        if (found && found->block.height > chain_.committed().height) {
            if (!voter_.everybody_prepared(found->block)) {
                unanimity_.missed();
            }
            commit(found->block, std::move(found->certificate));
        } else if (found && found->certificate) {
            certify(found->block, *found->certificate);
        }
    }
}

// Stores the commit certificate of a block that was already committed without one, for example by a fast commit.
void Core::Dispatcher::certify(const BlockRef& block, const Certificate& certificate) {
    LOYAL_ASSERT(block.height <= chain_.committed().height, "a block must be committed before it is certified");
    if (chain_.relation(block) != Relation::yes) {
        return;
    }
    chain_.certify(block);
    write_commit({block, certificate});
    checkpoints_.certified(block.height, now());
}

// Commit records are normally written lazily. The record for the epoch's last block is written immediately, because the
// epoch-change certificate is built from the log and the next epoch waits for it.
void Core::Dispatcher::write_commit(CommitRecord record) {
    if (chain_.is_last(record.block)) {
        journal_.write(std::move(record));
    } else {
        journal_.write_lazily(std::move(record));
    }
}

// In crash mode, a backup replica commits up to the height that the primary reports. It trusts that height only from
// the primary of its current view, and only up to its own prepare head (rule 8c).
void Core::Dispatcher::trust_committed(ReplicaIndex from, View view, Height height) {
    if (!setup_.crash_mode || from != voter_.primary() || chain_.halted()) {
        return;
    }
    const bool applies = view == voter_.entered() && voter_.in_view() && voter_.base_ready();
    if (!applies && setup_.rules.has("8c")) {
        return;
    }
    // First accept the proposals that arrived before this message, so that the reported height can cover them.
    accept_held();
    const Height known = std::min(height, voter_.head().height);
    if (known <= chain_.committed().height) {
        return;
    }
    if (const auto id = chain_.tree().ancestor(voter_.head(), known)) {
        commit({known, *id}, std::nullopt);
    }
}

// Returns the committed height to advertise. In crash mode, backup replicas apply this height to the primary's chain of
// the current view (rule 8c). An old primary may have caught up with a later view's chain before learning of that view.
// It must then report only the common prefix, or its own uncommitted blocks would appear committed. Until it has
// accepted the view's base, its prepare head is on the chain of an earlier view, and it reports nothing.
Height Core::Dispatcher::committed_to_report() const {
    const bool of_own_chain = setup_.crash_mode && setup_.leads(voter_.entered()) && setup_.rules.has("8c-own");
    if (!of_own_chain) {
        return chain_.committed().height;
    }
    // A crash before the view is durable lets this replica start the same view on another base.
    const bool has_chain = voter_.base_ready() && journal_.durable().entered == voter_.entered();
    return has_chain ? chain_.shared_with(voter_.head()) : Height();
}

void Core::Dispatcher::commit(const BlockRef& block, std::optional<Certificate> certificate) {
    const auto [headers, contradicts] = chain_.extend(block);
    if (contradicts) {
        halt("a certified block conflicts with this replica's committed chain");
    }
    if (headers.empty()) {
        return;  // A block on the way is missing; catch-up will fetch it.
    }
    bool view_ended = false;
    for (const Header& header : headers) {
        const BlockTree::Node* const committed = chain_.committed_node(header.height);
        LOYAL_ASSERT(committed != nullptr && committed->block != nullptr,
                     "a block must not be committed without its body");
        const BlockTree::Node& node = *committed;
        const bool of_view = header.view == voter_.entered();
        write_block(node.block->id);  // Needed if this replica never voted for the block.
        fetch_budget_.committed(header, checkpoints_.stable());
        pacemaker_.ordered(*node.block, voter_.entered(), proposals_.pool().given_ticks(*node.block), tick_);
        if (of_view) {
            pacemaker_.voted(node.appended_tick, tick_);
        }
        view_ended = view_ended || ((header.flags & flag_end) != 0 && (of_view || !setup_.rules.has("V1-end")));
    }
    const bool provable = setup_.crash_mode || certificate;
    for (const Header& header : headers) {
        if (checkpoints_.committed(header, now())) {
            forget_old_blocks();  // Safe here, because the code below tolerates dropped blocks.
        }
    }
    write_commit({block, std::move(certificate)});
    if (provable) {
        chain_.certify(block);
    }
    pacemaker_.progressed(tick_);
    turnaround_.committed(block.height, instant());
    ranking_.committed();
    lease_timer_.committed();
    view_changes_.cancel_pre_vote();
    execute_committed();
    for (const Header& header : headers) {
        check_executed_digest(header.height);
    }
    if (provable) {
        checkpoints_.certified(block.height, now());
    }
    if (checkpoints_.state_lost()) {
        forget_old_blocks();
    }
    // An END block ends only the view in which it was proposed, not a later view that certifies it again (V1, pitfall
    // 28).
    if (view_ended && voter_.in_view()) {
        start_view_change(voter_.entered().next(), ViewChangeReason::tenure_ended);
    }
}

// ---- Executing (N7, S1)

void Core::Dispatcher::execute_committed() {
    while (!checkpoints_.state_lost()) {
        BlockPtr block = chain_.next_to_execute();
        if (block == nullptr) {
            return;
        }
        out_.emit(Execute{std::move(block)});
    }
}

void Core::Dispatcher::on_executed(const Executed& result) {
    chain_.executed(result);
    pacemaker_.executed(tick_);
    const BlockTree::Node* node = chain_.committed_node(result.height);
    if (node != nullptr && node->block != nullptr) {
        proposals_.executed(*node->block, instant());
        proposals_.expire(node->header.hlc);
    }
    check_executed_digest(result.height.plus(setup_.window));
    checkpoints_.executed(result);
    forget_old_blocks();
}

// A committed header contains the execution digest of the block one window below it (S1). If the local digest differs,
// this replica has diverged from the quorum.
void Core::Dispatcher::check_executed_digest(Height height) {
    if (const auto diverged = chain_.diverged_by(height)) {
        lose_state({"diverged: the state after height " + std::to_string(diverged->value) +
                        " differs from the one that a quorum certified",
                    StateLoss::diverged});
    }
}

void Core::Dispatcher::lose_state(const StateLost& loss) {
    if (checkpoints_.lose(loss, tick_)) {
        forget_old_blocks();
    }
}

// While the state is lost, no block is executed. Blocks committed in the meantime stay only in the log, and the driver
// replays them once the state is installed.
void Core::Dispatcher::forget_old_blocks() {
    if (checkpoints_.state_lost()) {
        for (const BlockPtr& block : chain_.not_executed()) {
            proposals_.executed(*block, instant());
        }
    }
    // Keep the committed ID at the height of the prepare head, because Voter::follow_commit compares the two.
    chain_.forget_old(!checkpoints_.state_lost(), voter_.head().height);
}

}  // namespace loyal::consensus
