// The part of StoreModel that executes proposals which start no epoch (protocol rules G23 and G24). It relies on three
// facts about scenarios: no client imitates the key of a proposal, no approver has a sponsor, and a step reaches its
// limit on keys or copies before that on bytes.
#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "kvstore/journal/journal.h"
#include "sim/checkers/store_model.h"

namespace loyal::sim {

using kvstore::Obstacle;
using kvstore::Status;

namespace {

bool is_rule_action(const kvstore::Action& action) {
    return std::holds_alternative<kvstore::PrefixRule>(action);
}

kvstore::Revision revision_or_zero(const kvstore::Item* item) {
    return item != nullptr ? item->revision : kvstore::Revision();
}

Bytes approval_key(const Bytes& proposal, const std::string& party) {
    return bytes_of(string_of(proposal) + "/" + party);
}

}  // namespace

StoreModel::Answer StoreModel::approval_state(const kvstore::ApprovalQuery& query,
                                              const consensus::ClientId& caller) const {
    using kvstore::ApprovalState;
    const std::string organization = clients_.at(caller).affiliation.value_or(kvstore::Affiliation()).organization;
    for (const auto& [proposal_key, pending] : pending_) {
        for (const auto& [party, signer] : pending.signers) {
            if (pending.proposal.key_change() != nullptr && approval_key(proposal_key, party) == query.key) {
                const ApprovalState state = signer.has_rejected && query.rejections ? ApprovalState::rejected
                                            : signer.has_withdrawn                  ? ApprovalState::withdrawn
                                            : party_of(signer.client, pending.proposal) == party
                                                ? ApprovalState::counted
                                                : ApprovalState::lapsed;
                return {Status::ok,
                        kvstore::encode_approval_report({state, signer.client == caller || party == organization})};
            }
        }
    }
    return {Status::not_found, {}};
}

StoreModel::Answer StoreModel::list_proposals(const kvstore::ProposalQuery& query) const {
    kvstore::ProposalReport report;
    const std::string directory = "!loyal/changes/" + string_of(query.rule_prefix) + "!";
    for (const auto& [key, pending] : pending_) {
        const kvstore::KeyChange* change = pending.proposal.key_change();
        const std::string id = string_of(ByteView(key).last(64));
        if (change == nullptr || data_.current(key) == nullptr || string_of(key) != directory + id) {
            continue;
        }
        const auto bytes = static_cast<std::uint32_t>(change->value.value_or(Bytes()).size());
        const bool has_key =
            query.is_prefix ? string_of(change->key).starts_with(string_of(query.key)) : change->key == query.key;
        if (has_key && query.key.size() >= query.rule_prefix.size() && pending.proposed_at > query.after &&
            query.value_bytes.value_or(bytes) == bytes) {
            report.proposals.push_back({id, pending.proposed_at, bytes, end_of(pending, query.rule_prefix)});
        }
    }
    std::ranges::sort(report.proposals, {}, &kvstore::ProposalSummary::created);
    report.more = query.limit != 0 && report.proposals.size() > query.limit;
    report.proposals.resize(report.more ? query.limit : report.proposals.size());
    return {Status::ok, kvstore::encode_proposal_report(report)};
}

kvstore::ProposalEnd StoreModel::end_of(const Pending& pending, const Bytes& rule_prefix) const {
    const bool has_new_rule =
        rules_set_at_.contains(rule_prefix) && rules_set_at_.at(rule_prefix) > pending.proposed_at;
    return pending.is_overtaken ? kvstore::ProposalEnd::key_written
           : has_new_rule       ? kvstore::ProposalEnd::rule_changed
                                : kvstore::ProposalEnd::none;
}

std::size_t StoreModel::approvals_needed(const kvstore::Proposal& proposal) const {
    if (const kvstore::KeyChange* change = proposal.key_change()) {
        return data_.rule_of(change->key)->approvals;
    }
    return !configuration_->policy && std::ranges::all_of(proposal.actions, is_rule_action)
               ? 1
               : configuration_->approvals_needed();
}

bool StoreModel::has_too_few_parties(const Pending& pending) const {
    const kvstore::KeyChange* change = pending.proposal.key_change();
    std::size_t undecided =
        change != nullptr ? data_.rule_of(change->key)->parties.size() : configuration_->approvers.size();
    for (const auto& [party, signer] : pending.signers) {
        undecided -= signer.has_withdrawn && undecided > 0 ? 1 : 0;
    }
    return undecided < approvals_needed(pending.proposal);
}

StoreModel::Answer StoreModel::reject(const Bytes& key, const consensus::ClientId& client) {
    Pending& pending = pending_.at(key);
    const std::string party = party_of(client, pending.proposal);
    if (party.empty()) {
        return {Status::denied, {}};
    }
    if (!pending.signers[party].has_rejected) {
        pending.signers[party] = {client, true, true};
        data_.set_system_key(approval_key(key, party), bytes_of("rejected"), pending.lease);
    }
    return {};
}

StoreModel::Answer StoreModel::take_step(const kvstore::ProposalStep& step, const consensus::ClientId& client) {
    using Kind = kvstore::ProposalStep::Kind;
    if (!configuration_) {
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
                   feature_version_ < kvstore::feature_version_of(proposal->actions) ||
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
            (rule != nullptr ? kvstore::approvers_digest(*rule) : kvstore::approvers_digest(*configuration_))) {
        return {Status::mismatch, {}};
    }
    if (!is_new && known->second.has_outlived_approvers) {
        ++refused_after_new_approvers_;
        return {Status::mismatch, {}};
    }
    const std::string directory =
        rule != nullptr ? "!loyal/changes/" + string_of(rule->prefix) + "!" : "!loyal/proposals/";
    if (is_new && string_of(step.key) != directory + id) {
        return {Status::invalid, {}};
    }
    if (step.kind == Kind::reject) {
        return reject(step.key, client);
    }
    return approve(step, is_new ? Pending{*proposal, data_.author(), data_.revision().next()} : known->second, client);
}

StoreModel::Answer StoreModel::withdraw(const Bytes& key, const consensus::ClientId& client) {
    Pending& pending = pending_.at(key);
    const kvstore::KeyChange* change = pending.proposal.key_change();
    const bool speaks_for_organization = change != nullptr && allows(client, kvstore::Delete{change->key});
    for (auto& [party, signer] : pending.signers) {
        if (!signer.has_withdrawn &&
            (signer.client == client || (speaks_for_organization && party == data_.author().organization))) {
            signer = {client, true};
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
        if (data_.rule_of(change->key) == nullptr) {
            return "";
        }
        const kvstore::PrefixRule& rule = *data_.rule_of(change->key);
        for (std::size_t i = 0; i < rule.parties.size() && allows(id, kvstore::Delete{change->key}); ++i) {
            if (client.affiliation ? client.affiliation->organization == rule.parties[i] : rule.clients[i] == id) {
                return rule.parties[i];
            }
        }
        return "";
    }
    if (const consensus::Approver* approver = configuration_->approver(client.key)) {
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
        !is_new && std::ranges::all_of(pending.signers, [](const auto& each) { return each.second.has_withdrawn; });
    const bool has_rejection =
        std::ranges::any_of(pending.signers, [](const auto& each) { return each.second.has_rejected; });
    if (has_rejection && has_too_few_parties(pending)) {
        ++refused_after_rejection_;
        return {Status::not_found, {}};
    }
    if (is_closed && step.kind != kvstore::ProposalStep::Kind::propose) {
        return {Status::not_found, {}};
    }
    if (feature_version_ >= consensus::feature_version_dead_proposals && approvals_needed(proposal) > 1 &&
        has_too_few_parties(pending)) {
        ++refused_after_withdrawal_;
        return {Status::not_found, {}};
    }
    if (pending.signers.contains(party) && pending.signers.at(party).has_withdrawn) {
        return {Status::exists, {}};
    }
    std::set<std::string> counted;
    for (const auto& [name, signer] : pending.signers) {
        if (!signer.has_withdrawn && party_of(signer.client, proposal) == name) {
            counted.insert(name);
        }
    }
    const kvstore::KeyChange* change = proposal.key_change();
    const std::size_t needed = approvals_needed(proposal);
    Plan plan{pending, data_.rules(), data_.journals()};
    plan.resumes = counted.size() >= needed;
    const bool adds_approval = counted.insert(party).second;
    plan.executes = counted.size() >= needed;
    if (Refusal refusal = plan_actions(plan)) {
        return *refusal;
    }
    if (is_new) {
        consensus::ClientId owner;
        const crypto::Digest hash =
            crypto::digest_of(change != nullptr ? "change-party" : "proposal-party", view_of(party));
        std::copy_n(hash.bytes.begin(), owner.bytes.size(), owner.bytes.begin());
        const std::uint64_t ttl_ms_min = change != nullptr ? 0 : 600'000 * (1 + step.proposal.size() / 4'096);
        pending.lease = data_.grant_for_proposal(owner, std::max(proposal.expires_ms - now_.wall_ms(), ttl_ms_min));
        data_.set_system_key(step.key, step.proposal, pending.lease);
    }
    if (is_closed) {
        data_.extend_lease(pending.lease, proposal.expires_ms - now_.wall_ms());
    }
    if (adds_approval) {
        pending.signers[party] = {client};
        data_.set_system_key(approval_key(step.key, party), bytes_of("approved"), pending.lease);
    }
    pending_.insert_or_assign(step.key, pending);
    if (!plan.executes) {
        return {Status::ok, kvstore::encode_count(needed - counted.size())};
    }
    ReferenceModel::Author author = data_.author();
    author.proposer = pending.proposer.name;
    author.proposer_organization = pending.proposer.organization;
    std::copy_n(counted.begin(), needed, std::back_inserter(author.approvers));
    data_.act_for(std::move(author));
    data_.begin_revision();
    for (auto& [key, rival] : pending_) {
        const auto writes_its_key = [wanted = rival.proposal.key_change()](const kvstore::Action& action) {
            const auto* erasure = std::get_if<kvstore::RecordErasure>(&action);
            const auto* put = std::get_if<kvstore::KeyChange>(&action);
            return wanted != nullptr &&
                   ((erasure != nullptr && erasure->key == wanted->key) || (put != nullptr && put->key == wanted->key));
        };
        rival.is_overtaken = rival.is_overtaken || (feature_version_ >= consensus::feature_version_final_proposals &&
                                                    std::ranges::any_of(proposal.actions, writes_its_key));
    }
    if (!clear(plan)) {
        return {Status::ok, kvstore::unfinished_result()};
    }
    pending_.erase(step.key);
    execute(plan);
    return {Status::ok, kvstore::encode_count(0)};
}

// ---- Checking the actions

StoreModel::Answer StoreModel::obstacle(const Plan& plan, Status status, Obstacle::Cause cause, ByteView name) const {
    const bool is_named = feature_version_ >= consensus::feature_version_rule_options;
    return {status, is_named ? kvstore::encode_obstacle({cause, plan.action, {name.begin(), name.end()}}) : Bytes()};
}

bool StoreModel::may_look(const Plan& plan, kvstore::Range range) const {
    range.keys_only = true;
    return plan.executes || allows(data_.author().client, range);
}

bool StoreModel::may_organization_look(const Plan& plan, const Bytes& key) const {
    const std::string& organization = data_.author().organization;
    return feature_version_ >= consensus::feature_version_final_proposals && plan.pending.signers.empty() &&
           !organization.empty() && std::ranges::any_of(clients_, [&](const auto& each) {
               return each.second.affiliation->organization == organization &&
                      allows(each.first, kvstore::Range{.begin = key, .keys_only = true});
           });
}

StoreModel::Refusal StoreModel::check_key_change(const kvstore::KeyChange& change, const Pending& pending) {
    using Write = ReferenceModel::Write;
    if (Refusal refusal = change.value ? refusal_of_plaintext(change.key, *change.value) : std::nullopt) {
        return refusal;
    }
    if (Refusal refusal = data_.violation(change.key, change.value ? Write::approved_put : Write::approved_erase, {})) {
        return refusal;
    }
    if (revision_or_zero(data_.current(change.key)) != change.revision) {
        return Answer{Status::mismatch, {}};
    }
    const auto versions = data_.changes_of(change.key);
    const bool is_written_since =
        !versions.empty() && versions.back().revision > std::max(pending.proposed_at, data_.discarded());
    if (feature_version_ >= consensus::feature_version_final_proposals &&
        (is_written_since || end_of(pending, data_.rule_of(change.key)->prefix) != kvstore::ProposalEnd::none)) {
        ++refused_revivals_;
        return Answer{Status::mismatch, {}};
    }
    return change.value ? data_.violation_of_shares({{change.key, change.value->size()}}, pending.proposer) : Refusal();
}

bool StoreModel::has_admin(const std::string& organization) const {
    const consensus::Organization* found = configuration_->policy->named(organization);
    return found != nullptr && !found->admin.empty();
}

StoreModel::Refusal StoreModel::plan_actions(Plan& plan) {
    for (const kvstore::Action& action : plan.pending.proposal.actions) {
        Refusal refusal;
        const auto* compact = std::get_if<kvstore::Compact>(&action);
        if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action)) {
            refusal = rule->kinds == 0 ? plan_removal(rule->prefix, plan) : plan_rule(*rule, plan);
        } else if (const auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            refusal = may_look(plan, {erasure->key}) || may_organization_look(plan, erasure->key)
                          ? check_erasure(*erasure, plan)
                          : std::nullopt;
        } else if (const auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            refusal = check_key_change(*change, plan.pending);
        } else if (!configuration_->policy && !std::holds_alternative<kvstore::LockIdleTime>(action)) {
            refusal = Answer{Status::invalid, {}};
        } else if (compact != nullptr && compact->revision > data_.revision()) {
            refusal = Answer{Status::future_revision, {}};
        }
        if (refusal) {
            return refusal;
        }
        ++plan.action;
    }
    auto clients_before = clients_;
    const bool applies = !plan.pending.signers.empty() || apply_client_actions(plan.pending);
    clients_ = std::move(clients_before);
    return applies ? Refusal() : Answer{Status::no_client, {}};
}

