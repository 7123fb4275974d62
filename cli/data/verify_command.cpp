// `loyal verify`: checks a receipt or state proof offline. It needs only the cluster file and contacts no replica.
#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/arguments/path_arguments.h"
#include "base/duration.h"
#include "base/overloaded.h"
#include "base/safe_text.h"
#include "base/text/phrases.h"
#include "cli/command.h"
#include "cli/data/item_text.h"
#include "cli/data/journal_text.h"
#include "cli/data/proof_commands.h"
#include "cli/data/proof_expectations.h"
#include "cli/data/restore_note.h"
#include "cli/terminal/bytes_argument.h"
#include "cli/terminal/keyring_option.h"
#include "client/proof/journal_copy.h"
#include "client/proof/proof_file.h"
#include "client/proof/proven_values.h"
#include "client/proof/verify_proof.h"
#include "consensus/membership.h"
#include "crypto/encrypted_value.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/one_of.h"

namespace loyal::cli {

namespace {

struct VerifyOptions {
    std::vector<std::string> files;
    std::optional<std::string> copy;  // --journal
    std::string expect_key, expect_prefix, max_age;
    std::uint64_t from = 1;
    TextForm form = TextForm::plain;
};

// Returns true if the result of the read is the value or the absence of one key, and not a list.
bool proves_one_key(const kvstore::Range& range) {
    return !range.end && !range.count_only && !range.history && !range.selection;
}

const char* sort_order_name(kvstore::SortBy order) {
    constexpr const char* names[] = {"key", "version", "created", "modified", "value"};
    return names[static_cast<std::size_t>(order)];
}

Json json_of_read(const kvstore::Range& range) {
    Json document = {{"op", "get"}, {"key", json_of(range.begin)}};
    if (range.end) {
        document["to"] = json_of(*range.end);
    }
    if (range.revision) {
        document["as_of"] = range.revision->value;
    }
    if (range.at) {
        document["as_of_time"] = json_of(*range.at);
    }
    if (range.limit != 0) {
        document["limit"] = range.limit;
    }
    for (const auto& [name, is_set] :
         {std::pair("history", range.history), std::pair("keys_only", range.keys_only),
          std::pair("count_only", range.count_only), std::pair("reverse", range.reverse)}) {
        if (is_set) {
            document[name] = true;
        }
    }
    if (range.selection) {
        const auto& [order, created, modified] = *range.selection;
        document["sort_by"] = sort_order_name(order);
        document["created"] = Json::array({created.first.value, created.last.value});
        document["modified"] = Json::array({modified.first.value, modified.last.value});
    }
    return document;
}

// Returns the number of keys that a successful range delete removed.
std::optional<std::uint64_t> deleted_by(const proof::ProvenOperation& proven) {
    const auto* erase = std::get_if<kvstore::Delete>(&proven.operation);
    const auto count = kvstore::decode_count(proven.outcome.result);
    const bool has_count = erase != nullptr && erase->end && proven.outcome.status == kvstore::Status::ok && count;
    return has_count ? std::optional(*count) : std::nullopt;
}

// What a transaction did, according to its signed result.
struct ProvenTxn {
    struct Step {
        kvstore::Operation operation;
        std::optional<std::uint64_t> deleted;
    };
    bool succeeded = false;
    std::vector<bool> nested;  // See TxnPath::inner.
    std::vector<Step> steps;   // The puts, deletes and reads that ran.
};

// Returns nullopt unless the operation is an executed transaction whose result fits its branches.
std::optional<ProvenTxn> txn_proven_by(const proof::ProvenOperation& proven) {
    const auto* txn = std::get_if<kvstore::Txn>(&proven.operation);
    const auto result = kvstore::decode_txn_result(proven.outcome.result);
    if (txn == nullptr || proven.outcome.status != kvstore::Status::ok || !result) {
        return std::nullopt;
    }
    ProvenTxn ran{result->succeeded, result->path.value_or(kvstore::TxnPath()).inner, {}};
    const auto steps = kvstore::steps_of(*txn, ran.succeeded, ran.nested);
    if (!steps || (result->parts && result->parts->size() != steps->size())) {
        return std::nullopt;
    }
    for (const kvstore::TxnOperation* step : *steps) {
        const bool has_count = result->parts && std::holds_alternative<kvstore::Delete>(*step);
        const auto* done = has_count ? std::get_if<kvstore::DeleteDone>(&(*result->parts)[ran.steps.size()]) : nullptr;
        ran.steps.push_back({std::visit([](const auto& each) { return kvstore::Operation(each); }, *step),
                             done != nullptr ? std::optional(done->keys) : std::nullopt});
    }
    return ran;
}

// The operations that are printed as their encoded bytes. Plain text decodes a transaction.
template <class Operation>
concept ShownEncoded =
    kvstore::OneOf<Operation, kvstore::Txn, kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive,
                   kvstore::LockAcquire, kvstore::LockRelease, kvstore::Compact, kvstore::LeaseQuery,
                   kvstore::LockQuery, kvstore::ClientAdd, kvstore::ClientRemove, kvstore::RightGrant,
                   kvstore::RightRevoke, kvstore::ClientQuery, kvstore::SnapshotTake, kvstore::MembersStep,
                   kvstore::MembersQuery, kvstore::UsageQuery, kvstore::RightSuspend, kvstore::GuestLimit,
                   kvstore::ProposalStep, kvstore::ApprovalQuery, kvstore::ProposalQuery, kvstore::ShareQuery,
                   kvstore::PrefixEncryption>;

Json json_of_operation(const kvstore::Operation& operation) {
    Json document;
    std::visit(Overloaded{[&](const kvstore::Put& put) {
                              document = {{"op", "put"}, {"key", json_of(put.key)}, {"value", json_of(put.value)}};
                          },
                          [&](const kvstore::Delete& erase) {
                              document = {{"op", "del"}, {"key", json_of(erase.key)}};
                              if (erase.end) {
                                  document["to"] = json_of(*erase.end);
                              }
                          },
                          [&](const kvstore::CompareAndSet& cas) {
                              document = {{"op", "cas"},
                                          {"key", json_of(cas.key)},
                                          {"expect", cas.expect ? json_of(*cas.expect) : Json()},
                                          {"value", cas.value ? json_of(*cas.value) : Json()}};
                          },
                          [&](const kvstore::Range& range) { document = json_of_read(range); },
                          [&](const ShownEncoded auto&) {
                              document = {{"op", "other"}, {"operation", to_hex(kvstore::encode_operation(operation))}};
                          }},
               operation);
    if (const auto* put = std::get_if<kvstore::Put>(&operation); put != nullptr) {
        if (put->lease.value != 0) {
            document["lease"] = put->lease.value;
        }
        if (put->keep_value) {
            document = {{"op", "other"}, {"operation", to_hex(kvstore::encode_operation(operation))}};
        }
        if (put->ttl_ms != 0) {
            document["ttl_ms"] = put->ttl_ms;
        }
    }
    return document;
}

Json json_of_proven_txn(const ProvenTxn& ran) {
    Json steps = Json::array();
    for (const auto& [operation, deleted] : ran.steps) {
        const auto* put = std::get_if<kvstore::Put>(&operation);
        steps.push_back(put != nullptr && put->keep_value
                            ? Json{{"op", "put"}, {"key", json_of(put->key)}, {"keep_value", true}}
                            : json_of_operation(operation));
        if (deleted) {
            steps.back()["deleted"] = *deleted;
        }
    }
    return {{"succeeded", ran.succeeded}, {"nested", ran.nested}, {"steps", std::move(steps)}};
}

std::string name_of_client(const config::Cluster& cluster, const consensus::ClientId& id) {
    for (const config::ClientEntry& client : cluster.clients) {
        if (config::client_id_of(client.public_key) == id) {
            return client.name;
        }
    }
    return {};
}

// Returns the client's organization, or an empty string if it is unknown. A receipt does not name the organization, and
// the cluster file does so only for the admins of its first and last epochs.
std::string organization_of_client(const config::Cluster& cluster, consensus::Epoch epoch,
                                   const consensus::ClientId& id) {
    const consensus::Membership members = cluster.membership();
    const consensus::Configuration configuration =
        epoch == members.epoch() ? members.configuration() : *members.founders;
    if (configuration.epoch != epoch || !configuration.policy) {
        return {};
    }
    for (const consensus::Approver& approver : configuration.approvers) {
        const consensus::Organization* managed = configuration.policy->managed_by(approver.name);
        if (managed != nullptr && consensus::client_id_of(approver.key) == id) {
            return managed->name;
        }
    }
    return {};
}

// Describes a proven operation as JSON. If a read proves that a key was absent, "value" is null.
Json document_of_operation(const config::Cluster& cluster, const proof::ProvenOperation& proven,
                           const std::string& organization) {
    const kvstore::Outcome& outcome = proven.outcome;
    Json document = json_of_operation(proven.operation);
    if (const auto* range = std::get_if<kvstore::Range>(&proven.operation); range != nullptr && proven.range) {
        const std::vector<kvstore::Item>& items = proven.range->items;
        // Scripts rely on these two fields for every read of one key, including history and filtered reads.
        if (!range->end && !range->count_only) {
            const Json item = items.empty() ? Json() : proven_version_json(items.front(), !range->keys_only);
            document["value"] = items.empty() ? Json() : item.at("value");
            document["item"] = item;
        }
        if (!proves_one_key(*range)) {
            // The item of a count is only the key at which the count stopped.
            document["items"] = range->count_only ? Json::array() : proven_versions_json(items, !range->keys_only);
            document["count"] = proven.range->count;
            document["more"] = proven.range->more;
        }
    }
    if (const auto deleted = deleted_by(proven)) {
        document["deleted"] = *deleted;
    }
    if (const auto ran = txn_proven_by(proven)) {
        document["transaction"] = json_of_proven_txn(*ran);
    }
    document["status"] = kvstore::to_string(outcome.status);
    document["revision"] = outcome.revision.value;
    document["timestamp"] = json_of(outcome.hlc);
    document["sequence"] = outcome.height.value;
    document["view"] = outcome.view.value;
    const std::string name = name_of_client(cluster, proven.client);
    document["client"] = Json{{"id", to_hex(proven.client.bytes)}, {"name", name.empty() ? Json() : Json(name)}};
    document["client"]["organization"] = organization.empty() ? Json() : Json(organization);
    document["client_id"] = to_hex(proven.client.bytes);
    document["block"] = proven.block.hex();
    return document;
}

Json document_of_record(const proof::ProvenRecord& proven, const RestoreNote& restore) {
    Json document{{"op", "state"}, {"key", json_of(proven.key)}, {"value", nullptr}, {"item", nullptr}};
    if (proven.range) {
        document = {{"op", "state"},
                    {"key", json_of(proven.key)},
                    {"to", proven.range->end.empty() ? Json() : json_of(proven.range->end)},
                    {"count", proven.range->items.size()}};
    } else if (proven.item) {
        document["value"] = json_of(proven.item->value);
        document["item"] = proven_version_json(*proven.item);
        restore.mark(document["item"]);
    }
    document["erased_count"] = proven.erased.size();
    document["revision"] = proven.facts.revision.value;
    document["timestamp"] = json_of(proven.facts.hlc);
    document["sequence"] = proven.facts.height.value;
    document["block"] = proven.facts.block.hex();
    document["state_format"] = static_cast<int>(proven.format);
    document["gap_replicas"] = json_of(proven.gap_signers);
    return document;
}

// Prints an object without its closing brace, so that print_json_list() can add fields.
void print_open_object(const Json& object) {
    std::string text = object.dump(-1, ' ', output_is_terminal(), Json::error_handler_t::replace);
    text.pop_back();
    print(text);
}

// Prints a list of versions one by one, because their JSON objects take many times the memory of the proof.
template <class Version, class Format>
void print_json_list(std::string_view name, const std::vector<Version>& versions, const RestoreNote& restore,
                     const Format& format) {
    print(fmt::format(",\"{}\":[", name));
    for (const Version& version : versions) {
        Json object = format(version);
        restore.mark(object);
        print_open_object(object);
        print(&version == &versions.back() ? "}" : "},");
    }
    print("]");
}

void print_json_lists(const proof::ProvenRecord& record, const std::vector<proof::ProvenJournal>& journals,
                      const RestoreNote& restore) {
    const auto format = [](const kvstore::Item& item) { return proven_version_json(item); };
    if (record.range) {
        print_json_list("items", record.range->items, restore, format);
    }
    print_json_list("erased_records", record.erased, restore, format);
    print(",\"journal\":[");
    for (const proof::ProvenJournal& journal : journals) {
        print_open_object({{"prefix", json_of(journal.changes.front().entry.prefix)},
                           {"key", journal.key ? json_of(*journal.key) : Json()},
                           {"from_start", journal.from_start},
                           {"to_end", journal.to_end}});
        print_json_list("entries", journal.changes, restore, proof::journal_change_json);
        print(&journal == &journals.back() ? "}" : "},");
    }
    print("]");
}

std::string text_of_signers(const std::vector<consensus::ReplicaId>& signers) {
    std::string text;
    for (const consensus::ReplicaId signer : signers) {
        text += (text.empty() ? "" : ", ") + std::to_string(signer.value);
    }
    return text;
}

// Returns true if `text` is ordinary ASCII and the output is not a terminal. Such text is printed without quotes,
// because scripts compare it.
bool is_piped_verbatim(std::string_view text) {
    return !text.empty() && !text.starts_with('"') && !text.starts_with(' ') && !text.ends_with(' ') &&
           !text.ends_with(" (binary)") && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; }) &&
           !output_is_terminal();
}

