#include "kvstore/operation/prefix_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <numeric>

#include "base/safe_text.h"
#include "crypto/identity.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {
namespace {

Result<void> check_parties(const PrefixRule& rule) {
    if (rule.approvals == 0 || rule.approvals > rule.parties.size() || rule.parties.size() > rule_parties_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("the rule `approved` needs 1 to {} parties, and between 1 and that many approvals",
                                rule_parties_max));
    }
    if (!std::ranges::all_of(rule.parties, crypto::is_valid_key_name) ||
        std::ranges::adjacent_find(rule.parties, std::greater_equal()) != rule.parties.end()) {
        return fail(Errc::invalid_argument, "the parties of a rule must be valid names, sorted and without duplicates");
    }
    std::vector<std::size_t> sizes;
    for (const std::string& party : rule.parties) {
        sizes.push_back(party.size() + 1);
    }
    std::ranges::sort(sizes, std::greater());
    if (std::accumulate(sizes.begin(), sizes.begin() + rule.approvals, std::size_t{0}) > sealed_approvers_bytes_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("a record has space for {} bytes of approvers' names, counting one more per name; "
                                "require fewer approvals",
                                sealed_approvers_bytes_max));
    }
    return {};
}

// Returns null if `flag` is not one of the reasons for which a journal refuses a put.
const char* journal_refusal_text(std::uint8_t flag) {
    switch (flag) {
        case journal_refuses_lease: return "a record cannot expire; put it without a lease or TTL";
        case journal_refuses_key: return "a key must have at most 4,000 bytes and no zero byte; use another key";
        case journal_refuses_value: return "a value must have at most 1,528 KiB; split the value";
        case journal_needs_signatures:
            return "its salts need signed requests, which only the Byzantine fault model has; use another prefix, or "
                   "restore the data into a Byzantine cluster";
        case journal_share_is_used:
            return "the write would exceed the share of its writer, or of its proposer (`loyal rule list` shows "
                   "yours). Entries are permanent, so set the rule again with a larger --journal-share";
        default: return nullptr;
    }
}

}  // namespace

Result<void> check_rule(const PrefixRule& rule) {
    if (rule.prefix.empty() || rule.prefix.size() > rule_prefix_bytes_max ||
        overlap(rule.prefix, view_of(system_prefix))) {
        return fail(Errc::invalid_argument,
                    fmt::format("a rule's prefix must have 1 to {} bytes, and must not overlap {}",
                                rule_prefix_bytes_max, system_prefix));
    }
    if (rule.kinds != seal_creator_only && (rule.kinds & ~(seal_write_once | seal_approved)) != 0) {
        return fail(Errc::invalid_argument, "only the rules write-once and approved can be combined");
    }
    if (!rule.has(seal_approved) && (rule.approvals != 0 || !rule.parties.empty())) {
        return fail(Errc::invalid_argument, "only the rule `approved` has parties and a number of approvals");
    }
    if (rule.deletes > KeysToDelete::all || (rule.kinds == 0 && rule.has_options())) {
        return fail(Errc::invalid_argument, "only a rule that is being set can start a journal or delete keys");
    }
    if (rule.journal_share && !rule.journal) {
        return fail(Errc::invalid_argument, "only a rule with a journal can limit each party's share of it");
    }
    if (rule.journal && std::ranges::any_of(rule.prefix, [](std::uint8_t byte) { return byte == '!' || byte == 0; })) {
        return fail(Errc::invalid_argument, "the prefix of a journal must not contain `!` or a zero byte");
    }
    return rule.has(seal_approved) ? check_parties(rule) : Result<void>();
}

void write_rule(crypto::CanonicalWriter& out, const PrefixRule& rule) {
    write_short(out, rule.prefix);
    out.numbers(rule.kinds, rule.approvals, static_cast<std::uint8_t>(rule.parties.size()));
    for (const std::string& party : rule.parties) {
        write_short(out, view_of(party));
    }
}

PrefixRule read_rule(crypto::CanonicalReader& in) {
    const ByteView prefix = read_short(in);
    PrefixRule rule{{prefix.begin(), prefix.end()}, in.number<std::uint8_t>(), in.number<std::uint8_t>()};
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        rule.parties.push_back(string_of(read_short(in)));
    }
    if (!check_rule(rule)) {
        in.reject();
    }
    return rule;
}

