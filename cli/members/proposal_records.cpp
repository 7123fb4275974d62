#include "cli/members/proposal_records.h"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "cli/members/approver_client.h"
#include "client/recipes/keys.h"
#include "client/recipes/range_pages.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::cli {
namespace {

using ProposalScope = ProposalAssembler::Scope;

constexpr std::size_t proposal_id_digits = 64;
constexpr std::uint64_t replay_progress_ms = 100;

bool has_tree_state(const client::Client& client) {
    return client.cluster().membership().state_formats().newest() == consensus::StateFormat::tree;
}

ProposalScope scope_under(const kvstore::PrefixRule* rule) {
    return {rule != nullptr ? kvstore::changes_prefix_of(rule->prefix) : bytes_of(kvstore::proposals_prefix)};
}

std::vector<ProposalScope> proposal_scopes(const kvstore::RuleBook& rules) {
    std::vector<ProposalScope> scopes{scope_under(nullptr)};
    for (const kvstore::PrefixRule& rule : rules.rules) {
        if (rule.has(kvstore::seal_approved)) {
            scopes.push_back(scope_under(&rule));
        }
    }
    return scopes;
}

// Until the first rule is set, a client with permission on all keys can store anything in that key.
kvstore::RuleBook rules_in(ByteView value) {
    return kvstore::decode_rule_book(value).value_or(kvstore::RuleBook());
}

// Reads the keys of `scope` that start with `prefix`.
Answer<void> assemble_proposals(client::Client& client, const ProposalScope& scope, const Bytes& prefix,
                                ProposalAssembler& assembler, std::optional<kvstore::Revision> at = {}) {
    kvstore::Range range = client::with_prefix(text_of(prefix));
    range.keys_only = !scope.has_values;
    range.revision = at;
    client::RangePages pages(client, range, 0, std::nullopt, {.raw_values = true});
    for (client::ReadResult page;;) {
        const bool has_page = TRY(pages.next(page).map_error(failure_of_read));
        if (!has_page) {
            return {};
        }
        for (kvstore::Item& item : page.range.items) {
            const kvstore::KeyVersion version{{item.revision}, item.created, item.version, item.timestamp, item.lease};
            assembler.take_version(scope, item.key, {version, std::move(item.value)});
        }
    }
}

// Returns the scope as the client may read it: with values, without them as an auditor, or not at all.
Answer<std::optional<ProposalScope>> readable_scope(client::Client& client, ProposalScope scope) {
    for (const bool has_values : {true, false}) {
        // The scope's prefix is not the key of a proposal, so this read tests only the permission.
        const Answer<void> read = judge(
            client.read_sync(kvstore::Range{.begin = scope.prefix, .keys_only = !has_values}, {.raw_values = true}));
        if (read) {
            scope.has_values = has_values;
            return std::optional(scope);
        }
        if (read.error().exit != Exit::not_allowed) {
            return tl::unexpected(read.error());
        }
    }
    return std::optional<ProposalScope>();
}

kvstore::Range last_author_of(const Bytes& key) {
    return {.begin = key, .limit = 1, .keys_only = true, .history = true, .authors = true};
}

// Drops the imitations, which lack the replicas' seal, and sets the proposers. Only a history read returns seals. A
// proposal whose history has been compacted cannot be checked, and is dropped too.
Answer<std::vector<ProposalRecord>> sealed_proposals(client::Client& client, std::vector<ProposalRecord> records) {
    std::vector<std::future<client::ReadResult>> reads;
    for (const ProposalRecord& record : records) {
        kvstore::Range versions = last_author_of(record.key);
        versions.seals = true;
        versions.limit = 2;  // The newest version may be the deletion.
        if (record.ended.value != 0) {
            versions.revision = record.ended;
        }
        reads.push_back(client.read(versions));
    }
    std::vector<ProposalRecord> sealed;
    for (std::size_t i = 0; i < records.size(); ++i) {
        const client::ReadResult read = reads[i].get();
        TRY(read.status == kvstore::Status::compacted ? Answer<void>() : judge(read));
        const auto made = std::ranges::find_if(read.range.items, [&](const kvstore::Item& item) {
            return item.lease == records[i].lease && item.seal.has(kvstore::seal_system);
        });
        if (made != read.range.items.end()) {
            records[i].proposer = made->author;
            records[i].organization = made->seal.organization;
            sealed.push_back(std::move(records[i]));
        }
    }
    return sealed;
}

kvstore::Revision revision_in(const client::ReadResult& read) {
    return read.range.items.empty() ? kvstore::Revision() : read.range.items.front().revision;
}

// An approval deletes the keys of the proposal that it executes. The expiry of their lease has no author.
ProposalState outcome_of_deletion(const std::string& author) {
    return author.empty() ? ProposalState::expired : ProposalState::done;
}

void settle_proposal(ProposalRecord& record, const consensus::Roster& roster, const kvstore::RuleBook& rules,
                     std::uint64_t now_ms) {
    const bool changes_key = kvstore::is_change_key(record.key);
    if (record.proposer.empty()) {
        record.proposer = record.party;
    }
    if (record.organization.empty() && roster.policy && !record.party.empty()) {
        const consensus::Organization* own =
            changes_key ? roster.policy->named(record.party) : roster.policy->managed_by(record.party);
        record.organization = own != nullptr ? own->name : "";
    }
    if (record.state == ProposalState::done) {
        return;
    }
    if (!record.approvals.empty() && record.parties().empty()) {
        record.state = ProposalState::withdrawn;
    } else if (record.ended.value != 0 || (record.content && record.content->expires_ms <= now_ms)) {
        record.state = ProposalState::expired;
    } else if (record.content) {
        const kvstore::KeyChange* change = record.content->key_change();
        const kvstore::PrefixRule* rule = change != nullptr ? rules.covering(change->key) : nullptr;
        const crypto::Digest approvers =
            rule != nullptr ? kvstore::approvers_digest(*rule) : kvstore::approvers_digest(roster);
        record.state = record.content->approvers == approvers ? ProposalState::proposed : ProposalState::stale;
    }
}

// Sets the states. For key changes, that takes further reads, which run in parallel.
std::vector<ProposalRecord> settled_proposals(client::Client& client, const kvstore::RuleBook& rules,
                                              std::vector<ProposalRecord> records,
                                              std::uint64_t now_ms = hlc_in(0).wall_ms()) {
    const config::Cluster cluster = client.cluster();
    const consensus::Roster roster = cluster.membership().roster();
    std::vector<std::future<client::ReadResult>> targets(records.size());
    for (std::size_t i = 0; i < records.size(); ++i) {
        ProposalRecord& record = records[i];
        settle_proposal(record, roster, rules, now_ms);
        if (record.state == ProposalState::proposed && record.content &&
            record.content->cluster != cluster.cluster_id) {
            record.state = ProposalState::stale;  // A restore keeps the proposals of the old cluster.
        }
        if (record.state == ProposalState::proposed && record.content && record.content->key_change() != nullptr) {
            targets[i] = client.read(kvstore::Range{.begin = record.content->key_change()->key, .keys_only = true});
        }
    }
    for (std::size_t i = 0; i < records.size(); ++i) {
        ProposalRecord& record = records[i];
        const client::ReadResult target = targets[i].valid() ? targets[i].get() : client::ReadResult();
        if (target.ok && revision_in(target) != record.content->key_change()->revision) {
            record.state = ProposalState::stale;
        }
    }
    return records;
}

Answer<ProposalRecord> read_proposal_at(client::Client& client, ProposalRecord record, std::uint64_t now_ms) {
    const ProposalScope scope{Bytes(record.key.begin(), record.key.end() - proposal_id_digits),
                              record.content.has_value()};
    const kvstore::RuleBook rules = TRY(read_prefix_rules(client));
    ProposalAssembler assembler;
    TRY(assemble_proposals(client, scope, record.key, assembler));
    const std::vector<ProposalRecord> listed = TRY(sealed_proposals(client, assembler.records()));
    if (!listed.empty()) {
        return settled_proposals(client, rules, listed, now_ms).front();
    }
    const client::ReadResult history = client.read_sync(last_author_of(record.key));
    TRY(judge(history));
    if (history.range.items.empty()) {
        return refuse(Exit::maybe_applied, "outcome_unknown",
                      fmt::format("change {} has ended, but its history is compacted; check whether it took effect "
                                  "before you propose it again",
                                  record.id()));
    }
    const kvstore::Item& last = history.range.items.front();
    if (last.version != 0) {
        return record;  // The proposal was made again between the two reads.
    }
    // The final approvals are only for display, so this read may fail.
    if (assemble_proposals(client, scope, record.key, assembler, last.revision.minus(1)) &&
        !assembler.records().empty()) {
        const std::string proposer = record.proposer;
        record = assembler.records().front();
        record.proposer = proposer;
    }
    record.ended = last.revision;
    record.state = outcome_of_deletion(last.author);
    return settled_proposals(client, rules, {record}, now_ms).front();
}

}  // namespace

