// The memory that a peer can occupy with requests for committed blocks (protocol rule N10).
#include <gtest/gtest.h>

#include "tests/unit/replica/node/node_world.h"

namespace loyal::replica {
namespace {

// Replica 0 of four, whose log reads end only when the test says so.
class BlockResponseMemory : public testing::Test {
 protected:
    static constexpr std::size_t mebibyte = std::size_t{1} << 20U;

    // The limit of one byte promises nothing, because a response includes its first block whatever its size.
    void fetch(std::size_t peer, std::uint64_t first_height, std::uint64_t count) {
        for (std::uint64_t height = first_height; height < first_height + count; ++height) {
            const consensus::Fetch request{consensus::Fetch::What::committed, consensus::Height(height), {}, 1, 1};
            node().peer_message(test::replica(peer),
                                world_.cluster.verifier->verify(request, test::replica(peer)).value());
        }
    }
    void end_read() { node().served(test::replica(1), consensus::Blocks()); }
    [[nodiscard]] Node& node() { return *world_.nodes[0]; }
    [[nodiscard]] test::Port& port() { return world_.ports[0]; }
    [[nodiscard]] std::size_t reads_begun() { return port().serves.size(); }

    test::World world_{4};
};

TEST_F(BlockResponseMemory, each_read_reserves_the_largest_response_and_other_peers_are_unaffected) {
    fetch(1, 1, 24);
    EXPECT_EQ(reads_begun(), 12 * mebibyte / limits::frame_bytes_max);
    fetch(2, 1, 1);
    EXPECT_EQ(port().serves.back().to, test::replica(2));
}

TEST_F(BlockResponseMemory, the_whole_pipeline_of_a_correct_peer_is_served_in_order) {
    constexpr std::size_t pipeline = consensus::ServeCommitted::pipelined_max;
    fetch(1, 1, pipeline);
    for (std::size_t i = 0; i < pipeline; ++i) {
        ASSERT_GT(reads_begun(), i);
        EXPECT_EQ(port().serves[i].from.value, i + 1);
        end_read();
    }
    EXPECT_EQ(port().sent_of<consensus::Blocks>().size(), pipeline);
}

TEST_F(BlockResponseMemory, unsent_responses_count_until_the_connection_has_taken_them) {
    port().bulk_backlog = 8 * mebibyte;
    fetch(1, 1, 4);
    EXPECT_EQ(reads_begun(), 1U);
    port().bulk_backlog = 11 * mebibyte;
    end_read();
    node().tick();
    EXPECT_EQ(reads_begun(), 1U);
    port().bulk_backlog = 0;
    node().tick();
    EXPECT_EQ(reads_begun(), 4U);
}

TEST_F(BlockResponseMemory, the_requests_that_wait_are_limited) {
    port().bulk_backlog = 12 * mebibyte;
    fetch(1, 1, 100);
    EXPECT_EQ(reads_begun(), 0U);
    port().bulk_backlog = 0;
    node().tick();
    for (std::size_t ended = 0; ended < reads_begun(); ++ended) {
        end_read();
    }
    EXPECT_EQ(reads_begun(), OutstandingFetches::open_max);
    EXPECT_EQ(node().counters().rejected["too many block requests"], 100 - OutstandingFetches::open_max);
}

TEST_F(BlockResponseMemory, a_failed_read_releases_its_reservation) {
    fetch(1, 1, 4);
    const std::size_t before = reads_begun();
    node().served(test::replica(1), std::nullopt);
    EXPECT_EQ(reads_begun(), before + 1);
    EXPECT_TRUE(port().sent_of<consensus::Blocks>().empty());
}

}  // namespace
}  // namespace loyal::replica
