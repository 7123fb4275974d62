#include "config/approvers.h"

#include <algorithm>

#include "config/assemble.h"

namespace loyal::config {
namespace {

using ApproversOfMembers = std::map<consensus::MemberNumber, consensus::Approver>;

const consensus::Approver* approver_named(const consensus::Roster& roster, const std::string& name) {
    const auto found = std::find_if(roster.approvers.begin(), roster.approvers.end(),
                                    [&](const consensus::Approver& each) { return each.name == name; });
    return found == roster.approvers.end() ? nullptr : &*found;
}

// Returns the only approver of `roster` whose key `other` lacks, or null if there is none or more than one.
const consensus::Approver* only_approver_not_in(const consensus::Roster& roster, const consensus::Roster& other) {
    const auto is_missing = [&](const consensus::Approver& each) { return other.approver(each.key) == nullptr; };
    const auto& all = roster.approvers;
    return std::count_if(all.begin(), all.end(), is_missing) == 1 ? &*std::find_if(all.begin(), all.end(), is_missing)
                                                                  : nullptr;
}

// `before` holds the approvers of the members of `previous`.
ApproversOfMembers approvers_in_next_epoch(const ApproversOfMembers& before, const consensus::Roster& previous,
                                           const consensus::Roster& roster) {
    ApproversOfMembers after;
    const auto assign = [&after](consensus::MemberNumber number, const consensus::Approver* approver) {
        const auto is_taken = [approver](const auto& each) { return each.second.key == approver->key; };
        if (approver != nullptr && std::none_of(after.begin(), after.end(), is_taken)) {
            after[number] = *approver;
        }
    };
    for (const auto& [number, approver] : before) {
        if (roster.member(number) != nullptr) {
            const consensus::Approver* same = roster.approver(approver.key);
            assign(number, same != nullptr ? same : approver_named(roster, approver.name));
        }
    }
    for (const consensus::Member& member : roster.members) {
        assign(member.id(), approver_named(roster, admin_name_of(member.name)));
    }
    // A change that swaps exactly one approver for another replaces a key, as after a leak.
    const consensus::Approver* replaced = only_approver_not_in(previous, roster);
    for (const auto& [number, approver] : before) {
        if (replaced != nullptr && replaced->key == approver.key && roster.member(number) != nullptr &&
            !after.contains(number)) {
            assign(number, only_approver_not_in(roster, previous));
        }
    }
    return after;
}

}  // namespace

ApproversOfMembers approvers_of_members(const consensus::Membership& membership, const consensus::Roster& roster) {
    ApproversOfMembers approvers;
    consensus::Roster previous;
    for (consensus::Epoch epoch; epoch < roster.epoch && epoch <= membership.epoch(); epoch = epoch.next()) {
        approvers = approvers_in_next_epoch(approvers, previous, membership.roster(epoch));
        previous = membership.roster(epoch);
    }
    return approvers_in_next_epoch(approvers, previous, roster);
}

}  // namespace loyal::config
