// Blocks that everybody's prepare votes commit, without a second round (protocol.md N5, N6, N9; V4; R2).
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test {
namespace {

constexpr std::uint64_t settled = 12;  // blocks; after eight that everybody voted for in time, locks wait

// Replicas that all vote, and hold a lock on the last block.
struct Settled : TestCluster {
    explicit Settled(const std::vector<std::string>& off, const std::function<void(Options&)>& tune = nullptr)
        : TestCluster(make(off, tune)) {
        for (std::uint64_t seq = 1; seq <= settled; ++seq) {
            submit(0, "early" + std::to_string(seq), seq);
            deliver();
        }
        run(20);
        EXPECT_EQ(status(3).committed.height, Height(settled));
        EXPECT_EQ(status(3).lock.block.height, Height(settled));
        cut(*this);
    }
    // The leader proposes, everybody votes; no vote is delivered but to `hearing`.
    void vote_on(const std::string& text, std::uint64_t seq, const Members& hearing) {
        submit(0, text, seq);
        deliver([&](const Packet& packet) {
            return is<Propose>(packet) || (is<Vote>(packet) && hearing.contains(packet.to.value));
        });
        cut(*this);
    }

 private:
    static Shape make(const std::vector<std::string>& off, const std::function<void(Options&)>& tune) {
        Shape shape = shape_of(off, {});
        shape.tune = [tune](Options& options) {
            options.tenure_ms = 0;
            if (tune) {
                tune(options);
            }
        };
        return shape;
    }
};

TEST(ConsensusFastCommit, prepare_votes_from_all_replicas_commit_a_block_without_writing_a_lock) {
    Settled cluster({});
    const std::size_t sent = cluster.history.size();
    cluster.submit(0, "second", settled + 1);
    cluster.deliver();
    for (std::size_t i = 0; i < 4; ++i) {
        EXPECT_EQ(cluster.status(i).committed.height, Height(settled + 1)) << i;
        EXPECT_TRUE(cluster.executed_text(i, "second")) << i;
        EXPECT_EQ(cluster.status(i).lock.block.height, Height(settled)) << i;
    }
    EXPECT_EQ(std::count_if(cluster.history.begin() + static_cast<std::ptrdiff_t>(sent), cluster.history.end(),
                            [](const Packet& packet) { return is<Vote>(packet); }),
              12)
        << "one round of votes";
    // Others need certificates: locks and commit votes follow in an idle moment.
    cluster.run(20);
    EXPECT_EQ(cluster.status(1).lock.block.height, Height(settled + 1));
    EXPECT_TRUE(
        std::any_of(cluster.replicas[1].log.begin(), cluster.replicas[1].log.end(), [](const LogRecord& record) {
            const auto* commit = std::get_if<CommitRecord>(&record);
            return commit != nullptr && commit->certificate &&
                   commit->certificate->target.height == Height(settled + 1);
        }));
}

TEST(ConsensusFastCommit, a_busy_replica_locks_every_sixth_block_of_a_window_of_eight_and_commits_each_in_one_round) {
    Settled cluster({});
    for (std::uint64_t more = 1; more <= 20; ++more) {
        const std::size_t sent = cluster.history.size();
        cluster.submit(0, "more" + std::to_string(more), settled + more);
        cluster.deliver();
        EXPECT_EQ(cluster.status(1).committed.height, Height(settled + more));
        EXPECT_EQ(cluster.status(1).lock.block.height, Height(settled + (more - 1) / 6 * 6)) << more;
        EXPECT_EQ(std::count_if(cluster.history.begin() + static_cast<std::ptrdiff_t>(sent), cluster.history.end(),
                                [](const Packet& packet) { return is<Vote>(packet); }),
                  12);
    }
}

TEST(ConsensusFastCommit, a_silent_replica_delays_only_one_commit) {
    Settled cluster({});
    const Members others{0, 1, 2};
    cluster.submit(0, "second", settled + 1);
    cluster.deliver([&](const Packet& packet) { return among(packet, others); });
    EXPECT_EQ(cluster.status(1).committed.height, Height(settled));
    cluster.run(6, others);
    EXPECT_TRUE(cluster.executed_text(1, "second"));
    cluster.submit(0, "third", settled + 2);
    cluster.deliver([&](const Packet& packet) { return among(packet, others); });
    EXPECT_TRUE(cluster.executed_text(1, "third")) << "nobody waits for R3 any more";
}

// R3 takes its time for each vote, but never so long that it seems to be missing.
TEST(ConsensusFastCommit, votes_that_are_always_late_are_not_waited_for) {
    Shape shape = shape_of({}, {});
    shape.tune = [](Options& options) { options.tenure_ms = 0; };
    TimedCluster timed(shape);
    timed.load.callers = 1;
    timed.load.to = {0, 1, 2, 3};
    timed.load.watcher = 1;
    timed.run(500);
    std::uint64_t before = timed.executed_envelopes(1);
    EXPECT_GT(before, 40U) << "one a tick";
    timed.network = [](const Packet& packet) { return is<Vote>(packet) && packet.from.value == 3 ? 20 : 0; };
    timed.run(2'000);
    before = timed.executed_envelopes(1);
    timed.run(2'000);
    EXPECT_GT(timed.executed_envelopes(1) - before, 190U);
}

// R3 votes for R0 only, which commits at once, and would leave the others without its commit vote until they have
// theirs.
TEST(ConsensusFastCommit, a_replica_still_locks_a_fast_committed_block_if_its_peers_need_its_commit_vote) {
    Settled cluster({});
    const auto is_heard = [](const Packet& packet) {
        return !is<Vote>(packet) || packet.from.value != 3 || packet.to.value == 0;
    };
    std::uint64_t seq = settled;
    for (int i = 0; i < 80; ++i) {
        cluster.submit(0, "more" + std::to_string(i), ++seq);
        for (int ticks = 0; ticks < (i == 0 ? 7 : 1); ++ticks) {
            cluster.deliver(is_heard);
            cut(cluster);
            cluster.tick_all();
        }
        EXPECT_EQ(cluster.status(1).committed.height, Height(seq));
    }
    cluster.submit(0, "last", ++seq);
    cluster.deliver([&](const Packet& packet) {
        return is_heard(packet) &&
               !(is<Vote>(packet) && packet.to.value == 0 && std::get<Vote>(packet.message).com.height == Height(seq));
    });
    EXPECT_EQ(cluster.status(0).committed.height, Height(seq));
    EXPECT_EQ(cluster.status(0).lock.block.height, Height(seq));
}

// R3 alone has seen all votes and has executed the block; the others change the view without it.
TEST(ConsensusFastCommit, a_new_view_keeps_a_block_that_all_replicas_voted_for) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Settled cluster(off);
            cluster.vote_on("second", settled + 1, {3});
            EXPECT_TRUE(cluster.executed_text(3, "second"));
            EXPECT_FALSE(cluster.executed_text(1, "second"));
            const Members others{0, 1, 2};
            promise_alone(cluster, others, View(1));
            cluster.submit(1, "third", settled + 2);
            cluster.run(100, others);
            cluster.check_agreement();
            return !cluster.executed_text(1, "second");
        },
        {"V4-fast"});
}

// The same, one view later: R1 has voted for the base of view 1, R2 has not heard of that view.
TEST(ConsensusFastCommit,
     a_fast_committed_block_survives_two_view_changes_even_if_some_replicas_miss_the_first_new_view) {
    Settled cluster({});
    cluster.vote_on("second", settled + 1, {3});
    promise_alone(cluster, {0, 1, 2}, View(1));
    cluster.deliver([](const Packet& packet) { return from_to(packet, 0, 1) || from_to(packet, 2, 1); });
    ASSERT_EQ(cluster.status(1).entered, View(1));
    ASSERT_EQ(cluster.status(1).prep.height, Height(settled + 1));
    cut(cluster);
    promise_alone(cluster, {0, 1, 2}, View(2));
    const auto early = cluster.last_view_change(0);
    const auto late = cluster.last_view_change(1);
    ASSERT_TRUE(early && late);
    EXPECT_EQ(early->last_prep.view, View(0));
    EXPECT_EQ(late->last_prep.view, View(1));
    cluster.submit(2, "third", settled + 2);
    cluster.run(100, {0, 1, 2});
    EXPECT_TRUE(cluster.executed_text(2, "second"));
    cluster.check_agreement();
}

// R1 alone locks "a" in view 0. Everybody votes for "b" in view 2, and only R0 sees the votes. No quorum has a lock of
// view 2, so view 3 begins from R1's older one.
TEST(ConsensusFastCommit, unanimous_prepare_votes_commit_no_block_until_a_quorum_holds_locks_from_the_current_view) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(shape_of(off));
            const BlockRef a = propose_to(cluster, 0, {1}, "a");
            cluster.deliver([](const Packet& packet) { return is<Vote>(packet) && from_to(packet, 0, 1); });
            cluster.inject(3, 1, cluster.vote(3, View(0), a));
            EXPECT_EQ(cluster.status(1).lock.block, a);
            cut(cluster);
            promise(cluster, {0, 2}, View(2));
            cluster.deliver(is<NewView>);
            const BlockRef b = propose_to(cluster, 2, {0, 1}, "b", 2);
            cluster.deliver([](const Packet& packet) { return is<Vote>(packet) && packet.to == ReplicaIndex(0); });
            cluster.inject(3, 0, cluster.vote(3, View(2), b));
            go_on_without(cluster, {1, 2}, View(3), "c");
            EXPECT_TRUE(cluster.executed_text(2, "a"));
            return false;
        },
        {"N6-locked"});
}

