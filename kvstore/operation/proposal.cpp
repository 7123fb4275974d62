#include "kvstore/operation/proposal.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "kvstore/operation/governed_clients.h"
#include "kvstore/operation/operation_codec.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {
namespace {

enum class ActionKind : std::uint8_t {
    client = 1,
    rule = 2,
    erasure = 3,
    compaction = 4,
    key_change = 5,
    lock_idle_time = 6,
    rule_with_options = 7,
    erasure_under_any_rule = 8,
    rule_with_share = 9,
    prefix_encryption = 10,
};

// A proposal is stored as one value. This leaves space for the longest key and the other fields.
constexpr std::size_t proposed_value_bytes_max = limits::value_bytes_max - 2 * limits::tree_key_bytes_max;

struct ActionWriter {
    crypto::CanonicalWriter& out;

    void begin(ActionKind kind) const { out.number(std::to_underlying(kind)); }
    void operator()(const consensus::ClientAction& action) const {
        begin(ActionKind::client);
        write_short(out.number(std::to_underlying(action.kind)), view_of(action.client));
        write_short(out, view_of(action.organization));
        write_short(out.raw(action.key.bytes), view_of(action.prefix));
        out.number(action.rights);
    }
    void operator()(const PrefixRule& rule) const {
        begin(rule.journal_share   ? ActionKind::rule_with_share
              : rule.has_options() ? ActionKind::rule_with_options
                                   : ActionKind::rule);
        write_rule(out, rule);
        if (rule.has_options()) {
            out.numbers(static_cast<std::uint8_t>(rule.journal), static_cast<std::uint8_t>(rule.deletes));
        }
        if (rule.journal_share) {
            out.number(*rule.journal_share);
        }
    }
    void operator()(const RecordErasure& erasure) const {
        begin(erasure.any_rule ? ActionKind::erasure_under_any_rule : ActionKind::erasure);
        write_key(out, erasure.key);
        out.number(erasure.revision.value);
        if (erasure.any_rule) {
            out.number(static_cast<std::uint8_t>(erasure.any_revision));
        }
    }
    void operator()(const Compact& compact) const {
        begin(ActionKind::compaction);
        out.numbers(compact.revision.value, static_cast<std::uint8_t>(compact.erase));
    }
    void operator()(const KeyChange& change) const {
        begin(ActionKind::key_change);
        write_key(out, change.key);
        out.numbers(change.revision.value, static_cast<std::uint8_t>(change.value.has_value()));
        if (change.value) {
            out.sized(*change.value);
        }
    }
    void operator()(const LockIdleTime& idle) const {
        begin(ActionKind::lock_idle_time);
        out.number(idle.ms);
    }
    void operator()(const PrefixEncryption& change) const {
        begin(ActionKind::prefix_encryption);
        write_short(out, change.prefix);
        out.number(static_cast<std::uint8_t>(change.remove));
    }
};

bool read_boolean(crypto::CanonicalReader& in) {
    const auto number = in.number<std::uint8_t>();
    if (number > 1) {
        in.reject();
    }
    return number == 1;
}

consensus::ClientAction read_client_action(crypto::CanonicalReader& in) {
    consensus::ClientAction action{static_cast<consensus::ClientAction::Kind>(in.number<std::uint8_t>()),
                                   string_of(read_short(in)), string_of(read_short(in))};
    std::ranges::copy(in.raw(action.key.bytes.size()), action.key.bytes.begin());
    action.prefix = string_of(read_short(in));
    action.rights = in.number<std::uint8_t>();
    return action;
}

PrefixRule read_rule_with_options(crypto::CanonicalReader& in, bool has_share) {
    PrefixRule rule = read_rule(in);
    rule.journal = read_boolean(in);
    rule.deletes = static_cast<KeysToDelete>(in.number<std::uint8_t>());
    rule.journal_share = has_share ? std::optional(in.number<std::uint64_t>()) : std::nullopt;
    if (!rule.has_options()) {
        in.reject();
    }
    return rule;
}

Action read_action(crypto::CanonicalReader& in) {
    switch (static_cast<ActionKind>(in.number<std::uint8_t>())) {
        case ActionKind::client: return read_client_action(in);
        case ActionKind::rule: return read_rule(in);
        case ActionKind::erasure: return RecordErasure{read_key(in, false), Revision(in.number<std::uint64_t>())};
        case ActionKind::compaction: return Compact{Revision(in.number<std::uint64_t>()), false, read_boolean(in)};
        case ActionKind::key_change:
            return KeyChange{read_key(in, false), Revision(in.number<std::uint64_t>()),
                             read_boolean(in) ? std::optional(read_value(in)) : std::nullopt};
        case ActionKind::lock_idle_time: return LockIdleTime{in.number<std::uint64_t>()};
        case ActionKind::rule_with_options: return read_rule_with_options(in, false);
        case ActionKind::rule_with_share: return read_rule_with_options(in, true);
        case ActionKind::prefix_encryption:
            return PrefixEncryption{bytes_of(text_of(read_short(in))), read_boolean(in)};
        case ActionKind::erasure_under_any_rule:
            return RecordErasure{read_key(in, false), Revision(in.number<std::uint64_t>()), true, read_boolean(in)};
    }
    in.reject();
    return {};
}

Result<void> demand_of_action(bool holds, const std::string& otherwise) {
    return holds ? Result<void>() : fail(Errc::invalid_argument, otherwise);
}

struct ActionChecker {
    std::size_t actions;

