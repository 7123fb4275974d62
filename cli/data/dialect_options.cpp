#include "cli/data/dialect_options.h"

#include <cctype>

#include "cli/terminal/choice.h"

namespace loyal::cli {

namespace {

char delimiter_in(const std::string& word) {
    if (word == "tab" || word == "\\t" || word == "\t") {
        return '\t';
    }
    if (word != " " && (word.size() != 1 || word == "\"" || std::ispunct(static_cast<unsigned char>(word[0])) == 0)) {
        throw CLI::ValidationError("--delimiter", "give one sign, such as ',', ';' or '|', or the word tab");
    }
    return word[0];
}

}  // namespace

void add_dialect_options(CLI::App* command, Dialect& dialect) {
    command->add_option("--format", dialect.format, "This and the following are found out, or asked for, unless given")
        ->type_name("FORMAT")
        ->transform(choice(std::map<std::string, FileFormat>{{"tsv", FileFormat::tsv},
                                                             {"csv", FileFormat::csv},
                                                             {"jsonl", FileFormat::jsonl},
                                                             {"json", FileFormat::json},
                                                             {"etcdctl", FileFormat::etcdctl}}));
    command->add_flag("--exact", dialect.exact, "TSV as export writes it, whatever it looks like");
    command->add_option("--encoding", dialect.encoding, "Such as windows-1252; all: iconv --list")->type_name("NAME");
    command->add_option("--skip", dialect.skip, "Leave out so many lines at the top")->type_name("N");
    const auto take_delimiter = [&dialect](const std::string& word) { dialect.delimiter = delimiter_in(word); };
    command->add_option_function<std::string>("--delimiter", take_delimiter, "Between columns: a sign, or tab")
        ->type_name("SIGN");
    command->add_option("--columns", dialect.columns, "Those of key and value: names, or numbers from 1")
        ->type_name("KEY,VALUE")
        ->delimiter(',')
        ->allow_extra_args(false);
    const auto add_switch = [command](const char* names, std::optional<bool>& value, const char* meaning) {
        command->add_flag_function(
            names, [&value](std::int64_t count) { value = count > 0; }, meaning);
    };
    add_switch("--header,!--no-header", dialect.header, "The first row names the columns");
    add_switch("--quotes,!--no-quotes", dialect.quotes, "Quotes around a field are taken off");
    add_switch("--escapes,!--no-escapes", dialect.escapes,
               R"(\t, \n and \\ stand for a tab, a newline and a backslash)");
    add_switch("--trim,!--no-trim", dialect.trim, "Blanks around a field are taken off");
}

Answer<void> check_dialect(const Dialect& dialect) {
    if (!dialect.columns.empty() && dialect.columns.size() != 2) {
        return refuse_input("--columns takes two, that of the key and that of the value, as in --columns 1,3");
    }
    if (dialect.exact && dialect.format.value_or(FileFormat::tsv) != FileFormat::tsv) {
        return refuse_input("--exact is for TSV; JSON lines are exact without it");
    }
    if (dialect.exact && (dialect.speaks_of_table() || dialect.skip > 0 || !dialect.encoding.empty())) {
        return refuse_input("--exact says all of how a file is written; leave it out, or the other options");
    }
    return {};
}

}  // namespace loyal::cli
