// Decodes operations (operation.h). Every size and count is checked against its limit before memory is allocated for
// it.
#include <algorithm>
#include <array>
#include <utility>

#include "base/limits.h"
#include "crypto/identity.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/encrypted_prefixes.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::kvstore {

namespace {

using crypto::CanonicalReader;
using Kind = OperationKind;

std::uint64_t read_positive(CanonicalReader& in) {
    const auto number = in.number<std::uint64_t>();
    if (number == 0) {
        in.reject();
    }
    return number;
}

std::uint64_t read_ttl(CanonicalReader& in) {
    const auto ttl = in.number<std::uint64_t>();
    if (ttl < limits::lease_ttl_ms_min || ttl > limits::lease_ttl_ms_max) {
        in.reject();
    }
    return ttl;
}

std::optional<Fence> read_fence(CanonicalReader& in, std::uint8_t flags) {
    if ((flags & has_fence) == 0) {
        return std::nullopt;
    }
    Fence fence;
    // The second argument of read_key() is `may_be_empty`.
    fence.lock = read_key(in, false);
    fence.token = read_positive(in);
    return fence;
}

Put read_put(CanonicalReader& in, std::uint8_t flags) {
    Put put;
    put.key = read_key(in, false);
    put.value = read_value(in);
    if ((flags & put_has_lease) != 0) {
        put.lease = LeaseId(read_positive(in));
    }
    if ((flags & put_has_ttl) != 0) {
        put.ttl_ms = read_ttl(in);
    }
    put.want_previous = (flags & wants_previous) != 0;
    put.keep_value = (flags & put_keeps_value) != 0;
    put.keep_lease = (flags & put_keeps_lease) != 0;
    const unsigned leases = flags & unsigned{put_has_lease | put_has_ttl | put_keeps_lease};
    // At most one of the three lease flags may be set: x & (x - 1) clears the lowest set bit of x.
    if ((leases & (leases - 1)) != 0 || (put.keep_value && !put.value.empty())) {
        in.reject();
    }
    put.fence = read_fence(in, flags);
    return put;
}

Delete read_delete(CanonicalReader& in, std::uint8_t flags) {
    Delete erase;
    const bool has_end = (flags & delete_has_end) != 0;
    erase.key = read_key(in, has_end);
    if (has_end) {
        erase.end = read_key(in, true);
    }
    erase.fence = read_fence(in, flags);
    erase.want_previous = (flags & wants_previous) != 0;
    return erase;
}

CompareAndSet read_compare_and_set(CanonicalReader& in, std::uint8_t flags) {
    CompareAndSet cas;
    cas.key = read_key(in, false);
    if ((flags & cas_has_expect) != 0) {
        cas.expect = read_value(in);
    }
    if ((flags & cas_has_value) != 0) {
        cas.value = read_value(in);
    }
    cas.fence = read_fence(in, flags);
    return cas;
}

Selection read_selection(CanonicalReader& in) {
    Selection selection;
    selection.order = static_cast<SortBy>(in.number<std::uint8_t>());
    if (selection.order > SortBy::value) {
        in.reject();
    }
    for (Revisions* revisions : {&selection.created, &selection.modified}) {
        revisions->first = Revision(in.number<std::uint64_t>());
        revisions->last = Revision(in.number<std::uint64_t>());
    }
    return selection;
}

Range read_range(CanonicalReader& in, std::uint8_t flags) {
    Range range;
    const bool has_end = (flags & range_has_end) != 0;
    range.begin = read_key(in, has_end);  // a single key is never empty; a range may begin at the first key
    if (has_end) {
        range.end = read_key(in, true);
    }
    range.limit = in.number<std::uint32_t>();
    range.reverse = (flags & range_reverse) != 0;
    range.keys_only = (flags & range_keys_only) != 0;
    range.count_only = (flags & range_count_only) != 0;
    range.history = (flags & range_history) != 0;
    if ((flags & range_has_revision) != 0) {
        range.revision = Revision(read_positive(in));
    }
    if ((flags & range_has_time) != 0) {
        range.at = consensus::Hlc(in.number<std::uint64_t>());
    }
    // This flag has two meanings. In a history query it requests the authors, and the count_only bit then requests the
    // seals instead of a count. In any other range it means that a Selection (sort order and revision filters) follows.
    if ((flags & range_selection_or_authors) != 0) {
        range.authors = range.history;
        range.seals = range.history && range.count_only;
        range.count_only = range.count_only && !range.history;
        range.selection = range.history ? std::nullopt : std::optional(read_selection(in));
    }
    // True for an invalid history query: history is for a single key, and cannot be reversed, counted or read at a
    // time.
    const bool odd_history = range.history && (range.end || range.reverse || range.count_only || range.at);
    if ((range.revision && range.at) || odd_history) {
        in.reject();
    }
    return range;
}

Compare read_compare(CanonicalReader& in) {
    Compare compare;
    const auto first = in.number<std::uint8_t>();
    const bool has_end = (first & compare_has_end) != 0;
    const auto target = static_cast<std::uint8_t>(first & ~compare_has_end);
    const auto relation = in.number<std::uint8_t>();
    if (target < std::to_underlying(CompareTarget::value) || target > std::to_underlying(CompareTarget::lease) ||
        relation < std::to_underlying(Relation::equal) || relation > std::to_underlying(Relation::greater)) {
        in.reject();
    }
    compare.target = static_cast<CompareTarget>(target);
    compare.relation = static_cast<Relation>(relation);
    compare.key = read_key(in, has_end);
    if (has_end) {
        compare.end = read_key(in, true);
    }
    if (compare.target == CompareTarget::value) {
        compare.value = read_value(in);
    } else {
        compare.number = in.number<std::uint64_t>();
    }
    return compare;
}

// Rejects the input if `flags` has a bit set that is not in `known`.
void allow(CanonicalReader& in, std::uint8_t flags, unsigned known) {
    if ((flags & ~known) != 0) {
        in.reject();
    }
}

constexpr unsigned put_flags = put_has_lease | put_has_ttl | has_fence | put_keeps_value | put_keeps_lease;
constexpr unsigned delete_flags = delete_has_end | has_fence;

// `depth` is the number of enclosing transactions. `nodes_left` is the number of operations and nested transactions
// that the outermost transaction may still contain.
Txn read_txn(CanonicalReader& in, std::uint8_t flags, std::size_t depth, std::size_t& nodes_left);

TxnOperation read_txn_operation(CanonicalReader& in, std::size_t depth, std::size_t& nodes_left) {
    const auto kind = static_cast<Kind>(in.number<std::uint8_t>());
    const auto flags = in.number<std::uint8_t>();
    if (kind == Kind::txn && depth <= limits::txn_depth_max) {
        return read_txn(in, flags, depth, nodes_left);
    }
    switch (kind) {
        case Kind::put: allow(in, flags, put_flags | wants_previous); return read_put(in, flags);
        case Kind::erase: allow(in, flags, delete_flags | wants_previous); return read_delete(in, flags);
        case Kind::range: return read_range(in, flags);
        default: in.reject(); return Delete{};
    }
}

Txn read_txn(CanonicalReader& in, std::uint8_t flags, std::size_t depth, std::size_t& nodes_left) {
    allow(in, flags, depth > 0 ? 0U : txn_wants_path);
    Txn txn;
    txn.want_path = (flags & txn_wants_path) != 0;
    const auto compares = in.number<std::uint16_t>();
    const std::array<std::uint16_t, 2> sizes{in.number<std::uint16_t>(), in.number<std::uint16_t>()};
    const std::size_t nodes = std::size_t{sizes[0]} + sizes[1];
    if (std::max({compares, sizes[0], sizes[1]}) > limits::txn_parts_max || nodes > nodes_left) {
        in.reject();
        return txn;
    }
    nodes_left -= nodes;
    for (std::uint16_t i = 0; i < compares && in.ok(); ++i) {
        txn.compares.push_back(read_compare(in));
    }
    for (std::size_t branch = 0; branch < sizes.size(); ++branch) {
        for (std::uint16_t i = 0; i < sizes[branch] && in.ok(); ++i) {
            (branch == 0 ? txn.then : txn.otherwise).push_back(read_txn_operation(in, depth + 1, nodes_left));
        }
    }
    return txn;
}

Txn read_outermost_txn(CanonicalReader& in, std::uint8_t flags) {
    std::size_t nodes_left = limits::txn_nodes_max;
    Txn txn = read_txn(in, flags, 0, nodes_left);
    if (!shape_of(txn).is_within_limits()) {
        in.reject();
    }
    return txn;
}

LeaseGrant read_grant(CanonicalReader& in, std::uint8_t flags) {
    LeaseGrant grant{read_ttl(in)};
    if ((flags & grant_has_id) != 0) {
        grant.id = LeaseId(read_positive(in));
    }
    return grant;
}

LockAcquire read_acquire(CanonicalReader& in) {
    LockAcquire acquire;
    acquire.name = read_key(in, false);
    acquire.lease = LeaseId(read_positive(in));
    const ByteView value = in.sized(limits::lock_value_bytes_max);
    acquire.value.assign(value.begin(), value.end());
    return acquire;
}

LockRelease read_release(CanonicalReader& in) {
    LockRelease release;
    release.name = read_key(in, false);
    release.lease = LeaseId(read_positive(in));
    return release;
}

LeaseQuery read_lease_query(CanonicalReader& in, std::uint8_t flags) {
    LeaseQuery query;
    query.lease = LeaseId(in.number<std::uint64_t>());
    query.after = LeaseId(in.number<std::uint64_t>());
    query.limit = in.number<std::uint32_t>();
    if ((flags & lease_query_after_key) != 0) {
        query.after_key = read_key(in, false);
    }
    if (query.lease.value != 0 ? query.after.value != 0 : !query.after_key.empty()) {
        in.reject();
    }
    return query;
}

// Reads a client name. `may_be_empty` is set for the start position of a client listing.
std::string read_name(CanonicalReader& in, bool may_be_empty = false) {
    const auto size = in.number<std::uint8_t>();
    std::string name = string_of(in.raw(std::min<std::size_t>(size, limits::client_name_bytes_max + 1)));
    if (!(may_be_empty && name.empty()) && !crypto::is_valid_key_name(name)) {
        in.reject();
    }
    return name;
}

ClientAdd read_client_add(CanonicalReader& in) {
    ClientAdd add;
    add.name = read_name(in);
    const ByteView key = in.raw(add.key.bytes.size());
    std::ranges::copy(key, add.key.bytes.begin());
    return add;
}

template <class Right>
Right read_right(CanonicalReader& in) {
    Right right;
    right.client = read_name(in);
    right.prefix = read_key(in, true);
    right.rights = in.number<std::uint8_t>();
    if (!are_valid_rights(right.rights, right.prefix)) {
        in.reject();
    }
    return right;
}

RightSuspend read_right_suspend(CanonicalReader& in, std::uint8_t flags) {
    auto suspend = read_right<RightSuspend>(in);
    suspend.resume = flags != 0;
    return suspend;
}

PrefixEncryption read_prefix_encryption(CanonicalReader& in, std::uint8_t flags) {
    allow(in, flags, encryption_removes);
    const ByteView prefix = read_short(in);
    if (prefix.size() > encrypted_prefix_bytes_max) {
        in.reject();
    }
    return {{prefix.begin(), prefix.end()}, flags != 0};
}

GuestLimit read_guest_limit(CanonicalReader& in, std::uint8_t flags) {
    GuestLimit limit{read_name(in, true)};
    if (flags != 0) {
        limit.bytes = in.number<std::uint64_t>();
    }
    return limit;
}

ClientQuery read_client_query(CanonicalReader& in, std::uint8_t flags) {
    ClientQuery query;
    query.suspended = flags != 0;
    query.after = read_name(in, true);
    query.limit = in.number<std::uint32_t>();
    return query;
}

MembersStep read_members_step(CanonicalReader& in, std::uint8_t flags) {
    allow(in, flags, static_cast<unsigned>(MembersStep::Kind::ready));
    MembersStep step{static_cast<MembersStep::Kind>(flags)};
    if (step.kind == MembersStep::Kind::propose) {
        const ByteView configuration = in.sized(limits::configuration_bytes_max);
        step.roster.assign(configuration.begin(), configuration.end());
    } else {
        step.change = in.digest();
    }
    if (step.kind == MembersStep::Kind::ready) {
        // The random ID of the replica's data directory.
        step.folder = in.digest();
    } else if (step.kind != MembersStep::Kind::withdraw) {
        step.approval = in.signature();
    }
    return step;
}

ProposalStep read_proposal_step(CanonicalReader& in, std::uint8_t flags) {
    ProposalStep step{static_cast<ProposalStep::Kind>(flags), read_key(in, false)};
    if (step.kind == ProposalStep::Kind::propose) {
        step.proposal = read_value(in);
    } else if (step.kind > ProposalStep::Kind::reject) {
        in.reject();
    }
    return step;
}

ProposalQuery read_proposal_query(CanonicalReader& in, std::uint8_t flags) {
    allow(in, flags, proposal_query_is_prefix | proposal_query_has_value_bytes);
    ProposalQuery query{read_key(in, false), read_key(in, false), (flags & proposal_query_is_prefix) != 0,
                        Revision(in.number<std::uint64_t>()), in.number<std::uint32_t>()};
    if ((flags & proposal_query_has_value_bytes) != 0) {
        query.value_bytes = in.number<std::uint32_t>();
    }
    if (query.rule_prefix.size() > rule_prefix_bytes_max || query.limit > limits::range_items_max) {
        in.reject();
    }
    return query;
}

}  // namespace

