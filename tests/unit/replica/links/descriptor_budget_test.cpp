#include "replica/links/descriptor_budget.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace loyal::replica {
namespace {

TEST(FileDescriptorBudget, the_budgeted_file_descriptors_never_exceed_the_process_limit) {
    constexpr std::size_t always_open = 24;
    for (const std::size_t members : {3U, 4U, 7U, 31U}) {
        for (std::size_t limit = 0; limit < 2'500; ++limit) {
            const DescriptorBudget got = descriptor_budget(members, {limit, 5});
            const std::size_t sum =
                got.storage + got.peers + got.peer_handshakes + got.clients + got.client_spare + got.http;
            ASSERT_EQ(got.is_enough, 5 + always_open + sum <= limit) << members << " members, limit " << limit;
            ASSERT_EQ(got.shortage.empty(), got.clients == limits::client_connections_max) << limit;
        }
    }
}

TEST(FileDescriptorBudget, storage_gets_as_many_file_descriptors_under_a_ulimit_of_1024_as_under_a_very_high_one) {
    const DescriptorBudget usual = descriptor_budget(4, {1024});
    EXPECT_EQ(usual.storage, descriptor_budget(4, {1'000'000}).storage);
    EXPECT_GT(usual.clients, 500U);
}

TEST(FileDescriptorBudget, the_error_for_too_few_file_descriptors_names_the_required_ulimit) {
    EXPECT_TRUE(descriptor_budget(4, {48}).is_enough);
    const DescriptorBudget low = descriptor_budget(4, {47});
    EXPECT_FALSE(low.is_enough);
    EXPECT_NE(low.shortage.find("at least 48"), std::string::npos) << low.shortage;
    EXPECT_NE(low.shortage.find("ulimit -n"), std::string::npos) << low.shortage;
}

}  // namespace
}  // namespace loyal::replica
