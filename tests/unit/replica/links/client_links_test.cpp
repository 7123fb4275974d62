// Client connections: which keys get in, and the bounds on their number and memory.
#include "tests/unit/replica/links/transport_fixture.h"

namespace loyal::replica::links_test {
namespace {

class ClientLinksTest : public TransportTest {
 protected:
    void start_clients(ClientLinksOptions options = {}) {
        crypto::initialize();
        cluster_ = config::test::sample_cluster();
        own_ = cluster_;
        own_.replicas[3].client_port = 0;
        identity_ = std::make_unique<crypto::Identity>(identity_of(4));
        clients_ = std::make_unique<ClientLinks>(
            loop_, own_, *identity_, verifier_,
            ClientEvents{[this](Link& link, const consensus::ClientId& client) { up_.emplace_back(link.id(), client); },
                         [this](Link& link, const consensus::ClientId&, std::vector<Bytes>&& frames) {
                             for (Bytes& one : frames) {
                                 link.handled(one.size());
                                 got_.push_back(string_of(one));
                             }
                         },
                         [this](std::uint64_t link) { down_.push_back(link); }},
            options);
        ASSERT_TRUE(clients_->listen(own_.replicas[3]));
        port_ = clients_->port();
    }
    std::unique_ptr<Caller> client(std::uint8_t key) { return call(key, crypto::LinkRole::client); }

    config::Cluster own_;
    crypto::Ed25519Verifier verifier_;
    std::unique_ptr<crypto::Identity> identity_;
    std::vector<std::pair<std::uint64_t, consensus::ClientId>> up_;
    std::vector<std::string> got_;
    std::vector<std::uint64_t> down_;
};

TEST_F(ClientLinksTest, a_known_client_gets_in_and_is_answered) {
    start_clients();
    const auto one = client(101);
    ASSERT_TRUE(until([&] { return one->up && up_.size() == 1; }));
    EXPECT_EQ(up_[0].second, config::client_id_of(config::test::key_of(101)));
    EXPECT_NE(clients_->clients().find(up_[0].second), nullptr);
    one->write(one->seal("ask"));
    ASSERT_TRUE(until([&] { return got_.size() == 1; }));
    clients_->send(up_[0].first, frame("answer"));
    clients_->flush();
    ASSERT_TRUE(until([&] { return one->frames.size() == 1; }));
    one->hang_up();
    ASSERT_TRUE(until([&] { return down_.size() == 1; }));
    EXPECT_EQ(down_[0], up_[0].first);
    clients_->send(up_[0].first, frame("into the void"));
    clients_->flush();
}

TEST_F(ClientLinksTest, unknown_keys_and_replicas_are_refused) {
    start_clients();
    const auto stranger = client(55);
    const auto replica = call(2, crypto::LinkRole::replica);
    ASSERT_TRUE(until([&] { return stranger->closed && replica->closed && clients_->stats().refused == 2; }));
    EXPECT_TRUE(up_.empty());
    EXPECT_EQ(clients_->connections(), 0U);
}

TEST_F(ClientLinksTest, connections_are_bounded) {
    start_clients({.connections_max = 2});
    const auto one = client(101);
    const auto two = client(101);
    ASSERT_TRUE(until([&] { return clients_->connections() == 2; }));
    const auto three = client(101);
    ASSERT_TRUE(until([&] { return three->closed; }));
    EXPECT_FALSE(three->up);
    EXPECT_NE(three->why.find("limit of 2 connections"), std::string::npos) << three->why;
    EXPECT_EQ(clients_->connections(), 2U);
}

TEST_F(ClientLinksTest, one_key_cannot_lock_out_another) {
    start_clients();
    clients_->limit_connections(3, 1);
    std::vector<std::unique_ptr<Caller>> greedy;
    for (int i = 0; i < 4; ++i) {
        const Caller& added = *greedy.emplace_back(client(101));
        ASSERT_TRUE(until([&] { return added.closed || up_.size() == greedy.size(); }));
    }
    EXPECT_FALSE(greedy[3]->up);
    EXPECT_NE(greedy[3]->why.find("limit of 3 connections"), std::string::npos) << greedy[3]->why;

    const auto other = client(102);
    ASSERT_TRUE(until([&] { return up_.size() == 4 && greedy[2]->closed && down_.size() == 1; }));
    const auto again = client(101);
    ASSERT_TRUE(until([&] { return again->closed; }));
    EXPECT_FALSE(again->up || other->closed || greedy[0]->closed || greedy[1]->closed);
    EXPECT_EQ(clients_->connections(), 3U);
}

TEST_F(ClientLinksTest, a_client_that_reads_nothing_is_disconnected) {
    start_clients({.outbound_bytes_max = 1U << 20U});
    const auto one = client(101);
    ASSERT_TRUE(until([&] { return one->up && up_.size() == 1; }));
    one->stop_reading();
    EXPECT_TRUE(until([&] {
        clients_->send(up_[0].first, std::make_shared<const Bytes>(300'000, 0x41));
        clients_->flush();
        return clients_->connections() == 0;
    }));
    EXPECT_EQ(down_.size(), 1U);
}

TEST_F(ClientLinksTest, all_links_together_hold_so_much_and_the_largest_is_closed_first) {
    start_clients({.held_bytes_max = 2U << 20U});
    const auto one = client(101);
    const auto two = client(102);
    ASSERT_TRUE(until([&] { return up_.size() == 2; }));
    clients_->send(up_[0].first, std::make_shared<const Bytes>(500'000, 0x41));
    clients_->send(up_[1].first, std::make_shared<const Bytes>(1'500'000, 0x41));
    clients_->bound_memory();
    EXPECT_EQ(clients_->connections(), 2U);
    clients_->send(up_[1].first, std::make_shared<const Bytes>(500'000, 0x41));
    clients_->bound_memory();
    ASSERT_TRUE(until([&] { return down_.size() == 1; }));
    EXPECT_EQ(down_[0], up_[1].first);
}

// Whoever announces a frame and keeps back its end.
TEST_F(ClientLinksTest, what_is_not_complete_counts_too) {
    start_clients({.held_bytes_max = 100'000});
    const auto one = client(101);
    ASSERT_TRUE(until([&] { return up_.size() == 1; }));
    Bytes cut = one->seal(std::string(200'000, 'a'));
    cut.pop_back();
    one->write(cut);
    EXPECT_TRUE(until([&] {
        clients_->bound_memory();
        return down_.size() == 1;
    }));
    EXPECT_TRUE(got_.empty());
}

TEST_F(ClientLinksTest, three_bad_messages_disconnect_a_client) {
    start_clients();
    const auto one = client(101);
    const auto other = client(102);
    ASSERT_TRUE(until([&] { return up_.size() == 2; }));
    const std::uint64_t bad =
        up_[0].second == config::client_id_of(config::test::key_of(101)) ? up_[0].first : up_[1].first;
    for (int i = 0; i < 3; ++i) {
        clients_->strike(bad, "bad");
    }
    ASSERT_TRUE(until([&] { return one->closed; }));
    EXPECT_EQ(clients_->connections(), 1U);
    EXPECT_EQ(clients_->stats().expelled, 1U);
    EXPECT_FALSE(other->closed);
}

}  // namespace
}  // namespace loyal::replica::links_test
