// Tests of the checks that precede JSON and TOML parsers, and of CSV cells for spreadsheets.
#include <gtest/gtest.h>

#include "base/csv_cell.h"
#include "base/nesting.h"
#include "base/untrusted_json.h"

namespace loyal {
namespace {

TEST(JsonTomlNestingLimits, json_is_bounded_in_depth_width_and_size) {
    const JsonBounds bounds{.depth = 2, .members = 2, .values = 6};
    for (const std::string_view text : {R"({"a":[1,2],"b":{"c":1}})", R"(["[[[,,,,,,\"[[[:::"])", "]]]"}) {
        EXPECT_EQ(bounded_json(text, bounds), text);
    }
    for (const char* text : {"[[[]]]", R"({"a":1,"b":2,"c":3})", "[1,2,3,4,5,6,7]", R"(["\\",[[]]])"}) {
        EXPECT_EQ(bounded_json(text, bounds), "") << text;
    }
}

TEST(UntrustedJson, a_missing_or_wrongly_typed_field_reads_as_absent) {
    const auto status = parse_untrusted_json(R"({"view":7,"lag":-1,"role":"primary","costs":{"bytes":3}})");
    EXPECT_EQ(json_unsigned(status, "view"), 7U);
    EXPECT_EQ(json_unsigned(json_field(status, "costs"), "bytes"), 3U);
    for (const char* name : {"lag", "role", "costs", "epoch"}) {
        EXPECT_FALSE(json_unsigned(status, name).has_value()) << name;
    }
    EXPECT_TRUE(json_field(json_field(status, "role"), "view").is_null());
}

TEST(UntrustedJson, malformed_or_too_deep_text_has_no_fields) {
    const std::size_t depth = JsonBounds{}.depth;
    const std::string deep = R"({"view":7,"x":)" + std::string(depth, '[') + std::string(depth, ']') + "}";
    for (const std::string& text : {deep, std::string(R"({"view":7)"), std::string()}) {
        EXPECT_TRUE(json_field(parse_untrusted_json(text), "view").is_null()) << text;
    }
}

TEST(JsonTomlNestingLimits, toml_depth_counts_only_the_dots_within_one_key) {
    const std::string deep = "a.b.c.d.e.f.g.h.i";
    for (const std::string& line : {"x = \"\\\"" + deep + "\"", "x = '\\' # " + deep + " '", "x = '''" + deep + "''''",
                                    "x = \"\"\"" + deep + "\"\"\"\"", std::string("x = \"\""),
                                    std::string("a.b = [0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9]")}) {
        EXPECT_EQ(line_of_deep_toml_key(line), std::nullopt) << line;
        EXPECT_EQ(line_of_deep_toml_key(line + "\n[" + deep + "]"), 2U) << line;
    }
    EXPECT_EQ(line_of_deep_toml_key(R"(x = {"".'' . a.a.a.a.a.a.a = 1})"), 1U);
}

TEST(CsvFormulaEscaping, labels_cannot_become_spreadsheet_formulas_and_numbers_stay_numbers) {
    for (const std::string formula : {"=1+1", "+A1", "-1+1", "@SUM(A1)", " =1", "-", "-1e", "-5ms", "＝1"}) {
        EXPECT_EQ(csv_label(formula), "'" + formula);
    }
    for (const std::string plain : {"", "a=1", "-5", "+0.5", "-.5", "-1.5e-3", "10ms"}) {
        EXPECT_EQ(csv_label(plain), plain);
    }
    EXPECT_EQ(csv_label("=\"a\",b"), "\"'=\"\"a\"\",b\"");
    EXPECT_EQ(csv_label("a;=1"), "\"a;=1\"");
}

}  // namespace
}  // namespace loyal
