#include "kvstore/state/proposal_index.h"

#include <algorithm>

#include "kvstore/operation/system_keys.h"
#include "kvstore/state/state_writer.h"
#include "kvstore/state/tree_records.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {
namespace {

// The bytes of a proposal's key other than its rule's prefix.
constexpr std::size_t change_key_overhead = changes_prefix.size() + 1 + ProposalSummary::id_digits;

// A longer key is represented by its start and its hash, which bounds the memory of an entry.
Bytes indexed_name(ByteView key) {
    if (key.size() <= ProposalQuery::prefix_bytes_max) {
        return {key.begin(), key.end()};
    }
    crypto::CanonicalWriter out;
    return out.raw(key.first(ProposalQuery::prefix_bytes_max)).digest(crypto::digest_of("proposed-key", key)).take();
}

Result<std::map<Bytes, Revision>> load_revisions(StoredRecords& stored, Upkeep kind) {
    std::map<Bytes, Revision> revisions;
    TRY(read_upkeep_records(stored, kind, [&](ByteView name, crypto::CanonicalReader& in) {
        revisions[Bytes(name.begin(), name.end())] = Revision(in.number<std::uint64_t>());
    }));
    return revisions;
}

void store_revision(StateWriter& writer, Upkeep kind, const Bytes& name, std::map<Bytes, Revision>& revisions) {
    const Revision revision = revisions[name] = writer.operation_revision();
    writer.put(StateTable::lease_items, upkeep_key(kind, name),
               crypto::CanonicalWriter().number(revision.value).take());
}

void erase_revision(StateWriter& writer, Upkeep kind, const Bytes& name, std::map<Bytes, Revision>& revisions) {
    if (revisions.erase(name) > 0) {
        writer.erase(StateTable::lease_items, upkeep_key(kind, name));
    }
}

bool is_stored_after(const std::map<Bytes, Revision>& revisions, const Bytes& name, Revision created) {
    const auto found = revisions.find(name);
    return found != revisions.end() && found->second > created;
}

bool ends_proposals(const StateWriter& writer) {
    return writer.feature_version() >= consensus::feature_version_final_proposals;
}

}  // namespace

Result<ProposalIndex> ProposalIndex::load(StoredRecords& stored) {
    ProposalIndex index;
    auto* tree = dynamic_cast<TreeRecords*>(&stored);
    if (tree == nullptr) {
        return index;
    }
    for (const auto cursor = TRY(stored.scan_keys(view_of(changes_prefix), false)); is_change_key(cursor->key());) {
        const KeyEntry entry = TRY(decode_key_entry(cursor->content()));
        const ByteView encoded = TRY(tree->encoded_version(entry.version.id));
        const Version version = TRY(decode_version(encoded));
        // The value of an approval is not a proposal.
        if (const Result<Proposal> proposal = decode_proposal(version.now.value);
            proposal && proposal->key_change() != nullptr && seal_in(version.author).has(seal_system)) {
            index.add(cursor->key(), *proposal->key_change(), version.now.lease, version.now.id.revision);
        }
        TRY(cursor->advance());
    }
    index.key_writes_ = TRY(load_revisions(stored, Upkeep::proposed_key_write));
    index.rule_changes_ = TRY(load_revisions(stored, Upkeep::rule_change));
    return index;
}

// ---- Changes

void ProposalIndex::add(ByteView key, const KeyChange& change, LeaseId lease, Revision created) {
    const Position position(indexed_name(change.key), created);
    entries_[position] = {string_of(key.last(std::min(key.size(), ProposalSummary::id_digits))),
                          key.size() - change_key_overhead,
                          change.value ? static_cast<std::uint32_t>(change.value->size()) : 0};
    by_lease_[lease] = position;
}

void ProposalIndex::remove(StateWriter& writer, ByteView key, LeaseId lease) {
    const auto found = by_lease_.find(lease);
    // The lease's other keys are approvals, whose keys are longer.
    if (found == by_lease_.end() || key.size() != entries_.at(found->second).rule_prefix_bytes + change_key_overhead) {
        return;
    }
    entries_.erase(found->second);
    if (const Bytes& name = found->second.first; ends_proposals(writer) && !has_proposals(name)) {
        erase_revision(writer, Upkeep::proposed_key_write, name, key_writes_);
    }
    by_lease_.erase(found);
}