StoreModel::Refusal StoreModel::plan_rule(const kvstore::PrefixRule& proposed, Plan& plan) {
    kvstore::PrefixRule rule{proposed.prefix, proposed.kinds, proposed.approvals, proposed.parties};
    for (const std::string& party : rule.parties) {
        const kvstore::ClientRecord* client = configuration_->policy ? nullptr : named(party);
        if (client != nullptr) {
            rule.clients.push_back(consensus::client_id_of(client->key));
        } else if (!configuration_->policy || !has_admin(party)) {
            return obstacle(plan, Status::no_client, Obstacle::Cause::unknown_party, view_of(party));
        }
    }
    const bool starts_journal = proposed.journal && data_.journal_of(rule.prefix) == nullptr;
    kvstore::PrefixRule* replaced = nullptr;
    for (kvstore::PrefixRule& other : plan.book.rules) {
        if (other.prefix == rule.prefix && other.kinds == rule.kinds &&
            (rule.has(kvstore::seal_approved) || starts_journal || proposed.journal_share)) {
            replaced = &other;
        } else if (other.kinds != 0 && kvstore::overlap(other.prefix, rule.prefix)) {
            return obstacle(plan, Status::exists, Obstacle::Cause::other_rule, other.prefix);
        }
    }
    for (const std::set<Bytes>& journals : {data_.journals(), plan.journals}) {
        for (const Bytes& other : journals) {
            if (other != rule.prefix && kvstore::overlap(other, rule.prefix)) {
                return obstacle(plan, Status::exists, Obstacle::Cause::other_journal, other);
            }
        }
    }
    if (starts_journal) {
        if (data_.author().signature == crypto::Signature()) {
            return obstacle(plan, Status::mismatch, Obstacle::Cause::unsigned_requests);
        }
        plan.journals.insert(rule.prefix);
    }
    const bool keeps_keys = replaced != nullptr && !starts_journal && proposed.deletes == kvstore::KeysToDelete::none;
    (replaced != nullptr ? *replaced : plan.book.rules.emplace_back()) = rule;
    return keeps_keys ? std::nullopt : plan_deletions(proposed, plan);
}

