#include "cli/members/rule_steps.h"

#include <fmt/format.h>

#include "base/safe_text.h"
#include "client/proposals/proposal_records.h"
#include "config/policy_settings.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::cli {
namespace {

using ObstacleCause = kvstore::Obstacle::Cause;

// `subject` is the rule's prefix, or the key to erase.
std::string obstacle_text(const kvstore::Obstacle& obstacle, const std::string& subject) {
    const auto named = [&](const std::string& start) {
        return (obstacle.is_cut ? "that begins with " : "") + shown_key(start + string_of(obstacle.name));
    };
    const std::string shown = shown_key(subject);
    switch (obstacle.cause) {
        case ObstacleCause::key:
            return fmt::format(
                "the rule on {} needs an empty prefix, but the key {} exists; delete it and try again, or "
                "propose the rule with `--delete-keys all`, which deletes every key there",
                shown, named(subject));
        case ObstacleCause::protected_key:
            return fmt::format(
                "the rule on {} needs an empty prefix, but the key {} is a protected record; choose "
                "another prefix, or to change only the parties, omit --journal and --delete-keys",
                shown, named(subject));
        case ObstacleCause::other_rule:
            return fmt::format(
                "{} overlaps the rule on the prefix {}; remove that rule first, or choose another prefix", shown,
                named(""));
        case ObstacleCause::other_journal:
            return fmt::format(
                "{} overlaps the journal of the prefix {}; choose exactly that prefix, or one outside it", shown,
                named(""));
        case ObstacleCause::unknown_party:
            return fmt::format(
                "the party {} of the rule on {} is unknown; name an organization with an admin, or a "
                "client if the cluster is not governed",
                named(""), shown);
        case ObstacleCause::no_rule:
            return fmt::format("no rule has exactly the prefix {} (see `loyal rule list`)", shown);
        case ObstacleCause::too_many_rules:
            return fmt::format("the rule on {} exceeds the limit of {} rules; remove another one first", shown,
                               kvstore::prefix_rules_max);
        case ObstacleCause::too_many_journals:
            return fmt::format(
                "a journal of {} exceeds the limit of {} journals; use an existing one, or omit --journal", shown,
                kvstore::journals_max);
        case ObstacleCause::unsigned_requests:
            return fmt::format(
                "a journal of {} needs the Byzantine fault model, whose signed requests keep erased "
                "values from being guessed; omit --journal",
                shown);
        case ObstacleCause::no_record:
            return fmt::format(
                "the key {} does not exist, and no journal has a value of it, so there is nothing to erase", shown);
        case ObstacleCause::other_revision:
            return fmt::format(
                "the key {} has another revision; propose the erasure again, with --any-revision if a "
                "writer keeps changing the key{}",
                shown, revision_numberings);
        case ObstacleCause::not_erasable:
            return fmt::format(
                "the key {} is not a write-once record, and this proposal cannot erase it; delete it "
                "with `loyal del`, or with `loyal propose del` under the rule `approved`",
                shown);
        case ObstacleCause::creator_remains: break;
    }
    return fmt::format("the creator of the key {} has not left the cluster, so only the creator can delete it", shown);
}

const char* obstacle_code(kvstore::Status status) {
    return status == kvstore::Status::exists      ? "exists"
           : status == kvstore::Status::not_found ? "not_found"
           : status == kvstore::Status::no_client ? "no_client"
           : status == kvstore::Status::exhausted ? "exhausted"
                                                  : "comparison_failed";
}

enum class ErasureScope : std::uint8_t { write_once, any_rule, no_record, depends_on_journals };

// Returns the narrowest scope with which the erasure can succeed. `rule` is null if the key has none, and `journals` is
// null until they have been read.
ErasureScope erasure_scope(const kvstore::RecordErasure& erasure, const kvstore::PrefixRule* rule,
                           const kvstore::JournalList* journals) {
    const bool exists = erasure.revision.value != 0;
    if (erasure.any_revision) {
        return ErasureScope::any_rule;
    }
    if (exists && rule != nullptr && rule->has(kvstore::seal_write_once)) {
        return ErasureScope::write_once;
    }
    if (journals == nullptr) {
        return ErasureScope::depends_on_journals;
    }
    if (journals->covering(erasure.key) != nullptr) {
        return ErasureScope::any_rule;
    }
    if (!exists) {
        return ErasureScope::no_record;
    }
    return rule != nullptr && rule->has(kvstore::seal_creator_only) ? ErasureScope::any_rule : ErasureScope::write_once;
}

}  // namespace

