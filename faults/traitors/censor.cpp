// The Byzantine behavior `censor`: ignores one victim and serves all other requests normally. As primary, the replica
// never proposes the victim's envelopes, and as a backup replica it does not forward them. It also drops the victim's
// reads. Only the fairness timeout (T5) and the other replicas' responses help the victim. The victim is either a
// client (client:NAME or client:HEX) or all keys with a given prefix (key:PREFIX, or just PREFIX).
#include <algorithm>

#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation.h"

namespace loyal::faults {
namespace {

constexpr std::string_view client_mark = "client:";
constexpr std::string_view key_mark = "key:";

struct Victim {
    std::set<consensus::ClientId> clients;
    Bytes key_prefix;  // empty if the victim is a client
};

// Collects the keys and lock names that an operation refers to.
struct KeysOf {
    std::vector<Bytes>& keys;

    void operator()(const kvstore::Put& put) const { keys.push_back(put.key); }
    void operator()(const kvstore::Delete& erase) const { keys.push_back(erase.key); }
    void operator()(const kvstore::CompareAndSet& cas) const { keys.push_back(cas.key); }
    void operator()(const kvstore::Range& range) const { keys.push_back(range.begin); }
    void operator()(const kvstore::Txn& txn) const {
        for (const kvstore::Compare& compare : txn.compares) {
            keys.push_back(compare.key);
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const kvstore::TxnOperation& operation : *branch) {
                std::visit(*this, operation);
            }
        }
    }
    void operator()(const kvstore::LockAcquire& acquire) const { keys.push_back(acquire.name); }
    void operator()(const kvstore::LockRelease& release) const { keys.push_back(release.name); }
    void operator()(const kvstore::LockQuery& query) const { keys.push_back(query.name); }
    void operator()(
        const kvstore::OneOf<kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive, kvstore::Compact,
                             kvstore::LeaseQuery, kvstore::ClientAdd, kvstore::ClientRemove, kvstore::RightGrant,
                             kvstore::RightRevoke, kvstore::ClientQuery, kvstore::SnapshotTake, kvstore::MembersStep,
                             kvstore::MembersQuery, kvstore::UsageQuery, kvstore::RightSuspend, kvstore::GuestLimit,
                             kvstore::ProposalStep, kvstore::ApprovalQuery, kvstore::ProposalQuery, kvstore::ShareQuery,
                             kvstore::PrefixEncryption> auto&) const {}
};

std::vector<Bytes> keys_of(const kvstore::Operation& operation) {
    std::vector<Bytes> keys;
    std::visit(KeysOf{keys}, operation);
    return keys;
}

class Censor final : public FaultModel {
 public:
    explicit Censor(Victim victim) : victim_(std::move(victim)) {}

    [[nodiscard]] std::vector<crypto::Verified<consensus::Envelope>> submit(
        crypto::Verified<consensus::Envelope> envelope) override {
        return is_victims(*envelope) ? std::vector<crypto::Verified<consensus::Envelope>>() : one(std::move(envelope));
    }
    [[nodiscard]] std::vector<PeerSend> to_peer(PeerSend send) override {
        const auto* relay = std::get_if<consensus::Relay>(&send.message);
        return relay != nullptr && is_victims(relay->envelope) ? std::vector<PeerSend>() : one(std::move(send));
    }
    [[nodiscard]] bool from_client(const consensus::ClientId& client, const wire::Read& request) override {
        return !victim_.clients.contains(client) && !touches_victim(kvstore::to_operation(request.query));
    }

 private:
    [[nodiscard]] bool is_victims(const Bytes& key) const {
        const Bytes& prefix = victim_.key_prefix;
        return !prefix.empty() && std::ranges::starts_with(key, prefix);
    }
    [[nodiscard]] bool is_victims(const consensus::Envelope& envelope) const {
        if (victim_.clients.contains(envelope.client)) {
            return true;
        }
        const auto operations = kvstore::decode_operations(envelope.operations, envelope.count);
        return operations &&
               std::ranges::any_of(*operations, [this](const auto& each) { return touches_victim(each.operation); });
    }
    [[nodiscard]] bool touches_victim(const kvstore::Operation& operation) const {
        const std::vector<Bytes> keys = keys_of(operation);
        return std::ranges::any_of(keys, [this](const Bytes& key) { return is_victims(key); });
    }
    Victim victim_;
};

Result<void> check_victim(const std::string& argument) {
    if (argument == client_mark || argument == key_mark) {
        return fail(Errc::invalid_argument, faults::quoted(argument) +
                                                " is incomplete; use client:NAME, client:HEX, "
                                                "key:PREFIX or just PREFIX");
    }
    return {};
}

Result<std::unique_ptr<FaultModel>> make_censor(const FaultContext& context, const std::string& argument) {
    Victim victim;
    if (argument.starts_with(client_mark)) {
        victim.clients = TRY(clients_named(context, std::string_view(argument).substr(client_mark.size())));
    } else {
        const std::string_view text = argument;
        victim.key_prefix = bytes_of(text.starts_with(key_mark) ? text.substr(key_mark.size()) : text);
    }
    return std::make_unique<Censor>(std::move(victim));
}

}  // namespace

const BehaviourKind traitors::censor{
    {"censor", "client:CLIENT|key:PREFIX", "ignores the requests of one client, or all requests for keys with a prefix",
     "ignores some requests", "key:meeting"},
    make_censor,
    check_victim,
    {"a request from that client, or for a key with that prefix"}};

}  // namespace loyal::faults