StoreModel::Refusal StoreModel::plan_removal(const Bytes& prefix, Plan& plan) const {
    std::vector<kvstore::PrefixRule>& rules = plan.book.rules;
    const auto rule =
        std::ranges::find_if(rules, [&](const auto& each) { return each.prefix == prefix && each.kinds != 0; });
    if (rule == rules.end()) {
        return obstacle(plan, Status::not_found, Obstacle::Cause::no_rule);
    }
    const kvstore::PrefixRule remnant{prefix};
    const auto observed = observed_rules_.upper_bound(data_.revision());
    const bool stays = rule->has(kvstore::seal_write_once) &&
                       data_.stores_anything_below(prefix).value_or(
                           observed != observed_rules_.end() && std::ranges::contains(observed->second.rules, remnant));
    rules.erase(rule);
    if (stays && !std::ranges::contains(rules, remnant)) {
        rules.push_back(remnant);
    }
    return std::nullopt;
}

StoreModel::Refusal StoreModel::plan_deletions(const kvstore::PrefixRule& rule, Plan& plan) const {
    using kvstore::KeysToDelete;
    const kvstore::Range keys{rule.prefix, kvstore::end_of_prefix(rule.prefix)};
    if (!may_look(plan, keys) || (plan.leaves_keys && rule.deletes != KeysToDelete::none)) {
        return std::nullopt;
    }
    for (const kvstore::Item& item : data_.read(keys, data_.revision()).items) {
        const bool is_approved = rule.deletes == KeysToDelete::all ||
                                 (rule.deletes == KeysToDelete::newer && item.created > plan.pending.proposed_at);
        if (is_approved && plan.deletions.size() == kvstore::step_deleted_keys_max) {
            plan.leaves_keys = true;
            break;
        }
        const kvstore::PrefixRule* earlier = data_.rule_of(item.key);
        const bool is_protected = data_.is_write_once(item.key) || (earlier != nullptr && earlier->kinds != 0);
        if (is_protected || !is_approved) {
            return obstacle(plan, Status::exists, is_protected ? Obstacle::Cause::protected_key : Obstacle::Cause::key,
                            ByteView(item.key).subspan(rule.prefix.size()));
        }
        plan.deletions.push_back(item.key);
    }
    return std::nullopt;
}

