#include "kvstore/operation/long_keys.h"

#include "kvstore/operation/one_of.h"

namespace loyal::kvstore {

namespace {

struct LongestKey {
    static std::size_t of(const std::optional<Bytes>& end) { return end ? end->size() : 0; }
    static std::size_t of(const std::optional<Fence>& fence) { return fence ? fence->lock.size() : 0; }

    std::size_t operator()(const Put& put) const { return std::max(put.key.size(), of(put.fence)); }
    std::size_t operator()(const Delete& erase) const {
        return std::max({erase.key.size(), of(erase.end), of(erase.fence)});
    }
    std::size_t operator()(const CompareAndSet& cas) const { return std::max(cas.key.size(), of(cas.fence)); }
    std::size_t operator()(const Range& range) const { return std::max(range.begin.size(), of(range.end)); }
    std::size_t operator()(const Txn& txn) const {
        std::size_t longest = 0;
        for (const Compare& compare : txn.compares) {
            longest = std::max({longest, compare.key.size(), of(compare.end)});
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& step : *branch) {
                longest = std::max(longest, std::visit(*this, step));
            }
        }
        return longest;
    }
    std::size_t operator()(const LockAcquire& acquire) const { return acquire.name.size(); }
    std::size_t operator()(const LockRelease& release) const { return release.name.size(); }
    std::size_t operator()(const LockQuery& query) const { return query.name.size(); }
    std::size_t operator()(const ApprovalQuery& query) const { return query.key.size(); }
    std::size_t operator()(const ProposalQuery& query) const { return query.key.size(); }
    std::size_t operator()(const LeaseQuery& query) const { return query.after_key.size(); }
    std::size_t operator()(const RightGrant& grant) const { return grant.prefix.size(); }
    std::size_t operator()(const RightRevoke& revoke) const { return revoke.prefix.size(); }
    std::size_t operator()(const RightSuspend& suspend) const { return suspend.prefix.size(); }
    std::size_t operator()(const OneOf<LeaseGrant, LeaseRevoke, LeaseKeepAlive, Compact, ClientAdd, ClientRemove,
                                       ClientQuery, SnapshotTake, MembersStep, MembersQuery, UsageQuery, GuestLimit,
                                       ProposalStep, ShareQuery, PrefixEncryption> auto&) const {
        return 0;
    }
};

struct BoundShortener {
    static void shorten(Bytes& begin, std::optional<Bytes>& end) {
        if (end) {
            shorten_bounds(begin, *end);
        }
    }

    void operator()(Delete& erase) const { shorten(erase.key, erase.end); }
    void operator()(Range& range) const { shorten(range.begin, range.end); }
    void operator()(Txn& txn) const {
        for (Compare& compare : txn.compares) {
            shorten(compare.key, compare.end);
        }
        for (auto* branch : {&txn.then, &txn.otherwise}) {
            for (TxnOperation& step : *branch) {
                std::visit(*this, step);
            }
        }
    }
    void operator()(LeaseQuery& query) const {
        query.after_key.resize(std::min(query.after_key.size(), limits::key_bytes_max));
    }
    void operator()(OneOf<Put, CompareAndSet, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease,
                          Compact, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery,
                          SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit, ProposalStep,
                          ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption> auto&) const {}
};

}  // namespace

std::size_t longest_key_bytes(const Operation& operation) {
    return std::visit(LongestKey{}, operation);
}

std::size_t longest_key_bytes(const Query& query) {
    return std::visit(LongestKey{}, query);
}

void shorten_bounds(Bytes& begin, Bytes& end, std::size_t key_bytes_max) {
    if (end.size() > key_bytes_max) {
        end = end_of_prefix(ByteView(end).first(key_bytes_max));
    }
    if (begin.size() <= key_bytes_max) {
        return;
    }
    begin.resize(key_bytes_max);
    Bytes next = end_of_prefix(begin);
    if (next.empty() || (!end.empty() && text_of(end) <= text_of(next))) {
        end = begin;  // The range is empty. It keeps its prefix, so that the same permissions cover it.
    } else {
        begin = std::move(next);
    }
}

void shorten_bounds(Operation& operation) {
    std::visit(BoundShortener{}, operation);
}

void shorten_bounds(Query& query) {
    std::visit(BoundShortener{}, query);
}

std::string explain_oversized_key(std::string_view what, std::size_t bytes) {
    return "the " + std::string(what) + " is " + std::to_string(bytes) + " bytes long, but the limit is " +
           std::to_string(limits::tree_key_bytes_max) + " bytes (" + std::to_string(limits::key_bytes_max) +
           " in state format 2); use a shorter one";
}

std::string explain_long_key(std::size_t bytes) {
    return "a key, lock name or prefix is " + std::to_string(bytes) +
           " bytes long, but this cluster has state format 2, which allows at most " +
           std::to_string(limits::key_bytes_max) + "; use a shorter one, or raise the limit to " +
           std::to_string(limits::tree_key_bytes_max) + " with `loyal members set state_format=3`";
}

}  // namespace loyal::kvstore
