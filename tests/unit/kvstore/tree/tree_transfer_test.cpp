// State transfer in format 3: TreeFetch and TreeBuilder against three peers that serve one state.
#include "crypto/canonical.h"
#include "kvstore/state/conversion.h"
#include "kvstore/transfer/serve_state.h"
#include "kvstore/transfer/tree_fetch.h"
#include "tests/unit/kvstore/tree/stepped_state.h"

namespace loyal::kvstore::test {
namespace {

using consensus::Height;
using consensus::ReplicaIndex;
using consensus::StateChunk;
using consensus::StatePart;
using consensus::StateRequest;

class MerkleStateTransfer : public testing::Test {
 protected:
    static constexpr std::uint64_t interval = 4;
    // Changes a peer's response, or returns false to withhold it.
    using Fault = std::function<bool(StateChunk&)>;

    MerkleStateTransfer() { next_checkpoint(); }

    // Long keys make the tree three levels deep.
    void next_checkpoint() {
        for (std::uint64_t block = 0; block < interval; ++block) {
            std::vector<Operation> operations;
            for (int i = 0; i < 100; ++i) {
                const std::string key = std::to_string(dice_.below(500)) + std::string(250, 'k');
                operations.push_back(dice_.one_in(8) ? Operation(del(key))
                                                     : put(key, std::string(dice_.below(300), 'v')));
            }
            if (source_->revision() > Revision(50)) {
                operations.emplace_back(Compact{source_->revision().minus(50)});
            }
            source_.write(std::move(operations));
        }
        source_.work();
        target_ = source_.checkpoints->roots().back();
    }

    [[nodiscard]] Result<void> begin(Store* old = nullptr) {
        FetchOptions options;
        options.self = ReplicaIndex(3);
        options.replicas = 4;
        options.names_per_request = 8;
        fetch_.emplace(options, target_, TRY(TreeBuilder::begin(store_, old, target_, limits_)));
        return {};
    }

    // Returns false once the transfer has ended.
    bool step() {
        fetch_->tick(now_ms_ += 50);
        while (fetch_->work()) {
        }
        auto requests = fetch_->take_requests();
        std::shuffle(requests.begin(), requests.end(), std::mt19937_64(dice_.next()));
        for (const auto& [peer, request] : requests) {
            ServedPart served = serve_state_part(*source_.checkpoints, request);
            EXPECT_FALSE(served.error);
            if (peer != ReplicaIndex(0) || !fault_ || fault_(served.chunk)) {
                fetch_->on_chunk(peer, served.chunk);
            }
        }
        return !fetch_->done() && !fetch_->failed();
    }

