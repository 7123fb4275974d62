#include "kvstore/state/storage_ledger.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "crypto/canonical.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/state_writer.h"
#include "kvstore/tables/leases.h"

namespace loyal::kvstore {
namespace {

// A charge for history lasts at most one period longer than the retention.
constexpr std::uint64_t periods_per_retention = 16;
// A compaction frees only whole periods, so a period also ends when it holds this fraction of the quota.
constexpr std::uint64_t periods_per_quota = 16;
// The last periods are reserved for those that end by time. Otherwise an organization that deletes far more than its
// quota would use up all periods, and the last one would be extended.
constexpr std::size_t periods_max = 64, periods_reserved = periods_per_retention + 2;
// Guests have fewer periods, so that the ledger fits one record even if every organization is a guest of every other.
constexpr std::size_t guest_periods_max = 32;
constexpr std::size_t retention_gaps_max = 16;
constexpr std::uint64_t default_guest_limits_per_quota = 4;
constexpr std::uint64_t counted_bytes_per_block = std::uint64_t{16} << 20U;

Bytes read_sized(crypto::CanonicalReader& in, std::size_t bytes_max) {
    const ByteView bytes = in.sized(bytes_max);
    return {bytes.begin(), bytes.end()};
}

std::size_t read_list_size(crypto::CanonicalReader& in, std::size_t most) {
    const std::size_t size = in.number<std::uint8_t>();
    if (size > most) {
        in.reject();
    }
    return in.ok() ? size : 0;
}

// A delete always succeeds, so a guest pays for the tombstone of a key when it writes the key.
std::uint64_t guest_charge(StateTable table, ByteView key, std::uint64_t bytes) {
    return bytes + (table == StateTable::keys ? charged_bytes(key, 0) : 0);
}

}  // namespace

Growth Growth::of_key(ByteView key, std::size_t value_bytes) {
    const std::uint64_t bytes = charged_bytes(key, value_bytes);
    return {key, bytes, guest_charge(StateTable::keys, key, bytes)};
}

std::string guest_name(const std::string& organization) {
    return organization.empty() ? std::string(guest_without_organization) : organization;
}

Bytes guest_mark_key(StateTable table, ByteView key) {
    return lease_item_key(reserved_lease_id, table == StateTable::keys ? LeaseItem::key : LeaseItem::lock, key);
}

Result<std::string> read_guest_mark(StateView& view, StateTable table, ByteView key) {
    const auto mark = TRY(view.find(StateTable::lease_items, guest_mark_key(table, key)));
    return string_of(mark.value_or(ByteView()));
}

// ---- Usage

std::uint64_t StorageLedger::Account::data_bytes() const {
    std::uint64_t bytes = proposed_bytes;
    for (const Prefix& each : prefixes) {
        bytes += each.bytes + (each.uncounted ? each.uncounted->written_bytes : 0);
    }
    return bytes;
}

std::uint64_t StorageLedger::Account::history_bytes() const {
    std::uint64_t bytes = 0;
    for (const Period& each : history) {
        bytes += each.bytes;
    }
    return bytes;
}

bool StorageLedger::Account::is_counting() const {
    return std::ranges::any_of(prefixes, [](const Prefix& each) { return each.uncounted.has_value(); });
}

// The writers of uncounted records are not known yet, so those bytes count toward every guest.
std::uint64_t StorageLedger::Account::used_by(const std::string& guest) const {
    std::uint64_t bytes = 0;
    for (const Prefix& each : prefixes) {
        const auto held = each.guest_bytes.find(guest);
        bytes += held != each.guest_bytes.end() ? held->second : 0;
        bytes += each.uncounted ? each.uncounted->written_bytes : 0;
    }
    if (const auto found = guests.find(guest); found != guests.end()) {
        for (const Period& each : found->second.history) {
            bytes += each.bytes;
        }
    }
    return bytes;
}

// Those guests must leave as much of the quota free as they use, so the owner keeps half of what it does not use
// itself.
std::uint64_t StorageLedger::Account::headroom() const {
    std::uint64_t taken = data_bytes() + history_bytes();
    for (const auto& [name, guest] : guests) {
        taken += guest.limit_bytes ? 0 : used_by(name);
    }
    return (quota_bytes - std::min(quota_bytes, taken)) / 2;
}

GuestUsage StorageLedger::Account::usage_of(const std::string& guest, std::uint64_t headroom) const {
    const std::uint64_t used = used_by(guest);
    if (const auto found = guests.find(guest); found != guests.end() && found->second.limit_bytes) {
        return {organization, guest, used, *found->second.limit_bytes, false};
    }
    return {organization, guest, used, std::min(quota_bytes / default_guest_limits_per_quota, used + headroom), true};
}

// A guest mark can name an organization that has left, or that owns the prefix by now.
bool StorageLedger::is_guest(const Account& account, const std::string& name) const {
    const auto has_name = [&](const Account& each) { return each.organization == name; };
    return account.has_admin && !name.empty() && name != account.organization &&
           (name == guest_without_organization || std::ranges::any_of(accounts_, has_name));
}

std::string StorageLedger::guest_for(ByteView key, const std::string& writer) const {
    const auto at = limits_guests_ ? locate(key) : std::nullopt;
    return at && is_guest(accounts_[at->first], writer) ? writer : std::string();
}

bool StorageLedger::may_have_mark(ByteView key) const {
    const auto at = limits_guests_ ? locate(key) : std::nullopt;
    const Prefix* prefix = at ? &accounts_[at->first].prefixes[at->second] : nullptr;
    return prefix != nullptr ? prefix->has_marks || prefix->uncounted : limits_guests_;  // Its owner may have left.
}

bool StorageLedger::is_counting() const {
    return std::ranges::any_of(accounts_, [](const Account& each) { return each.is_counting(); });
}

std::optional<std::pair<std::size_t, std::size_t>> StorageLedger::locate(ByteView key) const {
    for (std::size_t account = 0; account < accounts_.size(); ++account) {
        const std::vector<Prefix>& prefixes = accounts_[account].prefixes;
        for (std::size_t i = 0; i < prefixes.size(); ++i) {
            if (text_of(key).starts_with(text_of(prefixes[i].prefix))) {
                return std::pair(account, i);
            }
        }
    }
    return std::nullopt;
}

std::optional<ExceededQuota> StorageLedger::exceeded_quota(std::span<const Growth> writes,
                                                           const std::string& writer) const {
    if (!is_active()) {
        return std::nullopt;
    }
    std::map<std::size_t, Growth> added;
    for (const Growth& write : writes) {
        const auto at = locate(write.key);
        if (!at) {
            return ExceededQuota();
        }
        Growth& sum = added[at->first];
        sum.bytes += write.bytes;
        sum.guest_bytes += write.guest_bytes;
    }
    for (const auto& [index, sum] : added) {
        const Account& account = accounts_[index];
        if (account.data_bytes() + account.history_bytes() + sum.bytes > account.quota_bytes) {
            return ExceededQuota{account.quota_bytes};
        }
        if (limits_guests_ && is_guest(account, writer)) {
            const GuestUsage usage = account.usage_of(writer, account.headroom());
            if (usage.used_bytes + sum.guest_bytes > usage.limit_bytes) {
                return ExceededQuota{usage.limit_bytes, true};
            }
        }
    }
    return std::nullopt;
}

std::optional<ExceededQuota> StorageLedger::exceeded_by_proposal(const std::string& organization,
                                                                 std::uint64_t bytes) const {
    if (!is_active()) {
        return std::nullopt;
    }
    const auto account = std::ranges::find(accounts_, organization, &Account::organization);
    if (account == accounts_.end()) {
        return ExceededQuota();
    }
    const bool fits = account->data_bytes() + account->history_bytes() + bytes <= account->quota_bytes;
    return fits ? std::nullopt : std::optional(ExceededQuota{account->quota_bytes});
}

UsageReport StorageLedger::report(const ClientRecord* reader, bool with_guests) const {
    const auto is_accessible = [reader](const Prefix& owned) {
        return reader == nullptr || std::ranges::any_of(reader->grants, [&](const Grant& grant) {
                   return overlap(grant.prefix, owned.prefix);
               });
    };
    const bool sees_all = reader == nullptr || may_anything(*reader, right_auditor);
    const std::string own = !sees_all && reader->affiliation ? guest_name(reader->affiliation->organization) : "";
    UsageReport report;
    for (const Account& each : accounts_) {
        if (std::ranges::none_of(each.prefixes, is_accessible)) {
            continue;
        }
        report.organizations.push_back(
            {each.organization, each.quota_bytes, each.data_bytes(), each.history_bytes(), each.is_counting()});
        const std::uint64_t headroom = with_guests ? each.headroom() : 0;
        for (const auto& [name, guest] : each.guests) {
            if (with_guests && (sees_all || own == each.organization || own == name)) {
                report.guests.push_back(each.usage_of(name, headroom));
            }
        }
    }
    return report;
}

std::vector<QuotaUse> StorageLedger::quota_use() const {
    std::vector<QuotaUse> uses;
    const auto add = [&](QuotaUse use, const std::vector<Period>& history) {
        for (const Period& each : history) {
            use.history.push_back({retained_until_ms(each.end_ms), each.bytes});
        }
        use.history_lifetime_ms = retention_ms_ + retention_ms_ / periods_per_retention;
        uses.push_back(std::move(use));
    };
    for (const Account& each : accounts_) {
        if (each.prefixes.empty()) {
            continue;
        }
        add({each.organization, "", each.data_bytes() + each.history_bytes(), each.quota_bytes}, each.history);
        const std::uint64_t headroom = each.headroom();
        for (const auto& [name, guest] : each.guests) {  // In a QuotaUse, the limit 0 would mean no limit.
            const GuestUsage usage = each.usage_of(name, headroom);
            add({each.organization, name, usage.used_bytes, std::max<std::uint64_t>(usage.limit_bytes, 1)},
                guest.history);
        }
    }
    return uses;
}

// ---- Changes

void StorageLedger::follow(const consensus::Policy& policy, consensus::Hlc now) {
    std::vector<Account> accounts;
    for (const consensus::Organization& organization : policy.organizations) {
        Account account{organization.name, organization.quota_bytes};
        for (const std::string& text : organization.prefixes) {
            const Bytes prefix = bytes_of(text);
            const auto at = locate(prefix);
            const Prefix* known = at ? &accounts_[at->first].prefixes[at->second] : nullptr;
            account.prefixes.push_back(known != nullptr && known->prefix == prefix
                                           ? *known
                                           : Prefix{prefix, 0, Cursor{StateTable::keys, prefix}});
        }
        for (const Account& before : accounts_) {
            if (before.organization == organization.name) {
                account.history = before.history;
                account.guests = before.guests;
                account.proposed_bytes = before.proposed_bytes;
            }
        }
        account.has_admin = !organization.admin.empty();
        accounts.push_back(std::move(account));
    }
    accounts_ = std::move(accounts);
    retention_ms_ = policy.retention_ms;
    is_changed_ = true;

    const auto shorten = [&](std::vector<Period>& history) {  // The new retention may have shorter periods.
        for (Period& period : history) {
            period.end_ms = std::min(period.end_ms, now.wall_ms() + retention_ms_ / periods_per_retention);
        }
    };
    for (Account& account : accounts_) {
        const auto has_left = [&](const auto& each) { return !is_guest(account, each.first); };
        std::erase_if(account.guests, has_left);
        for (Prefix& prefix : account.prefixes) {  // A prefix brings its guests to a new owner.
            std::erase_if(prefix.guest_bytes, [&](const auto& each) { return each.second == 0 || has_left(each); });
            for (const auto& [name, bytes] : prefix.guest_bytes) {
                account.guests.try_emplace(name);
            }
        }
        shorten(account.history);
        for (auto& [name, guest] : account.guests) {
            shorten(guest.history);
        }
    }
}

void StorageLedger::enable_guest_limits(const consensus::Policy& policy) {
    limits_guests_ = true;
    for (Account& account : accounts_) {
        const consensus::Organization* organization = policy.named(account.organization);
        account.has_admin = organization != nullptr && !organization->admin.empty();
    }
}

bool StorageLedger::set_guest_limit(const std::string& owner, const std::string& guest,
                                    std::optional<std::uint64_t> bytes) {
    const auto account = std::ranges::find(accounts_, owner, &Account::organization);
    if (account == accounts_.end() || !is_guest(*account, guest)) {
        return false;
    }
    account->guests[guest].limit_bytes = bytes;
    is_changed_ = true;
    return true;
}

void StorageLedger::add_to_guest(Account& account, Prefix& prefix, StateTable table, ByteView key,
                                 const Charge& charge) {
    prefix.has_marks = prefix.has_marks || !charge.guest.empty();
    if (is_guest(account, charge.guest)) {
        account.guests.try_emplace(charge.guest);
        prefix.guest_bytes[charge.guest] += guest_charge(table, key, charge.bytes);
    }
}

void StorageLedger::resize(StateTable table, ByteView key, const Charge& before, const Charge& after) {
    const auto at = locate(key);
    if (!at) {
        return;
    }
    Prefix& prefix = accounts_[at->first].prefixes[at->second];
    std::optional<Cursor>& cursor = prefix.uncounted;
    if (!cursor || cursor->has_passed(table, key)) {
        prefix.bytes = prefix.bytes + after.bytes - before.bytes;
        if (const auto held = prefix.guest_bytes.find(before.guest); held != prefix.guest_bytes.end()) {
            // A guest that left and joined again is no longer charged for its earlier records.
            held->second -= std::min(held->second, guest_charge(table, key, before.bytes));
        }
        add_to_guest(accounts_[at->first], prefix, table, key, after);
    } else {
        cursor->written_bytes += after.bytes - std::min(after.bytes, before.bytes);
    }
    is_changed_ = true;
}

void StorageLedger::add_to_history(std::vector<Period>& history, const Period& added, std::uint64_t limit_bytes,
                                   std::size_t count_max) const {
    if (history.empty() || (history.back().end_ms < added.end_ms && history.size() < count_max) ||
        (history.back().bytes >= limit_bytes / periods_per_quota && history.size() < count_max - periods_reserved)) {
        history.push_back({added.end_ms + retention_ms_ / periods_per_retention, added.last, 0});
    }
    Period& last = history.back();
    last = {std::max(last.end_ms, added.end_ms), added.last, last.bytes + added.bytes};
}

void StorageLedger::retain(ByteView key, const Charge& charge, Revision revision, consensus::Hlc now) {
    const auto at = locate(key);
    if (!at || charge.bytes == 0) {
        return;
    }
    Account& account = accounts_[at->first];
    const Period added{now.wall_ms(), revision, charge.bytes};
    add_to_history(account.history, added, account.quota_bytes, periods_max);
    if (is_guest(account, charge.guest)) {
        Guest& guest = account.guests[charge.guest];
        const std::uint64_t limit = guest.limit_bytes.value_or(account.quota_bytes / default_guest_limits_per_quota);
        add_to_history(guest.history, added, limit, guest_periods_max);
    }
    is_changed_ = true;
}

void StorageLedger::add_proposed(const std::string& organization, std::uint64_t bytes) {
    if (const auto account = std::ranges::find(accounts_, organization, &Account::organization);
        account != accounts_.end()) {
        account->proposed_bytes += bytes;
        is_changed_ = true;
    }
}

// A restored cluster does not count the proposals in its backup, so there may be less to subtract.
void StorageLedger::retain_proposed(const std::string& organization, std::uint64_t bytes, Revision revision,
                                    consensus::Hlc now) {
    if (const auto account = std::ranges::find(accounts_, organization, &Account::organization);
        account != accounts_.end()) {
        account->proposed_bytes -= std::min(account->proposed_bytes, bytes);
        add_to_history(account->history, {now.wall_ms(), revision, bytes}, account->quota_bytes, periods_max);
        is_changed_ = true;
    }
}

// A copy needs no guest mark, because its entry names the organization.
void StorageLedger::count_copy(Account& account, Prefix& prefix, const JournalEntry& put, std::size_t value_bytes) {
    const std::uint64_t bytes = journal_charge(put.key, value_bytes, put.version == 1);
    prefix.bytes += bytes;
    if (const std::string guest = guest_name(put.organization); limits_guests_ && is_guest(account, guest)) {
        account.guests.try_emplace(guest);
        prefix.guest_bytes[guest] += bytes;
    }
}

void StorageLedger::add_copy(const JournalEntry& put, std::size_t value_bytes) {
    const auto at = locate(put.key);
    if (!at) {
        return;
    }
    Prefix& prefix = accounts_[at->first].prefixes[at->second];
    if (!prefix.uncounted || prefix.uncounted->has_passed(StateTable::keys, journal_copy_key(put.key, put.number))) {
        count_copy(accounts_[at->first], prefix, put, value_bytes);
    } else {
        prefix.uncounted->written_bytes += journal_charge(put.key, value_bytes, put.version == 1);
    }
    is_changed_ = true;
}

void StorageLedger::strip_copy(const JournalEntry& put, std::size_t value_bytes, Revision revision,
                               consensus::Hlc now) {
    const auto at = locate(put.key);
    if (!at) {
        return;
    }
    Prefix& prefix = accounts_[at->first].prefixes[at->second];
    const Charge freed{value_bytes, guest_for(put.key, guest_name(put.organization))};
    if (!prefix.uncounted || prefix.uncounted->has_passed(StateTable::keys, journal_copy_key(put.key, put.number))) {
        prefix.bytes -= std::min(prefix.bytes, freed.bytes);
        if (const auto held = prefix.guest_bytes.find(freed.guest); held != prefix.guest_bytes.end()) {
            held->second -= std::min(held->second, freed.bytes);
        }
    }
    retain(put.key, freed, revision, now);
}

// ---- The time that counts towards the retention (H7)

// A long retention tolerates longer gaps, so that an idle cluster needs fewer blocks.
std::uint64_t StorageLedger::longest_counted_gap_ms() const {
    return std::clamp(retention_ms_ / periods_per_retention, counted_gap_ms_max, 6 * counted_gap_ms_max);
}

std::optional<consensus::Hlc> StorageLedger::next_tick(consensus::Hlc now, bool may_defer) const {
    const auto is_charged = [](const Account& account) {
        return !account.history.empty() ||
               std::ranges::any_of(account.guests, [](const auto& each) { return !each.second.history.empty(); });
    };
    if (retention_ms_ <= counted_gap_ms_max || std::ranges::none_of(accounts_, is_charged)) {
        return std::nullopt;
    }
    const std::uint64_t deferred_ms = std::min(retention_ms_ / periods_per_retention, limits::deferred_tick_ms_max);
    if (may_defer && deferred_ms > longest_counted_gap_ms()) {
        return consensus::marked(now.wall_ms() + deferred_ms, consensus::GapMark::witnessed);
    }
    return consensus::Hlc(now.wall_ms() + longest_counted_gap_ms() / 2, 0);
}

bool StorageLedger::retains(std::uint64_t time_ms, consensus::Hlc now) const {
    return now.wall_ms() < retained_until_ms(time_ms);
}

std::uint64_t StorageLedger::retained_until_ms(std::uint64_t time_ms) const {
    std::uint64_t skipped_ms = 0;
    for (const Gap& gap : gaps_) {
        skipped_ms += gap.end_ms - std::clamp(time_ms, gap.begin_ms, gap.end_ms);
    }
    return time_ms + retention_ms_ + skipped_ms;
}

void StorageLedger::pass_gap(consensus::Hlc parent, consensus::Hlc now, consensus::GapMark mark) {
    const bool is_skipped = mark == consensus::GapMark::skipped && retention_ms_ > 0;
    const bool is_too_long = mark == consensus::GapMark::none && retention_ms_ > counted_gap_ms_max &&
                             now.wall_ms() > parent.wall_ms() + longest_counted_gap_ms();
    if (is_skipped && !gaps_.empty() && gaps_.back().end_ms == parent.wall_ms()) {
        gaps_.back().end_ms = now.wall_ms();  // After a step, a busy cluster skips thousands of gaps in a row.
        is_changed_ = true;
    } else if ((is_skipped || is_too_long) && parent != consensus::Hlc()) {
        gaps_.push_back({parent.wall_ms(), now.wall_ms()});
        is_changed_ = true;
    }
    drop_old_gaps(now);
}

// The retention is measured by timestamps, and skips what they gain on the lease clock through outages, steps and
// slewing. It ignores small differences, so that the ledger does not change with every block.
std::uint64_t StorageLedger::pass_time(consensus::Hlc now, std::uint64_t lease_clock_ms, std::uint64_t lead_ms) {
    constexpr auto ignored_ms = static_cast<std::int64_t>(limits::lease_margin_ms);
    const std::uint64_t now_ms = now.wall_ms();
    const auto gained_ms = static_cast<std::int64_t>(now_ms - lease_clock_ms - lead_ms);
    if (gained_ms > ignored_ms) {
        gaps_.push_back({now_ms - std::min(static_cast<std::uint64_t>(gained_ms), now_ms), now_ms});
        is_changed_ = true;
    }
    drop_old_gaps(now);
    return gained_ms > ignored_ms || gained_ms < -ignored_ms ? now_ms - lease_clock_ms : lead_ms;
}

void StorageLedger::drop_old_gaps(consensus::Hlc now) {
    while (!gaps_.empty() && !retains(gaps_.front().end_ms, now)) {
        gaps_.erase(gaps_.begin());
        is_changed_ = true;
    }
    if (gaps_.size() > retention_gaps_max) {  // Moving a gap to a later time can only keep history for longer.
        gaps_[1].begin_ms -= gaps_[0].end_ms - gaps_[0].begin_ms;
        gaps_.erase(gaps_.begin());
    }
}

void StorageLedger::release(consensus::Hlc now, Revision discarded) {
    const auto is_over = [&](const Period& each) { return !retains(each.end_ms, now) || each.last <= discarded; };
    for (Account& account : accounts_) {
        is_changed_ = std::erase_if(account.history, is_over) > 0 || is_changed_;
        for (auto& [name, guest] : account.guests) {
            is_changed_ = std::erase_if(guest.history, is_over) > 0 || is_changed_;
        }
    }
}

// ---- Counting the data that a prefix held before it got its owner

struct StorageLedger::CountBudget {
    std::uint64_t records = 0;
    std::uint64_t bytes = counted_bytes_per_block;
    [[nodiscard]] bool is_spent() const { return records == 0 || bytes == 0; }
};

bool StorageLedger::Cursor::has_passed(StateTable record_table, ByteView record_key) const {
    const auto position = [](StateTable in, ByteView at) {
        return std::tuple(in != StateTable::keys, is_journal_key(at), text_of(at));
    };
    return position(record_table, record_key) < position(table, key);
}

Result<std::uint64_t> StorageLedger::count_record(StateView& view, Account& account, Prefix& prefix, ByteView key,
                                                  ByteView content) {
    if (is_journal_key(key)) {
        const Version version = TRY(newest_version(view, content));
        const auto copy = TRY(journal_copy_in(version));
        if (copy && copy->entry.kind == JournalEntry::Kind::put) {
            count_copy(account, prefix, copy->entry, copy->kept ? copy->kept->value.size() : 0);
        }
        return charged_bytes(key, version.now.value.size());
    }
    const StateTable table = prefix.uncounted->table;
    std::uint64_t bytes = charged_bytes(key, content.size());
    if (table == StateTable::keys) {
        const KeyView version = TRY(view.layout().version_in(content));
        bytes = version.deleted() ? 0 : charged_bytes(key, version.value.size());
    }
    prefix.bytes += bytes;
    if (limits_guests_ && bytes != 0) {
        const std::string guest = TRY(read_guest_mark(view, table, key));
        add_to_guest(account, prefix, table, key, {bytes, guest});
    }
    return bytes;
}

Result<void> StorageLedger::count_table(StateView& view, Account& account, Prefix& prefix, bool has_copies,
                                        CountBudget& budget) {
    Cursor& cursor = *prefix.uncounted;
    std::optional<Bytes> resume;
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        if (budget.is_spent()) {
            resume.emplace(key.begin(), key.end());
            return false;
        }
        const std::uint64_t bytes = TRY(count_record(view, account, prefix, key, content));
        --budget.records;
        budget.bytes -= std::min(budget.bytes, bytes);
        return true;
    };
    const Bytes copies = bytes_of(std::string(kept_prefix).append(text_of(prefix.prefix)));
    const bool is_at_copies = is_journal_key(cursor.key);
    TRY(view.walk(cursor.table, cursor.key, end_of_prefix(is_at_copies ? copies : prefix.prefix), false, visit));
    if (resume) {
        cursor.key = std::move(*resume);
    } else if (cursor.table == StateTable::keys && has_copies && !is_at_copies) {
        cursor.key = copies;
    } else if (cursor.table == StateTable::keys) {
        cursor.table = StateTable::locks;
        cursor.key = prefix.prefix;
    } else {
        prefix.uncounted.reset();
    }
    return {};
}

