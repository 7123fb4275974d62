// Files and commands as people have them, against a cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cluster.h"

namespace loyal::system_test {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;

class CliImportExportTest : public ::testing::Test {
 protected:
    CliImportExportTest() { cluster_.up(); }
    [[nodiscard]] std::string file(const std::string& name, const std::string& text) const {
        write_text(cluster_.path(name), text);
        return cluster_.path(name);
    }
    ClusterOfProcesses cluster_;
};

TEST_F(CliImportExportTest, an_ambiguous_csv_file_is_imported_only_with_explicit_options) {
    const std::string sheet = file("cities.csv", "Stadt;Land;Leute\r\nM\xFCnchen;BY;1,5\r\n");
    EXPECT_EQ(cluster_.loyal({"import", sheet}).exit, 2);
    std::vector<std::string> words = {"import",      "--encoding", "windows-1252", "--columns",
                                      "Stadt,Leute", sheet,        "--dry-run"};
    EXPECT_THAT(cluster_.loyal(words).out, HasSubstr("München  1,5\n"));
    EXPECT_EQ(cluster_.loyal({"export"}).out, "");
    words.pop_back();
    EXPECT_THAT(cluster_.loyal(words).error,
                HasSubstr("read as a table with a semicolon between columns; a header row"));
    EXPECT_EQ(cluster_.loyal({"export", "-w", "json"}).out, "{\"key\":\"München\",\"value\":\"1,5\"}\n");
    ASSERT_EQ(cluster_.loyal({"import", "--no-header", "-"}, "key,value\n").exit, 0);
    EXPECT_EQ(cluster_.get("key"), "value");
}

TEST_F(CliImportExportTest, import_accepts_the_json_and_range_output_of_get) {
    const std::string value = "two\nlines \xFF";
    ASSERT_EQ(cluster_.loyal({"put", "k", value}).exit, 0);
    for (const Ran& got :
         {cluster_.loyal({"get", "k", "-w", "json"}), cluster_.loyal({"get", "--prefix", "k", "-w", "json"}),
          cluster_.loyal({"get", "--prefix", "k"})}) {
        ASSERT_EQ(cluster_.loyal({"del", "k"}).exit, 0);
        std::vector<std::string> words = {"import", "-"};
        if (!got.out.starts_with('{')) {
            words.emplace_back("--exact");  // The TSV of `get` has the byte 0xFF unescaped.
        }
        EXPECT_THAT(cluster_.loyal(words, got.out).out, ::testing::StartsWith("1 records"));
        EXPECT_EQ(cluster_.get("k"), value) << got.out;
    }
}

TEST_F(CliImportExportTest, export_escapes_carriage_returns_that_an_exact_import_stored) {
    const std::string text = "a\t1\r\nb\t2\r\n";
    ASSERT_EQ(cluster_.loyal({"import", "-", "--exact"}, text).exit, 0);
    EXPECT_EQ(cluster_.loyal({"export"}).out, "a\t1\\x{0d}\nb\t2\\x{0d}\n");
}

TEST_F(CliImportExportTest, csv_and_json_exports_round_trip_through_import_and_an_xlsx_file_name_is_refused) {
    const std::string text = "a/1\t=1+1\nb\t-5\nc\t\\x{ff}\n";
    ASSERT_EQ(cluster_.loyal({"import", "-", "--exact"}, text).exit, 0);
    EXPECT_EQ(cluster_.loyal({"export", "--format", "csv"}).out, "key,value\na/1,'=1+1\nb,-5\nc,'base64:/w==\n");
    EXPECT_EQ(json::parse(cluster_.loyal({"export", "--format", "json"}).out).size(), 3U);
    EXPECT_EQ(cluster_.loyal({"export", cluster_.path("all.xlsx")}).exit, 2);
    for (const char* name : {"all.csv", "all.json"}) {
        ASSERT_EQ(cluster_.loyal({"export", cluster_.path(name)}).exit, 0);
        ASSERT_EQ(cluster_.loyal({"import", "-"}, "a/1\t\nb\t\nc\t\n").exit, 0);
        EXPECT_THAT(cluster_.loyal({"import", cluster_.path(name)}).error, ::testing::Not(HasSubstr("TSV")));
        EXPECT_EQ(cluster_.loyal({"export"}).out, text);
    }
}

TEST_F(CliImportExportTest, import_batches_repeated_writes_to_one_key_and_preserves_their_order) {
    constexpr std::size_t count = 3'000;
    std::string text;
    for (std::size_t i = 1; i <= count; ++i) {
        text += "k\t" + std::to_string(i) + "\n";
    }
    ASSERT_EQ(cluster_.loyal({"import", "-"}, text).exit, 0);
    EXPECT_LT(json::parse(cluster_.loyal({"put", "other", "1", "-w", "json"}).out)["sequence"], count / 2);
    const json versions = json::parse(cluster_.loyal({"history", "k", "-w", "json"}).out)["versions"];
    ASSERT_EQ(versions.size(), count);
    for (const json& version : versions) {
        ASSERT_EQ(version["value"], version["version"].dump());
    }
}

TEST_F(CliImportExportTest, commands_piped_into_the_shell_print_one_line_per_response) {
    EXPECT_EQ(cluster_.loyal({"shell"}, "\xEF\xBB\xBFput a one\r\nput b two\r\nget a\r\nget b\r\n").out,
              "OK\nOK\none\ntwo\n");
    EXPECT_EQ(cluster_.loyal({"lease", "grant", "60"}).out, "1\n");
    EXPECT_EQ(cluster_.loyal({"lease", "grant", "60", "-w", "simple"}).out, "lease 2 granted with TTL(60s)\n");
}

}  // namespace
}  // namespace loyal::system_test
