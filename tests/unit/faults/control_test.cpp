// The lines of faults/control.h: what is understood, and that everything else is refused by name.
#include "faults/control.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

namespace loyal::replica {
namespace {

using ::testing::HasSubstr;

template <class T>
T parsed(std::string_view line, std::size_t replicas = 4) {
    const auto command = faults::parse_control(line, replicas);
    EXPECT_TRUE(command) << line << ": " << command.error().message;
    const T* value = nullptr;
    if constexpr (std::is_constructible_v<faults::Fault, T>) {
        const auto* fault = command ? std::get_if<faults::Fault>(&*command) : nullptr;
        value = fault != nullptr ? std::get_if<T>(fault) : nullptr;
    } else {
        value = command ? std::get_if<T>(&*command) : nullptr;
    }
    EXPECT_NE(value, nullptr) << line;
    return value == nullptr ? T{} : *value;
}

std::string refusal(std::string_view line, std::size_t replicas = 4) {
    const auto command = faults::parse_control(line, replicas);
    EXPECT_FALSE(command) << line;
    if (!command) {
        EXPECT_EQ(command.error().code, Errc::invalid_argument) << line;
    }
    return command ? std::string() : command.error().message;
}

TEST(FaultCommandParser, parses_fault_commands) {
    EXPECT_EQ(parsed<faults::Mend>("fault none").part, faults::Mend::Part::behaviour);
    EXPECT_EQ(parsed<faults::Crash>("fault crash-stop --after 5s").after_ms, 5'000U);
    EXPECT_EQ(to_string(parsed<faults::Lies>("fault silent")), "byzantine silent");
    EXPECT_THAT(refusal("fault nonsense"), HasSubstr("nonsense"));
    EXPECT_THAT(refusal("fault"), HasSubstr("empty"));
}

TEST(FaultCommandParser, parses_network_faults) {
    const auto all =
        parsed<faults::Links>("net to=all drop=0.3 delay=20ms jitter=5ms duplicate=0.1 reorder=1 rate=65536 cut");
    EXPECT_TRUE(all.to.empty());
    EXPECT_FALSE(all.clients);
    EXPECT_EQ(all.fault, (faults::LinkFault{0.3, 0.1, 1, 20, 5, 65'536, true}));
    EXPECT_EQ(parsed<faults::Links>("net to=1,3 cut").to, (std::vector<std::uint16_t>{1, 3}));
    EXPECT_TRUE(parsed<faults::Links>("net to=clients drop=1").clients);
    EXPECT_TRUE(parsed<faults::Links>("net to=2").fault.none()) << "without words: no fault";
    (void)parsed<faults::NetShow>("net show");
    EXPECT_EQ(parsed<faults::Mend>("  net \t heal ").part, faults::Mend::Part::links);
}

TEST(FaultCommandParser, refuses_invalid_network_faults_with_the_cause) {
    EXPECT_THAT(refusal("net"), HasSubstr("net show"));
    EXPECT_THAT(refusal("net heal now"), HasSubstr("now"));
    EXPECT_THAT(refusal("net drop=0.3"), HasSubstr("drop=0.3"));
    EXPECT_THAT(refusal("net to=4 cut"), HasSubstr("there is no replica 4"));
    EXPECT_THAT(refusal("net to=1,1 cut"), HasSubstr("twice"));
    EXPECT_THAT(refusal("net to=one cut"), HasSubstr("one"));
    EXPECT_THAT(refusal("net to= cut"), HasSubstr("replica"));
    EXPECT_THAT(refusal("net to=1, cut"), HasSubstr("replica"));
    EXPECT_THAT(refusal("net to=1 drop=1.5"), HasSubstr("1.5"));
    EXPECT_THAT(refusal("net to=1 drop=-0.1"), HasSubstr("-0.1"));
    EXPECT_THAT(refusal("net to=1 drop=nan"), HasSubstr("nan"));
    EXPECT_THAT(refusal("net to=1 drop"), HasSubstr("drop"));
    EXPECT_THAT(refusal("net to=1 delay=20"), HasSubstr("20"));
    EXPECT_THAT(refusal("net to=1 delay=2h"), HasSubstr("too long"));
    EXPECT_THAT(refusal("net to=1 rate=5"), HasSubstr("5"));
    EXPECT_THAT(refusal("net to=1 rate=0"), HasSubstr("0"));
    EXPECT_THAT(refusal("net to=1 cut=1"), HasSubstr("cut"));
    EXPECT_THAT(refusal("net to=1 lose=0.3"), HasSubstr("lose=0.3"));
    EXPECT_THAT(refusal("net to=1 drop=0.3 drop=0.4"), HasSubstr("twice"));
}

TEST(FaultCommandParser, parses_clock_pause_and_disk_faults) {
    const auto offset = parsed<faults::Clock>("clock offset=-5s");
    EXPECT_EQ(offset.kind, faults::Clock::Kind::offset);
    EXPECT_EQ(offset.value, -5'000);
    EXPECT_EQ(parsed<faults::Clock>("clock jump=+250ms").value, 250);
    EXPECT_EQ(parsed<faults::Clock>("clock drift=-200ppm").value, -200);
    EXPECT_EQ(parsed<faults::Clock>("clock drift=200").value, 200);
    EXPECT_EQ(parsed<faults::Clock>("clock freeze").kind, faults::Clock::Kind::freeze);
    EXPECT_EQ(parsed<faults::Mend>("clock mend").part, faults::Mend::Part::clock);
    EXPECT_EQ(parsed<faults::Pause>("pause 15s").ms, 15'000U);
    EXPECT_EQ(parsed<faults::Disk>("disk slow=20ms").value, 20U);
    EXPECT_EQ(parsed<faults::Disk>("disk full").kind, faults::Disk::Kind::full);
    EXPECT_EQ(parsed<faults::Disk>("disk fail-sync").kind, faults::Disk::Kind::fail_sync);
    EXPECT_EQ(parsed<faults::Disk>("disk rot").value, 1U);
    EXPECT_EQ(parsed<faults::Mend>("disk mend").part, faults::Mend::Part::disk);
    EXPECT_EQ(parsed<faults::Disk>("disk rot=64").value, 64U);
    EXPECT_EQ(parsed<faults::TraceSince>("trace since=123456").us, 123'456U);
    (void)parsed<faults::EvidenceList>("evidence");
    (void)parsed<faults::ActivityQuery>("activity");
}

TEST(FaultCommandParser, refuses_invalid_commands_with_the_cause) {
    EXPECT_THAT(refusal(""), HasSubstr("empty"));
    EXPECT_THAT(refusal("clocks mend"), HasSubstr("clocks"));
    EXPECT_THAT(refusal("clock offset=5"), HasSubstr("unit"));
    EXPECT_THAT(refusal("clock offset=0s"), HasSubstr("has no effect"));
    EXPECT_THAT(refusal("clock offset=10000h"), HasSubstr("10000h"));
    EXPECT_THAT(refusal("clock mend now"), HasSubstr("one argument"));
    EXPECT_THAT(refusal("clock mend=1"), HasSubstr("mend"));
    EXPECT_THAT(refusal("clock forward=5s"), HasSubstr("forward"));
    EXPECT_THAT(refusal("clock drift=600000ppm"), HasSubstr("600000ppm"));
    EXPECT_THAT(refusal("pause"), HasSubstr("15s"));
    EXPECT_THAT(refusal("pause 0s"), HasSubstr("longer than 0"));
    EXPECT_THAT(refusal("pause 2h"), HasSubstr("1h"));
    EXPECT_THAT(refusal("pause forever"), HasSubstr("forever"));
    EXPECT_THAT(refusal("disk slow"), HasSubstr("duration"));
    EXPECT_THAT(refusal("disk slow=0ms"), HasSubstr("has no effect"));
    EXPECT_THAT(refusal("disk full=1"), HasSubstr("full"));
    EXPECT_THAT(refusal("disk rot=0"), HasSubstr("1 to"));
    EXPECT_THAT(refusal("disk rot=x"), HasSubstr("rot=x"));
    EXPECT_THAT(refusal("disk broken"), HasSubstr("broken"));
    EXPECT_THAT(refusal("trace"), HasSubstr("since=US"));
    EXPECT_THAT(refusal("trace since=-1"), HasSubstr("since=US"));
    EXPECT_THAT(refusal("defragment now"), HasSubstr("a number"));
    EXPECT_THAT(refusal("step-clock 1h"), HasSubstr("no arguments"));
    EXPECT_THAT(refusal("unban"), HasSubstr("replica IDs"));
    EXPECT_THAT(refusal("unban 1,9"), HasSubstr("no replica 9"));
    EXPECT_THAT(refusal("evidence all"), HasSubstr("all"));
    EXPECT_THAT(refusal(std::string(5'000, 'x')), HasSubstr("bytes"));
}

TEST(FaultCommandParser, a_fault_command_round_trips_through_its_text) {
    for (const char* line :
         {"fault none", "fault byzantine silent mute-to=1,2", "fault crash-stop --after 5000ms",
          "fault crash-recovery --every 1000ms --down 500ms", "net heal", "net to=all cut", "net to=1,2 drop=0.3",
          "net to=clients delay=20ms", "clock offset=-5000ms", "clock drift=200ppm", "clock jump=250ms", "clock freeze",
          "clock mend", "disk slow=20ms", "disk full", "disk fail-sync", "disk rot=8", "disk mend", "pause 1500ms"}) {
        const auto command = faults::parse_control(line, 4);
        ASSERT_TRUE(command) << line;
        EXPECT_EQ(line_of(std::get<faults::Fault>(*command)), line);
    }
}

TEST(FaultCommandParser, admin_commands_are_classified_as_fault_injection_except_evidence_defragment_and_step_clock) {
    EXPECT_FALSE(faults::is_experiment(*faults::parse_control("step-clock", 4)));
    EXPECT_FALSE(faults::is_experiment(*faults::parse_control("defragment 7", 4)));
    EXPECT_FALSE(faults::is_experiment(*faults::parse_control("evidence", 4)));
    for (const char* line : {"fault none", "net show", "net heal", "net to=1 cut", "clock mend", "pause 1s",
                             "disk mend", "unban 1,2", "trace since=0", "activity"}) {
        EXPECT_TRUE(faults::is_experiment(*faults::parse_control(line, 4))) << line;
    }
}

RC_GTEST_PROP(FaultCommandParserProperty, a_network_fault_round_trips_through_its_text_form, ()) {
    faults::LinkFault fault;
    const auto share = [] { return static_cast<double>(*rc::gen::inRange(0, 1'000'001)) / 1'000'000.0; };
    fault.drop = share();
    fault.duplicate = share();
    fault.reorder = share();
    fault.delay_ms = *rc::gen::inRange<std::uint64_t>(0, 600'001);
    fault.jitter_ms = *rc::gen::inRange<std::uint64_t>(0, 600'001);
    fault.rate_bytes_s = *rc::gen::element<std::uint64_t>(0, 100, 65'536, 1'000'000'000);
    fault.cut = *rc::gen::arbitrary<bool>();
    const auto read = faults::parse_link_fault(to_string(fault));
    RC_ASSERT(read.has_value());
    RC_ASSERT(*read == fault);
    RC_ASSERT(fault.none() == to_string(fault).empty());
}

RC_GTEST_PROP(FaultCommandParserProperty, no_input_crashes_the_parser, ()) {
    const auto words = *rc::gen::container<std::vector<std::string>>(rc::gen::element<std::string>(
        "net", "clock", "disk", "pause", "fault", "to=", "to=1", "drop=", "drop=1e400", "=", "offset=-", "rot=", "cut",
        "since=99999999999999999999", "--after", "5s", ",", "\t", "18446744073709551615ms"));
    std::string line;
    for (const std::string& word : words) {
        line += word + " ";
    }
    const auto command = faults::parse_control(line, 4);
    RC_ASSERT((command.has_value() || !command.error().message.empty()));
}

}  // namespace
}  // namespace loyal::replica
