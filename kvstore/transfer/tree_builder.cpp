#include "kvstore/transfer/tree_builder.h"

#include <algorithm>

#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/transfer/tree_sweep.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

// Reading a record's references costs much less than opening a part.
constexpr std::size_t scanned_per_part = 64;
// The share of the progress that the nodes account for.
constexpr double nodes_fraction = 0.2;

std::unexpected<Error> holds_another_state() {
    return fail(Errc::conflict, "the store for the state transfer already holds another state");
}

}  // namespace

// Any error ends the index early, which only means that more is fetched.
void TreeBuilder::NodeIndex::read_more(std::size_t count) {
    const auto txn = store != nullptr ? store->begin_read().value_or(nullptr) : nullptr;
    is_complete = txn == nullptr;
    for (; !is_complete && count > 0; --count) {
        const auto entry = txn->seek(tree_nodes.index, last_key, !last_key.empty()).value_or(std::nullopt);
        is_complete = !entry || entry->key.size() != sizeof(std::uint64_t) || !key_less(last_key, entry->key);
        if (!is_complete) {
            numbers[crypto::CanonicalReader(entry->value).digest()] = read_big_endian<std::uint64_t>(entry->key);
            last_key.assign(entry->key.begin(), entry->key.end());
        }
    }
}

Result<std::unique_ptr<TreeBuilder>> TreeBuilder::begin(Store& store, Store* old, const StateRoot& target,
                                                        const TreeBuilderLimits& limits) {
    std::unique_ptr<TreeBuilder> builder(new TreeBuilder(store, old, limits));
    {
        const auto txn = TRY(store.begin_read());
        const TreeRoots roots = TRY(read_tree_roots(*txn));
        for (TableIndex table = 0; table <= tree_roots.index; ++table) {
            const bool is_resumed = roots.phase == TreePhase::transferring && table >= tree_nodes.index;
            const auto first = TRY(txn->seek(table, {}));
            if (first && (!is_resumed || roots.current.height > target.height)) {
                return holds_another_state();
            }
        }
        builder->next_node_ = roots.current.next_node;
        const auto last = TRY(txn->seek_before(tree_versions.index, {}));
        if (last) {
            const HistoryKey key = TRY(parse_history_key(last->key));
            builder->last_version_ = key.first;
        }
    }
    TRY(builder->retarget(target));
    return builder;
}

std::unique_ptr<TreeBuilder> TreeBuilder::begin_in_place(Store& store, const StateRoot& target,
                                                         const TreeBuilderLimits& limits) {
    std::unique_ptr<TreeBuilder> builder(new TreeBuilder(store, &store, limits));
    builder->in_place_ = true;
    builder->old_index_.is_complete = true;  // The old nodes are the store's own.
    builder->target_ = target;
    return builder;
}

Result<bool> TreeBuilder::can_repair_in_place(Store& store) {
    const auto txn = TRY(store.begin_read());
    for (TableIndex table = 0; table < tree_nodes.index; ++table) {
        const auto first = TRY(txn->seek(table, {}));
        if (first) {
            return false;
        }
    }
    // A repair that has emptied the store for a replay leaves only the roots, and the file is as large as before.
    const auto node = TRY(txn->seek(tree_nodes.index, {}));
    const auto roots = TRY(txn->seek(tree_roots.index, {}));
    return node || roots;
}

Result<void> TreeBuilder::check_has_no_tree(Store& store) {
    const auto txn = TRY(store.begin_read());
    const auto roots = TRY(txn->seek(tree_roots.index, {}));
    return roots ? holds_another_state() : Result<void>();
}

// A version that a newer state needs is either newer than the old target, or the old target needed it too. The versions
// can therefore continue where they stopped.
Result<void> TreeBuilder::retarget(const StateRoot& target) {
    target_ = target;
    drop_outdated_nodes();
    TRY(flush());
    missing_.clear();
    newly_missing_.clear();
    pending_.clear();
    batch_.clear();
    batch_opened_ = 0;
    window_.clear();
    window_bytes_ = 0;
    phase_ = Phase::indexing;
    return {};
}

Result<bool> TreeBuilder::work() {
    if (unwritten_bytes_ >= limits_.transaction_bytes) {
        TRY(flush());
    }
    switch (phase_) {
        case Phase::indexing:
            if (in_place_ && !own_index_.is_complete) {
                TRY(index_intact_nodes());
            } else if (NodeIndex& index = own_index_.is_complete ? old_index_ : own_index_; !index.is_complete) {
                index.read_more(4 * limits_.parts_per_step);
            } else {
                start_nodes();
            }
            return true;
        case Phase::nodes: return open_nodes();
        case Phase::selecting: return select_versions();
        case Phase::versions: return open_versions();
        case Phase::complete: break;
    }
    return false;
}

