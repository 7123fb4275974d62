// A client's connection to a replica whose kernel acknowledges every byte (protocol rule W4).
#include <gtest/gtest.h>

#include <functional>

#include "client/replica_link.h"
#include "tests/unit/client/loopback_cluster.h"

namespace loyal::client {
namespace {

class ClientUnresponsiveReplica : public ::testing::Test, public LinkObserver {
 protected:
    static constexpr std::chrono::milliseconds check_interval{40};

    ClientUnresponsiveReplica() {
        const config::Cluster& cluster = client_.cluster;
        ReplicaLinkOptions options;
        options.key = cluster.replicas[0].public_key;
        options.address = {"127.0.0.1", cluster.replicas[0].client_port};
        options.link = {cluster.cluster_id, cluster.epoch, crypto::LinkRole::client, client_.identity.get(),
                        &verifier_};
        options.check_interval = check_interval;
        link_ = std::make_unique<ReplicaLink>(io_, options, *this);
        link_->start();
    }
    bool until(const std::function<bool()>& happened) {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
        while (!happened() && io_.run_one_until(deadline) > 0) {
        }
        return happened();
    }

    void link_up(consensus::ReplicaIndex /*replica*/) override { ++ups_; }
    void link_down(consensus::ReplicaIndex /*replica*/, const std::string& /*why*/) override { ++downs_; }
    void link_failed(consensus::ReplicaIndex /*replica*/, const std::string& /*why*/, bool /*denied*/) override {}
    void signing_failed(const std::string& /*why*/) override {}
    void frame_received(consensus::ReplicaIndex /*replica*/, const Bytes& /*frame*/) override { ++frames_; }
    void link_idle() override {}

    test::LoopbackCluster cluster_{1};
    const ClientOptions client_ = cluster_.options();
    crypto::Ed25519Verifier verifier_;
    boost::asio::io_context io_{1};
    std::unique_ptr<ReplicaLink> link_;
    int ups_ = 0, downs_ = 0, frames_ = 0;
};

TEST_F(ClientUnresponsiveReplica, the_client_closes_and_reopens_its_connection_to_an_unresponsive_replica) {
    cluster_.set_silent(true);
    EXPECT_TRUE(until([&] { return ups_ == 2; }));
    EXPECT_EQ(downs_, 1);
}

// The test's timer runs on the link's thread and at the same interval, so it counts the link's checks.
TEST_F(ClientUnresponsiveReplica, is_disconnected_sooner_while_a_request_is_pending) {
    cluster_.set_silent(true);
    ASSERT_TRUE(until([&] { return frames_ == 1; })) << "the greeting";
    link_->send(wire::client_keepalive());
    link_->flush();
    std::uint64_t checks = 0;
    for (; downs_ == 0 && checks < wire::SilenceDetector::usual_limit; ++checks) {
        boost::asio::steady_timer timer(io_, check_interval);
        bool is_due = false;
        timer.async_wait([&](const boost::system::error_code&) { is_due = true; });
        ASSERT_TRUE(until([&] { return is_due; }));
    }
    EXPECT_LE(checks, 7U);
}

// The loopback replica responds to a keepalive with a refusal, which the link delivers. Five of them take longer than
// the limit.
TEST_F(ClientUnresponsiveReplica, an_idle_but_responsive_replica_is_not_disconnected) {
    EXPECT_TRUE(until([&] { return frames_ > 5; }));
    EXPECT_EQ(downs_, 0);
}

}  // namespace
}  // namespace loyal::client
