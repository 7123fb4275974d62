#include "cli/members/proposal_text.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/text/phrases.h"
#include "cli/cluster/policy_text.h"
#include "cli/members/change_text.h"
#include "cli/members/rule_steps.h"
#include "config/policy_settings.h"
#include "crypto/encrypted_value.h"

namespace loyal::cli {
namespace {

constexpr std::size_t abbreviated_value_bytes = 200;

struct ActionDescriber {
    const ProposalFormatter& formatter;
    Audience audience = Audience::person;

    [[nodiscard]] std::string line_of(const consensus::Actions& actions) const {
        return action_lines(actions, formatter.configuration.policy.value_or(consensus::Policy()), audience).front();
    }
    [[nodiscard]] std::string value_of_change(const kvstore::KeyChange& change) const {
        Bytes value = *change.value;
        const bool is_encrypted = crypto::has_encrypted_value_marker(value);
        if (is_encrypted && !crypto::decrypt_value(formatter.keyring, change.key, value)) {
            return fmt::format("an encrypted value of {} bytes, which needs the right --keyring to be shown",
                               value.size());
        }
        std::size_t shown = std::min(value.size(), formatter.abbreviates ? abbreviated_value_bytes : SIZE_MAX);
        // Do not cut inside a UTF-8 character, because that would make the text look binary.
        while (audience == Audience::person && shown < value.size() && shown + 3 > abbreviated_value_bytes &&
               (value[shown] & 0xC0U) == 0x80U) {
            --shown;
        }
        const bool lacks_encryption = !is_encrypted && formatter.keyring.covers(change.key);
        // Repeat the key after a long value. Such a value can push its key off the screen, and its end can be crafted
        // to look like the description of another change.
        const std::string ending =
            audience == Audience::person && shown > abbreviated_value_bytes
                ? fmt::format(" (end of the {} bytes for key {})", shown, key_for(audience, change.key))
                : "";
        return fmt::format("{} {}bytes{}{}: {}{}", value.size(), is_encrypted ? "encrypted " : "",
                           lacks_encryption ? " of PLAINTEXT (clients with this keyring will refuse to read them)" : "",
                           shown < value.size() ? ", which begin with" : "",
                           value_for(audience, ByteView(value).first(shown)), ending);
    }

