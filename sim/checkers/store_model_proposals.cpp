// The part of StoreModel that executes proposals which start no epoch (G24). It relies on three facts about scenarios:
// - Only the replicas write keys below !loyal/.
// - One approval is enough for the cluster's proposals, so only proposed changes of keys are ever pending.
// - No write-once rule is removed. The result would depend on which tombstones compaction has dropped so far.
#include <algorithm>

#include "base/limits.h"
#include "kvstore/operation/system_keys.h"
#include "sim/checkers/store_model.h"

namespace loyal::sim {

using kvstore::Status;

namespace {

bool is_rule_action(const kvstore::Action& action) {
    return std::holds_alternative<kvstore::PrefixRule>(action);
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
    if (step.kind == Kind::propose && !text_of(step.key).ends_with(id)) {
        return {Status::invalid, {}};
    }
    if (is_new && (!proposal || proposal->cluster != cluster_id_ ||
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
    if (!is_new && std::ranges::none_of(pending.signers, [](const auto& each) { return each.second.has_value(); })) {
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
