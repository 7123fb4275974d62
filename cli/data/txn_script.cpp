#include "cli/data/txn_script.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <boost/locale/utf.hpp>

#include "base/arguments/empty_arguments.h"
#include "base/limits.h"
#include "base/text/numbers.h"
#include "cli/data/key_range.h"
#include "cli/formats/encoding.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/connection.h"
#include "cli/terminal/model_arguments.h"
#include "cli/terminal/value_argument.h"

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
            if (!append_escaped(text)) {
                return refuse_input(
                    R"(invalid escape sequence; use \a, \b, \f, \n, \r, \t, \v, \", \', \\, \OOO or \xHH for a byte, )"
                    R"(and \uHHHH or \UHHHHHHHH for a character)");
            }
        }
        return close('"', std::move(text));
    }
    // Consumes `prefix` and a number of exactly `digits` digits, if both are there.
    [[nodiscard]] std::optional<std::uint32_t> take_number(std::string_view prefix, std::size_t digits, int base) {
        const std::size_t size = prefix.size() + digits;
        if (!rest_.starts_with(prefix) || rest_.size() < size) {
            return std::nullopt;
        }
        const auto number = parse_number<std::uint32_t>(rest_.substr(prefix.size(), digits), base);
        rest_.remove_prefix(number ? size : 0);
        return number;
    }
    // Consumes the escape sequence after a backslash, and appends what it stands for. Returns false if it is invalid.
    [[nodiscard]] bool append_escaped(std::string& text) {
        namespace utf = boost::locale::utf;
        constexpr std::string_view letters = R"(abfnrtv"'\)", meanings = "\a\b\f\n\r\t\v\"'\\";
        if (!rest_.empty() && letters.contains(rest_.front())) {
            text.push_back(meanings[letters.find(rest_.front())]);
            rest_.remove_prefix(1);
            return true;
        }
        if (const auto byte = rest_.starts_with('x') ? take_number("x", 2, 16) : take_number("", 3, 8)) {
            text.push_back(static_cast<char>(*byte));
            return *byte <= UINT8_MAX;
        }
        auto point = rest_.starts_with('u') ? take_number("u", 4, 16) : take_number("U", 8, 16);
        if (point && *point >= 0xD800 && *point <= 0xDBFF) {  // JSON encoders write surrogate pairs.
            const std::uint32_t low = take_number("\\u", 4, 16).value_or(0);
            if (low >= 0xDC00 && low <= 0xDFFF) {
                point = 0x10000 + ((*point - 0xD800) << 10U) + (low - 0xDC00);
            }
        }
        if (!point || !utf::is_valid_codepoint(*point)) {
            return false;
        }
        utf::utf_traits<char>::encode(*point, std::back_inserter(text));
        return true;
    }

    std::string_view rest_;
};

// Returns the operand that the words after a comparison's operator give, or nullopt if they are malformed.
std::optional<ValueArgument> operand_of(RequestWords words, bool is_value) {
    const auto is_option = [&](const std::string& word, std::string_view name) {
        return is_value && word == name && !words.quoted.contains(word);
    };
    if (words.all.size() == 2 && is_option(words.all[0], "--value-file") && !words.all[1].empty()) {
        return ValueArgument{std::nullopt, words.all[1]};
    }
    std::erase_if(words.all, [&](const auto& word) { return is_option(word, "--literal"); });
    if (words.all.size() != 1 || is_option(words.all[0], "--value-file")) {
        return std::nullopt;
    }
    return ValueArgument{words.all[0], ""};
}

Answer<std::uint64_t> compared_number(const std::string& text, kvstore::CompareTarget target) {
    const std::optional<std::uint64_t> number = parse_number<std::uint64_t>(text);
    if (target == kvstore::CompareTarget::lease && number != std::uint64_t{0}) {
        TRY(refuse_etcdctl_lease(text));
    }
    if (!number) {
        return refuse_input(fmt::format(
            "\"{}\" is not a non-negative integer; version, create, mod and lease are compared with integers", text));
    }
    return *number;
}

// The options of one request. CLI11 parses the request line like a command line.
struct Request {
    std::string key;
    ValueArgument value;
    std::optional<std::string> end;
    std::string revision;
    std::string lease;
    std::string ttl;
    std::string fence;
    std::uint32_t limit = 0;
    bool all = false;
    bool prefix = false;
    bool keys_only = false;
    bool count = false;
    bool reverse = false;
};

// Hides a quoted word from the option parser, so that `del "--all"` names a key. No unquoted word begins with a quote.
constexpr char quoted_mark = '"';

