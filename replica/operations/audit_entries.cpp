#include "replica/operations/audit_entries.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/overloaded.h"
#include "base/text/phrases.h"
#include "config/cluster.h"
#include "crypto/identity.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::replica {
namespace {

using kvstore::Status;

constexpr std::string_view operation_names[] = {"put",
                                                "delete",
                                                "cas",
                                                "get",
                                                "txn",
                                                "lease_grant",
                                                "lease_revoke",
                                                "lease_keep_alive",
                                                "lock_acquire",
                                                "lock_release",
                                                "compact",
                                                "lease_query",
                                                "lock_query",
                                                "client_add",
                                                "client_remove",
                                                "right_grant",
                                                "right_revoke",
                                                "client_query",
                                                "snapshot",
                                                "members",
                                                "members_query",
                                                "usage_query",
                                                "right_suspend",
                                                "guest_limit",
                                                "proposal",
                                                "approval_query",
                                                "proposal_query",
                                                "share_query",
                                                "prefix_encryption"};
static_assert(std::size(operation_names) == std::variant_size_v<kvstore::Operation>);

// `denied` can result from any operation. The other statuses are audited only for administrative operations.
bool is_refusal(Status status) {
    return status == Status::denied || status == Status::invalid || status == Status::exhausted ||
           status == Status::no_client || status == Status::exists || status == Status::last_operator;
}

// The state machine lists each operation in a run of its own.
bool is_taken_proposal_step(const kvstore::ExecutedOperationRef& executed) {
    return executed.outcome.status == Status::ok && !executed.operations.empty() &&
           executed.operations.front() == std::to_underlying(kvstore::OperationKind::proposal_step);
}

bool ends_epoch(const consensus::Governance& governance, consensus::Height height) {
    return governance.decision && governance.last == height;
}

// Returns the start of the key in hex, as `loyal auth list` and `loyal members` show it.
std::string key_prefix(const crypto::PublicKey& key) {
    return to_hex(ByteView(key.bytes).first(8));
}

bool is_text(ByteView bytes) {
    if (std::ranges::any_of(bytes, [](std::uint8_t byte) { return byte < ' '; })) {
        return false;
    }
    if (std::ranges::all_of(bytes, [](std::uint8_t byte) { return byte < 0x80; })) {
        return true;
    }
    const AuditFields text = string_of(bytes);
    return audit_text(text) == text.dump(-1, ' ', true, AuditFields::error_handler_t::ignore);
}

void add_bytes(AuditFields& fields, const std::string& name, ByteView bytes) {
    if (is_text(bytes)) {
        fields[name] = string_of(bytes);
    } else {
        fields[name + "_base64"] = crypto::to_base64(bytes);
    }
}

crypto::Digest change_of(const kvstore::MembersStep& step) {
    if (step.kind != kvstore::MembersStep::Kind::propose) {
        return step.change;
    }
    const auto configuration = consensus::decode_configuration(step.roster);
    return configuration ? configuration->id() : crypto::Digest();
}

template <class Operation>
void add_object(AuditFields& fields, const Operation& operation) {
    if constexpr (std::is_same_v<Operation, kvstore::ClientAdd>) {
        fields["subject"] = operation.name;
        fields["subject_key"] = key_prefix(operation.key);
    } else if constexpr (std::is_same_v<Operation, kvstore::ClientRemove>) {
        fields["subject"] = operation.name;
    } else if constexpr (std::is_same_v<Operation, kvstore::MembersStep>) {
        fields["change"] = change_of(operation).hex();
    } else if constexpr (std::is_same_v<Operation, kvstore::GuestLimit>) {
        fields["subject"] = operation.guest;
        fields["limit_bytes"] = operation.bytes ? AuditFields(*operation.bytes) : AuditFields();
    } else if constexpr (std::is_same_v<Operation, kvstore::PrefixEncryption>) {
        add_bytes(fields, "prefix", operation.prefix);
    } else if constexpr (requires { operation.rights; }) {
        fields["subject"] = operation.client;
        add_bytes(fields, "prefix", operation.prefix);
        fields["rights"] = config::names_of_rights(operation.rights);
    } else if constexpr (requires { operation.key; }) {
        add_bytes(fields, "key", operation.key);
    } else if constexpr (requires { operation.begin; }) {
        add_bytes(fields, "key", operation.begin);
    } else if constexpr (requires { operation.name; }) {
        add_bytes(fields, "key", operation.name);
    }
    if constexpr (requires { operation.end; }) {
        if (operation.end) {
            add_bytes(fields, "end", *operation.end);
        }
    }
}

// Returns the audit event name of an administrative operation, or an empty string for other operations.
std::string_view event_of(const kvstore::Operation& operation) {
    using Kind = kvstore::MembersStep::Kind;
    return std::visit(
        Overloaded{
            [](const kvstore::ClientAdd&) { return "client_added"; },
            [](const kvstore::ClientRemove&) { return "client_removed"; },
            [](const kvstore::RightGrant&) { return "right_granted"; },
            [](const kvstore::RightRevoke&) { return "right_revoked"; },
            [](const kvstore::RightSuspend& suspend) { return suspend.resume ? "right_resumed" : "right_suspended"; },
            [](const kvstore::GuestLimit&) { return "guest_limit_set"; },
            [](const kvstore::PrefixEncryption& change) {
                return change.remove ? "encryption_unrecorded" : "encryption_recorded";
            },
            [](const kvstore::MembersStep& step) {
                return step.kind == Kind::propose   ? "change_proposed"
                       : step.kind == Kind::approve ? "change_approved"
                                                    : "change_withdrawn";
            },
            [](const kvstore::ProposalStep& step) {
                using Step = kvstore::ProposalStep::Kind;
                return step.kind == Step::propose   ? "proposal_made"
                       : step.kind == Step::approve ? "proposal_approved"
                       : step.kind == Step::reject  ? "proposal_rejected"
                                                    : "proposal_withdrawn";
            },
            [](const kvstore::OneOf<kvstore::Put, kvstore::Delete, kvstore::CompareAndSet, kvstore::Range, kvstore::Txn,
                                    kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive,
                                    kvstore::LockAcquire, kvstore::LockRelease, kvstore::Compact, kvstore::LeaseQuery,
                                    kvstore::LockQuery, kvstore::ClientQuery, kvstore::SnapshotTake,
                                    kvstore::MembersQuery, kvstore::UsageQuery, kvstore::ApprovalQuery,
                                    kvstore::ProposalQuery, kvstore::ShareQuery> auto&) { return ""; }},
        operation);
}

AuditFields member_fields(const consensus::Member& member) {
    AuditFields fields{{"number", member.number}, {"name", member.name}, {"key", key_prefix(member.key)}};
    if (const consensus::Address& at = member.address; !at.host.empty()) {
        fields["host"] = at.host;
        fields["ports"] = {at.peer_port, at.client_port, at.http_port};
    }
    return fields;
}

AuditFields policy_fields(const consensus::Policy& policy) {
    AuditFields fields{{"retention_ms", policy.retention_ms}};
    for (const consensus::Organization& each : policy.organizations) {
        fields["organizations"].push_back(AuditFields{{"name", each.name},
                                                      {"admin", each.admin},
                                                      {"prefixes", each.prefixes},
                                                      {"quota_bytes", each.quota_bytes}});
    }
    return fields;
}

void add_actions(AuditFields& fields, const consensus::Actions& actions) {
    constexpr std::string_view names[] = {"client_add", "client_remove", "right_grant", "right_revoke"};
    for (const consensus::ClientAction& each : actions.clients) {
        AuditFields action{{"operation", names[std::to_underlying(each.kind)]},
                           {"subject", each.client},
                           {"organization", each.organization}};
        if (each.kind == consensus::ClientAction::Kind::add) {
            action["subject_key"] = key_prefix(each.key);
        } else if (each.kind != consensus::ClientAction::Kind::remove) {
            add_bytes(action, "prefix", view_of(each.prefix));
            action["rights"] = config::names_of_rights(each.rights);
        }
        fields["actions"].push_back(std::move(action));
    }
    if (actions.compact_revision != 0) {
        fields["actions"].push_back(
            AuditFields{{"operation", "compact"}, {"revision", actions.compact_revision}, {"erase", actions.erase}});
    }
}

struct ProposedActionFields {
    AuditFields& fields;

