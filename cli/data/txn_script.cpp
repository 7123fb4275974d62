#include "cli/data/txn_script.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "base/arguments/empty_arguments.h"
#include "base/limits.h"
#include "cli/formats/encoding.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/connection.h"
#include "cli/terminal/model_arguments.h"

namespace loyal::cli {

namespace {

bool is_space(char c) {
    return c == ' ' || c == '\t';
}

// Reads a line from left to right.
class Cursor {
 public:
    explicit Cursor(std::string_view text) : rest_(text) { skip_spaces(); }

    [[nodiscard]] bool at_end() const { return rest_.empty(); }
    [[nodiscard]] bool at_quote() const { return rest_.starts_with('"') || rest_.starts_with('\''); }
    [[nodiscard]] std::string_view rest() const { return rest_; }
    void skip_spaces() {
        while (!rest_.empty() && is_space(rest_.front())) {
            rest_.remove_prefix(1);
        }
    }
    [[nodiscard]] bool take(std::string_view token) {
        if (!rest_.starts_with(token)) {
            return false;
        }
        rest_.remove_prefix(token.size());
        skip_spaces();
        return true;
    }
    // Consumes and returns the text up to the first character in `ends`, or up to the end of the line.
    [[nodiscard]] std::string_view take_until(std::string_view ends) {
        const std::size_t size = std::min(rest_.find_first_of(ends), rest_.size());
        const std::string_view taken = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return taken;
    }
    // Consumes a quoted word, or an unquoted word up to the first character in `ends`.
    [[nodiscard]] Answer<std::string> word(std::string_view ends) {
        if (rest_.starts_with('"')) {
            return double_quoted();
        }
        if (rest_.starts_with('\'')) {
            rest_.remove_prefix(1);
            const std::string_view taken = take_until("'");
            return close('\'', std::string(taken));
        }
        return std::string(take_until(ends));
    }

 private:
    [[nodiscard]] Answer<std::string> close(char quote, std::string text) {
        if (!rest_.starts_with(quote)) {
            return refuse_input(fmt::format("missing closing quote ({})", quote));
        }
        rest_.remove_prefix(1);
        return text;
    }
    [[nodiscard]] Answer<std::string> double_quoted() {
        rest_.remove_prefix(1);
        std::string text;
        while (!rest_.empty() && rest_.front() != '"') {
            const char c = rest_.front();
            rest_.remove_prefix(1);
            if (c != '\\') {
                text.push_back(c);
                continue;
            }
            const char escaped = TRY(escape());
            text.push_back(escaped);
        }
        return close('"', std::move(text));
    }
    // Consumes the escape sequence after a backslash and returns the character that it stands for.
    [[nodiscard]] Answer<char> escape() {
        const char c = rest_.empty() ? ' ' : rest_.front();
        rest_.remove_prefix(rest_.empty() ? 0 : 1);
        switch (c) {
            case 'n': return '\n';
            case 'r': return '\r';
            case 't': return '\t';
            case '"':
            case '\'':
            case '\\': return c;
            case 'x': {
                unsigned value = 0;
                const std::string_view digits = rest_.substr(0, 2);
                const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
                if (digits.size() == 2 && error == std::errc() && end == digits.data() + 2) {
                    rest_.remove_prefix(2);
                    return static_cast<char>(static_cast<unsigned char>(value));
                }
                break;
            }
            default: break;
        }
        return refuse_input(R"(invalid escape sequence; use \n, \r, \t, \", \', \\ or \xHH)");
    }