Result<void> TreeBuilder::put(const TreePartName& name, ByteView content) {
    const PendingNode node = missing_.extract(name).mapped();
    ++counts_.parts_fetched;
    if (names_node(name)) {
        return add_node(node, content);
    }
    const Version version = TRY(decode_version(content));
    const auto is_before = [&](const Slot& slot) { return slot.version.id < version.now.id; };
    std::ranges::partition_point(window_, is_before)->content.emplace(content.begin(), content.end());
    window_bytes_ += content.size();
    return {};
}

// When the window is full, only the versions at its front are requested, whose arrival makes it smaller.
bool TreeBuilder::may_request(const TreePartName& name) const {
    if (window_bytes_ < limits_.window_bytes) {
        return true;
    }
    const auto arrived = std::ranges::find_if(window_, [](const Slot& slot) { return slot.content.has_value(); });
    return name < name_of_version(arrived->version.id);
}

Result<void> TreeBuilder::finish() {
    TRY(flush());
    const TreeRoot root{target_.height, {}, next_node_, root_};
    return in_place_ ? complete_repaired_tree(store_, root, limits_.version_batch, limits_.transaction_bytes)
                     : complete_transferred_tree(store_, root, limits_.version_batch);
}

TreeBuildProgress TreeBuilder::progress() const {
    const auto share = [](std::uint64_t done, std::uint64_t left) {
        return done == 0 ? 0 : static_cast<double>(done) / static_cast<double>(done + left);
    };
    const auto extrapolate = [](std::uint64_t bytes, double done) {
        return done == 0 ? 0 : static_cast<std::uint64_t>(static_cast<double>(bytes) * (1 - done) / done);
    };
    TreeBuildProgress progress = counts_;
    if (phase_ == Phase::nodes) {
        const double nodes = share(records_done_, root_.records - records_done_);
        progress.fraction = nodes_fraction * nodes;
        progress.bytes_left = extrapolate(node_bytes_, nodes);
    } else if (phase_ != Phase::indexing) {
        // The number of versions is known only in the last batch. Until then, the number of records stands in for it.
        const std::uint64_t in_batch = batch_.size() - batch_opened_ + window_.size();
        const std::uint64_t beyond = root_.records - std::min(root_.records, versions_done_);
        const bool is_last = phase_ != Phase::selecting && !has_more_batches_;
        const double versions = share(versions_done_, is_last ? in_batch : std::max(in_batch, beyond));
        progress.fraction = is_complete() ? 1 : nodes_fraction + (1 - nodes_fraction) * versions;
        progress.bytes_left = extrapolate(version_bytes_, versions);
    }
    return progress;
}

// ---- Nodes

// Unlike NodeIndex::read_more(), this must see every intact node, or a new node could overwrite one. The number of a
// corrupt node cannot be trusted, so its replacement gets a new one.
Result<void> TreeBuilder::index_intact_nodes() {
    const auto txn = TRY(store_.begin_read());
    Bytes& last_key = own_index_.last_key;
    for (std::size_t step = 0; step < 4 * limits_.parts_per_step; ++step) {
        const auto entry = TRY(txn->seek(tree_nodes.index, last_key, !last_key.empty()));
        if (!entry) {
            own_index_.is_complete = true;
            first_own_node_ = next_node_;
            break;
        }
        if (!key_less(last_key, entry->key)) {
            return fail(Errc::corrupted, "the keys in table tree_nodes are out of order");
        }
        last_key.assign(entry->key.begin(), entry->key.end());
        const auto content = crypto::verify_checksum(tree_nodes.name, entry->key, entry->value);
        if (content && entry->key.size() == sizeof(std::uint64_t)) {
            const auto number = read_big_endian<std::uint64_t>(entry->key);
            own_index_.numbers[crypto::CanonicalReader(*content).digest()] = number;
            next_node_ = number + 1;
        }
    }
    return {};
}

void TreeBuilder::start_nodes() {
    root_ = {number_for(target_.root), target_.root};
    is_wanted_.clear();
    unopened_inner_ = 0;
    add_pending({root_, root_level, 0});
    records_done_ = node_bytes_ = 0;
    phase_ = Phase::nodes;
}

void TreeBuilder::add_pending(const PendingNode& node) {
    if (node.ref.number >= first_own_node_) {
        const std::size_t index = node.ref.number - first_own_node_;
        is_wanted_.resize(std::max(is_wanted_.size(), index + 1));
        is_wanted_[index] = true;
    }
    unopened_inner_ += node.level > 0 ? 1 : 0;
    pending_.push_back(node);
}

