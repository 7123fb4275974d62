// Tests of files that other programs write, of oversized input, and of the round trip through each export format.
#include <map>

#include "base/limits.h"
#include "cli/formats/export_format.h"
#include "tests/unit/cli/import_outcome.h"

namespace loyal::cli::record_input_test {
namespace {

auto warns(const std::string& records, const char* about) {
    return AllOf(StartsWith(records + " warning: "), HasSubstr(about));
}

std::string repeated(std::string_view piece, std::size_t count) {
    std::string text;
    while (count-- > 0) {
        text += piece;
    }
    return text;
}

TEST(CliImportThirdPartyFiles, a_header_row_is_never_imported_silently) {
    EXPECT_THAT(read("Setting,Description\ncolour,red\nport,8080\n"), asks(1, "--header"));
    EXPECT_THAT(read("Stadt;Land\nBonn;NRW\n"), asks(1, "--header"));
    EXPECT_THAT(read("Stadt\tLand\nBonn\tNRW\n"), asks(1, "--header"));
    EXPECT_THAT(read("sku,Price [$]\na1,1.5\na2,2\n"), asks(1, "--header"));
    EXPECT_EQ(read("Stadt;Land\nBonn;NRW\n", with(&Dialect::header, false)), "<Stadt|Land><Bonn|NRW>");
}

TEST(CliImportThirdPartyFiles, import_skips_comments_and_requires_an_option_for_ambiguous_ones) {
    for (const char* text : {"key,value\n# database, \"production\na,1\n", "# one; two; three, four\r\n#\r\na;1\r\n",
                             "#title\na\t1\n", "key\tvalue\n# b\t2\t3\na\t1\n", "a,1\n  ## end"}) {
        EXPECT_EQ(read(text), "<a|1>") << text;
    }
    const char* doubtful = "a;1\n#ff0000;2\n";
    EXPECT_THAT(read(doubtful), asks(2, "--comments"));
    EXPECT_EQ(read(doubtful, with(&Dialect::comments, true)), "<a|1>");
    EXPECT_EQ(read(doubtful, with(&Dialect::comments, false)), "<a|1><#ff0000|2>");
    EXPECT_EQ(read("\"#a\",\"1\n# 2\"\n", with(&Dialect::header, false)), "<#a|1\n# 2>");
    EXPECT_THAT(read("# key,value\na,1\n", with(&Dialect::header, true)), asks(1, "--no-comments"));
    EXPECT_THAT(read("#,key,value\n1,a,1\n"), StartsWith("<a|1>"));
    EXPECT_THAT(read("# a\t1\nb\t2\n"), asks(1, "--comments"));
}

TEST(CliImportThirdPartyFiles, import_requires_an_option_if_a_comment_could_be_a_data_row) {
    const auto asks_in = [](int line) { return AllOf(asks(line, "--comments"), HasSubstr("--no-comments")); };
    EXPECT_THAT(read("a,1\n# of users,5\n"), asks_in(2));
    EXPECT_THAT(read("# title\r\n# of users;5\r\na;1\r\n"), asks_in(2));
    EXPECT_THAT(read("# of users,5"), asks_in(1));
    EXPECT_THAT(read("a,1\n# of users,\"5,000\"\n"), asks_in(2));
    EXPECT_THAT(read("key\tvalue\n# of users\t5\n"), asks_in(2));
    EXPECT_EQ(read("a,1\n# of users,5\n", with(&Dialect::comments, false)), "<a|1><# of users|5>");
    EXPECT_EQ(read("a,1\n# of users,5\n", with(&Dialect::comments, true)), "<a|1>");
    EXPECT_EQ(read("# one, two, three\na,1\n# four, five, six\n"), "<a|1>");
}

TEST(CliImportThirdPartyFiles, env_files_are_imported_as_keys_and_values) {
    const Dialect env = with(&Dialect::format, FileFormat::env);
    EXPECT_EQ(read("HOSTS=a,b\nPORT=1\n"), "<HOSTS|a,b><PORT|1>");
    EXPECT_EQ(read("# c\nhosts=a,b\n", {}, "app/.env.local"), "<hosts|a,b>");
    EXPECT_THAT(read("cn=admin,secret\n"), asks(1, "--format env or --format csv"));
    EXPECT_EQ(read("export A = 1\r\n\r\nB=\r\nC='x\r\n$y\\n' # c\r\nD=a#b=c\r\nE=\"C:\\Users\"", env),
              "<A|1><B|><C|x\n$y\\n><D|a#b=c><E|C:\\Users>");
    EXPECT_EQ(read("A=\"1\\n\\\"\"\n", env), "<A|1\n\">");
    EXPECT_EQ(read("A=1 # c\nB=2 #\n", env), "<A|1><B|2>");
    EXPECT_THAT(read("A=1\nB=\"2\n", env), asks(2, "not closed"));
    for (const char* property : {"a.b=1\\n2\n", "a.b=1&\\\n  c=2\n", "URL=http\\://a\n"}) {
        EXPECT_THAT(read(property), asks(1, ".properties")) << property;
    }
    EXPECT_EQ(read("DIR=C:\\temp\n", env), "<DIR|C:\\temp>");
    EXPECT_THAT(read("A=1\nB\n", env), asks(2, "NAME=VALUE"));
    EXPECT_THAT(read("A=\"1\"2\n", env), asks(1, "--no-quotes"));
}

TEST(CliImportThirdPartyFiles, a_properties_file_is_read_as_java_reads_it_unless_it_has_escapes) {
    const char* text = "# C:\\dir\r\n! c\r\n\r\na.b=\"x\" # y\r\n  c : ${a.b} \r\nd\t= 1,2\r\ne f\r\ng";
    EXPECT_EQ(read(text, {}, "app.properties"), "<a.b|\"x\" # y><c|${a.b} ><d|1,2><e|f><g|>");
    EXPECT_EQ(read("a.b=1\n", with(&Dialect::format, FileFormat::env), "app.properties"), "<a.b|1>");
    for (const char* escaped : {"a=1\nB=C:\\temp\n", "a=1\nb\\ c=2\n", "a=1\nb=2,\\\n  3\n"}) {
        EXPECT_THAT(read(escaped, {}, "app.properties"), asks(2, "--no-escapes")) << escaped;
    }
    EXPECT_EQ(read("a=C:\\temp\n", with(&Dialect::escapes, false), "app.properties"), "<a|C:\\temp>");
}

TEST(CliImportThirdPartyFiles, yaml_is_named_without_advice_that_loses_data) {
    for (const char* text : {"db:\n  port: 80\n", "# c\nports: 80,443\n", "---\na: 1\n", "- a\n- b\n"}) {
        EXPECT_THAT(read(text, {}, "app.yml"), AllOf(asks(1, "YAML"), testing::Not(HasSubstr("--")))) << text;
        EXPECT_THAT(read(text), asks(1, "YAML")) << text;
    }
    EXPECT_THAT(from_file("a:\t1\n", {}, "app.yaml"), asks(1, "YAML"));
    EXPECT_THAT(read("<a>\n</a>\n", {}, "app.xml"), HasSubstr(".xml files are not supported"));
}

TEST(CliImportThirdPartyFiles, an_env_value_that_programs_read_differently_needs_an_option) {
    for (const char* text : {"A=1\nB=${A}\n", "A=1\nB=\"$A\"\n"}) {
        EXPECT_THAT(read(text), asks(2, "--keep-variables")) << text;
    }
    EXPECT_EQ(read("B=${A}\n", with(&Dialect::keep_variables, true)), "<B|${A}>");
    EXPECT_EQ(read("A='$B'\nC=\"\\$D\"\nE=$5\n"), "<A|$B><C|$D><E|$5>");

    const char* title = "TITLE=Issue #5\n";
    EXPECT_THAT(read(title), asks(1, "--no-comments"));
    EXPECT_EQ(read(title, with(&Dialect::comments, false)), "<TITLE|Issue #5>");
    EXPECT_EQ(read(title, with(&Dialect::comments, true)), "<TITLE|Issue>");

    const char* path = "DIR=\"C:\\Users\\tom\"\n";
    EXPECT_THAT(read(path), asks(1, "--no-escapes"));
    EXPECT_EQ(read(path, with(&Dialect::escapes, false)), "<DIR|C:\\Users\\tom>");
    EXPECT_EQ(read("DIR=\"C:\\\\temp\"\n"), "<DIR|C:\\temp>");
}

TEST(CliImportThirdPartyFiles, input_valid_as_both_env_and_csv_needs_a_file_extension_or_an_option) {
    for (const char* text : {"CN=alice,admin\nCN=bob,user\n", "CN=alice;admin\n#a;b\nCN=bob;user\n"}) {
        EXPECT_THAT(read(text, {}, "users.txt"), asks(1, "--format env or --format csv")) << text;
    }
    const char* users = "CN=alice,1\nCN=bob,2\n";
    const auto is_table = StartsWith("<CN=alice|1><CN=bob|2>");
    EXPECT_THAT(read(users, {}, "users.csv"), is_table);
    EXPECT_THAT(read(users, with(&Dialect::format, FileFormat::csv)), is_table);
    EXPECT_THAT(read(users, with(&Dialect::header, false)), is_table);
    EXPECT_THAT(read("A=1,2\nB=3,4\n", {}, "app.env"), StartsWith("<A|1,2><B|3,4>"));
    EXPECT_EQ(read("A=1,2\nB=3,4\n", with(&Dialect::format, FileFormat::env)), "<A|1,2><B|3,4>");
}

TEST(CliImportThirdPartyFiles, keys_only_etcdctl_output_is_imported_only_if_empty_values_are_allowed) {
    const char* keys = R"({"header":{"cluster_id":1},"kvs":[{"key":"YQ==","mod_revision":2}],"count":1})";
    EXPECT_THAT(read(keys), asks(1, "--keys-only"));
    EXPECT_THAT(read(keys, with(&Dialect::empty_values, true)), warns("<a|>", "revisions are not imported"));
    EXPECT_THAT(read("a\n\nb\n\n", with(&Dialect::format, FileFormat::etcdctl)), asks(1, "--empty-values"));
    EXPECT_THAT(read(R"({"header":{"cluster_id":1},"count":5})"), asks(1, "--count-only"));
}

TEST(CliImportThirdPartyFiles, consul_exports_are_imported_with_decoded_values) {
    EXPECT_EQ(read(R"([{"key":"a","flags":0,"value":"b25l"},{"key":"d/","flags":0,"value":null}])"), "<a|one><d/|>");
    const char* flagged = R"([{"LockIndex":0,"Key":"a","Flags":42,"Value":"b25l","CreateIndex":1,"ModifyIndex":1}])";
    EXPECT_THAT(read(flagged), asks(1, "--partial"));
    EXPECT_EQ(read(flagged, with(&Dialect::partial, true)), "<a|one>");
    EXPECT_EQ(read(R"([{"Key":"a","Flags":42,"Value":"","Session":"s"}])", with(&Dialect::leased, LeasedKeys::skip)),
              "");
    EXPECT_THAT(read(R"([{"key":"a","flags":0,"value":"one"}])"), asks(1, "base64"));
    EXPECT_THAT(read(R"([{"key":"a","flags":0,"value":"b25l","ttl":1}])"), asks(1, "base64"));
    EXPECT_THAT(read(R"([{"key":"a","flags":0,"value":""},{"key":"b","value":"b25l"}])"), asks(1, "only some"));
    EXPECT_THAT(read(R"([{"key":"a","flags":0,"value":"","namespace":"x"},{"key":"a","flags":0,"value":""}])"),
                asks(1, "namespaces"));
}

TEST(CliImportThirdPartyFiles, encodings_such_as_latin1_are_decoded_as_their_windows_code_page) {
    const auto as = [](const char* encoding, const std::string& value) {
        return read("k/1," + value + "\n", with(&Dialect::encoding, encoding));
    };
    EXPECT_THAT(read("k/1,\x81\xA0\n"), HasSubstr("cp932"));
    EXPECT_EQ(as("Shift_JIS", "C:\\dir~\x81\xA0"), "<k/1|C:\\dir~□>");
    EXPECT_EQ(as("latin1", "5 \x80"), "<k/1|5 €>");
    EXPECT_EQ(as("gb2312", "\x81\x40"), "<k/1|丂>");
    EXPECT_EQ(as("euc-kr", "\x81\x41"), "<k/1|갂>");
    EXPECT_EQ(as("latin1", "\xFC"), "<k/1|ü>");
    EXPECT_EQ(as("big5", "\\~\xB3\x5C"), "<k/1|\\~許>");
    EXPECT_EQ(as("utf8", "ü"), "<k/1|ü>");
    EXPECT_EQ(as("shift_jis//", "\\"), "<k/1|¥>");
    EXPECT_EQ(as("latin1", "ü"), "<k/1|Ã¼>") << "the option is not second-guessed";
}

TEST(CliImportThirdPartyFiles, bytes_undefined_in_the_windows_code_page_need_the_strict_iso_encoding) {
    const Dialect latin1 = with(&Dialect::encoding, "latin1");
    for (const char byte : std::string("\x81\x8D\x8F\x90\x9D")) {
        const std::string text = std::string("k/1,\xFC") + byte + "\n";
        EXPECT_THAT(read(text, latin1), asks(1, "latin1//"));
        EXPECT_EQ(read(text, with(&Dialect::encoding, "latin1//")), shown("k/1", std::string("ü\xC2") + byte));
    }
    EXPECT_THAT(read("k/1,\x8E\n", with(&Dialect::encoding, "latin5")), asks(1, "latin5//"));
    EXPECT_THAT(read("k/1,\x81\n", with(&Dialect::encoding, "windows-1252")), asks(1, "not valid windows-1252"));
    EXPECT_THAT(read("k/1,\x81\n", with(&Dialect::encoding, "shift_jis")), asks(1, "not valid cp932"));
}

TEST(CliImportThirdPartyFiles, import_refuses_an_oversized_value_or_row_before_parsing_to_the_end_of_the_input) {
    const std::string limit = std::to_string(limits::value_bytes_max);
    const std::string element = '"' + std::string(10'000, 'x') + "\",";
    EXPECT_THAT(from_file(R"([{"key":"a","value":[)" + repeated(element, 250)), asks(1, limit.c_str()));
    EXPECT_THAT(from_file("a,1\n" + std::string(20'000, ',')), asks(2, "16384 columns"));
    EXPECT_THAT(from_file("A='" + repeated(element + "\n", 200)), asks(1, limit.c_str()));
}

TEST(CliImportThirdPartyFiles, json_with_many_members_or_elements_is_imported_unchanged) {
    const std::string value = "[" + repeated(R"({"a":[[1.0,{"b":" \n "}],[]]},)", 100) + "{}]";
    EXPECT_EQ(read(R"([{"key":"k","value":)" + value + "}]"), "<k|" + value + ">");
    std::string members;
    std::string expected;
    for (int i = 0; i < 100; ++i) {
        members += "\"k" + std::to_string(i) + "\":  {\"base64\":\"b25l\"},\n\n";
        expected += shown("k" + std::to_string(i), "one");
    }
    EXPECT_EQ(read("{" + members + R"("z":1})"), expected + "<z|1>");
    EXPECT_THAT(read("{" + members + R"("k7":1})"), asks(201, "appears twice"));
    EXPECT_THAT(read("{" + members + R"("key":1})"), asks(201, "exactly the fields"));
}

TEST(CliExportFormats, the_file_extension_selects_the_export_format_and_unsupported_formats_are_refused) {
    EXPECT_EQ(export_format_of("ALL.CSV").value(), FileFormat::csv);
    EXPECT_EQ(export_format_of("all.json").value(), FileFormat::json);
    EXPECT_EQ(export_format_of("all.ndjson").value(), FileFormat::jsonl);
    EXPECT_EQ(export_format_of("x.csv/all.2026").value(), FileFormat::tsv);
    for (const char* name : {"all.xlsx", "all.tsv.gz", "all.yaml", ".env"}) {
        EXPECT_FALSE(export_format_of(name).has_value()) << name;
    }
}

TEST(CliExportFormats, a_tsv_export_is_imported_as_tsv_even_with_a_csv_env_or_yaml_file_extension) {
    for (const char* name : {"all.csv", "all.env", "all.yaml", "all"}) {
        EXPECT_THAT(read("\\x{23}a\t1\nb\t'=2\n", {}, name), StartsWith("<#a|1><b|'=2>")) << name;
        EXPECT_THAT(read("A=1,2\t1\nb\t2\n", {}, name), StartsWith("<A=1,2|1><b|2>")) << name;
        EXPECT_THAT(read("a,\"b\t1\nc\t2\n", {}, name), StartsWith("<a,\"b|1><c|2>")) << name;
    }
}

TEST(CliExportFormats, an_export_named_like_a_properties_file_is_not_read_as_one) {
    for (const char* text : {"a:b\t1\n", "{\"key\":\"a\",\"value\":\"1\"}\n", "key,value\r\na,1\r\n"}) {
        EXPECT_THAT(from_file(text, {}, "all.properties"), asks(1, "--format")) << text;
    }
}

TEST(CliExportFormats, import_by_default_undoes_spreadsheet_formula_escaping_only_in_csv_that_looks_like_an_export) {
    EXPECT_THAT(read("key,value\na,'=1\nb,'tis\n"), warns("<a|=1><b|'tis>", "--no-apostrophes"));
    EXPECT_EQ(read("key,value\na,'=1\n", with(&Dialect::apostrophes, false)), "<a|'=1>");
    EXPECT_THAT(read("a,'=1\n"), asks(1, "--apostrophes"));
    EXPECT_EQ(read("a/1,'=1\n", with(&Dialect::apostrophes, true)), "<a/1|=1>");
}

RC_GTEST_PROP(CliExportFormats, every_export_format_round_trips_through_import, ()) {
    const auto text = [](std::size_t least) {
        return made_of({"'", "=", "-", "1", "#", " ", "base64:", "A"}, 0, 3) + misleading_text(least, 2);
    };
    std::map<std::string, std::string> store;
    for (int count = *rc::gen::inRange(0, 8); count > 0; --count) {
        store[text(1)] = text(0);
    }
    std::vector<Record> records;
    std::string expected;
    for (const auto& [key, value] : store) {
        records.push_back({bytes_of(key), bytes_of(value)});
        expected += shown(key, value);
    }
    for (const FileFormat format : {FileFormat::tsv, FileFormat::csv, FileFormat::jsonl, FileFormat::json}) {
        std::string file(export_opening(format));
        file += (file.empty() ? "" : "\n") + export_entries(records, format, true);
        file += export_closing(format, store.empty());
        RC_LOG(file);
        const std::string outcome = read(file);
        RC_ASSERT(outcome.substr(0, outcome.find(" warning: ")) == expected);
    }
}

}  // namespace
}  // namespace loyal::cli::record_input_test
