// Pitfall 23 (docs/internals/protocol/pitfalls.md): a client that sends so that backups wait for what the leader never
// got, got late, or cannot execute must not depose honest leaders.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test::pitfall_23 {
namespace {

const Members everybody{0, 1, 2, 3};
constexpr std::size_t backlog = 2'048;  // More envelopes than a primary can order within its timeouts.

bool deposed(const TimedCluster& timed) {
    return timed.highest_view() > View(0);
}

TEST(RequestTimeoutPitfall23, a_client_that_sends_only_to_two_backups_causes_no_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(shape_of(off, {}));
            timed.run(500);
            for (std::uint64_t seq = 1; seq <= 20 && !deposed(timed); ++seq) {
                timed.cluster.submit(1, "hidden", seq);
                timed.cluster.submit(2, "hidden", seq);
                timed.run(1'000);
            }
            EXPECT_TRUE(deposed(timed) || timed.executed_envelopes(3) == 20);
            return deposed(timed);
        },
        {"C2"});
}

// It keeps the leader's pool full, and gives one more to the backups only.
TEST(RequestTimeoutPitfall23, a_client_that_keeps_the_request_pool_of_the_primary_full_causes_no_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {});
            shape.tune = [](Options& options) { options.pool_bytes_of_client = backlog * 160; };
            TimedCluster timed(shape);
            timed.network = [](const Packet&) { return std::optional<std::uint64_t>(10); };
            timed.run(500);
            const std::uint16_t operations = 200;  // ten envelopes fill a block
            std::uint64_t seq = 1;
            const auto greedy = [&](std::uint64_t ms) {
                return timed.run_until(
                    [&] {
                        const auto pending = [&] { return timed.cluster.status(0).pending_envelopes; };
                        for (std::size_t before = SIZE_MAX; before != pending();) {
                            before = pending();
                            timed.cluster.submit(0, timed.cluster.envelope("greedy", seq, 1, operations));
                            seq += operations;
                        }
                        return deposed(timed);
                    },
                    ms);
            };
            greedy(100);
            for (const std::size_t backup : {1UL, 2UL, 3UL}) {
                timed.cluster.submit(backup, "one more", 1, 2);
            }
            greedy(4'000);
            EXPECT_TRUE(deposed(timed) || timed.cluster.executed_text(1, "one more"));
            return deposed(timed);
        },
        {"C2-room"});
}

// Byzantine R3 relays a full quota of the client's envelopes, and the client gives one more to the correct backups.
TEST(RequestTimeoutPitfall23, a_byzantine_backup_that_relays_a_backlog_causes_no_view_change) {
    TimedCluster timed(shape_of({}, {}));
    timed.network = [](const Packet&) { return std::optional<std::uint64_t>(10); };
    timed.run(500);
    const std::uint16_t operations = limits::envelope_ops_max;
    for (std::uint64_t i = 0; i + 1 < backlog; ++i) {
        ASSERT_TRUE(timed.cluster.inject(3, 0, Relay{timed.cluster.envelope("x", 1 + i * operations, 1, operations)}));
    }
    timed.cluster.submit(1, "one more", 1, 2);
    timed.cluster.submit(2, "one more", 1, 2);
    timed.run_until([&] { return deposed(timed) || timed.cluster.executed_text(1, "one more"); }, 4'000);
    EXPECT_FALSE(deposed(timed));
    EXPECT_TRUE(timed.cluster.executed_text(1, "one more"));
}

// The leader gets it after every time-out that the backups could have started when they got it.
TEST(RequestTimeoutPitfall23, a_client_that_sends_late_to_the_primary_causes_no_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(shape_of(off, {}));
            timed.run(500);
            for (std::uint64_t seq = 1; seq <= 5 && !deposed(timed); ++seq) {
                timed.cluster.submit(1, "late", seq);
                timed.cluster.submit(2, "late", seq);
                timed.run(2'000);
                timed.cluster.submit(0, "late", seq);
            }
            return deposed(timed);
        },
        {"C2"});
}

// ... or each time just before they hand it over, so that the leader looks slow by L0. Busy, for a minute.
TEST(RequestTimeoutPitfall23, a_client_cannot_make_a_correct_primary_look_slow_by_sending_to_backups_first) {
    TimedCluster timed(shape_of({}, {}));
    for (std::uint64_t seq = 1; seq <= 600; ++seq) {
        timed.cluster.submit(1, "late", seq);
        timed.cluster.submit(2, "late", seq);
        timed.run(40);
        timed.cluster.submit(0, "late", seq);
        timed.run(60);
    }
    EXPECT_EQ(timed.cluster.status(1).last_time_out, "");
    EXPECT_EQ(timed.highest_view().value, 1U) << "one tenure ended by plan";
    EXPECT_GE(timed.executed_envelopes(3), 600U);
}

