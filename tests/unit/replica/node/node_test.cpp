#include <gtest/gtest.h>

#include "tests/unit/replica/node/node_world.h"

namespace loyal::replica {
namespace {

using Model = consensus::FaultModel;
using test::replica;
using test::World;

constexpr std::size_t admissions_max = ClientRequests::admission_bytes_max / ClientRequests::admission_bytes_min;

void connect(World& world, std::size_t node, LinkId link) {
    world.nodes[node]->client_connected(link, world.cluster.client);
}
void submit(World& world, std::size_t node, LinkId link, std::uint64_t seq) {
    world.nodes[node]->client_envelope(link, world.cluster.verified_envelope(seq));
}

TEST(ReplicaNodeTest, a_newly_connected_client_is_sent_the_current_primary_and_time) {
    World world(4);
    connect(world, 2, 11);
    const auto welcomes = world.ports[2].told_to<wire::Welcome>(11);
    ASSERT_EQ(welcomes.size(), 1U);
    EXPECT_EQ(welcomes[0].replica, replica(2));
    EXPECT_EQ(welcomes[0].primary, replica(0));
    EXPECT_EQ(welcomes[0].hlc.wall_ms(), world.wall_ms) << "nothing executed yet: the clock";
}

TEST(ReplicaNodeTest, all_replicas_reply_to_a_write_in_the_byzantine_model) {
    World world(4);
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle();
    for (std::size_t i = 0; i < 4; ++i) {
        const auto replies = world.ports[i].told_to<wire::Reply>(10 + i);
        ASSERT_EQ(replies.size(), 1U) << "replica " << i;
        EXPECT_EQ(replies[0].session, consensus::SessionId(1));
        ASSERT_EQ(replies[0].outcomes.size(), 1U);
        EXPECT_TRUE(replies[0].outcomes[0].outcome);
        EXPECT_EQ(world.nodes[i]->counters().operations_executed, 1U);
        EXPECT_EQ(world.nodes[i]->counters().guard_refusals, 0U);
    }
}

TEST(ReplicaNodeTest, only_f_plus_one_replicas_send_a_large_result_in_full) {
    World world(4);
    world.result_bytes = 1000;
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle();
    std::size_t full = 0;
    for (std::size_t i = 0; i < 4; ++i) {
        const auto replies = world.ports[i].told_to<wire::Reply>(10 + i);
        ASSERT_EQ(replies.size(), 1U);
        full += replies[0].outcomes[0].outcome ? 1 : 0;
    }
    EXPECT_EQ(full, 2U);
}

// Rule 8e.
TEST(ReplicaNodeTest, only_the_primary_replies_in_the_crash_model) {
    World world(3, Model::crash);
    world.result_bytes = 1000;
    for (std::size_t i = 0; i < 3; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle();
    world.tick(10);
    EXPECT_EQ(world.ports[0].told_to<wire::Reply>(10).size(), 1U);
    EXPECT_TRUE(world.ports[0].told_to<wire::Reply>(10)[0].outcomes[0].outcome) << "nobody else could send it";
    for (std::size_t i = 1; i < 3; ++i) {
        EXPECT_EQ(world.nodes[i]->counters().blocks_executed, 1U) << "replica " << i;
        EXPECT_TRUE(world.ports[i].told_to<wire::Reply>(10 + i).empty()) << "replica " << i;
    }
}

// Rule D1 and pitfall 2: neither a vote nor a view change is out before the disk has it.
TEST(ReplicaNodeTest, no_message_is_sent_before_its_log_record_is_durable) {
    World world(4);
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    world.settle();
    for (auto& port : world.ports) {
        port.sent.clear();
    }
    submit(world, 0, 10, 1);
    world.admit_all(0);
    world.nodes[0]->end_of_batch();
    ASSERT_EQ(world.ports[0].sent_of<consensus::Propose>().size(), 3U) << "a proposal does not wait for the vote";
    EXPECT_TRUE(world.ports[0].sent_of<consensus::Vote>().empty());
    world.deliver();
    world.nodes[1]->end_of_batch();
    ASSERT_FALSE(world.ports[1].persists.empty());
    EXPECT_TRUE(world.ports[1].sent_of<consensus::Vote>().empty());
    world.persist_all(1);
    EXPECT_EQ(world.ports[1].sent_of<consensus::Vote>().size(), 3U);
}

// Nobody but the clock moves, nothing becomes durable at replica 1, and replica 2 complains as well.
void wait_in_vain(World& world) {
    for (int i = 0; i < 500; ++i) {
        auto complaint = world.cluster.verifier->verify(consensus::PreVote{consensus::View(1)}, replica(2));
        world.nodes[1]->peer_message(replica(2), std::move(complaint.value()));
        world.nodes[1]->tick();
        world.nodes[1]->end_of_batch();
    }
}

TEST(ReplicaNodeTest, a_view_change_message_is_sent_only_after_its_log_record_is_durable) {
    World world(4);
    connect(world, 1, 11);
    world.settle();
    world.disconnected[0] = true;
    submit(world, 1, 11, 1);
    world.admit_all(1);
    wait_in_vain(world);
    ASSERT_TRUE(world.nodes[1]->status().in_view_change);
    EXPECT_TRUE(world.ports[1].sent_of<consensus::ViewChange>().empty());
    EXPECT_GT(world.nodes[1]->waiting_sends(), 0U);
    world.persist_all(1);
    EXPECT_FALSE(world.ports[1].sent_of<consensus::ViewChange>().empty());
}

TEST(ReplicaNodeTest, a_view_change_is_sent_before_it_is_durable_if_the_persist_before_send_rule_is_disabled) {
    World world(4, Model::byzantine, {"D1"});
    connect(world, 1, 11);
    world.settle();
    submit(world, 1, 11, 1);
    world.admit_all(1);
    wait_in_vain(world);
    EXPECT_FALSE(world.ports[1].sent_of<consensus::ViewChange>().empty());
}

TEST(ReplicaNodeTest, clients_are_notified_of_a_new_view) {
    World world(4);
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    world.settle();
    world.disconnected[0] = true;
    for (std::size_t i = 1; i < 4; ++i) {
        submit(world, i, 10 + i, 1);
    }
    world.tick(300);
    const auto welcomes = world.ports[2].told_to<wire::Welcome>(12);
    ASSERT_GE(welcomes.size(), 2U);
    EXPECT_EQ(welcomes.back().primary, replica(welcomes.back().view.value % 4));
    EXPECT_GT(welcomes.back().view.value, 0U);
    EXPECT_EQ(world.ports[2].told_to<wire::Reply>(12).size(), 1U) << "and the write is done in it";
    EXPECT_EQ(world.nodes[2]->counters().guard_refusals, 0U);
}

TEST(ReplicaNodeTest, a_retry_of_an_executed_request_gets_the_cached_reply) {
    World world(4);
    connect(world, 2, 12);
    submit(world, 2, 12, 1);
    kvstore::AdmissionResult cached;
    cached.verdict = kvstore::Admission::already_executed;
    kvstore::Outcome outcome;
    outcome.seq = consensus::Seq(1);
    outcome.result = Bytes(1000, 1);
    cached.replies = {world.cluster.client, consensus::SessionId(1), {outcome}};
    auto& waiting = world.ports[2].admits.front();
    world.nodes[2]->admitted(12, std::move(waiting.envelope), cached);
    const auto replies = world.ports[2].told_to<wire::Reply>(12);
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_TRUE(replies[0].outcomes[0].outcome);
    EXPECT_EQ(world.nodes[2]->counters().replies_cached, 1U);
}

TEST(ReplicaNodeTest, a_backup_replica_replies_to_a_retry_of_an_executed_request_in_the_crash_fault_model) {
    World world(3, Model::crash);
    connect(world, 2, 12);
    submit(world, 2, 12, 1);
    kvstore::AdmissionResult cached;
    cached.verdict = kvstore::Admission::already_executed;
    cached.replies = {world.cluster.client, consensus::SessionId(1), {kvstore::Outcome{}}};
    world.nodes[2]->admitted(12, std::move(world.ports[2].admits.front().envelope), cached);
    EXPECT_EQ(world.ports[2].told_to<wire::Reply>(12).size(), 1U);
}

TEST(ReplicaNodeTest, a_rejection_at_admission_names_its_reason) {
    using kvstore::Admission;
    using wire::RefusalCode;
    const std::vector<std::pair<Admission, RefusalCode>> cases = {
        {Admission::expired, RefusalCode::expired},  {Admission::window, RefusalCode::window},
        {Admission::invalid, RefusalCode::invalid},  {Admission::denied, RefusalCode::denied},
        {Admission::unavailable, RefusalCode::busy}, {Admission::busy, RefusalCode::busy}};
    World world(4);
    connect(world, 0, 10);
    for (std::size_t i = 0; i < cases.size(); ++i) {
        submit(world, 0, 10, i + 1);
        kvstore::AdmissionResult result;
        result.verdict = cases[i].first;
        world.nodes[0]->admitted(10, std::move(world.ports[0].admits.front().envelope), result);
        world.ports[0].admits.pop_front();
        const auto refusals = world.ports[0].told_to<wire::Refusal>(10);
        ASSERT_EQ(refusals.size(), i + 1);
        EXPECT_EQ(refusals.back().code, cases[i].second);
        EXPECT_EQ(refusals.back().nonce, i + 1) << "names the envelope by its seq0";
        EXPECT_FALSE(refusals.back().is_read);
    }
    EXPECT_EQ(world.nodes[0]->counters().envelopes_refused, cases.size());
}

TEST(ReplicaNodeTest, an_expired_request_is_refused_and_the_client_is_sent_the_current_time_again) {
    World world(4);
    connect(world, 0, 10);
    submit(world, 0, 10, 1);
    const std::size_t before = world.ports[0].told_to<wire::Welcome>(10).size();
    kvstore::AdmissionResult result;
    result.verdict = kvstore::Admission::expired;
    world.nodes[0]->admitted(10, std::move(world.ports[0].admits.front().envelope), result);
    EXPECT_EQ(world.ports[0].told_to<wire::Welcome>(10).size(), before + 1);
    EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(10).at(0).code, wire::RefusalCode::expired);
}

TEST(ReplicaNodeTest, a_full_disk_refuses_new_writes_until_space_is_freed) {
    World world(4);
    connect(world, 0, 10);
    world.nodes[0]->refuse_writes(wire::RefusalCode::disk_full);
    const auto announced = world.ports[0].told_to<wire::Refusal>(10);
    ASSERT_EQ(announced.size(), 1U) << "a client hears of it before it hands anything over";
    EXPECT_EQ(announced[0].code, wire::RefusalCode::disk_full);
    EXPECT_EQ(announced[0].nonce, 0U);
    world.nodes[0]->refuse_writes(wire::RefusalCode::disk_full);
    connect(world, 0, 11);
    EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(11).size(), 1U) << "who comes later, too";
    submit(world, 0, 10, 1);
    world.settle();
    ASSERT_EQ(world.ports[0].told_to<wire::Refusal>(10).size(), 2U) << "said once, and once for the envelope";
    EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(10)[1].nonce, 1U);
    const std::size_t welcomes = world.ports[0].told_to<wire::Welcome>(10).size();
    world.nodes[0]->refuse_writes(std::nullopt);
    EXPECT_EQ(world.ports[0].told_to<wire::Welcome>(10).size(), welcomes + 1) << "there is room again";
    submit(world, 0, 10, 2);
    world.settle();
    EXPECT_EQ(world.ports[0].told_to<wire::Reply>(10).size(), 1U);
}

