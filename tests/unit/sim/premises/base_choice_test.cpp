// Runs select_base and raise_base on all small inputs, and checks the results against the premises of the proof.
#include "sim/premises/base_choice.h"

#include <gtest/gtest.h>

namespace loyal::sim::premises {
namespace {

using consensus::Lock;
using consensus::LockView;
using consensus::ViewChange;

// The tree has a trunk of five blocks above genesis, and a branch of two blocks from each of the heights 0 to 2.
class NewViewBaseSelectionExhaustive : public testing::Test {
 protected:
    NewViewBaseSelectionExhaustive() {
        grow(blocks_[0], 5);
        for (std::size_t height = 0; height <= 2; ++height) {
            grow(blocks_[height], 2);
        }
    }

    void grow(BlockRef block, int length) {
        for (; length > 0; --length) {
            consensus::Header header;
            header.parent = block.id;
            header.height = block.height = block.height.next();
            header.feature_version = consensus::feature_version_fast_commits;
            block.id.bytes[0] = static_cast<std::uint8_t>(blocks_.size());
            headers_.emplace(block.id, header);
            blocks_.push_back(block);
        }
    }

    // Calls `check` with `reports_` set to every list of `size` options, or to only one order of each.
    void for_all(std::size_t size, bool all_orders, const std::function<void()>& check, std::size_t first = 0) {
        if (reports_.size() == size) {
            return check();
        }
        for (std::size_t i = first; i < options_.size() && !HasFailure(); ++i) {
            reports_.push_back(options_[i]);
            chosen_.push_back(i);
            for_all(size, all_orders, check, all_orders ? 0 : i);
            chosen_.pop_back();
            reports_.pop_back();
        }
    }

    std::vector<BlockRef> blocks_{BlockRef()};
    Headers headers_;
    std::vector<ViewChange> options_, reports_;
    std::vector<std::size_t> chosen_;
    const OnBreach fail_ = [this](std::string_view premise, const Event&) {
        ADD_FAILURE() << premise << " is broken with the options " << testing::PrintToString(chosen_);
    };
    const Event event_{fail_, "", 0, {}, {}};
};

TEST_F(NewViewBaseSelectionExhaustive,
       a_new_view_selects_the_highest_lock_and_fails_only_if_the_highest_locks_conflict) {
    options_.emplace_back();
    for (const View view : {View(0), View(1)}) {
        for (const BlockRef& block : {blocks_[1], blocks_[2], blocks_[6], blocks_[7]}) {
            options_.emplace_back().lock = {LockView(view), block};
        }
    }
    const auto check = [this] {
        const Lock top = std::ranges::max(reports_, {}, [](const ViewChange& each) { return each.lock.rank(); }).lock;
        const auto ties = [&](const ViewChange& each) { return each.lock.rank() == top.rank() && each.lock != top; };
        const auto highest = consensus::select_base(reports_);
        ASSERT_EQ(highest.has_value(), std::ranges::none_of(reports_, ties)) << testing::PrintToString(chosen_);
        if (highest) {
            check_highest_lock(event_, {reports_, *highest, highest->block}, headers_);
        }
    };
    for (std::size_t size = 1; size <= 5; ++size) {
        for_all(size, true, check);
    }
}

TEST_F(NewViewBaseSelectionExhaustive,
       a_new_view_that_starts_above_the_highest_lock_meets_the_safety_proof_assumptions) {
    const Lock highest{LockView(View(1)), blocks_[1]};
    struct Shape {
        std::size_t reports = 0, fb = 0;
        std::uint64_t window = 0;
        std::vector<std::uint64_t> views;
    };
    for (const Shape& shape : {Shape{3, 1, 1, {0, 1, 2}}, Shape{3, 1, 2, {0, 1, 2}}, Shape{4, 1, 1, {0, 1}},
                               Shape{5, 2, 1, {1}}, Shape{6, 2, 1, {1}}}) {
        SCOPED_TRACE(testing::Message() << shape.reports << " reports, window " << shape.window);
        options_.clear();
        for (const std::uint64_t view : shape.views) {
            for (const BlockRef& block : blocks_) {
                options_.push_back({View(3), highest, {View(view), block}, {}, {}, {}});
            }
        }
        std::set<Height> heights;
        for_all(shape.reports, false, [&] {
            const auto base = consensus::raise_base(highest, reports_, headers_, shape.fb, shape.window);
            ASSERT_TRUE(base && base->view == highest.view);
            const BaseChoice choice{reports_, highest, base->block};
            check_highest_lock(event_, choice, headers_);
            check_raised_base(event_, choice, headers_, headers_, shape.fb, shape.window);
            heights.insert(base->block.height);
        });
        EXPECT_EQ(heights.size(), 2 * shape.window + 1);
    }
}

}  // namespace
}  // namespace loyal::sim::premises
