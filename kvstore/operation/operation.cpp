#include "kvstore/operation/operation.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/operation/operation_codec.h"

namespace loyal::kvstore {

namespace {

using crypto::CanonicalWriter;
using Kind = OperationKind;

std::uint8_t flags_of(std::initializer_list<std::pair<bool, std::uint8_t>> flags) {
    unsigned all = 0;
    for (const auto& [set, flag] : flags) {
        all |= set ? flag : 0U;
    }
    return static_cast<std::uint8_t>(all);
}

void write_head(CanonicalWriter& out, Kind kind, std::uint8_t flags = 0) {
    out.number(std::to_underlying(kind)).number(flags);
}

void write_name(CanonicalWriter& out, const std::string& name) {
    LOYAL_ASSERT(name.size() <= limits::client_name_bytes_max, "a client name must be validated before it is encoded");
    out.number(static_cast<std::uint8_t>(name.size())).raw(view_of(name));
}

void write_fence(CanonicalWriter& out, const std::optional<Fence>& fence) {
    if (fence) {
        write_key(out, fence->lock);
        out.number(fence->token);
    }
}

struct Encoder {
    CanonicalWriter& out;

    void operator()(const Put& put) const {
        write_head(out, Kind::put,
                   flags_of({{put.lease.value != 0, put_has_lease},
                             {put.ttl_ms != 0, put_has_ttl},
                             {put.fence.has_value(), has_fence},
                             {put.want_previous, wants_previous},
                             {put.keep_value, put_keeps_value},
                             {put.keep_lease, put_keeps_lease}}));
        write_key(out, put.key);
        out.sized(put.value);
        if (put.lease.value != 0) {
            out.number(put.lease.value);
        }
        if (put.ttl_ms != 0) {
            out.number(put.ttl_ms);
        }
        write_fence(out, put.fence);
    }
    void operator()(const Delete& erase) const {
        write_head(out, Kind::erase,
                   flags_of({{erase.end.has_value(), delete_has_end},
                             {erase.fence.has_value(), has_fence},
                             {erase.want_previous, wants_previous}}));
        write_key(out, erase.key);
        if (erase.end) {
            write_key(out, *erase.end);
        }
        write_fence(out, erase.fence);
    }
    void operator()(const CompareAndSet& cas) const {
        write_head(out, Kind::compare_and_set,
                   flags_of({{cas.expect.has_value(), cas_has_expect},
                             {cas.value.has_value(), cas_has_value},
                             {cas.fence.has_value(), has_fence}}));
        write_key(out, cas.key);
        if (cas.expect) {
            out.sized(*cas.expect);
        }
        if (cas.value) {
            out.sized(*cas.value);
        }
        write_fence(out, cas.fence);
    }
    void operator()(const Range& range) const {
        write_head(out, Kind::range,
                   flags_of({{range.end.has_value(), range_has_end},
                             {range.reverse, range_reverse},
                             {range.keys_only, range_keys_only},
                             {range.count_only || range.seals, range_count_only},
                             {range.revision.has_value(), range_has_revision},
                             {range.at.has_value(), range_has_time},
                             {range.history, range_history},
                             {range.selection || range.authors, range_selection_or_authors}}));
        write_key(out, range.begin);
        if (range.end) {
            write_key(out, *range.end);
        }
        out.number(range.limit);
        if (range.revision) {
            out.number(range.revision->value);
        }
        if (range.at) {
            out.number(range.at->packed);
        }
        if (range.selection) {
            const auto& [order, created, modified] = *range.selection;
            out.numbers(static_cast<std::uint8_t>(order), created.first.value, created.last.value, modified.first.value,
                        modified.last.value);
        }
    }
    void operator()(const Txn& txn) const {
        write_head(out, Kind::txn, flags_of({{txn.want_path, txn_wants_path}}));
        out.number(static_cast<std::uint16_t>(txn.compares.size()));
        out.number(static_cast<std::uint16_t>(txn.then.size()));
        out.number(static_cast<std::uint16_t>(txn.otherwise.size()));
        for (const Compare& compare : txn.compares) {
            out.number(flags_of(
                {{true, static_cast<std::uint8_t>(compare.target)}, {compare.end.has_value(), compare_has_end}}));
            out.number(static_cast<std::uint8_t>(compare.relation));
            write_key(out, compare.key);
            if (compare.end) {
                write_key(out, *compare.end);
            }
            compare.target == CompareTarget::value ? out.sized(compare.value) : out.number(compare.number);
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& operation : *branch) {
                std::visit(*this, operation);
            }
        }
    }
    void operator()(const LeaseGrant& grant) const {
        write_head(out, Kind::lease_grant, flags_of({{grant.id.value != 0, grant_has_id}}));
        out.number(grant.ttl_ms);
        if (grant.id.value != 0) {
            out.number(grant.id.value);
        }
    }
    void operator()(const LeaseRevoke& revoke) const {
        write_head(out, Kind::lease_revoke);
        out.number(revoke.lease.value);
    }
    void operator()(const LeaseKeepAlive& keep) const {
        write_head(out, Kind::lease_keep_alive);
        out.number(keep.lease.value);
    }
    void operator()(const LockAcquire& acquire) const {
        write_head(out, Kind::lock_acquire);
        write_key(out, acquire.name);
        out.number(acquire.lease.value).sized(acquire.value);
    }
    void operator()(const LockRelease& release) const {
        write_head(out, Kind::lock_release);
        write_key(out, release.name);
        out.number(release.lease.value);
    }
    void operator()(const Compact& compact) const {
        write_head(out, Kind::compact,
                   flags_of({{compact.keep_changes, compact_keeps_changes}, {compact.erase, compact_erases}}));
        out.number(compact.revision.value);
    }
    void operator()(const LeaseQuery& query) const {
        write_head(out, Kind::lease_query, flags_of({{!query.after_key.empty(), lease_query_after_key}}));
        out.number(query.lease.value).number(query.after.value).number(query.limit);
        if (!query.after_key.empty()) {
            write_key(out, query.after_key);
        }
    }
    void operator()(const LockQuery& query) const {
        write_head(out, Kind::lock_query);
        write_key(out, query.name);
    }
    void operator()(const ClientAdd& add) const {
        write_head(out, Kind::client_add);
        write_name(out, add.name);
        out.raw(add.key.bytes);
    }
    void operator()(const ClientRemove& remove) const {
        write_head(out, Kind::client_remove);
        write_name(out, remove.name);
    }
    void operator()(const RightGrant& grant) const { write_right(Kind::right_grant, grant); }
    void operator()(const RightRevoke& revoke) const { write_right(Kind::right_revoke, revoke); }
    void operator()(const ClientQuery& query) const {
        write_head(out, Kind::client_query, flags_of({{query.suspended, client_query_suspended}}));
        write_name(out, query.after);
        out.number(query.limit);
    }
    void operator()(const SnapshotTake& take) const {
        write_head(out, Kind::snapshot_take, take.for_proof ? snapshot_for_proof : 0);
    }
    void operator()(const MembersStep& step) const {
        write_head(out, Kind::members_step, std::to_underlying(step.kind));
        switch (step.kind) {
            case MembersStep::Kind::propose: out.sized(step.roster).signature(step.approval); break;
            case MembersStep::Kind::approve: out.digest(step.change).signature(step.approval); break;
            case MembersStep::Kind::withdraw: out.digest(step.change); break;
            case MembersStep::Kind::ready: out.digest(step.change).digest(step.folder); break;
        }
    }
    void operator()(const MembersQuery& query) const {
        write_head(out, Kind::members_query, flags_of({{query.retractions, members_query_retractions}}));
    }
    void operator()(const ApprovalQuery& query) const {
        write_head(out, Kind::approval_query, flags_of({{query.rejections, approval_query_rejections}}));
        write_key(out, query.key);
        out.number(query.revision.value);
    }
    void operator()(const ProposalQuery& query) const {
        write_head(out, Kind::proposal_query,
                   flags_of({{query.is_prefix, proposal_query_is_prefix},
                             {query.value_bytes.has_value(), proposal_query_has_value_bytes}}));
        write_key(out, query.rule_prefix);
        write_key(out, query.key);
        out.numbers(query.after.value, query.limit);
        if (query.value_bytes) {
            out.number(*query.value_bytes);
        }
    }
    void operator()(const ShareQuery&) const { write_head(out, Kind::share_query, 0); }
    void operator()(const UsageQuery& query) const {
        write_head(out, Kind::usage_query, flags_of({{query.guests, usage_query_guests}}));
    }
    void operator()(const RightSuspend& suspend) const {
        write_right(Kind::right_suspend, suspend, flags_of({{suspend.resume, suspend_resumes}}));
    }
    void operator()(const GuestLimit& limit) const {
        write_head(out, Kind::guest_limit, flags_of({{limit.bytes.has_value(), guest_limit_has_bytes}}));
        write_name(out, limit.guest);
        if (limit.bytes) {
            out.number(*limit.bytes);
        }
    }
    void operator()(const PrefixEncryption& change) const {
        write_head(out, Kind::prefix_encryption, flags_of({{change.remove, encryption_removes}}));
        write_short(out, change.prefix);
    }
    void operator()(const ProposalStep& step) const {
        write_head(out, Kind::proposal_step, std::to_underlying(step.kind));
        write_key(out, step.key);
        if (step.kind == ProposalStep::Kind::propose) {
            out.sized(step.proposal);
        }
    }

