// Replicas of different releases in one cluster: each knows the execution rules of its own release, and refuses blocks
// that name newer ones (protocol.md N2).
#include <gtest/gtest.h>

#include "consensus/core/feature_versions.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test {
namespace {

constexpr std::uint8_t previous = feature_version_newest - 1;

// By default, the new release still makes the blocks of `previous`, so that a rolling upgrade has an activation.
class Upgrade {
    // The cores are made with these.
    Members old_;
    std::uint8_t old_version_, oldest_made_;
    std::map<std::size_t, std::function<void(Options&)>> tunes_;

 public:
    explicit Upgrade(const std::vector<std::string>& rules_off, Members old = {0, 1, 2, 3},
                     std::uint8_t old_version = previous, std::uint8_t oldest_made = previous)
        : old_(std::move(old)), old_version_(old_version), oldest_made_(oldest_made), timed(shape(rules_off)) {
        timed.network = [this](const Packet& packet) -> std::optional<std::uint64_t> {
            const bool is_for_old = old_.contains(packet.to.value);
            const bool is_refused = old_version_ < oldest_made_ && old_.contains(packet.from.value) && !is_for_old;
            return is_refused || (is_for_old && is_new(packet.message)) ? std::nullopt : std::optional(1UL);
        };
    }

    void restart_as_new(std::size_t replica, const std::function<void(Options&)>& tune = [](Options&) {}) {
        old_.erase(replica);
        tunes_[replica] = tune;
        timed.cluster.restart(replica);
        timed.run(1'000);
    }
    // True: all that are up execute it within two seconds.
    bool write(const std::string& text) {
        ++seq_;
        for (std::size_t i = 0; i < 4; ++i) {
            timed.cluster.submit(i, text, seq_);
        }
        return timed.run_until(
            [&] {
                for (std::size_t i = 0; i < 4; ++i) {
                    if (!timed.down.contains(i) && !timed.cluster.executed_text(i, text)) {
                        return false;
                    }
                }
                return true;
            },
            2'000);
    }
    [[nodiscard]] int newest_feature_version() const {
        return timed.cluster.replicas[1].executed_ever.rbegin()->second->header.feature_version;
    }

    TimedCluster timed;

 private:
    Shape shape(const std::vector<std::string>& rules_off) {
        Shape shape = shape_of(rules_off, {});
        shape.tune = [this](Options& options) {
            options.tenure_ms = 0;
            options.oldest_made = oldest_made_;
            if (old_.contains(options.self.value)) {
                options.feature_version = old_version_;
            } else if (const auto tune = tunes_.find(options.self.value); tune != tunes_.end()) {
                options.upgrade.directory_version = old_version_;
                tune->second(options);
            }
        };
        return shape;
    }
    // True if the old release rejects the message.
    [[nodiscard]] bool is_new(const PeerMessage& message) const {
        if (const auto* proposal = std::get_if<Propose>(&message)) {
            return proposal->block->header.feature_version > old_version_;
        }
        const auto* blocks = std::get_if<Blocks>(&message);
        return blocks != nullptr &&
               std::any_of(blocks->blocks.begin(), blocks->blocks.end(),
                           [&](const BlockPtr& block) { return block->header.feature_version > old_version_; });
    }

    std::uint64_t seq_ = 0;
};

// R1 is new and leads. Were it to name its newest rules, nobody would take its blocks.
TEST(ConsensusRollingUpgrade, an_upgraded_primary_keeps_the_old_feature_version_in_a_mixed_cluster) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Upgrade cluster(off);
            EXPECT_TRUE(cluster.write("old"));
            cluster.restart_as_new(1);
            cluster.timed.down = {0};
            EXPECT_TRUE(cluster.timed.run_until([&] { return cluster.timed.all_in(View(1)); }, 5'000));
            cluster.timed.down = {};
            cluster.timed.run(500);
            return !cluster.write("mixed") || cluster.timed.highest_view() > View(1);
        },
        {"N2-rules"});
}

TEST(ConsensusRollingUpgrade, the_feature_version_rises_when_the_last_replica_is_upgraded) {
    Upgrade cluster({});
    ASSERT_TRUE(cluster.write("old"));
    for (const std::size_t replica : {3UL, 2UL, 1UL}) {
        cluster.restart_as_new(replica);
        ASSERT_TRUE(cluster.write("without " + std::to_string(replica)));
        EXPECT_EQ(cluster.newest_feature_version(), previous);
    }
    EXPECT_EQ(cluster.timed.cluster.status(1).feature_version.waits_for, bit_of(0));
    cluster.restart_as_new(0);
    EXPECT_EQ(cluster.newest_feature_version(), feature_version_newest) << "nobody has to write for it";
    EXPECT_EQ(cluster.timed.cluster.status(1).feature_version.in_force, feature_version_newest);
    EXPECT_TRUE(cluster.write("new"));
}

// Nothing is written yet, so R0 and R1 begin with blocks that R2 and R3 refuse. R2 leads the third view and has to read
// their view changes.
TEST(ConsensusRollingUpgrade, a_new_cluster_of_two_releases_starts_at_the_older_feature_version) {
    Upgrade cluster({}, {2, 3});
    cluster.write("first");
    ASSERT_TRUE(cluster.timed.run_until([&] { return cluster.timed.cluster.executed_text(1, "first"); }, 20'000));
    EXPECT_TRUE(cluster.write("second"));
    EXPECT_EQ(cluster.newest_feature_version(), previous);
}

// R0 alone says that it is old, which could be a lie, but there is no quorum without it.
TEST(ConsensusRollingUpgrade, a_new_cluster_of_two_releases_begins_although_a_member_is_down) {
    Upgrade cluster({}, {0, 3});
    cluster.timed.down = {3};
    cluster.write("first");
    ASSERT_TRUE(cluster.timed.run_until([&] { return cluster.timed.cluster.executed_text(1, "first"); }, 60'000));
    EXPECT_EQ(cluster.newest_feature_version(), previous);
}

// R0 proposes a first block by old rules, and from then on claims that it knows no others.
TEST(ConsensusRollingUpgrade, a_faulty_first_primary_cannot_start_a_new_cluster_below_the_oldest_feature_version) {
    for (const std::uint8_t version : {std::uint8_t{0}, feature_version_lease_time, previous}) {
        expect_rule_matters(
            [version](const std::vector<std::string>& off) {
                TestCluster cluster(shape_of(off, {0}));
                cluster.shape.feature_version = version;
                const BlockPtr first = cluster.block(0, View(0), cluster.genesis(), Hlc(), "first");
                const Members correct{1, 2, 3};
                for (const std::size_t i : correct) {
                    cluster.inject(0, i, Heartbeat{});
                    cluster.inject(0, i, Propose{first, Height()});
                    cluster.submit(i, "second", 2);
                }
                cluster.run(200, correct);
                EXPECT_TRUE(cluster.executed_text(1, "second"));
                return cluster.replicas[1].executed.at(0)->header.feature_version != feature_version_newest;
            },
            {"N3-oldest"});
    }
}

TEST(ConsensusRollingUpgrade, status_reports_the_committed_feature_version_even_if_the_latest_block_header_is_missing) {
    const TestCluster keys(shape_of({}));
    const consensus::Setup setup(Options{}, *keys.verifier, *keys.signers[0]);
    FeatureVersions versions(setup);
    Header header;
    header.height = Height(5);
    header.feature_version = feature_version_tree;
    versions.committed(&header);
    EXPECT_EQ(versions.status(nullptr, 0).in_force, feature_version_tree);
}

// R3 is down and reports no version.
TEST(ConsensusRollingUpgrade, a_cluster_upgraded_before_its_first_write_starts_at_the_oldest_feature_version) {
    for (const std::uint8_t from : {std::uint8_t{0}, feature_version_tree, previous}) {
        Shape shape = shape_of({});
        shape.tune = [from](Options& options) {
            options.upgrade.directory_version = from;
            options.oldest_made = previous;
        };
        TestCluster cluster(shape);
        const Members up{0, 1, 2};
        cluster.run(50, up);
        EXPECT_EQ(cluster.replicas[0].executed.empty(), from == previous) << "its release rejects an empty block";
        EXPECT_EQ(cluster.status(0).feature_version.in_force, previous);
        cluster.submit(0, "first");
        cluster.run(20, up);
        ASSERT_TRUE(cluster.executed_text(1, "first"));
        EXPECT_EQ(cluster.replicas[1].executed.front()->header.feature_version, previous);
    }
}

// Returns true if the replica has logged a block that its old release could not open.
bool has_logged_new_block(const Upgrade& cluster, std::size_t replica) {
    return std::ranges::any_of(cluster.timed.cluster.replicas[replica].log, [](const LogRecord& record) {
        const auto* block = std::get_if<BlockRecord>(&record);
        return block != nullptr && block->block->header.feature_version >= feature_version_oldest_made;
    });
}

// Only R0 commits the last old block before all replicas stop. R0 then stays down, so the others have to find it.
TEST(ConsensusUpgradeOfOldBlocks, a_view_change_keeps_an_old_block_that_only_one_replica_has_committed) {
    for (std::uint8_t version = 0; version < feature_version_oldest_made; ++version) {
        SCOPED_TRACE(+version);
        Upgrade cluster({}, {0, 1, 2, 3}, version, feature_version_oldest_made);
        ASSERT_TRUE(cluster.write("old"));
        cluster.timed.run(500);
        TestCluster& replicas = cluster.timed.cluster;
        const Height last = replicas.status(0).committed.height.next();
        const auto network = std::exchange(cluster.timed.network, [&](const Packet& packet) {
            const auto* vote = std::get_if<Vote>(&packet.message);
            const bool commits = vote != nullptr && (vote->com.height == last || packet.from.value == 3);
            const bool is_passed = is<Propose>(packet) || (vote != nullptr && (!commits || packet.to.value == 0));
            return is_passed ? std::optional(1UL) : std::nullopt;
        });
        replicas.submit(0, "tail", 100);
        ASSERT_TRUE(cluster.timed.run_until([&] { return replicas.executed_text(0, "tail"); }, 200));
        ASSERT_FALSE(replicas.executed_text(1, "tail") || replicas.executed_text(2, "tail"));
        cluster.timed.network = network;
        cluster.timed.down = {0, 1, 2, 3};
        for (const std::size_t replica : {1UL, 2UL, 3UL}) {
            cluster.restart_as_new(replica);
        }
        cluster.timed.down = {0};
        ASSERT_TRUE(cluster.timed.run_until([&] { return replicas.executed_text(1, "tail"); }, 20'000));
        ASSERT_TRUE(cluster.write("new"));
        EXPECT_EQ(replicas.replicas[1].executed_ever.at(last)->header.feature_version, version);
        EXPECT_EQ(cluster.newest_feature_version(), feature_version_oldest_made) << "although R0 is down";
        replicas.check_agreement();
    }
}

// R1 leads the first view after the restart, and sends only heartbeats.
TEST(ConsensusUpgradeOfOldBlocks, an_idle_primary_cannot_keep_the_chain_at_an_old_feature_version) {
    Upgrade cluster({}, {0, 1, 2, 3}, feature_version_oldest_made - 1, feature_version_oldest_made);
    ASSERT_TRUE(cluster.write("old"));
    cluster.timed.network = [](const Packet& packet) {
        const bool is_withheld = packet.from.value == 1 && !is<Heartbeat>(packet) && !is<NewView>(packet);
        return is_withheld ? std::nullopt : std::optional(1UL);
    };
    cluster.timed.down = {0, 1, 2, 3};
    for (const std::size_t replica : {0UL, 1UL, 2UL, 3UL}) {
        cluster.restart_as_new(replica);
    }
    cluster.timed.down = {};
    ASSERT_TRUE(cluster.timed.run_until([&] { return cluster.timed.all_in(View(1)); }, 10'000));
    EXPECT_TRUE(cluster.timed.run_until(
        [&] { return cluster.timed.cluster.status(2).feature_version.in_force >= feature_version_oldest_made; },
        10'000));
}

// R0 leads view 0, and R1 the next view.
TEST(ConsensusUpgradeOfOldBlocks, replicas_can_roll_back_until_a_quorum_runs_the_new_release) {
    Upgrade cluster({}, {0, 1, 2, 3}, feature_version_oldest_made - 1, feature_version_oldest_made);
    ASSERT_TRUE(cluster.write("old"));
    for (const std::size_t replica : {1UL, 0UL}) {
        cluster.restart_as_new(replica);
    }
    EXPECT_FALSE(cluster.write("split"));
    cluster.timed.run(10'000);
    EXPECT_FALSE(has_logged_new_block(cluster, 0) || has_logged_new_block(cluster, 1));
    cluster.restart_as_new(2);
    EXPECT_TRUE(cluster.timed.run_until([&] { return cluster.timed.cluster.executed_text(1, "split"); }, 60'000));
    EXPECT_EQ(cluster.newest_feature_version(), feature_version_oldest_made);
}

// R0 leads, and claims that every member is ready. R1 is the only other replica of the new release.
TEST(ConsensusUpgradeOfOldBlocks, a_faulty_primary_cannot_end_the_rollback_of_a_replica_that_was_upgraded_alone) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {0});
            shape.tune = [](Options& options) { options.upgrade.directory_version = feature_version_lease_time; };
            TestCluster cluster(shape);
            cluster.shape.feature_version = feature_version_oldest_made;
            Heartbeat claim;
            claim.version_report = VersionReport{feature_version_newest, feature_version_newest}.packed();
            cluster.inject(0, 1, claim);
            cluster.inject(0, 1, Propose{cluster.block(0, View(0), cluster.genesis(), Hlc(), "first"), Height()});
            return cluster.status(1).prep.height > Height(0);
        },
        {"N3-rules"});
}

TEST(ConsensusRollingUpgrade,
     the_feature_version_does_not_rise_while_a_member_is_down_unless_a_quorum_is_set_to_ignore_it) {
    Upgrade cluster({});
    ASSERT_TRUE(cluster.write("old"));
    cluster.restart_as_new(3);
    cluster.timed.down = {3};  // it may come back as what it was before
    for (const std::size_t replica : {2UL, 1UL, 0UL}) {
        cluster.restart_as_new(replica);
    }
    cluster.timed.run(90'000);
    for (const std::size_t replica : {2UL, 1UL, 0UL}) {
        ASSERT_TRUE(cluster.write("before " + std::to_string(replica)));
        EXPECT_EQ(cluster.newest_feature_version(), previous);
        cluster.restart_as_new(replica, [](Options& options) { options.upgrade.without = bit_of(3); });
    }
    ASSERT_TRUE(cluster.write("new"));
    EXPECT_EQ(cluster.newest_feature_version(), feature_version_newest);
}

TEST(ConsensusRollingUpgrade, the_feature_version_does_not_rise_while_one_replica_is_configured_to_hold_the_upgrade) {
    for (const std::size_t holder : {0UL, 2UL}) {
        Upgrade cluster({});
        ASSERT_TRUE(cluster.write("old"));
        for (const std::size_t replica : {0UL, 1UL, 2UL, 3UL}) {
            cluster.restart_as_new(replica,
                                   [holds = replica == holder](Options& options) { options.upgrade.held = holds; });
        }
        ASSERT_TRUE(cluster.write("held"));
        EXPECT_EQ(cluster.newest_feature_version(), previous);
        EXPECT_EQ(cluster.timed.cluster.status(1).feature_version.waits_for, bit_of(holder));
        cluster.restart_as_new(holder);
        ASSERT_TRUE(cluster.write("new"));
        EXPECT_EQ(cluster.newest_feature_version(), feature_version_newest);
    }
}

// R1 comes to lead, and names the newest rules at once. With the votes of R0 and R2 it would shut R3 out.
TEST(ConsensusRollingUpgrade, a_primary_cannot_raise_the_feature_version_alone) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Upgrade cluster(off);
            EXPECT_TRUE(cluster.write("old"));
            cluster.restart_as_new(2);
            cluster.restart_as_new(1, [](Options& options) { options.rules_off.emplace_back("N2-rules"); });
            cluster.restart_as_new(0);
            EXPECT_GE(cluster.timed.highest_view(), View(1));
            cluster.write("forced");
            cluster.timed.run(5'000);
            return !cluster.timed.cluster.executed_text(3, "forced") || cluster.newest_feature_version() != previous;
        },
        {"N3-rules"});
}

// R3 tells the leader alone that it is new. A leader that believed it would be deposed by the others.
TEST(ConsensusRollingUpgrade, a_replica_that_announces_inconsistent_feature_versions_causes_no_view_change) {
    Upgrade cluster({});
    ASSERT_TRUE(cluster.write("old"));
    for (const std::size_t replica : {2UL, 1UL, 0UL}) {
        cluster.restart_as_new(replica);
    }
    const View view = cluster.timed.highest_view();
    const std::size_t primary = cluster.timed.cluster.status(0).primary.value;
    ASSERT_NE(primary, 3U);
    Heartbeat lie{view, view, Height(), Height()};
    lie.version_report = VersionReport{feature_version_newest, feature_version_newest}.packed();
    for (int i = 0; i < 200; ++i) {
        cluster.timed.cluster.inject(3, primary, lie);
        cluster.timed.run(10);
    }
    EXPECT_TRUE(cluster.write("still old"));
    EXPECT_EQ(cluster.newest_feature_version(), previous);
    EXPECT_EQ(cluster.timed.highest_view(), view);
}

// R3 says of itself that it is old, for ever.
TEST(ConsensusRollingUpgrade, a_new_cluster_starts_at_the_newest_feature_version) {
    TestCluster cluster(shape_of({}));
    for (std::size_t i = 0; i < 3; ++i) {
        cluster.inject(3, i, Heartbeat{});
    }
    cluster.submit(0, "first");
    cluster.run(20, {0, 1, 2});
    ASSERT_TRUE(cluster.executed_text(0, "first"));
    EXPECT_EQ(cluster.replicas[0].executed.front()->header.feature_version, feature_version_newest);
}

// Below feature version 6, a committed block is accepted without its primary's signature. A Byzantine peer strips the
// signatures and omits the later bodies, so R3 commits a block for which it holds no certificate.
TEST(UnsignedBlockFetch, a_replica_that_stores_an_unsigned_block_still_sends_valid_fetch_responses) {
    Shape shape;
    shape.feature_version = feature_version_block_budget - 1;
    TestCluster cluster(shape);
    for (std::uint64_t seq = 1; seq <= 4; ++seq) {
        cluster.submit(0, "write", seq);
        cluster.run(20, {0, 1, 2});
    }
    const auto response = [&](std::size_t from, std::size_t to, const Fetch& fetch) {
        cluster.bag.clear();
        EXPECT_TRUE(cluster.inject(to, from, fetch));
        for (const Packet& packet : cluster.bag) {
            if (const auto* blocks = std::get_if<Blocks>(&packet.message)) {
                return *blocks;
            }
        }
        return Blocks();
    };
    Fetch fetch;
    fetch.what = Fetch::What::committed;
    fetch.from = Height(1);
    fetch.blocks_max = limits::fetch_blocks_max;
    fetch.bytes_max = limits::fetch_bytes_max;
    Blocks stripped = response(1, 3, fetch);
    ASSERT_GE(stripped.headers.size(), 2U);
    auto first = std::make_shared<Block>(*stripped.blocks[0]);
    first->signature = {};
    stripped.blocks = {first};
    stripped.prepare.reset();
    ASSERT_TRUE(cluster.inject(1, 3, stripped));
    ASSERT_EQ(cluster.replicas[3].executed_ever.size(), 1U);

    EXPECT_TRUE(cluster.inject(3, 2, response(3, 2, fetch)));
    fetch = {};
    fetch.what = Fetch::What::by_id;
    fetch.ids = {first->id};
    EXPECT_TRUE(cluster.inject(3, 2, response(3, 2, fetch)));
}

}  // namespace
}  // namespace loyal::consensus::test