Answer<kvstore::JournalList> read_journaled_prefixes(client::Client& client) {
    const kvstore::Range newest{
        .begin = bytes_of(kvstore::journals_key), .limit = 1, .history = true, .authors = true, .seals = true};
    const client::ReadResult read = client.read_sync(newest, {.raw_values = true});
    if (const Answer<void> checked = check_result(read); !checked && checked.error().exit != Exit::not_allowed) {
        return std::unexpected(checked.error());
    }
    if (read.range.items.empty() || !read.range.items.front().seal.has(kvstore::seal_system)) {
        return kvstore::JournalList();
    }
    return kvstore::decode_journal_list(read.range.items.front().value).transform_error(failure_of);
}

Answer<void> complete_erasure(client::Client& client, kvstore::RecordErasure& erasure) {
    const kvstore::RuleBook rules = TRY(read_prefix_rules(client).transform_error(failure_of_read));
    const kvstore::PrefixRule* rule = rules.covering(erasure.key);
    ErasureScope scope = erasure_scope(erasure, rule, nullptr);
    if (scope == ErasureScope::depends_on_journals) {
        const kvstore::JournalList journals = TRY(read_journaled_prefixes(client));
        scope = erasure_scope(erasure, rule, &journals);
    }
    if (scope == ErasureScope::no_record) {
        return refuse(Exit::negative, "not_found", "key not found: " + shown_key(text_of(erasure.key)));
    }
    erasure.any_rule = scope == ErasureScope::any_rule;
    return {};
}

std::string rule_options_text(const kvstore::PrefixRule& rule) {
    const std::string deletions = rule.deletes == kvstore::KeysToDelete::all
                                      ? "; ALL KEYS that exist there are DELETED first"
                                  : rule.deletes == kvstore::KeysToDelete::newer
                                      ? "; keys that are created there after this proposal are DELETED first"
                                      : "";
    const std::string share = !rule.journal_share ? ""
                              : *rule.journal_share == 0
                                  ? "; a party may add any amount to it"
                                  : "; each party may add " + config::quota_text(*rule.journal_share) + " to it";
    return deletions + (rule.journal ? "; a journal keeps every change there, and cannot be turned off" : "") + share;
}

std::string erasure_text(const kvstore::RecordErasure& erasure, const std::string& key) {
    if (!erasure.any_rule) {
        return fmt::format("the write-once record {} of revision {} is erased, and its key can never be used again",
                           key, erasure.revision.value);
    }
    return fmt::format(
        "the record {} ({}) is erased, with ALL its values in any journal; its key can be used again "
        "unless the record is write-once",
        key,
        erasure.any_revision          ? "at ANY revision, even a later one"
        : erasure.revision.value == 0 ? "deleted"
                                      : fmt::format("revision {}", erasure.revision.value));
}

Answer<void> check_rule_step(const client::WriteResult& result, const kvstore::Proposal& proposal, bool is_new) {
    const kvstore::Status status = result.outcome.status;
    const auto obstacle = kvstore::decode_obstacle(result.outcome.result);
    if (status == kvstore::Status::ok || !obstacle || obstacle->action >= proposal.actions.size()) {
        return {};
    }
    const auto* rule = std::get_if<kvstore::PrefixRule>(&proposal.actions[obstacle->action]);
    const auto* erasure = std::get_if<kvstore::RecordErasure>(&proposal.actions[obstacle->action]);
    if (rule == nullptr && erasure == nullptr) {
        return {};  // The result of a key change has another meaning.
    }
    return refuse(Exit::negative, obstacle_code(status),
                  (is_new ? "the proposal was refused: " : "the approval was refused: ") +
                      obstacle_text(*obstacle, string_of(rule != nullptr ? rule->prefix : erasure->key)));
}

}  // namespace loyal::cli