    AuditFields& begin(std::string_view operation) const {
        return fields["actions"].emplace_back(AuditFields{{"operation", operation}});
    }
    void operator()(const consensus::ClientAction& action) const { add_actions(fields, {{action}}); }
    void operator()(const kvstore::Compact& compact) const {
        add_actions(fields, {{}, compact.revision.value, compact.erase});
    }
    void operator()(const kvstore::PrefixRule& rule) const {
        AuditFields& action = begin(rule.kinds == 0 ? "rule_remove" : "rule_set");
        add_bytes(action, "prefix", rule.prefix);
        if (rule.kinds != 0) {
            action["rule"] = kvstore::rule_names(rule.kinds);
        }
        if (rule.has(kvstore::seal_approved)) {
            action["approvals"] = rule.approvals;
            action["parties"] = rule.parties;
        }
        if (rule.journal) {
            action["journal"] = true;
        }
        if (rule.journal_share) {
            action["journal_share_bytes"] = *rule.journal_share;
        }
        if (rule.deletes != kvstore::KeysToDelete::none) {
            action["delete_keys"] = rule.deletes == kvstore::KeysToDelete::all ? "all" : "new";
        }
    }
    void operator()(const kvstore::RecordErasure& erasure) const {
        AuditFields& action = begin("erase");
        add_bytes(action, "key", erasure.key);
        action["revision"] = erasure.revision.value;
        if (erasure.any_revision) {
            action["any_revision"] = true;
        }
    }
    void operator()(const kvstore::LockIdleTime& idle) const { begin("lock_idle_time")["ms"] = idle.ms; }
    void operator()(const kvstore::PrefixEncryption& change) const {
        add_bytes(begin(change.remove ? "unrecord_encryption" : "record_encryption"), "prefix", change.prefix);
    }
    void operator()(const kvstore::KeyChange& change) const {
        AuditFields& action = begin(change.value ? "put" : "delete");
        add_bytes(action, "key", change.key);
        action["revision"] = change.revision.value;
        if (change.value) {
            action["value_bytes"] = change.value->size();
        }
    }
};

void add_proposal(AuditFields& fields, ByteView encoded) {
    if (const auto proposal = kvstore::decode_proposal(encoded)) {
        fields["expires"] = rfc3339(proposal->expires_ms);
        for (const kvstore::Action& action : proposal->actions) {
            std::visit(ProposedActionFields{fields}, action);
        }
    }
}

AuditFields settings_of(const consensus::Configuration& configuration) {
    AuditFields approvers = AuditFields::array();
    for (const consensus::Approver& each : configuration.approvers) {
        approvers.push_back(AuditFields{{"name", each.name}, {"key", key_prefix(each.key)}});
    }
    return {{"window", configuration.window},
            {"checkpoint_interval", configuration.checkpoint_interval},
            {"history_revisions", configuration.history_revisions},
            {"approvals", configuration.approvals_needed()},
            {"approvers", approvers},
            {"governance", configuration.policy ? policy_fields(*configuration.policy) : AuditFields()}};
}

void add_configuration_change(AuditFields& fields, const consensus::Configuration& now,
                              const consensus::Configuration& next) {
    fields["epoch"] = next.epoch.value;
    for (const consensus::Member& member : now.members) {
        if (next.member(member.key) == nullptr) {
            fields["leave"].push_back(member_fields(member));
        }
    }
    for (const consensus::Member& member : next.members) {
        if (const consensus::Member* known = now.member(member.key); known == nullptr || *known != member) {
            fields[known == nullptr ? "join" : "move"].push_back(member_fields(member));
        }
    }
    const AuditFields from = settings_of(now), to = settings_of(next);
    for (const auto& setting : to.items()) {
        if (from.at(setting.key()) != setting.value()) {
            fields["settings"][setting.key()] = {{"from", from.at(setting.key())}, {"to", setting.value()}};
        }
    }
    if (kvstore::keeps_permissions(next)) {
        fields["keeps_permissions"] = true;
    }
    add_actions(fields, next.actions);
    if (next.timers) {
        const std::optional<consensus::Timers>& agreed = next.timers->agreed;
        fields["timers"] = agreed ? consensus::timers_as<AuditFields>(*agreed) : AuditFields("file");
    }
}

class BlockEntries {
 public:
    BlockEntries(const AuditedBlock& block, const consensus::Configuration& founders,
                 const std::function<bool(const std::string&)>& may_log)
        : block_(block),
          configuration_(block.after.governance->roster ? *block.after.governance->roster : founders),
          may_log_(may_log) {}