TEST(ReplicaNodeTest, a_nearly_full_disk_accepts_writes_that_need_no_space) {
    World world(4);
    connect(world, 0, 10);
    world.nodes[0]->refuse_writes(wire::RefusalCode::disk_full, true);
    EXPECT_TRUE(world.ports[0].told_to<wire::Refusal>(10).back().takes_deletes);
    for (const bool needs_no_disk_space : {false, true}) {
        submit(world, 0, 10, needs_no_disk_space ? 2 : 1);
        kvstore::AdmissionResult admitted;
        admitted.needs_no_disk_space = needs_no_disk_space;
        world.nodes[0]->admitted(10, std::move(world.ports[0].admits.front().envelope), admitted);
        world.ports[0].admits.pop_front();
        world.settle();
        EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(10).size(), 2U) << "the first one alone";
    }
    EXPECT_EQ(world.ports[0].told_to<wire::Reply>(10).size(), 1U);
    world.nodes[0]->refuse_writes(wire::RefusalCode::disk_full, false);
    const auto refusals = world.ports[0].told_to<wire::Refusal>(10);
    ASSERT_EQ(refusals.size(), 3U) << "clients hear that it takes less now";
    EXPECT_FALSE(refusals.back().takes_deletes);
}

TEST(ReplicaNodeTest, a_client_with_too_many_requests_awaiting_admission_is_refused_as_busy) {
    World world(4);
    connect(world, 0, 10);
    for (std::uint64_t seq = 1; seq <= admissions_max + 1; ++seq) {
        submit(world, 0, 10, seq);
    }
    EXPECT_EQ(world.ports[0].admits.size(), admissions_max);
    ASSERT_EQ(world.ports[0].told_to<wire::Refusal>(10).size(), 1U);
    EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(10)[0].code, wire::RefusalCode::busy);
    EXPECT_EQ(world.ports[0].throttles.size(), 1U);
    world.ports[0].organization = "b";
    submit(world, 0, 10, 5'000);
    EXPECT_EQ(world.ports[0].admits.size(), admissions_max + 1) << "the limit is for each party";
}