    std::string_view rest_;
};

Answer<Bytes> script_value(const std::string& word, bool literal, TextForm form) {
    return literal ? value_text(word, form) : text_or_file(word, form, "put it in quotes");
}

Answer<void> read_operand(kvstore::Compare& compare, const std::string& operand, bool quoted, TextForm form) {
    if (compare.target == kvstore::CompareTarget::value) {
        compare.value = TRY(script_value(operand, quoted, form));
        return {};
    }
    const auto [end, error] = std::from_chars(operand.data(), operand.data() + operand.size(), compare.number);
    if (error != std::errc() || end != operand.data() + operand.size()) {
        return refuse_input(fmt::format(
            "\"{}\" is not a non-negative integer; version, create, mod and lease are compared with integers",
            operand));
    }
    return {};
}

// The options of one request. CLI11 parses the request line like a command line.
struct Request {
    std::string key;
    std::string value;
    std::string value_file;
    std::string end;
    std::string to;
    std::string revision;
    std::string lease;
    std::string ttl;
    std::string fence;
    std::uint32_t limit = 0;
    bool literal = false;
    bool prefix = false;
    bool keys_only = false;
    bool count = false;
    bool reverse = false;
};

struct RequestParser {
    RequestParser() {
        app.require_subcommand(1);
        app.set_help_flag();
        for (CLI::App* command : {put, get, del}) {
            command->set_help_flag();
            command->add_option("key", request.key)->required();
        }
        put->add_option("--value-file", request.value_file)->excludes(put->add_option("value", request.value));
        put->add_flag("--literal", request.literal);
        put->add_option("--lease", request.lease)->excludes(put->add_option("--ttl", request.ttl));
        for (CLI::App* command : {put, del}) {
            command->add_option("--fence", request.fence);
        }
        for (CLI::App* command : {get, del}) {
            CLI::Option* end = command->add_option("end", request.end);
            command->add_option("--to", request.to)->excludes(end);
            command->add_flag("--prefix", request.prefix)->excludes("--to")->excludes(end);
        }
        get->add_option("--rev", request.revision);
        get->add_option("--limit", request.limit);
        get->add_flag("--keys-only", request.keys_only);
        get->add_flag("--count,--count-only", request.count);
        get->add_flag("--reverse", request.reverse);
    }

