#include "sim/view_change_checker.h"

#include <gmock/gmock.h>

#include "planned.h"

namespace loyal::sim {
namespace {

class ViewChangeCheckerTest : public ::testing::Test {
 protected:
    ViewChangeCheckerTest() { scenario_.judges_view_changes = true; }
    [[nodiscard]] static std::string enter(ViewChangeChecker& checker, std::uint64_t view) {
        return checker.entered(consensus::View(view)).value_or("");
    }

    Scenario scenario_;
};

TEST_F(ViewChangeCheckerTest, a_correct_primary_must_not_be_replaced) {
    ViewChangeChecker checker(scenario_);
    checker.injected({0, SimFault{SimFault::Kind::hostile_episode}});
    checker.crashed(consensus::ReplicaId(2));
    EXPECT_EQ(enter(checker, 0), "");
    EXPECT_THAT(enter(checker, 1), testing::HasSubstr("correct primary 0 of view 0"));
}

TEST_F(ViewChangeCheckerTest, a_faulty_primary_excuses_only_its_own_view) {
    scenario_.traitors = {0};
    ViewChangeChecker checker(scenario_);
    EXPECT_THAT(enter(checker, 2), testing::HasSubstr("correct primary 1 of view 1"));
}

TEST_F(ViewChangeCheckerTest, a_planned_rotation_is_allowed) {
    ViewChangeChecker checker(scenario_);
    auto last = std::make_shared<consensus::Block>();
    last->header.flags = consensus::flag_end;
    checker.sent(consensus::Propose{last, {}});
    EXPECT_EQ(enter(checker, 1), "");
    EXPECT_NE(enter(checker, 2), "");
}

TEST_F(ViewChangeCheckerTest, a_pause_or_more_than_f_crashes_excuse_everything) {
    ViewChangeChecker paused(scenario_), crashed(scenario_);
    paused.injected(planned(0, "pause", "0 700ms"));
    EXPECT_EQ(enter(paused, 3), "");
    crashed.crashed(consensus::ReplicaId(2));
    crashed.crashed(consensus::ReplicaId(3));
    EXPECT_EQ(enter(crashed, 1), "");
}

}  // namespace
}  // namespace loyal::sim