// ---- Records

std::string ProposalRecord::full_id() const {
    return string_of(ByteView(key).last(proposal_id_digits));
}

Bytes ProposalRecord::rule_prefix() const {
    return kvstore::is_change_key(key)
               ? Bytes(key.begin() + kvstore::changes_prefix.size(), key.end() - proposal_id_digits - 1)
               : Bytes();
}

std::vector<std::string> ProposalRecord::parties(bool withdrawn) const {
    std::vector<std::string> names;
    for (const auto& [name, approval] : approvals) {
        if (approval.is_withdrawn == withdrawn) {
            names.push_back(name);
        }
    }
    return names;
}

bool ProposalList::has_retracted(const std::string& party, const std::string& organization, const Bytes& key) const {
    return std::ranges::any_of(records, [&](const ProposalRecord& each) {
        if (kvstore::is_change_key(each.key) && !kvstore::is_change_key(key)) {
            return false;
        }
        const auto own = each.approvals.find(each.party);
        return each.key != key && own != each.approvals.end() && own->second.is_withdrawn &&
               (each.party == party || (!organization.empty() && each.organization == organization));
    });
}

// ---- Reads

Answer<bool> has_feature_version_7(client::Client& client) {
    const client::WriteResult probe = client.write_sync(kvstore::UsageQuery{true});
    if (probe.malformed || probe.certainty == client::Certainty::done) {
        return !probe.malformed;
    }
    TRY(probe.denied ? judge(probe) : Answer<void>());
    return refuse(Exit::not_applied, "unavailable",
                  "the cluster is not responding, so nothing was changed; `loyal status` shows which replicas are "
                  "reachable");
}