// The leader orders A. B, which has A's sequence number, is handed to it by the backups; it refuses B, as every replica
// that executed A does (the node's admission: here the network loses it).
TEST(RequestTimeoutPitfall23, a_client_that_sends_conflicting_envelopes_to_the_backups_causes_no_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(shape_of(off, {}));
            timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
                return is<Relay>(packet) ? std::nullopt : std::optional<std::uint64_t>(10);
            };
            timed.run(500);
            for (std::uint64_t seq = 1; seq <= 20 && !deposed(timed); ++seq) {
                timed.cluster.submit(0, "A", seq);
                for (const std::size_t backup : {1UL, 2UL, 3UL}) {
                    timed.cluster.submit(backup, "B", seq);
                }
                timed.run(300);
            }
            timed.run(3'000);
            return deposed(timed);
        },
        {"T1-pending"});
}

// The backups hold envelopes that a later block makes inadmissible without executing their sequence numbers, as an
// acknowledgement or the removal of their client does. The primary refuses the relays: here the network loses them.
bool deposed_by_inadmissible(const std::vector<std::string>& off, std::uint64_t envelopes, std::uint64_t after_ms) {
    TimedCluster timed(shape_of(off, {}));
    timed.network = [](const Packet& packet) { return is<Relay>(packet) ? std::nullopt : std::optional(0UL); };
    timed.cluster.admits = [&](std::size_t replica, const Envelope&) {
        return !timed.cluster.executed_text(replica, "acknowledgement");
    };
    timed.run(500);
    for (std::uint64_t session = 2; session < 2 + envelopes; ++session) {
        const Envelope envelope = timed.cluster.envelope("doomed", 1, session);
        timed.cluster.submit(1, envelope);
        timed.cluster.submit(2, envelope);
    }
    timed.run(after_ms);
    timed.cluster.submit(0, "acknowledgement");
    timed.run(1'500);
    EXPECT_TRUE(deposed(timed) || timed.cluster.status(1).pending_envelopes == 0);
    return deposed(timed);
}

TEST(RequestTimeoutPitfall23,
     requests_that_become_invalid_before_backups_forward_them_to_the_primary_cause_no_view_change) {
    expect_rule_matters([](const auto& off) { return deposed_by_inadmissible(off, 1, 0); }, {"C2-readmit"});
}

TEST(RequestTimeoutPitfall23,
     requests_that_become_invalid_after_backups_forward_them_to_the_primary_cause_no_view_change) {
    expect_rule_matters([](const auto& off) { return deposed_by_inadmissible(off, 1, 200); }, {"C2-readmit"});
}

// Dropping them takes longer than the progress timeout, so none of them may start the timer on its way out.
TEST(RequestTimeoutPitfall23, a_backlog_of_requests_that_become_invalid_while_queued_at_backups_causes_no_view_change) {
    EXPECT_FALSE(deposed_by_inadmissible({}, backlog, 0));
}

// After three fast tenures, one envelope per tick goes to the backups only. Some relay is always on its way.
TEST(RequestTimeoutPitfall23, a_client_that_trickles_envelopes_to_the_backups_causes_no_view_change) {
    Shape shape = shape_of({}, {});
    shape.tune = [](Options& options) { options.tenure_ms = 0; };
    TimedCluster timed(shape);
    std::uint64_t seq = 1;
    for (const std::size_t primary : {0UL, 1UL, 2UL}) {
        for (int i = 0; i < 25; ++i, seq += 200) {
            timed.cluster.submit(primary, timed.cluster.envelope("burst", seq, 1, 200));
            timed.run(100);
        }
        promise_alone(timed.cluster, everybody, View(primary + 1));
        timed.run(100);
    }
    EXPECT_TRUE(timed.all_in(View(3)));
    for (int i = 0; i < 900 && timed.all_in(View(3)); ++i, ++seq) {
        timed.cluster.submit(1, "trickle", seq);
        timed.cluster.submit(2, "trickle", seq);
        timed.run(10);
    }
    EXPECT_TRUE(timed.all_in(View(3)));
}

// Each block takes longer to execute than the progress timeout, and the primary may be only W blocks ahead.
TEST(RequestTimeoutPitfall23, operations_that_execute_slowly_cause_no_view_change) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {});
            shape.window = 2;
            TimedCluster timed(shape);
            timed.load = {100, 0, {1, 2}};
            for (auto& replica : timed.cluster.replicas) {
                replica.auto_execute = false;
            }
            for (int block = 0; block < 20 && !deposed(timed); ++block) {
                timed.run(500);
                for (const std::size_t replica : everybody) {
                    timed.cluster.execute_one(replica);
                }
            }
            EXPECT_TRUE(deposed(timed) || timed.executed_envelopes(3) > 50);
            return deposed(timed);
        },
        {"T1-executing"});
}