void ProposalIndex::note_write(StateWriter& writer, ByteView key) {
    if (const Bytes name = indexed_name(key); ends_proposals(writer) && has_proposals(name)) {
        store_revision(writer, Upkeep::proposed_key_write, name, key_writes_);
    }
}

// Clients can write a key directly only while its rule is removed, so the rule's return also covers those writes.
void ProposalIndex::note_rules(StateWriter& writer, const RuleBook& before, const RuleBook& after) {
    const auto each_change = [&](const RuleBook& book, const RuleBook& other, const auto& record) {
        for (const PrefixRule& rule : book.rules) {
            if (rule.has(seal_approved) && !std::ranges::contains(other.rules, rule)) {
                record(writer, Upkeep::rule_change, rule.prefix, rule_changes_);
            }
        }
    };
    if (ends_proposals(writer)) {
        each_change(before, after, erase_revision);
        each_change(after, before, store_revision);
    }
}

void ProposalIndex::note_new_approvers(StateWriter& writer) {
    if (writer.has_seals() && writer.feature_version() >= consensus::feature_version_dead_proposals) {
        store_revision(writer, Upkeep::rule_change, Bytes(), rule_changes_);
    }
}

// ---- Lookups

bool ProposalIndex::have_approvers_changed_since(Revision created) const {
    return is_stored_after(rule_changes_, Bytes(), created);
}

bool ProposalIndex::has_proposals(const Bytes& name) const {
    const auto first = entries_.lower_bound({name, Revision()});
    return first != entries_.end() && first->first.first == name;
}

ProposalEnd ProposalIndex::end_of(const Position& position, const Entry& entry) const {
    const auto& [name, created] = position;
    return is_stored_after(key_writes_, name, created) ? ProposalEnd::key_written
           : is_stored_after(rule_changes_, bytes_of(text_of(name).substr(0, entry.rule_prefix_bytes)), created)
               ? ProposalEnd::rule_changed
               : ProposalEnd::none;
}

ProposalEnd ProposalIndex::end_of(LeaseId lease) const {
    const auto found = by_lease_.find(lease);
    return found != by_lease_.end() ? end_of(found->second, entries_.at(found->second)) : ProposalEnd::none;
}

ProposalReport ProposalIndex::list(const ProposalQuery& query, WorkMeter& meter) const {
    if (!text_of(query.key).starts_with(text_of(query.rule_prefix))) {
        return {};
    }
    Bytes name = indexed_name(query.key);
    name.resize(query.is_prefix ? std::min(name.size(), ProposalQuery::prefix_bytes_max) : name.size());
    const auto has_key = [&](const Bytes& key) {
        return query.is_prefix ? text_of(key).starts_with(text_of(name)) : key == name;
    };
    std::vector<const decltype(entries_)::value_type*> found;
    std::size_t visited = 0;
    for (auto each = entries_.lower_bound({name, Revision()}); each != entries_.end() && has_key(each->first.first);
         ++each, ++visited) {
        const auto& [position, entry] = *each;
        if (position.second > query.after && entry.rule_prefix_bytes == query.rule_prefix.size() &&
            query.value_bytes.value_or(entry.value_bytes) == entry.value_bytes) {
            found.push_back(&*each);
        }
    }
    const std::size_t count =
        std::min<std::size_t>(found.size(), query.limit != 0 ? query.limit : limits::range_items_max);
    const auto page_end = found.begin() + static_cast<std::ptrdiff_t>(count);
    std::ranges::partial_sort(found, page_end, {}, [](const auto* each) { return each->first.second.value; });
    meter.add(price::seek + visited / price::entries_per_unit + count);
    ProposalReport report{{}, count < found.size()};
    for (auto each = found.begin(); each != page_end; ++each) {
        const auto& [position, entry] = **each;
        report.proposals.push_back({entry.id, position.second, entry.value_bytes, end_of(position, entry)});
    }
    return report;
}

}  // namespace loyal::kvstore