StoreModel::Refusal StoreModel::check_erasure(const kvstore::RecordErasure& erasure, const Plan& plan) const {
    const kvstore::Item* item = data_.current(erasure.key);
    const bool is_journaled = data_.journal_of(erasure.key) != nullptr;
    const bool has_begun =
        plan.resumes && is_journaled && item == nullptr && !data_.is_written_since_erasure(erasure.key);
    if (item == nullptr && !has_begun && !data_.has_copies_to_erase(erasure.key)) {
        return obstacle(plan, Status::mismatch, Obstacle::Cause::no_record);
    }
    if (!data_.is_write_once(erasure.key) && !(is_journaled && erasure.any_rule)) {
        const kvstore::PrefixRule* rule = data_.rule_of(erasure.key);
        if (!erasure.any_rule || rule == nullptr || !rule->has(kvstore::seal_creator_only)) {
            return obstacle(plan, Status::mismatch, Obstacle::Cause::not_erasable);
        }
        const ReferenceModel::Author& creator = data_.creator_of(erasure.key);
        if (creator.organization.empty() ? knows(creator.client) : has_admin(creator.organization)) {
            return obstacle(plan, Status::mismatch, Obstacle::Cause::creator_remains);
        }
    }
    const bool is_rewritten = feature_version_ >= consensus::feature_version_final_proposals &&
                              data_.is_written_since_erasure(erasure.key) &&
                              data_.changes_of(erasure.key).back().revision > plan.pending.proposed_at;
    const bool matches =
        has_begun || erasure.any_revision || (erasure.revision == revision_or_zero(item) && !is_rewritten);
    return matches ? Refusal() : obstacle(plan, Status::mismatch, Obstacle::Cause::other_revision);
}