    Result<void> operator()(const consensus::ClientAction& action) const {
        TRY(consensus::check_actions({{action}}));
        return demand_of_action(has_valid_rights(action), "a proposal cannot grant these permissions on this prefix");
    }
    Result<void> operator()(const PrefixRule& rule) const { return check_rule(rule); }
    Result<void> operator()(const RecordErasure& erasure) const {
        TRY(check_operation(Delete{erasure.key}));
        return demand_of_action(!erasure.any_revision || (erasure.any_rule && erasure.revision.value == 0),
                                "an erasure of any revision needs `any_rule` and the revision 0");
    }
    Result<void> operator()(const Compact& compact) const { return check_operation(compact); }
    Result<void> operator()(const PrefixEncryption& change) const { return check_operation(change); }
    Result<void> operator()(const KeyChange& change) const {
        TRY(check_operation(Delete{change.key}));
        TRY(demand_of_action(actions == 1, "a put or delete must be the only action of its proposal"));
        TRY(demand_of_action(change.value || change.revision.value != 0, "the key to delete does not exist"));
        return demand_of_action(!change.value || change.value->size() <= proposed_value_bytes_max,
                                fmt::format("a proposed value may have at most {} bytes", proposed_value_bytes_max));
    }
    Result<void> operator()(const LockIdleTime& idle) const {
        return demand_of_action(idle.ms == 0 || (idle.ms >= LockIdleTime::ms_min && idle.ms <= LockIdleTime::ms_max),
                                "the lock idle time must be from 1s to 3650d, or off");
    }
};

}  // namespace

bool needs_feature_version_8(const Action& action) {
    const auto* rule = std::get_if<PrefixRule>(&action);
    const auto* erasure = std::get_if<RecordErasure>(&action);
    return (rule != nullptr && rule->has_options()) || (erasure != nullptr && erasure->any_rule) ||
           std::holds_alternative<LockIdleTime>(action);
}

std::uint8_t feature_version_of(const std::vector<Action>& actions) {
    const auto sets_share = [](const Action& each) {
        const auto* rule = std::get_if<PrefixRule>(&each);
        return rule != nullptr && rule->journal_share;
    };
    const auto records_encryption = [](const Action& each) { return std::holds_alternative<PrefixEncryption>(each); };
    return std::ranges::any_of(actions, records_encryption)        ? consensus::feature_version_encrypted_prefixes
           : std::ranges::any_of(actions, sets_share)              ? consensus::feature_version_journal_shares
           : std::ranges::any_of(actions, needs_feature_version_8) ? consensus::feature_version_rule_options
                                                                   : std::uint8_t{0};
}

