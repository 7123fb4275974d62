// Determines which approver belongs to which member. The signed configurations of all epochs are the record of this, so
// it needs no field of its own, and also covers the membership changes that earlier releases made. No I/O.
#pragma once

#include <map>

#include "consensus/membership.h"

namespace loyal::config {

// Returns the approver of each member of `configuration` that has one, by replica ID. `configuration` is a
// configuration of `membership`, or a proposed successor.
//
// An approver named NAME-admin becomes the approver of the member named NAME in the first epoch that has both. It then
// stays with that replica ID when the member gets another name, key or machine, and when the approver gets a new key
// under the same name. A change that replaces only this approver passes the member on to the new one, whatever its
// name. An approver belongs to at most one member.
[[nodiscard]] std::map<consensus::MemberNumber, consensus::Approver> approvers_of_members(
    const consensus::Membership& membership, const consensus::Configuration& configuration);

}  // namespace loyal::config
