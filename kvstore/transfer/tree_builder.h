// TreeBuilder assembles a certified state of format 3 in a store, and tells its caller which parts to fetch (protocol
// rule S6). It works in two phases:
//
// 1. It descends the tree from the root. Each node is identified by the digest in its parent.
// 2. It appends the versions that the leaves refer to, in the order of their IDs. A version is one change of one key.
//
// To "open" a part (a node or a version) is to look for it locally, and to report it as missing if it is not there.
// open_children() only queues a node's children for that step.
//
// A part is not fetched if the destination has it from an earlier target or attempt, or if it can be read from the
// replica's old state. A transfer can therefore be resumed, and a corrupt record costs the transfer of that record.
// Until finish() succeeds, StateMachine::open rejects the store.
//
// A builder can also repair a state in its own store. It then verifies the parts where they are, and writes only those
// that it fetches. Until finish(), the store keeps its checkpoints and every intact part of them.
//
// The class is not thread-safe. Methods fail with Errc::corrupted or with the errors of the destination store, after
// which the object must be discarded.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "kvstore/transfer/tree_parts.h"
#include "kvstore/transfer/tree_repair.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/version_scan.h"

namespace loyal::kvstore {

struct TreeBuilderLimits {
    std::size_t transaction_bytes = std::size_t{16} << 20U;
    // Limits on the versions that have been requested, or that wait for one with a lower ID.
    std::size_t window_bytes = std::size_t{32} << 20U;
    std::size_t window_versions = 65'536;
    std::size_t version_batch = version_batch_default;
    std::size_t parts_per_step = 256;
};

struct TreeBuildProgress {
    double fraction = 0;  // An estimate, from 0 to 1.
    // Fetched parts came from peers. Local parts were read from the old state (in a repair in place, this includes the
    // intact versions). Kept parts are nodes that the destination store already had.
    std::uint64_t parts_fetched = 0, parts_local = 0, parts_kept = 0;
    std::uint64_t bytes_left = 0;  // An estimate of what the current phase has yet to write.
};

class TreeBuilder {
 public:
    // `store` must be empty or hold an interrupted transfer to a state that is not newer; otherwise the call fails with
    // Errc::conflict. `old` may be null, and may be corrupt. Both stores must outlive the builder.
    [[nodiscard]] static Result<std::unique_ptr<TreeBuilder>> begin(Store& store, Store* old, const StateRoot& target,
                                                                    const TreeBuilderLimits& limits = {});
    // Repairs the state in `store`, or replaces it with an older or newer one. The caller must have checked the store
    // with can_repair_in_place(), and must meet the conditions of tree_repair.h.
    [[nodiscard]] static std::unique_ptr<TreeBuilder> begin_in_place(Store& store, const StateRoot& target,
                                                                     const TreeBuilderLimits& limits = {});
    // Returns true if the store holds nodes of a tree, and nothing of format 2.
    [[nodiscard]] static Result<bool> can_repair_in_place(Store& store);
    // Fails with Errc::conflict if the store holds any part of a tree, so that a state of format 2 cannot be built in
    // it.
    [[nodiscard]] static Result<void> check_has_no_tree(Store& store);
    // Switches to a newer state. The parts that were missing are not needed any more.
    [[nodiscard]] Result<void> retarget(const StateRoot& target);

    // Does a bounded step of local work. Returns false if it can continue only after put(), or if is_complete().
    [[nodiscard]] Result<bool> work();
    // Returns the parts that have been found missing since the last call.
    [[nodiscard]] std::vector<TreePart> take_missing() { return std::exchange(newly_missing_, {}); }
    [[nodiscard]] bool is_missing(const TreePartName& name) const { return missing_.contains(name); }
    // Returns false if the part should not be requested yet, because too much data waits for an earlier one.
    [[nodiscard]] bool may_request(const TreePartName& name) const;
    // Supplies a missing part, which the caller has verified with is_content_of().
    [[nodiscard]] Result<void> put(const TreePartName& name, ByteView content);

    [[nodiscard]] bool is_complete() const { return phase_ == Phase::complete; }
    // Verifies the complete state and makes it usable (tree_sweep.h). The time is proportional to the state's size.
    [[nodiscard]] Result<void> finish();
    [[nodiscard]] TreeBuildProgress progress() const;

