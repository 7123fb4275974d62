#include "kvstore/state/queries.h"

#include "base/limits.h"
#include "consensus/governance.h"
#include "consensus/messages.h"
#include "kvstore/state/locks.h"
#include "kvstore/tables/leases.h"

namespace loyal::kvstore {

namespace {

std::size_t page_of(std::uint32_t limit) {
    return limit == 0 ? limits::range_items_max : std::min<std::size_t>(limit, limits::range_items_max);
}

LeaseState state_of(LeaseId id, const LeaseRecord& lease, const StateMeta& meta) {
    const std::uint64_t left = lease.expires_ms > meta.lease_clock_ms ? lease.expires_ms - meta.lease_clock_ms : 0;
    return {id, lease.owner, lease.ttl_ms, left, lease.items};
}

Result<QueryAnswer> answer_one_lease(StateView& view, const StateMeta& meta, const LeaseQuery& query,
                                     std::size_t bytes_max) {
    const auto content = TRY(view.find(StateTable::leases, lease_key(query.lease)));
    if (!content) {
        return QueryAnswer{Status::no_lease, {}};
    }
    const auto lease = TRY(decode_lease(*content));
    LeaseReport report;
    report.leases.push_back(state_of(query.lease, lease, meta));
    Bytes begin = lease_key(query.lease);
    begin.push_back(static_cast<std::uint8_t>(LeaseItem::key));
    Bytes end = begin;
    ++end.back();
    if (!query.after_key.empty()) {
        begin = lease_item_key(query.lease, LeaseItem::key, query.after_key);
        begin.push_back(0);
    }
    std::size_t bytes = 0;
    const auto visit = [&](ByteView key, ByteView) -> Result<bool> {
        const auto item = TRY(parse_lease_item_key(key));
        bytes += sizeof(std::uint16_t) + item.name.size();  // Only long keys can reach the byte limit.
        if (report.keys.size() == page_of(query.limit) || bytes > bytes_max) {
            report.more = true;
            return false;
        }
        report.keys.emplace_back(item.name.begin(), item.name.end());
        return true;
    };
    TRY(view.walk(StateTable::lease_items, begin, end, false, visit));
    return QueryAnswer{Status::ok, encode_lease_report(report)};
}

Result<QueryAnswer> list_leases(const QuerySource& source, const LeaseQuery& query) {
    LeaseReport report;
    // Under older rules the ID behind the highest one wraps around, and the list starts at the first lease.
    if (query.after.value == UINT64_MAX && source.rules >= consensus::execution_rules_block_budget) {
        return QueryAnswer{Status::ok, encode_lease_report(report)};
    }
    const Bytes begin = lease_key(query.after.next());
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto id = parse_lease_key(key);
        const auto lease = decode_lease(content);
        if (!id || !lease) {
            return tl::unexpected(id ? lease.error() : id.error());
        }
        if (report.leases.size() == page_of(query.limit)) {
            report.more = true;
            return false;
        }
        report.leases.push_back(state_of(*id, *lease, source.meta));
        return true;
    };
    TRY(source.view.walk(StateTable::leases, begin, {}, false, visit));
    return QueryAnswer{Status::ok, encode_lease_report(report)};
}

Result<QueryAnswer> answer_lock(StateView& view, const LockQuery& query) {
    const auto lock = TRY(find_lock(view, query.name));
    return QueryAnswer{Status::ok, encode_lock_report(lock.value_or(LockReport{}))};
}

QueryAnswer list_clients(const ClientDirectory& clients, const ClientQuery& query, std::uint8_t rules,
                         std::size_t bytes_max) {
    ClientReport report;
    std::size_t bytes = 0;
    const auto& names = clients.names();
    for (auto name = names.upper_bound(query.after); name != names.end(); ++name) {
        // The next page starts behind a name, so all clients with one name go on the same page.
        const std::vector<consensus::ClientId> ids = clients_named(clients, name->first, rules);
        for (const consensus::ClientId& id : ids) {
            bytes += sizeof(std::uint32_t) + encode_client(*clients.find(id)).size();
        }
        const bool is_full = report.clients.size() + ids.size() > page_of(query.limit) ||
                             (bytes > bytes_max && rules >= consensus::execution_rules_block_budget);
        if (!report.clients.empty() && is_full) {
            report.more = true;
            break;
        }
        for (const consensus::ClientId& id : ids) {
            report.clients.push_back(*clients.find(id));
        }
    }
    return {Status::ok, encode_client_report(report)};
}

QueryAnswer answer_range(const QuerySource& source, const Range& range, const KeyReader::Answer& found) {
    const KeyReader& reader = source.reader;
    switch (found.status) {
        case Status::ok: return QueryAnswer{Status::ok, encode_range_result(found.range)};
        case Status::compacted: return QueryAnswer{Status::compacted, encode_count(reader.oldest_for(range).value)};
        case Status::too_large: return over_work_limit(source.view.meter());
        default: return QueryAnswer{found.status, {}};
    }
}

}  // namespace

std::vector<consensus::ClientId> clients_named(const ClientDirectory& clients, const std::string& name,
                                               std::uint8_t rules) {
    std::vector<consensus::ClientId> ids = clients.all_named(name);
    if (ids.size() > 1 && rules < consensus::execution_rules_block_budget) {
        return {ids.back()};
    }
    return ids;
}

QueryAnswer over_work_limit(const WorkMeter& meter) {
    return {Status::too_large, encode_count(meter.limit())};
}

Result<QueryAnswer> answer_query(const QuerySource& source, const Query& query, std::size_t bytes_max) {
    if (const auto* range = std::get_if<Range>(&query)) {
        const auto found = TRY(source.reader.range(*range, bytes_max));
        return answer_range(source, *range, found);
    }
    if (const auto* lease = std::get_if<LeaseQuery>(&query)) {
        return lease->lease.value != 0 ? answer_one_lease(source.view, source.meta, *lease, bytes_max)
                                       : list_leases(source, *lease);
    }
    if (const auto* clients = std::get_if<ClientQuery>(&query)) {
        return list_clients(source.clients, *clients, source.rules, bytes_max);
    }
    if (std::holds_alternative<MembersQuery>(query)) {
        const auto stored = TRY(source.view.find(StateTable::meta, view_of(governance_key)));
        return QueryAnswer{Status::ok,
                           stored ? Bytes(stored->begin(), stored->end()) : consensus::encode_governance({})};
    }
    return answer_lock(source.view, std::get<LockQuery>(query));
}

Result<Bytes> encoded_answer_to(const QuerySource& source, const Query& query, std::size_t bytes_max) {
    const auto* range = std::get_if<Range>(&query);
    if (range == nullptr) {
        return answer_query(source, query, bytes_max).map(encode_query_answer);
    }
    const auto found = TRY(source.reader.range(*range, bytes_max));
    return found.status == Status::ok ? encode_range_answer(found.range)
                                      : encode_query_answer(answer_range(source, *range, found));
}

}  // namespace loyal::kvstore