// Formats the keys, bounds and values of a proof, which the proof's sender may have chosen to mislead. Ordinary ones
// are printed as they are. The others are quoted, so that they cannot pass for other bytes or for the text around them.
struct ProvenText {
    const RestoreNote& restore;
    TextForm form = TextForm::plain;
    bool describes_ciphertext = false;
    bool is_decrypted = false;

    [[nodiscard]] std::string key(ByteView bytes) const {
        const std::string_view text = text_of(bytes);
        const bool is_verbatim = !text.contains(' ') && is_piped_verbatim(text);
        return form == TextForm::plain && !is_verbatim ? shown_key(text) : printable(bytes, form);
    }

    [[nodiscard]] std::string value(ByteView bytes) const {
        if (form != TextForm::plain) {
            return printable(bytes, form);
        }
        if (is_decrypted && crypto::is_undecryptable_placeholder(bytes)) {
            return "(cannot be decrypted)";
        }
        if (const auto id = crypto::encryption_key_of(bytes); id && describes_ciphertext) {
            return fmt::format("({} bytes encrypted with key {}; --keyring decrypts them)",
                               bytes.size() - crypto::encrypted_value_overhead_bytes, id->hex());
        }
        const std::string_view text = text_of(bytes);
        const bool looks_like_remark = (text.starts_with('(') && text.ends_with(')')) || text == "none" ||
                                       text.starts_with("none:") || text.starts_with("not proven:");
        return looks_like_remark ? quoted_text(text) : is_piped_verbatim(text) ? std::string(text) : shown_text(text);
    }