Result<void> StorageLedger::count(StateView& view, const JournalList& journals, std::uint64_t records_max) {
    CountBudget budget{records_max};
    for (Account& account : accounts_) {
        for (Prefix& prefix : account.prefixes) {
            while (prefix.uncounted && !budget.is_spent()) {
                is_changed_ = true;
                const bool has_copies = journals.overlapping(prefix.prefix) != nullptr;
                TRY(count_table(view, account, prefix, has_copies, budget));
            }
        }
    }
    return {};
}

// ---- Encoding (docs/internals/protocol/governance.md)

std::optional<Bytes> StorageLedger::take_changed() {
    return std::exchange(is_changed_, false) ? std::optional(encode()) : std::nullopt;
}

std::optional<Bytes> StorageLedger::restored() const {
    StorageLedger ledger;
    for (const Account& account : accounts_) {
        Account kept{account.organization};
        for (const auto& [name, guest] : account.guests) {
            if (guest.limit_bytes) {
                kept.guests[name].limit_bytes = guest.limit_bytes;
            }
        }
        if (!kept.guests.empty()) {
            ledger.accounts_.push_back(std::move(kept));
        }
    }
    return ledger.accounts_.empty() ? std::nullopt : std::optional(ledger.encode());
}

void StorageLedger::write_history(crypto::CanonicalWriter& out, const std::vector<Period>& history) {
    out.number(static_cast<std::uint8_t>(history.size()));
    for (const Period& each : history) {
        out.numbers(each.end_ms, each.last.value, each.bytes);
    }
}

