#include "kvstore/tree/tree_node.h"

#include <xxhash.h>

#include <algorithm>

#include "base/assert.h"
#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/tree_digests.h"
#include "kvstore/tree/tree_entries.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t node_head_bytes = 5, node_end_bytes = 4, node_length_bytes = 2, node_number_bytes = 8;
constexpr std::size_t child_content_bytes = sizeof(crypto::Digest) + 16;
// No valid node exceeds these bounds, which limit the work of hashing a body that a peer has sent.
constexpr std::size_t node_entries_max = 1024, node_prefix_bytes_max = 8192;

// The constants from here on determine the tree's shape, and therefore its root.
//
// With its digest, its checksum and LMDB's header, a node of this size fills a page of 4 KiB.
constexpr std::size_t node_bytes_full = 4032;
// A node can end once it has this size, or once only a few more entries would fit.
constexpr std::size_t node_bytes_enough = 3000, node_entries_spare = 4;
// Once a node can end, it grows by this many more bytes on average.
constexpr std::size_t node_bytes_to_end = 400;
// An inner node has at least `children_min` children, so that each level is smaller than the one below. Its size forces
// it to end only from `children_forced_min` children on, so that the hashes of long keys still matter.
constexpr std::size_t children_min = 2, children_forced_min = 4;

template <class T>
T load_number(ByteView bytes, std::size_t at) {
    return crypto::CanonicalReader(bytes.subspan(at)).number<T>();
}

std::unexpected<Error> malformed_tree_node() {
    return fail(Errc::corrupted, "malformed node in the state's tree");
}

}  // namespace

Bytes node_key(std::uint64_t number) {
    Bytes key;
    key.reserve(sizeof number);
    append_big_endian(key, number);
    return key;
}

Result<NodeView> NodeView::parse(ByteView encoded) {
    return parse(encoded, true);
}

Result<NodeView> NodeView::parse_body(ByteView body) {
    return parse(body, false);
}

Result<NodeView> NodeView::parse(ByteView encoded, bool has_numbers) {
    crypto::CanonicalReader in(encoded);
    NodeView node;
    const bool is_inner = in.number<std::uint8_t>() > 0;
    node.size_ = in.number<std::uint16_t>();
    node.prefix_ = in.raw(in.number<std::uint16_t>());
    node.ends_ = in.raw(node.size_ * node_end_bytes);
    if (!in.ok() || node.size_ == 0 || node.size_ > node_entries_max || node.prefix_.size() > node_prefix_bytes_max) {
        return malformed_tree_node();
    }
    node.entries_ = in.raw(node.end_of(node.size_ - 1));
    node.body_ = encoded.first(encoded.size() - in.left());
    node.children_ = in.raw(is_inner && has_numbers ? node.size_ * node_number_bytes : 0);
    if (!in.finish()) {
        return malformed_tree_node();
    }
    for (std::size_t i = 0, begin = 0; i < node.size_; ++i) {
        const std::size_t end = node.end_of(i);
        if (end > node.entries_.size() || end < begin + node_length_bytes) {
            return malformed_tree_node();
        }
        const std::size_t suffix_bytes = load_number<std::uint16_t>(node.entries_, begin);
        const std::size_t key_end = begin + node_length_bytes + suffix_bytes;
        const std::size_t key_bytes = node.prefix_.size() + suffix_bytes;
        // A key is the prefix of a node that has no other entry, so the same bound applies to it.
        if (key_end > end || key_bytes == 0 || key_bytes > node_prefix_bytes_max ||
            (is_inner && end - key_end != child_content_bytes)) {
            return malformed_tree_node();
        }
        begin = end;
    }
    return node;
}

std::size_t NodeView::end_of(std::size_t index) const {
    return load_number<std::uint32_t>(ends_, index * node_end_bytes);
}

ByteView NodeView::entry(std::size_t index) const {
    LOYAL_ASSERT(index < size_, "the index must be within the node");
    const std::size_t begin = index == 0 ? 0 : end_of(index - 1);
    return entries_.subspan(begin, end_of(index) - begin);
}

ByteView NodeView::suffix(std::size_t index) const {
    const ByteView whole = entry(index);
    return whole.subspan(node_length_bytes, load_number<std::uint16_t>(whole, 0));
}

ByteView NodeView::content(std::size_t index) const {
    const ByteView whole = entry(index);
    return whole.subspan(node_length_bytes + load_number<std::uint16_t>(whole, 0));
}