// A client may not fill memory with a few long envelopes either.
TEST(ReplicaNodeTest, a_client_with_too_many_request_bytes_awaiting_admission_is_refused) {
    World world(4);
    connect(world, 0, 10);
    const consensus::Envelope longest = world.cluster.envelope(1, 1, limits::envelope_bytes_max / 2);
    const std::size_t fit = ClientRequests::admission_bytes_max / longest.bytes.size();
    for (std::uint64_t seq = 1; seq <= fit + 1; ++seq) {
        const auto verified = world.cluster.verifier->verify_envelope(
            world.cluster.envelope(seq, 1, limits::envelope_bytes_max / 2), world.cluster.client);
        world.nodes[0]->client_envelope(10, verified.value());
    }
    EXPECT_EQ(world.ports[0].admits.size(), fit);
    EXPECT_EQ(world.ports[0].told_to<wire::Refusal>(10).size(), 1U);
    world.admit_all(0);
    submit(world, 0, 10, fit + 1);
    EXPECT_EQ(world.ports[0].admits.size(), 1U) << "there is room again";
}

void relay(World& world, std::size_t from, std::uint64_t seq) {
    auto message = world.cluster.verifier->verify(consensus::Relay{world.cluster.envelope(seq)}, replica(from));
    world.nodes[0]->peer_message(replica(from), std::move(message.value()));
}

