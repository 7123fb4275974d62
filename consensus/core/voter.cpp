#include "consensus/core/voter.h"

#include <algorithm>
#include <functional>
#include <span>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "consensus/safety_check.h"

namespace loyal::consensus {
namespace {

auto rank_of(const Vote& vote) {
    return std::tuple(vote.view, vote.prep.height, vote.com.height);
}

void check_voting_state(const VotingState& state, const char* which) {
    LOYAL_ASSERT(state.promised >= state.entered, which);
    LOYAL_ASSERT(!LockView(state.entered).is_genesis(), which);
    LOYAL_ASSERT(state.lock.view <= LockView(state.entered), which);
    LOYAL_ASSERT(state.prep.view <= state.entered, which);
    LOYAL_ASSERT(state.leading <= static_cast<std::int64_t>(state.promised.value), which);
}

}  // namespace

Voter::Voter(const Setup& setup, const Journal& journal, const Chain& chain, VotingStart start)
    : setup_(setup),
      journal_(journal),
      chain_(chain),
      vs_(start.decided),
      base_(start.base),
      base_ready_(start.base_ready),
      lock_certificate_(std::move(start.lock_certificate)),
      votes_(setup.members),
      exposed_(setup.members),
      head_damaged_(chain.tree().first_missing(vs_.prep.block, chain.committed()).has_value()) {}

// ---- Current state

std::uint64_t Voter::blocks_of_view() const {
    const bool above_base = head_in_view() && head().height > base().height;
    return above_base ? head().height.value - base().height.value : 0;
}

bool Voter::view_ends() const {
    const BlockTree::Node* node = head_in_view() ? chain_.tree().find(head().id) : nullptr;
    return node != nullptr && node->header.view == vs_.entered && (node->header.flags & flag_end) != 0;
}

Height Voter::locked_in_view() const {
    return vs_.lock.view.is(vs_.entered) ? std::max(vs_.lock.block.height, base().height) : base().height;
}

bool Voter::on_fast_chain() const {
    const Header* header = chain_.tree().header(head());
    return !setup_.crash_mode && header != nullptr && header->feature_version >= feature_version_fast_commits;
}

bool Voter::voted_to_commit() const {
    return last_vote_ && last_vote_->view == vs_.entered && last_vote_->has_commit();
}

// Every write that has completed is covered by the lock, or the view's base, of a correct replica in any quorum. A
// quorum of read responses that each waited for that block therefore reflects every completed write (R2, pitfall 9).
ReadTarget Voter::read_target() const {
    if (!setup_.rules.has("R2")) {
        const Height executed = chain_.executed();
        return {{executed, chain_.committed_at(executed).value_or(chain_.committed().id)}, vs_.entered};
    }
    // A fast-committed block may not be locked anywhere, so wait for this replica's last prepare vote instead. That
    // vote covers every fast commit, even one that this replica has not observed yet. If the log has lost the
    // voted block (A6), its feature version is unknown, so it may have been fast-committed too.
    const Prepared& durable_prep = journal_.durable().prep;
    const bool is_lost = head().height >= chain_.committed().height && chain_.tree().header(head()) == nullptr;
    if ((on_fast_chain() || (is_lost && !setup_.crash_mode)) && setup_.rules.has("R2-vote")) {
        return {durable_prep.view == vs_.entered ? durable_prep.block : base_.block, vs_.entered};
    }
    return {vs_.lock.view.is(vs_.entered) ? vs_.lock.block : base_.block, vs_.entered};
}

// ---- Views

void Voter::enter(const NewView& message) {
    LOYAL_ASSERT(message.view > vs_.entered && message.view >= vs_.promised,
                 "V5: a view may be entered only once, and not against a promise");
    vs_.promised = vs_.entered = message.view;
    base_ = message.base;
    base_ready_ = false;
    prepared_ = Height();
    if (setup_.crash_mode && setup_.rules.has("8a")) {
        // In crash mode, accepting the base also locks it (rule 8a, pitfall 17).
        vs_.lock = {LockView(message.view), base_.block};
    }
}

// A Byzantine primary may have sent two NEW-VIEW messages, and the other replicas may have continued from the other
// base. If the base is not known to be on the committed chain, this replica does not vote until a committed block of
// the view shows the right chain (see follow_commit). This keeps all its votes of one view on a single chain.
bool Voter::accept_base() {
    if (violates("base-accepted-once", base_ready_) || violates("base-in-view", !in_view()) ||
        violates("base-bodies", chain_.tree().first_missing(base(), chain_.committed()).has_value()) ||
        violates("base-on-committed-chain", chain_.relation(base()) != Relation::yes)) {
        return false;
    }
    base_ready_ = true;
    if (setup_.rules.has("V5-revote")) {
        vs_.prep = {vs_.entered, base()};
    }
    return true;
}

// ---- Accepting

void Voter::accept(const BlockPtr& block) {
    LOYAL_ASSERT(in_view() && base_ready_, "N3: a block may be accepted only in a view whose base is accepted");
    LOYAL_ASSERT(block->header.parent == head().id && block->header.height == head().height.next(),
                 "I3: an accepted block must extend the prepare head");
    LOYAL_ASSERT(block->header.view == vs_.entered || !setup_.rules.is_sound(),
                 "N3: an accepted block must be of the current view");
    vs_.prep = {vs_.entered, block->ref()};
    if (setup_.crash_mode && setup_.rules.has("8a-accept")) {
        vs_.lock = {LockView(vs_.entered), block->ref()};  // In crash mode, accepting a block also locks it (rule 8a).
    }
}

bool Voter::follow_commit() {
    const BlockRef& committed = chain_.committed();
    if (violates("follow-in-view", !in_view()) || violates("follow-above-genesis", committed.height.value == 0) ||
        violates("follow-above-base", committed.height < base().height)) {
        return false;
    }
    const BlockTree::Node* node = chain_.tree().find(committed.id);
    const bool of_view = committed == base() || (node != nullptr && node->header.view == vs_.entered);
    if (violates("follow-own-view", !of_view) ||
        violates("follow-forwards", head_in_view() && head().height >= committed.height)) {
        return false;
    }
    // The block that started this epoch is known to be committed.
    const bool is_handed_over = setup_.epoch_certificate != nullptr && head() == setup_.genesis;
    // A replica that voted for the losing side of an equivocation stops voting in this view, but keeps executing. So
    // does a replica that cannot tell which side it voted for, because a state transfer skipped those blocks: votes for
    // two chains would be evidence against it (E2). In crash mode a view has only one chain.
    if (head_in_view() && base_ready_ && !is_handed_over) {
        const auto on_chain = chain_.committed_at(head().height);
        const bool is_unverifiable = setup_.crash_mode && !on_chain;
        if (violates("follow-own-chain", !is_unverifiable && on_chain != head().id)) {
            return false;
        }
    }
    vs_.prep = {vs_.entered, committed};
    base_ready_ = true;
    if (setup_.crash_mode) {
        vs_.lock = {LockView(vs_.entered), committed};
    }
    return true;
}

// ---- Votes

// Returns the block IDs from height `lower` up to the prepare head, followed by the IDs of `proposals`.
std::vector<crypto::Digest> Voter::ids_from(Height lower, const std::vector<BlockPtr>& proposals) const {
    std::vector<crypto::Digest> ids;
    for (BlockRef at = head(); at.height >= lower;) {
        ids.push_back(at.id);
        if (at.height == lower) {
            break;
        }
        const BlockTree::Node* node = chain_.tree().find(at.id);
        if (violates("chain-header-known", node == nullptr)) {
            return {};
        }
        at = {at.height.minus(1), node->header.parent};
    }
    std::ranges::reverse(ids);
    if (!ids.empty()) {
        std::ranges::transform(proposals, std::back_inserter(ids), [](const BlockPtr& block) { return block->id; });
    }
    return ids;
}

// Returns the votes of the current view whose prepare head is one of `ids`. ids[0] is the block at height `lower`.
VoteRefs Voter::votes_on(const std::vector<crypto::Digest>& ids, Height lower, bool by_id) const {
    VoteRefs found = votes_.of(vs_.entered);
    const auto is_elsewhere = [&](const Vote* vote) {
        const Height height = vote->prep.height;
        return violates("support-in-range", height < lower || height.value - lower.value >= ids.size()) ||
               violates("support-on-chain", by_id && ids.at(height.value - lower.value) != vote->prep.id);
    };
    std::erase_if(found, is_elsewhere);
    return found;
}

bool Voter::quorum_prepared_above(Height height) const {
    return votes_.count(vs_.entered, [&](const Vote& vote) { return vote.prep.height > height; }) >= setup_.quorum.q;
}

void Voter::sort_by_head(VoteRefs& votes, BlockRef Vote::* head) const {
    std::ranges::sort(votes, [&](const Vote* a, const Vote* b) {
        const Height one = (a->*head).height, other = (b->*head).height;
        if (one != other) {
            return one > other;
        }
        const bool costs = costs_a_check(*a);
        return costs == costs_a_check(*b) ? a->voter < b->voter : costs;
    });
}

Height Voter::certified_height(const std::vector<BlockPtr>& proposals) const {
    const Height lower = std::max(base().height, std::min(chain_.committed().height, head().height));
    VoteRefs support = votes_on(ids_from(lower, proposals), lower, true);
    if (violates("prepared-quorum", support.size() < setup_.quorum.q)) {
        return Height(0);
    }
    std::ranges::sort(support, [](const Vote* a, const Vote* b) { return a->prep.height > b->prep.height; });
    return support.at(setup_.quorum.q - 1)->prep.height;
}

bool Voter::learn_prepared(const std::vector<BlockPtr>& proposals) {
    if (setup_.crash_mode || violates("prepared-in-view", !in_view()) ||
        violates("prepared-after-base", !base_ready_) || !quorum_prepared_above(prepared_)) {
        return false;
    }
    const Height reached = std::min(certified_height(proposals), head().height);
    const bool more = reached > prepared_;
    prepared_ = std::max(prepared_, reached);
    return more;
}

bool Voter::others_locked_more() const {
    return votes_.count(vs_.entered, [&](const Vote& vote) { return vote.com.height > vs_.lock.block.height; }) > 0;
}

// ---- Deferred signature checks (N9)

void Voter::take(MemberIndex voter, const Vote& vote, bool proven) {
    if (violates("exposed-voter-waits", !proven && is_exposed(voter))) {
        exposed_[voter].waits = vote;
        return;
    }
    if (proven && !setup_.is_self(voter)) {
        votes_.prove(voter, vote);
    }
    votes_.add(voter, vote);
}

std::vector<std::pair<MemberIndex, Vote>> Voter::check_exposed(std::vector<ReplicaIndex>& refused) {
    std::vector<std::pair<MemberIndex, Vote>> good;
    for (const MemberIndex member : setup_.members) {
        Exposed& voter = exposed_[member];
        if (voter.waits) {
            const Vote vote = *std::exchange(voter.waits, std::nullopt);
            if (!violates("exposed-vote-signature", !prove({vote}))) {
                good.emplace_back(member, vote);
            }
        }
        if (std::exchange(voter.is_news, false)) {
            refused.push_back(member);
        }
    }
    return good;
}

bool Voter::costs_a_check(const Vote& vote) const {
    return !setup_.is_self(vote.voter) && !votes_.is_proven(voter_of(vote), vote);
}

bool Voter::holds(const Vote& vote) const {
    return setup_.crash_mode || !setup_.rules.has("N9") ||
           setup_.verifier.signature_ok(vote.voter, SignDomain::vote, vote_content(vote), vote.signature);
}

// Verifies the signatures of `votes`, and returns true if all are valid. An invalid vote is dropped, and that voter's
// later votes are verified before they are used. The correct replicas alone form a quorum, so a certificate still forms
// without that voter.
bool Voter::prove(const std::vector<Vote>& votes) {
    bool all = true;
    for (const Vote& vote : votes) {
        if (!costs_a_check(vote)) {
            continue;
        }
        const MemberIndex voter = voter_of(vote);
        if (!violates("certified-vote-signature", !holds(vote))) {
            votes_.prove(voter, vote);
            continue;
        }
        votes_.drop(voter, vote);
        exposed_[voter].is_exposed = exposed_[voter].is_news = true;
        all = false;
    }
    return all;
}

// ---- Locks (N5)

bool Voter::may_lock_more() const {
    return !vs_.lock.view.is(vs_.entered) || quorum_prepared_above(vs_.lock.block.height);
}

bool Voter::learn_lock(const std::vector<BlockPtr>& proposals) {
    const bool frozen = !in_view() && setup_.rules.has("V2-frozen");
    if (setup_.crash_mode || violates("lock-frozen", frozen) || violates("lock-after-base", !base_ready_)) {
        return false;
    }
    auto next = next_lock(proposals);
    while (next && violates("lock-signatures", !prove(next->certificate.votes))) {
        next = next_lock(proposals);
    }
    if (!next) {
        return false;
    }
    LOYAL_ASSERT(!vs_.lock.view.is(vs_.entered) || next->block.height > vs_.lock.block.height,
                 "I5: a new lock must outrank the old one");
    LOYAL_ASSERT(next->block.height <= head().height, "I4: only an accepted block may be locked");
    vs_.lock = {LockView(vs_.entered), next->block};
    lock_certificate_ = std::move(next->certificate);
    return true;
}

// Finds the highest block that a quorum has prepared in this view, and builds its certificate. A vote counts for a
// block if it names that block or a descendant on this replica's chain.
std::optional<Voter::NextLock> Voter::next_lock(const std::vector<BlockPtr>& proposals) const {
    if (!may_lock_more()) {
        return std::nullopt;
    }
    const Height lower = std::max(locked_in_view(), std::min(chain_.committed().height, head().height));
    const std::vector<crypto::Digest> ids = ids_from(lower, proposals);
    VoteRefs support = votes_on(ids, lower, setup_.rules.has("cert-path"));
    if (violates("lock-quorum", support.size() < setup_.quorum.q)) {
        return std::nullopt;
    }
    sort_by_head(support, &Vote::prep);
    const Height reached = std::min(support.at(setup_.quorum.q - 1)->prep.height, head().height);
    const bool higher = LockView(vs_.entered) > vs_.lock.view || reached > vs_.lock.block.height;
    if (violates("lock-rises", !higher) || violates("lock-above-genesis", reached <= setup_.genesis.height)) {
        return std::nullopt;
    }
    const crypto::Digest id = ids[reached.value - lower.value];
    const BlockTree::Node* target = chain_.tree().find(id);
    if (violates("lock-header-known", target == nullptr)) {
        return std::nullopt;
    }
    Certificate certificate{CertKind::prepare, vs_.entered, target->header, {}, {}};
    // Use the quorum of votes whose heads are closest to the target, to keep the certificate's path short.
    const auto end = std::ranges::find_if(support, [&](const Vote* vote) { return vote->prep.height < reached; });
    LOYAL_ASSERT(static_cast<std::size_t>(end - support.begin()) >= setup_.quorum.q,
                 "a quorum must have voted for the block to lock");
    std::transform(end - static_cast<std::ptrdiff_t>(setup_.quorum.q), end, std::back_inserter(certificate.votes),
                   [](const Vote* vote) { return *vote; });
    const Height top = certificate.votes.front().prep.height;
    for (Height height = reached.next(); height <= top; height = height.next()) {
        const BlockTree::Node* node = chain_.tree().find(ids[height.value - lower.value]);
        LOYAL_ASSERT(node != nullptr || height > head().height,
                     "a header that is not in the tree must be of a held proposal");
        certificate.path.push_back(node != nullptr ? node->header
                                                   : proposals[height.value - head().height.value - 1]->header);
    }
    if (violates("lock-path-length", certificate.path.size() > setup_.window)) {
        return std::nullopt;
    }
    return NextLock{{reached, id}, std::move(certificate)};
}

// ---- Commits (N6)

std::vector<View> Voter::views_to_commit_in() const {
    if (setup_.crash_mode || !setup_.rules.has("N6")) {
        return {vs_.entered};
    }
    return votes_.views_of([&](const Vote& vote) { return vote.com.height > chain_.certified().height; });
}

bool Voter::everybody_prepared(const BlockRef& block) const {
    const VoteRefs votes = votes_.of(vs_.entered);
    return votes.size() == setup_.quorum.n && std::ranges::all_of(votes, [&](const Vote* vote) {
               return chain_.tree().contains(vote->prep, block) == Relation::yes;
           });
}

// A fast commit needs prepare votes from all replicas on one chain, and a quorum with locks from this view. Any later
// view change quorum then contains a lock of this view or a later one. Its base is therefore on this chain, and is
// raised to the block that all its correct replicas report (V4). An END block is never fast-committed, so that the next
// view finds a certificate for it.
std::optional<BlockRef> Voter::learn_unanimous_commit() const {
    const Height committed = chain_.committed().height;
    const auto is_news = [&](const Vote& vote) { return vote.prep.height > committed; };
    if (setup_.crash_mode || violates("fast-everybody-voted", votes_.count(vs_.entered, is_news) < setup_.quorum.n) ||
        !setup_.rules.has("N6-fast")) {
        return std::nullopt;
    }
    const VoteRefs votes = votes_.of(vs_.entered);
    LOYAL_ASSERT(votes.size() == setup_.quorum.n, "N6: a fast commit needs exactly one vote from each replica");
    const BlockTree& tree = chain_.tree();
    const BlockRef& block = (*std::ranges::min_element(votes, [](const Vote* a, const Vote* b) {
                                return a->prep.height < b->prep.height;
                            }))->prep;
    const auto knows_fast_commits = [&](const BlockRef& at) {
        const BlockTree::Node* node = tree.find(at.id);
        return node != nullptr && node->header.feature_version >= feature_version_fast_commits;
    };
    if (violates("fast-block-rules", !knows_fast_commits(block)) ||
        violates("fast-not-end", (tree.find(block.id)->header.flags & flag_end) != 0) ||
        violates("fast-not-last", (tree.find(block.id)->header.flags & flag_last) != 0)) {
        return std::nullopt;
    }
    const auto locked = std::ranges::count_if(votes, [&](const Vote* vote) {
        return vote->has_commit() && !violates("fast-lock-near", vote->com.height.plus(setup_.window) < block.height) &&
               !violates("fast-lock-rules", !knows_fast_commits(vote->com));
    });
    const bool is_held = static_cast<std::size_t>(locked) >= setup_.quorum.q || !setup_.rules.has("N6-locked");
    if (violates("fast-quorum-locked", !is_held) || violates("fast-one-chain", !everybody_prepared(block))) {
        return std::nullopt;
    }
    return block;
}

std::optional<Voter::Committed> Voter::learn_commit(View view, const std::vector<BlockPtr>& proposals) {
    auto next = next_commit(view, proposals);
    while (next && next->certificate && violates("commit-signatures", !prove(next->certificate->votes))) {
        next = next_commit(view, proposals);
    }
    return next;
}

// Counts only the votes of a single view, because a block "committed" by votes of different views can be lost (pitfall
// 4; Raft §5.4.2).
std::optional<Voter::Committed> Voter::next_commit(View view, const std::vector<BlockPtr>& proposals) const {
    const BlockTree& tree = chain_.tree();
    // A vote for a held proposal counts for the head, which is its ancestor. Only each voter's latest vote is kept, and
    // this replica may have to commit and execute the head before it can accept that proposal.
    const auto counted = [&](const Vote* vote) {
        const auto is_named = [&](const BlockPtr& block) { return block->ref() == vote->com; };
        return std::ranges::any_of(proposals, is_named) && tree.find(vote->com.id) == nullptr ? head() : vote->com;
    };
    VoteRefs support = setup_.rules.has("N6") ? votes_.of(view) : votes_.of_all_views();
    const auto is_already_certified = [&](const Vote* vote) {
        return violates("commit-is-new", counted(vote).height <= chain_.certified().height);
    };
    std::erase_if(support, is_already_certified);
    if (support.size() < setup_.quorum.q) {
        return std::nullopt;
    }
    sort_by_head(support, &Vote::com);
    for (std::size_t i = setup_.quorum.q - 1; i < support.size(); ++i) {
        const BlockRef candidate = counted(support[i]);
        VoteRefs agreeing;
        std::ranges::copy_if(support, std::back_inserter(agreeing), [&](const Vote* vote) {
            return tree.contains(counted(vote), candidate) == Relation::yes;
        });
        const BlockTree::Node* node = tree.find(candidate.id);
        if (violates("commit-quorum", agreeing.size() < setup_.quorum.q) ||
            violates("commit-header-known", node == nullptr)) {
            continue;
        }
        if (setup_.crash_mode) {
            return Committed{candidate, std::nullopt};
        }
        const auto nearest = agreeing.end() - static_cast<std::ptrdiff_t>(setup_.quorum.q);
        Certificate certificate{CertKind::commit, view, node->header, tree.path(candidate, counted(*nearest)), {}};
        const std::size_t held = (*nearest)->com.height.value - counted(*nearest).height.value;
        for (const BlockPtr& block : std::span(proposals).first(held)) {
            certificate.path.push_back(block->header);
        }
        std::transform(nearest, agreeing.end(), std::back_inserter(certificate.votes),
                       [](const Vote* vote) { return *vote; });
        // If an equivocating voter's head is on a side branch, the votes do not share one path. They still prove the
        // commit to this replica, but do not form a valid certificate, so a later certificate has to prove it to peers.
        const bool provable = !violates("commit-provable", !setup_.verifier.check_own_certificate(certificate));
        // A held proposal can be too far ahead for a certificate's path. A Byzantine voter could name such a one for
        // every block, and without certificates no lagging replica could catch up.
        const auto is_for_held = [&](const Vote* vote) { return counted(vote) != vote->com; };
        if (violates("commit-held-provable", !provable && std::any_of(nearest, agreeing.end(), is_for_held)) &&
            setup_.rules.has("N6-provable")) {
            continue;
        }
        return Committed{candidate, provable ? std::optional(std::move(certificate)) : std::nullopt};
    }
    return std::nullopt;
}

// A vote is signed only after the state that it reports is durable, and only if no higher view has been promised in the
// meantime (N8, pitfalls 3 and 30).
std::optional<Vote> Voter::next_vote(std::uint64_t tick) {
    const VotingState& durable = journal_.durable();
    const VotingState& vote_state = setup_.rules.has("D1") ? durable : vs_;
    const bool promise_stands = (in_view() && durable.promised == durable.entered) || !setup_.rules.has("N8");
    if (violates("vote-not-halted", chain_.halted()) || violates("vote-not-amnesiac", must_stay_silent()) ||
        violates("vote-amnesia-ended-durably", vote_state.amnesiac && setup_.rules.has("A2")) ||
        violates("vote-promise-stands", !promise_stands) ||
        violates("vote-view-durable", vote_state.entered != vs_.entered) ||
        violates("vote-head-in-view", vote_state.prep.view != vote_state.entered)) {
        return std::nullopt;
    }
    if (violates("vote-above-genesis", vote_state.prep.block.height <= setup_.genesis.height) ||
        violates("vote-blocks-durable", head_damaged_ && !chain_.is_durable(vote_state.prep.block))) {
        return std::nullopt;
    }
    Vote vote;
    vote.view = vote_state.entered;
    vote.prep = vote_state.prep.block;
    if (setup_.crash_mode) {
        vote.com = vote.prep;  // Crash mode has a single voting round (rule 8a).
    } else if (!violates("commit-vote-lock-of-view", !vote_state.lock.view.is(vote_state.entered)) &&
               vote_state.lock.block.height.value != 0) {
        vote.com = vote_state.lock.block;
    }
    vote.voter = setup_.options.self;
    LOYAL_ASSERT((vote.view == vs_.entered && in_view()) || !setup_.rules.is_sound(),
                 "I2: a replica must vote only in the view that it is in");
    LOYAL_ASSERT(vote.com.height <= vote.prep.height || !setup_.rules.is_sound(),
                 "I4: a commit vote must not be above its prepare vote");
    LOYAL_ASSERT(!last_vote_ || last_vote_->view < vote.view ||
                     (last_vote_->prep.height <= vote.prep.height && last_vote_->com.height <= vote.com.height) ||
                     !setup_.rules.is_sound(),
                 "I3: the votes of one view must never move back");
    if (violates("vote-is-new", last_vote_ && last_vote_->view == vote.view && last_vote_->prep == vote.prep &&
                                    last_vote_->com == vote.com)) {
        return std::nullopt;
    }
    if (!setup_.crash_mode) {
        vote.signature = setup_.signer.sign(signed_bytes(setup_.context, SignDomain::vote, vote_content(vote)));
    }
    last_vote_ = vote;
    last_vote_sent_ = tick;
    votes_.add(setup_.own_index(), vote);
    return vote;
}

const Vote* Voter::resend(std::uint64_t tick, std::uint64_t interval) {
    const bool uncommitted = head().height > std::min(chain_.certified(), chain_.committed()).height;
    if (!last_vote_ || violates("resend-in-view", !in_view()) || violates("resend-uncommitted", !uncommitted) ||
        violates("resend-own-view", last_vote_->view != vs_.entered) ||
        violates("resend-interval", tick - last_vote_sent_ < interval)) {
        return nullptr;
    }
    last_vote_sent_ = tick;
    return &*last_vote_;
}

std::optional<Vote> Voter::echo(MemberIndex voter) const {
    std::optional<Vote> newest = votes_.latest(voter);
    if (newest && costs_a_check(*newest) && violates("echo-signature", !holds(*newest))) {
        newest.reset();  // The signature is invalid, so the voter would reject the echo.
    }
    if (lock_certificate_) {  // The lock's certificate is durable, so its votes are available even after a restart.
        for (const Vote& vote : lock_certificate_->votes) {
            if (vote.voter == ReplicaIndex(voter) && (!newest || rank_of(vote) > rank_of(*newest))) {
                newest = vote;
            }
        }
    }
    return newest;
}

// ---- Invariants (docs/internals/protocol/pitfalls.md)

void Voter::check_invariants() const {
    const VotingState& durable = journal_.durable();
    // Check I1 for the voting state in memory, as last written, and on disk.
    check_voting_state(vs_, "I1: promised >= entered >= lock.view, and leading <= promised");
    check_voting_state(journal_.written(), "I1, as last written");
    check_voting_state(durable, "I1, on disk");
    LOYAL_ASSERT(durable.promised <= vs_.promised && durable.entered <= vs_.entered,
                 "the promised and entered views must never decrease");
    LOYAL_ASSERT(durable.lock.rank() <= vs_.lock.rank(), "I5: the lock's rank never decreases");
    LOYAL_ASSERT(base_ready_ == head_in_view(), "V5: accepting the base must move the prepare head into the view");
    LOYAL_ASSERT(prepared_ <= head().height, "only an accepted block may count as prepared");
    // The last signed vote is covered by the durable voting state (I2, I6).
    if (last_vote_) {
        LOYAL_ASSERT(last_vote_->view <= durable.entered, "I6: a vote's view is durable");
        if (last_vote_->view == durable.entered && durable.prep.view == durable.entered) {
            LOYAL_ASSERT(last_vote_->prep.height <= durable.prep.block.height, "I6: a vote's blocks are durable");
        }
        LOYAL_ASSERT(!last_vote_->has_commit() || LockView(last_vote_->view) < durable.lock.view ||
                         last_vote_->com.height <= durable.lock.block.height,
                     "I6: a commit vote's lock is durable");
    }
    // The lock has a certificate and is on the chain of the prepare head (I4).
    const BlockRef& locked = vs_.lock.block;
    if (!setup_.crash_mode && !vs_.lock.view.is_genesis()) {
        LOYAL_ASSERT(lock_certificate_ && vs_.lock.view.is(lock_certificate_->view) &&
                         lock_certificate_->target.height == locked.height,
                     "I4: the lock's certificate is held");
    }
    if (vs_.lock.view.is(vs_.entered) && head_in_view() && base_ready_) {
        LOYAL_ASSERT(locked.height <= head().height, "I4: the lock must not be above the prepare head");
        LOYAL_ASSERT(
            locked.height < chain_.committed().height || chain_.tree().contains(head(), locked) != Relation::no,
            "I4: the lock must be on the chain of the prepare head");
    }
}

}  // namespace loyal::consensus