Operation read_operation(CanonicalReader& in) {
    const auto kind = in.number<std::uint8_t>();
    const auto flags = in.number<std::uint8_t>();
    switch (static_cast<Kind>(kind)) {
        case Kind::put: allow(in, flags, put_flags); return read_put(in, flags);
        case Kind::erase: allow(in, flags, delete_flags); return read_delete(in, flags);
        case Kind::compare_and_set:
            allow(in, flags, cas_has_expect | cas_has_value | has_fence);
            return read_compare_and_set(in, flags);
        case Kind::range: return read_range(in, flags);
        case Kind::txn: return read_outermost_txn(in, flags);
        case Kind::lease_grant: allow(in, flags, grant_has_id); return read_grant(in, flags);
        case Kind::compact:
            allow(in, flags, compact_keeps_changes | compact_erases);
            return Compact{Revision(read_positive(in)), (flags & compact_keeps_changes) != 0,
                           (flags & compact_erases) != 0};
        case Kind::snapshot_take: allow(in, flags, snapshot_for_proof); return SnapshotTake{flags != 0};
        case Kind::members_step: return read_members_step(in, flags);
        case Kind::proposal_step: return read_proposal_step(in, flags);
        case Kind::lease_query: allow(in, flags, lease_query_after_key); return read_lease_query(in, flags);
        case Kind::client_query: allow(in, flags, client_query_suspended); return read_client_query(in, flags);
        case Kind::members_query: allow(in, flags, members_query_retractions); return MembersQuery{flags != 0};
        case Kind::approval_query:
            allow(in, flags, approval_query_rejections);
            return ApprovalQuery{read_key(in, false), Revision(in.number<std::uint64_t>()), flags != 0};
        case Kind::proposal_query: return read_proposal_query(in, flags);
        case Kind::usage_query: allow(in, flags, usage_query_guests); return UsageQuery{flags != 0};
        case Kind::right_suspend: allow(in, flags, suspend_resumes); return read_right_suspend(in, flags);
        case Kind::guest_limit: allow(in, flags, guest_limit_has_bytes); return read_guest_limit(in, flags);
        case Kind::prefix_encryption: return read_prefix_encryption(in, flags);
        default: allow(in, flags, 0); break;
    }
    switch (static_cast<Kind>(kind)) {
        case Kind::lease_revoke: return LeaseRevoke{LeaseId(read_positive(in))};
        case Kind::lease_keep_alive: return LeaseKeepAlive{LeaseId(read_positive(in))};
        case Kind::lock_acquire: return read_acquire(in);
        case Kind::lock_release: return read_release(in);
        case Kind::lock_query: return LockQuery{read_key(in, false)};
        case Kind::share_query: return ShareQuery{};
        case Kind::client_add: return read_client_add(in);
        case Kind::client_remove: return ClientRemove{read_name(in)};
        case Kind::right_grant: return read_right<RightGrant>(in);
        case Kind::right_revoke: return read_right<RightRevoke>(in);
        default: in.reject(); return Delete{};
    }
}

