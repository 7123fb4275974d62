#include "kvstore/state/queries.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "consensus/governance.h"
#include "consensus/messages.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/locks.h"
#include "kvstore/tables/leases.h"

namespace loyal::kvstore {

namespace {

std::size_t page_of(std::uint32_t limit) {
    return limit == 0 ? limits::range_items_max : std::min<std::size_t>(limit, limits::range_items_max);
}

// The remaining time excludes the whole margin, so the cut is added again.
LeaseState state_of(LeaseId id, const LeaseRecord& lease, const QuerySource& source) {
    const std::uint64_t cut_ms = margin_cut_ms(lease.ttl_ms, source.feature_version);
    std::uint64_t left =
        lease.expires_ms + cut_ms - std::min(lease.expires_ms + cut_ms, source.live.meta.lease_clock_ms);
    if (cut_ms > 0 && left > lease.ttl_ms && left <= lease.ttl_ms + cut_ms) {
        left = lease.ttl_ms;  // The lease is from before the upgrade, and has no cut.
    }
    return {id, lease.owner, lease.ttl_ms, left, lease.items};
}

// Returns the leases that the caller may see, or null if it may see all.
const std::set<LeaseId>* visible_leases(const QuerySource& source) {
    return source.caller != nullptr && source.caller->affiliation
               ? &source.live.leases.owned_by(consensus::client_id_of(source.caller->key))
               : nullptr;
}

Result<QueryAnswer> answer_one_lease(const QuerySource& source, const LeaseQuery& query, std::size_t bytes_max) {
    StateView& view = source.view;
    const auto content = TRY(view.find(StateTable::leases, lease_key(query.lease)));
    if (!content) {
        return QueryAnswer{Status::no_lease, {}};
    }
    const auto lease = TRY(decode_lease(*content));
    LeaseReport report;
    report.leases.push_back(state_of(query.lease, lease, source));
    Bytes begin = lease_key(query.lease);
    begin.push_back(std::to_underlying(LeaseItem::key));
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
    // In older feature versions, the ID after the highest one wraps around, and the list starts at the first lease.
    if (query.after.value == UINT64_MAX && source.feature_version >= consensus::feature_version_block_budget) {
        return QueryAnswer{Status::ok, encode_lease_report(report)};
    }
    const Bytes begin = lease_key(query.after.next());
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto id = parse_lease_key(key);
        const auto lease = decode_lease(content);
        if (!id || !lease) {
            return std::unexpected(id ? lease.error() : id.error());
        }
        if (report.leases.size() == page_of(query.limit)) {
            report.more = true;
            return false;
        }
        report.leases.push_back(state_of(*id, *lease, source));
        return true;
    };
    TRY(source.view.walk(StateTable::leases, begin, {}, false, visit));
    return QueryAnswer{Status::ok, encode_lease_report(report)};
}

Result<QueryAnswer> list_own_leases(const QuerySource& source, const LeaseQuery& query, const std::set<LeaseId>& own) {
    LeaseReport report;
    auto id = own.upper_bound(query.after);
    for (; id != own.end() && report.leases.size() < page_of(query.limit); ++id) {
        const auto content = TRY(source.view.find(StateTable::leases, lease_key(*id)));
        const auto lease = TRY(decode_lease(content.value_or(ByteView())));
        report.leases.push_back(state_of(*id, lease, source));
    }
    report.more = id != own.end();
    return QueryAnswer{Status::ok, encode_lease_report(report)};
}

Result<QueryAnswer> answer_leases(const QuerySource& source, const LeaseQuery& query, std::size_t bytes_max) {
    const std::set<LeaseId>* own = visible_leases(source);
    if (query.lease.value == 0) {
        return own != nullptr ? list_own_leases(source, query, *own) : list_leases(source, query);
    }
    if (own != nullptr && !own->contains(query.lease)) {
        return QueryAnswer{Status::no_lease, {}};
    }
    return answer_one_lease(source, query, bytes_max);
}

Result<QueryAnswer> answer_lock(StateView& view, const LockQuery& query) {
    const auto lock = TRY(find_lock(view, query.name));
    return QueryAnswer{Status::ok, encode_lock_report(lock.value_or(LockReport{}))};
}

// Returns the part of `client` that the caller may see, or nullopt if it may see nothing. Of another organization's
// client, an approver sees only the permissions that reach into the prefixes that it manages.
std::optional<ClientRecord> visible_part(const QuerySource& source, const ClientRecord& client) {
    const ClientRecord* caller = source.caller;
    if (caller == nullptr || !caller->affiliation || client.affiliation->organization.empty() ||
        client.affiliation->organization == caller->affiliation->organization || may_anything(*caller, right_auditor)) {
        return client;
    }
    source.view.meter().add(1 + client.grants.size() * caller->grants.size() / price::entries_per_unit);
    ClientRecord part{client.name, client.key, {}, client.affiliation};
    std::ranges::copy_if(client.grants, std::back_inserter(part.grants), [&](const Grant& grant) {
        return std::ranges::any_of(caller->grants, [&](const Grant& own) {
            return (own.rights & right_admin) != 0 && overlap(own.prefix, grant.prefix);
        });
    });
    return part.grants.empty() ? std::nullopt : std::optional(std::move(part));
}

// Removes what releases up to 0.3.0 cannot decode.
void hide_suspended(ClientRecord& client) {
    if (client.affiliation) {
        client.affiliation->sponsor.clear();
    }
    std::erase_if(client.grants, [](const Grant& grant) { return grant.rights == 0; });
    for (Grant& grant : client.grants) {
        grant.suspended = 0;
    }
}

QueryAnswer list_clients(const QuerySource& source, const ClientQuery& query, std::size_t bytes_max) {
    const ClientDirectory& clients = source.live.clients;
    const std::uint8_t feature_version = source.feature_version;
    ClientReport report;
    std::size_t bytes = 0;
    const auto& names = clients.names();
    for (auto name = names.upper_bound(query.after); name != names.end(); ++name) {
        // The next page starts behind a name, so all clients with one name go on the same page.
        std::vector<ClientRecord> named;
        for (const consensus::ClientId& id : clients_named(clients, name->first, feature_version)) {
            if (auto client = visible_part(source, *clients.find(id))) {
                if (!query.suspended) {
                    hide_suspended(*client);
                }
                bytes += sizeof(std::uint32_t) + encode_client(*client).size();
                named.push_back(std::move(*client));
            }
        }
        const bool is_full = report.clients.size() + named.size() > page_of(query.limit) ||
                             (bytes > bytes_max && feature_version >= consensus::feature_version_block_budget);
        if (!report.clients.empty() && !named.empty() && is_full) {
            report.more = true;
            break;
        }
        std::ranges::move(named, std::back_inserter(report.clients));
    }
    return {Status::ok, encode_client_report(report)};
}

// Evaluates an ApprovalQuery. It reads only through KeyReader, which meters the work.
class ApprovalLookup {
 public:
    explicit ApprovalLookup(const QuerySource& source) : source_(source) {}

