// Which reported votes raise the base of a new view (rule V4), for n = 4 and a window of 1.
#include "consensus/view_change_safety.h"

#include <gtest/gtest.h>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test::base_selection {
namespace {

class NewViewStartAboveLock : public testing::Test {
 protected:
    static constexpr std::uint64_t window = 1;
    static constexpr std::size_t liars = 1;

    BlockRef block_on(const BlockRef& parent, const std::string& text = "block") {
        const BlockPtr block = keys.block(0, View(0), parent, Hlc(), text);
        headers.emplace(block->id, block->header);
        return block->ref();
    }
    // Three view changes, of which `count` report a vote for `block` in `view`, and the others for the locked block.
    [[nodiscard]] std::vector<ViewChange> reports(const BlockRef& block, std::size_t count = 2,
                                                  View view = View(1)) const {
        std::vector<ViewChange> changes;
        for (std::size_t voter = 0; voter < 3; ++voter) {
            changes.push_back(keys.view_change(voter, View(2), highest, {view, voter < count ? block : highest.block}));
        }
        return changes;
    }
    [[nodiscard]] std::optional<Lock> base_of(const std::vector<ViewChange>& changes) const {
        return raise_base(highest, changes, headers, liars, window);
    }

    TestCluster keys{Shape{4, FaultModel::byzantine, window, {}, {0, 1, 2, 3}}};
    Headers headers;
    const Lock highest{LockView(View(1)), block_on(keys.genesis())};
    const Lock raised{highest.view, block_on(highest.block)};
};

TEST_F(NewViewStartAboveLock, a_new_view_keeps_an_unlocked_block_only_if_all_but_f_view_changes_report_a_vote_for_it) {
    EXPECT_EQ(base_of(reports(raised.block)), raised);
    EXPECT_EQ(base_of(reports(raised.block, 1)), highest);
}

TEST_F(NewViewStartAboveLock, a_new_view_ignores_reported_votes_from_a_view_before_the_highest_lock) {
    EXPECT_EQ(base_of(reports(raised.block, 2, View(0))), highest);
}

TEST_F(NewViewStartAboveLock,
       a_new_view_ignores_votes_more_than_twice_the_pipeline_depth_above_the_highest_locked_block) {
    const BlockRef at_the_limit = block_on(raised.block);
    EXPECT_EQ(base_of(reports(at_the_limit))->block, at_the_limit);
    EXPECT_EQ(base_of(reports(block_on(at_the_limit))), highest);
    EXPECT_FALSE(may_report_above(highest, reports(highest.block).front(), window));
}

TEST_F(NewViewStartAboveLock, a_new_view_ignores_reported_votes_that_do_not_extend_the_highest_lock) {
    EXPECT_EQ(base_of(reports(block_on(block_on(keys.genesis(), "sibling")))), highest);
}

TEST_F(NewViewStartAboveLock, a_new_view_cannot_start_if_a_reported_vote_and_its_block_header_disagree_on_the_height) {
    const BlockRef skips_heights = block_on({Height(7), highest.block.id});
    EXPECT_EQ(base_of(reports({raised.block.height, skips_heights.id})), std::nullopt);
}

// This much is decided by what the primary signed, so a NEWVIEW that fails it is evidence E6.
TEST_F(NewViewStartAboveLock,
       a_new_view_may_start_above_the_highest_lock_only_with_enough_votes_and_the_view_of_that_lock) {
    const auto plausible = [&](const Lock& base, std::size_t count) {
        return may_be_raised(highest, base, reports(raised.block, count), liars, window);
    };
    EXPECT_TRUE(plausible(raised, 2));
    EXPECT_FALSE(plausible(raised, 1));
    EXPECT_FALSE(plausible({LockView(View(0)), raised.block}, 2));
    EXPECT_FALSE(plausible({highest.view, block_on(keys.genesis(), "sibling")}, 2));
}

}  // namespace
}  // namespace loyal::consensus::test::base_selection