Result<std::vector<EncodedOperation>> decode_operations(ByteView bytes, std::size_t count) {
    if (count == 0 || count > limits::envelope_ops_max) {
        return fail(Errc::invalid_argument, "an envelope must hold 1 to " + std::to_string(limits::envelope_ops_max) +
                                                " operations, not " + std::to_string(count));
    }
    if (bytes.size() > limits::envelope_bytes_max) {
        return fail(Errc::invalid_argument, "the envelope's operations are " + std::to_string(bytes.size()) +
                                                " bytes long; at most " + std::to_string(limits::envelope_bytes_max) +
                                                " are allowed");
    }
    CanonicalReader in(bytes);
    std::vector<EncodedOperation> operations;
    operations.reserve(count);
    for (std::size_t i = 0; i < count && in.ok(); ++i) {
        const ByteView rest = bytes.last(in.left());
        Operation operation = read_operation(in);
        operations.push_back({std::move(operation), rest.first(rest.size() - in.left())});
    }
    if (!in.ok()) {
        return fail(Errc::invalid_argument, "operation " + std::to_string(operations.size()) + " of " +
                                                std::to_string(count) + " is malformed or has an oversized field");
    }
    if (!in.finish()) {
        return fail(Errc::invalid_argument,
                    "the envelope has " + std::to_string(in.left()) + " extra bytes after its last operation");
    }
    return operations;
}

Result<Query> decode_query(ByteView bytes) {
    CanonicalReader in(bytes);
    Operation operation = read_operation(in);
    if (!in.finish() || !is_query(operation)) {
        return fail(Errc::invalid_argument, "malformed query");
    }
    return to_query(std::move(operation));
}

}  // namespace loyal::kvstore
