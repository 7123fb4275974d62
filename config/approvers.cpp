#include "config/approvers.h"

#include <algorithm>

#include "config/assemble.h"

namespace loyal::config {
namespace {

using ApproversOfMembers = std::map<consensus::MemberNumber, consensus::Approver>;

const consensus::Approver* approver_named(const consensus::Configuration& configuration, const std::string& name) {
    const auto found = std::ranges::find(configuration.approvers, name, &consensus::Approver::name);
    return found == configuration.approvers.end() ? nullptr : &*found;
}

// Returns the only approver of `configuration` whose key `other` lacks, or null if there is none or more than one.
const consensus::Approver* only_approver_not_in(const consensus::Configuration& configuration,
                                                const consensus::Configuration& other) {
    const auto is_missing = [&](const consensus::Approver& each) { return other.approver(each.key) == nullptr; };
    const auto& all = configuration.approvers;
    return std::ranges::count_if(all, is_missing) == 1 ? &*std::ranges::find_if(all, is_missing) : nullptr;
}

// `before` holds the approvers of the members of `previous`.
ApproversOfMembers approvers_in_next_epoch(const ApproversOfMembers& before, const consensus::Configuration& previous,
                                           const consensus::Configuration& configuration) {
    ApproversOfMembers after;
    const auto assign = [&after](consensus::MemberNumber number, const consensus::Approver* approver) {
        const auto is_taken = [approver](const auto& each) { return each.second.key == approver->key; };
        if (approver != nullptr && std::ranges::none_of(after, is_taken)) {
            after[number] = *approver;
        }
    };
    for (const auto& [number, approver] : before) {
        if (configuration.member(number) != nullptr) {
            const consensus::Approver* same = configuration.approver(approver.key);
            assign(number, same != nullptr ? same : approver_named(configuration, approver.name));
        }
    }
    for (const consensus::Member& member : configuration.members) {
        assign(member.id(), approver_named(configuration, admin_name_of(member.name)));
    }
    // A change that swaps exactly one approver for another replaces a key, as after a leak.
    const consensus::Approver* replaced = only_approver_not_in(previous, configuration);
    for (const auto& [number, approver] : before) {
        if (replaced != nullptr && replaced->key == approver.key && configuration.member(number) != nullptr &&
            !after.contains(number)) {
            assign(number, only_approver_not_in(configuration, previous));
        }
    }
    return after;
}

}  // namespace

ApproversOfMembers approvers_of_members(const consensus::Membership& membership,
                                        const consensus::Configuration& configuration) {
    ApproversOfMembers approvers;
    consensus::Configuration previous;
    for (consensus::Epoch epoch; epoch < configuration.epoch && epoch <= membership.epoch(); epoch = epoch.next()) {
        approvers = approvers_in_next_epoch(approvers, previous, membership.configuration(epoch));
        previous = membership.configuration(epoch);
    }
    return approvers_in_next_epoch(approvers, previous, configuration);
}

}  // namespace loyal::config