    [[nodiscard]] std::vector<AuditEntry> take() {
        add_expired();
        for (std::size_t i = 0; block_.results && i < block_.results->operations.size(); ++i) {
            add_writes_before(i);
            add_operation_at(i);
        }
        add_writes_before(SIZE_MAX);
        for (const consensus::ClientId& client : block_.unknown_clients) {
            if (may_log_("")) {
                AuditFields& fields = begin("refused", false);
                fields["client_id"] = to_hex(client.bytes);
                fields["why"] = "unknown client";
            }
        }
        add_decided();
        return std::move(entries_);
    }

 private:
    AuditFields& begin(std::string_view event, bool is_essential) {
        entries_.push_back(
            {{{"event", event}, {"height", block_.height.value}, {"block_time", rfc3339(block_.hlc.wall_ms())}},
             is_essential});
        return entries_.back().fields;
    }

    // An operation has a result only if its client was known at that point of the block.
    [[nodiscard]] const kvstore::ClientRecord& record_of(const consensus::ClientId& id) const {
        static const kvstore::ClientRecord unknown;
        const auto added = added_.find(id);
        const kvstore::ClientRecord* record = added != added_.end() ? &added->second : block_.before.clients->find(id);
        record = record != nullptr ? record : block_.after.clients->find(id);
        return record != nullptr ? *record : unknown;
    }