// A leader that begins from the highest certificate, as if nothing could be above it.
TEST(ConsensusFastCommit, a_new_primary_cannot_omit_a_block_that_all_replicas_voted_for) {
    Settled cluster({});
    cluster.vote_on("second", settled + 1, {3});
    promise_alone(cluster, {0, 1, 2}, View(1));
    std::vector<ViewChange> changes;
    for (const std::size_t i : {0UL, 1UL, 2UL}) {
        changes.push_back(*cluster.last_view_change(i));
    }
    const auto certificate = changes.front().certificate;
    Headers headers;
    for (ViewChange& change : changes) {
        add_headers(cluster.membership.context, change.headers, headers);
        change.drop_attachments();
    }
    const Lock highest = *select_base(changes);
    ASSERT_EQ(highest.block.height, Height(settled));
    NewView message = cluster.new_view(1, View(1), changes, highest, certificate);
    EXPECT_FALSE(cluster.verifier->verify(message, ReplicaIndex(1))) << "headers are missing";
    message.headers = {headers.at(changes.front().last_prep.block.id)};
    EXPECT_FALSE(cluster.verifier->verify(message, ReplicaIndex(1))) << "they lead above the base";
    message = cluster.new_view(1, View(1), changes, *raise_base(highest, changes, headers, 1, 8), certificate);
    EXPECT_FALSE(cluster.verifier->verify(message, ReplicaIndex(1))) << "nothing shows where the votes belong";
    message.headers = {headers.at(changes.front().last_prep.block.id)};
    EXPECT_EQ(message.base.block.height, Height(settled + 1));
    EXPECT_TRUE(cluster.verifier->verify(message, ReplicaIndex(1)));
}

