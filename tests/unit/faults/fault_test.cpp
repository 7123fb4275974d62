#include "faults/fault.h"

#include <gmock/gmock.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include "fault_fixture.h"

namespace loyal::replica {
namespace {

using testing::HasSubstr;

// An argument of the right form for each behavior that takes one.
const std::map<std::string, std::vector<std::string>>& arguments() {
    static const std::map<std::string, std::vector<std::string>> all{
        {"mute-to", {"1", "1,2", "3,1,2"}},
        {"lie-to-clients", {"", "all", "alice", "07"}},
        {"censor", {"client:alice", "client:0700", "key:user/", "plain", "key:=x"}},
        {"bad-state-transfer", {"", "corrupt", "withhold", "endless"}},
        {"clock-lie", {"+10s", "-1h", "+250ms"}},
        {"corrupt-bits", {"0.001", "1", "1e-6"}},
        {"collude", {"1", "1,3"}},
        {"slow-primary", {"", "0.8"}},
        {"last-minute", {"", "0.5"}},
        {"train-estimates", {"", "distant", "near"}},
        {"announce-blocks", {"", "late", "never"}},
        {"bad-checkpoint", {"", "root"}},
        {"wrong-execution", {"", "twice"}},
    };
    return all;
}

faults::Lies arbitrary_lies() {
    faults::Lies lies;
    auto indices =
        *rc::gen::unique<std::vector<std::size_t>>(rc::gen::inRange<std::size_t>(0, faults::behaviours().size()));
    if (indices.empty()) {
        indices.push_back(0);
    }
    for (const std::size_t i : indices) {
        const std::string name(faults::behaviours()[i].name);
        const auto known = arguments().find(name);
        lies.behaviours.push_back({name, known == arguments().end() ? "" : *rc::gen::elementOf(known->second)});
    }
    return lies;
}

faults::Fault arbitrary_behaviour() {
    const auto minutes = rc::gen::inRange<std::uint64_t>(0, 10'000'000);
    switch (*rc::gen::inRange(0, 4)) {
        case 0: return faults::Mend{};
        case 1: return faults::Crash{.after_ms = *minutes};
        case 2: {
            faults::Crash crash{.kind = faults::Crash::Kind::recovery};
            crash.every_ms = *minutes;
            crash.down_ms = *minutes;
            return crash;
        }
        default: return arbitrary_lies();
    }
}

RC_GTEST_PROP(FaultSpecParserProperty, a_fault_round_trips_through_its_text, ()) {
    const faults::Fault fault = arbitrary_behaviour();
    const auto back = faults::parse_fault(to_string(fault));
    RC_ASSERT(back.has_value());
    RC_ASSERT(*back == fault);
}

class FaultSpecParserTest : public ByzantineFaultInjectorTest {
 protected:
    static std::string error_of(std::string_view line) {
        const auto fault = faults::parse_fault(line);
        if (fault) {
            return "(no error)";
        }
        EXPECT_EQ(fault.error().code, Errc::invalid_argument);
        return fault.error().message;
    }
    [[nodiscard]] std::string error_here(std::string_view line) const {
        const auto made = try_make(line);
        return made ? "(no error)" : made.error().message;
    }
};

TEST_F(FaultSpecParserTest, every_listed_byzantine_behaviour_can_be_created_and_reports_its_name) {
    share_key_of(1);
    share_key_of(3);
    for (const faults::BehaviourInfo& info : faults::behaviours()) {
        const auto known = arguments().find(std::string(info.name));
        ASSERT_EQ(known == arguments().end(), info.argument.empty()) << info.name << ": give an example in arguments()";
        const auto with = known == arguments().end() ? std::vector<std::string>{""} : known->second;
        for (const std::string& argument : with) {
            const std::string line = std::string(info.name) + (argument.empty() ? "" : "=" + argument);
            EXPECT_EQ(make(line)->name(), "byzantine " + line);
        }
    }
}

TEST_F(FaultSpecParserTest, several_behaviours_can_be_combined) {
    EXPECT_EQ(make("byzantine reorder mute-to=1")->name(), "byzantine reorder mute-to=1");
    EXPECT_EQ(faults::parse_fault("reorder mute-to=1").value(),
              faults::parse_fault("byzantine  reorder\tmute-to=1 ").value());
}

TEST_F(FaultSpecParserTest, an_invalid_fault_specification_is_rejected_with_an_error_that_explains_the_mistake) {
    EXPECT_THAT(error_of(""), HasSubstr("empty"));
    EXPECT_THAT(error_of("byzantine"), HasSubstr("needs a behaviour"));
    EXPECT_THAT(error_of("byzantine lazy"), testing::AllOf(HasSubstr("\"lazy\""), HasSubstr("wrong-execution")));
    EXPECT_THAT(error_of("silent silent"), HasSubstr("twice"));
    EXPECT_THAT(error_of("mute-to=1 mute-to=2"), HasSubstr("twice"));
    EXPECT_THAT(error_of("silent=1"), HasSubstr("takes no argument"));
    EXPECT_THAT(error_of("mute-to"), HasSubstr("mute-to=IDS"));
    EXPECT_THAT(error_of("mute-to="), HasSubstr("mute-to=IDS"));
    EXPECT_THAT(error_of("lie-to-clients="), HasSubstr("needs an argument"));
    EXPECT_THAT(error_of("none silent"), HasSubstr("takes no arguments"));
    EXPECT_THAT(error_of("crash-stop --after soon"), HasSubstr("not a valid duration"));
}

TEST_F(FaultSpecParserTest, malformed_fault_arguments_are_rejected_by_the_parser) {
    for (const std::string bad : {"1,", ",1", "a", "1;2", "01", "-1", "70000", "1,1", "1 ,2"}) {
        EXPECT_FALSE(faults::parse_fault("mute-to=" + bad).has_value()) << bad;
        EXPECT_FALSE(faults::parse_fault("collude=" + bad).has_value()) << bad;
    }
    for (const std::string bad : {"10s", "+", "+10", "10", "+0s", "--1s", "+1w", "soon"}) {
        EXPECT_THAT(error_of("clock-lie=" + bad), HasSubstr("+10s")) << bad;
    }
    for (const std::string bad : {"0", "-0.1", "1.1", "nan", "inf", "1%", "x", "0.1x"}) {
        EXPECT_THAT(error_of("corrupt-bits=" + bad), HasSubstr("probability")) << bad;
    }
    EXPECT_THAT(error_of("bad-state-transfer=slow"), HasSubstr("corrupt, withhold or endless"));
    EXPECT_THAT(error_of("censor=client:"), HasSubstr("client:NAME"));
    EXPECT_THAT(error_of("lie-to-clients=alice,"), HasSubstr("empty client"));
}

TEST_F(FaultSpecParserTest, fault_arguments_that_name_an_unknown_replica_or_client_are_rejected) {
    EXPECT_THAT(error_here("mute-to=4"), HasSubstr("no replica 4"));
    EXPECT_THAT(error_here("mute-to=0"), HasSubstr("Byzantine replica itself"));
    EXPECT_THAT(error_here("collude=1"), HasSubstr("key of replica 1"));
    EXPECT_THAT(error_here("censor=client:bob"), HasSubstr("\"bob\""));
    EXPECT_THAT(error_here("lie-to-clients=alice,bob"), HasSubstr("\"bob\""));
    share_key_of(1);
    EXPECT_EQ(error_here("collude=1"), "(no error)");
    EXPECT_THAT(error_here("collude=1,2"), HasSubstr("key of replica 2"));
}

}  // namespace
}  // namespace loyal::replica
