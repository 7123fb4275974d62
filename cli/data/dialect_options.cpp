#include "cli/data/dialect_options.h"

#include <cctype>

#include "base/safe_text.h"
#include "cli/terminal/choice.h"

namespace loyal::cli {

namespace {

std::map<std::string, FileFormat> import_format_names() {
    return {{"tsv", FileFormat::tsv},      {"csv", FileFormat::csv},         {"jsonl", FileFormat::jsonl},
            {"json", FileFormat::json},    {"etcdctl", FileFormat::etcdctl}, {"env", FileFormat::env},
            {"consul", FileFormat::consul}};
}

char delimiter_in(const std::string& word) {
    if (word == "tab" || word == "\\t" || word == "\t") {
        return '\t';
    }
    if (word != " " && (word.size() != 1 || word == "\"" || std::ispunct(static_cast<unsigned char>(word[0])) == 0)) {
        throw CLI::ValidationError(
            "--delimiter",
            "expected a single punctuation character such as ',', ';' or '|' (but not '\"'), a space, or the word tab");
    }
    return word[0];
}

}  // namespace

void add_leased_options(CLI::App* command, LeasedKeys& leased) {
    CLI::Option* skip = command->add_flag_callback(
        "--skip-leased", [&leased] { leased = LeasedKeys::skip; },
        "Leave out keys that have a lease (default: fail at such a key)");
    command
        ->add_flag_callback(
            "--keep-leased", [&leased] { leased = LeasedKeys::keep; }, "Copy keys that have a lease as permanent keys")
        ->excludes(skip);
}

void add_dialect_options(CLI::App* command, Dialect& dialect) {
    command
        ->add_option("--format", dialect.format,
                     "Format of the input (default: detected from the file name and contents)")
        ->type_name("FORMAT")
        ->transform(choice(import_format_names()));
    command->add_flag("--exact", dialect.exact,
                      "Read the input as TSV written by `loyal export`, byte for byte, without format detection");
    command
        ->add_option("--encoding", dialect.encoding,
                     "Character encoding of the input, such as windows-1252; `iconv --list` shows all names (default: "
                     "UTF-8; a byte order mark overrides it)")
        ->type_name("NAME");
    command->add_option("--skip", dialect.skip, "Skip the first N lines of the input (default: 0)")->type_name("N");
    const auto take_delimiter = [&dialect](const std::string& word) { dialect.delimiter = delimiter_in(word); };
    command
        ->add_option_function<std::string>("--delimiter", take_delimiter,
                                           "Column delimiter: one punctuation character, a space, or the word tab "
                                           "(default: detect tab, comma or semicolon)")
        ->type_name("CHAR");
    command
        ->add_option("--columns", dialect.columns,
                     "Columns that hold the key and the value, by header name or 1-based number (default: the columns "
                     "named key and value, otherwise 1,2)")
        ->type_name("KEY,VALUE")
        ->delimiter(',')
        ->allow_extra_args(false);
    const auto add_switch = [command](const char* names, std::optional<bool>& value, const char* meaning) {
        command->add_flag_function(names, [&value](std::int64_t count) { value = count > 0; }, meaning);
    };
    add_switch("--header,!--no-header", dialect.header,
               "Whether the first row is a header row rather than a record (default: yes for known column names, no if "
               "it cannot be one, otherwise an error)");
    add_switch("--quotes,!--no-quotes", dialect.quotes,
               "Whether to remove double quotes around fields (default: yes for CSV, detected for TSV)");
    add_switch("--escapes,!--no-escapes", dialect.escapes,
               R"(Whether to decode \t, \n, \\ and \x{HH} as tab, newline, backslash and any byte)"
               R"( (default: no for CSV; TSV with \t, \n or \\ needs one of these options))");
    add_switch("--trim,!--no-trim", dialect.trim,
               "Whether to remove spaces around fields (default: keep them, but reject a table in which they look "
               "unintended)");
    add_switch("--comments,!--no-comments", dialect.comments,
               "Whether to skip lines of a table that start with #, and \" #\" comments after values in a .env file "
               "(default: detected)");
    add_switch(
        "--apostrophes,!--no-apostrophes", dialect.apostrophes,
        "Whether to decode cells such as '=1+1 and 'base64:..., which `loyal export` writes in CSV (default: yes "
        "for CSV with the columns key and value)");
    command->add_flag("--empty-values", dialect.empty_values,
                      "Import etcdctl output even if no key has a value (default: reject it as a --keys-only listing)");
    command->add_flag("--partial", dialect.partial,
                      "Import the JSON output of a `get` that --limit cut short, and Consul's entries without their "
                      "flags (default: reject them)");
    command->add_flag("--keep-variables", dialect.keep_variables,
                      "Import $NAME in a .env file as written (default: reject it, because it is never expanded)");
    command->add_flag(
        "--last-wins", dialect.last_wins,
        "Let the last row win if a table or JSON array gives one key different values (default: reject it)");
    add_leased_options(command, dialect.leased);
}

Answer<void> check_dialect(const Dialect& dialect) {
    if (!dialect.columns.empty() && dialect.columns.size() != 2) {
        return refuse_input("--columns needs exactly 2 columns, but got " + std::to_string(dialect.columns.size()) +
                            "; give the key column and the value column, as in --columns 1,3");
    }
    if (dialect.exact && dialect.format.value_or(FileFormat::tsv) != FileFormat::tsv) {
        return refuse_input(
            "--exact applies only to TSV; remove --exact or --format (JSON lines are always read byte for byte)");
    }
    if (dialect.exact && (dialect.speaks_of_table() || dialect.skip > 0 || !dialect.encoding.empty())) {
        return refuse_input(
            "--exact cannot be combined with --encoding, --skip or table options such as --delimiter; remove either "
            "--exact or those options");
    }
    return {};
}

TransferSettings dialect_settings(const Dialect& dialect) {
    // This declaration stops compiling when Dialect gets a field, so that no option is forgotten.
    const auto& [exact, format, encoding, skip, empty_values, partial, keep_variables, last_wins, leased, delimiter,
                 header, quotes, escapes, trim, comments, apostrophes, columns] = dialect;
    TransferSettings settings;
    const auto add = [&settings](bool is_given, const std::string& option) {
        if (is_given) {
            settings.insert(terminal_safe(option, Lines::escaped));
        }
    };
    const auto add_switch = [&add](std::optional<bool> value, const std::string& name) {
        add(value.has_value(), (value.value_or(true) ? "--" : "--no-") + name);
    };
    add(exact, "--exact");
    add(format.has_value(), "--format " + name_of_format(format.value_or(FileFormat::tsv)));
    add(!encoding.empty(), "--encoding " + encoding);
    add(skip > 0, fmt::format("--skip {}", skip));
    add(empty_values, "--empty-values");
    add(partial, "--partial");
    add(keep_variables, "--keep-variables");
    add(last_wins, "--last-wins");
    add(leased != LeasedKeys::refuse, leased_option(leased));
    add(delimiter.has_value(), fmt::format("--delimiter '{}'", delimiter.value_or(',')));
    add_switch(header, "header");
    add_switch(quotes, "quotes");
    add_switch(escapes, "escapes");
    add_switch(trim, "trim");
    add_switch(comments, "comments");
    add_switch(apostrophes, "apostrophes");
    add(!columns.empty(), fmt::format("--columns {}", fmt::join(columns, ",")));
    return settings;
}

std::string name_of_format(FileFormat format) {
    for (const auto& [name, named] : import_format_names()) {
        if (named == format) {
            return name;
        }
    }
    return "";
}

std::string leased_option(LeasedKeys leased) {
    if (leased == LeasedKeys::refuse) {
        return "";
    }
    return leased == LeasedKeys::skip ? "--skip-leased" : "--keep-leased";
}

}  // namespace loyal::cli