std::vector<StorageLedger::Period> StorageLedger::read_history(crypto::CanonicalReader& in, std::size_t count_max) {
    std::vector<Period> history(read_list_size(in, count_max));
    for (Period& each : history) {
        each = {in.number<std::uint64_t>(), Revision(in.number<std::uint64_t>()), in.number<std::uint64_t>()};
    }
    return history;
}

void StorageLedger::write_guests(crypto::CanonicalWriter& out, const Account& account) {
    for (const Prefix& each : account.prefixes) {
        out.number(static_cast<std::uint8_t>(each.has_marks));
    }
    out.number(static_cast<std::uint8_t>(account.guests.size()));
    for (const auto& [name, guest] : account.guests) {
        out.sized(view_of(name)).number(static_cast<std::uint8_t>(guest.limit_bytes.has_value()));
        if (guest.limit_bytes) {
            out.number(*guest.limit_bytes);
        }
        for (const Prefix& each : account.prefixes) {
            const auto held = each.guest_bytes.find(name);
            out.number(held != each.guest_bytes.end() ? held->second : std::uint64_t{0});
        }
        write_history(out, guest.history);
    }
}

void StorageLedger::read_guests(crypto::CanonicalReader& in, Account& account) {
    const auto read_is_set = [&in] { return read_list_size(in, 1) == 1; };
    for (Prefix& each : account.prefixes) {
        each.has_marks = read_is_set();
    }
    for (std::size_t left = read_list_size(in, consensus::organizations_max); left > 0; --left) {
        const std::string name = string_of(in.sized(limits::client_name_bytes_max));
        Guest& guest = account.guests[name];
        if (read_is_set()) {
            guest.limit_bytes = in.number<std::uint64_t>();
        }
        for (Prefix& each : account.prefixes) {
            each.guest_bytes[name] = in.number<std::uint64_t>();
        }
        guest.history = read_history(in, guest_periods_max);
    }
}

