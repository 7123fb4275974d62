#include "sim/checkers/store_model.h"

#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "consensus/messages.h"

namespace loyal::sim {
namespace {

// Returns what a revocation tells a caller that may not list the clients. Such a caller can never name a role.
Bytes first_remaining(const kvstore::ClientRecord& client, const Bytes& prefix, std::uint8_t rights) {
    for (const kvstore::Grant& grant : client.grants) {
        if ((grant.rights & rights) != 0 && kvstore::overlap(grant.prefix, prefix)) {
            return bytes_of(static_cast<char>(grant.rights & rights) + string_of(grant.prefix).substr(0, 63));
        }
    }
    return Bytes(1, 0);
}

}  // namespace

using kvstore::Status;

void StoreModel::add_genesis_client(const kvstore::ClientRecord& client) {
    const consensus::ClientId id = consensus::client_id_of(client.key);
    clients_[id] = client;
    if (kvstore::is_operator(client)) {
        data_.let_operate(id);
    }
}

bool StoreModel::allows(const consensus::ClientId& client, const kvstore::Operation& operation) const {
    const auto found = clients_.find(client);
    return found != clients_.end() && kvstore::allows(found->second, operation, feature_version_);
}

// The reference model omits authors, paging of leases and storage usage. World checks membership changes.
bool StoreModel::predicts(const kvstore::Operation& operation) const {
    if (const auto* range = std::get_if<kvstore::Range>(&operation)) {
        return !range->authors;
    }
    // The model keeps no record of proposals that have ended.
    if (const auto* approval = std::get_if<kvstore::ApprovalQuery>(&operation)) {
        return approval->revision.value == 0 && data_.current(approval->key) != nullptr;
    }
    if (const auto* leases = std::get_if<kvstore::LeaseQuery>(&operation)) {
        return leases->limit == 0 && data_.leases() <= limits::range_items_max;
    }
    return !std::holds_alternative<kvstore::MembersStep>(operation) &&
           !std::holds_alternative<kvstore::MembersQuery>(operation) &&
           !std::holds_alternative<kvstore::UsageQuery>(operation);
}

kvstore::ClientRecord* StoreModel::named(const std::string& name) {
    const auto found = std::ranges::find_if(clients_, [&](const auto& each) { return each.second.name == name; });
    return found == clients_.end() ? nullptr : &found->second;
}

Status StoreModel::change_rights(const std::string& name, const Bytes& prefix, std::uint8_t granted,
                                 std::uint8_t revoked) {
    kvstore::ClientRecord* client = named(name);
    if (client == nullptr) {
        return Status::no_client;
    }
    std::map<Bytes, unsigned> rights, suspended;  // `rights` includes the suspended ones.
    for (const kvstore::Grant& grant : client->grants) {
        rights[grant.prefix] = grant.rights | grant.suspended;
        suspended[grant.prefix] = grant.suspended;
    }
    if (revoked != 0 && (rights[prefix] & revoked) == 0) {
        return Status::no_client;
    }
    rights[prefix] = (rights[prefix] | granted) & ~unsigned{revoked};
    suspended[prefix] &= ~(unsigned{granted} | revoked);
    client->grants.clear();
    for (const auto& [where, bits] : rights) {
        if (bits != 0) {
            client->grants.push_back({where, static_cast<std::uint8_t>(bits & ~suspended[where]),
                                      static_cast<std::uint8_t>(suspended[where])});
        }
    }
    return Status::ok;
}

Status StoreModel::suspend(const kvstore::RightSuspend& suspend) {
    kvstore::ClientRecord* client = named(suspend.client);
    if (client == nullptr) {
        return Status::no_client;
    }
    for (kvstore::Grant& grant : client->grants) {
        const unsigned moved = (unsigned{grant.rights} | grant.suspended) & suspend.rights;
        if (grant.prefix != suspend.prefix || moved == 0) {
            continue;
        }
        if (client->affiliation->manages) {
            return Status::last_operator;
        }
        std::uint8_t& from = suspend.resume ? grant.suspended : grant.rights;
        std::uint8_t& to = suspend.resume ? grant.rights : grant.suspended;
        from = static_cast<std::uint8_t>(from & ~moved);
        to = static_cast<std::uint8_t>(to | moved);
        return Status::ok;
    }
    return Status::no_client;
}

// In every scenario, the one organization that manages its clients owns the prefix "h".
Status StoreModel::refusal_in_governed_cluster(const kvstore::Operation& operation,
                                               const kvstore::Affiliation& caller) {
    const auto* remove = std::get_if<kvstore::ClientRemove>(&operation);
    const auto* grant = std::get_if<kvstore::RightGrant>(&operation);
    const auto* revoke = std::get_if<kvstore::RightRevoke>(&operation);
    const kvstore::ClientRecord* target = remove != nullptr   ? named(remove->name)
                                          : grant != nullptr  ? named(grant->client)
                                          : revoke != nullptr ? named(revoke->client)
                                                              : nullptr;
    if (target == nullptr) {
        return Status::ok;
    }
    const bool revokes_as_owner = revoke != nullptr && string_of(revoke->prefix).starts_with("h") &&
                                  feature_version_ >= consensus::feature_version_organization_limits;
    if (target->affiliation->organization != caller.organization && !revokes_as_owner) {
        return Status::denied;
    }
    const bool takes_from_admin = remove != nullptr || (revoke != nullptr && revoke->prefix == bytes_of("h"));
    return target->affiliation->manages && takes_from_admin ? Status::last_operator : Status::ok;
}

bool StoreModel::apply_action(const consensus::ClientAction& action, const std::string& sponsor) {
    using Kind = consensus::ClientAction::Kind;
    const kvstore::ClientRecord* target = named(action.client);
    if (action.kind != Kind::add && (target == nullptr || target->affiliation->organization != action.organization)) {
        return false;
    }
    if (action.kind == Kind::grant || action.kind == Kind::revoke) {
        const std::uint8_t granted = action.kind == Kind::grant ? action.rights : std::uint8_t{0};
        return change_rights(action.client, bytes_of(action.prefix), granted, action.rights ^ granted) == Status::ok;
    }
    const bool was_named =
        std::erase_if(clients_, [&](const auto& each) { return each.second.name == action.client; }) > 0;
    if (action.kind == Kind::remove) {
        return true;
    }
    const kvstore::ClientRecord added{action.client, action.key, {}, kvstore::Affiliation{.sponsor = sponsor}};
    return clients_.insert_or_assign(consensus::client_id_of(action.key), added).second && !was_named;
}

// The operator proposes all membership changes and has no organization, so the clients that they add have no sponsor.
void StoreModel::begin_block(consensus::Hlc now, std::uint64_t lease_margin_ms, const consensus::Actions& actions,
                             std::uint8_t feature_version) {
    const bool reclaims_locks = feature_version >= consensus::feature_version_reclaimed_locks;
    data_.set_lock_rules(reclaims_locks, retention_ms_);
    if (reclaims_locks && configuration_ && now_ == consensus::Hlc()) {
        data_.set_lock_idle_time(86'400'000);
    }
    feature_version_ = feature_version;
    now_ = now;
    data_.begin_block(now, lease_margin_ms, feature_version);
    std::erase_if(pending_, [&](const auto& each) { return data_.current(each.first) == nullptr; });
    if (has_new_approvers_ && feature_version >= consensus::feature_version_dead_proposals) {
        for (auto& [key, pending] : pending_) {
            pending.has_outlived_approvers = pending.proposal.key_change() == nullptr;
        }
    }
    for (const consensus::ClientAction& action : actions.clients) {
        apply_action(action, "");
    }
}

void StoreModel::remove_clients(const std::vector<consensus::ClientId>& ids) {
    for (const consensus::ClientId& id : ids) {
        clients_.erase(id);
    }
}

void StoreModel::end_block(const consensus::Actions& actions) {
    if (actions.compact_revision != 0) {
        (void)data_.apply(kvstore::Compact{kvstore::Revision(actions.compact_revision)}, {});
    }
    data_.end_block();
}

StoreModel::Refusal StoreModel::refusal_of_plaintext(const Bytes& key, const Bytes& value) const {
    for (const Bytes& prefix : encrypted_) {
        if (loyal::text_of(key).starts_with(loyal::text_of(prefix)) &&
            !loyal::text_of(value).starts_with("\x89LKVENC")) {
            return Answer{Status::denied, kvstore::encode_violation({kvstore::prefix_is_encrypted, prefix})};
        }
    }
    return std::nullopt;
}

StoreModel::Refusal StoreModel::refusal_of_plaintext(const kvstore::Operation& operation) const {
    Refusal refusal;
    const auto check = [&](const Bytes& key, const std::optional<Bytes>& value, bool may_be_empty) {
        if (!refusal && value && !(may_be_empty && value->empty())) {
            refusal = refusal_of_plaintext(key, *value);
        }
    };
    if (const auto* put = std::get_if<kvstore::Put>(&operation)) {
        check(put->key, put->value, put->keep_value);
    } else if (const auto* cas = std::get_if<kvstore::CompareAndSet>(&operation)) {
        check(cas->key, cas->expect, true);
        check(cas->key, cas->value, false);
    } else if (const auto* acquire = std::get_if<kvstore::LockAcquire>(&operation)) {
        check(acquire->name, acquire->value, true);
    } else if (const auto* step = std::get_if<kvstore::ProposalStep>(&operation)) {
        if (const auto proposal = kvstore::decode_proposal(step->proposal); proposal && proposal->key_change()) {
            check(proposal->key_change()->key, proposal->key_change()->value, false);
        }
    } else if (const auto* txn = std::get_if<kvstore::Txn>(&operation)) {
        for (const kvstore::Compare& compare : txn->compares) {
            check(compare.key, compare.value, true);
            for (const Bytes& prefix : encrypted_) {
                check(prefix, kvstore::covers(compare.key, compare.end, prefix) ? compare.value : Bytes(), true);
            }
        }
        for (const auto* branch : {&txn->then, &txn->otherwise}) {
            for (auto each = branch->begin(); each != branch->end() && !refusal; ++each) {
                refusal = std::visit([this](const auto& part) { return refusal_of_plaintext(part); }, *each);
            }
        }
    }
    return refusal;
}

Status StoreModel::record(const kvstore::PrefixEncryption& change) {
    if (change.remove) {
        return encrypted_.erase(change.prefix) > 0 ? Status::ok : Status::not_found;
    }
    if (!refusal_of_plaintext(change.prefix, {})) {
        std::erase_if(encrypted_, [&](const Bytes& each) {
            return loyal::text_of(each).starts_with(loyal::text_of(change.prefix));
        });
        encrypted_.insert(change.prefix);
    }
    return Status::ok;
}

StoreModel::Answer StoreModel::apply(const kvstore::Operation& operation, const consensus::ClientId& client,
                                     const crypto::Signature& signature) {
    if (kvstore::is_query(operation)) {
        return query(kvstore::to_query(operation), client);
    }
    if (Refusal refusal = encrypted_.empty() ? std::nullopt : refusal_of_plaintext(operation)) {
        return *refusal;
    }
    if (const auto* change = std::get_if<kvstore::PrefixEncryption>(&operation)) {
        return {record(*change), {}};
    }
    const kvstore::ClientRecord& author = clients_.at(client);
    data_.act_for({client, author.name, author.affiliation.value_or(kvstore::Affiliation()).organization, signature});
    if (const auto* step = std::get_if<kvstore::ProposalStep>(&operation)) {
        return take_step(*step, client);
    }
    std::optional<kvstore::Affiliation> affiliation;
    if (const std::optional<kvstore::Affiliation>& caller = clients_.at(client).affiliation) {
        if (const Status status = refusal_in_governed_cluster(operation, *caller); status != Status::ok) {
            return {status, {}};
        }
        affiliation = kvstore::Affiliation{caller->organization};
        if (const auto* release = std::get_if<kvstore::LockRelease>(&operation)) {
            const auto lock = kvstore::decode_lock_report(data_.query(kvstore::LockQuery{release->name}).result);
            for (const kvstore::LockWaiter& waiter : lock->queue) {
                if (waiter.lease == release->lease && !allows(waiter.client, operation)) {
                    ++evictions_;
                    return data_.apply(operation, waiter.client);
                }
            }
        }
    }
    if (const auto* add = std::get_if<kvstore::ClientAdd>(&operation)) {
        const bool added =
            named(add->name) == nullptr && clients_
                                               .try_emplace(consensus::client_id_of(add->key),
                                                            kvstore::ClientRecord{add->name, add->key, {}, affiliation})
                                               .second;
        return {added ? Status::ok : Status::exists, {}};
    }
    if (const auto* remove = std::get_if<kvstore::ClientRemove>(&operation)) {
        const auto removed =
            std::erase_if(clients_, [&](const auto& each) { return each.second.name == remove->name; });
        return {removed > 0 ? Status::ok : Status::no_client, {}};
    }
    if (const auto* grant = std::get_if<kvstore::RightGrant>(&operation)) {
        return {change_rights(grant->client, grant->prefix, grant->rights, 0), {}};
    }
    const bool is_reported =
        feature_version_ >= consensus::feature_version_replaced_approvers && !kvstore::may_inspect(author);
    const auto restricted = [&](Status status, const auto& change) -> Answer {
        return {status, status == Status::ok && is_reported
                            ? first_remaining(*named(change.client), change.prefix, change.rights)
                            : Bytes()};
    };
    if (const auto* revoke = std::get_if<kvstore::RightRevoke>(&operation)) {
        return restricted(change_rights(revoke->client, revoke->prefix, 0, revoke->rights), *revoke);
    }
    if (const auto* change = std::get_if<kvstore::RightSuspend>(&operation)) {
        return restricted(suspend(*change), *change);
    }
    if (const auto* limit = std::get_if<kvstore::GuestLimit>(&operation)) {  // No other organization is drawn.
        return {limit->guest.empty() || limit->guest == "shared" ? Status::ok : Status::not_found, {}};
    }
    return data_.apply(operation, client);
}

StoreModel::Answer StoreModel::query(const kvstore::Query& query, const consensus::ClientId& client) const {
    const auto found = clients_.find(client);
    const kvstore::ClientRecord* governed =
        found != clients_.end() && found->second.affiliation ? &found->second : nullptr;
    if (const auto* listing = std::get_if<kvstore::ClientQuery>(&query)) {
        return list_clients(*listing, governed);
    }
    if (const auto* approval = std::get_if<kvstore::ApprovalQuery>(&query)) {
        return approval_state(*approval, client);
    }
    if (const auto* proposals = std::get_if<kvstore::ProposalQuery>(&query)) {
        return list_proposals(*proposals);
    }
    if (std::holds_alternative<kvstore::ShareQuery>(query)) {
        const kvstore::ClientRecord& caller = clients_.at(client);
        return data_.list_shares(
            {client, caller.name, caller.affiliation.value_or(kvstore::Affiliation()).organization});
    }
    Answer answer = data_.query(query);
    const auto* leases = std::get_if<kvstore::LeaseQuery>(&query);
    if (governed == nullptr || leases == nullptr || answer.status != Status::ok) {
        return answer;
    }
    kvstore::LeaseReport report = *kvstore::decode_lease_report(answer.result);
    std::erase_if(report.leases, [&](const kvstore::LeaseState& each) { return each.owner != client; });
    return leases->lease.value != 0 && report.leases.empty() ? Answer{Status::no_lease, {}}
                                                             : Answer{Status::ok, kvstore::encode_lease_report(report)};
}

// `caller` is null unless the cluster is governed. For a client of another organization, a caller that is not an
// auditor sees only the grants that overlap the prefixes that the caller administers.
StoreModel::Answer StoreModel::list_clients(const kvstore::ClientQuery& listing,
                                            const kvstore::ClientRecord* caller) const {
    const bool sees_all = caller == nullptr || kvstore::may_anything(*caller, kvstore::right_auditor);
    const auto is_elsewhere = [caller](const kvstore::Grant& grant) {
        return std::ranges::none_of(caller->grants, [&](const kvstore::Grant& own) {
            return (own.rights & kvstore::right_admin) != 0 && kvstore::overlap(own.prefix, grant.prefix);
        });
    };
    kvstore::ClientReport report;
    for (const auto& [id, record] : clients_) {
        kvstore::ClientRecord client = record;
        const bool is_foreign = !sees_all && !client.affiliation->organization.empty() &&
                                client.affiliation->organization != caller->affiliation->organization;
        if (is_foreign) {
            std::erase_if(client.grants, is_elsewhere);
        }
        if (client.name <= listing.after || (is_foreign && client.grants.empty())) {
            continue;
        }
        if (client.affiliation && !listing.suspended) {
            client.affiliation->sponsor.clear();
        }
        for (kvstore::Grant& grant : client.grants) {
            grant.suspended = listing.suspended ? grant.suspended : std::uint8_t{0};
        }
        std::erase_if(client.grants,
                      [](const kvstore::Grant& each) { return each.rights == 0 && each.suspended == 0; });
        report.clients.push_back(std::move(client));
    }
    std::ranges::sort(report.clients, {}, &kvstore::ClientRecord::name);
    report.more = listing.limit != 0 && report.clients.size() > listing.limit;
    report.clients.resize(report.more ? listing.limit : report.clients.size());
    return {Status::ok, kvstore::encode_client_report(report)};
}

}  // namespace loyal::sim
