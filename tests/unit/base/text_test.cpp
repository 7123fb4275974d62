#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "base/text/numbers.h"
#include "base/text/phrases.h"
#include "base/text/split.h"

namespace loyal {
namespace {

TEST(NumberParsing, accepts_only_a_whole_finite_number_that_fits) {
    EXPECT_EQ(parse_number<int>("010"), 10);
    EXPECT_EQ(parse_number<int>("fF", 16), 255);
    EXPECT_EQ(parse_number<double>("-0.5"), -0.5);
    for (const char* text : {"", "256", "-1", "+1", " 1", "1 ", "0x1"}) {
        EXPECT_FALSE(parse_number<std::uint8_t>(text)) << text;
    }
    for (const char* text : {"inf", "nan", "1e999"}) {
        EXPECT_FALSE(parse_number<double>(text)) << text;
    }
}

TEST(NumberParsing, returns_the_text_after_a_leading_number) {
    const auto [number, rest] = parse_leading_number<double>("1.5MB/s");
    EXPECT_EQ(number, 1.5);
    EXPECT_EQ(rest, "MB/s");
    EXPECT_FALSE(parse_leading_number<int>("ms").number);
}

TEST(NumberParsing, needs_two_hexadecimal_digits_for_each_byte) {
    std::array<std::uint8_t, 2> bytes{};
    EXPECT_TRUE(parse_hex("0aFf", bytes));
    EXPECT_EQ(bytes, (std::array<std::uint8_t, 2>{0x0A, 0xFF}));
    for (const char* text : {"", "0af", "0aff00", "0a f", "0azz"}) {
        EXPECT_FALSE(parse_hex(text, bytes)) << text;
    }
    EXPECT_TRUE(parse_hex("", {}));
}

TEST(ListSplitting, keeps_empty_parts) {
    EXPECT_THAT(split_list("a,,b,"), ::testing::ElementsAre("a", "", "b", ""));
    EXPECT_THAT(split_list(""), ::testing::ElementsAre(""));
}

TEST(Phrases, format_counts_and_times) {
    EXPECT_EQ(pluralize(0, "key"), "0 keys");
    EXPECT_EQ(pluralize(1, "entry", "entries"), "1 entry");
    EXPECT_EQ(pluralize(2, "entry", "entries"), "2 entries");
    EXPECT_EQ(rfc3339(1'772'366'400'025), "2026-03-01T12:00:00.025Z");
}

}  // namespace
}  // namespace loyal
