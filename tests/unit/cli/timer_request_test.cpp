#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/members/change_arguments.h"
#include "client/membership/member_status.h"

namespace loyal::cli {
namespace {

using client::MemberStatus;

Answer<ChangeRequest> request_to_set(std::vector<std::string> words) {
    ChangeArguments arguments;
    arguments.set = std::move(words);
    return read_change_request(arguments);
}

std::optional<consensus::TimerChange> timers_after(std::vector<std::string> words, const consensus::Timers& in_force,
                                                   bool are_agreed) {
    return timer_change_of(request_to_set(std::move(words)).value().timers, in_force, are_agreed);
}

TEST(CliConsensusTimerChange, an_invalid_consensus_timer_setting_is_refused_with_the_allowed_values) {
    const std::pair<std::vector<std::string>, const char*> cases[] = {
        {{"heartbeat_ms=0"}, "an integer from 10 to 2000"},
        {{"heartbeat_ms=50ms"}, "an integer from 10 to 2000"},
        {{"heartbeat_ms="}, "an integer from 10 to 2000"},
        {{"tenure_ms=-1"}, "an integer from 0 to 86400000"},
        {{"tenure_blocks=99999999999999999999"}, "an integer from 0 to 1000000000"},
        {{"phi_threshold=nan"}, "a number from 1 to 50"},
        {{"phi_threshold=1e300"}, "a number from 1 to 50"},
        {{"detector=1"}, "adaptive or fixed"},
        {{"timers=none"}, "expected default"},
        {{"tenure_ms=0", "tenure_ms=0"}, "set twice"},
        {{"tenure_ms=0", "timers=file"}, "cannot be set with it"},
        {{"heartbeat=50"}, "heartbeat_ms, order_latency_ms"}};
    for (const auto& [words, says] : cases) {
        const Answer<ChangeRequest> request = request_to_set(words);
        ASSERT_FALSE(request) << words.front();
        EXPECT_THAT(request.error().message, testing::HasSubstr(says));
    }
}

TEST(CliConsensusTimerChange, changing_some_timers_leaves_the_others_unchanged) {
    consensus::Timers in_force;
    in_force.heartbeat_ms = 100;
    in_force.tenure_ms = 0;
    consensus::Timers wanted = in_force;
    wanted.heartbeat_ms = 50;
    wanted.adaptive = false;
    wanted.phi_threshold = 6.25;
    EXPECT_EQ(timers_after({"heartbeat_ms=default", "detector=fixed", "phi_threshold=6.25"}, in_force, true),
              consensus::TimerChange{wanted});
    EXPECT_EQ(timers_after({"timers=default"}, in_force, true), consensus::TimerChange{consensus::Timers()});
    EXPECT_EQ(timers_after({"timers=file"}, in_force, true), consensus::TimerChange{});
    EXPECT_EQ(timers_after({"heartbeat_ms=100"}, in_force, false), consensus::TimerChange{in_force});

    EXPECT_FALSE(timers_after({"heartbeat_ms=100"}, in_force, true));
    EXPECT_FALSE(timers_after({"timers=file"}, in_force, false));
    EXPECT_FALSE(timers_after({"window=4"}, in_force, false));
}

TEST(CliConsensusTimerChange, current_timer_values_are_accepted_only_if_enough_replicas_report_them) {
    config::Cluster cluster;
    cluster.replicas.resize(4);
    const auto reporting = [](const char* json) {
        client::ReplicaStatus answer;
        answer.reachable = true;
        answer.json = json;
        return member_status_of(answer);
    };
    const MemberStatus correct = reporting(R"({"timers": {"phi_threshold": 6.5}})");
    const MemberStatus hostile = reporting(R"({"timers": {"heartbeat_ms": 400, "detector": [], "tenure_ms": -1}})");
    consensus::Timers expected;
    expected.phi_threshold = 6.5;
    EXPECT_EQ(client::timers_in_force(cluster, {correct, hostile, correct}), expected);
}

}  // namespace
}  // namespace loyal::cli
