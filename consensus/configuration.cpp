#include "consensus/configuration.h"

#include <algorithm>
#include <set>

#include "consensus/validation.h"

namespace loyal::consensus {
namespace {

template <class Entry, class Field>
const Entry* entry_with(const std::vector<Entry>& entries, Field Entry::* field, const Field& value) {
    const auto found = std::ranges::find_if(entries, [&](const Entry& each) { return each.*field == value; });
    return found == entries.end() ? nullptr : &*found;
}

Result<void> check_member_address(const std::string& who, const Address& at) {
    TRY(demand(!at.host.empty(), who + " has no host; specify a host name or IP address"));
    TRY(demand_length("the host of " + who, at.host, limits::host_bytes_max));
    TRY(demand(is_plain(at.host, "._-:"),
               "the host of " + who +
                   " has an invalid character; use only letters, digits, dots, dashes, underscores and colons"));
    TRY(demand_within("the peer port of " + who, at.peer_port, 1, UINT16_MAX));
    TRY(demand_within("the client port of " + who, at.client_port, 1, UINT16_MAX));
    return demand_within("the HTTP port of " + who, at.http_port, 1, UINT16_MAX);
}

Result<void> check_member(const Configuration& configuration, const Member& member) {
    const std::string who = "replica " + std::to_string(member.number);
    const Member* same_key = configuration.member(member.key);
    const Member* same_number = configuration.member(member.number);
    TRY(demand(same_key == nullptr || same_key == same_number, who + " has the same key as another replica"));
    TRY(demand(same_number != nullptr || member.number >= configuration.unused_number,
               who + " has an ID that was used before; replica IDs are never reused"));
    TRY(check_name_in_configuration(who, member.name));
    const Address& at = member.address;
    const bool as_in_file = at == Address() && same_number != nullptr && same_number->address == at;
    return as_in_file ? Result<void>() : check_member_address(who, at);
}

Result<void> check_members(FaultModel model, const Configuration& configuration, const Configuration& next) {
    TRY(demand_within("the number of replicas", next.members.size(),
                      model == FaultModel::byzantine ? 4 : limits::replicas_min, limits::replicas_max));
    std::set<crypto::PublicKey> keys;
    int below = -1;
    for (const Member& member : next.members) {
        TRY(check_member(configuration, member));
        const std::string who = "replica " + std::to_string(member.number);
        TRY(demand(keys.insert(member.key).second, who + " repeats a key; replicas must have distinct keys"));
        TRY(demand(member.number > below, who + " is listed after replica " + std::to_string(below) +
                                              "; replicas must have distinct, ascending IDs"));
        below = member.number;
    }
    return demand(next.unused_number == std::max<int>(configuration.unused_number, below + 1),
                  "the next unused replica ID does not match the member list");
}

Result<void> check_approvers(const Configuration& next) {
    TRY(demand_within("the number of approvers", next.approvers.size(), 1, limits::approvers_max));
    for (std::size_t i = 0; i < next.approvers.size(); ++i) {
        const Approver& approver = next.approvers[i];
        const std::string who = "approver " + std::to_string(i + 1) + " in the list";
        TRY(demand(!approver.name.empty(), who + " has no name; specify the name of its client"));
        TRY(check_name_in_configuration(who, approver.name));
        TRY(demand(i == 0 || next.approvers[i - 1].key != approver.key,
                   "the key of approver " + approver.name + " is listed twice; list each approver once"));
        TRY(demand(i == 0 || next.approvers[i - 1].key < approver.key,
                   "approver " + approver.name + " is out of order; sort the approvers by public key"));
    }
    return demand_within("approvals", next.approvals, 1, next.approvers.size());
}

Result<void> check_settings(const Configuration& configuration, const Configuration& next) {
    TRY(demand_within("window", next.window, 1, limits::window_max));
    TRY(demand_within("history_revisions", next.history_revisions, limits::history_revisions_min,
                      limits::history_revisions_max));
    if (configuration.checkpoint_interval == 0) {
        return demand(next.checkpoint_interval == 0,
                      "checkpoints cannot be enabled in a cluster that was created without them");
    }
    return demand_within("checkpoint_interval (at least 4 windows)", next.checkpoint_interval, 4 * next.window,
                         limits::checkpoint_interval_max);
}

// The encoding carries the timers or the conversion as one more approver, whose key is zero (codec.cpp).
Result<void> check_packed_setting(const Configuration& next) {
    if (!next.timers && !next.starts_tree) {
        return {};
    }
    TRY(demand(!next.timers || !next.starts_tree,
               "one change cannot set both timers and the state format; make two changes"));
    TRY(demand_within(
        std::string("the number of approvers in a change that sets ") + (next.timers ? "timers" : "the state format"),
        next.approvers.size(), 1, limits::approvers_max - 1));
    TRY(demand(next.approver(crypto::PublicKey()) == nullptr, "an approver's key is zero; remove that approver"));
    return next.timers && next.timers->agreed ? check_agreed_timers(*next.timers->agreed) : Result<void>();
}

Result<void> check_governed(const Configuration& configuration, const Configuration& next) {
    TRY(demand(next.policy || !configuration.policy, "a governed cluster cannot become ungoverned again"));
    TRY(demand(
        next.actions == Actions() || configuration.policy,
        "only a governed cluster approves changes to clients and compactions; use `loyal auth` or `loyal compact`"));
    if (!next.policy) {
        return {};
    }
    TRY(check_actions(next.actions));
    std::vector<std::string> approvers;
    for (const Approver& each : next.approvers) {
        approvers.push_back(each.name);
    }
    return check_policy(*next.policy, std::move(approvers));
}

}  // namespace

crypto::Digest Configuration::id() const {
    return epoch.value == 0 ? previous : crypto::digest_of("epoch", encode_configuration(*this));
}

const Member* Configuration::member(const crypto::PublicKey& key) const {
    return entry_with(members, &Member::key, key);
}

const Member* Configuration::member(std::uint16_t number) const {
    return entry_with(members, &Member::number, number);
}

const Approver* Configuration::approver(const crypto::PublicKey& key) const {
    return entry_with(approvers, &Approver::key, key);
}

std::vector<Member> Configuration::members_not_in(const Configuration& other) const {
    std::vector<Member> rest = members;
    std::erase_if(rest, [&](const Member& each) { return other.member(each.key) != nullptr; });
    return rest;
}

Configuration Configuration::successor() const {
    Configuration next = *this;
    next.epoch = epoch.next();
    next.previous = id();
    next.timers.reset();
    next.starts_tree = false;
    next.actions = {};
    next.approvals = static_cast<std::uint8_t>(approvals_needed());
    return next;
}

Result<void> check_successor(FaultModel model, const Configuration& configuration, const Configuration& next) {
    TRY(demand(next.epoch == configuration.epoch.next() && next.previous == configuration.id(),
               "the proposed configuration is not a successor of epoch " + std::to_string(configuration.epoch.value)));
    TRY(check_members(model, configuration, next));
    TRY(check_approvers(next));
    TRY(check_packed_setting(next));
    TRY(check_governed(configuration, next));
    return check_settings(configuration, next);
}

// An approval is signed with epoch 0, because the configuration ID already covers the epoch.
Bytes approval_bytes(const crypto::Digest& cluster_id, const crypto::Digest& configuration_id) {
    return signed_bytes({cluster_id, Epoch()}, SignDomain::approval, configuration_id.view());
}

}  // namespace loyal::consensus
