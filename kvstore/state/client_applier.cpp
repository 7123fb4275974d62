// Applies the operations that change clients and what they may do (rights.h). The caller's own permission to make the
// change has already been checked (operation_rights.cpp), except for the organization of the changed client.
#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/remaining_grants.h"
#include "kvstore/state/operation_applier.h"
#include "kvstore/state/queries.h"

namespace loyal::kvstore {

namespace {

Applied done(Status status) {
    return {status, {}, false};
}

// Each organization gets an equal share of the cluster's clients, and one share is left for approved changes.
bool is_at_client_limit(const ClientDirectory& clients, const std::string& organization,
                        const consensus::Policy& policy) {
    const auto own = std::ranges::count_if(
        clients.all(), [&](const auto& each) { return each.second.affiliation->organization == organization; });
    return static_cast<std::size_t>(own) >= limits::known_clients_max / (policy.organizations.size() + 1);
}

// A record can have 64 long prefixes, and changing it copies all of them.
ClientRecord copy_to_change(StateWriter& writer, const consensus::ClientId& id) {
    const ClientRecord& client = *writer.clients().find(id);
    if (writer.feature_version() >= consensus::feature_version_organization_limits) {
        std::uint64_t bytes = 0;
        for (const Grant& grant : client.grants) {
            bytes += grant.prefix.size();
        }
        writer.meter().add(bytes / price::result_bytes_per_unit);
    }
    return client;
}

// Stores a client that has lost `rights` on `prefix`, and tells a caller that cannot look it up what remains.
Applied put_restricted(StateWriter& writer, const consensus::ClientId& caller, const consensus::ClientId& id,
                       ClientRecord client, ByteView prefix, std::uint8_t rights) {
    Applied applied = done(Status::ok);
    if (writer.feature_version() >= consensus::feature_version_replaced_approvers &&
        !may_inspect(*writer.clients().find(caller))) {
        applied.result = encode_remaining_grant(remaining_grants(client, prefix, rights));
    }
    writer.put_client(id, std::move(client));
    return applied;
}

}  // namespace

bool OperationApplier::may_change(const Caller& caller, const consensus::ClientId& client) const {
    const std::optional<Affiliation>& own = writer_.clients().find(caller.client)->affiliation;
    return !own || own->organization == writer_.clients().find(client)->affiliation->organization;
}

Result<Applied> OperationApplier::add(const Caller& caller, const ClientAdd& add) {
    const ClientDirectory& clients = writer_.clients();
    const consensus::ClientId id = consensus::client_id_of(add.key);
    if (clients.find_name(add.name) || clients.find(id) != nullptr) {
        return done(Status::exists);
    }
    if (clients.all().size() >= limits::known_clients_max) {
        return done(Status::exhausted);
    }
    ClientRecord client{add.name, add.key, {}};
    if (const consensus::Policy* policy = governor_.policy()) {
        client.affiliation = Affiliation{clients.find(caller.client)->affiliation->organization};
        writer_.meter().add(clients.all().size() / price::entries_per_unit);
        if (writer_.feature_version() >= consensus::feature_version_shared_records &&
            is_foreign_name(add.name, client.affiliation->organization, *policy)) {
            return done(Status::exists);
        }
        if (is_at_client_limit(clients, client.affiliation->organization, *policy)) {
            return done(Status::exhausted);
        }
    }
    writer_.put_client(id, std::move(client));
    return done(Status::ok);
}

// Removes every client with that name, so that none of the name's keys stays valid (see clients_named).
Result<Applied> OperationApplier::remove(const Caller& caller, const ClientRemove& remove) {
    const ClientDirectory& clients = writer_.clients();
    const std::vector<consensus::ClientId> ids = clients_named(clients, remove.name, writer_.feature_version());
    if (ids.empty()) {
        return done(Status::no_client);
    }
    writer_.meter().add(clients.all().size() / price::entries_per_unit);  // for counting the operators
    std::size_t operators = 0;
    for (const consensus::ClientId& id : ids) {
        const ClientRecord& client = *clients.find(id);
        if (!may_change(caller, id)) {
            return done(Status::denied);
        }
        if (client.affiliation
                ? client.affiliation->approves
                : is_operator(client) && (++operators == clients.operators() || governor_.needs(client.key))) {
            return done(Status::last_operator);
        }
    }
    for (const consensus::ClientId& id : ids) {
        writer_.remove_client(id);
    }
    return done(Status::ok);
}

Result<Applied> OperationApplier::grant(const Caller& caller, const RightGrant& grant) {
    const auto id = writer_.clients().find_name(grant.client);
    if (!id) {
        return done(Status::no_client);
    }
    if (!may_change(caller, *id)) {
        return done(Status::denied);
    }
    ClientRecord client = copy_to_change(writer_, *id);
    const auto left = writer_.left_for(*id);
    const std::size_t grants_before = client.grants.size();
    add_rights(client, grant.prefix, grant.rights);
    const bool is_too_large = left && client.grants.size() > grants_before && grant.prefix.size() >= left->client_bytes;
    if (client.grants.size() > limits::grants_per_client_max || is_too_large) {
        return done(Status::exhausted);
    }
    writer_.put_client(*id, std::move(client));
    return done(Status::ok);
}

Result<Applied> OperationApplier::revoke(const Caller& caller, const RightRevoke& revoke) {
    const auto id = writer_.clients().find_name(revoke.client);
    if (!id) {
        return done(Status::no_client);
    }
    const bool owns_prefix = writer_.limits_organizations() &&
                             may(*writer_.clients().find(caller.client), {revoke.prefix, std::nullopt}, right_admin);
    if (!owns_prefix && !may_change(caller, *id)) {
        return done(Status::denied);
    }
    ClientRecord client = copy_to_change(writer_, *id);
    writer_.meter().add(writer_.clients().all().size() / price::entries_per_unit);  // for counting the operators
    const bool was_operator = is_operator(client);
    if (!take_rights(client, revoke.prefix, revoke.rights)) {
        return done(Status::no_client);
    }
    if (governor_.policy() != nullptr && is_irrevocable(client, revoke.prefix, *governor_.policy())) {
        return done(Status::last_operator);
    }
    if (was_operator && !is_operator(client) && (writer_.clients().operators() == 1 || governor_.needs(client.key))) {
        return done(Status::last_operator);
    }
    return put_restricted(writer_, caller.client, *id, std::move(client), revoke.prefix, revoke.rights);
}

Result<Applied> OperationApplier::suspend(const Caller& caller, const RightSuspend& suspend) {
    const auto id = writer_.clients().find_name(suspend.client);
    if (!id) {
        return done(Status::no_client);
    }
    ClientRecord client = copy_to_change(writer_, *id);
    if (!set_suspended(client, suspend.prefix, suspend.rights, !suspend.resume)) {
        return done(Status::no_client);
    }
    if (governor_.policy() != nullptr && is_irrevocable(client, suspend.prefix, *governor_.policy())) {
        return done(Status::last_operator);
    }
    return put_restricted(writer_, caller.client, *id, std::move(client), suspend.prefix, suspend.rights);
}

Result<Applied> OperationApplier::limit_guest(const Caller& caller, const GuestLimit& limit) {
    const std::string& owner = writer_.clients().find(caller.client)->affiliation->organization;
    if (!writer_.ledger().set_guest_limit(owner, guest_name(limit.guest), limit.bytes)) {
        return done(Status::not_found);
    }
    writer_.note_changed_clients();
    return done(Status::ok);
}

// Each organization may use an equal share of the list. The authors of existing keys are unknown, so every client that
// may have written them counts as a writer.
Result<Applied> OperationApplier::record_encryption(const PrefixEncryption& change) {
    EncryptionRecords& records = writer_.encryption();
    WorkMeter& meter = writer_.meter();
    if (!records.is_changed_by(change)) {
        return done(change.remove ? Status::not_found : Status::ok);
    }
    const consensus::Policy* policy = governor_.policy();
    const consensus::Organization* owner = policy != nullptr ? policy->owner_of(change.prefix) : nullptr;
    bool has_keys = false;
    const auto look = [&]() -> Result<void> {
        meter.add(price::key_change + records.list().size() * (1 + (owner != nullptr ? owner->prefixes.size() : 0) /
                                                                       price::entries_per_unit));
        return writer_.reader().walk(change.prefix, end_of_prefix(change.prefix), false, [&](ByteView, const KeyView&) {
            has_keys = true;
            return false;
        });
    };
    if (!TRY(meter.try_read(look))) {
        return out_of_work();
    }
    if (!change.remove && (records.bytes_with(change.prefix) > encrypted_list_bytes_max ||
                           (owner != nullptr && records.bytes_with(change.prefix, owner) >
                                                    encrypted_list_bytes_max / policy->organizations.size()))) {
        return done(Status::exhausted);
    }
    records.apply(writer_, change);
    if (!change.remove && has_keys) {
        records.assume_writes(writer_, change.prefix);
    }
    return done(Status::ok);
}

}  // namespace loyal::kvstore