    // Returns an empty string if the proof shows neither the author nor a restore.
    [[nodiscard]] std::string provenance(std::string_view label, const kvstore::Item& item) const {
        const std::string age = restore.age_text(item.revision);
        return item.author.empty() && age.empty() ? "" : fmt::format("{}{}{}\n", label, provenance_text(item), age);
    }
};

// Formats the value and metadata of a key, or its absence.
std::string text_of_item(const std::optional<kvstore::Item>& item, const ProvenText& shown, bool has_value = true) {
    if (!item) {
        return "  value      none: the key was absent\n";
    }
    return fmt::format("  value      {}\n  written    revision {}, version {}, {}\n{}",
                       has_value ? shown.value(item->value) : "not proven: the read requested only the key",
                       item->revision.value, item->version, rfc3339(item->timestamp.wall_ms()),
                       shown.provenance("  record     ", *item));
}

std::string text_of_end(const std::optional<Bytes>& end, const ProvenText& shown) {
    return !end ? "" : " up to " + (end->empty() ? "(no upper bound)" : shown.key(*end));
}

std::string text_of_read(const kvstore::Range& range, consensus::Hlc executed, const ProvenText& shown) {
    std::string text = fmt::format("  {:<11}{}{}", range.history ? "history" : "get", shown.key(range.begin),
                                   text_of_end(range.end, shown));
    text += range.revision ? fmt::format(" as of revision {}", range.revision->value) : "";
    text += range.at ? " as of " + rfc3339(range.at->wall_ms()) : "";
    text += range.reverse ? ", in descending order\n" : "\n";
    if (range.at && !(*range.at < executed)) {
        text += "  note       that time had not passed yet, so the result covers only the time of execution\n";
    }
    if (range.selection) {
        const auto& [order, created, modified] = *range.selection;
        text += fmt::format(
            "  filter     created at revisions {} to {}, modified at {} to {}, sorted by {}; other keys may have "
            "existed\n",
            created.first.value, created.last.value, modified.first.value, modified.last.value, sort_order_name(order));
    }
    return text;
}