    [[nodiscard]] const kvstore::Operation* decode(const kvstore::ExecutedOperationRef& executed) {
        decoded_ = kvstore::decode_operations(executed.operations, executed.count);
        return decoded_ ? &(*decoded_)[executed.index].operation : nullptr;
    }

    void add_operation_at(std::size_t index) {
        const kvstore::ExecutedOperationRef& executed = block_.results->operations[index];
        const Status status = executed.outcome.status;
        const kvstore::ClientRecord& client = record_of(executed.client);
        const bool is_done = (status == Status::ok && block_.changes_rules()) || is_taken_proposal_step(executed);
        if (status == Status::denied ? !may_log_(client.name) : !is_done && !is_refusal(status)) {
            return;
        }
        const kvstore::Operation* operation = decode(executed);
        if (operation == nullptr ||
            (status != Status::denied && (event_of(*operation).empty() || (!is_done && !may_log_(client.name))))) {
            return;
        }
        const kvstore::ClientRecord* after = block_.after.clients->find(executed.client);
        const bool by_operator =
            kvstore::is_operator_or_approver(client) || (after != nullptr && kvstore::is_operator_or_approver(*after));
        const auto* proposal_step = std::get_if<kvstore::ProposalStep>(operation);
        const bool is_essential =
            is_done && by_operator && (proposal_step == nullptr || !kvstore::is_change_key(proposal_step->key));
        AuditFields& fields = begin(is_done ? event_of(*operation) : "refused", is_essential);
        fields["index"] = index;
        add_client(fields, client);
        add_operation(fields, *operation);
        if (!is_done) {
            fields["why"] = kvstore::to_string(status);
            if (const auto violation = kvstore::decode_violation(executed.outcome.result);
                violation && status == Status::denied) {
                fields["violation"] = violation->text();
            }
            return;
        }
        fields.erase("operation");
        if (const auto* added = std::get_if<kvstore::ClientAdd>(operation)) {
            added_[consensus::client_id_of(added->key)] = {added->name, added->key, {}};
        } else if (const auto* step = std::get_if<kvstore::MembersStep>(operation)) {
            if (const auto next = consensus::decode_configuration(step->roster)) {
                add_configuration_change(fields, configuration_, *next);
            }
        } else if (proposal_step != nullptr) {
            add_proposal_step(*proposal_step, executed.outcome, index);
        }
    }