Answer<void> require_shared_records(client::Client& client) {
    const bool is_upgraded = TRY(has_feature_version_7(client));
    if (is_upgraded && has_tree_state(client)) {
        return {};
    }
    return refuse(Exit::negative, "upgrade_needed",
                  is_upgraded ? "prefix rules and their proposals need state format 3; convert the cluster with `loyal "
                                "members set state_format=3`"
                              : "prefix rules and their proposals need feature version 7; upgrade all replicas to "
                                "release 0.4.0 or later");
}

Answer<kvstore::RuleBook> read_prefix_rules(client::Client& client) {
    const client::ReadResult read =
        client.read_sync(kvstore::Range{bytes_of(kvstore::rules_key)}, {.raw_values = true});
    const Answer<void> judged = judge(read);
    if (!judged && judged.error().exit != Exit::not_allowed) {  // Before feature version 7, the key needs a permission.
        return tl::unexpected(judged.error());
    }
    if (read.range.items.empty()) {
        return kvstore::RuleBook();
    }
    kvstore::Range newest = last_author_of(bytes_of(kvstore::rules_key));
    newest.keys_only = false;
    newest.seals = true;
    const client::ReadResult history = client.read_sync(newest, {.raw_values = true});
    TRY(judge(history));
    const std::vector<kvstore::Item>& versions = history.range.items;
    return !versions.empty() && versions.front().seal.has(kvstore::seal_system) ? rules_in(versions.front().value)
                                                                                : kvstore::RuleBook();
}

Answer<kvstore::Revision> read_revision_of(client::Client& client, const Bytes& key) {
    const client::ReadResult read = client.read_sync(kvstore::Range{.begin = key, .keys_only = true});
    TRY(judge(read));
    return revision_in(read);
}

Answer<ProposalList> list_proposals(client::Client& client) {
    ProposalList list;
    if (!has_tree_state(client)) {
        return list;
    }
    list.rules = TRY(read_prefix_rules(client));
    ProposalAssembler assembler;
    for (const ProposalScope& each : proposal_scopes(list.rules)) {
        const std::optional<ProposalScope> scope = TRY(readable_scope(client, each));
        if (scope) {
            TRY(assemble_proposals(client, *scope, scope->prefix, assembler));
            list.reads_changes = list.reads_changes || kvstore::is_change_key(scope->prefix);
        }
    }
    std::vector<ProposalRecord> records = TRY(sealed_proposals(client, assembler.records()));
    list.records = settled_proposals(client, list.rules, std::move(records));
    return list;
}

Answer<std::vector<ProposalRecord>> list_proposals_under(client::Client& client, const kvstore::RuleBook& rules,
                                                         const kvstore::PrefixRule* rule) {
    const ProposalScope scope = scope_under(rule);
    ProposalAssembler assembler;
    TRY(assemble_proposals(client, scope, scope.prefix, assembler));
    std::vector<ProposalRecord> records = TRY(sealed_proposals(client, assembler.records()));
    return settled_proposals(client, rules, std::move(records));
}