std::string text_of_page(const kvstore::Range& range, const kvstore::RangeResult& page, const ProvenText& shown) {
    if (proves_one_key(range)) {
        return text_of_item(page.items.empty() ? std::nullopt : std::optional(page.items.front()), shown,
                            !range.keys_only);
    }
    std::string text = fmt::format("  {:<11}{}{}{}\n", range.history ? "versions" : "items", page.count,
                                   range.keys_only || range.count_only ? " (no value is proven)" : "",
                                   page.more ? " (incomplete: the read reached a limit)" : "");
    if (range.count_only) {
        return text;  // An item would only be the key at which the count stopped.
    }
    for (const kvstore::Item& item : page.items) {
        const std::string value = range.keys_only || item.version == 0 ? "" : "\t" + shown.value(item.value);
        text += range.history
                    ? fmt::format("    revision {}, {}{}\n", item.revision.value, provenance_text(item), value)
                    : fmt::format("    {}{}\n", shown.key(item.key), value);
    }
    return text;
}

std::string text_of_comparisons(const kvstore::Txn& txn, const ProvenText& shown) {
    constexpr const char* targets[] = {"value", "version", "create revision", "mod revision", "lease"};
    constexpr const char* relations[] = {"=", "!=", "<", ">"};
    std::string text = fmt::format("  txn        {}\n", pluralize(txn.compares.size(), "comparison"));
    for (const kvstore::Compare& compare : txn.compares) {
        text += fmt::format("  if         {} of {}{} {} {}\n", targets[std::to_underlying(compare.target) - 1],
                            shown.key(compare.key), text_of_end(compare.end, shown),
                            relations[std::to_underlying(compare.relation) - 1],
                            compare.target == kvstore::CompareTarget::value ? shown.value(compare.value)
                                                                            : std::to_string(compare.number));
    }
    return text;
}

