#include <fstream>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {
namespace {

TEST(CliOutputQuoting, cli_quoting_matches_the_test_vectors_shared_with_the_offline_proof_verifier) {
    const auto vectors = nlohmann::json::parse(std::ifstream(LOYAL_QUOTED_TEXT));
    ASSERT_FALSE(vectors.empty());
    for (const auto& each : vectors) {
        const std::string text =
            string_of(decode_text(each.at("hex").get<std::string>(), TextForm::hex, "hex").value());
        EXPECT_EQ(quoted_text(text), each.at("text").get<std::string>());
        EXPECT_EQ(quoted_key(text), each.at("key").get<std::string>());
    }
}

TEST(CliOutputQuoting, a_key_is_printed_in_quotes_unless_it_is_a_plain_ascii_word) {
    EXPECT_EQ(shown_key("shared/invoices/17.pdf"), "shared/invoices/17.pdf");
    for (const char* key : {"", "a/ ", "a/,", "a/.", "a/;", "(none)", "\"a\"", "a\\n", "a/\u200b", "\u00e4"}) {
        EXPECT_EQ(shown_key(key), quoted_key(key));
    }
}

TEST(CliOutputQuoting, a_printed_value_is_quoted_only_if_ambiguous_such_as_with_extra_spaces_or_lookalike_characters) {
    for (const char* value : {"", "500 EUR", R"({"to": "Müller"})", "Счёт 17"}) {
        EXPECT_EQ(shown_text(value), value);
    }
    for (const char* value : {"a ", " a", "a  b", "a\tb", "\"a\"", "0xff (binary)", "\xff", "5\u041e"}) {
        EXPECT_EQ(shown_text(value), quoted_text(value));
    }
}

TEST(CliOutputQuoting, multiline_text_keeps_newlines_and_tabs_and_escapes_invisible_characters) {
    EXPECT_EQ(shown_block("{\n    \"a\u200b\":\t\"\\n\\u{200b}\xff"), "{\n    \"a\\u{200b}\":\t\"\\n\\\\u{200b}\\xff");
}

}  // namespace
}  // namespace loyal::cli