Answer<ProposalRecord> reread_proposal(client::Client& client, ProposalRecord record) {
    record = TRY(read_proposal_at(client, record, hlc_in(0).wall_ms()));
    if (record.ended.value != 0 || (record.state != ProposalState::stale && record.state != ProposalState::expired)) {
        return record;
    }
    // The proposal itself may have changed its key between two reads, and only the cluster's clock decides an expiry.
    const client::ReadResult now =
        client.read_in_order_sync(kvstore::Range{.begin = bytes_of(kvstore::rules_key), .keys_only = true});
    TRY(judge(now));
    return read_proposal_at(client, record, now.hlc.wall_ms());
}

// ---- ProposalAssembler

ProposalRecord* ProposalAssembler::take_version(const Scope& scope, const Bytes& key,
                                                const kvstore::KeyRecord& version) {
    const std::size_t size = scope.prefix.size() + proposal_id_digits;
    const std::string_view id = text_of(key).substr(scope.prefix.size(), proposal_id_digits);
    if (key.size() < size || version.lease.value == 0 ||
        id.find_first_not_of("0123456789abcdef") != std::string_view::npos) {
        return nullptr;
    }
    const std::pair name(Bytes(key.begin(), key.begin() + size), version.lease);
    if (key.size() == size) {
        auto content = kvstore::decode_proposal(version.value);
        if (scope.has_values && (!content || kvstore::proposal_id(version.value).hex() != id)) {
            return nullptr;
        }
        ProposalRecord& record = records_[name];
        record.key = key;
        record.created = version.id.revision;  // The proposal may have overwritten an imitation.
        record.lease = version.lease;
        record.content = content ? std::optional(std::move(*content)) : std::nullopt;
        return &record;
    }
    // No client can attach a key to a proposal's lease, so a key with another lease is not an approval.
    const auto found = records_.find(name);
    if (found == records_.end()) {
        return nullptr;
    }
    ProposalRecord& record = found->second;
    const std::string party = printable(ByteView(key).subspan(size + 1), TextForm::plain);
    if (version.created == record.created) {
        record.party = party;
    }
    // An auditor cannot read an approval, whose second version is normally its withdrawal.
    const bool is_withdrawn =
        scope.has_values ? text_of(version.value) != kvstore::approval_given : version.version > 1;
    if (ProposalRecord::Approval& approval = record.approvals[party]; approval.revision <= version.id.revision) {
        approval = {version.id.revision, is_withdrawn};
    }
    return &record;
}

ProposalRecord* ProposalAssembler::take_change(const Scope& scope, const kvstore::Change& change) {
    const bool is_deletion = change.now.version == 0;
    ProposalRecord* record = !is_deletion      ? take_version(scope, change.key, change.now)
                             : change.previous ? take_version(scope, change.key, *change.previous)
                                               : nullptr;
    if (record == nullptr || record->key != change.key) {
        return record;
    }
    if (is_deletion) {
        record->ended = change.now.id.revision;
        record->state = outcome_of_deletion(change.author);
    } else {
        record->proposer = change.author;
        record->organization = change.organization;
    }
    return record;
}

std::vector<ProposalRecord> ProposalAssembler::records() const {
    std::vector<ProposalRecord> all;
    for (const auto& entry : records_) {
        all.push_back(entry.second);
    }
    std::ranges::sort(all, {}, &ProposalRecord::created);
    return all;
}

void ProposalAssembler::drop_ended() {
    std::erase_if(records_, [](const auto& entry) { return entry.second.ended.value != 0; });
}

// ---- ProposalFeed

Answer<ProposalList> ProposalFeed::start(bool past, std::uint64_t stall_ms) {
    client::WatchOptions watched;
    watched.begin = bytes_of(kvstore::rules_key);
    rules_watcher_.emplace(TRY(client::Watcher::open(client_, watched).map_error(failure_of_read)));
    const kvstore::Revision now = rules_watcher_->revision();
    rules_ = TRY(read_prefix_rules(client_));
    TRY(open_streams(rules_, past ? kvstore::Revision(1) : now.next()));
    TRY(past ? open_past_streams() : Answer<void>());
    for (Stream& stream : streams_) {
        TRY(assemble_proposals(client_, stream.scope, stream.scope.prefix, assembler_));
        TRY(replay(stream, now, stall_ms));
    }
    if (streams_.empty()) {
        return refuse(Exit::not_allowed, "not_allowed",
                      "this client may not read any proposals; that needs an approver, an auditor, or the read "
                      "permission on the whole prefix of an `approved` rule. Select a client with --as or --key");
    }
    std::vector<ProposalRecord> records = TRY(sealed_proposals(client_, assembler_.records()));
    return ProposalList{rules_, settled_proposals(client_, rules_, std::move(records))};
}