 private:
    enum class Phase : std::uint8_t { indexing, nodes, selecting, versions, complete };
    // Finds the nodes of a store by digest. It does not trust them.
    struct NodeIndex {
        Store* store = nullptr;
        std::map<crypto::Digest, std::uint64_t> numbers = {};
        Bytes last_key = {};
        bool is_complete = false;
        void read_more(std::size_t count);
    };
    struct PendingNode {
        NodeRef ref;
        std::size_t level = 0;
        std::uint64_t records_before = 0;
    };
    struct Slot {
        VersionRef version;
        bool is_local = false;  // If true, the version is copied from the old store when its turn comes.
        std::optional<Bytes> content = {};
    };

    TreeBuilder(Store& store, Store* old, const TreeBuilderLimits& limits)
        : store_(store), limits_(limits), own_index_{&store}, old_index_{old} {}

    [[nodiscard]] Result<void> index_intact_nodes();
    void start_nodes();
    void add_pending(const PendingNode& node);
    void drop_outdated_nodes();
    [[nodiscard]] Result<bool> open_nodes();
    void keep_node(const ReadTxn& own, const PendingNode& pending, const NodeView& node);
    [[nodiscard]] std::optional<ByteView> old_body(const ReadTxn* old, const crypto::Digest& digest) const;
    [[nodiscard]] std::uint64_t number_for(const crypto::Digest& digest);
    [[nodiscard]] Result<void> add_node(const PendingNode& pending, ByteView body);
    void store_node(const NodeRef& ref, ByteView body, const std::vector<std::uint64_t>& numbers);
    void open_children(const PendingNode& parent, const NodeView& node, const std::vector<std::uint64_t>& numbers);

    [[nodiscard]] Result<bool> select_versions();
    [[nodiscard]] Result<bool> open_versions();
    [[nodiscard]] bool append_first(const ReadTxn* old);
    void report_missing(const TreePart& part, const PendingNode& node);
    [[nodiscard]] std::unique_ptr<ReadTxn> read_old() const;
    [[nodiscard]] Result<void> flush();

    Store& store_;
    const TreeBuilderLimits limits_;
    NodeIndex own_index_, old_index_;
    bool in_place_ = false;  // If true, the old store is `store_` itself.
    // Nodes with lower numbers were in the store before a repair in place began, and stay until finish().
    std::uint64_t first_own_node_ = 0;
    Phase phase_ = Phase::indexing;
    StateRoot target_;
    NodeRef root_;
    std::uint64_t next_node_ = 1;
    std::map<TreePartName, PendingNode> missing_;  // The node is meaningless for the name of a version.
    std::vector<TreePart> newly_missing_;

    std::deque<PendingNode> pending_;  // The nodes whose parent is known, and that have not been looked for yet.
    std::vector<bool> is_wanted_;      // By number from `first_own_node_` on: whether the node belongs to the target.
    std::size_t unopened_inner_ = 0;   // If it is 0, all nodes of the target are known.
    std::uint64_t records_done_ = 0;

    // The ID of the last appended version; scans resume after it. retarget() keeps it, because a newer state needs no
    // version with a lower ID that the previous target did not need too.
    ChangeId last_version_;
    std::optional<VersionScan> scan_;
    std::vector<VersionRef> batch_;
    std::size_t batch_opened_ = 0;
    bool has_more_batches_ = false;
    std::deque<Slot> window_;       // The opened versions that have not been appended yet.
    std::size_t window_bytes_ = 0;  // The total size of the contents in `window_`.
    std::uint64_t versions_done_ = 0;

    // What the next transaction will write.
    std::vector<std::pair<std::uint64_t, Bytes>> unwritten_nodes_;
    std::vector<std::uint64_t> outdated_nodes_;
    VersionBuffer unwritten_versions_;  // Appended to the history as new segments.
    // A repair in place uses this instead: it inserts the fetched versions among those that the store already has.
    EncodedVersions uninserted_versions_;
    std::size_t unwritten_bytes_ = 0;
    std::uint64_t node_bytes_ = 0, version_bytes_ = 0;  // What has been added for `records_done_` and `versions_done_`.
    TreeBuildProgress counts_;
};

}  // namespace loyal::kvstore