// R0 gives W blocks to R2 alone, the first two too large for one response, reports them in its view change, and falls
// silent. Two reports raise the base of view 1 to the last of them.
TEST(ConsensusFastCommit, one_view_change_suffices_after_a_byzantine_primary_sends_large_blocks_to_only_one_backup) {
    const auto costs_a_view = [] {
        TestCluster cluster(shape_of({}, {0}));
        const Members correct{1, 2, 3};
        BlockPtr top = cluster.block(0, View(0), cluster.genesis(), Hlc(), "first");
        for (const std::size_t i : correct) {
            cluster.inject(0, i, Propose{top, Height()});
        }
        cluster.run(1, correct);
        std::vector<Header> headers;
        for (std::uint64_t i = 0; i < cluster.shape.window; ++i) {
            const Height executed = top->header.height.next().minus(cluster.shape.window);
            top = cluster.block(0, View(0), top->ref(), top->header.hlc, std::string(i < 2 ? 1'700'000 : 1, 'x'),
                                cluster.replicas[2].digests.at(executed.value));
            headers.insert(headers.begin(), top->header);
            cluster.inject(0, 2, Propose{top, Height()});
        }
        ViewChange report = cluster.view_change(0, View(1), genesis_lock_of(cluster), {View(0), top->ref()});
        report.headers = headers;
        for (const std::size_t i : correct) {
            cluster.inject(0, i, report);
            cluster.submit(i, "next", 1, 2);
        }
        cluster.tick(2, 60);  // R2 times out first, so that its report is in the quorum.
        cluster.run(200, correct);
        const bool is_raised = std::any_of(cluster.history.begin(), cluster.history.end(), [&](const Packet& packet) {
            return is<NewView>(packet) && std::get<NewView>(packet.message).base.block == top->ref();
        });
        EXPECT_TRUE(is_raised);
        return !cluster.executed_text(1, "next") || cluster.status(1).entered > View(1);
    };
    EXPECT_FALSE(costs_a_view());
}