const PrefixRule* RuleBook::covering(ByteView key) const {
    const PrefixRule* found = nullptr;
    for (const PrefixRule& rule : rules) {
        if (text_of(key).starts_with(text_of(rule.prefix)) && (found == nullptr || rule.kinds != 0)) {
            found = &rule;
        }
    }
    return found;
}

Bytes encode_rule_book(const RuleBook& book) {
    crypto::CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(book.rules.size()));
    for (const PrefixRule& rule : book.rules) {
        write_rule(out, rule);
        out.number(static_cast<std::uint8_t>(rule.clients.size()));
        for (const consensus::ClientId& client : rule.clients) {
            out.raw(client.bytes);
        }
    }
    return out.take();
}

Result<RuleBook> decode_rule_book(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    RuleBook book;
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        PrefixRule& rule = book.rules.emplace_back(read_rule(in));
        rule.clients.resize(in.number<std::uint8_t>());
        for (consensus::ClientId& client : rule.clients) {
            std::ranges::copy(in.raw(client.bytes.size()), client.bytes.begin());
        }
        if (!rule.clients.empty() && rule.clients.size() != rule.parties.size()) {
            in.reject();
        }
    }
    if (!in.finish() || book.rules.size() > prefix_rules_max) {
        return fail(Errc::corrupted, "the record of the prefix rules is malformed");
    }
    return book;
}

Bytes encode_closed_prefixes(const std::vector<ClosedPrefix>& closed) {
    crypto::CanonicalWriter out;
    out.number(static_cast<std::uint8_t>(closed.size()));
    for (const ClosedPrefix& each : closed) {
        write_short(out, each.prefix);
        out.number(each.until_ms);
    }
    return out.take();
}

Result<std::vector<ClosedPrefix>> decode_closed_prefixes(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    std::vector<ClosedPrefix> closed;
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        const ByteView prefix = read_short(in);
        closed.push_back({{prefix.begin(), prefix.end()}, in.number<std::uint64_t>()});
    }
    if (!in.finish() || closed.size() > prefix_rules_max) {
        return fail(Errc::corrupted, "the record of the closed prefixes is malformed");
    }
    return closed;
}

std::string RuleViolation::text() const {
    const std::string shown = quoted_key(text_of(prefix));
    if (const char* refusal = journal_refusal_text(flag)) {
        return fmt::format("the prefix {} has a journal: {}", shown, refusal);
    }
    if (flag == prefix_is_encrypted) {
        return fmt::format(
            "the prefix {} is encrypted, but the value is plaintext; give the client or gateway the keyring of that "
            "prefix (--keyring)",
            shown);
    }
    if (flag == ClosedPrefix::violation_flag) {
        return fmt::format("an approved proposal is deleting the keys below {} in order to set a rule; retry later",
                           shown);
    }
    if (flag == seal_system) {
        return fmt::format("the replicas maintain this key below {}, so no client can change it", system_prefix);
    }
    const char* why = flag == seal_erased ? "the record was erased, and its key cannot be created again"
                      : flag == seal_write_once
                          ? "a record cannot be changed, deleted or attached to a lease; use a new key"
                      : flag == seal_approved ? "a change needs approvals; propose it with `loyal propose put` or `del`"
                                              : "only the creator of a record can change or delete it";
    return fmt::format("the prefix {} has the rule {}: {}", shown,
                       rule_names(flag == seal_erased ? seal_write_once : flag), why);
}

Bytes encode_violation(const RuleViolation& violation) {
    const ByteView prefix =
        ByteView(violation.prefix).first(std::min(violation.prefix.size(), rule_violation_prefix_bytes_max));
    return crypto::CanonicalWriter().number(violation.flag).raw(prefix).take();
}

std::optional<RuleViolation> decode_violation(ByteView result) {
    const auto is_known = [](std::uint8_t flag) {
        return (std::has_single_bit(flag) && flag <= seal_system) || journal_refusal_text(flag) != nullptr ||
               flag == ClosedPrefix::violation_flag || flag == prefix_is_encrypted;
    };
    if (result.empty() || !is_known(result.front()) || result.size() > 1 + rule_violation_prefix_bytes_max) {
        return std::nullopt;
    }
    return RuleViolation{result.front(), {result.begin() + 1, result.end()}};
}

}  // namespace loyal::kvstore
