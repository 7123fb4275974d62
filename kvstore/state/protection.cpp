#include "kvstore/state/protection.h"

#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {
namespace {

// Returns the violated flag, or 0. `current` is the key's newest version, and `author` describes the caller.
std::uint8_t violated_flag(const PrefixRule& rule, const SealedVersion& current, const Seal& author, Intent intent) {
    const Seal& seal = current.seal;
    if (!current.exists() && intent == Intent::erase) {
        return 0;
    }
    if (seal.has(seal_erased)) {
        return seal_erased;
    }
    if (current.exists() ? seal.has(seal_write_once) : rule.has(seal_write_once) && intent == Intent::leased_put) {
        return seal_write_once;
    }
    if (rule.has(seal_approved) && intent != Intent::approved_change) {
        return seal_approved;
    }
    // Every author of such a key passed this check, so the newest one stands for the creator.
    const bool is_creator =
        seal.organization.empty() ? seal.client == author.client : seal.organization == author.organization;
    return rule.has(seal_creator_only) && current.exists() && !is_creator ? seal_creator_only : 0;
}

}  // namespace

Result<std::optional<RuleViolation>> violation_by(StateWriter& writer, ByteView key, Intent intent,
                                                  std::optional<std::size_t> value_bytes) {
    if (value_bytes) {
        if (auto violation = writer.journal().violation_by_put(key, *value_bytes, intent == Intent::leased_put)) {
            return violation;
        }
        for (const ClosedPrefix& closed : writer.closed_prefixes()) {
            if (writer.feature_version() >= consensus::feature_version_rule_options &&
                closed.until_ms > writer.meta().hlc.wall_ms() && text_of(key).starts_with(text_of(closed.prefix))) {
                return RuleViolation{ClosedPrefix::violation_flag, closed.prefix};
            }
        }
    }
    const PrefixRule* rule = writer.prefix_rules().covering(key);
    if (!writer.has_seals() || (rule == nullptr && !is_system_key(key))) {
        return std::nullopt;
    }
    const SealedVersion current = TRY(writer.sealed_version(key));
    if (rule == nullptr) {
        return current.is_system() ? std::optional(RuleViolation{seal_system}) : std::nullopt;
    }
    const std::uint8_t flag = violated_flag(*rule, current, writer.author(), intent);
    return flag != 0 ? std::optional(RuleViolation{flag, rule->prefix}) : std::nullopt;
}

Result<std::optional<RuleViolation>> violation_by(StateWriter& writer, const Put& put) {
    return violation_by(writer, put.key, put.lease.value != 0 || put.ttl_ms != 0 ? Intent::leased_put : Intent::put,
                        put.value.size());
}

Result<std::optional<RuleViolation>> violation_by_deleting(StateWriter& writer, std::span<const Bytes> keys) {
    for (const Bytes& key : keys) {
        if (auto violation = TRY(violation_by(writer, key, Intent::erase))) {
            return violation;
        }
    }
    return std::nullopt;
}

std::optional<RuleViolation> violation_of_shares(StateWriter& writer, std::span<const Growth> puts,
                                                 const std::optional<JournalParty>& party) {
    if (!writer.limits_journals()) {
        return std::nullopt;
    }
    return writer.journal_shares().violation_by(
        puts, writer.journals(), party.value_or(JournalParty(writer.client_name(), writer.author().organization)));
}

}  // namespace loyal::kvstore