// ---- Executing them

bool StoreModel::apply_client_actions(const Pending& pending) {
    bool applied = true;
    for (const kvstore::Action& action : pending.proposal.actions) {
        if (const auto* change = std::get_if<consensus::ClientAction>(&action)) {
            applied = apply_action(*change, pending.proposer.organization) && applied;
        }
    }
    return applied;
}

bool StoreModel::clear(const Plan& plan) {
    const std::vector<kvstore::Action>& actions = plan.pending.proposal.actions;
    for (const Bytes& key : plan.deletions) {
        data_.write_approved(key, std::nullopt);
    }
    bool is_done = !plan.leaves_keys;
    std::size_t budget = kvstore::journal_erasure_copies_max;
    for (const kvstore::Action& action : actions) {
        const auto* erasure = std::get_if<kvstore::RecordErasure>(&action);
        is_done = is_done && (erasure == nullptr || data_.erase_copies(erasure->key, budget));
    }
    std::vector<kvstore::ClosedPrefix> closed = data_.closed();
    for (const kvstore::Action& action : actions) {
        if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action)) {
            const bool closes = !is_done && rule->deletes != kvstore::KeysToDelete::none;
            std::erase_if(closed, [&](const kvstore::ClosedPrefix& each) {
                return each.until_ms <= now_.wall_ms() || (each.prefix == rule->prefix && (is_done || closes));
            });
            if (closes) {
                closed.push_back({rule->prefix, now_.wall_ms() + 600'000});
            }
        }
    }
    data_.set_closed(std::move(closed));
    return is_done;
}