    Request request;
    CLI::App app;
    CLI::App* put = app.add_subcommand("put");
    CLI::App* get = app.add_subcommand("get");
    CLI::App* del = app.add_subcommand("del");
};

// The end of a range, if the request names one.
Answer<std::optional<Bytes>> end_of(const Request& request, const Bytes& key, TextForm form) {
    if (request.prefix) {
        return std::optional(kvstore::end_of_prefix(key));
    }
    const std::string& text = request.end.empty() ? request.to : request.end;
    if (text.empty()) {
        return std::optional<Bytes>();
    }
    Bytes end = TRY(key_argument(text, form));
    TRY(check_range(key, end));
    return std::optional(std::move(end));
}

Answer<kvstore::TxnOperation> put_of_request(const Request& request, TextForm form) {
    kvstore::Put put;
    put.key = TRY(key_argument(request.key, form));
    put.value = TRY(request.value_file.empty() ? script_value(request.value, request.literal, form)
                                               : value_file(request.value_file));
    put.fence = TRY(optional_fence(request.fence));
    if (!request.lease.empty()) {
        const std::uint64_t lease = TRY(number_argument(request.lease, "--lease: a lease"));
        put.lease = kvstore::LeaseId(lease);
    }
    if (!request.ttl.empty()) {
        put.ttl_ms = TRY(ttl_argument(request.ttl));
    }
    return kvstore::TxnOperation(std::move(put));
}

Answer<kvstore::TxnOperation> range_or_delete_of(const Request& request, bool deletes, TextForm form) {
    Bytes key = TRY(request.prefix ? decode_text(request.key, form, "prefix") : key_argument(request.key, form));
    std::optional<Bytes> end = TRY(end_of(request, key, form));
    std::optional<kvstore::Fence> fence = TRY(optional_fence(request.fence));
    if (deletes) {
        return kvstore::TxnOperation(kvstore::Delete{std::move(key), std::move(end), std::move(fence)});
    }
    kvstore::Range range;
    range.begin = std::move(key);
    range.end = std::move(end);
    range.limit = request.limit;
    range.keys_only = request.keys_only;
    range.count_only = request.count;
    range.reverse = request.reverse;
    if (!request.revision.empty()) {
        const std::uint64_t revision = TRY(number_argument(request.revision, "--rev: a revision"));
        range.revision = kvstore::Revision(revision);
    }
    return kvstore::TxnOperation(std::move(range));
}

}  // namespace

Answer<RequestWords> words_of_request(std::string_view line) {
    Cursor cursor(line);
    RequestWords words;
    constexpr std::size_t words_max = 64;  // more than a request with all its options
    while (!cursor.at_end()) {
        if (words.all.size() == words_max) {
            return refuse_input(fmt::format(
                "the request has more than {} words; put quotes around a value that contains spaces", words_max));
        }
        const bool quoted = cursor.at_quote();
        std::string word = TRY(cursor.word(" \t"));
        if (!cursor.at_end() && !is_space(cursor.rest().front())) {
            return refuse_input("a closing quote must be followed by a space or the end of the line");
        }
        cursor.skip_spaces();
        if (quoted) {
            words.quoted.insert(word);
        }
        words.all.push_back(std::move(word));
    }
    return words;
}

Answer<kvstore::Compare> parse_compare(std::string_view line, TextForm form) {
    using kvstore::CompareTarget;
    using kvstore::Relation;
    static const std::map<std::string_view, CompareTarget> targets = {
        {"value", CompareTarget::value},  {"val", CompareTarget::value},      {"version", CompareTarget::version},
        {"ver", CompareTarget::version},  {"create", CompareTarget::created}, {"c", CompareTarget::created},
        {"mod", CompareTarget::modified}, {"m", CompareTarget::modified},     {"lease", CompareTarget::lease}};
    constexpr std::string_view form_text =
        R"(expected a comparison TARGET("key") OP "operand", such as mod("key1") > "0")";
    Cursor cursor(line);
    const std::string_view name = cursor.take_until("( \t");
    const auto target = targets.find(name);
    cursor.skip_spaces();
    if (!cursor.take("(")) {
        return refuse_input(std::string(form_text));
    }
    if (target == targets.end()) {
        return refuse_input(
            fmt::format("unknown comparison target \"{}\"; use value, version, create, mod or lease", name));
    }
    kvstore::Compare compare;
    compare.target = target->second;
    const std::string key = TRY(cursor.word(")"));
    cursor.skip_spaces();
    if (!cursor.take(")")) {
        return refuse_input(std::string(form_text));
    }
    if (cursor.take("!=")) {
        compare.relation = Relation::not_equal;
    } else if (cursor.take("=")) {
        compare.relation = Relation::equal;
    } else if (cursor.take("<")) {
        compare.relation = Relation::less;
    } else if (cursor.take(">")) {
        compare.relation = Relation::greater;
    } else {
        return refuse_input(fmt::format("expected an operator (=, !=, < or >) at \"{}\"", cursor.rest()));
    }
    const bool has_operand = !cursor.at_end();
    const bool quoted = cursor.at_quote();
    const std::string operand = TRY(cursor.word(" \t"));
    cursor.skip_spaces();
    if (!has_operand || !cursor.at_end()) {
        return refuse_input(std::string(form_text));
    }
    compare.key = TRY(key_argument(key, form));
    TRY(read_operand(compare, operand, quoted, form));
    return compare;
}

Answer<kvstore::TxnOperation> parse_request(std::string_view line, TextForm form) {
    const auto [words, quoted] = TRY(words_of_request(line));
    if (words.empty() || (words.front() != "put" && words.front() != "get" && words.front() != "del")) {
        return refuse_input("expected a request: put KEY VALUE, get KEY or del KEY, followed by any options");
    }
    const auto parser = std::make_unique<RequestParser>();
    try {
        parse_arguments(parser->app, words);
    } catch (const CLI::ParseError& error) {
        return refuse_input(error.what());
    }
    Request& request = parser->request;
    if (!parser->put->parsed()) {
        return range_or_delete_of(request, parser->del->parsed(), form);
    }
    if (parser->put->count("value") == 0 && request.value_file.empty()) {
        return refuse_input("put requires a value or --value-file");
    }
    request.literal = request.literal || quoted.contains(request.value);
    return put_of_request(request, form);
}

Answer<void> TxnScript::add(std::string_view line) {
    const auto check_capacity = [](const auto& parts, const char* what) -> Answer<void> {
        if (parts.size() < limits::txn_parts_max) {
            return {};
        }
        return refuse_input(fmt::format("too many {}; the maximum is {}", what, limits::txn_parts_max));
    };
    if (part_ == Part::compares) {
        TRY(check_capacity(txn_.compares, "comparisons"));
        kvstore::Compare compare = TRY(parse_compare(line, form_));
        txn_.compares.push_back(std::move(compare));
        return {};
    }
    auto& branch = part_ == Part::then ? txn_.then : txn_.otherwise;
    TRY(check_capacity(branch, "requests in one branch"));
    kvstore::TxnOperation request = TRY(parse_request(line, form_));
    branch.push_back(std::move(request));
    return {};
}

Answer<void> TxnScript::take(std::string_view line, std::uint64_t number) {
    line = TRY(script_line(line, number));
    const bool blank = std::all_of(line.begin(), line.end(), is_space);
    Answer<void> taken;
    if (blank) {
        part_ = part_ == Part::end ? Part::end : static_cast<Part>(static_cast<int>(part_) + 1);
    } else if (part_ == Part::end) {
        taken =
            refuse_input("unexpected text after the third section; separate the sections with exactly one empty line");
    } else {
        taken = add(line);
    }
    if (!taken) {
        return tl::unexpected(in_line(number, taken.error()));
    }
    return {};
}

}  // namespace loyal::cli