struct RequestParser {
    RequestParser() {
        app.require_subcommand(1);
        app.set_help_flag();
        for (CLI::App* command : {put, get, del}) {
            command->set_help_flag();
            command->add_option("key", request.key)->required(command != del);
        }
        request.value.add_to(put, "");
        put->add_option("--lease", request.lease)->excludes(put->add_option("--ttl", request.ttl));
        for (CLI::App* command : {put, del}) {
            command->add_option("--fence", request.fence);
        }
        for (CLI::App* command : {get, del}) {
            const auto set_end = [this](const std::string& text) { request.end = text; };
            CLI::Option* end = command->add_option_function<std::string>("end", set_end);
            command->add_option_function<std::string>("--to", set_end)->excludes(end);
            command->add_flag("--prefix", request.prefix)->excludes("--to")->excludes(end);
        }
        del->add_flag("--all", request.all);
        get->add_option("--rev", request.revision);
        get->add_option("--limit", request.limit);
        get->add_flag("--keys-only", request.keys_only);
        get->add_flag("--reverse", request.reverse);
        get->add_flag("--count,--count-only", request.count)->excludes("--limit", "--keys-only", "--reverse");
        for (CLI::App* command : {put, get, del}) {
            for (CLI::Option* option : command->get_options()) {
                option->transform(
                    [](const std::string& word) { return word.substr(word.starts_with(quoted_mark) ? 1 : 0); });
            }
        }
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
    if (!request.end) {
        return std::optional<Bytes>();
    }
    Bytes end = TRY(key_argument(*request.end, form));
    TRY(check_range(key, end));
    return std::optional(std::move(end));
}

Answer<kvstore::TxnOperation> put_of_request(const Request& request, TextForm form) {
    kvstore::Put put;
    put.key = TRY(key_argument(request.key, form));
    put.value = TRY(request.value.read(form));
    put.fence = TRY(optional_fence(request.fence));
    if (!request.lease.empty()) {
        put.lease = TRY(lease_argument(request.lease));
    }
    if (!request.ttl.empty()) {
        put.ttl_ms = TRY(ttl_argument(request.ttl));
    }
    return kvstore::TxnOperation(std::move(put));
}

Answer<kvstore::TxnOperation> range_or_delete_of(const Request& request, bool deletes, TextForm form) {
    Bytes key = TRY(request.prefix ? decode_text(request.key, form, "prefix") : key_argument(request.key, form));
    if (deletes) {
        TRY(check_delete_all(key.empty(), !key.empty() || request.end, request.all));
    }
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
    range.revision = TRY(optional_revision(request.revision));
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
    const bool is_value = compare.target == CompareTarget::value;
    const std::optional<ValueArgument> operand = operand_of(TRY(words_of_request(cursor.rest())), is_value);
    if (!operand) {
        return refuse_input(std::string(form_text));
    }
    compare.key = TRY(key_argument(key, form));
    if (is_value) {
        compare.value = TRY(operand->read(form));
    } else {
        compare.number = TRY(compared_number(operand->text.value_or(""), compare.target));
    }
    return compare;
}

Answer<kvstore::TxnOperation> parse_request(std::string_view line, TextForm form) {
    auto [words, quoted] = TRY(words_of_request(line));
    if (words.empty() || (words.front() != "put" && words.front() != "get" && words.front() != "del")) {
        return refuse_input("expected a request: put KEY VALUE, get KEY or del KEY, followed by any options");
    }
    for (std::string& word : words) {
        if (quoted.contains(word) && (word.starts_with('-') || word.starts_with(quoted_mark) || word == "++")) {
            word.insert(word.begin(), quoted_mark);
        }
    }
    const auto parser = std::make_unique<RequestParser>();
    try {
        parse_arguments(parser->app, words);
    } catch (const CLI::ParseError& error) {
        return refuse_input(error.what());
    }
    Request& request = parser->request;
    if (!parser->put->parsed()) {
        request.prefix = request.prefix || request.all;
        return range_or_delete_of(request, parser->del->parsed(), form);
    }
    return put_of_request(request, form);
}

Answer<void> TxnScript::add(std::string_view line) {
    const auto check_capacity = [](const auto& parts, const char* what) -> Answer<void> {
        if (parts.size() < limits::txn_parts_max) {
            return {};
        }
        return refuse_input(fmt::format("too many {}; the maximum is {}", what, limits::txn_parts_max));
    };
    const auto count = [this](const Bytes& value) -> Answer<void> {
        value_bytes_ += value.size();
        if (value_bytes_ <= limits::envelope_bytes_max) {
            return {};
        }
        return refuse_input(fmt::format("the transaction is too large: its values exceed {} MiB; split it",
                                        limits::envelope_bytes_max >> 20U));
    };
    if (part_ == Part::compares) {
        TRY(check_capacity(txn_.compares, "comparisons"));
        kvstore::Compare compare = TRY(parse_compare(line, form_));
        TRY(count(compare.value));
        txn_.compares.push_back(std::move(compare));
        return {};
    }
    auto& branch = part_ == Part::then ? txn_.then : txn_.otherwise;
    TRY(check_capacity(branch, "requests in one branch"));
    kvstore::TxnOperation request = TRY(parse_request(line, form_));
    if (const auto* put = std::get_if<kvstore::Put>(&request)) {
        TRY(count(put->value));
    }
    branch.push_back(std::move(request));
    return {};
}

Answer<void> TxnScript::take(std::string_view line, std::uint64_t number) {
    line = TRY(script_line(line, number));
    const bool blank = std::ranges::all_of(line, is_space);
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
        return std::unexpected(in_line(number, taken.error()));
    }
    return {};
}

}  // namespace loyal::cli
