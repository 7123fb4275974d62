#include "cli/data/part_size.h"

#include <gtest/gtest.h>

namespace loyal::cli {
namespace {

TEST(CliDeleteBatchSize, the_delete_batch_shrinks_after_too_large_errors_and_regrows_after_successes) {
    PartSize size(9'000);
    EXPECT_EQ(size.keys(), 9'000U);
    for (int i = 0; i < 3; ++i) {
        size.was_too_large();
    }
    EXPECT_EQ(size.keys(), 17U);
    for (int i = 0; i < 10; ++i) {
        size.was_deleted();
    }
    EXPECT_EQ(size.keys(), 9'000U);
}

TEST(CliDeleteBatchSize, the_delete_batch_never_shrinks_below_one_key) {
    PartSize size(9);
    size.was_too_large();
    EXPECT_EQ(size.keys(), 1U);
    EXPECT_FALSE(size.can_shrink());
    size.was_deleted();
    EXPECT_EQ(size.keys(), 2U);
}

}  // namespace
}  // namespace loyal::cli