void StoreModel::execute(const Plan& plan) {
    ++executed_proposals_;
    const kvstore::Proposal& proposal = plan.pending.proposal;
    const kvstore::Compact* compact = nullptr;
    for (const kvstore::Action& action : proposal.actions) {
        if (const auto* rule = std::get_if<kvstore::PrefixRule>(&action)) {
            data_.journal_rule(*rule, proposal.nonce);
        } else if (const auto* erasure = std::get_if<kvstore::RecordErasure>(&action)) {
            data_.write_approved(erasure->key, std::nullopt);
        } else if (const auto* change = std::get_if<kvstore::KeyChange>(&action)) {
            data_.write_approved(change->key, change->value);
        } else if (const auto* idle = std::get_if<kvstore::LockIdleTime>(&action)) {
            data_.set_lock_idle_time(idle->ms);
        } else if (const auto* encryption = std::get_if<kvstore::PrefixEncryption>(&action)) {
            (void)record(*encryption);
        } else if (std::holds_alternative<kvstore::Compact>(action)) {
            compact = &std::get<kvstore::Compact>(action);
        }
    }
    if (std::ranges::any_of(proposal.actions, is_rule_action)) {
        const kvstore::RuleBook before = data_.rules();
        data_.set_rules(plan.book);
        std::map<Bytes, kvstore::Revision> set_at;
        for (const kvstore::PrefixRule& rule : plan.book.rules) {
            const bool is_new = !std::ranges::contains(before.rules, rule) &&
                                feature_version_ >= consensus::feature_version_final_proposals;
            if (rule.has(kvstore::seal_approved)) {
                set_at[rule.prefix] = is_new ? data_.revision() : rules_set_at_[rule.prefix];
            }
        }
        rules_set_at_ = std::move(set_at);
    }
    apply_client_actions(plan.pending);
    data_.end_proposal(plan.pending.lease);
    if (compact != nullptr) {
        (void)data_.apply(*compact, {});
    }
}

}  // namespace loyal::sim
