#include "sim/checkers/store_model.h"

#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "consensus/messages.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::sim {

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

// The reference model knows neither authors, pages of leases nor storage usage. World judges membership changes.
bool StoreModel::predicts(const kvstore::Operation& operation) const {
    if (const auto* range = std::get_if<kvstore::Range>(&operation)) {
        return !range->authors;
    }
    if (const auto* leases = std::get_if<kvstore::LeaseQuery>(&operation)) {
        return leases->limit == 0 && data_.leases() <= limits::range_items_max;
    }
    return !std::holds_alternative<kvstore::MembersStep>(operation) &&
           !std::holds_alternative<kvstore::MembersQuery>(operation) &&
           !std::holds_alternative<kvstore::UsageQuery>(operation);
}

kvstore::ClientRecord* StoreModel::named(const std::string& name) {
    const auto found =
        std::find_if(clients_.begin(), clients_.end(), [&](const auto& each) { return each.second.name == name; });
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

// In every scenario, the one organization that has an admin owns the prefix "h".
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
    if (reclaims_locks && roster_ && now_ == consensus::Hlc()) {
        data_.set_lock_idle_time(86'400'000);
    }
    feature_version_ = feature_version;
    now_ = now;
    data_.begin_block(now, lease_margin_ms, feature_version);
    std::erase_if(pending_, [&](const auto& each) { return data_.current(each.first) == nullptr; });
    for (const consensus::ClientAction& action : actions.clients) {
        apply_action(action, "");
    }
}

void StoreModel::end_block(const consensus::Actions& actions) {
    if (actions.compact_revision != 0) {
        (void)data_.apply(kvstore::Compact{kvstore::Revision(actions.compact_revision)}, {});
    }
    data_.end_block();
}