void NodeView::copy_key(std::size_t index, Bytes& key) const {
    const ByteView rest = suffix(index);
    key.resize(prefix_.size() + rest.size());
    std::ranges::copy(rest, std::ranges::copy(prefix_, key.begin()).out);
}

bool NodeView::has_key_at(std::size_t index, ByteView key) const {
    return index < size_ && text_of(key).starts_with(text_of(prefix_)) &&
           text_of(key.subspan(prefix_.size())) == text_of(suffix(index));
}

NodeRef NodeView::child(std::size_t index) const {
    LOYAL_ASSERT(!is_leaf(), "a leaf has no children");
    crypto::CanonicalReader in(content(index));
    const auto number = children_.empty() ? 0 : load_number<std::uint64_t>(children_, index * node_number_bytes);
    return {number, in.digest(), in.number<std::uint64_t>(), in.number<std::uint64_t>(), level() - 1};
}

std::size_t NodeView::lower_bound(ByteView key) const {
    if (!text_of(key).starts_with(text_of(prefix_))) {
        return key_less(key, prefix_) ? 0 : size_;
    }
    const ByteView rest = key.subspan(prefix_.size());
    std::size_t low = 0;
    for (std::size_t high = size_; low < high;) {
        if (const std::size_t middle = (low + high) / 2; key_less(suffix(middle), rest)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

std::uint64_t NodeView::keys_at(std::size_t index) const {
    if (!is_leaf()) {
        return child(index).keys;
    }
    // is_existing_key() needs only the first byte of the key.
    return is_existing_key(prefix_.empty() ? suffix(index) : prefix_, content(index)) ? 1 : 0;
}

std::uint64_t NodeView::keys_before(std::size_t count) const {
    std::uint64_t keys = 0;
    for (std::size_t i = 0; i < count; ++i) {
        keys += keys_at(i);
    }
    return keys;
}

std::uint64_t NodeView::records_before(std::size_t count) const {
    LOYAL_ASSERT(count <= size_, "the count must be within the node");
    std::uint64_t records = is_leaf() ? count : 0;
    for (std::size_t i = 0; !is_leaf() && i < count; ++i) {
        records += child(i).records;
    }
    return records;
}

crypto::Digest NodeView::compute_digest() const {
    std::vector<crypto::Digest> entries(size_);
    Bytes key;
    for (std::size_t i = 0; i < size_; ++i) {
        if (is_leaf()) {
            copy_key(i, key);
        }
        entries[i] = is_leaf() ? entry_digest(key, content(i)) : child(i).digest;
    }
    return tree_node_digest(level(), entries, tree_body_digest(body_));
}

Result<NodeView> read_tree_node(const ReadTxn& txn, const NodeRef& ref) {
    const auto corrupt = [&](const char* what) {
        return fail(Errc::corrupted, "node " + std::to_string(ref.number) + " of the state's tree " + what);
    };
    const Bytes key = node_key(ref.number);
    const auto stored = TRY(txn.get(tree_nodes.index, key));
    if (!stored) {
        return corrupt("is missing");
    }
    const ByteView content = TRY(crypto::verify_checksum(tree_nodes.name, key, *stored));
    crypto::CanonicalReader in(content);
    if (in.digest() != ref.digest) {
        return corrupt("is not the node that its parent names");
    }
    const NodeView node = TRY(NodeView::parse(in.raw(in.left())));
    if (node.level() != ref.level.value_or(node.level())) {
        return corrupt("is not one level below its parent");
    }
    return node;
}

Bytes stored_tree_node(const NodeRef& ref, ByteView body, const std::vector<std::uint64_t>& children) {
    crypto::CanonicalWriter out(sizeof(crypto::Digest) + body.size() + children.size() * node_number_bytes +
                                crypto::checksum_bytes);
    out.digest(ref.digest).raw(body);
    for (const std::uint64_t child : children) {
        out.number(child);
    }
    Bytes stored = out.take();
    crypto::append_checksum(tree_nodes.name, node_key(ref.number), stored);
    return stored;
}

// ---- NodeBuilder

bool NodeBuilder::add(ByteView key, ByteView content) {
    if (slots_.empty()) {
        prefix_bytes_ = key.size();
    } else {
        LOYAL_ASSERT(key_less(key_of(slots_.back()), key), "the entries of a node must be added in key order");
        const ByteView prefix = ByteView(data_).first(prefix_bytes_);
        if (!text_of(key).starts_with(text_of(prefix))) {
            const auto differs = std::ranges::mismatch(prefix, key);
            prefix_bytes_ = static_cast<std::size_t>(differs.in1 - prefix.begin());
        }
    }
    slots_.push_back({data_.size(), key.size(), content.size()});
    data_.append_range(key);
    data_.append_range(content);
    return ends_here();
}

bool NodeBuilder::add_child(ByteView last_key, const NodeRef& child) {
    LOYAL_ASSERT(level_ > 0, "a leaf has no children");
    children_.push_back(child.number);
    last_child_ = child;
    crypto::CanonicalWriter content(child_content_bytes);
    return add(last_key, content.digest(child.digest).numbers(child.keys, child.records).view());
}

std::size_t NodeBuilder::entry_overhead() const {
    return node_end_bytes + node_length_bytes + (level_ > 0 ? node_number_bytes : 0);
}

std::size_t NodeBuilder::encoded_bytes() const {
    return node_head_bytes + data_.size() + slots_.size() * entry_overhead() - (slots_.size() - 1) * prefix_bytes_;
}

// Content-defined boundaries: a key's hash decides whether the node ends with it. After an insertion or a deletion,
// the following nodes therefore soon end at the same keys as before, and need not be rewritten.
bool NodeBuilder::ends_here() const {
    const Slot& last = slots_.back();
    const std::size_t whole_entry = entry_overhead() + last.key_bytes + last.content_bytes;
    const std::size_t entry = whole_entry - (slots_.size() > 1 ? prefix_bytes_ : 0);
    const std::size_t bytes = encoded_bytes();
    const bool is_small = bytes < node_bytes_enough && bytes + node_entries_spare * whole_entry < node_bytes_full;
    if (is_small || (level_ > 0 && slots_.size() < children_min)) {
        return false;
    }
    if (bytes + entry > node_bytes_full && (level_ == 0 || slots_.size() >= children_forced_min)) {
        return true;
    }
    const ByteView key = key_of(last);
    return XXH3_64bits_withSeed(key.data(), key.size(), level_) % node_bytes_to_end <
           std::min(entry, node_bytes_to_end / 2);
}

NodeBuilder::Built NodeBuilder::take(std::uint64_t number) {
    LOYAL_ASSERT(!slots_.empty(), "a node must have an entry");
    LOYAL_ASSERT(children_.size() == (level_ > 0 ? slots_.size() : 0), "each entry of an inner node must have a child");
    crypto::CanonicalWriter out(sizeof(crypto::Digest) + encoded_bytes() + crypto::checksum_bytes);
    out.digest({});  // filled in below
    out.numbers(static_cast<std::uint8_t>(level_), static_cast<std::uint16_t>(slots_.size()),
                static_cast<std::uint16_t>(prefix_bytes_));
    out.raw(ByteView(data_).first(prefix_bytes_));
    std::size_t end = 0;
    for (const Slot& slot : slots_) {
        end += node_length_bytes + slot.key_bytes - prefix_bytes_ + slot.content_bytes;
        out.number(static_cast<std::uint32_t>(end));
    }
    for (const Slot& slot : slots_) {
        const std::size_t suffix_bytes = slot.key_bytes - prefix_bytes_;
        out.number(static_cast<std::uint16_t>(suffix_bytes));
        out.raw(ByteView(data_).subspan(slot.begin + prefix_bytes_, suffix_bytes + slot.content_bytes));
    }
    for (const std::uint64_t child : children_) {
        out.number(child);
    }
    const auto node = NodeView::parse(out.view().subspan(sizeof(crypto::Digest)));
    LOYAL_ASSERT(node.has_value(), "a node that was just encoded must parse");
    const ByteView last_key = key_of(slots_.back());
    Built built{{number, node->compute_digest(), node->keys_before(node->size()), node->records_before(node->size())},
                Bytes(last_key.begin(), last_key.end()),
                out.take()};
    std::ranges::copy(built.ref.digest.bytes, built.stored.begin());
    crypto::append_checksum(tree_nodes.name, node_key(number), built.stored);
    slots_.clear();
    data_.clear();
    children_.clear();
    return built;
}

}  // namespace loyal::kvstore