// R3 accepts a first block by any rules, as it did under an earlier release.
Shape upgraded_shape(const std::vector<std::string>& off) {
    Shape shape = shape_of(off, {0});
    shape.tune = [](Options& options) {
        options.feature_version = options.self == ReplicaIndex(3) ? 0 : feature_version_newest;
    };
    return shape;
}

// R0 begins a chain by the newest rules for R1 and R2, and one by the oldest for R3, has the first one locked, and
// falls silent. Without R3 there is no quorum.
void mix_feature_versions(TestCluster& cluster) {
    const BlockPtr newer = cluster.block(0, View(0), cluster.genesis(), Hlc(), "newer");
    cluster.shape.feature_version = 0;
    const BlockPtr older = cluster.block(0, View(0), cluster.genesis(), Hlc(), "older");
    const BlockPtr above = cluster.block(0, View(0), older->ref(), older->header.hlc, "above");
    for (const std::size_t i : {1UL, 2UL}) {
        EXPECT_TRUE(cluster.inject(0, i, Propose{newer, Height()}));
        EXPECT_TRUE(cluster.inject(0, i, cluster.vote(0, View(0), newer->ref())));
    }
    EXPECT_TRUE(cluster.inject(0, 3, Propose{older, Height()}));
    EXPECT_TRUE(cluster.inject(0, 3, Propose{above, Height()}));
    cluster.deliver([](const Packet& packet) { return is<Vote>(packet) && among(packet, {1, 2}); });
    EXPECT_EQ(cluster.status(2).lock.block, newer->ref());
    EXPECT_EQ(cluster.status(3).prep, above->ref());
    for (const std::size_t i : {1UL, 2UL, 3UL}) {
        cluster.submit(i, "later", 2);
    }
}

TEST(ConsensusFastCommit, a_primary_that_mixes_feature_versions_cannot_stall_the_cluster) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TestCluster cluster(upgraded_shape(off));
            mix_feature_versions(cluster);
            cluster.run(500, {1, 2, 3});
            cluster.check_agreement();
            return !cluster.executed_text(3, "later");
        },
        {"V2-headers"});
}

TEST(ConsensusFastCommit, the_next_view_starts_after_mixed_feature_versions_even_without_heartbeats) {
    TestCluster cluster(upgraded_shape({}));
    mix_feature_versions(cluster);
    for (int i = 0; i < 500; ++i) {
        cluster.tick_all();
        cluster.drop([](const Packet& packet) { return is<Heartbeat>(packet); });
        cluster.deliver([](const Packet& packet) { return among(packet, {1, 2, 3}); });
    }
    const auto first = std::find_if(cluster.history.begin(), cluster.history.end(), [](const Packet& packet) {
        return is<ViewChange>(packet) && from_to(packet, 3, 1);
    });
    ASSERT_NE(first, cluster.history.end());
    EXPECT_FALSE(std::get<ViewChange>(first->message).headers.empty());
    EXPECT_TRUE(cluster.executed_text(3, "later"));
    EXPECT_TRUE(std::any_of(cluster.history.begin(), cluster.history.end(), [](const Packet& packet) {
        return is<NewView>(packet) && std::get<NewView>(packet.message).view == View(1);
    })) << "the first leader could not begin";
    cluster.check_agreement();
}

// R3 alone has seen all votes when the power fails everywhere; the old leader does not come back. Its commit vote is
// needed for a certificate, and the others cannot do without one.
TEST(ConsensusFastCommit,
     a_block_that_only_one_replica_committed_before_a_power_cut_commits_on_its_peers_after_restart) {
    Settled cluster({});
    cluster.vote_on("second", settled + 1, {3});
    cluster.tick(3, 8);  // its log knows the commit
    ASSERT_TRUE(cluster.executed_text(3, "second"));
    for (const std::size_t i : {1UL, 2UL, 3UL}) {
        cluster.restart(i);
    }
    cut(cluster);  // no link is up yet
    cluster.run(30, {1, 2, 3});
    EXPECT_EQ(cluster.status(1).promised, View(0));
    EXPECT_TRUE(cluster.executed_text(1, "second"));
}