// A ledger without guests, gaps and proposed changes has the same encoding as in release 0.3.0.
Bytes StorageLedger::encode() const {
    bool has_guests = false;
    crypto::CanonicalWriter out;
    out.numbers(retention_ms_, static_cast<std::uint8_t>(accounts_.size()));
    for (const Account& account : accounts_) {
        out.sized(view_of(account.organization));
        out.numbers(account.quota_bytes, static_cast<std::uint8_t>(account.prefixes.size()));
        for (const Prefix& each : account.prefixes) {
            out.sized(each.prefix).number(each.bytes);
            out.number(each.uncounted ? std::to_underlying(each.uncounted->table) : std::uint8_t{0});
            if (each.uncounted) {
                out.sized(each.uncounted->key).number(each.uncounted->written_bytes);
            }
            has_guests = has_guests || each.has_marks;
        }
        write_history(out, account.history);
        has_guests = has_guests || !account.guests.empty();
    }
    const bool has_proposed =
        std::ranges::any_of(accounts_, [](const Account& each) { return each.proposed_bytes != 0; });
    const bool has_gap_list = has_proposed || !gaps_.empty();
    for (std::size_t i = 0; (has_guests || has_gap_list) && i < accounts_.size(); ++i) {
        write_guests(out, accounts_[i]);
    }
    if (has_gap_list) {
        out.number(static_cast<std::uint8_t>(gaps_.size()));
        for (const Gap& gap : gaps_) {
            out.numbers(gap.begin_ms, gap.end_ms);
        }
    }
    for (std::size_t i = 0; has_proposed && i < accounts_.size(); ++i) {
        out.number(accounts_[i].proposed_bytes);
    }
    return out.take();
}

