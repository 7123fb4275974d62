#include "client/proof/journal_copy.h"

#include <cerrno>
#include <cstdio>
#include <map>
#include <memory>
#include <set>
#include <system_error>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/nesting.h"
#include "base/safe_text.h"
#include "base/text/numbers.h"
#include "client/proof/journal_json.h"
#include "client/proof/saved_position.h"
#include "crypto/encrypted_value.h"
#include "crypto/identity.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::proof {
namespace {

using CopiedLine = nlohmann::json;  // Unlike ordered_json, it compares objects whatever the order of their fields.
using CopiedKind = kvstore::JournalEntry::Kind;

// JSON can take six characters for a byte, and a line can hold a value twice.
constexpr std::size_t copied_line_bytes_max = 16 * limits::value_bytes_max;

// Reads the fields of a line. A field that is missing or malformed reads as empty, and then fails a later comparison.
struct LineFields {
    const CopiedLine& line;

    static Bytes bytes_in(const CopiedLine& field, std::size_t size_max) {
        const CopiedLine& text =
            field.is_object() && field.size() == 1 && field.contains("base64") ? field["base64"] : field;
        const std::string given = text.is_string() ? text.get<std::string>() : "";
        Bytes bytes = field.is_object() ? crypto::from_base64(given).value_or(Bytes()) : bytes_of(given);
        return bytes.size() <= size_max ? bytes : Bytes();
    }
    [[nodiscard]] const CopiedLine& operator[](const char* name) const {
        static const CopiedLine missing;
        return line.contains(name) ? line[name] : missing;
    }
    [[nodiscard]] std::string name(const char* field) const { return string_of(bytes_in((*this)[field], UINT8_MAX)); }
    [[nodiscard]] std::uint64_t number(const char* field) const {
        return (*this)[field].is_number_unsigned() ? line[field].get<std::uint64_t>() : 0;
    }
    [[nodiscard]] std::vector<std::string> names(const char* field) const {
        std::vector<std::string> all;
        for (const CopiedLine& each : (*this)[field]) {
            all.push_back(string_of(bytes_in(each, UINT8_MAX)));
        }
        all.resize(std::min<std::size_t>(all.size(), kvstore::rule_parties_max));
        return all;
    }
    template <class Id>
    [[nodiscard]] Id hex(const char* field) const {
        Id id;
        return parse_hex(name(field), id.bytes) ? id : Id();
    }
};

kvstore::JournalEntry entry_in(const LineFields& fields, const Bytes& prefix) {
    kvstore::JournalEntry entry{.number = fields.number("number"),
                                .previous = fields.hex<crypto::Digest>("previous"),
                                .revision = kvstore::Revision(fields.number("revision")),
                                .prefix = prefix,
                                .author = fields.name("author"),
                                .organization = fields.name("organization"),
                                .client = fields.hex<consensus::ClientId>("client_id"),
                                .proposer = fields.name("proposer"),
                                .proposer_organization = fields.name("proposer_organization"),
                                .approvers = fields.names("approvers"),
                                .key = LineFields::bytes_in(fields["key"], limits::tree_key_bytes_max),
                                .version = fields.number("version"),
                                .commitment = fields.hex<crypto::Digest>("commitment"),
                                .erased_through = fields.number("erased_through"),
                                .approvals = static_cast<std::uint8_t>(fields.number("approvals")),
                                .parties = fields.names("parties")};
    for (const CopiedKind kind : {CopiedKind::put, CopiedKind::deletion, CopiedKind::erasure, CopiedKind::rule}) {
        entry.kind = kind;
        if (fields.name("change") == kvstore::journal_change_name(entry)) {
            break;
        }
    }
    for (const std::uint8_t rule : {kvstore::seal_write_once, kvstore::seal_creator_only, kvstore::seal_approved}) {
        entry.rules |= std::ranges::contains(fields.names("rules"), kvstore::rule_names(rule)) ? rule : std::uint8_t{0};
    }
    const std::string time = LineFields{fields["timestamp"]}.name("hlc");
    char* counter = nullptr;
    const std::uint64_t wall_ms = std::strtoull(time.c_str(), &counter, 10);
    entry.time = consensus::Hlc(
        wall_ms, static_cast<std::uint16_t>(*counter == '.' ? std::strtoul(counter + 1, nullptr, 10) : 0));
    return entry;
}

// Returns a discarded value unless the text is one object whose fields have distinct names. Parsers disagree on which
// of two fields with one name counts.
CopiedLine parse_copied_line(std::string_view text) {
    std::vector<std::set<std::string>> names;
    bool has_duplicate = false;
    const auto note_name = [&](int, CopiedLine::parse_event_t event, const CopiedLine& parsed) {
        if (event == CopiedLine::parse_event_t::object_start) {
            names.emplace_back();
        } else if (event == CopiedLine::parse_event_t::object_end) {
            names.pop_back();
        } else if (event == CopiedLine::parse_event_t::key) {
            has_duplicate = !names.back().insert(parsed.get<std::string>()).second || has_duplicate;
        }
        return true;
    };
    CopiedLine line = CopiedLine::parse(bounded_json(text), note_name, false);
    const bool is_valid = line.is_object() && !has_duplicate && !text.contains('\0');
    return is_valid ? line : CopiedLine(CopiedLine::value_t::discarded);
}

class CopyChecker {
 public:
    CopyChecker(const ProvenJournal& journal, const crypto::Keyring& keyring)
        : journal_(journal), prefix_(journal.changes.front().entry.prefix), keyring_(keyring) {}

