// Files as people have them: what is read from each, and what is asked.
#include "cli/formats/record_input.h"

#include <gmock/gmock.h>
#include <rapidcheck/gtest.h>

#include "tests/unit/cli/import_outcome.h"

namespace loyal::cli::record_input_test {
namespace {

std::string utf16(std::u16string_view text, bool big_endian = false) {
    std::string bytes;
    for (const char16_t unit : text) {
        bytes += static_cast<char>(big_endian ? unit >> 8U : unit);
        bytes += static_cast<char>(big_endian ? unit : unit >> 8U);
    }
    return bytes;
}

TEST(CliImportParser, every_format_and_encoding_yields_the_same_records) {
    for (const std::string& text : std::vector<std::string>{
             "u/1\tJürgen\nu/2\t007\n",
             "\nu/1\tJürgen\n \n\t\nu/2\t007\n\n",
             "u/1\tJürgen\r\nu/2\t007\r\n",
             "u/1\tJürgen\r\nu/2\t007",
             "u/1\tJürgen\ru/2\t007\r",
             "\xEF\xBB\xBFu/1\tJürgen\nu/2\t007\n",
             "key\tvalue\nu/1\tJürgen\nu/2\t007\n",
             "\"u/1\"\t\"Jürgen\"\n\"u/2\"\t007\n",
             "u/1\tJürgen\t\t\nu/2\t007\t\t\n",
             utf16(u"\uFEFFu/1\tJürgen\r\nu/2\t007\r\n"),
             utf16(u"\uFEFFu/1\tJürgen\nu/2\t007\n", true),
             "u/1,Jürgen\nu/2,007",
             "Key;Value\r\nu/1;Jürgen\r\n;\r\nu/2;\"007\"\r\n",
             ",value,key\n,Jürgen,u/1\n,007,u/2\n",
             "sep=|\r\nu/1|Jürgen\r\nu/2|007\r\n",
             "{\"key\":\"u/1\",\"value\":\"Jürgen\"}\r\n\r\n{\"value\":\"007\",\"key\":\"u/2\"}",
             "{\n\"key\":\"u/1\",\n\"value\":\"J\\u00fcrgen\"}\n{\"key\":\"u/2\",\"value\":\"007\"}",
             R"([{"key":"u/1","value":"Jürgen"},{"key":"u/2","value":{"base64":"MDA3"}}])",
             utf16(u"\uFEFF{\r\n\t\"u/1\": \"Jürgen\",\r\n\t\"u/2\": \"007\"\r\n}\r\n"),
             "u/1\nJürgen\nu/2\n007\n",
             "u/1\r\nJürgen\r\nu/2\r\n007\r\n",
         }) {
        EXPECT_EQ(read(text), "<u/1|Jürgen><u/2|007>") << text;
    }
}

TEST(CliImportParser, empty_input_is_not_an_error) {
    for (const char* text : {"", "\n", "\xEF\xBB\xBF", "[]", "{}", "key,value\n", R"({"header":{"cluster_id":1}})"}) {
        EXPECT_EQ(read(text), "") << text;
    }
}

TEST(CliImportParser, a_legacy_encoding_requires_the_encoding_option) {
    for (const char* text : {"a/1\t1\nM\xFCnchen\t2\n", "a/1\t1\r\nM\xFCnchen\t2\r\n", "a/1;1\nM\xFCnchen;2\n",
                             "{\"a/1\":1,\n\"M\xFCnchen\":2}"}) {
        EXPECT_THAT(read(text), asks(2, "--encoding")) << text;
        EXPECT_EQ(read(text, with(&Dialect::encoding, "windows-1252")), "<a/1|1><München|2>");
    }
    EXPECT_EQ(read("k/1\t\x95\x5C\n", with(&Dialect::encoding, "cp932")), "<k/1|表>")
        << "its second byte is no backslash";
    EXPECT_THAT(read("k\tv\n", with(&Dialect::encoding, "klingon")), HasSubstr("unknown encoding klingon"));
    EXPECT_THAT(read(utf16(u"\uFEFFa\t1\nb\t2") + "\n"), asks(2, "truncated"));
    EXPECT_THAT(read("PK\x03\x04..."), HasSubstr("save the sheet as CSV"));
}

TEST(CliImportParser, utf16_without_a_byte_order_mark_requires_the_encoding_option) {
    for (const char16_t* text : {u"u/1,Jo\n", u"u/1\tJo\r\n", u"u/1\nJo\n", u"{\"u/1\":\"Jo\"}"}) {
        for (const bool big_endian : {false, true}) {
            const std::string bytes = utf16(text, big_endian);
            EXPECT_THAT(read(bytes), asks(1, "--encoding utf-16le or utf-16be"));
            EXPECT_THAT(read(bytes, with(&Dialect::encoding, "latin1")), asks(1, "--encoding utf-16le or utf-16be"));
            EXPECT_EQ(read(bytes, with(&Dialect::encoding, big_endian ? "utf-16be" : "utf-16le")), "<u/1|Jo>");
        }
    }
}

TEST(CliImportParser, tsv_with_binary_data_requires_the_exact_option) {
    for (const std::string& value : {std::string("\xFF"), std::string("\x01\xA3"), std::string(1, '\0')}) {
        const std::string text = "a/1\tüö\na/2\t" + value + "\n";
        EXPECT_THAT(read(text), AllOf(asks(2, "--encoding"), HasSubstr("--exact")));
        EXPECT_EQ(read(text, with(&Dialect::exact, true)), "<a/1|üö>" + shown("a/2", value));
    }
}

TEST(CliImportParser, invalid_utf8_is_refused_wherever_it_is) {
    EXPECT_THAT(read("u/1\nJ\xFCrgen\n"), asks(2, "--encoding"));
    EXPECT_THAT(read("A=1\nB=\xFC\n"), asks(2, "--encoding"));
    EXPECT_THAT(read("a,1\nb,\xE2\x82"), asks(2, "--encoding"));
    std::string rows;
    for (int row = 0; row < 30'000; ++row) {
        rows += "k/1,€€\n";
    }
    EXPECT_THAT(from_file(rows + "k/2,\xFC\n"), asks(30'001, "--encoding"));

    Pipe pipe("a/1\t1\n");
    Answer<RecordInput> input = open_records(pipe.out.get(), "-", {});
    ASSERT_TRUE(input);
    ASSERT_EQ(write_all(pipe.in.get(), view_of("a/2\t\xFC\n")), 0);
    pipe.in = FileHandle();
    EXPECT_THAT(read_to_end(*input).error().message, asks(2, "--encoding"));
}

TEST(CliImportParser, characters_and_rows_that_span_read_buffers_are_parsed_intact) {
    std::u16string text = u"\uFEFF";
    std::string expected;
    for (int row = 0; row < 40'000; ++row) {
        text += u"k/1,\"\U0001F600\r\n.\"\r\n";
        expected += "<k/1|\U0001F600\r\n.>";
    }
    EXPECT_TRUE(from_file(utf16(text)) == expected);
    EXPECT_THAT(from_file(utf16(text + u"no comma")), asks(80'001, "no comma"));
}

TEST(CliImportParser, spreadsheet_quoting_in_tsv_is_distinguished_from_literal_quotes) {
    EXPECT_EQ(read("a/1\t\"x \"\"y\"\"\"\r\na/2\t\"1\n2\t3\"\r\n"), "<a/1|x \"y\"><a/2|1\n2\t3>");
    EXPECT_EQ(read("a/1\t{\"n\":1}\r\n"), "<a/1|{\"n\":1}>");
    EXPECT_EQ(read("a/1\t{\"n\":1}\na/2\t\"text\"\n"), "<a/1|{\"n\":1}><a/2|\"text\">");
    EXPECT_THAT(read("a\t\"text\"\n"), asks(1, "--no-quotes"));
    EXPECT_EQ(read("key\tvalue\n\"a\tb\nc\"\t1\n"), "<a\tb\nc|1>") << "although each line has one tab";
    const char* either = "a/1\t1\na/2\t\"x \"\"y\"\"\"\n";
    EXPECT_THAT(read(either), asks(2, "--no-quotes"));
    EXPECT_EQ(read(either, with(&Dialect::quotes, true)), "<a/1|1><a/2|x \"y\">");
    EXPECT_EQ(read(either, with(&Dialect::quotes, false)), "<a/1|1><a/2|\"x \"\"y\"\"\">");
}

TEST(CliImportParser, a_backslash_that_could_be_an_escape_needs_an_option_in_any_order_of_the_rows) {
    for (const std::string value :
         {R"(CORP\tom)", R"(CORP\nina)", R"(\\nas\share)", R"(C:\Users\tom)", R"(\x{41}\d)"}) {
        for (const std::string other : {"p/1", "p/3"}) {
            for (const std::string end : {"\n", "\r\n"}) {
                const std::string text = other + "\t\x01" + end + "p/2\t" + value + end;
                EXPECT_THAT(read(text), asks(2, "--no-escapes")) << text;
                EXPECT_EQ(read(text, with(&Dialect::escapes, false)), shown(other, "\x01") + shown("p/2", value));
            }
        }
    }
    for (const char* text : {"p/1\t1\\n2\\\\\n", "p/1\t1\\n2\\\\\r\n"}) {
        EXPECT_EQ(read(text, with(&Dialect::escapes, true)), "<p/1|1\n2\\>");
    }
}

TEST(CliImportParser, other_backslashes_need_no_option) {
    EXPECT_EQ(read("p/1\tC:\\Users\\anna\np/2\t\\d+\\\n"), "<p/1|C:\\Users\\anna><p/2|\\d+\\>");
    EXPECT_EQ(read("p/1,C:\\temp\\new\n"), "<p/1|C:\\temp\\new>");
    EXPECT_EQ(read("p/2\tCORP\\x{5c}tom\np/1\t\\x{09}\n"), "<p/2|CORP\\tom><p/1|\t>");
    EXPECT_THAT(read("p/1\t\\x{41}\r\n"), asks(1, "--no-escapes")) << "no export has CRLF";
    EXPECT_THAT(read("p/1,CORP\\x{5c}tom\n"), asks(1, "--escapes")) << "a TSV export that was saved as CSV";
    EXPECT_EQ(read("key,value\np/1,\\x{5c}\n"), "<p/1|\\x{5c}>");
    EXPECT_THAT(read("p/1\tCORP\\alice\np/2\tcut sho"), asks(2, "may be truncated"));
}

TEST(CliImportParser, a_backslash_late_in_a_stream_follows_the_same_rule) {
    const auto streamed = [](std::string_view rest) {
        Pipe pipe("p/1\t1\n");
        Answer<RecordInput> input = open_records(pipe.out.get(), "-", {});
        EXPECT_EQ(write_all(pipe.in.get(), view_of(rest)), 0);
        pipe.in = FileHandle();
        const Answer<std::string> records = read_to_end(input.value());
        return records ? *records : records.error().message;
    };
    EXPECT_EQ(streamed("p/2\tC:\\Users\n"), "<p/1|1><p/2|C:\\Users>");
    EXPECT_THAT(streamed("p/2\tCORP\\tom\n"), asks(2, "--no-escapes"));
}

TEST(CliImportParser, mixed_line_endings_are_never_silently_accepted) {
    EXPECT_THAT(read("a/1\t1\na/2\t2\r\n"), asks(2, "CRLF"));
    EXPECT_THAT(read("a/1\t1\na/2\t2\r\na/3\t3\n"), asks(2, "CRLF"));
}

TEST(CliImportParser, a_first_csv_row_that_may_be_a_header_requires_an_explicit_option) {
    const char* cities = "city,population\nBerlin,3755251\n";
    EXPECT_THAT(read(cities), asks(1, "--no-header"));
    EXPECT_EQ(read(cities, with(&Dialect::header, true)), "<Berlin|3755251>");
    EXPECT_EQ(read(cities, with(&Dialect::header, false)), "<city|population><Berlin|3755251>");
    EXPECT_THAT(read("city\tpopulation\nBerlin\t3755251\n"), asks(1, "--no-header"));
    EXPECT_EQ(read("key\tvalue\n"), "");
    EXPECT_EQ(read("key\tvalue\na\t\x1b\n"), "<a|\x1b>");
    EXPECT_THAT(read("Our report,\nanna,bert\n"), asks(1, "a title"));
    EXPECT_THAT(read("Report 7,\n,\nkey,value\na,1\n"), asks(3, "--skip 2"));
    EXPECT_EQ(read("Report 7\n\nkey,value\na,1\n", with(&Dialect::skip, 2U)), "<a|1>");
    EXPECT_EQ(read("Caf\xE9\nkey,value\na,\xC3\xA9\n", with(&Dialect::skip, 1U)), "<a|\xC3\xA9>");
    EXPECT_THAT(read("Report\nkey,value\na,\xE9\n", with(&Dialect::skip, 1U)), asks(3, "--encoding"));
    EXPECT_THAT(read("key,value\na,1\nkey,value\n"), asks(3, "the header row is repeated"));
}

TEST(CliImportParser, the_first_row_alone_decides_whether_it_is_a_header) {
    using Rows = std::vector<std::pair<std::string, std::string>>;
    for (const std::string delimiter : {",", "\t"}) {
        const auto table = [&](const std::string& key, const std::string& value) {
            return key + delimiter + value + "\nzz" + delimiter + "x\n";
        };
        for (const auto& [key, value] : Rows{{"name", "value"}, {"Setting", "Value"}, {"ID", "VALUE"}}) {
            EXPECT_EQ(read(table(key, value)), "<zz|x>") << key;
            EXPECT_THAT(read(table(key, value) + table(key, value)), asks(3, "repeated")) << key;
            EXPECT_THAT(read(key + delimiter + value + delimiter + "note\n" + table("a", "1" + delimiter + "text")),
                        HasSubstr("--columns 1,2"))
                << key;
        }
        for (const auto& [key, value] :
             Rows{{"adduser", "3.118ubuntu5"}, {"7", "seven"}, {"app/name", "shop"}, {"home", "https://example.org"}}) {
            EXPECT_EQ(read(table(key, value)), shown(key, value) + "<zz|x>");
        }
        for (const auto& [key, value] : Rows{{"alpha2", "English"},
                                             {"file", "sha256"},
                                             {"country", "2024"},
                                             {"country", "31.12.2024"},
                                             {"Country/Region", "km/h"},
                                             {"user", "2fa"},
                                             {"value", "name"},
                                             {"a", "b"}}) {
            EXPECT_THAT(read(table(key, value)), AllOf(asks(1, "--no-header"), HasSubstr(key), HasSubstr(value)));
        }
    }
}

TEST(CliImportParser, columns_are_chosen_by_name_or_number) {
    const auto columns = [](const char* key, const char* value) {
        return with(&Dialect::columns, std::vector<std::string>{key, value});
    };
    const char* cities = "id,city,people\n1,Bonn,330000\n";
    EXPECT_THAT(read(cities), asks(1, "--columns"));
    EXPECT_EQ(read(cities, columns("City", "3")), "<Bonn|330000>");
    EXPECT_EQ(read("1,Bonn,330000\n", columns("2", "1")), "<Bonn|1>");
    EXPECT_THAT(read(cities, columns("city", "4")), asks(1, "numbers from 1 to 3"));
    EXPECT_THAT(read("key,note,value\na,x,1\n"), asks(2, "--columns key,value"));
    EXPECT_EQ(read("key,note,value\na,x,1\n", columns("key", "value")), "<a|1>");
    EXPECT_EQ(read(",key,value\n0,a,1\n"), "<a|1>") << "row numbers are not data";
}

TEST(CliImportParser, ambiguous_or_malformed_csv_is_refused_with_the_line_number) {
    EXPECT_THAT(read("a;1,5\nb;2,5\n"), asks(1, "--delimiter"));
    EXPECT_EQ(read("a;1,5\nb;2,5\n", with(&Dialect::delimiter, ';')), "<a|1,5><b|2,5>");
    EXPECT_EQ(read("a;1,5\nb;2\n"), "<a|1,5><b|2>");
    EXPECT_THAT(read("a,\"1\r\n2\"\r\nb,Smith, Bob\r\n"), asks(3, "3 columns"));
    EXPECT_THAT(read("a,1\nb,\"cut\nsho"), asks(2, "not closed"));
    EXPECT_THAT(read("a,1\nb,5\" disk\n"), asks(2, "--no-quotes"));
    EXPECT_THAT(read("a,1\n,2\n"), asks(2, "key is empty"));
    EXPECT_THAT(read("a,1\n\xEF\xBB\xBFk,2\n"), asks(2, "byte order mark"));
    EXPECT_THAT(read("a, 1\nb, 2\nc,\"3,5\"\n"), asks(1, "--trim"));
    EXPECT_EQ(read("a , 1\nb, \" 2\"\n", with(&Dialect::trim, true)), "<a|1><b| 2>");
    EXPECT_EQ(read("a,b\t1\n", {}, "exported.csv"), "<a,b|1>");
    EXPECT_THAT(read("a,\"b\t1\"\n", {}, "SAVED.CSV"), asks(1, "--format csv or --format tsv"));
    EXPECT_EQ(read("a/1,\"b\t1\"\nc,2\n", {}, "SAVED.CSV"), "<a/1|b\t1><c|2>");
}

TEST(CliImportParser, json_numbers_keep_their_digits_and_duplicate_or_null_fields_are_rejected) {
    EXPECT_EQ(read(R"({"a":1.50,"b":123456789012345678901234,"c":-0,"d":true})"),
              "<a|1.50><b|123456789012345678901234><c|-0><d|true>");
    EXPECT_EQ(read(R"([{"key":7,"value":{"z": [1.0, null], "a": "\n"}}])"), R"(<7|{"z":[1.0,null],"a":"\n"}>)");
    EXPECT_THAT(read(R"({"key":"a","value":"1","value":"2"})"), asks(1, "\"value\" appears twice"));
    EXPECT_THAT(read("{\"a\":1,\n\"b\":null,\n\"c\":1}"), asks(2, "\"b\" is null"));
    EXPECT_THAT(read("{\n\"db\":{\"port\":1}}"), asks(2, "nested"));
    EXPECT_THAT(read(R"({"Key":"a","val":"1"})"), asks(1, "exactly the fields"));
    EXPECT_THAT(read("{\"name\":\"a\"}\n{\"name\":\"b\"}\n"), asks(2, "exactly the fields"));
    EXPECT_THAT(read("[\n{\"key\":\"a\",\"value\":\"1\"},\n"), asks(2, "end of input"));
    EXPECT_THAT(read(std::string(10'000, '[')), asks(1, "nested more than"));
}

TEST(CliImportParser, the_output_of_etcdctl_is_imported) {
    const char* leased =
        R"({"header":{"cluster_id":1},"kvs":[{"key":"YQ==","mod_revision":2,"value":"MQoy","lease":7},)"
        R"({"key":"Yg==","mod_revision":3}],"count":2})";
    EXPECT_THAT(read(leased), asks(1, "--keep-leased"));
    EXPECT_THAT(read(leased, with(&Dialect::leased, LeasedKeys::keep)),
                StartsWith("<a|1\n2><b|> warning: revisions are not imported"));
    const Dialect told = with(&Dialect::format, FileFormat::etcdctl);
    EXPECT_EQ(read("a\n\nb\n2\n", told), "<a|><b|2>");
    EXPECT_THAT(read("u/1\nfirst\nsecond\nu/2\n2\n", told), asks(3, "several lines"));
    for (const char* list : {"u/1\nu/2\nu/3\nu/4\n", "u/1\n\nu/2\n\n", "anna\nbert\n"}) {
        EXPECT_THAT(read(list), asks(1, "--format etcdctl")) << list;
    }
}

TEST(CliImportParser, import_streams_from_a_pipe_and_stops_if_a_later_line_switches_to_crlf) {
    Pipe pipe("a/1\t1\n");
    Answer<RecordInput> input = open_records(pipe.out.get(), "-", {});
    ASSERT_TRUE(input);
    ASSERT_EQ(write_all(pipe.in.get(), view_of("a/2\t2\r\n")), 0);
    pipe.in = FileHandle();
    EXPECT_THAT(read_to_end(*input).error().message, asks(2, "CRLF"));
}

RC_GTEST_PROP(CliImportParser, a_saved_spreadsheet_yields_the_content_of_its_cells, ()) {
    const std::string delimiter = *rc::gen::element<std::string>(",", ";", "\t");
    const std::string end = *rc::gen::element<std::string>("\n", "\r\n");
    const auto saved = [&](const std::string& cell) {
        std::string doubled;
        for (const char c : cell) {
            doubled.append(c == '"' ? 2 : 1, c);
        }
        return cell.find_first_of("\"\n" + delimiter) == std::string::npos ? cell : '"' + doubled + '"';
    };
    const std::vector<std::string> pieces = {"a", "ü", "\"", ",", ";", "a\nb", "a\tb", "a b", "\\x"};
    std::string file = "key" + delimiter + "value" + end;
    std::string expected;
    for (int count = *rc::gen::inRange(1, 5); count > 0; --count) {
        const std::string key = made_of(pieces, 1, 3);
        const std::string value = made_of(pieces, 0, 4);
        file += saved(key) + delimiter + saved(value) + end;
        expected += shown(key, value);
    }
    RC_LOG(file);
    RC_ASSERT(from_file(file, with(&Dialect::last_wins, true)) == expected);
}

RC_GTEST_PROP(CliImportParser, any_input_is_read_or_refused_with_a_line_number, ()) {
    const std::string outcome =
        from_file(misleading_text(0, 30), {}, *rc::gen::element<std::string>("f", "f.csv", "f.json"));
    const bool as_promised = outcome.empty() || outcome.starts_with("<") || outcome.starts_with("line ");
    RC_LOG(outcome);
    RC_ASSERT(as_promised);
}

}  // namespace
}  // namespace loyal::cli::record_input_test
