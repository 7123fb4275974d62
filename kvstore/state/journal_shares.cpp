#include "kvstore/state/journal_shares.h"

#include "kvstore/state/state_writer.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {

Result<JournalShares> JournalShares::load(StoredRecords& stored) {
    JournalShares loaded;
    TRY(read_upkeep_records(stored, Upkeep::journal_share, [&](ByteView prefix, crypto::CanonicalReader& in) {
        loaded.shares_[Bytes(prefix.begin(), prefix.end())] = {in.number<std::uint64_t>(), in.number<std::uint64_t>()};
    }));
    TRY(read_upkeep_records(stored, Upkeep::journal_use, [&](ByteView name, crypto::CanonicalReader& in) {
        loaded.uses_[Bytes(name.begin(), name.end())] = in.number<std::uint64_t>();
    }));
    return loaded;
}

std::uint64_t JournalShares::used(const Bytes& name) const {
    const auto found = uses_.find(name);
    return found != uses_.end() ? found->second : 0;
}

std::optional<RuleViolation> JournalShares::violation_by(std::span<const Growth> writes, const JournalList& journals,
                                                         const JournalParty& party) const {
    std::map<Bytes, std::uint64_t> added;
    for (const Growth& write : writes) {
        const Bytes* prefix = journals.covering(write.key);
        const auto share = prefix != nullptr ? shares_.find(*prefix) : shares_.end();
        if (share == shares_.end() || share->second.bytes == 0) {
            continue;
        }
        added[*prefix] += write.journal_bytes;
        if (used(party.use_of(*prefix)) + added[*prefix] > share->second.bytes) {
            return RuleViolation{journal_share_is_used, *prefix};
        }
    }
    return std::nullopt;
}

ShareReport JournalShares::report(const JournalParty& party) const {
    ShareReport report;
    for (const auto& [prefix, share] : shares_) {
        if (share.bytes != 0) {
            report.shares.push_back({prefix, share.bytes, used(party.use_of(prefix))});
        }
    }
    return report;
}

// A journal whose share is lifted keeps counting, because deleting its counts could take unbounded work.
void JournalShares::set(StateWriter& writer, const JournalEntry& rule, std::uint64_t bytes) {
    if (bytes == 0 && !shares_.contains(rule.prefix)) {
        return;
    }
    Share& share = shares_.try_emplace(rule.prefix, Share{0, rule.number}).first->second;
    share.bytes = bytes;
    writer.put(StateTable::lease_items, upkeep_key(Upkeep::journal_share, rule.prefix),
               crypto::CanonicalWriter().numbers(share.bytes, share.since).take());
}

void JournalShares::add_copy(StateWriter& writer, const JournalEntry& put, std::size_t value_bytes) {
    change_use(writer, put, journal_charge(put.key, value_bytes, put.version == 1), 0);
}

void JournalShares::strip_copy(StateWriter& writer, const JournalEntry& put, std::size_t value_bytes) {
    change_use(writer, put, 0, value_bytes);
}

// A restored cluster does not count its puts until it reaches feature version 9, so there may be less to refund.
void JournalShares::change_use(StateWriter& writer, const JournalEntry& put, std::uint64_t added, std::uint64_t freed) {
    const auto share = writer.limits_journals() ? shares_.find(put.prefix) : shares_.end();
    if (share == shares_.end() || put.number <= share->second.since) {
        return;
    }
    const Bytes name = JournalParty::of(put).use_of(put.prefix);
    std::uint64_t& use = uses_[name];
    use = use + added - std::min(use, freed);
    writer.put(StateTable::lease_items, upkeep_key(Upkeep::journal_use, name),
               crypto::CanonicalWriter().number(use).take());
}

}  // namespace loyal::kvstore