    Result<void> add(std::string_view text) {
        if (++line_number_; text.find_first_not_of(" \t\r") == std::string_view::npos) {
            return {};
        }
        CopiedLine line = parse_copied_line(text);
        if (line.is_discarded() || !line.contains("hash")) {
            return fail(Errc::invalid_argument,
                        fmt::format("line {} of the copy is not a JSON line of `loyal journal`", line_number_));
        }
        JournalChange change{entry_in({line}, prefix_), {}};
        change.hash = kvstore::journal_entry_hash(kvstore::encode_journal_entry(change.entry));
        const kvstore::JournalEntry& entry = change.entry;
        const CopiedLine whole = line;
        for (const char* field : {"value", "erased", "stored_value", "salt", "ciphertext"}) {
            if (entry.kind == CopiedKind::put) {
                line.erase(field);
            }
        }
        line.erase("position");
        const auto position = SavedPosition::parse(LineFields{whole}.name("position"), prefix_);
        if (line != CopiedLine(journal_change_json(change)) ||
            (whole.contains("position") &&
             (!position || position->entry != JournalPosition{entry.number, change.hash}))) {
            return altered("its fields do not match its hash, or it is from the journal of another prefix");
        }
        TRY(add_to_chain(change));
        if (entry.kind == CopiedKind::erasure && unexplained_.contains(entry.key)) {
            std::erase_if(unexplained_[entry.key],
                          [&](std::uint64_t number) { return number <= entry.erased_through; });
        }
        return entry.kind == CopiedKind::put ? check_value({whole}, entry) : Result<void>();
    }

    Result<CheckedCopy> finish(std::uint64_t from) const {
        const auto incomplete = [](const std::string& why) { return fail(Errc::not_found, why); };
        if (entries_.empty()) {
            return incomplete("the copy has no entries");
        }
        for (const JournalChange& proven : journal_.changes) {
            const Copied* copied = find(proven.entry.number);
            if (copied != nullptr && copied->hash != proven.hash) {
                return fail(
                    Errc::corrupted,
                    fmt::format("the copy differs from the proven journal at or before entry {}", proven.entry.number));
            }
        }
        if (const std::uint64_t proven = journal_.changes.back().entry.number; at_ != proven || at_ != last()) {
            return incomplete(
                fmt::format("the copy ends with entry {}, but the proof with entry {}; pass --proof to the run of "
                            "`loyal journal` that prints the last lines",
                            at_, proven));
        }
        if (first_ > from) {
            return incomplete(fmt::format(
                "the copy begins with entry {0}; add the earlier lines, or pass --from {0} to check only these",
                first_));
        }
        for (const auto& [key, numbers] : unexplained_) {
            if (!numbers.empty()) {
                return incomplete(
                    fmt::format("the copy lacks the value of entry {}, but has no erasure of {}; if the key was erased "
                                "later, bring the copy up to date",
                                *numbers.begin(), shown_key(text_of(key))));
            }
        }
        const auto count = [this](Value value) {
            return static_cast<std::uint64_t>(std::ranges::count(entries_, value, &Copied::value));
        };
        const CheckedCopy checked{first_,
                                  at_,
                                  count(Value::checked) + count(Value::undecrypted),
                                  count(Value::undecrypted),
                                  count(Value::erased),
                                  count(Value::omitted)};
        if (checked.values != 0 && checked.omitted != 0) {
            return incomplete(fmt::format(
                "the copy lacks {} of its values; export all lines with values, or all without", checked.omitted));
        }
        return checked;
    }

 private:
    enum class Value : std::uint8_t { none, checked, undecrypted, erased, omitted };
    struct Copied {
        crypto::Digest hash;
        Value value = Value::none;
    };

    [[nodiscard]] std::uint64_t last() const { return first_ + entries_.size() - 1; }
    [[nodiscard]] const Copied* find(std::uint64_t number) const {
        return number >= first_ && number - first_ < entries_.size() ? &entries_[number - first_] : nullptr;
    }
    [[nodiscard]] std::unexpected<Error> altered(std::string_view why) const {
        return fail(Errc::corrupted, fmt::format("line {} of the copy was altered: {}", line_number_, why));
    }

