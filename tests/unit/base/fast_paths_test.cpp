#include "base/fast_paths.h"

#include <gtest/gtest.h>

namespace loyal {
namespace {

class OptimizationFlagsTest : public ::testing::Test {
 protected:
    void TearDown() override { ASSERT_TRUE(leave_out_fast_paths("")); }
};

TEST_F(OptimizationFlagsTest, only_the_named_fast_paths_are_disabled) {
    EXPECT_TRUE(takes(FastPath::log_file));
    ASSERT_TRUE(leave_out_fast_paths("log-file,quick-seals,work-on-loop"));
    EXPECT_FALSE(takes(FastPath::log_file));
    EXPECT_FALSE(takes(FastPath::quick_checksums));
    EXPECT_FALSE(takes(FastPath::work_on_loop));
    EXPECT_TRUE(takes(FastPath::fast_commit));
}

TEST_F(OptimizationFlagsTest, names_of_removed_fast_paths_are_accepted_but_ignored_and_not_listed) {
    ASSERT_TRUE(leave_out_fast_paths("bare-appends,lean-results,unlisted-changes,aes-links"));
    for (int path = 0; path <= static_cast<int>(FastPath::work_on_loop); ++path) {
        EXPECT_TRUE(takes(static_cast<FastPath>(path))) << path;
    }
    EXPECT_EQ(leave_out_fast_paths("?").error().message.find("lean-results"), std::string::npos);
}

TEST_F(OptimizationFlagsTest, disabling_a_name_that_is_not_a_fast_path_fails_and_disables_nothing) {
    const auto left_out = leave_out_fast_paths("fast-commit,D1");
    ASSERT_FALSE(left_out);
    EXPECT_NE(left_out.error().message.find("'D1'"), std::string::npos);
    EXPECT_NE(left_out.error().message.find("choose from: log-file"), std::string::npos);
    EXPECT_TRUE(takes(FastPath::fast_commit));
}

}  // namespace
}  // namespace loyal