// Without this, each switch to a newer checkpoint could leave another copy of the leaves on the disk. If a later target
// has a dropped node after all, it is fetched again.
void TreeBuilder::drop_outdated_nodes() {
    if (phase_ == Phase::indexing || unopened_inner_ > 0) {
        return;
    }
    std::erase_if(own_index_.numbers, [this](const auto& entry) {
        const std::size_t index = entry.second - first_own_node_;
        const bool is_outdated = entry.second >= first_own_node_ && (index >= is_wanted_.size() || !is_wanted_[index]);
        if (is_outdated) {
            outdated_nodes_.push_back(entry.second);
        }
        return is_outdated;
    });
}

std::uint64_t TreeBuilder::number_for(const crypto::Digest& digest) {
    const auto [entry, is_new] = own_index_.numbers.try_emplace(digest, next_node_);
    next_node_ += is_new ? 1 : 0;
    return entry->second;
}

Result<bool> TreeBuilder::open_nodes() {
    if (pending_.empty() && missing_.empty()) {
        TRY(flush());
        scan_.emplace(root_, last_version_, limits_.version_batch);
        phase_ = Phase::selecting;
        return true;
    }
    const auto own = TRY(store_.begin_read());
    const auto old = read_old();
    for (std::size_t step = 0; step < limits_.parts_per_step && !pending_.empty(); ++step) {
        const PendingNode pending = pending_.front();
        pending_.pop_front();
        const auto stored = TRY(own->get(tree_nodes.index, node_key(pending.ref.number)));
        const auto kept = stored ? read_tree_node(*own, pending.ref) : fail(Errc::not_found, "");
        if (kept && (!in_place_ || kept->compute_digest() == pending.ref.digest)) {
            keep_node(*own, pending, *kept);
        } else if (const auto body = old_body(old.get(), pending.ref.digest)) {
            ++counts_.parts_local;
            TRY(add_node(pending, *body));
        } else {
            report_missing({name_of_node(pending.level, pending.records_before), pending.ref.digest}, pending);
        }
    }
    return !pending_.empty() || missing_.empty();
}

// In a repair in place, a node can name a child that is corrupt or has been freed. It is then stored again with the
// number of the replacement, which changes neither its own number nor its digest.
void TreeBuilder::keep_node(const ReadTxn& own, const PendingNode& pending, const NodeView& node) {
    ++counts_.parts_kept;
    std::vector<std::uint64_t> numbers;
    bool has_changed = false;
    for (std::size_t i = 0; in_place_ && !node.is_leaf() && i < node.size(); ++i) {
        const NodeRef child = node.child(i);
        numbers.push_back(read_tree_node(own, child) ? child.number : number_for(child.digest));
        has_changed = has_changed || numbers.back() != child.number;
    }
    if (has_changed) {
        store_node(pending.ref, node.body(), numbers);
    }
    open_children(pending, node, numbers);
}

std::optional<ByteView> TreeBuilder::old_body(const ReadTxn* old, const crypto::Digest& digest) const {
    const auto found = old_index_.numbers.find(digest);
    if (old == nullptr || found == old_index_.numbers.end()) {
        return std::nullopt;
    }
    const auto node = read_tree_node(*old, {found->second, digest});
    return node && node->compute_digest() == digest ? std::optional(node->body()) : std::nullopt;
}

// A parent assigns the numbers of its children, so it can be stored before they have arrived.
Result<void> TreeBuilder::add_node(const PendingNode& pending, ByteView body) {
    const NodeView node = TRY(NodeView::parse_body(body));
    std::vector<std::uint64_t> numbers;
    for (std::size_t i = 0; !node.is_leaf() && i < node.size(); ++i) {
        numbers.push_back(number_for(node.child(i).digest));
    }
    store_node(pending.ref, body, numbers);
    open_children(pending, node, numbers);
    return {};
}

void TreeBuilder::store_node(const NodeRef& ref, ByteView body, const std::vector<std::uint64_t>& numbers) {
    unwritten_nodes_.emplace_back(ref.number, stored_tree_node(ref, body, numbers));
    unwritten_bytes_ += unwritten_nodes_.back().second.size();
    node_bytes_ += unwritten_nodes_.back().second.size();
}

// If `numbers` is empty, the node has its children's numbers already.
void TreeBuilder::open_children(const PendingNode& parent, const NodeView& node,
                                const std::vector<std::uint64_t>& numbers) {
    if (parent.level == root_level) {
        root_.keys = node.keys_before(node.size());
        root_.records = node.records_before(node.size());
    }
    unopened_inner_ -= parent.level > 0 ? 1 : 0;
    records_done_ += node.is_leaf() ? node.size() : 0;
    std::uint64_t before = parent.records_before;
    for (std::size_t i = 0; !node.is_leaf() && i < node.size(); ++i) {
        NodeRef child = node.child(i);
        child.number = numbers.empty() ? child.number : numbers[i];
        add_pending({child, node.level() - 1, before});
        before += child.records;
    }
}