StoreModel::Answer StoreModel::apply(const kvstore::Operation& operation, const consensus::ClientId& client) {
    if (kvstore::is_query(operation)) {
        return query(kvstore::to_query(operation), client);
    }
    if (const auto* step = std::get_if<kvstore::ProposalStep>(&operation)) {
        return take_step(*step, client);
    }
    data_.act_for(clients_.at(client).affiliation.value_or(kvstore::Affiliation()).organization);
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
    if (const auto* revoke = std::get_if<kvstore::RightRevoke>(&operation)) {
        return {change_rights(revoke->client, revoke->prefix, 0, revoke->rights), {}};
    }
    if (const auto* change = std::get_if<kvstore::RightSuspend>(&operation)) {
        return {suspend(*change), {}};
    }
    if (const auto* limit = std::get_if<kvstore::GuestLimit>(&operation)) {  // The other organization is "shared".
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

// `caller` is null unless the cluster is governed. No scenario has a second organization with clients.
StoreModel::Answer StoreModel::list_clients(const kvstore::ClientQuery& listing,
                                            const kvstore::ClientRecord* caller) const {
    const bool sees_all = caller == nullptr || !caller->affiliation->organization.empty() ||
                          kvstore::may_anything(*caller, kvstore::right_auditor);
    kvstore::ClientReport report;
    for (const auto& [id, client] : clients_) {
        if (client.name > listing.after && (sees_all || client.affiliation->organization.empty())) {
            std::vector<kvstore::Grant>& grants = report.clients.emplace_back(client).grants;
            if (client.affiliation && !listing.suspended) {
                report.clients.back().affiliation->sponsor.clear();
            }
            for (kvstore::Grant& grant : grants) {
                grant.suspended = listing.suspended ? grant.suspended : std::uint8_t{0};
            }
            std::erase_if(grants, [](const kvstore::Grant& each) { return each.rights == 0 && each.suspended == 0; });
        }
    }
    std::sort(report.clients.begin(), report.clients.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
    report.more = listing.limit != 0 && report.clients.size() > listing.limit;
    report.clients.resize(report.more ? listing.limit : report.clients.size());
    return {Status::ok, kvstore::encode_client_report(report)};
}

// ==== Proposals that start no epoch (G24)
//
// This code relies on three facts about scenarios:
// - Only the replicas write keys below !loyal/.
// - One approval is enough for the cluster's proposals, so only proposed changes of keys are ever pending.
// - No write-once rule is removed. The result would depend on which tombstones compaction has dropped so far.

namespace {

bool is_rule_action(const kvstore::Action& action) {
    return std::holds_alternative<kvstore::PrefixRule>(action);
}

bool is_idle_time_action(const kvstore::Action& action) {
    return std::holds_alternative<kvstore::LockIdleTime>(action);
}

Bytes approval_key(const Bytes& proposal, const std::string& party) {
    return bytes_of(string_of(proposal) + "/" + party);
}

}  // namespace

StoreModel::Answer StoreModel::take_step(const kvstore::ProposalStep& step, const consensus::ClientId& client) {
    using Kind = kvstore::ProposalStep::Kind;
    if (!roster_) {
        return {Status::invalid, {}};
    }
    data_.begin_revision();
    const auto known = pending_.find(step.key);
    const bool is_new = known == pending_.end();
    if (is_new && step.kind != Kind::propose) {
        return {Status::not_found, {}};
    }
    if (step.kind == Kind::withdraw) {
        return withdraw(step.key, client);
    }
    const Result<kvstore::Proposal> proposal =
        is_new ? kvstore::decode_proposal(step.proposal) : Result<kvstore::Proposal>(known->second.proposal);
    const std::string id = kvstore::proposal_id(step.proposal).hex();
    if (step.kind == Kind::propose && !loyal::text_of(step.key).ends_with(id)) {
        return {Status::invalid, {}};
    }
    if (is_new && (!proposal || proposal->cluster != cluster_id_ ||
                   (feature_version_ < consensus::feature_version_reclaimed_locks &&
                    std::ranges::any_of(proposal->actions, is_idle_time_action)) ||
                   proposal->expires_ms > now_.wall_ms() + limits::proposal_ms_max)) {
        return {Status::invalid, {}};
    }
    if (proposal->expires_ms <= now_.wall_ms()) {
        return {is_new ? Status::invalid : Status::not_found, {}};
    }
    const kvstore::KeyChange* change = proposal->key_change();
    const kvstore::PrefixRule* rule = change != nullptr ? data_.rule_of(change->key) : nullptr;
    if ((change != nullptr && (rule == nullptr || !rule->has(kvstore::seal_approved))) ||
        proposal->approvers !=
            (rule != nullptr ? kvstore::approvers_digest(*rule) : kvstore::approvers_digest(*roster_))) {
        return {Status::mismatch, {}};
    }
    const std::string directory =
        rule != nullptr ? "!loyal/changes/" + string_of(rule->prefix) + "!" : "!loyal/proposals/";
    if (is_new && string_of(step.key) != directory + id) {
        return {Status::invalid, {}};
    }
    return approve(step, is_new ? Pending{*proposal} : known->second, client);
}

StoreModel::Answer StoreModel::withdraw(const Bytes& key, const consensus::ClientId& client) {
    Pending& pending = pending_.at(key);
    for (auto& [party, signer] : pending.signers) {
        if (signer == client) {  // No organization has a pending proposal, because only one can be a party.
            signer.reset();
            data_.set_system_key(approval_key(key, party), bytes_of("withdrawn"), pending.lease);
            return {};
        }
    }
    return {Status::not_found, {}};
}

std::string StoreModel::party_of(const consensus::ClientId& id, const kvstore::Proposal& proposal) const {
    if (!knows(id)) {
        return "";
    }
    const kvstore::ClientRecord& client = clients_.at(id);
    if (const kvstore::KeyChange* change = proposal.key_change()) {
        const kvstore::PrefixRule& rule = *data_.rule_of(change->key);
        for (std::size_t i = 0; i < rule.parties.size() && allows(id, kvstore::Delete{change->key}); ++i) {
            if (client.affiliation ? client.affiliation->organization == rule.parties[i] : rule.clients[i] == id) {
                return rule.parties[i];
            }
        }
        return "";
    }
    if (const consensus::Approver* approver = roster_->approver(client.key)) {
        return approver->name;
    }
    return kvstore::is_operator(client) && std::ranges::all_of(proposal.actions, is_rule_action) ? client.name : "";
}

StoreModel::Answer StoreModel::approve(const kvstore::ProposalStep& step, Pending pending,
                                       const consensus::ClientId& client) {
    const kvstore::Proposal& proposal = pending.proposal;
    const std::string party = party_of(client, proposal);
    if (party.empty()) {
        return {Status::denied, {}};
    }
    const bool is_new = pending.signers.empty();
    const bool is_closed =
        !is_new && std::ranges::none_of(pending.signers, [](const auto& each) { return each.second.has_value(); });
    if (is_closed && step.kind != kvstore::ProposalStep::Kind::propose) {
        return {Status::not_found, {}};
    }
    if (pending.signers.contains(party) && !pending.signers.at(party)) {
        return {Status::exists, {}};
    }
    std::set<std::string> counted;
    for (const auto& [name, signer] : pending.signers) {
        if (signer && party_of(*signer, proposal) == name) {
            counted.insert(name);
        }
    }
    const bool adds_approval = counted.insert(party).second;
    const kvstore::KeyChange* change = proposal.key_change();
    const std::size_t needed = change != nullptr ? data_.rule_of(change->key)->approvals : 1U;

    const auto clients_before = clients_;
    kvstore::RuleBook book = data_.rules();
    const std::string sponsor = clients_.at(client).affiliation.value_or(kvstore::Affiliation()).organization;
    if (Answer refusal = try_actions(proposal, sponsor, book); refusal.status != Status::ok) {
        clients_ = clients_before;
        return refusal;
    }
    if (is_new) {
        consensus::ClientId owner;
        const crypto::Digest hash =
            crypto::digest_of(change != nullptr ? "change-party" : "proposal-party", view_of(party));
        std::copy_n(hash.bytes.begin(), owner.bytes.size(), owner.bytes.begin());
        pending.lease = data_.grant_for_proposal(owner, proposal.expires_ms - now_.wall_ms());
        data_.set_system_key(step.key, step.proposal, pending.lease);
    }
    if (adds_approval) {
        pending.signers[party] = client;
        data_.set_system_key(approval_key(step.key, party), bytes_of("approved"), pending.lease);
    }
    if (counted.size() < needed) {
        pending_.insert_or_assign(step.key, std::move(pending));
        return {Status::ok, kvstore::encode_count(needed - counted.size())};
    }
    pending_.erase(step.key);
    execute(pending, book);
    return {Status::ok, kvstore::encode_count(0)};
}

StoreModel::Answer StoreModel::try_actions(const kvstore::Proposal& proposal, const std::string& sponsor,
                                           kvstore::RuleBook& book) {
    const auto revision_of = [this](const Bytes& key) {
        const kvstore::Item* item = data_.current(key);
        return item != nullptr ? item->revision : kvstore::Revision();
    };
    bool applies = true;
    for (const kvstore::Action& action : proposal.actions) {
        Status status = Status::ok;
        if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action)) {
            status = change_rule(*rule, book);
        } else if (const auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            const bool matches = data_.is_write_once(erasure->key) && erasure->revision.value != 0 &&
                                 revision_of(erasure->key) == erasure->revision;
            status = matches ? Status::ok : Status::mismatch;
        } else if (const auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            if (auto refusal = data_.violation(change->key, ReferenceModel::Write::approved, {})) {
                return *refusal;
            }
            status = revision_of(change->key) == change->revision ? Status::ok : Status::mismatch;
        } else if (is_idle_time_action(action)) {
            continue;
        } else if (!roster_->policy) {
            status = Status::invalid;
        } else if (const auto* compact = std::get_if<kvstore::Compact>(&action)) {
            status = compact->revision > data_.revision() ? Status::future_revision : Status::ok;
        } else {
            applies = apply_action(std::get<consensus::ClientAction>(action), sponsor) && applies;
        }
        if (status != Status::ok) {
            return {status, {}};
        }
    }
    return {applies ? Status::ok : Status::no_client, {}};
}

Status StoreModel::change_rule(kvstore::PrefixRule rule, kvstore::RuleBook& book) {
    if (rule.kinds == 0) {
        const auto removed = std::erase_if(book.rules, [&](const auto& each) { return each.prefix == rule.prefix; });
        return removed > 0 ? Status::ok : Status::not_found;
    }
    for (const std::string& party : rule.parties) {
        const kvstore::ClientRecord* client = named(party);
        if (roster_->policy ? party != "guests" : client == nullptr) {
            return Status::no_client;
        }
        if (!roster_->policy) {
            rule.clients.push_back(consensus::client_id_of(client->key));
        }
    }
    for (kvstore::PrefixRule& other : book.rules) {
        if (other.prefix == rule.prefix && other.kinds == rule.kinds && rule.has(kvstore::seal_approved)) {
            other = rule;
            return Status::ok;
        }
        if (kvstore::overlap(other.prefix, rule.prefix)) {
            return Status::exists;
        }
    }
    if (!data_.read({rule.prefix, kvstore::end_of_prefix(rule.prefix)}, data_.revision()).items.empty()) {
        return Status::exists;
    }
    book.rules.push_back(std::move(rule));
    return Status::ok;
}

void StoreModel::execute(const Pending& pending, const kvstore::RuleBook& book) {
    ++executed_proposals_;
    data_.begin_revision();
    const kvstore::Compact* compact = nullptr;
    for (const kvstore::Action& action : pending.proposal.actions) {
        if (const auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            data_.write_approved(erasure->key, std::nullopt);
        } else if (const auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            data_.write_approved(change->key, change->value);
        } else if (const auto* idle = std::get_if<kvstore::LockIdleTime>(&action)) {
            data_.set_lock_idle_time(idle->ms);
        } else if (std::holds_alternative<kvstore::Compact>(action)) {
            compact = &std::get<kvstore::Compact>(action);
        }
    }
    if (std::ranges::any_of(pending.proposal.actions, is_rule_action)) {
        data_.set_rules(book);
    }
    data_.end_proposal(pending.lease);
    if (compact != nullptr) {
        (void)data_.apply(*compact, {});
    }
}

}  // namespace loyal::sim