std::string text_of_request(const kvstore::Operation& operation, std::optional<std::uint64_t> deleted,
                            consensus::Hlc executed, const ProvenText& shown) {
    std::string text;
    std::visit(Overloaded{[&](const kvstore::Put& put) {
                              text = fmt::format("  put        {}\n  value      {}\n", shown.key(put.key),
                                                 put.keep_value ? "(unchanged)" : shown.value(put.value));
                          },
                          [&](const kvstore::Delete& erase) {
                              text = fmt::format("  del        {}{}\n", shown.key(erase.key),
                                                 text_of_end(erase.end, shown));
                          },
                          [&](const kvstore::CompareAndSet& cas) {
                              text = fmt::format("  cas        {}\n  expected   {}\n  value      {}\n",
                                                 shown.key(cas.key), cas.expect ? shown.value(*cas.expect) : "none",
                                                 cas.value ? shown.value(*cas.value) : "none");
                          },
                          [&](const kvstore::Range& range) { text = text_of_read(range, executed, shown); },
                          [&](const kvstore::Txn& txn) { text = text_of_comparisons(txn, shown); },
                          [&](const ShownEncoded auto&) {
                              text = fmt::format("  operation  {}\n", to_hex(kvstore::encode_operation(operation)));
                          }},
               operation);
    return deleted ? text + fmt::format("  deleted    {} keys\n", *deleted) : text;
}

std::string text_of_branch(const ProvenTxn& ran, consensus::Hlc executed, const ProvenText& shown) {
    const auto branch = [](bool held) {
        return held ? "success: all comparisons held" : "failure: a comparison failed";
    };
    std::string text = fmt::format("  branch     {}\n", branch(ran.succeeded));
    for (const bool held : ran.nested) {
        text += fmt::format("  nested     {}\n", branch(held));
    }
    bool writes = false;
    for (const auto& [operation, deleted] : ran.steps) {
        text += text_of_request(operation, deleted, executed, shown);
        writes = writes || !kvstore::is_query(operation);
    }
    return writes ? text : text + "  wrote      nothing\n";
}

std::string text_of_operation(const config::Cluster& cluster, const proof::ProvenOperation& proven,
                              const std::string& organization, const ProvenText& shown) {
    std::string text = text_of_request(proven.operation, deleted_by(proven), proven.outcome.hlc, shown);
    std::string_view outcome = kvstore::to_string(proven.outcome.status);
    if (const auto* range = std::get_if<kvstore::Range>(&proven.operation); range != nullptr && proven.range) {
        text += text_of_page(*range, *proven.range, shown);
    }
    // A transaction has the status "ok" whichever branch ran, which a reader would take for its success.
    if (const auto ran = txn_proven_by(proven)) {
        text += text_of_branch(*ran, proven.outcome.hlc, shown);
        if (!ran->succeeded || std::ranges::contains(ran->nested, false)) {
            outcome = ran->succeeded ? "a nested comparison failed" : "a comparison failed";
        }
    } else if (std::holds_alternative<kvstore::Txn>(proven.operation) && proven.outcome.status == kvstore::Status::ok) {
        outcome = "unknown: the signed result is malformed, so it does not show which branch ran";
    }
    std::string name = name_of_client(cluster, proven.client);
    name += organization.empty() ? "" : (name.empty() ? "admin of " : ", admin of ") + organization;
    text += fmt::format(
        "  outcome    {}\n  revision   {}\n  sequence   {}, view {}\n  time       {}\n  client     {}{}\n", outcome,
        proven.outcome.revision.value, proven.outcome.height.value, proven.outcome.view.value,
        rfc3339(proven.outcome.hlc.wall_ms()), to_hex(proven.client.bytes), name.empty() ? "" : " (" + name + ")");
    return text;
}

std::string text_of_proven_range(const proof::ProvenRecord& proven, const ProvenText& shown) {
    const proof::ProvenRange& range = *proven.range;
    std::string text =
        fmt::format("  keys from  {}\n  up to      {}\n  items      {} (no other key is in this range)\n",
                    proven.key.empty() ? "(no lower bound)" : shown.key(proven.key),
                    range.end.empty() ? "(no upper bound)" : shown.key(range.end), range.items.size());
    const bool is_journal = !range.items.empty() && proven.erased.empty() && proven.deleted == 0 &&
                            std::ranges::all_of(range.items, proof::is_journal_record);
    if (const std::string summary = range_summary(proven); !summary.empty() && !is_journal) {
        text += fmt::format("  summary    {}\n", summary);
    }
    for (const kvstore::Item& item : range.items) {
        if (!proof::is_journal_record(item)) {
            text += fmt::format("    {}\t{}\n{}", shown.key(item.key), shown.value(item.value),
                                shown.provenance("      ", item));
        }
    }
    return text;
}

std::string text_of_journal(const proof::ProvenJournal& journal, const ProvenText& shown) {
    std::string text = fmt::format("  {}    {}\n", journal.key ? "history" : "journal", journal_extent_text(journal));
    for (const proof::JournalChange& change : journal.changes) {
        const kvstore::JournalEntry& entry = change.entry;
        text += fmt::format("    entry {}: {} {}{}\n      {}{}\n", entry.number, kvstore::journal_change_name(entry),
                            shown.key(entry.key.empty() ? entry.prefix : entry.key),
                            change.value       ? "\t" + shown.value(*change.value)
                            : change.is_erased ? "\t(erased)"
                                               : "",
                            journal_entry_text(entry), shown.restore.age_text(entry.revision));
    }
    return text + (journal.key ? "" : fmt::format("  last hash  {}\n", journal.changes.back().hash.hex()));
}