// ---- Versions

Result<bool> TreeBuilder::select_versions() {
    const auto txn = TRY(store_.begin_read());
    const bool is_done = TRY(scan_->step(*txn, scanned_per_part * limits_.parts_per_step));
    if (is_done) {
        has_more_batches_ = scan_->has_more();
        batch_ = scan_->take_sorted();
        if (std::ranges::adjacent_find(batch_, {}, &VersionRef::id) != batch_.end()) {
            return fail(Errc::corrupted, "two records of the state's tree refer to the same version");
        }
        batch_opened_ = 0;
        phase_ = Phase::versions;
    }
    return true;
}

Result<bool> TreeBuilder::open_versions() {
    const auto old = read_old();
    std::size_t steps = 0;
    while (steps < limits_.parts_per_step && unwritten_bytes_ < limits_.transaction_bytes && append_first(old.get())) {
        ++steps;
    }
    if (window_.empty() && batch_opened_ == batch_.size()) {
        batch_ = {};
        batch_opened_ = 0;
        scan_.emplace(root_, last_version_, limits_.version_batch);
        phase_ = has_more_batches_ ? Phase::selecting : Phase::complete;
        return has_more_batches_;
    }
    for (; steps < limits_.parts_per_step && batch_opened_ < batch_.size() &&
           window_.size() < limits_.window_versions && window_bytes_ < limits_.window_bytes;
         ++steps) {
        const VersionRef& version = batch_[batch_opened_++];
        const auto is_in = [&](const SegmentView& segment) { return segment.find(version.id).has_value(); };
        const bool is_local = old && segment_of(*old, version.id).transform(is_in).value_or(false);
        window_.push_back({version, is_local});
        if (!is_local) {
            report_missing({name_of_version(version.id), version.digest}, {});
        }
    }
    return steps > 0;
}

// Returns false if the window is empty, or if its first version has to arrive from a peer.
bool TreeBuilder::append_first(const ReadTxn* old) {
    if (window_.empty()) {
        return false;
    }
    Slot& slot = window_.front();
    std::optional<ByteView> content = slot.content;
    if (std::exchange(slot.is_local, false)) {
        const TreePart part{name_of_version(slot.version.id), slot.version.digest};
        content = old != nullptr ? find_encoded_version(*old, slot.version.id).value_or(std::nullopt) : std::nullopt;
        if (!content || !is_content_of(part, *content)) {
            report_missing(part, {});
            return false;
        }
        ++counts_.parts_local;
    }
    if (!content) {
        return false;
    }
    last_version_ = slot.version.id;
    if (!in_place_) {
        unwritten_versions_.add_encoded(last_version_, *content);
    } else if (slot.content) {
        uninserted_versions_.emplace(last_version_, *slot.content);
    }
    const std::size_t added_bytes = !in_place_ || slot.content ? content->size() : 0;
    unwritten_bytes_ += added_bytes;
    version_bytes_ += added_bytes;
    window_bytes_ -= slot.content ? content->size() : 0;
    ++versions_done_;
    window_.pop_front();
    return true;
}

// ---- The stores

void TreeBuilder::report_missing(const TreePart& part, const PendingNode& node) {
    missing_.emplace_hint(missing_.end(), part.name, node);
    newly_missing_.push_back(part);
}

std::unique_ptr<ReadTxn> TreeBuilder::read_old() const {
    return old_index_.store != nullptr ? old_index_.store->begin_read().value_or(nullptr) : nullptr;
}

Result<void> TreeBuilder::flush() {
    TRY(insert_versions(store_, std::exchange(uninserted_versions_, {}), limits_.transaction_bytes));
    const auto txn = TRY(store_.begin_write());
    if (!in_place_) {
        TRY(write_tree_roots(*txn, {{target_.height, {}, next_node_, {}}, {}, TreePhase::transferring}));
    }
    std::ranges::sort(unwritten_nodes_);
    for (const auto& [number, stored] : unwritten_nodes_) {
        TRY(txn->put(tree_nodes.index, node_key(number), stored));
    }
    for (const std::uint64_t number : std::exchange(outdated_nodes_, {})) {
        TRY(txn->erase(tree_nodes.index, node_key(number)));
    }
    for (const SegmentBuilder& segment : unwritten_versions_.segments()) {
        TRY(segment.write(*txn, history_key(segment.last())));
    }
    unwritten_nodes_.clear();
    unwritten_versions_ = {};
    unwritten_bytes_ = 0;
    return txn->commit(Durability::lazy);
}

}  // namespace loyal::kvstore