Answer<ProposalList> ProposalFeed::poll() {
    assembler_.drop_ended();
    const std::vector<kvstore::Change> books = TRY(rules_watcher_->next({.timeout_ms = 1}).map_error(failure_of_read));
    for (const kvstore::Change& change : books) {
        rules_ = TRY(read_prefix_rules(client_));  // A watch does not show whether the change has a seal.
        TRY(open_streams(rules_in(change.now.value), change.now.id.revision));
    }
    std::vector<ProposalRecord> changed;
    for (Stream& stream : streams_) {
        auto changes = TRY(stream.watcher->next({.timeout_ms = 1}).map_error(failure_of_read));
        std::ranges::move(take(stream, std::move(changes)), std::back_inserter(changed));
    }
    changed = TRY(sealed_proposals(client_, std::move(changed)));
    return ProposalList{rules_, settled_proposals(client_, rules_, std::move(changed))};
}

Answer<void> ProposalFeed::open_streams(const kvstore::RuleBook& rules, kvstore::Revision from) {
    for (const ProposalScope& each : proposal_scopes(rules)) {
        if (std::ranges::any_of(streams_, [&](const Stream& open) { return open.scope.prefix == each.prefix; })) {
            continue;
        }
        const std::optional<ProposalScope> scope = TRY(readable_scope(client_, each));
        if (scope) {
            TRY(watch(streams_.emplace_back(Stream{*scope}), from));
        }
    }
    return {};
}

// Adds the rules that have been removed.
Answer<void> ProposalFeed::open_past_streams() {
    kvstore::Range versions{.begin = bytes_of(kvstore::rules_key), .history = true};
    for (bool more = true; more;) {
        const client::ReadResult page = client_.read_sync(versions, {.raw_values = true});
        TRY(page.status == kvstore::Status::compacted ? Answer<void>() : judge(page));
        for (const kvstore::Item& item : page.range.items) {
            TRY(open_streams(rules_in(item.value), kvstore::Revision(1)));
            versions.revision = item.revision.minus(1);
        }
        more = page.range.more && !page.range.items.empty();
    }
    return {};
}

// A deletion's previous version describes a proposal that was made before the oldest retained revision.
Answer<void> ProposalFeed::watch(Stream& stream, kvstore::Revision from) {
    client::WatchOptions watched;
    watched.begin = stream.scope.prefix;
    watched.end = kvstore::end_of_prefix(stream.scope.prefix);
    watched.from = from;
    watched.want_previous = watched.want_authors = true;
    watched.progress_ms = replay_progress_ms;
    watched.keys_only = !stream.scope.has_values;
    stream.watcher.emplace(TRY(client::Watcher::open(client_, watched).map_error(failure_of_read)));
    return {};
}

Answer<void> ProposalFeed::replay(Stream& stream, kvstore::Revision until, std::uint64_t stall_ms) {
    auto advanced = std::chrono::steady_clock::now();
    while (stream.watcher->revision() < until) {
        const kvstore::Revision before = stream.watcher->revision();
        auto changes = stream.watcher->next({.timeout_ms = replay_progress_ms / 4});
        if (changes) {
            (void)take(stream, std::move(*changes));
        } else if (changes.error().status == kvstore::Status::compacted) {
            TRY(watch(stream, changes.error().revision));
        } else {
            return tl::unexpected(failure_of_read(changes.error()));
        }
        if (stream.watcher->revision() > before) {
            advanced = std::chrono::steady_clock::now();
        } else if (std::chrono::steady_clock::now() > advanced + std::chrono::milliseconds(stall_ms)) {
            return refuse(Exit::not_applied, "unavailable",
                          "the replicas did not send the history of the proposals in time; check `loyal status`, or "
                          "raise --timeout");
        }
    }
    return {};
}

// Returns the affected proposal after each revision.
std::vector<ProposalRecord> ProposalFeed::take(const Stream& stream, std::vector<kvstore::Change> changes) {
    // Within a revision, a proposal's own key must precede its approvals.
    std::ranges::sort(changes, [](const kvstore::Change& a, const kvstore::Change& b) {
        return std::tie(a.now.id.revision, a.key) < std::tie(b.now.id.revision, b.key);
    });
    std::vector<ProposalRecord> changed;
    kvstore::Revision last;
    for (const kvstore::Change& change : changes) {
        if (const ProposalRecord* record = assembler_.take_change(stream.scope, change)) {
            if (last == change.now.id.revision && changed.back().key == record->key) {
                changed.pop_back();
            }
            changed.push_back(*record);
            last = change.now.id.revision;
        }
    }
    return changed;
}

}  // namespace loyal::cli