    void finish() {
        for (int steps = 0; step(); ++steps) {
            ASSERT_LT(steps, 20'000);
        }
        ASSERT_TRUE(fetch_->done()) << fetch_->failed()->message;
        StateMachineOptions options = WrittenState::options_with(interval);
        options.formats = StateFormats::always(StateFormat::tree);
        const auto machine = must(StateMachine::open(store_, options));
        EXPECT_EQ(roots_in(store_).kept.at(0).node.digest, target_.root);
        EXPECT_EQ(machine->executed(), target_.height);
        EXPECT_TRUE(machine->executed() != source_->executed() || history_of(*machine) == history_of(*source_));
        EXPECT_TRUE(holds_only_what_is_needed(store_));
    }

    [[nodiscard]] std::size_t parts() {
        const TreeContents contents = TreeContents::needed_in(store_);
        return contents.nodes.size() + contents.versions.size();
    }

    static constexpr std::size_t request_id_bytes = 8;
    static Fault changing(const std::function<void(Bytes&)>& change) {
        return [change](StateChunk& chunk) {
            Bytes content = *chunk.content;
            change(content);
            chunk.content = std::make_shared<const Bytes>(std::move(content));
            return true;
        };
    }

    Dice dice_{1};
    WrittenState source_{interval};
    StateRoot target_;
    MemoryStore store_;
    TreeBuilderLimits limits_{.transaction_bytes = 30'000,
                              .window_bytes = 10'000,
                              .window_versions = 100,
                              .version_batch = 100,
                              .parts_per_step = 16};
    std::optional<TreeFetch> fetch_;
    Fault fault_;
    std::uint64_t now_ms_ = 0;
};

TEST_F(MerkleStateTransfer, state_transfer_fetches_each_record_of_a_checkpoint_exactly_once) {
    must(begin());
    EXPECT_EQ(stored_format(store_, {Height(1)}).error().code, Errc::unavailable);
    finish();
    EXPECT_EQ(fetch_->progress().records_fetched, parts());
    EXPECT_EQ(fetch_->progress().buckets_done, fetch_->progress().buckets_total);
    EXPECT_EQ(begin().error().code, Errc::conflict) << "the store now holds a complete state";
}

TEST_F(MerkleStateTransfer, drops_a_peer_that_changes_any_byte_or_omits_a_part) {
    for (int round = 0; round < 24 && !HasFailure(); ++round) {
        int honest_responses = round / 2;
        const Fault lie = changing([&](Bytes& content) {
            if (round % 3 == 0) {
                content[request_id_bytes + dice_.below(content.size() - request_id_bytes)] ^=
                    static_cast<std::uint8_t>(1U << dice_.below(8));
            } else if (round % 3 == 1) {
                const std::size_t first = request_id_bytes + 4 + decode_tree_parts(content, 8).value().front().size();
                content.resize(first < content.size() ? first : 0);
            } else {
                content.insert(content.end(), {0, 0, 0, 0});
            }
        });
        fault_ = [&](StateChunk& chunk) { return honest_responses-- > 0 || lie(chunk); };
        store_ = MemoryStore();
        must(begin());
        finish();
        const std::vector<DroppedPeer> dropped = fetch_->take_dropped();
        ASSERT_EQ(dropped.size(), 1U) << round;
        EXPECT_EQ(dropped.front().peer, ReplicaIndex(0));
    }
}

TEST_F(MerkleStateTransfer, does_not_blame_a_peer_for_responses_to_an_earlier_transfer) {
    std::vector<StateChunk> earlier;
    fault_ = [&](StateChunk& chunk) {
        earlier.push_back(chunk);
        return true;
    };
    must(begin());
    while (earlier.size() < 20) {
        ASSERT_TRUE(step());
    }
    // The next transfer uses the same tags, and gets a response to the first one ahead of each of its own.
    fault_ = [&](StateChunk& chunk) {
        if (!earlier.empty()) {
            earlier.back().index = chunk.index;
            fetch_->on_chunk(ReplicaIndex(0), earlier.back());
            earlier.pop_back();
        }
        return true;
    };
    store_ = MemoryStore();
    must(begin());
    finish();
    EXPECT_TRUE(earlier.empty());
    EXPECT_GT(fetch_->progress().unsolicited, 0U);
    EXPECT_TRUE(fetch_->take_dropped().empty());
}

TEST_F(MerkleStateTransfer, completes_although_a_peer_puts_a_false_request_id_into_every_response) {
    fault_ = changing([](Bytes& content) { content.front() ^= 1U; });
    must(begin());
    finish();
    EXPECT_GT(fetch_->progress().unsolicited, 0U);
    EXPECT_EQ(fetch_->progress().records_fetched, parts());
}

TEST_F(MerkleStateTransfer, uses_late_responses_and_does_not_hold_them_against_the_peer) {
    std::vector<StateChunk> withheld;
    fault_ = [&](StateChunk& chunk) {
        withheld.push_back(chunk);
        return false;
    };
    must(begin());
    while (fetch_->progress().late < 20 && step()) {
        if (fetch_->progress().late > 0) {
            for (const StateChunk& chunk : std::exchange(withheld, {})) {
                fetch_->on_chunk(ReplicaIndex(0), chunk);
            }
        }
    }
    finish();
    EXPECT_GT(fetch_->progress().late, 0U);
    EXPECT_EQ(fetch_->progress().unsolicited, 0U);
    EXPECT_EQ(fetch_->progress().records_fetched, parts());
}

TEST_F(MerkleStateTransfer, an_unresponsive_peer_does_not_make_state_transfer_buffer_more_and_more_data) {
    limits_.window_versions = 100'000;
    limits_.version_batch = 100'000;
    const auto builder = must(TreeBuilder::begin(store_, nullptr, target_, limits_));
    const KeptTree tree = must(source_.checkpoints->tree(target_.height));
    std::optional<TreePartName> withheld;
    std::size_t buffered = 0;
    std::deque<TreePart> missing;
    do {
        while (must(builder->work())) {
        }
        std::ranges::copy(builder->take_missing(), std::back_inserter(missing));
        ASSERT_FALSE(missing.empty());
        const TreePartName name = missing.front().name;
        missing.pop_front();
        if (!names_node(name) && !withheld) {
            withheld = name;
            continue;
        }
        const Bytes response = must(read_tree_parts(tree, {name}, 1));
        must(builder->put(name, decode_tree_parts(response, 1).value().front()));
        buffered += names_node(name) ? 0 : response.size();
    } while (missing.empty() || builder->may_request(missing.front().name));
    EXPECT_LT(buffered, limits_.window_bytes + 1'000);
    EXPECT_TRUE(builder->may_request(withheld.value()));
}

TEST_F(MerkleStateTransfer, state_transfer_resumes_after_a_crash_at_any_commit_even_toward_a_newer_checkpoint) {
    const StateRoot first = target_;
    ASSERT_TRUE(source_.checkpoints->tree(first.height));
    next_checkpoint();
    const StateRoot second = target_;
    std::uint64_t kept = 0;
    for (std::size_t commits = 1; !HasFailure(); ++commits) {
        store_ = MemoryStore();
        store_.commits_left = commits;
        target_ = first;
        must(begin());
        while (step()) {
        }
        if (fetch_->done()) {
            break;
        }
        store_.crash(dice_.below(2));
        target_ = commits % 2 == 0 ? first : second;
        must(begin());
        finish();
        kept += fetch_->progress().records_kept;
    }
    EXPECT_GT(kept, 0U);
}

TEST_F(MerkleStateTransfer, an_interrupted_state_transfer_refuses_to_resume_toward_an_older_checkpoint) {
    const StateRoot older = target_;
    next_checkpoint();
    must(begin());
    target_ = older;
    EXPECT_EQ(begin().error().code, Errc::conflict);
}

TEST_F(MerkleStateTransfer, switches_to_a_newer_checkpoint_at_any_moment) {
    for (int steps = 0; steps < 12 && !HasFailure(); steps += 2) {
        store_ = MemoryStore();
        must(begin());
        for (int i = 0; i < steps; ++i) {
            ASSERT_TRUE(step());
        }
        const Height old = target_.height;
        next_checkpoint();
        if (steps % 4 == 0) {
            must(release_tree_roots(source_.store, old.next()));
        }
        fetch_->want(target_);
        finish();
    }
}

TEST_F(MerkleStateTransfer, the_nodes_of_abandoned_checkpoints_do_not_pile_up) {
    const auto builder = must(TreeBuilder::begin(store_, nullptr, target_, limits_));
    std::size_t nodes_max = 0;
    for (int round = 0; round < 6; ++round) {
        std::size_t nodes = 0;
        for (bool has_nodes = true; has_nodes;) {
            while (must(builder->work())) {
            }
            for (const TreePart& part : builder->take_missing()) {
                if (has_nodes = names_node(part.name); has_nodes) {
                    const Bytes response =
                        must(read_tree_parts(must(source_.checkpoints->tree(target_.height)), {part.name}, 1));
                    must(builder->put(part.name, decode_tree_parts(response, 1).value().front()));
                    ++nodes;
                }
            }
        }
        nodes_max = std::max(nodes_max, nodes);
        next_checkpoint();
        must(builder->retarget(target_));
    }
    EXPECT_LT(store_.tables[tree_nodes.index].size(), 2 * nodes_max);
}

TEST_F(MerkleStateTransfer, repairs_a_flipped_bit_by_fetching_only_the_damaged_part) {
    for (int round = 0; round < 30 && !HasFailure(); ++round) {
        must(release_tree_roots(source_.store, target_.height));
        MemoryStore old = source_.store;
        ASSERT_TRUE(holds_only_what_is_needed(old));
        MemoryStore::Table& table = old.tables[(round % 2 == 0 ? tree_nodes : tree_versions).index];
        // The last node is the root, and the second half of a segment is behind its index.
        Bytes& value =
            std::prev(table.end(), round == 0 ? 1 : 1 + static_cast<std::ptrdiff_t>(dice_.below(table.size())))->second;
        value[value.size() - 1 - dice_.below(value.size() / (round % 2 == 0 ? 1 : 2))] ^= 4U;
        store_ = MemoryStore();
        must(begin(&old));
        finish();
        EXPECT_EQ(fetch_->progress().records_fetched, 1U) << round;
    }
}

TEST_F(MerkleStateTransfer, state_transfer_reports_corruption_if_the_disk_loses_an_already_fetched_record) {
    must(begin());
    while (store_.tables[tree_versions.index].size() < 2) {
        ASSERT_TRUE(step());
    }
    store_.tables[tree_versions.index].erase(store_.tables[tree_versions.index].begin());
    while (step()) {
    }
    EXPECT_EQ(fetch_->failed().value().code, Errc::corrupted);
}

TEST_F(MerkleStateTransfer, a_request_for_an_arbitrary_node_id_is_never_reported_as_local_corruption) {
    std::size_t served = 0;
    for (int round = 0; round < 3'000; ++round) {
        TreePartName name = dice_.one_in(2) ? name_of_node(dice_.below(5), dice_.below(3) * dice_.below(300))
                                            : name_of_version({Revision(dice_.below(500)), 0});
        if (dice_.one_in(2)) {
            name[dice_.below(name.size())] = static_cast<std::uint8_t>(dice_.next());
        }
        const ServedPart part = serve_state_part(*source_.checkpoints, {target_.height, StatePart::records, 0, {name}});
        ASSERT_FALSE(part.error) << part.error->message;
        served += part.chunk.available ? 1 : 0;
    }
    EXPECT_GT(served, 100U);
    EXPECT_FALSE(serve_state_part(*source_.checkpoints, {target_.height, StatePart::subtree, 0, {}}).chunk.available);
}

}  // namespace
}  // namespace loyal::kvstore::test