// A finished write has been seen by R3 only; any other replica has voted for it.
TEST(ConsensusFastCommit, a_read_waits_for_the_last_block_that_the_replica_voted_for) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Settled cluster(off);
            cluster.vote_on("second", settled + 1, {3});
            const Core& core = *cluster.replicas[1].core;
            return core.is_executed(core.read_target().block);
        },
        {"R2-vote"});
}

TEST(ConsensusFastCommit, after_a_restart_reads_wait_for_the_last_voted_block_even_if_the_log_has_lost_that_block) {
    Settled cluster({});
    cluster.vote_on("second", settled + 1, {3});
    const BlockRef voted = cluster.status(3).committed;
    ASSERT_EQ(voted.height, Height(settled + 1));
    std::erase_if(cluster.replicas[1].log, [&](const LogRecord& record) {
        const auto* block = std::get_if<BlockRecord>(&record);
        return block != nullptr && block->block->id == voted.id;
    });
    cluster.restart(1);
    const Core& core = *cluster.replicas[1].core;
    EXPECT_EQ(core.read_target().block, voted);
    cluster.run(100);
    EXPECT_TRUE(core.is_executed(core.read_target().block));
}

TEST(ConsensusFastCommit, is_disabled_at_feature_version_1) {
    Settled cluster({}, [](Options& options) { options.feature_version = 1; });
    cluster.vote_on("second", settled + 1, {3});
    EXPECT_FALSE(cluster.executed_text(3, "second"));
    const Core& core = *cluster.replicas[1].core;
    EXPECT_EQ(core.read_target().block.height, Height(settled));
}

// R3's votes are its own, but nobody else could tell: its link's word is enough to commit, and no certificate needs
// them.
TEST(ConsensusFastCommit, a_vote_with_a_bad_signature_is_detected_when_a_certificate_is_built) {
    TestCluster cluster(shape_of({}));
    const Members others{0, 1, 2};
    std::uint64_t seq = 0;
    const auto order = [&](const std::string& text) {
        cluster.submit(0, text, ++seq);
        cluster.deliver([&](const Packet& packet) { return among(packet, others) && is<Propose>(packet); });
        for (const std::size_t member : others) {
            const Status status = cluster.status(member);
            Vote vote = cluster.vote(3, status.entered, status.prep, status.lock.block);
            vote.signature = {};
            cluster.inject(3, member, vote);
        }
        cluster.deliver([&](const Packet& packet) { return among(packet, others); });
    };
    for (const char* text : {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}) {
        order(text);
        cluster.run(1, others);
        EXPECT_TRUE(cluster.executed_text(1, text)) << text;
    }
    cluster.run(20, others);
    for (const std::size_t member : others) {
        EXPECT_TRUE(std::any_of(cluster.replicas[member].rejections.begin(), cluster.replicas[member].rejections.end(),
                                [](const std::string& why) { return why.find("signature") != std::string::npos; }));
        for (const LogRecord& record : cluster.replicas[member].log) {
            if (const auto* lock = std::get_if<LockRecord>(&record)) {
                EXPECT_TRUE(cluster.verifier->check_certificate(lock->certificate));
            }
            if (const auto* commit = std::get_if<CommitRecord>(&record); commit != nullptr && commit->certificate) {
                EXPECT_TRUE(cluster.verifier->check_certificate(*commit->certificate));
            }
        }
    }
}

TEST(ConsensusFastCommit, a_voter_with_bad_signatures_causes_only_a_few_signature_checks_per_tick) {
    TestCluster cluster(shape_of({}));
    const auto checks_of_a_flood = [&] {
        const std::uint64_t before = cluster.signatures.verifications();
        for (std::uint8_t i = 0; i < 200; ++i) {
            Vote vote = cluster.vote(3, View(0), {Height(1), crypto::Digest{{1, i}}});
            vote.signature = {};
            cluster.inject(3, 0, vote);
        }
        return cluster.signatures.verifications() - before;
    };
    (void)checks_of_a_flood();  // The second vote contradicts the first, which exposes the voter.
    cluster.tick(0);
    EXPECT_EQ(checks_of_a_flood(), 3U) << "the tick has checked the vote that was waiting";
}

}  // namespace
}  // namespace loyal::consensus::test
