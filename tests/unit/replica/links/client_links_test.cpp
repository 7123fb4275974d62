// Client connections: which keys get in, and the bounds on their number and memory.
#include "tests/unit/replica/links/transport_fixture.h"

namespace loyal::replica::links_test {
namespace {

class ReplicaClientConnectionsTest : public PeerTransportTest {
 protected:
    void start_clients(ClientLinksOptions options = {}) {
        crypto::initialize();
        cluster_ = config::test::sample_cluster();
        own_ = cluster_;
        own_.replicas[3].client_port = 0;
        identity_ = std::make_unique<crypto::Identity>(identity_of(4));
        clients_ = std::make_unique<ClientLinks>(
            loop_, scheduler_, own_, *identity_, verifier_,
            ClientEvents{[this](Link& link, const consensus::ClientId& client) { up_.emplace_back(link.id(), client); },
                         [this](Link&, const consensus::ClientId&, Bytes&& one) { got_.push_back(string_of(one)); },
                         [this](std::uint64_t link) { down_.push_back(link); }},
            options);
        ASSERT_TRUE(clients_->listen(own_.replicas[3]));
        port_ = clients_->port();
    }
    std::unique_ptr<Caller> client(std::uint8_t key) { return call(key, crypto::LinkRole::client); }
    // Opens a connection, and waits until the replica has accepted or refused it.
    Caller& join(std::uint8_t key) {
        const std::size_t before = up_.size();
        Caller& added = *callers_.emplace_back(client(key));
        EXPECT_TRUE(until([&] { return added.closed || (added.up && up_.size() > before); }));
        return added;
    }
    // Registers the keys 10 to 29 for organization "d", key 30 for "a", and key 31 as an approver of "d".
    void govern() {
        kvstore::ClientDirectory::Clients all;
        for (std::uint8_t key = 10; key <= 31; ++key) {
            const crypto::PublicKey public_key = identity_of(key).public_key();
            all[config::client_id_of(public_key)] = {
                std::to_string(key), public_key, {}, kvstore::Affiliation{key == 30 ? "a" : "d", key == 31}};
        }
        clients_->set_clients(std::make_shared<const kvstore::ClientDirectory>(std::move(all)));
    }