Result<void> check_proposal(const Proposal& proposal) {
    const std::vector<Action>& actions = proposal.actions;
    TRY(demand_of_action(!actions.empty() && actions.size() <= proposal_actions_max,
                         fmt::format("a proposal must have 1 to {} actions", proposal_actions_max)));
    const auto is_compaction = [](const Action& each) { return std::holds_alternative<Compact>(each); };
    TRY(demand_of_action(std::ranges::count_if(actions, is_compaction) <= 1, "a proposal can compact only once"));
    for (const Action& action : actions) {
        TRY(std::visit(ActionChecker{actions.size()}, action));
    }
    return {};
}

Bytes encode_proposal(const Proposal& proposal) {
    crypto::CanonicalWriter out;
    out.digest(proposal.cluster).raw(proposal.nonce).number(proposal.expires_ms).digest(proposal.approvers);
    out.number(static_cast<std::uint8_t>(proposal.actions.size()));
    for (const Action& action : proposal.actions) {
        std::visit(ActionWriter{out}, action);
    }
    return out.take();
}

Result<Proposal> decode_proposal(ByteView bytes) {
    crypto::CanonicalReader in(bytes);
    Proposal proposal;
    proposal.cluster = in.digest();
    std::ranges::copy(in.raw(proposal.nonce.size()), proposal.nonce.begin());
    proposal.expires_ms = in.number<std::uint64_t>();
    proposal.approvers = in.digest();
    for (auto left = in.number<std::uint8_t>(); left > 0 && in.ok(); --left) {
        proposal.actions.push_back(read_action(in));
    }
    TRY(demand_of_action(in.finish(), "malformed proposal"));
    TRY(check_proposal(proposal));
    return proposal;
}

crypto::Digest proposal_id(ByteView encoded) {
    return crypto::digest_of("proposal", encoded);
}

Bytes proposal_key(const crypto::Digest& id, const PrefixRule* rule) {
    return bytes_of((rule != nullptr ? string_of(changes_prefix_of(rule->prefix)) : std::string(proposals_prefix)) +
                    id.hex());
}

std::string party_under(const PrefixRule& rule, ByteView key, const consensus::ClientId& id,
                        const ClientRecord& client) {
    for (std::size_t i = 0; i < rule.parties.size(); ++i) {
        const bool is_party = rule.clients.empty()
                                  ? client.affiliation && client.affiliation->organization == rule.parties[i]
                                  : rule.clients[i] == id;
        if (is_party && may(client, {key, std::nullopt}, right_write)) {
            return rule.parties[i];
        }
    }
    return "";
}

consensus::ClientId proposal_lease_owner(const std::string& party, bool changes_key) {
    consensus::ClientId owner;
    const crypto::Digest hash = crypto::digest_of(changes_key ? "change-party" : "proposal-party", view_of(party));
    std::copy_n(hash.bytes.begin(), owner.bytes.size(), owner.bytes.begin());
    return owner;
}

crypto::Digest approvers_digest(const consensus::Configuration& configuration) {
    crypto::CanonicalWriter out;
    out.number(configuration.approvals);
    for (const consensus::Approver& approver : configuration.approvers) {
        out.raw(approver.key.bytes).sized(view_of(approver.name));
    }
    return crypto::digest_of("approvers", out.view());
}

crypto::Digest approvers_digest(const PrefixRule& rule) {
    return crypto::digest_of("rule-approvers", encode_rule_book({{rule}}));
}

Bytes encode_obstacle(const Obstacle& obstacle) {
    const ByteView name = ByteView(obstacle.name).first(std::min(obstacle.name.size(), Obstacle::name_bytes_max));
    const auto is_cut = static_cast<std::uint8_t>(obstacle.is_cut || name.size() < obstacle.name.size());
    crypto::CanonicalWriter out;
    return out.numbers(static_cast<std::uint8_t>(obstacle.cause), obstacle.action, is_cut).raw(name).take();
}

std::optional<Obstacle> decode_obstacle(ByteView result) {
    if (result.size() < 3 || result.size() > 3 + Obstacle::name_bytes_max || result[0] == 0 ||
        result[0] > std::to_underlying(Obstacle::Cause::creator_remains) || result[2] > 1) {
        return std::nullopt;
    }
    return Obstacle{
        static_cast<Obstacle::Cause>(result[0]), result[1], {result.begin() + 3, result.end()}, result[2] == 1};
}

}  // namespace loyal::kvstore
