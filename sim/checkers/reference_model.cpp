#include "sim/checkers/reference_model.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::sim {

using namespace kvstore;  // NOLINT(google-build-using-namespace): it says again what all of it means

namespace {

bool inside(const Bytes& key, const Bytes& begin, const std::optional<Bytes>& end) {
    return end ? key >= begin && (end->empty() || key < *end) : key == begin;
}

template <class T>
bool compares(Relation relation, const T& a, const T& b) {
    switch (relation) {
        case Relation::equal: return a == b;
        case Relation::not_equal: return !(a == b);
        case Relation::less: return a < b;
        case Relation::greater: return a > b;
    }
    return false;
}

bool is_true(const Compare& compare, const Item& item) {
    switch (compare.target) {
        case CompareTarget::value: return item.version != 0 && compares(compare.relation, item.value, compare.value);
        case CompareTarget::version: return compares(compare.relation, item.version, compare.number);
        case CompareTarget::created: return compares(compare.relation, item.created.value, compare.number);
        case CompareTarget::modified: return compares(compare.relation, item.revision.value, compare.number);
        case CompareTarget::lease: return compares(compare.relation, item.lease.value, compare.number);
    }
    return false;
}

bool is_before(SortBy order, const Item& a, const Item& b) {
    switch (order) {
        case SortBy::version: return a.version < b.version;
        case SortBy::created: return a.created < b.created;
        case SortBy::modified: return a.revision < b.revision;
        case SortBy::value: return a.value < b.value;
        case SortBy::key: break;
    }
    return a.key < b.key;
}

// Returns true if one of the two operations may put a key that the other may also modify.
bool collide(const TxnOperation& a, const TxnOperation& b) {
    if (const auto* txn = std::get_if<Txn>(&a)) {
        const auto with_b = [&](const TxnOperation& each) { return collide(each, b); };
        return std::ranges::any_of(txn->then, with_b) || std::ranges::any_of(txn->otherwise, with_b);
    }
    const auto* put = std::get_if<Put>(&a);
    const auto* other = std::get_if<Put>(&b);
    if (std::holds_alternative<Txn>(b) || (put == nullptr && other != nullptr)) {
        return collide(b, a);
    }
    const auto* erase = std::get_if<Delete>(&b);
    return put != nullptr &&
           (other != nullptr ? put->key == other->key : erase != nullptr && inside(put->key, erase->key, erase->end));
}

bool has_collision(const Txn& txn) {
    for (const auto* branch : {&txn.then, &txn.otherwise}) {
        for (auto one = branch->begin(); one != branch->end(); ++one) {
            if ((std::holds_alternative<Txn>(*one) && has_collision(std::get<Txn>(*one))) ||
                std::any_of(branch->begin(), one, [&](const TxnOperation& other) { return collide(*one, other); })) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

bool ReferenceModel::is_valid_result(const Operation& operation, const Answer& expected, const Bytes& result) {
    if (result == expected.result) {
        return true;
    }
    auto whole = decode_txn_result(expected.result);
    if (!std::holds_alternative<Txn>(operation) || expected.status != Status::ok || !whole || !whole->parts) {
        return false;
    }
    for (auto part = whole->parts->rbegin(); part != whole->parts->rend(); ++part) {
        if (std::holds_alternative<RangeResult>(*part)) {
            *part = RangeResult{{}, true};
            if (encode_txn_result(*whole) == result) {
                return true;
            }
        }
    }
    return false;
}

void ReferenceModel::begin_block(consensus::Hlc now, std::uint64_t lease_margin_ms, std::uint8_t feature_version) {
    lease_margin_ms_ = lease_margin_ms;
    expired_.clear();
    const std::uint64_t gap_ms = now.wall_ms() - now_.wall_ms();
    const int mark = feature_version == consensus::feature_version_lease_time ? now.counter() : 0;
    margin_cut_ = feature_version >= consensus::feature_version_elapsed_time ? 150 : 0;
    if (feature_version >= consensus::feature_version_elapsed_time) {
        const int code = gap_ms > 0 ? now.counter() : now.counter() - now_.counter() - 1;
        clock_ += code > 0 ? static_cast<std::uint64_t>(code - 1) * 10 : std::min(gap_ms, limits::lease_step_ms_max);
    } else if (mark == 0x4000) {
        clock_ += gap_ms;
    } else if (mark != 0x8000 && (feature_version < consensus::feature_version_clock_steps || gap_ms <= 10'000)) {
        clock_ += std::min(gap_ms, limits::lease_step_ms_max);
    }
    now_ = now;
}

std::vector<ReferenceModel::TimedLease> ReferenceModel::running() const {
    std::vector<TimedLease> leases;
    leases.reserve(leases_.size());
    for (const auto& [id, lease] : leases_) {
        leases.push_back({id, lease.ttl, lease.kept});
    }
    return leases;
}

void ReferenceModel::end_block() {
    for (;;) {
        const auto next = std::ranges::min_element(
            leases_, [](const auto& a, const auto& b) { return a.second.ends < b.second.ends; });
        if (next == leases_.end() || next->second.ends + lease_margin_ms_ > clock_) {
            break;
        }
        expired_.push_back({next->first, next->second.ttl, next->second.kept});
        stepped_ = false;
        (void)end(next->first, true);
    }
    delete_free_locks();
}

void ReferenceModel::set_lock_idle_time(std::uint64_t ms) {
    idle_time_since_ms_ = lock_idle_ms_ == 0 ? now_.wall_ms() : idle_time_since_ms_;
    lock_idle_ms_ = ms;
}

void ReferenceModel::delete_free_locks() {
    std::erase_if(locks_, [this](const auto& each) {
        const Freed freed = freed_.contains(each.first) ? freed_.at(each.first) : Freed{idle_time_since_ms_, true};
        const auto has_passed = [&](std::uint64_t ms) {
            return ms != 0 && now_.wall_ms() >= (freed.at_ms + 999) / 1'000 * 1'000 + ms;
        };
        const bool goes =
            each.second.queue.empty() &&
            (has_passed(lock_idle_ms_) || (!freed.by_expiry && (has_passed(60'000) || has_passed(retention_ms_))));
        token_floor_ = goes ? std::max(token_floor_, each.second.token) : token_floor_;
        return goes;
    });
}

// ---- Reads

const Item* ReferenceModel::at(const Bytes& key, Revision revision) const {
    const auto found = keys_.find(key);
    if (found == keys_.end()) {
        return nullptr;
    }
    const auto newer = std::ranges::upper_bound(found->second, revision, {}, &Item::revision);
    const bool live = newer != found->second.begin() && std::prev(newer)->version != 0;
    return live ? &*std::prev(newer) : nullptr;
}

std::vector<Item> ReferenceModel::live(const Bytes& begin, const std::optional<Bytes>& end, Revision revision) const {
    std::vector<Item> items;
    for (auto key = keys_.lower_bound(begin); key != keys_.end() && inside(key->first, begin, end); ++key) {
        if (const Item* item = at(key->first, revision); item != nullptr) {
            items.push_back(*item);
        }
    }
    return items;
}

// Returns the retained versions of `key`, newest first, back to the one visible at the oldest readable revision.
std::vector<Item> ReferenceModel::versions(const Bytes& key, Revision revision) const {
    std::vector<Item> items;
    const auto found = keys_.find(key);
    if (found == keys_.end()) {
        return items;
    }
    for (auto item = found->second.rbegin(); item != found->second.rend(); ++item) {
        const bool oldest = item->revision <= compacted_;
        if (oldest && item->version == 0) {
            break;
        }
        if (item->revision <= revision) {
            items.push_back(*item);
        }
        if (oldest) {
            break;
        }
    }
    return items;
}

std::span<const Item> ReferenceModel::changes_of(const Bytes& key) const {
    const auto found = keys_.find(key);
    return found == keys_.end() ? std::span<const Item>() : found->second;
}

std::vector<Bytes> ReferenceModel::keys_of(LeaseId id) const {
    std::vector<Bytes> keys;
    for (const auto& [key, items] : keys_) {
        const Item* item = at(key, revision());
        if (item != nullptr && item->lease == id) {
            keys.push_back(key);
        }
    }
    return keys;
}

Status ReferenceModel::refusal(const Range& range) const {
    if (range.at) {
        return *range.at < times_[compacted_.value] ? Status::compacted : Status::ok;
    }
    if (range.revision && *range.revision > revision()) {
        return Status::future_revision;
    }
    return range.revision && *range.revision < compacted_ ? Status::compacted : Status::ok;
}

RangeResult ReferenceModel::range(const Range& range) const {
    Revision revision = range.revision.value_or(this->revision());
    if (range.at) {
        const auto later = std::ranges::upper_bound(times_, *range.at);
        revision = std::max(compacted_, Revision(static_cast<std::uint64_t>(later - times_.begin())).minus(1));
    }
    std::vector<Item> items = range.history ? versions(range.begin, revision) : live(range.begin, range.end, revision);
    RangeResult result;
    if (range.selection) {
        result.total = items.size();
    }
    if (range.count_only) {
        result.count = items.size();
        return result;
    }
    if (const auto& selection = range.selection) {
        std::erase_if(items, [&](const Item& item) {
            return !selection->created.hold(item.created) || !selection->modified.hold(item.revision);
        });
        std::ranges::stable_sort(items, [&](const Item& a, const Item& b) {
            return range.reverse ? is_before(selection->order, b, a) : is_before(selection->order, a, b);
        });
    } else if (range.reverse) {
        std::ranges::reverse(items);
    }
    const std::size_t page = range.limit == 0 ? limits::range_items_max : range.limit;
    result.more = items.size() > page;
    items.resize(std::min(items.size(), page));
    for (Item& item : items) {
        if (range.keys_only) {
            item.value.clear();
        }
    }
    result.count = items.size();
    result.items = std::move(items);
    return result;
}

RangeResult ReferenceModel::read(Range range, Revision revision) const {
    range.revision = revision;
    return this->range(range);
}

ReferenceModel::Answer ReferenceModel::answer(const Range& query) const {
    const Status status = refusal(query);
    if (status == Status::compacted) {
        return {status, encode_count(compacted_.value)};
    }
    return {status, status == Status::ok ? encode_range_result(range(query)) : Bytes{}};
}

ReferenceModel::Answer ReferenceModel::answer(const LockQuery& query) const {
    const auto found = locks_.find(query.name);
    return {Status::ok, encode_lock_report(found == locks_.end() ? LockReport{} : found->second)};
}

ReferenceModel::Answer ReferenceModel::answer(const LeaseQuery& query) const {
    LeaseReport report;
    for (const auto& [id, lease] : leases_) {
        if (query.lease.value != 0 ? id != query.lease : id <= query.after) {
            continue;
        }
        std::uint64_t items = keys_of(id).size();
        for (const auto& [name, lock] : locks_) {
            for (const LockWaiter& waiter : lock.queue) {
                items += waiter.lease == id ? 1 : 0;
            }
        }
        const std::uint64_t ends = lease.ends + cut_of(lease.ttl);
        report.leases.push_back(
            {id, lease.owner, lease.ttl, std::min(lease.ttl, ends - std::min(clock_, ends)), items});
    }
    if (query.lease.value != 0 && report.leases.empty()) {
        return {Status::no_lease, {}};
    }
    if (query.lease.value != 0) {
        report.keys = keys_of(query.lease);
        std::erase_if(report.keys, [&](const Bytes& key) { return key <= query.after_key; });
    }
    return {Status::ok, encode_lease_report(report)};
}

ReferenceModel::Answer ReferenceModel::query(const Query& query) const {
    if (const auto* range = std::get_if<Range>(&query)) {
        return answer(*range);
    }
    if (const auto* lock = std::get_if<LockQuery>(&query)) {
        return answer(*lock);
    }
    return answer(std::get<LeaseQuery>(query));
}

// ---- Changes

void ReferenceModel::step() {
    if (!std::exchange(stepped_, true)) {
        times_.push_back(now_);
    }
}

void ReferenceModel::add(Item item) {
    item.revision = revision();
    item.timestamp = now_;
    if (item.version == 1) {
        item.created = item.revision;
    }
    ++changes_;
    keys_[item.key].push_back(std::move(item));
}

void ReferenceModel::set(const Bytes& key, const Bytes& value, LeaseId lease) {
    step();
    const Item* before = at(key, revision());
    Item item;
    item.key = key;
    item.value = value;
    item.lease = lease;
    item.created = before != nullptr ? before->created : Revision();
    item.version = before != nullptr ? before->version + 1 : 1;
    if (const PrefixRule* rule = rule_of(key); rule != nullptr && rule->has(seal_write_once)) {
        write_once_.insert(key);
    } else if (rule != nullptr && rule->has(seal_creator_only)) {
        creators_[key] = author_;
    }
    add(std::move(item));
    journal_change(key);
}

bool ReferenceModel::remove(const Bytes& key, bool adds_entry) {
    if (at(key, revision()) == nullptr) {
        return false;
    }
    step();
    system_keys_.erase(key);
    Item item;
    item.key = key;
    add(std::move(item));
    if (adds_entry) {
        journal_change(key);
    }
    return true;
}

LeaseId ReferenceModel::grant(const consensus::ClientId& client, std::uint64_t ttl, LeaseId chosen) {
    LeaseId id = chosen;
    while (id.value == 0 || leases_.contains(id)) {
        id = LeaseId(++granted_);
    }
    leases_[id] = {client, ttl, clock_ + ttl - cut_of(ttl), now_, chosen.value != 0};
    return id;
}

std::uint64_t ReferenceModel::end(LeaseId id, bool expires) {
    const std::vector<Bytes> keys = keys_of(id);
    for (const Bytes& key : keys) {
        remove(key);
    }
    for (auto& [name, lock] : locks_) {
        (void)leave(name, id, expires);
    }
    leases_.erase(id);
    return keys.size();
}

Status ReferenceModel::leave(const Bytes& name, LeaseId id, bool expires) {
    if (!locks_.contains(name)) {
        return Status::no_lock;
    }
    LockReport& lock = locks_.at(name);
    for (std::size_t i = 0; i < lock.queue.size(); ++i) {
        if (lock.queue[i].lease == id) {
            lock.queue.erase(lock.queue.begin() + static_cast<std::ptrdiff_t>(i));
            lock.token += i == 0 && !lock.queue.empty() ? 1 : 0;
            freed_.erase(name);
            if (reclaims_locks_ && (!expires || lock_idle_ms_ != 0)) {
                freed_[name] = {now_.wall_ms(), expires};
            }
            return Status::ok;
        }
    }
    return Status::no_lock;
}

Status ReferenceModel::fence(const std::optional<Fence>& fence) const {
    if (!fence) {
        return Status::ok;
    }
    const auto lock = locks_.find(fence->lock);
    if (lock == locks_.end()) {
        return fence->token > token_floor_ ? Status::no_lock : Status::fenced;
    }
    const std::uint64_t newest = lock->second.token;
    return fence->token > newest ? Status::no_lock : fence->token < newest ? Status::fenced : Status::ok;
}

Status ReferenceModel::lease_status(LeaseId id, const consensus::ClientId& client, bool revokes) const {
    const auto lease = leases_.find(id);
    if (lease == leases_.end()) {
        return Status::no_lease;
    }
    const bool as_operator = operators_.contains(client) && (revokes || !lease->second.has_chosen_id);
    return lease->second.owner == client || as_operator ? Status::ok : Status::no_lease;
}

// ---- Prefix rules

const PrefixRule* ReferenceModel::rule_of(const Bytes& key) const {
    for (const bool is_in_force : {true, false}) {
        for (const PrefixRule& rule : rules_.rules) {
            if ((rule.kinds != 0) == is_in_force && text_of(key).starts_with(text_of(rule.prefix))) {
                return &rule;
            }
        }
    }
    return nullptr;
}

std::optional<bool> ReferenceModel::stores_anything_below(const Bytes& prefix) const {
    std::optional<bool> stores = false;
    for (const auto& [key, items] : keys_) {
        if (text_of(key).starts_with(text_of(prefix))) {
            if (items.back().version != 0 || items.back().revision > discarded_ || write_once_.contains(key)) {
                return true;
            }
            stores.reset();
        }
    }
    return stores;
}

std::optional<RuleViolation> ReferenceModel::violation_by_put(const Bytes& key, bool has_lease) const {
    if (!journals_.empty() && is_journal_key(key)) {
        return RuleViolation{seal_system};
    }
    const Bytes* journal = journal_of(key);
    if (journal != nullptr && (has_lease || key.size() > 4'000 || std::ranges::contains(key, 0))) {
        return RuleViolation{has_lease ? journal_refuses_lease : journal_refuses_key, *journal};
    }
    for (const ClosedPrefix& each : closed_) {
        if (each.until_ms > now_.wall_ms() && text_of(key).starts_with(text_of(each.prefix))) {
            return RuleViolation{ClosedPrefix::violation_flag, each.prefix};
        }
    }
    return std::nullopt;
}

// Returns true if a transaction writes a journaled key, and also deletes where the entry or the copy could go.
bool ReferenceModel::deletes_own_entries(const std::vector<TxnOperation>& steps) const {
    const auto is_journaled = [this](const Bytes& key) { return journal_of(key) != nullptr; };
    bool adds = false, deletes = false;
    for (const TxnOperation& each : steps) {
        if (const auto* put = std::get_if<Put>(&each)) {
            adds = adds || is_journaled(put->key);
        } else if (const auto* erase = std::get_if<Delete>(&each)) {
            adds = adds ||
                   (erase->end ? std::ranges::any_of(live(erase->key, erase->end, revision()), is_journaled, &Item::key)
                               : is_journaled(erase->key));
            deletes = deletes || is_journal_key(erase->key) ||
                      inside(bytes_of(journal_prefix), erase->key, erase->end) ||
                      inside(bytes_of(kept_prefix), erase->key, erase->end);
        }
    }
    return adds && deletes;
}

std::optional<ReferenceModel::Answer> ReferenceModel::violation(const Bytes& key, Write write,
                                                                const consensus::ClientId& client) const {
    const bool puts = write != Write::erase && write != Write::approved_erase;
    if (const auto refused = puts ? violation_by_put(key, write == Write::leased_put) : std::nullopt) {
        return Answer{Status::denied, encode_violation(*refused)};
    }
    if (system_keys_.contains(key)) {
        return Answer{Status::denied, encode_violation({seal_system})};
    }
    const PrefixRule* rule = rule_of(key);
    const bool exists = current(key) != nullptr;
    if (rule == nullptr || (!exists && write == Write::erase)) {
        return std::nullopt;
    }
    std::uint8_t flag = 0;
    if (write_once_.contains(key)) {
        flag = exists ? seal_write_once : seal_erased;
    } else if (rule->has(seal_write_once) && write == Write::leased_put) {
        flag = seal_write_once;
    } else if (rule->has(seal_approved) && write != Write::approved_put && write != Write::approved_erase) {
        flag = seal_approved;
    } else if (rule->has(seal_creator_only) && exists) {
        const Author& creator = creator_of(key);
        if (creator.organization.empty() ? creator.client != client : creator.organization != author_.organization) {
            flag = seal_creator_only;
        }
    }
    return flag == 0 ? std::nullopt : std::optional(Answer{Status::denied, encode_violation({flag, rule->prefix})});
}

std::optional<ReferenceModel::Answer> ReferenceModel::violation(const TxnOperation& operation,
                                                                const consensus::ClientId& client) const {
    if (const auto* put = std::get_if<Put>(&operation)) {
        return violation(put->key, put->lease.value != 0 || put->ttl_ms != 0 ? Write::leased_put : Write::put, client);
    }
    if (const auto* erase = std::get_if<Delete>(&operation); erase != nullptr && !system_keys_.empty()) {
        for (const Item& item : live(erase->key, erase->end, revision())) {
            if (auto refused = violation(item.key, Write::erase, client)) {
                return refused;
            }
        }
    }
    return std::nullopt;
}

LeaseId ReferenceModel::grant_for_proposal(const consensus::ClientId& owner, std::uint64_t ttl_ms) {
    const LeaseId id = grant(owner, ttl_ms);
    leases_.at(id).has_chosen_id = true;
    return id;
}

void ReferenceModel::set_system_key(const Bytes& key, const Bytes& value, LeaseId lease) {
    set(key, value, lease);
    system_keys_.insert(key);
}

void ReferenceModel::set_rules(RuleBook book) {
    rules_ = std::move(book);
    set_system_key(bytes_of(rules_key), encode_rule_book(rules_), LeaseId());
}

void ReferenceModel::set_closed(std::vector<ClosedPrefix> closed) {
    if (closed == closed_) {
        return;
    }
    closed_ = std::move(closed);
    if (closed_.empty()) {
        remove(bytes_of(closed_key));
    } else {
        set_system_key(bytes_of(closed_key), encode_closed_prefixes(closed_), LeaseId());
    }
}

void ReferenceModel::write_approved(const Bytes& key, const std::optional<Bytes>& value) {
    if (value) {
        set(key, *value, LeaseId());
    } else {
        remove(key);
    }
}

// ---- Operations

ReferenceModel::Answer ReferenceModel::apply_one(const Put& put, const consensus::ClientId& client) {
    const Status status = refusal(put, client);
    if (status == Status::ok || status == Status::not_found) {
        if (auto refused = violation(put, client)) {
            return *refused;
        }
        if (auto refused = journals_.empty() ? std::nullopt : violation_of_shares({put})) {
            return *refused;
        }
    }
    if (status != Status::ok) {
        return {status, {}};
    }
    const Item* before = at(put.key, revision());
    const LeaseId lease = put.ttl_ms != 0 ? grant(client, put.ttl_ms) : put.keep_lease ? before->lease : put.lease;
    set(put.key, put.keep_value ? before->value : put.value, lease);
    return {Status::ok, put.ttl_ms != 0 ? encode_count(lease.value) : Bytes{}};
}

ReferenceModel::Answer ReferenceModel::apply_one(const Delete& erase) {
    if (const Status status = fence(erase.fence); status != Status::ok) {
        return {status, {}};
    }
    if (auto refused = violation(erase, author_.client)) {
        return *refused;
    }
    std::uint64_t deleted = 0;
    for (const Item& item : live(erase.key, erase.end, revision())) {
        deleted += remove(item.key) ? 1 : 0;
    }
    if (erase.end) {
        return {Status::ok, encode_count(deleted)};
    }
    return {deleted == 0 ? Status::not_found : Status::ok, {}};
}

ReferenceModel::Answer ReferenceModel::apply_one(const CompareAndSet& cas) {
    if (const Status status = fence(cas.fence); status != Status::ok) {
        return {status, {}};
    }
    const Item* item = at(cas.key, revision());
    const bool matches = cas.expect ? item != nullptr && item->value == *cas.expect : item == nullptr;
    if (!matches) {
        return {Status::mismatch, {}};
    }
    if (auto refused = violation(cas.key, cas.value ? Write::put : Write::erase, author_.client)) {
        return *refused;
    }
    if (auto refused = cas.value ? violation_of_shares({{cas.key, cas.value->size()}}, author_) : std::nullopt) {
        return *refused;
    }
    if (cas.value) {
        set(cas.key, *cas.value, LeaseId());
    } else {
        remove(cas.key);
    }
    return {};
}

bool ReferenceModel::succeeds(const Txn& txn) const {
    return std::ranges::all_of(txn.compares, [this](const Compare& compare) {
        std::vector<Item> items = live(compare.key, compare.end, revision());
        items.resize(std::max<std::size_t>(items.size(), 1));
        return std::ranges::all_of(items, [&](const Item& item) { return is_true(compare, item); });
    });
}

Status ReferenceModel::refusal(const Put& put, const consensus::ClientId& client) const {
    Status status = fence(put.fence);
    if (status == Status::ok && put.lease.value != 0) {
        status = lease_status(put.lease, client);
    }
    const bool lacks_key = (put.keep_value || put.keep_lease) && at(put.key, revision()) == nullptr;
    return status == Status::ok && lacks_key ? Status::not_found : status;
}

Status ReferenceModel::refusal(const TxnOperation& operation, const consensus::ClientId& client) const {
    if (const auto* put = std::get_if<Put>(&operation)) {
        return refusal(*put, client);
    }
    if (const auto* erase = std::get_if<Delete>(&operation)) {
        return fence(erase->fence);
    }
    return refusal(std::get<Range>(operation));
}

void ReferenceModel::flatten(const std::vector<TxnOperation>& branch, std::vector<bool>& inner,
                             std::vector<TxnOperation>& steps) const {
    for (const TxnOperation& each : branch) {
        if (const auto* nested = std::get_if<Txn>(&each)) {
            inner.push_back(succeeds(*nested));
            flatten(inner.back() ? nested->then : nested->otherwise, inner, steps);
        } else {
            steps.push_back(each);
        }
    }
}

ReferenceModel::Answer ReferenceModel::apply_one(const Txn& txn, const consensus::ClientId& client) {
    if (has_collision(txn)) {
        return {Status::invalid, {}};
    }
    TxnResult result;
    result.succeeded = succeeds(txn);
    std::vector<bool> inner;
    std::vector<TxnOperation> branch;
    flatten(result.succeeded ? txn.then : txn.otherwise, inner, branch);
    for (const TxnOperation& each : branch) {
        if (const Status status = refusal(each, client); status != Status::ok) {
            return {status, status == Status::compacted ? encode_count(compacted_.value) : Bytes{}};
        }
        if (auto refused = violation(each, client)) {
            return *refused;
        }
    }
    if (!journals_.empty() && deletes_own_entries(branch)) {
        return {Status::denied, encode_violation({seal_system})};
    }
    if (auto refused = violation_of_shares(branch)) {
        return *refused;
    }
    result.parts.emplace();
    for (const TxnOperation& each : branch) {
        if (const auto* put = std::get_if<Put>(&each)) {
            result.parts->emplace_back(put->want_previous ? PutDone{range({put->key})} : PutDone{});
            (void)apply_one(*put, client);
        } else if (const auto* erase = std::get_if<Delete>(&each)) {
            DeleteDone done;
            if (erase->want_previous) {
                done.previous = range({erase->key, erase->end});
            }
            for (const Item& item : live(erase->key, erase->end, revision())) {
                done.keys += remove(item.key) ? 1 : 0;
            }
            result.parts->emplace_back(done);
        } else {
            result.parts->emplace_back(range(std::get<Range>(each)));
        }
    }
    if (txn.want_path || !inner.empty()) {
        result.path = {stepped_, inner};
    }
    return {Status::ok, encode_txn_result(result)};
}

ReferenceModel::Answer ReferenceModel::apply_one(const LockAcquire& acquire, const consensus::ClientId& client) {
    if (lease_status(acquire.lease, client) != Status::ok) {
        return {Status::no_lease, {}};
    }
    LockReport& lock = locks_.try_emplace(acquire.name, LockReport{token_floor_, {}}).first->second;
    std::uint32_t ahead = 0;
    while (ahead < lock.queue.size() && lock.queue[ahead].lease != acquire.lease) {
        ++ahead;
    }
    if (ahead == lock.queue.size()) {
        lock.queue.push_back({acquire.lease, client, acquire.value});
        lock.token += ahead == 0 ? 1 : 0;
    }
    return {Status::ok, encode_lock_place({ahead == 0 ? lock.token : 0, ahead})};
}

ReferenceModel::Answer ReferenceModel::apply_one(const Compact& compact) {
    if (compact.revision > revision()) {
        return {Status::future_revision, {}};
    }
    const Revision discarded = compact.revision.minus(compact.keep_changes ? 1 : 0);
    if (compact.revision <= compacted_ && discarded <= discarded_) {
        return compact.erase ? Answer{} : Answer{Status::compacted, encode_count(compacted_.value)};
    }
    compacted_ = compact.revision;
    discarded_ = discarded;
    return {};
}

ReferenceModel::Answer ReferenceModel::apply(const Operation& operation, const consensus::ClientId& client) {
    stepped_ = false;
    author_.client = client;
    if (is_query(operation)) {
        return query(to_query(operation));
    }
    if (const auto* put = std::get_if<Put>(&operation)) {
        return apply_one(*put, client);
    }
    if (const auto* erase = std::get_if<Delete>(&operation)) {
        return apply_one(*erase);
    }
    if (const auto* cas = std::get_if<CompareAndSet>(&operation)) {
        return apply_one(*cas);
    }
    if (const auto* txn = std::get_if<Txn>(&operation)) {
        return apply_one(*txn, client);
    }
    if (const auto* acquire = std::get_if<LockAcquire>(&operation)) {
        return apply_one(*acquire, client);
    }
    if (const auto* lease = std::get_if<LeaseGrant>(&operation)) {
        return leases_.contains(lease->id)
                   ? Answer{Status::exists, {}}
                   : Answer{Status::ok, encode_count(grant(client, lease->ttl_ms, lease->id).value)};
    }
    if (const auto* compact = std::get_if<Compact>(&operation)) {
        return apply_one(*compact);
    }
    if (const auto* take = std::get_if<SnapshotTake>(&operation)) {
        const bool again = snapshot_ && *snapshot_ != now_;
        const std::uint64_t pause_ms = take->for_proof ? limits::proof_snapshot_pause_ms : limits::snapshot_pause_ms;
        if (again && now_.wall_ms() - snapshot_->wall_ms() < pause_ms) {
            return {Status::exhausted, {}};
        }
        snapshot_ = now_;
        return {};
    }
    if (std::holds_alternative<RightGrant>(operation)) {
        return {};  // The caller has already checked the permission.
    }
    const auto* revoke = std::get_if<LeaseRevoke>(&operation);
    const auto* keep = std::get_if<LeaseKeepAlive>(&operation);
    const auto* release = std::get_if<LockRelease>(&operation);
    const LeaseId id = revoke != nullptr ? revoke->lease : keep != nullptr ? keep->lease : release->lease;
    if (lease_status(id, client, revoke != nullptr) != Status::ok) {
        return {Status::no_lease, {}};
    }
    if (revoke != nullptr) {
        for (const Bytes& key : leases_.at(id).owner != client ? keys_of(id) : std::vector<Bytes>()) {
            if (auto refused = violation(key, Write::erase, client)) {
                return *refused;
            }
        }
        return {Status::ok, encode_count(end(id))};
    }
    if (keep != nullptr) {
        leases_[id].ends = clock_ + leases_[id].ttl - cut_of(leases_[id].ttl);
        leases_[id].kept = now_;
        return {Status::ok, encode_count(leases_[id].ttl)};
    }
    return {leave(release->name, id), {}};
}

}  // namespace loyal::sim