std::string text_of_record(const proof::ProvenRecord& proven, const std::vector<proof::ProvenJournal>& journals,
                           const ProvenText& shown) {
    std::string text = proven.range ? text_of_proven_range(proven, shown)
                                    : fmt::format("  state of   {}\n{}", shown.key(proven.key),
                                                  journals.empty() ? text_of_item(proven.item, shown) : "");
    for (const proof::ProvenJournal& journal : journals) {
        text += text_of_journal(journal, shown);
    }
    if (journals.empty() && kvstore::is_journal_key(proven.key)) {
        text +=
            "  note       the proof holds no journal entry. It does not show that a journal exists, so changes may "
            "have gone unrecorded\n";
    }
    if (!proven.range && proven.deleted != 0) {
        text += "  note       the proof shows 1 deleted key, which may have been erased\n";
    }
    for (const kvstore::Item& marker : proven.erased) {
        text += fmt::format(
            "  marker     {} was {}; the key cannot be created again, and its value stays in the "
            "history until that is compacted\n",
            shown.key(marker.key), provenance_text(marker) + shown.restore.age_text(marker.revision));
    }
    text += fmt::format("  revision   {} (of the store)\n  sequence   {}\n  time       {}\n",
                        proven.facts.revision.value, proven.facts.height.value, rfc3339(proven.facts.hlc.wall_ms()));
    if (!proven.gap_signers.empty()) {
        text += fmt::format("  gaps       signed by replica {}\n", text_of_signers(proven.gap_signers));
    }
    return text;
}

// Returns the number of a proof's values for which `matches` returns true.
Answer<std::size_t> count_proven_values(proof::Proven& proven, bool (*matches)(ByteView)) {
    std::size_t count = 0;
    const auto visit = [&](ByteView, Bytes& value) -> Result<void> {
        count += matches(value) ? 1U : 0U;
        return {};
    };
    TRY(proof::for_each_value(proven, visit).transform_error(failure_of));
    return count;
}

bool is_proven_ciphertext(ByteView value) {
    return crypto::encryption_key_of(value).has_value();
}

struct VerifiedFile {
    proof::Proven proven;
    std::vector<proof::ProvenJournal> journals = {};
    // A verifier does not need the keyring. Without it, plain text describes each ciphertext, and the other formats
    // show its bytes.
    bool is_decrypted = false;
    std::size_t unreadable = 0;  // The number of values that are still encrypted, or placeholders.
    Bytes signed_txn{};          // The encoding of a transaction before its values were decrypted.
};

Answer<void> decrypt_verified(const Globals& globals, VerifiedFile& verified) {
    const bool decrypts = verified.is_decrypted = !globals.keyring.empty() && !globals.raw_values;
    if (decrypts) {
        const auto* proven = std::get_if<proof::ProvenOperation>(&verified.proven.what);
        if (proven != nullptr && std::holds_alternative<kvstore::Txn>(proven->operation)) {
            verified.signed_txn = kvstore::encode_operation(proven->operation);
        }
        TRY(decrypt_proven(globals, verified.proven));
    }
    const auto is_unreadable = decrypts ? crypto::is_undecryptable_placeholder : is_proven_ciphertext;
    verified.unreadable = TRY(count_proven_values(verified.proven, is_unreadable));
    if (verified.journals.empty()) {
        return {};
    }
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    for (proof::ProvenJournal& journal : verified.journals) {
        for (proof::JournalChange& change : journal.changes) {
            if (decrypts && !decrypt_change(globals, keyring, change)) {
                change.value = bytes_of(crypto::undecryptable_placeholder);
            }
            verified.unreadable += change.value && is_unreadable(*change.value) ? 1U : 0U;
        }
    }
    return {};
}

Answer<VerifiedFile> verify_file(const Globals& globals, const proof::ProofVerifier& verifier,
                                 const ProofExpectations& expected, const std::string& file) {
    const auto proof = proof::read_proof_file(file);
    if (!proof) {
        Failure failure = input_failure_of(proof.error());
        failure.exit = proof.error().code == Errc::corrupted ? Exit::integrity : Exit::usage;
        return std::unexpected(std::move(failure));
    }
    const auto unproven = [&](const Error& error) {
        const bool is_foreign = proof->cluster_id != verifier.membership().context.cluster_id;
        return Failure{
            Exit::integrity, "unproven",
            fmt::format("{} is not a valid proof{}: {}", file, is_foreign ? " for this cluster" : "", error.message)};
    };
    proof::Proven proven = TRY(verifier.check(*proof).transform_error(unproven));
    VerifiedFile verified{std::move(proven)};
    if (const auto* record = std::get_if<proof::ProvenRecord>(&verified.proven.what)) {
        verified.journals = TRY(proof::journals_in(*record).transform_error(unproven));
    }
    if (const Result<void> met = check_expectations(expected, verified.proven, verified.journals); !met) {
        return refuse(Exit::negative, "unexpected_proof",
                      fmt::format("{} is valid, but {}", file, met.error().message));
    }
    TRY(decrypt_verified(globals, verified));
    return verified;
}

