#include "base/fast_paths.h"

#include <gtest/gtest.h>

namespace loyal {
namespace {

class OptimizationFlagsTest : public ::testing::Test {
 protected:
    void TearDown() override { ASSERT_TRUE(leave_out_fast_paths("")); }
};

TEST_F(OptimizationFlagsTest, only_the_named_fast_paths_are_disabled) {
    EXPECT_TRUE(takes(FastPath::waiting_locks));
    ASSERT_TRUE(leave_out_fast_paths("waiting-locks,paced-state,work-on-loop"));
    EXPECT_FALSE(takes(FastPath::waiting_locks));
    EXPECT_FALSE(takes(FastPath::paced_state));
    EXPECT_FALSE(takes(FastPath::work_on_loop));
    EXPECT_TRUE(takes(FastPath::fast_commit));
}

TEST_F(OptimizationFlagsTest, disabling_a_name_that_is_not_a_fast_path_fails_and_disables_nothing) {
    const auto left_out = leave_out_fast_paths("fast-commit,D1");
    ASSERT_FALSE(left_out);
    EXPECT_NE(left_out.error().message.find("'D1'"), std::string::npos);
    EXPECT_NE(left_out.error().message.find("choose from: fast-commit"), std::string::npos);
    EXPECT_TRUE(takes(FastPath::fast_commit));
}

}  // namespace
}  // namespace loyal
