// Keys that fail to sign or that block, as a hardware token can.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

// Overrides only the methods that Signer has in releases 0.1.0 and 0.2.0.
class ReleasedSigner : public crypto::Signer {
 public:
    explicit ReleasedSigner(std::shared_ptr<const crypto::Signer> key) : key_(std::move(key)) {}
    [[nodiscard]] crypto::Signature sign(ByteView message) const override { return key_->sign(message); }
    [[nodiscard]] const crypto::PublicKey& public_key() const override { return key_->public_key(); }

 private:
    std::shared_ptr<const crypto::Signer> key_;
};

class UnreliableSigner final : public ReleasedSigner {
 public:
    using ReleasedSigner::ReleasedSigner;
    [[nodiscard]] Result<crypto::Signature> try_sign(ByteView message) const override {
        ++calls;
        if (hangs) {
            released.wait();
        }
        if (fails) {
            return fail(Errc::permission, "the token is unplugged");
        }
        return sign(message);
    }
    [[nodiscard]] bool may_block() const override { return true; }

    std::atomic<bool> fails{false}, hangs{false};
    mutable std::atomic<int> calls{0};
    std::promise<void> release;
    std::shared_future<void> released = release.get_future();
};

class ClientSigningFailure : public testing::Test {
 protected:
    std::unique_ptr<Client> open_client(std::uint64_t timeout_ms = 3'600'000) {
        options.identity = signer;
        options.timeout_ms = timeout_ms;
        return Client::open(options).value();
    }

    test::LoopbackCluster cluster;
    ClientOptions options = cluster.options();
    std::shared_ptr<UnreliableSigner> signer = std::make_shared<UnreliableSigner>(options.identity);
};

TEST_F(ClientSigningFailure, writes_succeed_with_a_custom_signer_that_implements_only_the_older_signing_api) {
    options.identity = std::make_shared<ReleasedSigner>(options.identity);
    EXPECT_EQ(Client::open(options).value()->write_sync(test::put("k")).certainty, Certainty::done);
}

TEST_F(ClientSigningFailure, a_failure_in_the_handshake_is_reported_even_without_fail_fast) {
    signer->fails = true;
    options.fail_fast = false;
    const auto client = open_client();
    const WriteResult written = client->write_sync(test::put("k"));
    EXPECT_EQ(written.verdict(), Verdict::not_applied);
    EXPECT_THAT(written.why, testing::HasSubstr("cannot sign with the client's key: the token is unplugged"));
    EXPECT_THAT(client->read_sync(test::key_range("k")).why, testing::HasSubstr("the token is unplugged"));
    signer->fails = false;
    EXPECT_EQ(client->write_sync(test::put("k")).certainty, Certainty::done);
}

TEST_F(ClientSigningFailure, fails_the_write_as_not_applied_and_leaves_the_client_usable) {
    const auto client = open_client();
    ASSERT_EQ(client->write_sync(test::put("a")).certainty, Certainty::done);
    signer->fails = true;
    const WriteResult failed = client->write_sync(test::put("b"));
    EXPECT_EQ(failed.verdict(), Verdict::not_applied);
    EXPECT_THAT(failed.why, testing::HasSubstr("the token is unplugged"));
    signer->fails = false;
    EXPECT_EQ(client->write_sync(test::put("c")).certainty, Certainty::done);
    EXPECT_EQ(cluster.executed(), 2U);
}

TEST_F(ClientSigningFailure, a_signer_that_hangs_is_called_once_and_does_not_hang_the_client) {
    signer->hangs = true;
    const auto client = open_client(100);
    const WriteResult written = client->write_sync(test::put("k"), {.timeout_ms = 3'600'000});
    EXPECT_EQ(written.verdict(), Verdict::not_applied);
    EXPECT_THAT(written.why, testing::HasSubstr("did not respond within 100 ms"));
    client->close();
    EXPECT_LE(signer->calls, 1);
    signer->release.set_value();
}

TEST_F(ClientSigningFailure, a_signer_that_hangs_does_not_stall_a_shared_event_loop) {
    options.event_loop = EventLoop::start().value();
    const auto other = Client::open(options).value();
    signer->hangs = true;
    const auto client = open_client();
    while (signer->calls == 0) {
        std::this_thread::yield();
    }
    auto written = other->write(test::put("k"));
    EXPECT_EQ(written.wait_for(std::chrono::seconds(30)), std::future_status::ready);
    signer->release.set_value();
}

// Two replicas reject the envelope as expired, but another may already have put it into a block.
TEST_F(ClientSigningFailure, a_write_whose_retry_cannot_be_signed_is_maybe_applied_unless_consensus_found_it_expired) {
    for (const bool is_agreed : {false, true}) {
        signer->fails = false;
        test::ScriptedCluster scripted(4, consensus::FaultModel::byzantine, {}, 0, signer.get());
        scripted.connect_all();
        scripted.write(test::put("k"));
        const consensus::Envelope envelope = scripted.take_envelopes().at(0).second;
        scripted.advance(300);
        signer->fails = true;
        for (const std::size_t from : {0U, 1U}) {
            is_agreed ? scripted.reply_all_operations(from, envelope, kvstore::Status::expired, 50,
                                                      envelope.not_after.wall_ms() + 5'000)
                      : scripted.refuse(from, envelope, wire::RefusalCode::expired);
        }
        scripted.advance(2'500);
        ASSERT_TRUE(scripted.writes.at(0));
        EXPECT_EQ(scripted.writes[0]->certainty, is_agreed ? Certainty::not_applied : Certainty::maybe_applied);
        EXPECT_THAT(scripted.writes[0]->why, testing::HasSubstr("the token is unplugged"));
    }
}

}  // namespace
}  // namespace loyal::client