// Fails, after printing, if a value cannot be decrypted.
Answer<void> print_verified(const Globals& globals, const VerifyOptions& options, const config::Cluster& cluster,
                            const std::string& file, const VerifiedFile& verified) {
    const proof::Proven& proven = verified.proven;
    const auto* operation = std::get_if<proof::ProvenOperation>(&proven.what);
    const auto* record = std::get_if<proof::ProvenRecord>(&proven.what);
    const std::string organization =
        operation != nullptr ? organization_of_client(cluster, proven.epoch, operation->client) : "";
    const RestoreNote restore(cluster, record);
    if (globals.format == OutputFormat::json) {
        Json document{{"proven", true}, {"kind", operation != nullptr ? "operation" : "state"}};
        document.update(operation != nullptr ? document_of_operation(cluster, *operation, organization)
                                             : document_of_record(*record, restore));
        document["cluster_id"] = cluster.cluster_id.hex();
        document["restore"] = restore.json();
        document["replicas"] = json_of(proven.signers);
        document["epoch"] = proven.epoch.value;
        if (!verified.signed_txn.empty()) {
            document["operation"] = to_hex(verified.signed_txn);
        }
        if (!verified.is_decrypted && verified.unreadable != 0) {
            document["encrypted"] = true;
        }
        if (options.files.size() > 1) {
            document["file"] = file;
        }
        print_open_object(document);
        if (record != nullptr) {
            print_json_lists(*record, verified.journals, restore);
        }
        print("}\n");
    } else {
        const ProvenText shown{.restore = restore,
                               .form = options.form,
                               .describes_ciphertext = !verified.is_decrypted && !globals.raw_values,
                               .is_decrypted = verified.is_decrypted};
        print(fmt::format("proven: {}\n", listed_value(view_of(file), TextForm::plain)));
        if (const std::string text = restore.text(); !text.empty()) {
            print(fmt::format("  restore    {}{}\n", text,
                              operation != nullptr ? "; the operation is newer than the restore" : ""));
        }
        print(operation != nullptr ? text_of_operation(cluster, *operation, organization, shown)
                                   : text_of_record(*record, verified.journals, shown));
        print(fmt::format("  signed by  replica {} of {}{} ({})\n  cluster    {}\n", text_of_signers(proven.signers),
                          proven.replicas,
                          proven.epoch.value == 0 ? "" : fmt::format(" in epoch {}", proven.epoch.value),
                          pluralize(proven.signers.size(), "signature"), cluster.cluster_id.hex()));
    }
    if (verified.is_decrypted && verified.unreadable != 0) {
        // Any writer can put an undecryptable value into a journal, so the error must not suggest a forged journal.
        return refuse(verified.journals.empty() ? Exit::integrity : Exit::negative, "cannot_decrypt",
                      fmt::format("the proof is valid, but {} of its values cannot be decrypted; use their keyring, or "
                                  "read the stored bytes (--raw-values)",
                                  verified.unreadable));
    }
    return {};
}

Failure failure_of_copy(const Error& error) {
    return error.code == Errc::corrupted   ? Failure{Exit::integrity, "copy_altered", error.message}
           : error.code == Errc::not_found ? Failure{Exit::negative, "copy_incomplete", error.message}
                                           : failure_of(error);
}

Answer<Exit> verify_copy(const Globals& globals, const VerifyOptions& options, const ProofExpectations& expected,
                         const config::Cluster& cluster) {
    if (options.files.size() != 1) {
        return refuse_input("--journal takes exactly one proof, that of the copy's last entry");
    }
    const VerifiedFile verified =
        TRY(verify_file(globals, proof::ProofVerifier(cluster), expected, options.files.front()));
    if (verified.journals.size() != 1 || verified.journals.front().key) {
        return refuse_input(
            "the proof does not hold the entries of one journal; save one with `loyal journal --proof`");
    }
    const proof::ProvenJournal& journal = verified.journals.front();
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    TRY(options.copy == "-" ? check_standard_input() : Answer<void>());
    const proof::CheckedCopy copy =
        TRY(proof::check_journal_copy(*options.copy, journal, options.from, keyring).transform_error(failure_of_copy));
    const auto& record = std::get<proof::ProvenRecord>(verified.proven.what);
    const Bytes& prefix = journal.changes.back().entry.prefix;
    const RestoreNote restore(cluster, &record);
    if (globals.format == OutputFormat::json) {
        print_json({{"proven", true},
                    {"kind", "journal_copy"},
                    {"prefix", json_of(prefix)},
                    {"first", copy.first},
                    {"last", copy.last},
                    {"to_end", journal.to_end},
                    {"values_checked", copy.values},
                    {"values_undecrypted", copy.undecrypted},
                    {"values_erased", copy.erased},
                    {"values_omitted", copy.omitted},
                    {"timestamp", json_of(record.facts.hlc)},
                    {"cluster_id", cluster.cluster_id.hex()},
                    {"restore", restore.json()}});
        return Exit::done;
    }
    print(fmt::format(
        "proven: entries {} to {} of the journal of {}\n  values     {} checked{}, {} erased, {} not in the copy\n"
        "  time       {} ({})\n{}  cluster    {}\n",
        copy.first, copy.last, shown_key(text_of(prefix)), copy.values,
        copy.undecrypted == 0 ? "" : fmt::format(" ({} of them not decrypted)", copy.undecrypted), copy.erased,
        copy.omitted, rfc3339(record.facts.hlc.wall_ms()),
        journal.to_end ? "the journal had no later entry" : "the journal may have had later entries",
        restore.text().empty() ? "" : "  restore    " + restore.text() + "\n", cluster.cluster_id.hex()));
    return Exit::done;
}

