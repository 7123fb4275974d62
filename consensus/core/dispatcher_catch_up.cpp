// Recovery of missing data: blocks and views that this replica missed (protocol.md N10), blocks that are corrupt in its
// log, and votes that it may have lost (A1 to A5).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/core/dispatcher.h"

namespace loyal::consensus {
namespace {

// Returns true if a peer accepts the block without a commit certificate for it. A committed block from before cluster
// feature version 6 may lack its primary's signature, and would make the peer reject the whole response.
bool can_serve_uncertified(const Setup& setup, const BlockPtr& block) {
    return block != nullptr && (setup.crash_mode || !block->signature.is_zero());
}

// A primary must not reveal its block before the record that it leads the view is durable. After a crash it would lead
// that view again, and sign another block for the same height (D3).
bool is_premature(const Setup& setup, const Journal& journal, const Proposals& proposals, const Header& header) {
    return journal.durable_id() < proposals.leading_persist() && setup.leads(header.view) &&
           std::cmp_less(journal.durable().leading, header.view.value);
}

}  // namespace

// ---- Deciding what to fetch

CatchUp::Position Core::Dispatcher::position() const {
    CatchUp::Position position;
    position.now = now();
    position.entered = voter_.entered();
    position.in_view = voter_.in_view();
    position.base_ready = voter_.base_ready();
    position.prepared = voter_.head().height;
    // A replica that cannot vote in this view has its prepare head below the committed head, and does not need
    // proposals.
    position.gap = position.in_view && position.base_ready && voter_.head().height >= chain_.committed().height &&
                   proposals_.lacks_any(voter_.head());
    position.state_lost = checkpoints_.state_lost();
    position.missing_header = checkpoints_.missing_header(chain_.committed().height);
    position.unsynced = journal_.under_way();
    position.last_commit = pacemaker_.last_commit();
    position.timeout_ms = setup_.ms_of(pacemaker_.current_progress_ticks(voter_.entered()));
    position.missing = setup_.is_non_voter() ? std::vector<BlockRef>() : missing_bodies();
    return position;
}

// Returns the blocks whose bodies must be fetched by ID: those up to a view's base, which this replica has to vote for,
// or those of its accepted chain that the log has lost (A6).
std::vector<BlockRef> Core::Dispatcher::missing_bodies() const {
    const BlockRef* head = nullptr;
    if (view_changes_.waiting()) {
        head = &view_changes_.waiting()->base.block;
    } else if (!voter_.base_ready()) {
        head = &voter_.base();
    } else if (voter_.head_damaged()) {
        head = &voter_.head();
    }
    return head != nullptr && is_near(head->height) ? chain_.tree().all_missing(*head, chain_.committed())
                                                    : std::vector<BlockRef>();
}

// Returns true if `height` is close enough to the committed head to be fetched by ID. Blocks further ahead are fetched
// as part of the committed chain.
bool Core::Dispatcher::is_near(Height height) const {
    return height <= chain_.committed().height.plus(4 * setup_.window);
}

// ---- Responding to FETCH

void Core::Dispatcher::on_fetch(ReplicaIndex from, const Fetch& message) {
    if (message.what != Fetch::What::new_view && !fetch_budget_.has_credit(from, tick_)) {
        return out_.reject(from, "fetch beyond the peer's budget");
    }
    switch (message.what) {
        case Fetch::What::committed: {
            ServeCommitted response{from,
                                    message.from,
                                    chain_.certified().height,
                                    own_tail(message),
                                    message.blocks_max,
                                    message.bytes_max};
            fetch_budget_.charge(response, checkpoints_.stable());
            out_.emit(std::move(response));
            return;
        }
        case Fetch::What::by_id: {
            Blocks answer;
            std::size_t bytes = 0;
            for (const crypto::Digest& id : message.ids) {
                BlockPtr block = block_in_memory(id);
                if (can_serve_uncertified(setup_, block) &&
                    !is_premature(setup_, journal_, proposals_, block->header) &&
                    bytes + block->body->size() <= limits::fetch_bytes_max) {
                    bytes += block->body->size();
                    answer.blocks.push_back(std::move(block));
                }
            }
            if (!answer.blocks.empty() && catch_up_.may_send_by_id(from, answer.blocks.front()->id, bytes)) {
                fetch_budget_.charge(from, bytes + answer.blocks.size() * header_bytes);
                out_.send(from, std::move(answer));
            }
            return;
        }
        case Fetch::What::new_view: {
            const auto& new_view = view_changes_.new_view();
            if (new_view && journal_.durable().entered == new_view->view && catch_up_.may_send_new_view(from, tick_)) {
                out_.send(from, *new_view);
            }
            return;
        }
    }
}

// Returns the blocks of the current view that are above the last commit certificate, as far as `request` asks for
// them, and the certificate for this replica's lock. That commit certificate may not be in the log yet, so the tail
// also has the requested blocks below it, if they are all in memory. Otherwise the requester would get an empty
// response, and take it for a failure.
Blocks Core::Dispatcher::own_tail(const Fetch& request) const {
    Blocks tail;
    if (!voter_.in_view() || !voter_.base_ready()) {
        return tail;
    }
    BlockRef below = chain_.certified();
    if (request.from <= below.height && chain_.tree().contains(voter_.head(), below) == Relation::yes) {
        const Height before = request.from.minus(1);
        const auto id = chain_.tree().ancestor(below, before);
        below = id ? BlockRef{before, *id} : below;
    }
    std::size_t bytes = 0;
    for (const Header& header : chain_.tree().path(below, voter_.head())) {
        const bool is_beyond = header.height.minus(request.blocks_max) >= request.from;
        if (header.height < request.from || is_beyond) {
            continue;
        }
        const BlockTree::Node* node = chain_.tree().find(header_id(setup_.context, header));
        if (node == nullptr || !can_serve_uncertified(setup_, node->block) ||
            is_premature(setup_, journal_, proposals_, header) ||
            bytes + node->block->body->size() > limits::fetch_bytes_max) {
            break;
        }
        bytes += node->block->body->size();
        tail.blocks.push_back(node->block);
    }
    if (voter_.decided().lock.view.is(voter_.entered())) {
        tail.prepare = voter_.lock_certificate();
    }
    return tail;
}

// ---- Processing BLOCKS responses

void Core::Dispatcher::on_blocks(ReplicaIndex from, const Blocks& message) {
    if (chain_.halted()) {
        return;
    }
    for (const BlockPtr& block : message.blocks) {
        store_again(block);
    }
    const CatchUp::Position here = position();
    // The headers lead to a commit certificate, or the peer is trusted. Leaked keys of an earlier epoch can certify any
    // header within that epoch, so take only the missing one, and only if it names an earlier checkpoint.
    for (const Header& header : message.headers) {
        if (checkpoints_.missing_header(here.now.committed) == header.height && header.checkpoint < header.height) {
            (void)checkpoints_.restored(header, header.height, here.now);  // The state is already lost.
        }
    }
    catch_up_.answered(from, message, here, [this](const crypto::Digest& id) { return block_in_memory(id); });
    if (message.checkpoint) {
        if (message.checkpoint->commit && message.checkpoint->commit->view >= setup_.first_view) {
            examine(*message.checkpoint->commit);
        }
        if (catch_up_.takes_more(here) && checkpoints_.offered(from, *message.checkpoint, now())) {
            forget_old_blocks();
        }
        return;
    }
    for (const BlockPtr& block : message.blocks) {
        examine_block(block);
    }
    for (const auto& certificate : {message.commit, message.prepare}) {
        if (certificate && certificate->view >= setup_.first_view) {
            examine(*certificate);
        }
    }
    take_buffered();
    if (!setup_.is_non_voter() && !chain_.halted()) {
        take_tail(from, message);
    }
}

BlockPtr Core::Dispatcher::block_in_memory(const crypto::Digest& id) const {
    const BlockTree::Node* node = chain_.tree().find(id);
    return node != nullptr && node->block != nullptr ? node->block : proposals_.held(id);
}

// Sends follow-up requests. It runs at the end of a batch, after the fetched blocks have been accepted.
void Core::Dispatcher::follow_up() {
    if (!catch_up_.has_news()) {
        return;
    }
    for (FetchRequest& request : catch_up_.follow_up(position())) {
        out_.send(request.to, std::move(request.what));
    }
}

// Uses the buffered blocks that have become usable: certified blocks that extend the committed chain, ancestors of the
// view's base, and proposals that are close enough to be held.
void Core::Dispatcher::take_buffered() {
    const FetchedBlocks& buffer = catch_up_.buffer();
    catch_up_.committed(chain_.committed().height);
    const bool has_committed = take_committed();
    if (setup_.is_non_voter() || chain_.halted()) {
        return;
    }
    for (bool found = true; found;) {
        found = false;
        for (const BlockRef& missing : missing_bodies()) {
            const FetchedBlocks::Certified* certified = buffer.certified(missing.height);
            const BlockPtr block = certified != nullptr ? certified->block : buffer.proposal(missing.height);
            if (block != nullptr && block->id == missing.id) {
                chain_.add(block);
                found = true;
            }
        }
    }
    if (!setup_.rules.has("N10-gap")) {
        return;
    }
    if (has_committed) {
        follow_commit();  // Advances the prepare head, so that the blocks that follow are close enough to be held.
        accept_held();
    }
    if (!voter_.in_view() || !voter_.base_ready() || voter_.head().height < chain_.committed().height) {
        return;
    }
    const Height head = voter_.head().height;
    for (Height at = head.next(); at <= head.plus(2 * setup_.window); at = at.next()) {
        const BlockPtr block = buffer.proposal(at);
        if (block != nullptr && block->header.view == voter_.entered() && proposals_.held_at(at) == nullptr) {
            hold_proposal(block);
        }
    }
}

// Commits the next buffered blocks that extend the committed chain, and returns true if there were any. The verifier
// has checked that their headers lead to a commit certificate. In crash mode the peer is trusted without one. One call
// commits about as much as the largest response holds, and the resulting log write triggers the next call.
bool Core::Dispatcher::take_committed() {
    const FetchedBlocks& buffer = catch_up_.buffer();
    const Height before = chain_.committed().height;
    if (buffer.certified(before.next()) == nullptr || !catch_up_.takes_more(position())) {
        return false;
    }
    BlockRef reached = chain_.committed();
    for (std::size_t bytes = 0;
         bytes < limits::fetch_bytes_max && reached.height < before.plus(limits::fetch_blocks_max);) {
        const FetchedBlocks::Certified* next = buffer.certified(reached.height.next());
        if (next != nullptr && next->header.parent != reached.id) {
            halt("certified blocks conflict with this replica's committed chain");
            return false;
        }
        if (next == nullptr || next->block == nullptr) {
            break;
        }
        LOYAL_ASSERT(next->block->id == next->id, "a fetched body must belong to its certified header");
        chain_.add(next->block);
        bytes += next->block->body->size();
        reached = {next->header.height, next->id};
        // Every certificate goes into the log, because this replica needs them to serve these blocks in turn.
        if (next->certificate) {
            commit(reached, next->certificate);
        }
    }
    if (reached.height > chain_.committed().height) {
        commit(reached, std::nullopt);
    }
    catch_up_.committed(chain_.committed().height);
    return chain_.committed().height > before;
}

void Core::Dispatcher::take_tail(ReplicaIndex from, const Blocks& message) {
    for (const BlockPtr& block : message.blocks) {
        // The block may have been committed, and even evicted, since it was requested.
        if (catch_up_.take_wanted(from, *block) && block->header.height > chain_.committed().height) {
            chain_.add(block);
        }
    }
    // Add the ancestors of the view's base from the highest down, because each block's parent hash authenticates the
    // next one. Skip blocks that are not ancestors of the base, or that are too far ahead to have been requested.
    for (auto block = message.blocks.rbegin(); !voter_.base_ready() && block != message.blocks.rend(); ++block) {
        const Height height = (*block)->header.height;
        if (height > chain_.committed().height && is_near(height) &&
            chain_.tree().ancestor(voter_.base(), height) == (*block)->id) {
            chain_.add(*block);
        }
    }
    for (const BlockPtr& block : message.blocks) {
        const Header& header = block->header;
        if (header.height > chain_.committed().height && header.view == voter_.entered() && voter_.in_view()) {
            hold_proposal(block);
        }
    }
    if (message.prepare && !setup_.crash_mode && message.prepare->view == voter_.entered()) {
        for (const Vote& vote : message.prepare->votes) {
            if (const auto voter = setup_.members.find(vote.voter); voter && !setup_.is_self(*voter)) {
                voter_.take(*voter, vote, true);
            }
        }
    }
}

void Core::Dispatcher::follow_commit() {
    // A replica whose state is lost must not vote for these blocks, because it cannot check their execution digests
    // (S1).
    const bool may = !chain_.halted() && !checkpoints_.state_lost() && setup_.rules.has("N10");
    if (may && voter_.follow_commit()) {
        proposals_.committed(chain_.committed());
    }
}

// ---- Repairing the local log (A6)

void Core::Dispatcher::on_log_damaged(const std::vector<BlockRef>& blocks) {
    if (chain_.halted()) {
        return;
    }
    catch_up_.log_damaged(blocks);
    for (const BlockRef& block : blocks) {
        const BlockTree::Node* node = chain_.tree().find(block.id);
        if (node != nullptr && node->block != nullptr) {
            store_again(node->block);
        }
    }
}

// Rewrites a corrupt block to the log. Any peer's copy is safe to use, because the block ID is a hash of the block and
// is known from the local committed chain.
void Core::Dispatcher::store_again(const BlockPtr& block) {
    if (!catch_up_.take_damaged(block->id)) {
        return;
    }
    journal_.write(BlockRecord{block});
    if (block->ref() == chain_.committed()) {
        chain_.add_header(block->id, block->header);  // The next block is built on it, or checked against it.
    }
    // The log could not supply this header at startup, and a state transfer to its checkpoint needs it (S6).
    if (block->header.height <= chain_.committed().height &&
        checkpoints_.restored(block->header, chain_.certified().height, now())) {
        forget_old_blocks();  // This can free `block`.
    }
}

// Rewrites the accepted blocks that the log had lost, once they have been fetched again by ID. The earlier vote for
// them remains valid, but is resent only when the blocks are durable again.
void Core::Dispatcher::mend_head() {
    if (!voter_.head_damaged()) {
        return;
    }
    for (BlockRef at = voter_.head(); at.height > chain_.committed().height;) {
        const BlockTree::Node* node = chain_.tree().find(at.id);
        if (node == nullptr || node->block == nullptr) {
            return;
        }
        write_block(at.id);
        at = {at.height.minus(1), node->header.parent};
    }
    voter_.head_written();
}

// ---- Detecting and recovering from lost votes (A1, A2, A5)

// Checks whether a peer holds a message from this replica that the local voting state does not cover. The verifier has
// checked the signatures, which also bind the epoch. In crash mode the peer is trusted.
void Core::Dispatcher::on_echo(ReplicaIndex from, const Echo& message) {
    if (voter_.decided().amnesiac || !setup_.rules.has("A1-echo")) {
        return;
    }
    const auto is_forgotten = [&](const auto& statement) {
        return statement && setup_.is_self(statement->voter) && Amnesia::forgot(voter_.decided(), *statement);
    };
    const std::string who = "replica " + std::to_string(setup_.verifier.membership().id_of(from));
    if (is_forgotten(message.vote)) {
        become_amnesiac(who + " holds a vote from this replica that is missing from the local log");
    } else if (is_forgotten(message.view_change)) {
        become_amnesiac(who + " holds a view change from this replica that is missing from the local log");
    }
}

void Core::Dispatcher::become_amnesiac(const std::string& why) {
    LOYAL_ASSERT(!voter_.decided().amnesiac, "a recovery in progress must not be restarted");
    voter_.become_amnesiac();
    amnesia_.restart();
    journal_.forget_sends();  // This batch's messages were based on an incomplete voting state (A2).
    view_changes_.cancel_pre_vote();
    pacemaker_.stop_timers();
    out_.emit(Trace{"amnesiac: " + why});
}

std::optional<View> Core::Dispatcher::silent_view() const {
    if (chain_.halted() || checkpoints_.state_lost()) {
        return std::nullopt;
    }
    // Do not recover on the epoch's last block: the next epoch may already have started, and this replica may have
    // voted in it (G8). A block whose log record is corrupt may be that block.
    const auto may_be_last = [this](const BlockRef& block) {
        const bool is_needed = block.height > setup_.genesis.height && block.height >= chain_.committed().height;
        return chain_.is_last(block) || (is_needed && chain_.tree().header(block) == nullptr);
    };
    if ((may_be_last(voter_.decided().lock.block) || may_be_last(chain_.committed())) && setup_.rules.has("G8-end")) {
        return std::nullopt;
    }
    return amnesia_.silent_view(voter_.decided());
}

// Returns true if this replica may send signed messages for `view`. Non-voters never may, and an amnesiac may only in a
// view in which its recovery is complete.
bool Core::Dispatcher::may_speak_in(View view) const {
    if (setup_.is_non_voter() || epoch_of(view) != setup_.context.changes) {
        return false;
    }
    if (!voter_.must_stay_silent()) {
        return true;
    }
    const auto silent = silent_view();
    return silent && view > *silent;
}

// Clears the amnesiac flag if recovery is complete. The change goes into the same log write that promises or enters
// `view`. The lock and prepare head remain those of the view that the replica followed silently.
void Core::Dispatcher::end_amnesia_if_proven(View view) {
    if (voter_.must_stay_silent() && may_speak_in(view)) {
        out_.emit(Trace{"no longer amnesiac: it holds the lock of view " + std::to_string(silent_view()->value)});
        voter_.end_amnesia();
        amnesia_.restart();
    }
}

// ---- RECOVER requests and responses (A3)

void Core::Dispatcher::on_recover(MemberIndex from, const Recover& message) {
    if (voter_.decided().amnesiac) {
        return;  // An amnesiac cannot respond, because it does not know which view it promised.
    }
    amnesia_.request_received(from, message, tick_);
    answer_recover(from);
}

void Core::Dispatcher::answer_recover(MemberIndex to) {
    const auto nonce = amnesia_.pending_nonce(to, tick_);
    // A postponed request can be older than this replica's discovery that it has lost votes.
    if (!nonce || voter_.decided().amnesiac) {
        return;
    }
    if (auto proof = view_changes_.prove_view(*nonce, voter_.decided(), journal_.durable())) {
        amnesia_.answer_sent(to, tick_);
        out_.send(to, std::move(*proof));
    }
}

void Core::Dispatcher::on_recover_ack(MemberIndex from, const RecoverAck& message) {
    if (!voter_.decided().amnesiac) {
        return;
    }
    if (const auto view = amnesia_.answered(from, message)) {
        out_.emit(Trace{"amnesiac: may vote again after a view above " + std::to_string(view->value)});
    }
}

}  // namespace loyal::consensus
