#include "kvstore/operation/encrypted_prefixes.h"

#include <algorithm>
#include <iterator>

#include "crypto/encrypted_value.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/proposal.h"

namespace loyal::kvstore {
namespace {

EncryptedPrefixes::const_iterator first_prefix_after(const EncryptedPrefixes& list, ByteView key) {
    return std::ranges::upper_bound(list, text_of(key), {},
                                    [](const EncryptedPrefix& each) { return text_of(each.prefix); });
}

struct ExposedPrefix {
    const EncryptedPrefixes& list;
    const EncryptedPrefix* found = nullptr;

    void check(ByteView key, ByteView value) {
        if (found == nullptr && !crypto::has_encrypted_value_marker(value)) {
            found = encrypted_prefix_of(list, key);
        }
    }
    // Clients do not encrypt an empty value that is only compared, or that of a lock.
    void check_unless_empty(ByteView key, ByteView value) {
        if (!value.empty()) {
            check(key, value);
        }
    }

    void operator()(const Put& put) {
        if (!put.keep_value) {
            check(put.key, put.value);
        }
    }
    void operator()(const CompareAndSet& cas) {
        if (cas.expect) {
            check_unless_empty(cas.key, *cas.expect);
        }
        if (cas.value) {
            check(cas.key, *cas.value);
        }
    }
    void operator()(const Txn& txn) {
        for (const Compare& compare : txn.compares) {
            check_unless_empty(compare.key, compare.value);
            if (const auto next = first_prefix_after(list, compare.key);
                next != list.end() && covers(compare.key, compare.end, next->prefix)) {
                check_unless_empty(next->prefix, compare.value);
            }
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& step : *branch) {
                std::visit(*this, step);
            }
        }
    }
    void operator()(const LockAcquire& acquire) { check_unless_empty(acquire.name, acquire.value); }
    void operator()(const ProposalStep& step) {
        const Result<Proposal> proposal = decode_proposal(step.proposal);
        if (const KeyChange* change = proposal ? proposal->key_change() : nullptr; change != nullptr && change->value) {
            check(change->key, *change->value);
        }
    }
    void operator()(const OneOf<Delete, Range, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockRelease, Compact,
                                LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery,
                                SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit,
                                ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption> auto&) {}
};

}  // namespace

Bytes encode_encrypted_prefixes(const EncryptedPrefixes& list) {
    crypto::CanonicalWriter out;
    for (const EncryptedPrefix& each : list) {
        write_short(out, each.prefix);
        out.number(static_cast<std::uint8_t>(each.has_several_writers));
    }
    return out.take();
}

Result<EncryptedPrefixes> decode_encrypted_prefixes(ByteView bytes) {
    EncryptedPrefixes list;
    crypto::CanonicalReader in(bytes);
    std::size_t counted = 0;
    for (std::size_t read = 0; read < bytes.size();) {
        const ByteView prefix = read_short(in);
        const auto flag = in.number<std::uint8_t>();
        read += prefix.size() + 2;
        counted += prefix.size() + encrypted_prefix_overhead_bytes;
        if (!in.ok() || flag > 1 || prefix.size() > encrypted_prefix_bytes_max || counted > encrypted_list_bytes_max ||
            (!list.empty() && text_of(prefix.first(std::min(prefix.size(), list.back().prefix.size()))) <=
                                  text_of(list.back().prefix))) {
            return fail(Errc::invalid_argument, "malformed list of encrypted prefixes");
        }
        list.push_back({{prefix.begin(), prefix.end()}, flag == 1});
    }
    return list;
}

const EncryptedPrefix* encrypted_prefix_of(const EncryptedPrefixes& list, ByteView key) {
    const auto after = first_prefix_after(list, key);
    return after != list.begin() && text_of(key).starts_with(text_of(std::prev(after)->prefix)) ? &*std::prev(after)
                                                                                                : nullptr;
}

const EncryptedPrefix* exposed_by(const EncryptedPrefixes& list, const Operation& operation) {
    ExposedPrefix exposed{list};
    if (!list.empty()) {
        std::visit(exposed, operation);
    }
    return exposed.found;
}

}  // namespace loyal::kvstore