// C2: the leader is deposed for what it leaves out.
TEST(ReplicaNodeTest, client_requests_relayed_by_one_backup_replica_cannot_crowd_out_those_relayed_by_another) {
    World world(4);
    for (std::uint64_t seq = 1; seq <= admissions_max + 1; ++seq) {
        relay(world, 1, seq);
    }
    EXPECT_EQ(world.ports[0].admits.size(), admissions_max);
    relay(world, 2, 5'000);
    EXPECT_EQ(world.ports[0].admits.size(), admissions_max + 1);
}

TEST(ReplicaNodeTest, a_request_pool_filled_by_one_organization_still_admits_relayed_requests_and_other_organizations) {
    World world(4);
    test::Port& port = world.ports[0];
    connect(world, 0, 10);
    std::uint64_t session = 0;
    const auto write = [&] {
        world.nodes[0]->client_envelope(10, world.cluster.verified_envelope(1, ++session));
        world.admit_all(0);
    };
    while (session <= limits::envelope_pool_max) {
        write();
    }
    ASSERT_EQ(world.nodes[0]->status().pending_envelopes, limits::envelope_pool_max);
    ASSERT_EQ(port.told_to<wire::Refusal>(10).size(), 1U);
    EXPECT_EQ(port.told_to<wire::Refusal>(10)[0].code, wire::RefusalCode::busy);
    relay(world, 1, 5'000);
    world.admit_all(0);
    EXPECT_EQ(world.nodes[0]->status().pending_envelopes, limits::envelope_pool_max + 1);

    const std::pair flooder(port.principal_of(world.cluster.client), consensus::Resource::writes);
    port.organization = "b";
    write();
    EXPECT_EQ(port.told_to<wire::Refusal>(10).size(), 1U);
    EXPECT_EQ(port.throttles, (std::vector{flooder, flooder})) << "one refusal and one eviction";
}

TEST(ReplicaNodeTest, responses_to_recovery_requests_are_rate_limited_per_peer) {
    const std::vector<consensus::Setting> settings{{"window", 8}};
    World world(4, Model::byzantine, {}, {settings, settings, settings, settings});
    const auto ask = [&](std::size_t from) {
        world.nodes[0]->peer_message(replica(from),
                                     world.cluster.verifier->verify(consensus::Recover{0}, replica(from)).value());
        return world.ports[0].sent_of<consensus::Echo>().size();
    };
    EXPECT_EQ(ask(1), 1U);
    EXPECT_EQ(ask(1), 1U);
    EXPECT_EQ(ask(2), 2U);
    for (int i = 0; i < 3; ++i) {
        world.nodes[0]->tick();
    }
    EXPECT_EQ(ask(1), 3U);
}

TEST(EpochEntryCheck, one_peer_cannot_crowd_others_out_of_the_message_buffer_used_while_entering_an_epoch) {
    const test::Cluster cluster(4);
    EpochEntryCheck check(cluster.membership.quorum());
    for (std::size_t i = 0; i <= 100; ++i) {
        const consensus::ReplicaIndex from = replica(i < 100 ? 1 : 2);
        check.hold(consensus::Received{from, cluster.verifier->verify(consensus::Heartbeat{}, from).value()});
    }
    const std::vector<consensus::Input> held = check.take_held();
    EXPECT_EQ(held.size(), 32U);
    EXPECT_EQ(std::get<consensus::Received>(held.back()).from, replica(2));
}

TEST(ReplicaNodeTest, a_block_fetch_response_is_accepted_only_once_and_only_from_the_peer_that_was_asked) {
    World world(4);
    EXPECT_FALSE(world.nodes[0]->expects_blocks(replica(1)));
    consensus::Heartbeat ahead;
    ahead.version_report = consensus::feature_version_newest;
    ahead.committed = consensus::Height(9);
    auto message = world.cluster.verifier->verify(ahead, replica(1));
    world.nodes[0]->peer_message(replica(1), std::move(message.value()));
    for (int i = 0; i < 20 && world.ports[0].sent_of<consensus::Fetch>().empty(); ++i) {
        world.nodes[0]->tick();
    }
    ASSERT_EQ(world.ports[0].sent_of<consensus::Fetch>().size(), 1U);
    EXPECT_FALSE(world.nodes[0]->expects_blocks(replica(2)));
    EXPECT_TRUE(world.nodes[0]->expects_blocks(replica(1)));
    EXPECT_FALSE(world.nodes[0]->expects_blocks(replica(1)));
    World lax(4, Model::byzantine, {"N10-asked"});
    EXPECT_TRUE(lax.nodes[0]->expects_blocks(replica(1)));
}

// Pitfall 9 at a whole node: a lock that is not executed holds reads back; the executed state answers with its height.
TEST(ReplicaNodeTest, a_read_waits_until_the_locked_block_is_executed_and_returns_its_height) {
    World world(4);
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle(12, false);  // committed, and executed nowhere
    ASSERT_EQ(world.nodes[1]->status().lock.block.height.value, 1U);
    wire::Read read;
    read.nonce = 77;
    world.nodes[1]->client_read(11, world.cluster.client, read);
    EXPECT_TRUE(world.ports[1].reads.empty());
    EXPECT_EQ(world.nodes[1]->counters().reads_waited, 1U);
    world.execute_one(1);
    ASSERT_EQ(world.ports[1].reads.size(), 1U);
    EXPECT_EQ(world.ports[1].reads[0].lock.value, 1U);

    kvstore::ReadAnswer answer;
    answer.executed = consensus::Height(1);
    answer.result = bytes_of("the result");
    world.nodes[1]->read_done(11, world.ports[1].reads[0].request, world.ports[1].reads[0].lock, answer);
    const auto replies = world.ports[1].told_to<wire::ReadReply>(11);
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(replies[0].nonce, 77U);
    EXPECT_EQ(replies[0].lock.value, 1U);
    EXPECT_EQ(replies[0].executed.value, 1U);
    EXPECT_EQ(replies[0].digest, crypto::digest_of("read", view_of("the result")));
    EXPECT_EQ(replies[0].result, bytes_of("the result"));
}

TEST(ReplicaNodeTest, a_read_does_not_wait_for_the_locked_block_if_that_safety_rule_is_disabled) {
    World world(4, Model::byzantine, {"R2"});
    connect(world, 0, 10);
    connect(world, 1, 11);
    submit(world, 0, 10, 1);
    world.settle(12, false);
    world.nodes[1]->client_read(11, world.cluster.client, wire::Read{});
    EXPECT_EQ(world.ports[1].reads.size(), 1U);
}

TEST(ReplicaNodeTest, a_read_that_waits_too_long_is_refused_as_busy) {
    World world(4);
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle(12, false);
    wire::Read read;
    read.nonce = 77;
    world.nodes[1]->client_read(11, world.cluster.client, read);
    for (int i = 0; i < 20; ++i) {  // read_wait_max_ms = 200
        world.nodes[1]->tick();
    }
    const auto refusals = world.ports[1].told_to<wire::Refusal>(11);
    ASSERT_EQ(refusals.size(), 1U);
    EXPECT_EQ(refusals[0].code, wire::RefusalCode::busy);
    EXPECT_TRUE(refusals[0].is_read);
    EXPECT_EQ(refusals[0].nonce, 77U);
    EXPECT_EQ(world.nodes[1]->waiting_reads(), 0U);
}

TEST(ReplicaNodeTest, a_result_larger_than_the_client_accepts_is_sent_as_a_digest) {
    World world(4);
    connect(world, 1, 11);
    wire::Read read;
    read.result_bytes_max = 100'000;
    const std::vector<Bytes> results{Bytes(100'000, 1), Bytes(100'000, 2), Bytes(100'001, 2), Bytes(100'001, 2)};
    for (const Bytes& result : results) {
        kvstore::ReadAnswer answer;
        answer.result = result;
        world.nodes[1]->read_done(11, read, consensus::Height(0), answer);
    }
    const auto replies = world.ports[1].told_to<wire::ReadReply>(11);
    ASSERT_EQ(replies.size(), results.size());
    for (std::size_t i = 0; i < results.size(); ++i) {
        EXPECT_EQ(replies[i].result.has_value(), i < 2);
        EXPECT_EQ(replies[i].digest, crypto::digest_of("read", results[i]));
    }
}

TEST(ReplicaNodeTest, a_read_returns_a_digest_instead_of_the_result_if_the_client_requests_it) {
    World world(4);
    connect(world, 1, 11);
    wire::Read read;
    read.want_result = false;
    kvstore::ReadAnswer answer;
    answer.result = bytes_of("long");
    world.nodes[1]->read_done(11, read, consensus::Height(0), answer);
    const auto replies = world.ports[1].told_to<wire::ReadReply>(11);
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_FALSE(replies[0].result);
    EXPECT_EQ(replies[0].digest, crypto::digest_of("read", view_of("long")));
}

TEST(ReplicaNodeTest, a_read_without_permission_is_refused) {
    World world(4);
    connect(world, 1, 11);
    world.nodes[1]->read_done(11, wire::Read{}, consensus::Height(0), fail(Errc::permission, "no right to read"));
    const auto refusals = world.ports[1].told_to<wire::Refusal>(11);
    ASSERT_EQ(refusals.size(), 1U);
    EXPECT_EQ(refusals[0].code, wire::RefusalCode::denied);
}

class Mute final : public faults::FaultModel {
 public:
    [[nodiscard]] std::string name() const override { return "mute"; }
    [[nodiscard]] std::vector<faults::PeerSend> to_peer(faults::PeerSend) override { return {}; }
    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId&,
                                                              wire::ReplicaMessage) override {
        return {};
    }
};

TEST(ReplicaNodeTest, an_injected_mute_fault_suppresses_all_messages_to_peers_and_clients_until_cleared) {
    World world(4);
    EXPECT_EQ(world.nodes[3]->fault(), "none");
    world.nodes[3]->set_fault(std::make_unique<Mute>());
    EXPECT_EQ(world.nodes[3]->fault(), "mute");
    world.ports[3].sent.clear();
    for (std::size_t i = 0; i < 4; ++i) {
        connect(world, i, 10 + i);
    }
    submit(world, 0, 10, 1);
    world.settle();
    world.nodes[3]->served(replica(0), consensus::Blocks());
    EXPECT_TRUE(world.ports[3].sent.empty());
    EXPECT_TRUE(world.ports[3].told.empty());
    EXPECT_EQ(world.ports[0].told_to<wire::Reply>(10).size(), 1U) << "three of four go on";
    world.nodes[3]->set_fault(nullptr);
    world.nodes[3]->served(replica(0), consensus::Blocks());
    EXPECT_EQ(world.ports[3].sent.size(), 1U);
}

}  // namespace
}  // namespace loyal::replica