    // Completes the last entry, and adds another one if the step executed the proposal.
    void add_proposal_step(const kvstore::ProposalStep& step, const kvstore::Outcome& outcome, std::size_t index) {
        if (kvstore::is_unfinished(outcome)) {
            entries_.back().fields.update({{"approvals_missing", 0}, {"unfinished", true}});
            return add_proposal(entries_.back().fields, step.proposal);
        }
        const auto missing = kvstore::decode_count(outcome.result);
        if (!missing) {
            return;  // A withdrawal or rejection has no result.
        }
        AuditEntry& entry = entries_.back();
        entry.fields["approvals_missing"] = *missing;
        add_proposal(entry.fields, step.proposal);
        if (*missing == 0 && next_proposal_ < block_.executed_proposals.size()) {
            AuditFields& fields = begin("proposal_executed", entry.is_essential);
            fields["index"] = index;
            add_bytes(fields, "key", step.key);
            fields["revision"] = outcome.revision.value;
            add_proposal(fields, block_.executed_proposals[next_proposal_++]);
        }
    }

    void add_writes_before(std::size_t index) {
        for (; next_write_ < block_.writes.size() && block_.writes[next_write_].index < index; ++next_write_) {
            const AuditedBlock::Write& write = block_.writes[next_write_];
            AuditFields& fields = begin(write.value_bytes ? "key_written"
                                        : write.client    ? "key_deleted"
                                                          : "key_expired",
                                        false);
            if (write.client) {
                fields["index"] = write.index;
                add_client(fields, record_of(*write.client));
            }
            add_bytes(fields, "key", write.key);
            fields["revision"] = write.revision.value;
            if (write.value_bytes) {
                fields["value_bytes"] = *write.value_bytes;
            }
        }
    }

    void add_expired() {
        const consensus::Governance& before = *block_.before.governance;
        for (const consensus::Proposal& proposal : before.proposals) {
            if (!before.decision && proposal.roster.expires < block_.hlc) {
                begin("change_expired", true)["change"] = proposal.roster.id().hex();
            }
        }
    }

    void add_decided() {
        const consensus::Governance &before = *block_.before.governance, &after = *block_.after.governance;
        if (after.decision && (!before.decision || before.last != after.last)) {
            AuditFields& fields = begin("change_decided", true);
            fields["change"] = after.decision->roster.id().hex();
            fields["last_height"] = after.last.value;
            for (const consensus::Approval& approval : after.decision->approvals) {
                AuditFields& by = fields["approved_by"].emplace_back();
                add_client(by, record_of(consensus::client_id_of(approval.key)));
            }
        }
        if (ends_epoch(after, block_.height)) {
            AuditFields& fields = begin("epoch_entered", true);
            fields["change"] = after.decision->roster.id().hex();
            add_configuration_change(fields, configuration_, after.decision->roster);
        }
    }

    const AuditedBlock& block_;
    const consensus::Configuration& configuration_;
    const std::function<bool(const std::string&)>& may_log_;
    std::vector<AuditEntry> entries_;
    std::map<consensus::ClientId, kvstore::ClientRecord> added_;
    Result<std::vector<kvstore::EncodedOperation>> decoded_;
    std::size_t next_write_ = 0, next_proposal_ = 0;
};

// A change belongs to the first operation that has its revision. Lease expiries come after all operations.
std::vector<AuditedBlock::Write> writes_of(const kvstore::ExecutedBlock& block,
                                           const std::vector<std::string>& prefixes) {
    std::vector<AuditedBlock::Write> writes;
    const std::vector<kvstore::ExecutedOperationRef>& operations = block.results->operations;
    std::size_t index = 0;
    for (const kvstore::Change& change : *block.changes) {
        const std::string_view key = text_of(change.key);
        if (std::ranges::none_of(prefixes, [key](const std::string& prefix) { return key.starts_with(prefix); })) {
            continue;
        }
        while (index < operations.size() && operations[index].outcome.revision < change.now.id.revision) {
            ++index;
        }
        writes.push_back({change.key, change.now.id.revision,
                          change.now.version == 0 ? std::nullopt : std::optional(change.now.value.size()), index,
                          index < operations.size() ? std::optional(operations[index].client) : std::nullopt});
    }
    return writes;
}

}  // namespace