    std::string operator()(const consensus::ClientAction& action) const { return line_of({{action}}); }
    std::string operator()(const kvstore::Compact& compact) const {
        return compact.revision.value == 0 ? "no history is discarded"
                                           : line_of({{}, compact.revision.value, compact.erase});
    }
    std::string operator()(const kvstore::PrefixRule& rule) const {
        const std::string prefix = key_for(audience, rule.prefix);
        return rule.kinds == 0
                   ? fmt::format("the rule on {} is removed, so only write-once records stay protected there", prefix)
                   : fmt::format("keys that begin with {} get the rule {}{}", prefix, rule_text(rule),
                                 rule_options_text(rule));
    }
    std::string operator()(const kvstore::RecordErasure& erasure) const {
        return erasure_text(erasure, key_for(audience, erasure.key));
    }
    std::string operator()(const kvstore::LockIdleTime& idle) const {
        return idle.ms == 0 ? "a lock whose holder expired keeps its record forever"
                            : fmt::format(
                                  "a lock that is free for {} is deleted, which fences its last holder's token; "
                                  "idle sessions are deleted too",
                                  config::exact_duration_text(idle.ms));
    }
    std::string operator()(const kvstore::PrefixEncryption& change) const {
        return fmt::format("the values of keys that begin with {} {}", key_for(audience, change.prefix),
                           change.remove ? "are no longer recorded as encrypted" : "must be encrypted");
    }
    std::string operator()(const kvstore::KeyChange& change) const {
        const std::string key = key_for(audience, change.key);
        if (!change.value) {
            return fmt::format("key {} (revision {}) is deleted", key, change.revision.value);
        }
        return fmt::format("key {} ({}) is set to {}", key,
                           change.revision.value == 0 ? "new" : fmt::format("revision {}", change.revision.value),
                           value_of_change(change));
    }
};

}  // namespace

std::string rule_text(const kvstore::PrefixRule& rule) {
    return kvstore::rule_names(rule.kinds) +
           (rule.has(kvstore::seal_approved)
                ? fmt::format(" by {} of {}", rule.approvals, fmt::join(rule.parties, ", "))
                : "");
}

bool is_outstanding(const ProposalRecord& record) {
    return record.state == ProposalState::proposed || record.state == ProposalState::stale ||
           (record.state == ProposalState::rejected && record.ended.value == 0);
}

std::vector<std::string> ProposalFormatter::differences(const ProposalRecord& record, Audience audience) const {
    if (!record.content) {
        return {fmt::format("a key that begins with {} changes; the details need the read permission on that prefix",
                            key_for(audience, record.rule_prefix()))};
    }
    std::vector<std::string> lines;
    for (const kvstore::Action& action : record.content->actions) {
        lines.push_back(std::visit(ActionDescriber{*this, audience}, action));
    }
    return lines;
}

std::string ProposalFormatter::text(const ProposalRecord& record) const {
    const bool is_open = record.content && record.ended.value == 0;
    // Scripts take the ID from this line, so it has the same form as for a membership change.
    const std::string validity = is_open ? fmt::format(" of epoch {}, open until {}", configuration.epoch.value,
                                                       rfc3339(record.content->expires_ms))
                                         : "";
    return fmt::format("change {}{}:\n  {}\n{}", record.id(), validity, fmt::join(differences(record), "\n  "),
                       proposer_line(configuration, {record.proposer, record.organization}));
}

std::string ProposalFormatter::progress(const ProposalRecord& record) const {
    const std::vector<std::string> approvers = record.parties(),
                                   withdrawn = record.parties(kvstore::ApprovalState::withdrawn);
    const std::vector<std::string> rejected = record.parties(kvstore::ApprovalState::rejected);
    const std::string withdrawals =
        (withdrawn.empty() ? "" : fmt::format("; withdrawn by {}", fmt::join(withdrawn, ", "))) +
        (rejected.empty() ? "" : fmt::format("; rejected by {}", fmt::join(rejected, ", ")));
    if (record.state == ProposalState::proposed && record.executed_before.value != 0) {
        return fmt::format("a copy of the change that was done at revision {}; do not approve it again",
                           record.executed_before.value);
    }
    if (record.state == ProposalState::proposed) {
        const std::vector<std::string> lapsed = record.parties(kvstore::ApprovalState::lapsed);
        const std::string voids = lapsed.empty() ? ""
                                                 : fmt::format("; void, because the client may no longer approve: {}",
                                                               fmt::join(lapsed, ", "));
        const std::size_t needed = approvals_needed(record, configuration, rules);
        const char* who = approvers.size() >= needed     ? "to continue it, any of them"
                          : record.rule_prefix().empty() ? "other approvers"
                                                         : "other parties";
        return fmt::format("approvals {} of {}{}{}{}{}; {} must run: loyal members approve {}", approvers.size(),
                           needed, approvers.empty() ? "" : ": ", fmt::join(approvers, ", "), withdrawals, voids, who,
                           record.full_id());
    }
    const std::string detail = record.state == ProposalState::done ? fmt::format(" at revision {}", record.ended.value)
                               : record.state == ProposalState::stale
                                   ? ": its approvers, its rule or its key have changed, or the cluster was restored"
                                   : "";
    return fmt::format("{}{}{}{}", state_name(record.state), detail,
                       approvers.empty() ? "" : fmt::format("; approved by {}", fmt::join(approvers, ", ")),
                       withdrawals);
}

Json ProposalFormatter::json(const ProposalRecord& record) const {
    Json document = {{"change", record.id()},
                     {"state", state_name(record.state)},
                     {"expires", record.content ? Json(rfc3339(record.content->expires_ms)) : Json()},
                     {"differences", differences(record, Audience::program)},
                     {"approvals_needed", approvals_needed(record, configuration, rules)},
                     {"approved_by", record.parties()},
                     {"withdrawals", record.parties(kvstore::ApprovalState::withdrawn).size()},
                     {"ready", Json::array()},
                     {"waits_for", Json::array()},
                     {"confirmed_by", Json::array()},
                     {"new_epoch", false},
                     {"revision", record.state == ProposalState::done ? Json(record.ended.value) : Json()},
                     {"id", record.full_id()},
                     {"void_approvals", record.parties(kvstore::ApprovalState::lapsed)},
                     {"rejected_by", record.parties(kvstore::ApprovalState::rejected)}};
    document.update(proposer_json({record.proposer, record.organization}));
    if (const Bytes prefix = record.rule_prefix(); !prefix.empty()) {
        document["prefix"] = json_of(prefix);
    }
    if (const kvstore::KeyChange* change = record.content ? record.content->key_change() : nullptr) {
        document["key"] = json_of(change->key);
        document["old_revision"] = change->revision.value;
        Bytes value = change->value.value_or(Bytes());
        (void)crypto::decrypt_value(keyring, change->key, value);  // If that fails, the value stays as it is stored.
        document["value"] = change->value ? json_of(value) : Json();
    }
    return document;
}

}  // namespace loyal::cli