    std::vector<std::unique_ptr<Caller>> callers_;
    config::Cluster own_;
    crypto::Ed25519Verifier verifier_;
    std::unique_ptr<crypto::Identity> identity_;
    std::vector<std::pair<std::uint64_t, consensus::ClientId>> up_;
    std::vector<std::string> got_;
    std::vector<std::uint64_t> down_;
};

TEST_F(ReplicaClientConnectionsTest, a_known_client_connects_and_gets_a_response) {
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

TEST_F(ReplicaClientConnectionsTest, a_client_that_is_removed_during_its_handshake_is_disconnected) {
    start_clients();
    const Caller& established = join(101);
    const auto late = client(101);
    ASSERT_TRUE(until([&] { return late->up; }));
    ASSERT_EQ(up_.size(), 1U) << "the replica must not have read the last message of the handshake yet";
    late->write(late->seal("ask"));
    govern();  // The new list of clients lacks key 101.
    ASSERT_TRUE(until([&] { return established.closed && (late->closed || !got_.empty()); }));
    EXPECT_TRUE(late->closed);
    EXPECT_EQ(up_.size(), 1U);
    EXPECT_TRUE(got_.empty());
    EXPECT_TRUE(join(30).up);
}

TEST_F(ReplicaClientConnectionsTest, a_silent_client_is_disconnected_whether_or_not_it_has_sent_a_keepalive) {
    start_clients({.silence_max = 120ms});
    const Caller& mute = join(101);
    Caller& one = join(101);
    one.write(one.seal(string_of(wire::client_keepalive())));
    ASSERT_TRUE(until([&] { return one.closed && mute.closed; }));
    EXPECT_EQ(one.frames.at(0), wire::replica_keepalive());
    EXPECT_TRUE(got_.empty());
}

TEST_F(ReplicaClientConnectionsTest, a_client_that_sends_a_frame_too_slowly_is_disconnected) {
    start_clients({.silence_max = 120ms});
    Caller& one = join(101);
    const Bytes request = one.seal(std::string(10'000, 'x'));
    for (std::size_t sent = 0; sent < 1'000 && !one.closed; ++sent) {
        one.write({request[sent]});
        (void)until([&] { return one.closed; }, 10ms);
    }
    EXPECT_TRUE(one.closed);
}

TEST_F(ReplicaClientConnectionsTest,
       a_client_gets_keepalives_and_stays_connected_while_the_replica_pauses_reading_from_it) {
    start_clients({.silence_max = 120ms});
    Caller& one = join(101);
    one.write(one.seal(string_of(wire::client_keepalive())));
    ASSERT_TRUE(until([&] { return !one.frames.empty(); }));
    clients_->pause_all(true);
    one.write(one.seal("ask"));
    ASSERT_TRUE(until([&] { return one.frames.size() > 30; })) << "60 checks, which is more than the limit";
    clients_->pause_all(false);
    EXPECT_TRUE(until([&] { return got_.size() == 1; }));
}

TEST_F(ReplicaClientConnectionsTest, the_client_port_refuses_connections_from_unknown_keys_and_from_replicas) {
    start_clients();
    const auto stranger = client(55);
    const auto replica = call(2, crypto::LinkRole::replica);
    ASSERT_TRUE(until([&] { return stranger->closed && replica->closed && clients_->stats().refused == 2; }));
    EXPECT_TRUE(up_.empty());
    EXPECT_EQ(clients_->connections(), 0U);
}

TEST_F(ReplicaClientConnectionsTest, connections_are_bounded) {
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

TEST_F(ReplicaClientConnectionsTest, a_client_that_holds_all_connection_slots_cannot_lock_out_another_client) {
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

TEST_F(ReplicaClientConnectionsTest, an_organization_cannot_raise_its_share_of_connections_by_using_more_client_keys) {
    start_clients();
    govern();
    clients_->limit_connections(4, 1);
    for (std::uint8_t key = 10; key < 14; ++key) {
        EXPECT_FALSE(join(key).closed);
    }
    EXPECT_TRUE(join(14).closed);
    EXPECT_FALSE(join(30).closed) << "another organization";
    EXPECT_FALSE(join(31).closed) << "its own approver";
    EXPECT_TRUE(join(15).closed);
    EXPECT_TRUE(until([&] { return down_.size() == 2 && clients_->connections() == 4; }));
}

TEST_F(ReplicaClientConnectionsTest, a_client_with_the_approver_role_gets_one_connection_even_at_the_connection_limit) {
    start_clients();
    govern();
    clients_->limit_connections(2, 1);
    EXPECT_FALSE(join(10).closed || join(30).closed);
    EXPECT_FALSE(join(31).closed);
    EXPECT_TRUE(join(31).closed) << "once";
}

TEST_F(ReplicaClientConnectionsTest, concurrent_large_incoming_frames_are_limited_per_organization) {
    start_clients();
    govern();
    constexpr std::size_t senders = PartyBuffers::receivers_max + 3, frame_bytes = 60'000;
    std::vector<Bytes> last_bytes;
    for (std::size_t i = 0; i < senders; ++i) {
        Caller& sender = join(static_cast<std::uint8_t>(10 + i));
        Bytes cut = sender.seal(std::string(frame_bytes, 'a'));
        last_bytes.push_back({cut.back()});
        cut.pop_back();
        sender.write(cut);
    }
    const auto nearly_complete = [&] {
        return static_cast<std::size_t>(std::count_if(up_.begin(), up_.end(), [&](const auto& up) {
            return clients_->find(up.first)->held_bytes() >= frame_bytes;
        }));
    };
    ASSERT_TRUE(until([&] { return nearly_complete() >= PartyBuffers::receivers_max; }));
    Caller& other = join(30);
    other.write(other.seal(std::string(frame_bytes, 'b')));
    ASSERT_TRUE(until([&] { return got_.size() == 1; }));
    EXPECT_EQ(nearly_complete(), PartyBuffers::receivers_max);
    callers_[0]->hang_up();
    for (std::size_t i = 1; i < senders; ++i) {
        callers_[i]->write(last_bytes[i]);
    }
    EXPECT_TRUE(until([&] { return got_.size() == senders; }));
}

TEST_F(ReplicaClientConnectionsTest, an_organization_with_many_connections_gets_small_read_buffers) {
    start_clients();
    govern();
    // A paused connection finishes one read, which shows the size of its buffer.
    const auto bytes_of_first_read = [&](std::uint8_t key) {
        Caller& caller = join(key);
        Link& link = *clients_->find(up_.back().first);
        const std::size_t read_before = clients_->stats().bytes_in, frames_before = got_.size();
        link.pause(true);
        caller.write(caller.seal(std::string(12'000, 'a')));
        EXPECT_TRUE(until([&] { return clients_->stats().bytes_in > read_before; }));
        const std::size_t bytes = clients_->stats().bytes_in - read_before;
        link.pause(false);
        EXPECT_TRUE(until([&] { return got_.size() > frames_before; }));
        return bytes;
    };
    for (std::size_t i = 0; i < PartyBuffers::large_readers_max; ++i) {
        EXPECT_GT(bytes_of_first_read(static_cast<std::uint8_t>(10 + i)), 12'000U);
    }
    EXPECT_EQ(bytes_of_first_read(10), 8'192U);
    EXPECT_GT(bytes_of_first_read(30), 12'000U) << "another organization";
    callers_[0]->hang_up();
    callers_[1]->hang_up();
    ASSERT_TRUE(until([&] { return down_.size() == 2; }));
    EXPECT_GT(bytes_of_first_read(10), 12'000U);
}

TEST_F(ReplicaClientConnectionsTest, a_large_response_closes_its_connection_if_the_client_has_too_many_unread_bytes) {
    start_clients();
    govern();
    const auto response = std::make_shared<const Bytes>(limits::frame_bytes_max, 0x41);
    const std::size_t connections = PartyBuffers::unsent_bytes_closing / (2 * response->size());
    for (std::size_t i = 0; i < connections + 2; ++i) {
        join(i <= connections ? 10 : 30);
    }
    for (std::size_t i = 0; i < 2 * connections; ++i) {  // The frames' overhead takes them above the limit.
        clients_->send(up_[i / 2].first, response);
    }
    clients_->send(up_[0].first, frame("a small one"));
    clients_->send(up_[connections + 1].first, response);
    clients_->send(up_[connections].first, response);
    ASSERT_TRUE(until([&] { return !down_.empty(); }));
    EXPECT_EQ(down_, std::vector{up_[connections].first});
}

TEST_F(ReplicaClientConnectionsTest, all_clients_of_an_organization_share_one_limit_on_unread_response_bytes) {
    start_clients();
    govern();
    for (const int key : {10, 11, 12, 13, 14, 15, 16, 30}) {
        join(static_cast<std::uint8_t>(key));
    }
    const auto has_room = [&](std::size_t i) { return clients_->find(up_[i].first)->can_queue_large_frame(); };
    const auto response = std::make_shared<const Bytes>(limits::frame_bytes_max, 0x41);
    for (std::size_t i = 0; i < 6; ++i) {
        EXPECT_TRUE(has_room(i)) << "it has nothing unsent";
        clients_->send(up_[i].first, response);
        EXPECT_EQ(has_room(i), i < 3);
        clients_->send(up_[i].first, response);
    }
    clients_->send(up_[0].first, frame("one too many"));
    EXPECT_FALSE(has_room(6));
    EXPECT_TRUE(has_room(7));
    for (std::size_t i = 0; i < 6; ++i) {
        clients_->find(up_[i].first)->close("by the test");
    }
    EXPECT_TRUE(has_room(6));
}

TEST_F(ReplicaClientConnectionsTest, a_client_that_reads_nothing_is_disconnected) {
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

TEST_F(ReplicaClientConnectionsTest, total_buffer_memory_is_bounded_by_closing_the_largest_connection) {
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
TEST_F(ReplicaClientConnectionsTest, incomplete_frames_count_toward_the_memory_bound) {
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

TEST_F(ReplicaClientConnectionsTest, three_bad_messages_disconnect_a_client) {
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