    Result<QueryAnswer> answer(const ApprovalQuery& query) {
        const Found state = TRY(state_of(query));
        if (refusal_) {
            return *refusal_;
        }
        return state ? QueryAnswer{Status::ok, encode_approval_report({*state, is_own_})}
                     : QueryAnswer{Status::not_found, {}};
    }

 private:
    using Found = std::optional<ApprovalState>;

    // Returns the key's last version up to `at`, which may be a deletion. Returns an empty item if there is none.
    Result<Item> version_of(ByteView key, Revision at, bool keys_only = false) {
        const Range range{.begin = Bytes(key.begin(), key.end()),
                          .limit = 1,
                          .keys_only = keys_only,
                          .revision = at.value == 0 ? std::nullopt : std::optional(at),
                          .history = true,
                          .authors = true,
                          .seals = true};
        auto found = TRY(source_.reader.range(range, limits::range_bytes_max));
        if (found.status != Status::ok) {
            refusal_ = answer_range(source_, range, found);
        }
        Item item = found.range.items.empty() ? Item() : std::move(found.range.items.front());
        source_.view.meter().add(item.value.size() / price::result_bytes_per_unit);
        return item;
    }

    Result<Found> state_of(const ApprovalQuery& query) {
        if (!is_change_key(query.key)) {
            return Found();
        }
        Revision at = query.revision, executed;
        Item approval = TRY(version_of(query.key, at));
        if (approval.version == 0 && approval.revision.value > 1) {
            executed = approval.author.empty() ? Revision() : approval.revision;  // An expiry has no author.
            at = approval.revision.minus(1);
            approval = TRY(version_of(query.key, at));
        }
        const std::string_view value = text_of(approval.value);
        // A restored state can have rejections before feature version 9, and release 0.5.0 does not find them.
        const bool is_rejection =
            value == approval_rejected && source_.feature_version >= consensus::feature_version_final_proposals;
        if (!approval.seal.has(seal_system) ||
            (value != approval_given && value != approval_withdrawn && !is_rejection)) {
            return Found();
        }
        const std::size_t slash = text_of(query.key).rfind('/');
        const std::string party(text_of(query.key).substr(slash + 1));
        if (const ClientRecord* caller = source_.caller) {
            is_own_ = consensus::client_id_of(caller->key) == approval.seal.client ||
                      (caller->affiliation && caller->affiliation->organization == party);
        }
        if (value != approval_given) {
            return Found(query.rejections && is_rejection ? ApprovalState::rejected : ApprovalState::withdrawn);
        }
        const Item stored = TRY(version_of(ByteView(query.key).first(slash), at));
        const Result<Proposal> proposal = decode_proposal(stored.value);
        if (!proposal || proposal->key_change() == nullptr) {
            return Found();
        }
        const Bytes& key = proposal->key_change()->key;
        const bool counts =
            TRY(executed.value != 0 ? was_sealed(party, key, executed) : would_count(party, key, approval.seal.client));
        return Found(counts ? ApprovalState::counted : ApprovalState::lapsed);
    }

