#include "consensus/core/chain.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/governance.h"

namespace loyal::consensus {

Chain::Chain(const Setup& setup, const Journal& journal, const Recovered& recovered)
    : setup_(setup),
      journal_(journal),
      tree_(setup.origin, recovered.executed.value == 0 ? recovered.executed_hlc : Hlc()),
      committed_(setup.origin),
      executed_(recovered.executed),
      execute_requested_(recovered.executed),
      due_(recovered.due),
      wait_ms_(recovered.wait_ms) {
    if (!recovered.fresh) {
        for (const BlockPtr& block : recovered.blocks) {
            tree_.write(tree_.add_block(block), PersistId());
        }
        recovered_top_ = tree_.top();
        if (!setup.rules.has("V6-log")) {  // Test only: do not load forks from the log.
            const VotingState& voting = recovered.voting;
            const BlockRef base = recovered.new_view ? recovered.new_view->base.block : setup.origin;
            const BlockRef executed{recovered.executed, recovered.executed_id};
            tree_.drop_forks({voting.prep.block, voting.lock.block, base, recovered.committed, executed},
                             View(limits::view_max));
        }
        const BlockRef executed_block =
            recovered.executed.value == 0 ? setup.origin : BlockRef{recovered.executed, recovered.executed_id};
        committed_ = recovered.committed.height > executed_block.height ? recovered.committed : executed_block;
        if (recovered.installed) {
            const BlockRef installed{recovered.installed->height, header_id(setup.context, *recovered.installed)};
            tree_.add_header(installed.id, *recovered.installed);
            committed_ = std::max(committed_, installed);
        }
    }
    if (setup.epoch_certificate != nullptr) {
        tree_.add_header(setup.genesis.id, setup.epoch_certificate->last);
    }
    learn_end(recovered.governance.get());
    executed_digests_.insert(recovered.executed_digests.begin(), recovered.executed_digests.end());
    executed_digests_[Height(0)] = crypto::Digest{};
    for (BlockRef at = committed_;;) {
        committed_ids_[at.height] = at.id;
        const BlockTree::Node* node = tree_.find(at.id);
        if (node == nullptr) {
            break;
        }
        at = {at.height.minus(1), node->header.parent};
    }
    const Height proven = std::max(recovered.certified, recovered.installed ? recovered.installed->height : Height());
    const auto certified = setup.crash_mode ? committed_ids_.end() : committed_ids_.find(proven);
    certified_ = certified == committed_ids_.end() ? committed_ : BlockRef{certified->first, certified->second};
}

// ---- Blocks

BlockPtr Chain::take_unwritten(const crypto::Digest& id) {
    BlockTree::Node* node = tree_.find(id);
    if (node == nullptr || node->written) {
        return nullptr;
    }
    tree_.write(*node, journal_.next_id());
    return node->block;
}

bool Chain::is_durable(const BlockTree::Node* node) const {
    return node != nullptr && node->block != nullptr && node->written && node->persist <= journal_.durable_id();
}

bool Chain::is_durable(const BlockRef& head) const {
    for (BlockRef at = head; at.height > committed_.height;) {
        const BlockTree::Node* node = tree_.find(at.id);
        if (!is_durable(node)) {
            return false;
        }
        at = {at.height.minus(1), node->header.parent};
    }
    return true;
}

// ---- Committing

// Votes can commit a block of which only the header is known, such as a base block that is still being fetched. The
// commit is then postponed, so that every block committed here can also be executed here.
Chain::Extension Chain::extend(const BlockRef& block) {
    const Relation relation = tree_.contains(block, committed_);
    if (relation != Relation::yes || tree_.first_missing(block, committed_)) {
        return {{}, relation == Relation::no};
    }
    Extension extension{tree_.path(committed_, block), false};
    const std::vector<Header>& headers = extension.headers;
    LOYAL_ASSERT(committed_.height.plus(headers.size()) == block.height,
                 "I7: a commit must extend the chain without a gap");
    for (std::size_t i = 0; i < headers.size(); ++i) {
        committed_ids_[headers[i].height] = i + 1 < headers.size() ? headers[i + 1].parent : block.id;
    }
    blocks_committed_ += headers.size();
    committed_ = block;
    return extension;
}

Relation Chain::relation(const BlockRef& block) const {
    if (block.height > committed_.height) {
        return tree_.contains(block, committed_);
    }
    const auto known = committed_ids_.find(block.height);
    if (known == committed_ids_.end()) {
        return block == setup_.genesis ? Relation::yes : Relation::unknown;
    }
    return known->second == block.id ? Relation::yes : Relation::no;
}

std::optional<crypto::Digest> Chain::committed_at(Height height) const {
    const auto known = committed_ids_.find(height);
    return known == committed_ids_.end() ? tree_.ancestor(committed_, height) : std::optional(known->second);
}

const BlockTree::Node* Chain::committed_node(Height height) const {
    const auto id = committed_ids_.find(height);
    return id == committed_ids_.end() ? nullptr : tree_.find(id->second);
}

Height Chain::shared_with(const BlockRef& head) const {
    LOYAL_ASSERT(!committed_ids_.empty(), "the committed head must never be evicted");
    Height at = std::min(committed_.height, head.height);
    if (at < committed_ids_.begin()->first) {
        return Height(0);  // The chain below this height was skipped by a state transfer.
    }
    while (at.value > 0) {
        const auto known = committed_ids_.find(at);
        const auto own = tree_.ancestor(head, at);
        if (known != committed_ids_.end() && own && *own == known->second) {
            break;
        }
        at = at.minus(1);
    }
    return at;
}

std::vector<Header> Chain::committed_headers() const {
    std::vector<Header> headers;
    for (const auto& [height, id] : committed_ids_) {
        if (const BlockTree::Node* node = tree_.find(id); node != nullptr && node->header.height == height) {
            headers.push_back(node->header);
        }
    }
    return headers;
}

// ---- Executing

BlockPtr Chain::next_to_execute() {
    const Height next = execute_requested_.next();
    const BlockTree::Node* node = next <= committed_.height && !halted() ? committed_node(next) : nullptr;
    if (!is_durable(node)) {
        return nullptr;
    }
    execute_requested_ = next;
    return node->block;
}

void Chain::executed(const Executed& result) {
    LOYAL_ASSERT(result.height == executed_.next(), "blocks must be executed in height order");
    executed_ = result.height;
    executed_digests_[executed_] = result.digest;
    due_ = result.due;
    wait_ms_ = result.wait_ms;
    learn_end(result.governance.get());
}

void Chain::learn_end(const Governance* governance) {
    if (const auto last = governance != nullptr ? governance->end_of(setup_.context.changes) : std::nullopt) {
        end_ = EpochEnd{*last, governance->decision ? governance->decision->id() : crypto::Digest()};
    }
}

bool Chain::is_last(const BlockRef& block) const {
    const Header* header = tree_.header(block);
    return header != nullptr && (header->flags & flag_last) != 0 && block.height > setup_.genesis.height;
}

bool Chain::is_executed(const BlockRef& block) const {
    const auto id = committed_ids_.find(block.height);
    return block.height <= executed_ && (id == committed_ids_.end() || id->second == block.id);
}

std::vector<BlockPtr> Chain::not_executed() const {
    std::vector<BlockPtr> blocks;
    for (auto at = committed_ids_.upper_bound(executed_); at != committed_ids_.end(); ++at) {
        const BlockTree::Node* node = tree_.find(at->second);
        if (node != nullptr && node->block != nullptr) {
            blocks.push_back(node->block);
        }
    }
    return blocks;
}

std::optional<crypto::Digest> Chain::executed_digest(Height height) const {
    const auto found = executed_digests_.find(height);
    return found == executed_digests_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Height> Chain::diverged_by(Height height) const {
    const BlockTree::Node* node = height <= committed_.height ? committed_node(height) : nullptr;
    const auto digest = node == nullptr ? std::nullopt : executed_digest(node->header.executed);
    return digest && *digest != node->header.executed_digest ? std::optional(node->header.executed) : std::nullopt;
}

// Blocks below the floor are no longer needed in memory: a certificate reaches back at most one window, and older
// blocks are served from the log.
void Chain::forget_old(bool executes, Height keep) {
    const Height floor = (executes ? executed_ : committed_.height).minus(2 * setup_.window + 2);
    tree_.drop_below(floor);
    std::erase_if(committed_ids_, [&](const auto& entry) { return entry.first < floor && entry.first != keep; });
    executed_digests_.erase(executed_digests_.upper_bound(Height(0)),
                            executed_digests_.lower_bound(std::max(floor, Height(1))));
}

// A block that this replica accepted may be locked on another replica, and this may be the only copy of its body. It is
// kept until a block of a later view is committed. From then on a quorum holds a higher lock, so no later view can
// choose the block as its base (V4).
void Chain::forget_forks(std::vector<BlockRef> heads) {
    if (setup_.rules.has("V6-forks")) {
        const BlockTree::Node* node = tree_.find(committed_.id);
        heads.push_back(committed_);
        tree_.drop_forks(heads, node == nullptr ? View(0) : node->header.view);
    }
}

bool Chain::halt(const std::string& why) {
    LOYAL_ASSERT(!why.empty(), "a halt without a reason would have no effect");
    if (halted()) {
        return false;
    }
    why_halted_ = why;
    return true;
}

void Chain::check_invariants(bool executes) const {
    // Only committed blocks are executed (I7, I13).
    LOYAL_ASSERT(executed_ <= execute_requested_ && execute_requested_ <= committed_.height,
                 "only committed blocks may be executed");
    LOYAL_ASSERT(certified_.height <= committed_.height, "a certified block must be committed");
    const auto known = committed_ids_.find(committed_.height);
    LOYAL_ASSERT(known != committed_ids_.end() && known->second == committed_.id,
                 "the committed head must be in committed_ids_");
    // While the state is lost, committed blocks are kept only in the log and must not accumulate in memory.
    LOYAL_ASSERT(executes || committed_ids_.size() <= 2 * setup_.window + 4,
                 "committed blocks must not accumulate while the state is lost");
}

}  // namespace loyal::consensus