Answer<ProofExpectations> expectations_of(const Globals& globals, const VerifyOptions& options) {
    // A script may pass its client key to every command, but anything else is meant as the key in the proof.
    if (std::error_code ignored; !globals.key.empty() && !globals.key.starts_with("pkcs11:") &&
                                 !std::filesystem::is_regular_file(globals.key, ignored)) {
        return refuse_input("--key selects a client's key file; use --expect-key to demand a key of the proof");
    }
    ProofExpectations expected;
    if (!options.expect_key.empty()) {
        expected.key = TRY(key_argument(options.expect_key, options.form));
    }
    if (!options.expect_prefix.empty()) {
        expected.prefix = TRY(key_argument(options.expect_prefix, options.form));
    }
    if (!options.max_age.empty()) {
        constexpr std::uint64_t century_ms = std::uint64_t{36'500} * 86'400'000;
        const auto ms = parse_duration_ms(options.max_age, century_ms);
        if (!ms) {
            return refuse_input("--max-age: " + ms.error().message);
        }
        expected.max_age_ms = *ms;
    }
    return expected;
}

Answer<Exit> verify(const Globals& globals, const VerifyOptions& options) {
    const ProofExpectations expected = TRY(expectations_of(globals, options));
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    if (options.copy) {
        return verify_copy(globals, options, expected, cluster);
    }
    const proof::ProofVerifier verifier(cluster);
    const bool is_json = globals.format == OutputFormat::json;
    Exit worst = Exit::done;
    for (const std::string& file : options.files) {
        const Answer<VerifiedFile> verified = verify_file(globals, verifier, expected, file);
        const Answer<void> printed =
            verified ? print_verified(globals, options, cluster, file, *verified) : std::unexpected(verified.error());
        if (printed) {
            continue;
        }
        const Failure& failure = printed.error();
        if (options.files.size() == 1) {
            return std::unexpected(failure);
        }
        worst = std::max(worst, failure.exit);
        if (is_json && !verified) {
            print_json({{"file", file},
                        {"proven", false},
                        {"exit", static_cast<int>(failure.exit)},
                        {"message", failure.message}});
        } else {
            TRY(finish_output());
            print_error(describe(failure, is_json));
        }
    }
    return worst;
}

}  // namespace

void add_verify_command(CLI::App& app, CommandContext& context) {
    auto options = std::make_shared<VerifyOptions>();
    CLI::App* command = add_command(
        app, "verify",
        "Verify a receipt or state proof offline\n"
        "It needs only the cluster file",
        "loyal put greeting hello --proof greeting.proof\n  loyal verify greeting.proof --cluster cluster.toml\n"
        "  loyal verify permit.proof --expect-key permit/17 --max-age 5m\n"
        "  loyal verify june.proof --journal payments.jsonl\n\n"
        "Exit codes: 0 if the proof is valid, 6 if it is invalid, 1 if it is for other keys or too old, 2 if the file "
        "is not a readable proof file. With --journal: 6 if a line was altered, 1 if the copy is incomplete.");
    add_path_option(command, "file", options->files,
                    "Proof files written by --proof or --proof-state; the highest exit code counts")
        ->required();
    auto* copy = add_path_option(command, "--journal", options->copy,
                                 "Check the lines of `loyal journal --verifiable` in this file, or - for standard "
                                 "input, against the proof of the last one")
                     ->type_name("FILE")
                     ->check(standard_stream());
    command->add_option("--from", options->from, "Accept a copy that begins with this entry (default: 1)")
        ->type_name("NUMBER")
        ->needs(copy);
    command
        ->add_option("--expect-key", options->expect_key,
                     "Fail unless the proof shows this key's value, absence or history, or a successful write of it")
        ->type_name("KEY")
        ->excludes(copy);
    command
        ->add_option("--expect-prefix", options->expect_prefix,
                     "Fail unless the proof covers all keys with this prefix")
        ->type_name("PREFIX")
        ->excludes(copy);
    command
        ->add_option("--max-age", options->max_age,
                     "Fail if the proof is older than this, such as 30s, 5m or 7d, by this machine's clock")
        ->type_name("DURATION");
    add_text_form(command, options->form);
    when_chosen(command, context, [&context, options] { return verify(context.globals, *options); });
}

}  // namespace loyal::cli