// Each block takes 300 ms to execute. R1 and R2 relay an envelope, which reaches the primary's pool only after
// `blocks_ahead` blocks.
bool deposed_behind_slow_blocks(const std::vector<std::string>& off, int blocks_ahead) {
    TimedCluster timed(shape_of(off, {}));
    int executed = 0;
    timed.network = [&](const Packet& packet) {
        return is<Relay>(packet) && executed < blocks_ahead ? std::nullopt : std::optional(0UL);
    };
    timed.load = {100, 0, {0}};
    for (auto& replica : timed.cluster.replicas) {
        replica.auto_execute = false;
    }
    timed.run(200);
    timed.cluster.submit(1, "waiting", 1, 9'999);
    timed.cluster.submit(2, "waiting", 1, 9'999);
    for (; executed < 30 && !deposed(timed); ++executed) {
        timed.run(300);
        for (const std::size_t replica : everybody) {
            timed.cluster.execute_one(replica);
        }
    }
    return deposed(timed);
}

// The primary's admission of a relay waits behind the W blocks that it has yet to execute.
TEST(RequestTimeoutPitfall23,
     a_forwarded_request_that_waits_while_the_primary_executes_slow_blocks_causes_no_view_change) {
    expect_rule_matters([](const auto& off) { return deposed_behind_slow_blocks(off, 8); }, {"T1-executing"});
}

TEST(RequestTimeoutPitfall23, a_censoring_primary_is_replaced_even_while_blocks_execute_slowly) {
    EXPECT_TRUE(deposed_behind_slow_blocks({}, 30));
}

// Learners and removed members have indexes above those of the voting members, and may send RELAY for their READY.
TEST(RequestRelay, only_voting_members_can_relay_a_request) {
    TimedCluster timed(shape_of({}, {}));
    timed.run(500);
    std::uint64_t session = 0;
    for (const std::size_t index : {std::size_t{4}, limits::replicas_max, places_max - 1}) {
        timed.cluster.submit(0, timed.cluster.envelope("from a learner", 1, ++session),
                             ReplicaIndex(static_cast<std::uint16_t>(index)));
    }
    timed.cluster.submit(0, timed.cluster.envelope("from a member", 1, ++session), ReplicaIndex(3));
    timed.run(500);
    EXPECT_TRUE(timed.cluster.executed_text(0, "from a member"));
    EXPECT_FALSE(timed.cluster.executed_text(0, "from a learner"));
}

// What was handed over and lost with a connection is handed over again, before anybody blames the leader.
TEST(RequestRelay, a_lost_relay_is_sent_again) {
    TimedCluster timed(shape_of({}, {}));
    std::uint64_t lost = 0;
    timed.network = [&](const Packet& packet) -> std::optional<std::uint64_t> {
        if (is<Relay>(packet) && lost < 2) {
            ++lost;
            return std::nullopt;
        }
        return 0;
    };
    timed.cluster.submit(1, "a");
    timed.cluster.submit(2, "a");
    timed.run(350);
    EXPECT_EQ(lost, 2U);
    EXPECT_TRUE(timed.cluster.executed_text(3, "a"));
    EXPECT_FALSE(deposed(timed));
}

TEST(ConsensusHeartbeats, a_busy_primary_sends_heartbeats_as_often_as_a_backup) {
    TimedCluster timed(shape_of({}, {}));
    timed.load = {10, 0, {0}};
    std::map<std::size_t, int> heartbeats;  // by sender
    timed.network = [&](const Packet& packet) {
        heartbeats[packet.from.value] += is<Heartbeat>(packet) && packet.to == ReplicaIndex(3) ? 1 : 0;
        return std::optional(0UL);
    };
    timed.run(1'100);
    EXPECT_GT(heartbeats[1], 0);
    EXPECT_EQ(heartbeats[0], heartbeats[1]);
}

// A replica that is far behind what the others committed blames nobody; it catches up.
TEST(ConsensusCatchUp, a_replica_that_lags_behind_does_not_suspect_the_primary) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {});
            shape.rules_off.emplace_back("V1-complaint");  // so that one suspicion shows as a promise
            shape.window = 2;
            TimedCluster timed(shape);
            timed.load = {60, 0, everybody};
            timed.run(1'000);
            bool cut_off = true;
            timed.network = [&](const Packet& packet) -> std::optional<std::uint64_t> {
                // What R3 hands over was executed long ago: the primary's admission refuses it.
                const bool lost = is<Relay>(packet) || (packet.to == ReplicaIndex(3) && !is<Heartbeat>(packet));
                return cut_off && lost ? std::nullopt : std::optional<std::uint64_t>(0);
            };
            timed.run(5'000);
            const Height reached = timed.cluster.status(3).committed.height;
            EXPECT_GT(timed.cluster.status(0).committed.height.value, reached.value + 30);
            if (timed.cluster.status(3).promised != View(0)) {
                return true;
            }
            cut_off = false;
            timed.run(2'000);
            EXPECT_EQ(timed.cluster.status(3).promised, View(0));
            EXPECT_LE(timed.cluster.status(0).committed.height.value,
                      timed.cluster.status(3).committed.height.value + 2);
            return false;
        },
        {"T1-behind"});
}

}  // namespace
}  // namespace loyal::consensus::test::pitfall_23
