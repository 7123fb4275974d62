#include "cli/members/conversion_request.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace loyal::cli {
namespace {

MemberStatus member_with_disk(std::uint16_t number, std::uint64_t state_mib, std::uint64_t free_mib) {
    MemberStatus status;
    status.number = consensus::MemberNumber{number};
    status.reachable = true;
    status.state_bytes = state_mib << 20U;
    status.free_bytes = free_mib << 20U;
    return status;
}

TEST(CliStateFormatUpgrade, a_state_format_upgrade_requires_disk_space_on_every_remaining_member) {
    consensus::Configuration next;
    next.members = {{0, "", {}, {}}, {1, "", {}, {}}};
    EXPECT_TRUE(check_conversion_space({member_with_disk(0, 1'000, 1'600), member_with_disk(2, 1'000, 0)}, next));
    const Answer<void> refused = check_conversion_space({member_with_disk(1, 1'000, 1'400)}, next);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, testing::HasSubstr("replica 1 reports 1400 MiB"));
}

TEST(CliStateFormatUpgrade, one_replica_cannot_inflate_the_estimated_downtime_of_a_state_format_upgrade) {
    const auto warnings = conversion_warnings(
        {}, {member_with_disk(0, 10, 0), member_with_disk(1, 1U << 30U, 0), member_with_disk(2, 10, 0)});
    EXPECT_THAT(warnings.front(), testing::HasSubstr("about 1 s"));
}

}  // namespace
}  // namespace loyal::cli
