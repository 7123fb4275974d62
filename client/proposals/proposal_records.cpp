#include "client/proposals/proposal_records.h"

#include <algorithm>
#include <chrono>
#include <deque>

#include <fmt/format.h>

#include "base/safe_text.h"
#include "client/proposals/proposal_feed.h"
#include "client/recipes/keys.h"
#include "client/recipes/range_pages.h"
#include "consensus/membership.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::client {
namespace {

using ProposalScope = ProposalAssembler::Scope;

constexpr std::size_t approval_reads_max = 64, proposal_reads_max = 16;  // How many are in flight.
constexpr std::uint64_t replay_progress_ms = 100;

bool has_tree_state(const Client& client) {
    return client.cluster().membership().state_formats().newest() == consensus::StateFormat::tree;
}

ProposalScope scope_under(const kvstore::PrefixRule* rule) {
    return {rule != nullptr ? kvstore::changes_prefix_of(rule->prefix) : bytes_of(kvstore::proposals_prefix)};
}

Bytes key_in(const ProposalScope& scope, const std::string& id) {
    return bytes_of(string_of(scope.prefix) + id);
}

bool is_proposal_id(std::string_view id) {
    return id.size() == proposal_id_digits && id.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::vector<ProposalScope> proposal_scopes(const kvstore::RuleBook& rules, bool only_key_changes = false) {
    std::vector<ProposalScope> scopes(only_key_changes ? 0 : 1, scope_under(nullptr));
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

void assemble_page(const ProposalScope& scope, std::vector<kvstore::Item>& items, ProposalAssembler& assembler) {
    for (kvstore::Item& item : items) {
        const kvstore::KeyVersion version{{item.revision}, item.created, item.version, item.timestamp, item.lease};
        assembler.take_version(scope, item.key, {version, std::move(item.value)});
    }
}

// Reads the keys of `scope` that start with `prefix`.
Answer<void> assemble_proposals(Client& client, const ProposalScope& scope, const Bytes& prefix,
                                ProposalAssembler& assembler, std::optional<kvstore::Revision> at = {}) {
    kvstore::Range range = with_prefix(text_of(prefix));
    range.keys_only = !scope.has_values;
    range.revision = at;
    RangePages pages(client, range, 0, std::nullopt, {.raw_values = true});
    for (ReadResult page;;) {
        const bool has_page = TRY(pages.next(page));
        if (!has_page) {
            return {};
        }
        assemble_page(scope, page.range.items, assembler);
    }
}

// Returns the scope as the client may read it: with values, without them as an auditor, or not at all.
Answer<std::optional<ProposalScope>> readable_scope(Client& client, ProposalScope scope,
                                                    DeniedReads* denied = nullptr) {
    for (const bool has_values : {true, false}) {
        if (denied != nullptr && denied->contains({scope.prefix, has_values})) {
            continue;
        }
        // The scope's prefix is not the key of a proposal, so this read tests only the permission.
        const Answer<void> read = answer_to(
            client.read_sync(kvstore::Range{.begin = scope.prefix, .keys_only = !has_values}, {.raw_values = true}));
        if (read) {
            scope.has_values = has_values;
            return std::optional(scope);
        }
        if (read.error().status != kvstore::Status::denied) {
            return std::unexpected(read.error());
        }
        if (denied != nullptr) {
            denied->emplace(scope.prefix, has_values);
        }
    }
    return std::optional<ProposalScope>();
}

kvstore::Range seals_of(const Bytes& key) {
    return {.begin = key, .keys_only = true, .history = true, .authors = true, .seals = true};
}

bool is_sealed_proposal(const kvstore::Item& version) {
    return version.version != 0 && version.seal.has(kvstore::seal_system);
}

// Returns the oldest executed version in the history of a proposal's key, or history.end() if there is none. The
// history is newest first, so the item before that version is its deletion.
auto first_executed(const std::vector<kvstore::Item>& history) {
    auto found = history.end();
    for (auto each = history.begin(); each != history.end(); ++each) {
        if (each != history.begin() && is_sealed_proposal(*each) && !std::prev(each)->author.empty()) {
            found = each;
        }
    }
    return found;
}

// Drops the imitations (keys that a client wrote, which lack the replicas' seal), and sets the proposers. Only a
// history read returns seals. A proposal whose history has been compacted cannot be checked, and is dropped too.
Answer<std::vector<ProposalRecord>> sealed_proposals(Client& client, std::vector<ProposalRecord> records) {
    std::vector<std::future<ReadResult>> reads;
    for (const ProposalRecord& record : records) {
        kvstore::Range versions = seals_of(record.key);
        if (record.ended.value != 0) {
            versions.revision = record.ended;
        }
        reads.push_back(client.read(versions));
    }
    std::vector<ProposalRecord> sealed;
    for (std::size_t i = 0; i < records.size(); ++i) {
        const ReadResult read = reads[i].get();
        TRY(read.status == kvstore::Status::compacted ? Answer<void>() : answer_to(read));
        const auto made = std::ranges::find_if(read.range.items, [&](const kvstore::Item& item) {
            return item.lease == records[i].lease && item.seal.has(kvstore::seal_system);
        });
        if (made != read.range.items.end()) {
            records[i].proposer = made->author;
            records[i].organization = made->seal.organization;
            if (const auto first = first_executed(read.range.items); first > made && first != read.range.items.end()) {
                records[i].executed_before = std::prev(first)->revision;
            }
            sealed.push_back(std::move(records[i]));
        }
    }
    return sealed;
}

kvstore::Revision revision_in(const ReadResult& read) {
    return read.range.items.empty() ? kvstore::Revision() : read.range.items.front().revision;
}

// The approval that executes a proposal deletes its keys, so that deletion has an author. A deletion without an author
// is the expiry of the proposal's lease.
ProposalState outcome_of_deletion(const std::string& author) {
    return author.empty() ? ProposalState::expired : ProposalState::done;
}

// Returns `rejected` or `withdrawn` if the votes have ended the proposal. Both kinds of vote are final at every feature
// version, so the proposal cannot be executed even if the replicas still accept approvals for it.
std::optional<ProposalState> end_by_votes(const ProposalRecord& record, const consensus::Configuration& configuration,
                                          const kvstore::RuleBook& rules) {
    const bool changes_key = kvstore::is_change_key(record.key);
    const kvstore::PrefixRule* rule = changes_key ? rules.covering(record.rule_prefix()) : nullptr;
    const bool has_same_approvers =
        !record.content || record.content->approvers == (rule != nullptr ? kvstore::approvers_digest(*rule)
                                                                         : kvstore::approvers_digest(configuration));
    const bool knows_parties = has_same_approvers && changes_key == (rule != nullptr);
    const std::size_t rejections = record.parties(kvstore::ApprovalState::rejected).size(),
                      withdrawals = record.parties(kvstore::ApprovalState::withdrawn).size(),
                      parties = rule != nullptr ? rule->parties.size() : configuration.approvers.size(),
                      needed = approvals_needed(record, configuration, rules);
    if (knows_parties && kvstore::is_rejected(rejections, withdrawals, parties, needed)) {
        return ProposalState::rejected;
    }
    if ((!record.approvals.empty() && rejections + withdrawals == record.approvals.size()) ||
        (knows_parties && kvstore::is_ended_by_withdrawals(withdrawals, parties, needed))) {
        return ProposalState::withdrawn;
    }
    return std::nullopt;
}

// Returns true if the proposal needs the cluster's approvers, and any epoch that began after it had other ones.
bool has_outlived_approvers(const ProposalRecord& record, const consensus::Membership& membership) {
    return record.content->key_change() == nullptr && std::ranges::any_of(membership.handovers, [&](const auto& each) {
               return each->last.hlc > record.created_at &&
                      kvstore::approvers_digest(each->decision.roster) != record.content->approvers;
           });
}

void settle_proposal(ProposalRecord& record, const consensus::Configuration& configuration,
                     const kvstore::RuleBook& rules, std::uint64_t now_ms) {
    const bool changes_key = kvstore::is_change_key(record.key);
    if (record.proposer.empty()) {
        record.proposer = record.party;
    }
    if (record.organization.empty() && configuration.policy && !record.party.empty()) {
        const consensus::Organization* own =
            changes_key ? configuration.policy->named(record.party) : configuration.policy->managed_by(record.party);
        record.organization = own != nullptr ? own->name : "";
    }
    if (record.state == ProposalState::done) {
        return;
    }
    if (const std::optional<ProposalState> end = end_by_votes(record, configuration, rules)) {
        record.state = *end;
    } else if (record.ended.value != 0 || (record.content && record.content->expires_ms <= now_ms)) {
        record.state = ProposalState::expired;
    } else if (record.content) {
        const kvstore::KeyChange* change = record.content->key_change();
        const kvstore::PrefixRule* rule = change != nullptr ? rules.covering(change->key) : nullptr;
        const crypto::Digest approvers =
            rule != nullptr ? kvstore::approvers_digest(*rule) : kvstore::approvers_digest(configuration);
        record.state = record.content->approvers == approvers ? ProposalState::proposed : ProposalState::stale;
    }
}

// Asks the replicas which approvals of key changes count. A client cannot tell, because it may not list the clients of
// other organizations, and an auditor may not read the approvals either.
Answer<void> settle_approvals(Client& client, std::vector<ProposalRecord>& records, bool are_events) {
    std::vector<std::pair<ProposalRecord::Approval*, std::shared_future<ReadResult>>> reads;
    for (ProposalRecord& record : records) {
        if (!kvstore::is_change_key(record.key)) {
            continue;
        }
        for (auto& [party, approval] : record.approvals) {
            const kvstore::Revision at = are_events && record.ended.value == 0 ? approval.revision : record.ended;
            reads.emplace_back(&approval, client.read(kvstore::ApprovalQuery{
                                              bytes_of(string_of(record.key) + "/" + party), at, true}));
            if (reads.size() > approval_reads_max) {
                reads[reads.size() - approval_reads_max].second.wait();
            }
        }
    }
    for (const auto& [approval, pending] : reads) {
        const ReadResult& read = pending.get();
        if (const auto report = kvstore::decode_approval_report(read.result); read.ok && report) {
            approval->state = report->state;
            approval->is_own = report->is_own;
        }
        TRY(read.verdict() == Verdict::refused ? Answer<void>() : answer_to(read));  // The history may be compacted.
    }
    return {};
}

// Marks the pending key changes as stale if their keys were written or their rules changed. The history shows a key's
// deletion only until a compaction, so the replicas are asked too.
Answer<void> settle_key_changes(Client& client, std::vector<ProposalRecord>& records) {
    struct Reads {
        ProposalRecord& record;
        std::shared_future<ReadResult> key, summary = {};
    };
    std::vector<Reads> all;
    for (ProposalRecord& record : records) {
        const kvstore::KeyChange* change = record.content ? record.content->key_change() : nullptr;
        // A repeated request must not renew an overtaken approval, even if another party has withdrawn.
        const bool keeps_approvals =
            record.state == ProposalState::withdrawn && record.ended.value == 0 && !record.parties().empty();
        if ((record.state != ProposalState::proposed && record.state != ProposalState::stale && !keeps_approvals) ||
            change == nullptr) {
            continue;
        }
        all.push_back({record, client.read(kvstore::Range{
                                   .begin = change->key, .limit = 1, .keys_only = true, .history = true})});
        const kvstore::ProposalQuery query{record.rule_prefix(), change->key, false, record.created.minus(1), 1};
        all.back().summary = client.read(query).share();
    }
    for (const auto& [record, key, summary] : all) {
        TRY(summary.get().verdict() == Verdict::refused ? Answer<void>() : answer_to(summary.get()));
        const auto report = kvstore::decode_proposal_report(summary.get().result).value_or(kvstore::ProposalReport());
        const bool is_listed = !report.proposals.empty() && report.proposals.front().created == record.created;
        const kvstore::ProposalEnd end = is_listed ? report.proposals.front().end : kvstore::ProposalEnd::none;
        const std::vector<kvstore::Item>& newest = key.get().range.items;
        const bool exists = !newest.empty() && newest.front().version != 0;
        const bool has_its_revision = !key.get().ok || record.content->key_change()->revision ==
                                                           (exists ? newest.front().revision : kvstore::Revision());
        record.is_overtaken =
            has_its_revision && (end == kvstore::ProposalEnd::key_written || revision_in(key.get()) > record.created);
        if (record.state == ProposalState::proposed &&
            (!has_its_revision || record.is_overtaken || end != kvstore::ProposalEnd::none)) {
            record.state = ProposalState::stale;
        }
    }
    return {};
}

// Sets the states. For key changes, that takes further reads, which run in parallel. `are_events` is true for records
// that a watch has reported, whose approvals may have changed since.
Answer<std::vector<ProposalRecord>> settled_proposals(Client& client, const kvstore::RuleBook& rules,
                                                      std::vector<ProposalRecord> records, bool are_events = false,
                                                      std::uint64_t now_ms = local_time_ms()) {
    TRY(settle_approvals(client, records, are_events));
    const config::Cluster cluster = client.cluster();
    const consensus::Membership membership = cluster.membership();
    for (ProposalRecord& record : records) {
        settle_proposal(record, membership.configuration(), rules, now_ms);
        // A restore keeps the proposals of the old cluster.
        if (record.state == ProposalState::proposed && record.content &&
            (record.content->cluster != cluster.cluster_id || has_outlived_approvers(record, membership))) {
            record.state = ProposalState::stale;
        }
    }
    TRY(settle_key_changes(client, records));
    return records;
}

Answer<std::vector<ProposalRecord>> selected_proposals(Client& client, const kvstore::RuleBook& rules,
                                                       std::vector<ProposalRecord> records,
                                                       const ProposalFilter& filter) {
    std::erase_if(records, [&](const ProposalRecord& each) { return filter.selects && !filter.selects(each); });
    records = TRY(sealed_proposals(client, std::move(records)));
    return settled_proposals(client, rules, std::move(records));
}

// Collects the proposals that a filter selects. It asks the replicas' index for key changes, and then reads only those
// on the page. Otherwise it reads a whole scope.
class ProposalSearch {
 public:
    ProposalSearch(Client& client, const ProposalFilter& filter) : client_(client), filter_(filter) {}

    Answer<void> add(const ProposalScope& scope) {
        const bool is_narrow = !filter_.key.empty() || filter_.count_max != SIZE_MAX;
        if (is_narrow && filter_.id.empty() && scope.has_values && kvstore::is_change_key(scope.prefix)) {
            return add_summaries(scope);
        }
        ProposalAssembler assembler(filter_.is_prefix ? Bytes() : filter_.key);
        TRY(assemble_proposals(client_, scope, key_in(scope, filter_.id), assembler));
        add_records(std::move(assembler));
        return {};
    }

    // Sets the list's records and `next_after`.
    Answer<void> finish(ProposalList& list) {
        std::ranges::sort(found_, {}, [](const Found& each) { return each.record.created.value; });
        std::size_t count = 0;
        for (std::size_t bytes = 0; count < std::min(found_.size(), filter_.count_max) && bytes < filter_.bytes_max;) {
            bytes += found_[count++].value_bytes;
        }
        list.next_after = count > 0 && count < found_.size() ? found_[count - 1].record.created : kvstore::Revision();
        found_.resize(count);
        std::vector<ProposalRecord> records = TRY(read_page());
        list.records = TRY(selected_proposals(client_, list.rules, std::move(records), filter_));
        return {};
    }

 private:
    struct Found {
        ProposalRecord record;
        std::size_t value_bytes = 0;
        bool is_read = true;  // If false, the record has only its key and the revision that created it.
    };

    // An auditor sees only the prefix of a change's rule.
    [[nodiscard]] bool matches(const ProposalRecord& record) const {
        const kvstore::KeyChange* change = record.content ? record.content->key_change() : nullptr;
        return record.created > filter_.after &&
               (filter_.key.empty() || (change == nullptr   ? kvstore::is_change_key(record.key) &&
                                                                  kvstore::overlap(record.rule_prefix(), filter_.key)
                                        : filter_.is_prefix ? text_of(change->key).starts_with(text_of(filter_.key))
                                                            : change->key == filter_.key));
    }

    void add_records(ProposalAssembler assembler) {
        for (ProposalRecord& record : std::move(assembler).records()) {
            const kvstore::KeyChange* change = record.content ? record.content->key_change() : nullptr;
            const std::size_t value_bytes = change != nullptr && change->value ? change->value->size() : 0;
            if (matches(record)) {
                found_.push_back({std::move(record), value_bytes});
            }
        }
    }

    Answer<void> add_summaries(const ProposalScope& scope) {
        const Bytes prefix(scope.prefix.begin() + kvstore::changes_prefix.size(), scope.prefix.end() - 1);
        if (!kvstore::overlap(prefix, filter_.key) || filter_.key.size() > limits::tree_key_bytes_max) {
            return {};
        }
        kvstore::ProposalQuery query{prefix,
                                     filter_.key.size() > prefix.size() ? filter_.key : prefix,
                                     filter_.is_prefix || filter_.key.empty(),
                                     filter_.after,
                                     0,
                                     filter_.value_bytes};
        // One more than a page shows whether there is a next one.
        for (std::size_t count = 0; count <= filter_.count_max;) {
            query.limit =
                static_cast<std::uint32_t>(std::min(filter_.count_max - count, limits::range_items_max - 1) + 1);
            const ReadResult read = client_.read_sync(query);
            TRY(answer_to(read));
            const auto report = kvstore::decode_proposal_report(read.result).value_or(kvstore::ProposalReport());
            for (const kvstore::ProposalSummary& each : report.proposals) {
                found_.push_back({{.key = key_in(scope, each.id), .created = each.created}, each.value_bytes, false});
                query.after = each.created;
            }
            if (!report.more || report.proposals.empty()) {
                break;
            }
            count += report.proposals.size();
        }
        return {};
    }

    // Omits the proposals that have ended since the index listed them.
    Answer<std::vector<ProposalRecord>> read_page() {
        std::vector<ProposalRecord> records;
        std::deque<std::future<ReadResult>> reads;
        auto ahead = found_.begin();
        for (Found& each : found_) {
            for (; ahead != found_.end() && reads.size() < proposal_reads_max; ++ahead) {
                if (!ahead->is_read) {
                    reads.push_back(
                        client_.read(with_prefix(text_of(ahead->record.key)), CallOptions{.raw_values = true}));
                }
            }
            if (each.is_read) {
                records.push_back(std::move(each.record));
                continue;
            }
            ReadResult read = reads.front().get();
            reads.pop_front();
            TRY(answer_to(read));
            const Bytes& key = each.record.key;
            const ProposalScope scope{Bytes(key.begin(), key.end() - proposal_id_digits)};
            ProposalAssembler assembler;
            assemble_page(scope, read.range.items, assembler);
            TRY(read.range.more ? assemble_proposals(client_, scope, key, assembler) : Answer<void>());
            for (ProposalRecord& record : std::move(assembler).records()) {
                if (record.created == each.record.created && matches(record)) {
                    records.push_back(std::move(record));
                }
            }
        }
        return records;
    }

    Client& client_;
    const ProposalFilter& filter_;
    std::vector<Found> found_;
};

// Updates `record` from the history of its key. Returns nullopt if that has no proposal.
Answer<std::optional<ProposalRecord>> read_proposal_at(Client& client, const kvstore::RuleBook& rules,
                                                       const ProposalScope& scope, ProposalRecord record,
                                                       std::uint64_t now_ms) {
    // Read the current keys before the history. If the proposal has ended and this read misses it, the history then
    // shows how it ended.
    ProposalAssembler assembler;
    TRY(assemble_proposals(client, scope, record.key, assembler));
    const ReadResult read = client.read_sync(seals_of(record.key));
    TRY(answer_to(read));
    const std::vector<kvstore::Item>& history = read.range.items;
    auto made = first_executed(history);
    made = made != history.end() ? made : std::ranges::find_if(history, is_sealed_proposal);
    if (made == history.end()) {
        return std::optional<ProposalRecord>();
    }
    const kvstore::Item* deletion = made == history.begin() ? nullptr : &*std::prev(made);
    if (deletion != nullptr) {
        const Answer<void> last = assemble_proposals(client, scope, record.key, assembler, deletion->revision.minus(1));
        TRY(!last && last.error().status == kvstore::Status::compacted ? Answer<void>() : last);
    }
    for (ProposalRecord& each : std::move(assembler).records()) {
        if (each.lease == made->lease) {
            record = std::move(each);
        }
    }
    record.proposer = made->author;
    record.organization = made->seal.organization;
    if (deletion != nullptr) {
        record.ended = deletion->revision;
        record.state = outcome_of_deletion(deletion->author);
    }
    std::vector<ProposalRecord> settled = TRY(settled_proposals(client, rules, {record}, false, now_ms));
    return std::optional(std::move(settled.front()));
}

Answer<std::optional<ProposalRecord>> read_proposal(Client& client, const kvstore::RuleBook& rules,
                                                    const ProposalScope& scope, const ProposalRecord& known) {
    std::optional<ProposalRecord> record = TRY(read_proposal_at(client, rules, scope, known, local_time_ms()));
    if (!record || record->ended.value != 0 ||
        (record->state != ProposalState::stale && record->state != ProposalState::expired)) {
        return record;
    }
    // The proposal itself may have changed its key between two reads, and only the cluster's clock decides an expiry.
    const ReadResult now =
        client.read_in_order_sync(kvstore::Range{.begin = bytes_of(kvstore::rules_key), .keys_only = true});
    TRY(answer_to(now));
    return read_proposal_at(client, rules, scope, *record, now.hlc.wall_ms());
}

}  // namespace

// ---- Records

std::string_view state_name(ProposalState state) {
    switch (state) {
        case ProposalState::proposed: break;
        case ProposalState::stale: return "stale";
        case ProposalState::done: return "done";
        case ProposalState::withdrawn: return "withdrawn";
        case ProposalState::expired: return "expired";
        case ProposalState::rejected: return "rejected";
    }
    return "proposed";
}

const ProposalRecord::Approval* ProposalRecord::own_vote() const {
    const auto own = std::ranges::find_if(approvals, [](const auto& each) { return each.second.is_own; });
    return own != approvals.end() ? &own->second : nullptr;
}

std::string ProposalRecord::full_id() const {
    return string_of(ByteView(key).last(proposal_id_digits));
}

Bytes ProposalRecord::rule_prefix() const {
    return kvstore::is_change_key(key)
               ? Bytes(key.begin() + kvstore::changes_prefix.size(), key.end() - proposal_id_digits - 1)
               : Bytes();
}

std::vector<std::string> ProposalRecord::parties(kvstore::ApprovalState with) const {
    std::vector<std::string> names;
    for (const auto& [name, approval] : approvals) {
        if (approval.state == with) {
            names.push_back(name);
        }
    }
    return names;
}

std::size_t approvals_needed(const ProposalRecord& record, const consensus::Configuration& configuration,
                             const kvstore::RuleBook& rules) {
    if (const Bytes prefix = record.rule_prefix(); !prefix.empty()) {
        const kvstore::PrefixRule* rule = rules.covering(prefix);
        return rule != nullptr ? rule->approvals : 0;
    }
    const auto is_rule = [](const kvstore::Action& each) { return std::holds_alternative<kvstore::PrefixRule>(each); };
    const bool is_up_to_operator =
        !configuration.policy && record.content && std::ranges::all_of(record.content->actions, is_rule);
    return is_up_to_operator ? 1 : configuration.approvals_needed();
}

// ---- Reads

std::uint64_t local_time_ms() {
    return static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() /
                                      std::chrono::milliseconds(1));
}

Answer<kvstore::RuleBook> read_prefix_rules(Client& client) {
    const ReadResult read = client.read_sync(kvstore::Range{bytes_of(kvstore::rules_key)}, {.raw_values = true});
    TRY(answer_to(read));
    if (read.range.items.empty()) {
        return kvstore::RuleBook();
    }
    kvstore::Range newest = seals_of(bytes_of(kvstore::rules_key));
    newest.keys_only = false;
    newest.limit = 1;
    const ReadResult history = client.read_sync(newest, {.raw_values = true});
    TRY(answer_to(history));
    const std::vector<kvstore::Item>& versions = history.range.items;
    return !versions.empty() && versions.front().seal.has(kvstore::seal_system) ? rules_in(versions.front().value)
                                                                                : kvstore::RuleBook();
}

Answer<kvstore::Revision> read_revision_of(Client& client, const Bytes& key) {
    const ReadResult read = client.read_sync(kvstore::Range{.begin = key, .keys_only = true});
    TRY(answer_to(read));
    return revision_in(read);
}

Answer<ProposalList> list_proposals(Client& client, const ProposalFilter& filter) {
    DeniedReads denied;
    return list_proposals(client, filter, denied);
}

Answer<ProposalList> list_proposals(Client& client, const ProposalFilter& filter, DeniedReads& denied) {
    ProposalList list;
    if (!has_tree_state(client)) {
        return list;
    }
    list.rules = TRY(read_prefix_rules(client));
    ProposalSearch search(client, filter);
    for (const ProposalScope& each : proposal_scopes(list.rules, filter.only_key_changes)) {
        const std::optional<ProposalScope> scope = TRY(readable_scope(client, each, &denied));
        if (scope) {
            TRY(search.add(*scope));
            list.reads_changes = list.reads_changes || kvstore::is_change_key(scope->prefix);
        }
    }
    TRY(search.finish(list));
    return list;
}

Answer<std::vector<ProposalRecord>> list_proposals_under(Client& client, const kvstore::RuleBook& rules,
                                                         const kvstore::PrefixRule* rule,
                                                         const ProposalFilter& filter) {
    ProposalList list{rules, {}};
    ProposalSearch search(client, filter);
    TRY(search.add(scope_under(rule)));
    TRY(search.finish(list));
    return std::move(list.records);
}

Answer<std::optional<ProposalRecord>> find_proposal(Client& client, const kvstore::RuleBook& rules,
                                                    const std::string& full_id, bool only_key_changes) {
    std::optional<ProposalRecord> found;
    for (const ProposalScope& each : proposal_scopes(rules, only_key_changes)) {
        if (found || !is_proposal_id(full_id)) {
            break;
        }
        const std::optional<ProposalScope> scope = TRY(readable_scope(client, each));
        if (scope) {
            found = TRY(read_proposal(client, rules, *scope, {key_in(*scope, full_id)}));
        }
    }
    return found;
}

Answer<ProposalRecord> reread_proposal(Client& client, ProposalRecord record) {
    const ProposalScope scope{Bytes(record.key.begin(), record.key.end() - proposal_id_digits),
                              record.content.has_value()};
    const kvstore::RuleBook rules = TRY(read_prefix_rules(client));
    std::optional<ProposalRecord> latest = TRY(read_proposal(client, rules, scope, record));
    if (!latest) {
        return std::unexpected(
            Failure{Verdict::maybe_applied, kvstore::Status::compacted,
                    fmt::format("change {} has ended, but its history is compacted; check whether it "
                                "took effect before you propose it again",
                                record.id())});
    }
    return std::move(*latest);
}

// ---- ProposalAssembler

ProposalRecord* ProposalAssembler::take_version(const Scope& scope, const Bytes& key,
                                                const kvstore::KeyRecord& version) {
    const std::size_t size = scope.prefix.size() + proposal_id_digits;
    const std::string_view id = text_of(key).substr(scope.prefix.size(), proposal_id_digits);
    if (!is_proposal_id(id) || version.lease.value == 0) {
        return nullptr;
    }
    const std::pair name(bytes_of(text_of(key).substr(0, size)), version.lease);
    if (key.size() == size) {
        auto content = kvstore::decode_proposal(version.value);
        const kvstore::KeyChange* change = content ? content->key_change() : nullptr;
        if (!only_key_.empty() && (change == nullptr || change->key != only_key_)) {
            return nullptr;
        }
        if (scope.has_values && (!content || kvstore::proposal_id(version.value).hex() != id)) {
            return nullptr;
        }
        ProposalRecord& record = records_[name];
        record.key = key;
        record.created = version.id.revision;  // The proposal may have overwritten an imitation.
        record.created_at = version.timestamp;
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
    const std::string party = terminal_safe(text_of(key).substr(size + 1), Lines::escaped);
    if (version.created == record.created) {
        record.party = party;
    }
    // An auditor cannot read an approval, whose second version is normally its withdrawal. See settle_approvals().
    const bool is_given = scope.has_values ? text_of(version.value) == kvstore::approval_given : version.version == 1;
    const kvstore::ApprovalState state = is_given ? kvstore::ApprovalState::counted
                                         : text_of(version.value) == kvstore::approval_rejected
                                             ? kvstore::ApprovalState::rejected
                                             : kvstore::ApprovalState::withdrawn;
    if (ProposalRecord::Approval& approval = record.approvals[party]; approval.revision <= version.id.revision) {
        approval = {version.id.revision, state};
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

std::vector<ProposalRecord> ProposalAssembler::records() && {
    std::vector<ProposalRecord> all;
    for (auto& entry : records_) {
        all.push_back(std::move(entry.second));
    }
    std::ranges::sort(all, {}, &ProposalRecord::created);
    return all;
}

void ProposalAssembler::drop_ended() {
    std::erase_if(records_, [](const auto& entry) { return entry.second.ended.value != 0; });
}

// ---- ProposalFeed

Answer<ProposalList> ProposalFeed::start(bool past, std::uint64_t stall_ms, const ProposalFilter& filter) {
    id_ = filter.id;
    WatchOptions watched;
    watched.begin = bytes_of(kvstore::rules_key);
    rules_watcher_.emplace(TRY(Watcher::open(client_, watched)));
    const kvstore::Revision now = rules_watcher_->revision();
    rules_ = TRY(read_prefix_rules(client_));
    TRY(open_streams(rules_, past ? kvstore::Revision(1) : now.next()));
    TRY(past ? open_past_streams() : Answer<void>());
    for (Stream& stream : streams_) {
        TRY(assemble_proposals(client_, stream.scope, key_in(stream.scope, id_), assembler_));
        TRY(replay(stream, now, stall_ms));
    }
    if (streams_.empty()) {
        return std::unexpected(Failure{Verdict::refused, kvstore::Status::denied,
                                       "this client may not read any proposals; that needs an approver, an auditor, or "
                                       "the read permission on the whole prefix of an `approved` rule"});
    }
    std::vector<ProposalRecord> records =
        TRY(selected_proposals(client_, rules_, ProposalAssembler(assembler_).records(), filter));
    return ProposalList{rules_, std::move(records)};
}

Answer<ProposalList> ProposalFeed::poll() {
    assembler_.drop_ended();
    const std::vector<kvstore::Change> books = TRY(rules_watcher_->next({.timeout_ms = 1}));
    for (const kvstore::Change& change : books) {
        rules_ = TRY(read_prefix_rules(client_));  // A watch does not show whether the change has a seal.
        TRY(open_streams(rules_in(change.now.value), change.now.id.revision));
    }
    std::vector<ProposalRecord> changed;
    for (Stream& stream : streams_) {
        auto changes = TRY(stream.watcher->next({.timeout_ms = 1}));
        std::ranges::move(take(stream, std::move(changes)), std::back_inserter(changed));
    }
    changed = TRY(sealed_proposals(client_, std::move(changed)));
    changed = TRY(settled_proposals(client_, rules_, std::move(changed), true));
    return ProposalList{rules_, std::move(changed)};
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
        const ReadResult page = client_.read_sync(versions, {.raw_values = true});
        TRY(page.status == kvstore::Status::compacted ? Answer<void>() : answer_to(page));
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
    WatchOptions watched;
    watched.begin = key_in(stream.scope, id_);
    watched.end = kvstore::end_of_prefix(watched.begin);
    watched.from = from;
    watched.want_previous = watched.want_authors = true;
    watched.progress_ms = replay_progress_ms;
    watched.keys_only = !stream.scope.has_values;
    stream.watcher.emplace(TRY(Watcher::open(client_, watched)));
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
            return std::unexpected(changes.error());
        }
        if (stream.watcher->revision() > before) {
            advanced = std::chrono::steady_clock::now();
        } else if (std::chrono::steady_clock::now() > advanced + std::chrono::milliseconds(stall_ms)) {
            return std::unexpected(Failure{
                Verdict::not_applied, {}, "the replicas did not send the history of the proposals within the timeout"});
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

}  // namespace loyal::client
