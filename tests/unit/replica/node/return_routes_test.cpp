#include "replica/node/return_routes.h"

#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using consensus::ClientId;
using consensus::SessionId;
using Links = std::vector<std::uint64_t>;

ClientId client(std::uint8_t name) {
    ClientId id;
    id.bytes.fill(name);
    return id;
}

class ClientReplyRoutingTest : public ::testing::Test {
 protected:
    void connect(std::uint64_t link, std::uint8_t name) {
        routes_.connected(link, client(name), consensus::Principal::alone(client(name)));
    }
    std::vector<ClientId> throttled_;
    ReturnRoutes routes_{3, [this](const consensus::Principal& principal) { throttled_.push_back(principal.key); }};
};

// A backup sees most sessions only in blocks.
TEST_F(ClientReplyRoutingTest, a_reply_for_an_unknown_session_is_sent_over_all_connections_of_its_client) {
    connect(1, 1);
    connect(2, 1);
    connect(3, 2);
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1, 2}));
    EXPECT_TRUE(routes_.links(client(9), SessionId(5)).empty());
}

TEST_F(ClientReplyRoutingTest, replies_go_to_the_connection_that_the_session_used_last) {
    connect(1, 1);
    connect(2, 1);
    routes_.used(1, client(1), SessionId(5));
    routes_.used(2, client(1), SessionId(6));
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1}));
    routes_.used(2, client(1), SessionId(5));
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{2}));
}

TEST_F(ClientReplyRoutingTest, replies_are_also_sent_to_a_newer_unused_connection_of_the_same_client) {
    connect(1, 1);
    routes_.used(1, client(1), SessionId(5));
    connect(2, 1);
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1, 2}));
    routes_.used(2, client(1), SessionId(6));
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1}));
}

TEST_F(ClientReplyRoutingTest, a_closed_connection_is_forgotten) {
    connect(1, 1);
    connect(2, 1);
    routes_.used(1, client(1), SessionId(5));
    routes_.disconnected(1);
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{2}));
    EXPECT_EQ(routes_.sessions(), 0U);
    routes_.disconnected(2);
    EXPECT_TRUE(routes_.links(client(1), SessionId(5)).empty());
    EXPECT_FALSE(routes_.client_of(2));
}

TEST_F(ClientReplyRoutingTest, a_client_cannot_redirect_the_replies_of_another_client_to_its_own_connection) {
    connect(1, 1);
    connect(2, 2);
    routes_.used(2, client(1), SessionId(5));
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1}));
}

TEST_F(ClientReplyRoutingTest, remembers_a_bounded_number_of_sessions) {
    connect(1, 1);
    connect(2, 1);
    routes_.used(2, client(1), SessionId(9));
    for (std::uint64_t session = 1; session <= 5; ++session) {
        routes_.used(1, client(1), SessionId(session));
    }
    EXPECT_EQ(routes_.sessions(), 3U);
    EXPECT_EQ(routes_.links(client(1), SessionId(1)), (Links{1, 2})) << "forgotten: all links";
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1}));
}

TEST_F(ClientReplyRoutingTest, a_client_with_many_sessions_evicts_only_its_own) {
    connect(1, 1);
    connect(2, 2);
    routes_.used(2, client(2), SessionId(9));
    for (std::uint64_t session = 1; session <= 5; ++session) {
        routes_.used(1, client(1), SessionId(session));
    }
    EXPECT_EQ(routes_.link_of(client(2), SessionId(9)), 2U);
    EXPECT_EQ(throttled_, std::vector<ClientId>(3, client(1)));
    routes_.disconnected(1);
    EXPECT_EQ(routes_.sessions(), 1U);
}

TEST_F(ClientReplyRoutingTest, reply_copies_to_a_client_with_many_connections_are_bounded) {
    for (std::uint64_t link = 1; link <= 1'000; ++link) {
        connect(link, link <= 2 ? 2 : 1);
    }
    std::size_t sent = 0;
    for (int reply = 0; reply < 100; ++reply) {
        sent += routes_.links(client(1), SessionId(5)).size();
    }
    EXPECT_EQ(sent, 100 + ReturnRoutes::copies_max);
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{1'000}));
    EXPECT_EQ(throttled_.at(0), client(1));
    EXPECT_EQ(routes_.links(client(2), SessionId(5)), (Links{1, 2}));
    routes_.used(7, client(1), SessionId(5));
    EXPECT_EQ(routes_.links(client(1), SessionId(5)), (Links{7})) << "the session has sent its request again";
    routes_.used(1'000, client(1), SessionId(8));
    EXPECT_EQ(routes_.links(client(1), SessionId(6)), (Links{999}))
        << "a connection without a known session is likelier";
    routes_.tick(1'000);
    EXPECT_EQ(routes_.links(client(1), SessionId(6), 4U << 20U).size(), 3U) << "large copies count more";
}

}  // namespace
}  // namespace loyal::replica