bool AuditedBlock::changes_rules() const {
    return before.clients != after.clients || before.governance != after.governance ||
           ends_epoch(*after.governance, height);
}

bool AuditedBlock::is_essential() const {
    return changes_rules() || std::ranges::any_of(executed_proposals, [](const Bytes& encoded) {
               const auto proposal = kvstore::decode_proposal(encoded);
               return proposal && proposal->key_change() == nullptr;
           });
}

std::size_t AuditedBlock::bytes() const {
    constexpr std::size_t client_bytes = 256;
    std::size_t all = sizeof(*this) + (results ? results->bytes() : 0);
    all += before.clients != after.clients ? after.clients->all().size() * client_bytes : 0;
    for (const Write& write : writes) {
        all += sizeof(write) + write.key.size();
    }
    for (const Bytes& proposal : executed_proposals) {
        all += proposal.size();
    }
    return all;
}

std::optional<AuditedBlock> audited(const kvstore::ExecutedBlock& block, AuditedBlock::Rules& rules,
                                    const std::vector<std::string>& prefixes) {
    bool has_refusals = false;
    for (const kvstore::Replies& replies : block.replies) {
        for (const kvstore::Outcome& outcome : replies.outcomes) {
            has_refusals = has_refusals || is_refusal(outcome.status);
        }
    }
    const bool administers = block.clients || block.governance || ends_epoch(*rules.governance, block.height) ||
                             (block.results && std::ranges::any_of(block.results->operations, is_taken_proposal_step));
    auto writes = prefixes.empty() || !block.changes ? std::vector<AuditedBlock::Write>() : writes_of(block, prefixes);
    if (!has_refusals && !administers && writes.empty()) {
        return std::nullopt;
    }
    AuditedBlock made{block.height,
                      block.hlc,
                      rules,
                      {},
                      has_refusals || administers ? block.results : nullptr,
                      {},
                      std::move(writes),
                      block.executed_proposals};
    rules = {block.clients ? block.clients : rules.clients, block.governance ? block.governance : rules.governance};
    made.after = rules;
    for (const kvstore::Replies& replies : block.replies) {
        if (replies.outcomes.front().status == Status::denied && rules.clients->find(replies.client) == nullptr) {
            made.unknown_clients.push_back(replies.client);
        }
    }
    return made;
}

std::vector<AuditEntry> entries_of(const AuditedBlock& block, const consensus::Configuration& founders,
                                   const std::function<bool(const std::string& client)>& may_log) {
    return BlockEntries(block, founders, may_log).take();
}

void add_differences(AuditFields& fields, const AuditedBlock::Rules& before, const AuditedBlock::Rules& after) {
    std::set<std::string> names;
    for (const auto& [one, other] : {std::pair(&before, &after), std::pair(&after, &before)}) {
        for (const auto& [id, client] : one->clients->all()) {
            if (const kvstore::ClientRecord* same = other->clients->find(id); same == nullptr || *same != client) {
                names.insert(client.name);
            }
        }
    }
    fields["clients_changed"] = names;
    fields["epochs_passed"] = after.governance->epoch().value - before.governance->epoch().value;
}

void add_client(AuditFields& fields, const kvstore::ClientRecord& client) {
    fields["client"] = client.name;
    fields["client_key"] = key_prefix(client.key);
}

void add_operation(AuditFields& fields, const kvstore::Operation& operation) {
    fields["operation"] = operation_names[operation.index()];
    std::visit([&fields](const auto& one) { add_object(fields, one); }, operation);
}

std::string audit_text(const AuditFields& fields) {
    return fields.dump(-1, ' ', true, AuditFields::error_handler_t::replace);
}

}  // namespace loyal::replica