    // After a crash, `loyal journal` repeats the lines since its saved position.
    Result<void> add_to_chain(const JournalChange& change) {
        const std::uint64_t number = change.entry.number;
        const Copied* repeated = find(number);
        if (entries_.empty()) {
            first_ = number;
        } else if (number < first_ || number - 1 > at_) {
            return altered(fmt::format("entry {} cannot follow entry {}", number, at_));
        } else if (repeated != nullptr ? repeated->hash != change.hash
                                       : change.entry.previous != entries_.back().hash) {
            return altered("it does not continue the chain of the earlier lines");
        }
        if (repeated == nullptr) {
            entries_.push_back({change.hash});
        }
        at_ = number;
        return {};
    }

    Result<void> check_value(const LineFields& fields, const kvstore::JournalEntry& entry) {
        Value& state = entries_[entry.number - first_].value;
        const bool has_value = !fields["value"].is_null(), is_undecrypted = fields.line.contains("stored_value"),
                   is_decrypted = fields.line.contains("ciphertext");
        if (!has_value && !is_undecrypted && !is_decrypted) {
            const bool is_erased = fields.line.contains("value");
            state = is_erased && state != Value::omitted ? Value::erased : Value::omitted;
            if (is_erased) {
                unexplained_[entry.key].insert(entry.number);
            }
            return fields["erased"] == (is_erased ? CopiedLine(true) : CopiedLine()) ? Result<void>()
                                                                                     : altered("it has lost its value");
        }
        if (!fields.line.contains("salt")) {
            return fail(
                Errc::invalid_argument,
                fmt::format("the value in line {} of the copy cannot be checked without its salt; export the lines "
                            "with `loyal journal --verifiable`",
                            line_number_));
        }
        const CopiedLine& field = fields[is_decrypted ? "ciphertext" : is_undecrypted ? "stored_value" : "value"];
        Bytes value = LineFields::bytes_in(field, limits::value_bytes_max);
        if (has_value == is_undecrypted || (is_undecrypted && is_decrypted) || fields["erased"] != false ||
            field != CopiedLine(json_of(value)) ||
            kvstore::journal_commitment({fields.hex<crypto::Digest>("salt"), value}) != entry.commitment) {
            return altered("its value is not the one that was written");
        }
        if (is_decrypted && !crypto::decrypt_value(keyring_, entry.key, value)) {
            return fail(
                Errc::invalid_argument,
                fmt::format("the value in line {} of the copy was decrypted, so checking it needs its --keyring",
                            line_number_));
        }
        if (is_undecrypted && !crypto::has_encrypted_value_marker(value) && !keyring_.covers(entry.key)) {
            return fail(Errc::invalid_argument,
                        fmt::format("line {} of the copy has a readable value as \"stored_value\"; unless the line was "
                                    "altered, checking it needs the --keyring of the export",
                                    line_number_));
        }
        if (state != Value::omitted) {  // A reader may keep the first of two repeated lines.
            state = is_undecrypted ? Value::undecrypted : Value::checked;
        }
        return !is_decrypted || fields["value"] == CopiedLine(json_of(value))
                   ? Result<void>()
                   : altered("its value is not the one that was written");
    }

    const ProvenJournal& journal_;
    const Bytes& prefix_;
    const crypto::Keyring& keyring_;
    std::uint64_t line_number_ = 0;
    std::uint64_t first_ = 0, at_ = 0;  // The numbers of the entries in the first and in the latest line.
    std::vector<Copied> entries_;
    std::map<Bytes, std::set<std::uint64_t>> unexplained_;  // The erased values that no erasure has covered yet.
};

}  // namespace

Result<CheckedCopy> check_journal_copy(const std::string& file, const ProvenJournal& journal, std::uint64_t from,
                                       const crypto::Keyring& keyring) {
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> opened(
        file == "-" ? nullptr : std::fopen(file.c_str(), "rbe"), std::fclose);
    std::FILE* input = file == "-" ? stdin : opened.get();
    CopyChecker checker(journal, keyring);
    std::string line;
    for (int c = 0; input != nullptr && c != EOF;) {
        c = ::getc_unlocked(input);
        if (c != '\n' && c != EOF && line.size() < copied_line_bytes_max) {
            line.push_back(static_cast<char>(c));
        } else if (std::ferror(input) == 0) {
            TRY(checker.add(c == '\n' || c == EOF ? std::string_view(line) : "too long"));
            line.clear();
        }
    }
    if (input == nullptr || std::ferror(input) != 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("cannot read {}: {}", file, std::generic_category().message(errno)));
    }
    return checker.finish(from);
}

}  // namespace loyal::proof
