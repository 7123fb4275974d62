#include "consensus/checkpoint_grid.h"

#include <gtest/gtest.h>

namespace loyal::consensus {
namespace {

using Heights = std::vector<std::uint64_t>;

// Up to 100. The other three questions have to agree with has().
Heights checkpoints_of(const CheckpointGrid& grid) {
    Heights found{0};
    for (Height height(1); height.value <= 100; height = height.next()) {
        EXPECT_EQ(grid.before(height).value, found.back());
        if (grid.has(height)) {
            EXPECT_EQ(grid.after(Height(found.back())), height);
            EXPECT_EQ(grid.after(height.minus(1)), height);
            found.push_back(height.value);
        }
        EXPECT_EQ(grid.up_to(height).value, found.back());
    }
    return found;
}

CheckpointGrid grid_of(std::uint64_t first, const std::vector<std::pair<std::uint64_t, std::uint64_t>>& changes) {
    CheckpointGrid grid(first);
    for (const auto& [end, interval] : changes) {
        grid.change(Height(end), interval);
    }
    return grid;
}

TEST(CheckpointIntervalSchedule,
     a_changed_checkpoint_interval_applies_only_after_the_first_checkpoint_of_the_new_epoch) {
    EXPECT_EQ(checkpoints_of(grid_of(32, {})), (Heights{0, 32, 64, 96}));
    EXPECT_EQ(checkpoints_of(grid_of(32, {{40, 15}})), (Heights{0, 32, 64, 79, 94}));
    EXPECT_EQ(checkpoints_of(grid_of(32, {{32, 15}})), (Heights{0, 32, 64, 79, 94}));
    EXPECT_EQ(checkpoints_of(grid_of(8, {{15, 40}})), (Heights{0, 8, 16, 56, 96}));
}

TEST(CheckpointIntervalSchedule,
     the_last_change_wins_if_the_checkpoint_interval_changes_twice_between_two_checkpoints) {
    EXPECT_EQ(checkpoints_of(grid_of(32, {{40, 15}, {50, 20}})), (Heights{0, 32, 64, 84}));
    EXPECT_EQ(checkpoints_of(grid_of(32, {{40, 15}, {50, 32}})), (Heights{0, 32, 64, 96}));
    EXPECT_EQ(checkpoints_of(grid_of(32, {{40, 15}, {70, 20}})), (Heights{0, 32, 64, 79, 99}));
}

// Who is still in the epoch before computes with the old grid.
TEST(CheckpointIntervalSchedule, a_new_interval_moves_no_checkpoint_of_the_old_epoch) {
    for (Height end(1); end.value < 70; end = end.next()) {
        const CheckpointGrid before = grid_of(8, {{1, 12}}), since = grid_of(8, {{1, 12}, {end.value, 5}});
        for (Height height; height <= end; height = height.next()) {
            ASSERT_EQ(since.up_to(height), before.up_to(height));
            ASSERT_EQ(since.after(height), before.after(height));
        }
    }
}

TEST(CheckpointIntervalSchedule, an_interval_of_zero_disables_checkpoints_permanently) {
    const CheckpointGrid grid = grid_of(0, {{10, 8}});
    EXPECT_FALSE(grid.any());
    EXPECT_EQ(checkpoints_of(grid), Heights{0});
}

}  // namespace
}  // namespace loyal::consensus