 private:
    template <class Right>
    void write_right(Kind kind, const Right& right, std::uint8_t flags = 0) const {
        write_head(out, kind, flags);
        write_name(out, right.client);
        write_key(out, right.prefix);
        out.number(right.rights);
    }
};

template <class Type, class Variant>
constexpr bool is_alternative = false;
template <class Type, class... Types>
constexpr bool is_alternative<Type, std::variant<Types...>> = (std::is_same_v<Type, Types> || ...);

}  // namespace

bool is_query(const Operation& operation) {
    return std::visit([]<class Each>(const Each&) { return is_alternative<Each, Query>; }, operation);
}

Operation to_operation(Query query) {
    return std::visit([](auto&& each) -> Operation { return std::forward<decltype(each)>(each); }, std::move(query));
}

Query to_query(Operation operation) {
    LOYAL_ASSERT(is_query(operation), "only a read-only operation can be converted to a query");
    const auto convert = []<class Each>(Each& each) -> Query {
        if constexpr (is_alternative<Each, Query>) {
            return std::move(each);
        } else {
            return {};
        }
    };
    return std::visit(convert, operation);
}

bool covers(ByteView begin, const std::optional<Bytes>& end, ByteView key) {
    const auto less = [](ByteView a, ByteView b) { return std::ranges::lexicographical_compare(a, b); };
    if (!end) {
        return std::ranges::equal(key, begin);
    }
    return !less(key, begin) && (end->empty() || less(key, *end));
}

Bytes end_of_prefix(ByteView prefix) {
    Bytes end(prefix.begin(), prefix.end());
    while (!end.empty() && end.back() == 0xFF) {
        end.pop_back();
    }
    if (!end.empty()) {
        ++end.back();
    }
    return end;
}

Bytes key_after(ByteView key) {
    if (key.size() >= limits::tree_key_bytes_max) {
        return end_of_prefix(key.first(limits::tree_key_bytes_max));
    }
    Bytes next(key.begin(), key.end());
    next.push_back(0);
    return next;
}

Bytes encode_operation(const Operation& operation) {
    CanonicalWriter out;
    std::visit(Encoder{out}, operation);
    return out.take();
}

Bytes encode_operations(const std::vector<Operation>& operations) {
    CanonicalWriter out;
    for (const Operation& operation : operations) {
        std::visit(Encoder{out}, operation);
    }
    return out.take();
}

Bytes encode_query(const Query& query) {
    return encode_operations({to_operation(query)});
}

}  // namespace loyal::kvstore