Result<StorageLedger> StorageLedger::decode(ByteView content) {
    crypto::CanonicalReader in(content);
    StorageLedger ledger;
    ledger.retention_ms_ = in.number<std::uint64_t>();
    ledger.accounts_.resize(read_list_size(in, consensus::organizations_max));
    for (Account& account : ledger.accounts_) {
        account.organization = string_of(in.sized(limits::client_name_bytes_max));
        account.quota_bytes = in.number<std::uint64_t>();
        account.prefixes.resize(read_list_size(in, consensus::prefixes_per_organization_max));
        for (Prefix& each : account.prefixes) {
            each.prefix = read_sized(in, consensus::owned_prefix_bytes_max);
            each.bytes = in.number<std::uint64_t>();
            const auto number = in.number<std::uint8_t>();
            const auto table = static_cast<StateTable>(number);
            if (table == StateTable::keys || table == StateTable::locks) {
                each.uncounted = Cursor{table, read_sized(in, limits::tree_key_bytes_max), in.number<std::uint64_t>()};
            } else if (number != 0) {
                in.reject();
            }
        }
        account.history = read_history(in, periods_max);
    }
    const bool has_guests = in.ok() && in.left() > 0;
    for (std::size_t i = 0; has_guests && i < ledger.accounts_.size(); ++i) {
        read_guests(in, ledger.accounts_[i]);
    }
    ledger.gaps_.resize(in.ok() && in.left() > 0 ? read_list_size(in, retention_gaps_max) : 0);
    for (Gap& gap : ledger.gaps_) {
        gap = {in.number<std::uint64_t>(), in.number<std::uint64_t>()};
        if (gap.end_ms <= gap.begin_ms) {
            in.reject();
        }
    }
    const bool has_proposed = in.ok() && in.left() > 0;
    for (std::size_t i = 0; has_proposed && i < ledger.accounts_.size(); ++i) {
        ledger.accounts_[i].proposed_bytes = in.number<std::uint64_t>();
    }
    if (!in.finish() || (!ledger.is_active() && !has_guests)) {
        return fail(Errc::corrupted, "the state's record of storage quotas is malformed");
    }
    return ledger;
}

}  // namespace loyal::kvstore
