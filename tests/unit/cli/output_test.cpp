#include "cli/terminal/output.h"
#include "base/text/phrases.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <nlohmann/json.hpp>

#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/value_argument.h"
#include "crypto/identity.h"
#include "kvstore/operation/operation.h"

namespace loyal::cli {
namespace {

using ::testing::HasSubstr;

class CliOutputTest : public ::testing::Test {
 protected:
    static void SetUpTestSuite() { crypto::initialize(); }
};

TEST_F(CliOutputTest, bytes_are_json_strings_where_they_are_utf8) {
    EXPECT_EQ(json_of(view_of("plain")).dump(), "\"plain\"");
    EXPECT_EQ(json_of(view_of("")).dump(), "\"\"");
    EXPECT_EQ(json_of(view_of("gr\xC3\xBC\xC3\x9F")).dump(), "\"gr\xC3\xBC\xC3\x9F\"");
    EXPECT_EQ(json_of(view_of("\xC0\x80")).dump(), R"({"base64":"wIA="})") << "an overlong form is no UTF-8";
    EXPECT_EQ(json_of(view_of("\xED\xA0\x80")).dump(), R"({"base64":"7aCA"})") << "a surrogate is no UTF-8";
}

RC_GTEST_FIXTURE_PROP(CliOutputTest, arbitrary_bytes_round_trip_through_hex_and_base64,
                      (const std::vector<std::uint8_t>& bytes)) {
    for (const TextForm form : {TextForm::hex, TextForm::base64}) {
        const Answer<Bytes> back = decode_text(text_in_form(bytes, form), form, "it");
        RC_ASSERT(back.has_value());
        RC_ASSERT(*back == bytes);
    }
}

TEST_F(CliOutputTest, timestamps_are_printed_as_hlc_and_as_rfc_3339) {
    EXPECT_EQ(json_of(consensus::Hlc(1'772'366'400'125, 7)).dump(),
              R"({"hlc":"1772366400125.7","rfc3339":"2026-03-01T12:00:00.125Z"})");
    EXPECT_EQ(rfc3339(0), "1970-01-01T00:00:00.000Z");
}

TEST_F(CliOutputTest, tables_align_words_left_and_numbers_right) {
    EXPECT_EQ(table({{"ID", "NAME", "N"}, {"1", "ab", "7"}, {"20", "c", "100"}}),
              "ID  NAME    N\n"
              " 1  ab      7\n"
              "20  c     100\n");
    EXPECT_EQ(table({{"A", "B"}, {"\xC3\xA4", "x"}}), "A  B\n\xC3\xA4  x\n") << "a two-byte letter takes one column";
}

TEST_F(CliOutputTest, control_characters_are_shown_as_hexadecimal) {
    EXPECT_EQ(printable(view_of("a\x1B[2J"), TextForm::plain), "a\\x1b[2J");
    EXPECT_EQ(printable(view_of("\xFFk"), TextForm::plain), "\\xffk");
}

TEST_F(CliOutputTest, a_malformed_key_or_value_argument_is_rejected_with_the_cause) {
    EXPECT_THAT(decode_text("abc", TextForm::hex, "key").error().message, HasSubstr("odd number"));
    EXPECT_THAT(decode_text("0g", TextForm::hex, "key").error().message, HasSubstr("character 2"));
    EXPECT_FALSE(decode_text("***", TextForm::base64, "key").has_value());
    EXPECT_THAT(key_argument("", TextForm::plain).error().message, HasSubstr("empty"));
    EXPECT_THAT(key_argument(std::string(4097, 'k'), TextForm::plain).error().message, HasSubstr("4096"));
    ValueArgument value;
    value.text = std::string((3U << 19U) + 1, 'v');
    EXPECT_THAT(value.read(TextForm::plain).error().message, HasSubstr("1.5 MiB"));
    value.file = "/does/not/exist";
    EXPECT_THAT(value.read(TextForm::plain).error().message, HasSubstr("/does/not/exist"));
}

RC_GTEST_FIXTURE_PROP(CliOutputTest, a_prefix_range_holds_exactly_the_keys_with_that_prefix, ()) {
    const auto byte = rc::gen::elementOf(Bytes{0x00, 0x61, 0xFE, 0xFF});
    const auto prefix = *rc::gen::container<Bytes>(byte);
    const auto key = *rc::gen::container<Bytes>(byte);
    const Bytes end = kvstore::end_of_prefix(prefix);
    const bool has_prefix = key.size() >= prefix.size() && std::equal(prefix.begin(), prefix.end(), key.begin());
    const bool in_range = key >= prefix && (end.empty() || key < end);
    RC_ASSERT(has_prefix == in_range || (end.empty() && !prefix.empty() && key >= prefix));
}

TEST_F(CliOutputTest, a_prefix_of_ff_bytes_has_no_range_end) {
    EXPECT_EQ(kvstore::end_of_prefix(view_of("")), Bytes{});
    EXPECT_EQ(kvstore::end_of_prefix(view_of("\xFF\xFF")), Bytes{});
    EXPECT_EQ(kvstore::end_of_prefix(view_of("a\xFF")), bytes_of("b"));
}

}  // namespace
}  // namespace loyal::cli