    Result<bool> was_sealed(const std::string& party, const Bytes& key, Revision executed) {
        const Item changed = TRY(version_of(key, executed, true));
        return std::ranges::contains(changed.seal.approvers, party);
    }

    Result<bool> would_count(const std::string& party, const Bytes& key, const consensus::ClientId& id) {
        const Item stored = TRY(version_of(view_of(rules_key), Revision()));
        const RuleBook book = decode_rule_book(stored.value).value_or(RuleBook());
        source_.view.meter().add(book.rules.size());
        const PrefixRule* rule = book.covering(key);
        const ClientRecord* client = source_.live.clients.find(id);
        return rule != nullptr && client != nullptr && party_under(*rule, key, id, *client) == party;
    }

    const QuerySource& source_;
    std::optional<QueryAnswer> refusal_;
    bool is_own_ = false;
};

}  // namespace

QueryAnswer answer_range(const QuerySource& source, const Range& range, const KeyReader::Answer& found) {
    const KeyReader& reader = source.reader;
    switch (found.status) {
        case Status::ok: return QueryAnswer{Status::ok, encode_range_result(found.range)};
        case Status::compacted: return QueryAnswer{Status::compacted, encode_count(reader.oldest_for(range).value)};
        case Status::too_large: return over_work_limit(source.view.meter());
        default: return QueryAnswer{found.status, {}};
    }
}

std::vector<consensus::ClientId> clients_named(const ClientDirectory& clients, const std::string& name,
                                               std::uint8_t feature_version) {
    std::vector<consensus::ClientId> ids = clients.all_named(name);
    if (ids.size() > 1 && feature_version < consensus::feature_version_block_budget) {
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
        return answer_leases(source, *lease, bytes_max);
    }
    if (const auto* clients = std::get_if<ClientQuery>(&query)) {
        return list_clients(source, *clients, bytes_max);
    }
    if (const auto* usage = std::get_if<UsageQuery>(&query)) {
        const UsageReport report = source.live.ledger.report(source.caller, usage->guests);
        source.view.meter().add(report.guests.size());
        return QueryAnswer{Status::ok, encode_usage_report(report)};
    }
    if (const auto* members = std::get_if<MembersQuery>(&query)) {
        const auto stored = TRY(source.view.find(StateTable::meta, view_of(governance_key)));
        auto governance = TRY(stored ? consensus::decode_governance(*stored) : consensus::Governance());
        if (!members->retractions) {
            governance.retractions.clear();  // Releases up to 0.3.0 cannot decode them.
        }
        return QueryAnswer{Status::ok, consensus::encode_governance(governance)};
    }
    if (const auto* approval = std::get_if<ApprovalQuery>(&query)) {
        return ApprovalLookup(source).answer(*approval);
    }
    if (const auto* proposals = std::get_if<ProposalQuery>(&query)) {
        return QueryAnswer{Status::ok,
                           encode_proposal_report(source.live.proposals.list(*proposals, source.view.meter()))};
    }
    if (std::holds_alternative<ShareQuery>(query)) {
        const ClientRecord nobody, &caller = source.caller != nullptr ? *source.caller : nobody;
        const ShareReport report = source.live.journal_shares.report(
            {caller.name, caller.affiliation ? caller.affiliation->organization : ""});
        source.view.meter().add(report.shares.size());
        return QueryAnswer{Status::ok, encode_share_report(report)};
    }
    static_assert(std::variant_size_v<Query> == 9, "a new kind of query needs a branch above");
    return answer_lock(source.view, std::get<LockQuery>(query));
}

Result<Bytes> encoded_answer_to(const QuerySource& source, const Query& query, std::size_t bytes_max) {
    const auto* range = std::get_if<Range>(&query);
    if (range == nullptr) {
        return answer_query(source, query, bytes_max).transform(encode_query_answer);
    }
    const auto found = TRY(source.reader.range(*range, bytes_max));
    return found.status == Status::ok ? encode_range_answer(found.range)
                                      : encode_query_answer(answer_range(source, *range, found));
}

}  // namespace loyal::kvstore
