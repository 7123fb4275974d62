// The threads around the loop: verify pool and background.
#include <gtest/gtest.h>

#include <algorithm>
#include <latch>
#include <thread>

#include "crypto/identity.h"
#include "replica/counted_verifier.h"
#include "replica/node/serve_committed.h"
#include "replica/workers/background.h"
#include "replica/workers/verify_pool.h"
#include "tests/unit/config/sample_cluster.h"
#include "tests/unit/replica/workers/test_log.h"
#include "tests/unit/replica/workers/waiter.h"
#include "wire/codec.h"

namespace loyal::replica {
namespace {

using consensus::Height;
using consensus::ReplicaIndex;
using test::TestLog;
using test::Waiter;

// ---- Background

consensus::BlockPtr block_at(std::uint64_t height) {
    auto block = std::make_shared<consensus::Block>();
    block->header.height = Height(height);
    block->body = std::make_shared<const Bytes>();
    return block;
}

consensus::ServeCommitted ask(std::uint64_t from, std::uint64_t top, std::size_t tail) {
    consensus::ServeCommitted request;
    request.blocks_max = limits::fetch_blocks_max;
    request.bytes_max = limits::fetch_bytes_max;
    request.to = ReplicaIndex(2);
    request.from = Height(from);
    request.top = Height(top);
    for (std::size_t i = 1; i <= tail; ++i) {
        request.tail.blocks.push_back(block_at(top + i));
    }
    return request;
}

TEST(ReplicaBackgroundWorkerTest,
     a_block_fetch_response_that_reaches_the_commit_height_also_includes_uncommitted_blocks) {
    TestLog log;
    log.commit_blocks(10);
    const auto blocks = read_committed(*log, ask(6, 10, 2));
    ASSERT_TRUE(blocks);
    EXPECT_EQ(blocks->headers.size(), 5U);
    EXPECT_EQ(blocks->blocks.size(), 7U);
}

TEST(ReplicaBackgroundWorkerTest,
     a_block_fetch_response_continues_from_the_log_with_in_memory_blocks_unless_there_is_a_gap) {
    TestLog log;
    log.commit_blocks(10);
    consensus::ServeCommitted request = ask(9, 12, 1);
    EXPECT_EQ(read_committed(*log, request).value().blocks.size(), 2U) << "the tail must not follow a gap";
    request.tail.blocks = {block_at(9), block_at(10), block_at(11), block_at(12), block_at(13)};
    EXPECT_EQ(read_committed(*log, request).value().blocks.size(), 5U);
}

TEST(ReplicaBackgroundWorkerTest, a_block_fetch_response_cut_short_by_log_corruption_omits_the_uncommitted_blocks) {
    TestLog log;
    log.commit_blocks(10);
    log.rot_block(9);
    const auto blocks = read_committed(*log, ask(6, 10, 2));
    ASSERT_TRUE(blocks);
    EXPECT_EQ(blocks->blocks.size(), 3U);
}

TEST(ReplicaBackgroundWorkerTest, the_count_and_byte_limits_of_a_block_fetch_apply_to_block_bodies_but_not_to_headers) {
    TestLog log;
    log.commit_blocks(10);
    const auto bodies = [&](std::uint32_t blocks_max, std::uint32_t bytes_max) {
        consensus::ServeCommitted request = ask(3, 10, 0);
        request.blocks_max = blocks_max;
        request.bytes_max = bytes_max;
        const auto blocks = read_committed(*log, request).value();
        EXPECT_EQ(blocks.headers.size(), 8U);
        return blocks.blocks.size();
    };
    EXPECT_EQ(bodies(3, 1U << 20U), 3U);
    EXPECT_EQ(bodies(3, 1), 1U);
    EXPECT_EQ(bodies(0, 1), 0U);
    EXPECT_EQ(bodies(0, 3U << 20U), 0U);
    EXPECT_EQ(bodies(0, 0), 0U);
    EXPECT_EQ(bodies(3, 0), 1U);
}

TEST(ReplicaBackgroundWorkerTest, a_block_fetch_that_starts_above_the_commit_height_returns_only_uncommitted_blocks) {
    TestLog log;
    log.commit_blocks(10);
    const auto blocks = read_committed(*log, ask(11, 10, 2));
    ASSERT_TRUE(blocks);
    EXPECT_TRUE(blocks->headers.empty());
    EXPECT_EQ(blocks->blocks.size(), 2U);
}

TEST(ReplicaBackgroundWorkerTest, the_background_worker_serves_block_fetch_requests_and_reports_disk_usage) {
    Waiter waiter;
    Inbox<ServedRange> served(waiter.wake_signal);
    Inbox<DiskUse> disk(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    log.commit_blocks(10);
    Inbox<KeeperEvent> events(waiter.wake_signal);
    KeeperOptions options;
    options.setup.data = "/";
    options.replicas = 4;
    Background background(*log, options, served, events, disk, room);
    background.submit(ask(1, 10, 0));
    const auto ranges = waiter.collect(served, 1);
    ASSERT_EQ(ranges.size(), 1U);
    EXPECT_EQ(ranges[0].to, ReplicaIndex(2));
    EXPECT_EQ(ranges[0].blocks.value().headers.size(), 10U);
    auto use = disk.take();
    if (use.empty()) {
        use = waiter.collect(disk, 1);
    }
    ASSERT_FALSE(use.empty());
    EXPECT_GT(use[0].free_bytes, 0U);
    EXPECT_EQ(use[0].log_bytes, log->used_bytes());
}

TEST(ReplicaBackgroundWorkerTest, the_background_worker_wakes_a_thread_each_time_that_thread_waits_for_disk_space) {
    Waiter waiter;
    Inbox<ServedRange> served(waiter.wake_signal);
    Inbox<DiskUse> disk(waiter.wake_signal);
    Inbox<KeeperEvent> events(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    KeeperOptions options;
    options.setup.data = "/";
    options.replicas = 4;
    Background background(*log, options, served, events, disk, room);
    const auto never = [] { return false; };
    for (int times = 0; times < 3; ++times) {
        room.wait(never);
    }
    EXPECT_FALSE(room.awaited());
    background.stop();
    room.wait([] { return true; });  // nobody is asked any more, and who is to stop does not wait
}

TEST(ReplicaBackgroundWorkerTest, a_state_chunk_request_returns_unavailable_if_there_is_no_checkpoint) {
    Waiter waiter;
    Inbox<ServedRange> served(waiter.wake_signal);
    Inbox<DiskUse> disk(waiter.wake_signal);
    Inbox<KeeperEvent> events(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    KeeperOptions options;
    options.setup.data = "/";
    options.replicas = 4;
    Background background(*log, options, served, events, disk, room);
    background.submit(ServeState{ReplicaIndex(2), {Height(64), consensus::StatePart::leaves, 7, {}}});
    const auto answers = waiter.collect(events, 1);
    ASSERT_EQ(answers.size(), 1U);
    const auto& answer = std::get<AnswerPeer>(answers[0]);
    EXPECT_EQ(answer.to, ReplicaIndex(2));
    EXPECT_EQ(answer.chunk.index, 7U);
    EXPECT_FALSE(answer.chunk.available);
}

TEST(ReplicaBackgroundWorkerTest, requests_wait_until_the_event_loop_has_taken_the_earlier_responses) {
    Waiter waiter;
    Inbox<ServedRange> served(waiter.wake_signal);
    Inbox<DiskUse> disk(waiter.wake_signal);
    Inbox<KeeperEvent> events(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    KeeperOptions options;
    options.setup.data = "/";
    options.replicas = 4;
    Background background(*log, options, served, events, disk, room);
    constexpr std::size_t requests = 50'000;  // Far more work than one slice.
    for (std::uint64_t nonce = 0; nonce < requests; ++nonce) {
        background.submit(ServeClient{1, nonce, std::nullopt});
    }
    // Wait until the thread serves nothing between two of its periodic reports of disk usage.
    std::size_t waiting = 0;
    do {
        (void)disk.take();
        waiting = events.size();
        ASSERT_FALSE(waiter.collect(disk, 1).empty());
    } while (events.size() > waiting);
    ASSERT_LT(events.take().size(), requests);
    EXPECT_FALSE(waiter.collect(events, 1).empty());
}

TEST(ReplicaBackgroundWorkerTest, serving_blocks_from_a_corrupt_log_returns_an_error_instead_of_exiting_the_process) {
    TestLog log;
    log.commit_blocks(10);
    log.rot_block(1);
    const auto blocks = read_committed(*log, ask(1, 10, 0));
    ASSERT_FALSE(blocks);
    EXPECT_EQ(blocks.error().code, Errc::corrupted);
}

// ---- Verify pool

class SignatureVerifierPoolTest : public ::testing::Test {
 protected:
    void SetUp() override {
        crypto::initialize();
        cluster_ = config::test::sample_cluster();
        membership_ = cluster_.membership();
        verifier_ = std::make_unique<consensus::MessageVerifier>(membership_, signatures_);
    }
    Bytes heartbeat(std::uint64_t committed) {
        consensus::Heartbeat beat;
        beat.committed = Height(committed);
        return wire::encode(consensus::PeerMessage(beat));
    }

    config::Cluster cluster_;
    consensus::Membership membership_;
    crypto::Ed25519Verifier signatures_;
    std::unique_ptr<consensus::MessageVerifier> verifier_;
    Waiter waiter_;
    Inbox<VerifyResult> results_{waiter_.wake_signal};
};

TEST_F(SignatureVerifierPoolTest, results_of_a_connection_keep_the_order_of_its_frames) {
    VerifyPool pool(*verifier_, results_, 2);
    for (std::uint64_t i = 0; i < 200; ++i) {
        for (std::uint64_t link = 1; link <= 3; ++link) {
            pool.submit({link, PeerFrame{ReplicaIndex(static_cast<std::uint16_t>(link))}, heartbeat(i)});
        }
    }
    std::map<std::uint64_t, std::uint64_t> next;
    for (const VerifyResult& result : waiter_.collect(results_, 600)) {
        const auto& message = *std::get<PeerVerified>(result.outcome);
        EXPECT_EQ(std::get<consensus::Heartbeat>(message).committed.value, next[result.link]++);
    }
    EXPECT_EQ(next[1] + next[2] + next[3], 600U);
    pool.stop();  // workers count down only after they have handed a result over
    EXPECT_EQ(pool.waiting(), 0U);
}

TEST_F(SignatureVerifierPoolTest, an_invalid_frame_yields_an_error_in_frame_order) {
    VerifyPool pool(*verifier_, results_, 1);
    consensus::ViewChange forged;
    forged.new_view = consensus::View(1);
    forged.lock.block = forged.last_prep.block = consensus::genesis_block(membership_.context);
    forged.voter = ReplicaIndex(1);
    forged.signature.bytes.fill(9);
    pool.submit({1, PeerFrame{ReplicaIndex(1)}, bytes_of("\xff\xff garbage")});
    pool.submit({3, PeerFrame{ReplicaIndex(1)}, wire::encode(consensus::PeerMessage(forged))});
    pool.submit({1, PeerFrame{ReplicaIndex(1)}, heartbeat(5)});
    pool.submit({2, ClientFrame{}, bytes_of("\xff\xff garbage")});
    const auto results = waiter_.collect(results_, 4);
    ASSERT_EQ(results.size(), 4U);
    std::vector<const VerifyResult*> of_peer;
    for (const VerifyResult& result : results) {
        if (result.link == 1) {
            of_peer.push_back(&result);
            continue;
        }
        ASSERT_TRUE(std::holds_alternative<Error>(result.outcome));
        EXPECT_EQ(std::get<Error>(result.outcome).code == Errc::unauthentic, result.link == 3);
    }
    ASSERT_EQ(of_peer.size(), 2U);
    EXPECT_TRUE(std::holds_alternative<Error>(of_peer[0]->outcome));
    EXPECT_TRUE(std::holds_alternative<PeerVerified>(of_peer[1]->outcome));
}

crypto::Identity key_pair_of(std::uint8_t number) {
    std::array<std::uint8_t, 32> seed{};
    seed.fill(number);
    return crypto::Identity::from_seed(seed);
}

// Returns a proposal with this many envelopes. The one at the position `forged`, counted from 1, has a bad signature.
Bytes long_proposal(const consensus::ClusterContext& context, ReplicaIndex primary, std::uint16_t signatures,
                    std::uint16_t forged = 0) {
    const crypto::Identity client = key_pair_of(99), forger = key_pair_of(98);
    consensus::EnvelopeContent content;
    content.key = client.public_key();
    content.count = 1;
    content.not_after = consensus::Hlc(1);
    std::vector<consensus::Envelope> envelopes;
    for (std::uint16_t i = 1; i <= signatures; ++i) {
        content.seq0 = consensus::Seq(i);
        envelopes.push_back(*consensus::parse_envelope(std::make_shared<const Bytes>(
            consensus::make_envelope(content, context.cluster_id, context.epoch, i == forged ? &forger : &client))));
    }
    const auto body = std::make_shared<const Bytes>(consensus::make_body(envelopes));
    consensus::Header header;
    header.view = consensus::View(primary.value);
    header.height = Height(5);
    header.body_root = consensus::body_root_of(*body);
    header.body_bytes = static_cast<std::uint32_t>(body->size());
    header.envelopes = signatures;
    header.feature_version = consensus::feature_version_newest;
    const auto signature = key_pair_of(static_cast<std::uint8_t>(primary.value + 1))
                               .sign(consensus::signed_bytes(context, consensus::SignDomain::propose,
                                                             consensus::header_id(context, header).view()));
    return wire::encode(consensus::Propose{*consensus::make_block(context, header, signature, body), Height()});
}

// Not of others, and not of its own sender.
class SignatureVerifierPoolFairness : public SignatureVerifierPoolTest,
                                      public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(Work, SignatureVerifierPoolFairness, testing::Values(VerifyPool::turn_work, 1'000'000));

TEST_P(SignatureVerifierPoolFairness,
       votes_overtake_a_proposal_with_many_signatures_only_if_it_is_verified_in_small_steps) {
    const Bytes proposal = long_proposal(membership_.context, ReplicaIndex(3), 1'500);
    CountedVerifier counted;
    const consensus::MessageVerifier verifier(membership_, counted);
    VerifyPool pool(verifier, results_, 1, GetParam());
    pool.submit({3, PeerFrame{ReplicaIndex(3)}, proposal});
    while (counted.count() < 10) {
        std::this_thread::yield();  // until it is under way
    }
    for (std::uint16_t id = 1; id <= 3; ++id) {
        consensus::Vote vote;
        vote.prep = {Height(1), crypto::digest_of("x", view_of("y"))};
        vote.voter = ReplicaIndex(id);
        vote.signature = key_pair_of(static_cast<std::uint8_t>(id + 1))
                             .sign(consensus::signed_bytes(membership_.context, consensus::SignDomain::vote,
                                                           consensus::vote_content(vote)));
        pool.submit({id, PeerFrame{ReplicaIndex(id)}, wire::encode(consensus::PeerMessage(vote))});
    }
    const auto results = waiter_.collect(results_, 4);
    ASSERT_EQ(results.size(), 4U);
    for (const VerifyResult& result : results) {
        EXPECT_TRUE(std::holds_alternative<PeerVerified>(result.outcome));
    }
    const bool last = results.back().frame_bytes > 100'000;
    EXPECT_EQ(last, GetParam() == VerifyPool::turn_work) << "in one go, everybody waits for it";
}

TEST_F(SignatureVerifierPoolTest,
       a_heartbeat_is_delivered_without_waiting_for_the_verification_of_an_earlier_proposal) {
    const Bytes proposal = long_proposal(membership_.context, ReplicaIndex(3), 100);
    // The worker stops at the block's first signature until the heartbeat is queued.
    struct GatedVerifier final : crypto::SignatureVerifier {
        bool verify(const crypto::PublicKey&, ByteView, const crypto::Signature&) const override {
            is_open.wait(false);
            return true;
        }
        std::atomic<bool> is_open{false};
    } gated;
    const consensus::MessageVerifier verifier(membership_, gated);
    VerifyPool pool(verifier, results_, 1, 8);
    pool.submit({3, PeerFrame{ReplicaIndex(3)}, proposal});
    pool.submit({3, PeerFrame{ReplicaIndex(3)}, heartbeat(1)});
    gated.is_open = true;
    gated.is_open.notify_all();
    const auto results = waiter_.collect(results_, 2);
    ASSERT_EQ(results.size(), 2U);
    EXPECT_EQ(results.back().frame_bytes, proposal.size());
}

TEST_F(SignatureVerifierPoolTest, a_proposal_never_overtakes_the_control_frames_before_it) {
    const Bytes proposal = long_proposal(membership_.context, ReplicaIndex(3), 1);
    VerifyPool pool(*verifier_, results_, 2, 1);
    constexpr std::size_t rounds = 20, heartbeats = 50;
    for (std::size_t round = 0; round < rounds; ++round) {
        for (std::size_t i = 0; i < heartbeats; ++i) {
            pool.submit({3, PeerFrame{ReplicaIndex(3)}, heartbeat(i)});
        }
        pool.submit({3, PeerFrame{ReplicaIndex(3)}, proposal});
    }
    std::size_t proposals_seen = 0, heartbeats_seen = 0;
    for (const VerifyResult& result : waiter_.collect(results_, rounds * (heartbeats + 1))) {
        ++(result.frame_bytes == proposal.size() ? proposals_seen : heartbeats_seen);
        ASSERT_GE(heartbeats_seen, proposals_seen * heartbeats);
    }
    EXPECT_EQ(proposals_seen, rounds);
}

class SignatureVerifierPoolSize : public SignatureVerifierPoolTest, public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(Threads, SignatureVerifierPoolSize, testing::Values(1, 6));

TEST_P(SignatureVerifierPoolSize, a_block_is_rejected_for_one_bad_signature_at_any_position_and_keeps_its_order) {
    constexpr std::uint16_t signatures = 50;
    const Bytes valid = long_proposal(membership_.context, ReplicaIndex(3), signatures);
    VerifyPool pool(*verifier_, results_, GetParam());
    for (std::uint16_t forged = 1; forged <= signatures; ++forged) {
        pool.submit(
            {3, PeerFrame{ReplicaIndex(3)}, long_proposal(membership_.context, ReplicaIndex(3), signatures, forged)});
        pool.submit({3, PeerFrame{ReplicaIndex(3)}, valid});
    }
    const auto results = waiter_.collect(results_, std::size_t{2} * signatures);
    ASSERT_EQ(results.size(), 2U * signatures);
    for (std::size_t i = 0; i < results.size(); i += 2) {
        ASSERT_TRUE(std::holds_alternative<Error>(results[i].outcome)) << "envelope " << i / 2;
        EXPECT_EQ(std::get<Error>(results[i].outcome).message, "bad signature on an envelope");
        EXPECT_TRUE(std::holds_alternative<PeerVerified>(results[i + 1].outcome));
    }
}

// Each thread waits at its first client signature until all have arrived.
struct MeetingVerifier final : crypto::SignatureVerifier {
    explicit MeetingVerifier(std::size_t threads) : met(static_cast<std::ptrdiff_t>(threads)) {}
    bool verify(const crypto::PublicKey& key, ByteView content, const crypto::Signature& signature) const override {
        if (thread_local bool has_met = false; key == client && !std::exchange(has_met, true)) {
            met.arrive_and_wait();
        }
        const CpuTime before = thread_cpu_time();
        const bool is_valid = real.verify(key, content, signature);
        spent_ns += (thread_cpu_time() - before).count();
        ++count;
        return is_valid;
    }
    mutable std::latch met;
    mutable std::atomic<std::int64_t> spent_ns{0}, count{0};
    crypto::PublicKey client = key_pair_of(99).public_key();
    crypto::Ed25519Verifier real;
};

TEST_P(SignatureVerifierPoolSize, a_backlog_of_client_requests_wakes_all_threads_and_a_lone_request_wakes_one) {
    MeetingVerifier meeting(GetParam());
    const consensus::MessageVerifier verifier(membership_, meeting);
    const crypto::Identity client = key_pair_of(99);
    VerifyPool pool(verifier, results_, GetParam());
    std::uint64_t link = 0;
    const auto verify_at_once = [&](std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            const consensus::EnvelopeContent content{client.public_key(), {}, consensus::Seq(++link), 1, {}, {}, {}};
            const auto envelope = *consensus::make_parsed_envelope(content, membership_.context.cluster_id,
                                                                   membership_.context.epoch, &client);
            pool.submit(
                {link, ClientFrame{envelope.client}, wire::encode(wire::ClientMessage(wire::Submit{envelope}))});
        }
        return std::ranges::count_if(waiter_.collect(results_, count), [](const VerifyResult& result) {
            return std::holds_alternative<EnvelopeVerified>(result.outcome);
        });
    };
    // An invalid frame gives the threads time to fall asleep, without a signature to verify.
    pool.submit({0, ClientFrame{}, bytes_of("\xff\xff garbage")});
    ASSERT_EQ(waiter_.collect(results_, 1).size(), 1U);
    ASSERT_EQ(verify_at_once(40), 40);
    for (int round = 0; round < 100; ++round) {
        ASSERT_EQ(verify_at_once(1), 1);
    }
}

TEST_P(SignatureVerifierPoolSize, all_threads_verify_one_block_at_once_and_its_sender_pays_for_all_of_them) {
    MeetingVerifier meeting(GetParam());
    const consensus::MessageVerifier verifier(membership_, meeting);
    const Payer sender{consensus::Principal::member(ReplicaIndex(3)),
                       std::make_shared<Account>(std::make_shared<Usage>())};
    VerifyPool pool(verifier, results_, GetParam());
    pool.submit({3,
                 PeerFrame{ReplicaIndex(3)},
                 long_proposal(membership_.context, ReplicaIndex(3), 300),
                 {},
                 {},
                 std::make_shared<Charge>(sender, 1, CpuTime())});
    EXPECT_TRUE(std::holds_alternative<PeerVerified>(waiter_.collect(results_, 1).at(0).outcome));
    pool.stop();
    EXPECT_EQ(meeting.count, 301) << "each signature, and that of the proposal, exactly once";
    EXPECT_GE(sender.account->own.spent_ns, meeting.spent_ns);
}

TEST_F(SignatureVerifierPoolTest, a_peer_gets_no_larger_share_of_verification_by_opening_more_connections) {
    struct GatedVerifier final : crypto::SignatureVerifier {
        bool verify(const crypto::PublicKey& key, ByteView content, const crypto::Signature& signature) const override {
            is_open.wait(false);
            return real.verify(key, content, signature);
        }
        std::atomic<bool> is_open{false};
        crypto::Ed25519Verifier real;
    } gated;
    const consensus::MessageVerifier verifier(membership_, gated);
    const Bytes proposal = long_proposal(membership_.context, ReplicaIndex(3), 4);
    const auto account = std::make_shared<Account>(std::make_shared<Usage>());
    const auto submit = [&](VerifyPool& pool, std::uint64_t link, std::uint16_t payer) {
        const Payer party{consensus::Principal::member(ReplicaIndex(payer)), account};
        pool.submit(
            {link, PeerFrame{ReplicaIndex(3)}, proposal, {}, {}, std::make_shared<Charge>(party, 1, CpuTime())});
    };
    VerifyPool pool(verifier, results_, 1);
    constexpr std::size_t flood = 100;
    for (std::uint64_t link = 0; link <= flood; ++link) {
        submit(pool, link, link < flood ? 3 : 2);
    }
    gated.is_open = true;
    gated.is_open.notify_all();
    auto results = waiter_.collect(results_, flood + 1);
    const auto other =
        std::find_if(results.begin(), results.end(), [](const auto& each) { return each.link == flood; });
    EXPECT_LT(other - results.begin(), 4);
    pool.stop();
    EXPECT_EQ(account->own.inputs, flood + 1) << "a frame counts until the event loop has handled its result";
    results.clear();
    EXPECT_EQ(account->own.inputs, 0U);
    EXPECT_GT(account->own.spent_ns, 0);
}

TEST_F(SignatureVerifierPoolTest,
       a_large_message_from_a_cpu_throttled_peer_does_not_block_verification_for_other_peers) {
    CountedVerifier counted;
    const consensus::MessageVerifier verifier(membership_, counted);
    const Bytes proposal = long_proposal(membership_.context, ReplicaIndex(3), 4 * VerifyPool::turn_work);
    VerifyPool pool(verifier, results_, 1);
    const auto submit = [&](std::uint16_t link, double pace) {
        const Payer party{consensus::Principal::member(ReplicaIndex(link)),
                          std::make_shared<Account>(std::make_shared<Usage>())};
        party.account->worker_pace = pace;
        pool.submit(
            {link, PeerFrame{ReplicaIndex(3)}, proposal, {}, {}, std::make_shared<Charge>(party, 1, CpuTime())});
    };
    submit(1, 1e-9);
    for (std::uint16_t link = 2; link <= 4; ++link) {
        submit(link, 0.5);
        EXPECT_EQ(waiter_.collect(results_, 1).at(0).link, link);
    }
}

TEST_F(SignatureVerifierPoolTest, the_signature_of_a_client_request_is_verified_only_once_however_many_copies_arrive) {
    CountedVerifier counted;
    const consensus::MessageVerifier verifier(membership_, counted);
    const VerifyPool pool(verifier, results_, 0);
    const crypto::Identity client = key_pair_of(99);
    const auto envelope_of = [&](std::uint64_t seq, const crypto::Signer* signer) {
        const consensus::EnvelopeContent content{client.public_key(), {}, consensus::Seq(seq), 1, {}, {}, {}};
        return *consensus::make_parsed_envelope(content, membership_.context.cluster_id, membership_.context.epoch,
                                                signer);
    };
    const auto submit = [&](const consensus::Envelope& envelope, const consensus::ClientId& from) {
        const Bytes frame = wire::encode(wire::ClientMessage(wire::Submit{envelope}));
        return std::holds_alternative<EnvelopeVerified>(pool.verify({1, ClientFrame{from}, frame}).outcome);
    };
    const auto relay = [&](const consensus::Envelope& envelope, std::uint16_t from) {
        const Bytes frame = wire::encode(consensus::PeerMessage(consensus::Relay{envelope}));
        const VerifyResult result = pool.verify({2, PeerFrame{ReplicaIndex(from)}, frame});
        const auto* message = std::get_if<PeerVerified>(&result.outcome);
        return message != nullptr ? std::optional(std::get<consensus::Relay>(**message).envelope.signature)
                                  : std::nullopt;
    };
    const consensus::Envelope real = envelope_of(1, &client), forged = envelope_of(1, nullptr);
    EXPECT_EQ(relay(forged, 1), std::nullopt);
    EXPECT_FALSE(submit(forged, real.client));
    const std::uint64_t before = counted.count();
    EXPECT_TRUE(submit(real, real.client));
    EXPECT_EQ(relay(real, 1), real.signature);
    EXPECT_EQ(relay(forged, 2), real.signature) << "only the verified signature may get into a block";
    EXPECT_EQ(counted.count(), before + 1);
    EXPECT_FALSE(submit(real, consensus::ClientId{})) << "another client's connection";
    EXPECT_EQ(relay(real, 200), std::nullopt) << "not a member";

    for (std::uint64_t seq = 2; seq <= 1 + VerifiedEnvelopes::entries_max; ++seq) {
        ASSERT_TRUE(submit(envelope_of(seq, &client), real.client));
    }
    EXPECT_EQ(relay(forged, 2), std::nullopt) << "the oldest entry is evicted";
}

TEST_F(SignatureVerifierPoolTest, a_flood_of_client_frames_does_not_hold_up_peers) {
    VerifyPool pool(*verifier_, results_, 1);
    wire::StatusRequest request;
    const Bytes ask = wire::encode(wire::ClientMessage(request));
    for (int i = 0; i < 4'000; ++i) {
        pool.submit({100, ClientFrame{}, ask});
    }
    pool.submit({1, PeerFrame{ReplicaIndex(1)}, heartbeat(1)});
    const auto results = waiter_.collect(results_, 4'001);
    ASSERT_EQ(results.size(), 4'001U);
    EXPECT_EQ(std::get_if<PeerVerified>(&results.back().outcome), nullptr) << "the peer's came long before the end";
}

}  // namespace
}  // namespace loyal::replica
