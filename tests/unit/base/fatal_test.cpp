#include "base/fatal.h"

#include <gtest/gtest.h>

#include <set>

#include "base/assert.h"

namespace loyal {
namespace {

constexpr FatalCode all_codes[] = {FatalCode::config,       FatalCode::key,         FatalCode::corrupted,
                                   FatalCode::internal,     FatalCode::port_in_use, FatalCode::data_missing,
                                   FatalCode::data_foreign, FatalCode::data_in_use, FatalCode::disk_full,
                                   FatalCode::io,           FatalCode::crash_stop,  FatalCode::system};

TEST(FatalErrorExit, a_fatal_error_exits_with_the_given_code_and_prints_the_code_name_and_reason_on_one_line) {
    for (const auto code : all_codes) {
        const std::string line = "^time=[0-9]+-[0-9]+-[0-9]+T[0-9]+:[0-9]+:[0-9]+[.][0-9]+[-+][0-9]+:[0-9]+ fatal: " +
                                 std::string(name_of(code)) + " \\(exit " + std::to_string(static_cast<int>(code)) +
                                 "\\): the reason\n$";
        EXPECT_EXIT(fatal(code, "the reason"), testing::ExitedWithCode(static_cast<int>(code)), line);
    }
}

TEST(FatalErrorExit, a_multiline_message_is_printed_as_one_line) {
    EXPECT_EXIT(fatal(FatalCode::io, "one\ntwo"), testing::ExitedWithCode(69), "one two");
}

TEST(FatalErrorExit, control_characters_are_escaped) {
    EXPECT_EXIT(fatal(FatalCode::io, "a\x1b[2J\xc2\x9b"), testing::ExitedWithCode(69), "a.x1b.2J.xc2.x9b\n");
}

TEST(FatalErrorExit, exit_codes_are_nonzero_and_codes_and_names_are_distinct) {
    std::set<int> numbers;
    std::set<std::string_view> names;
    for (const auto code : all_codes) {
        EXPECT_TRUE(numbers.insert(static_cast<int>(code)).second);
        EXPECT_TRUE(names.insert(name_of(code)).second) << name_of(code);
        EXPECT_GT(static_cast<int>(code), 1);
        EXPECT_LT(static_cast<int>(code), 126) << "126 and above belong to shells and signals";
    }
}

TEST(InvariantAssertion, a_broken_invariant_aborts_and_says_why) {
    EXPECT_EXIT(LOYAL_ASSERT(1 == 2, "one is not two"), testing::KilledBySignal(SIGABRT), "one is not two");
    LOYAL_ASSERT(true, "no harm");
}

}  // namespace
}  // namespace loyal
