// Computes the next epoch's configuration from a requested membership change. Requests are idempotent: they describe a
// desired state, so adding a replica that is already a member, for example, changes nothing. The functions do no I/O.
#pragma once

#include <array>
#include <map>
#include <optional>

#include "config/cluster.h"
#include "config/description.h"

namespace loyal::client {

// Describes a numeric setting that must be the same on all replicas, such as the checkpoint interval. Such settings are
// stored with the member list in the cluster configuration (Configuration).
struct AgreedSetting {
    const char* name;
    std::uint64_t consensus::Configuration::* value;
};
inline constexpr std::array<AgreedSetting, 3> agreed_settings{
    {{"window", &consensus::Configuration::window},
     {"checkpoint_interval", &consensus::Configuration::checkpoint_interval},
     {"history_revisions", &consensus::Configuration::history_revisions}}};
inline constexpr const char* state_format_setting = "state_format";

// A requested change of the timers (protocol rule G18).
struct TimerRequest {
    enum class Reset : std::uint8_t {
        none,
        to_defaults,  // timers=default: the timers that the request does not name get their built-in defaults.
        to_file,      // timers=file: each replica uses its cluster.toml again.
    };
    Reset reset = Reset::none;
    std::map<std::string, std::uint64_t> values;  // By name, as the integers of consensus::TimerSetting.
};

// A membership change as requested by the user. The integers in `replace`, `remove` and `move` are replica IDs.
struct ChangeRequest {
    std::vector<std::pair<consensus::MemberNumber, config::Description>> replace;
    std::vector<config::Description> add;
    std::vector<consensus::MemberNumber> remove;
    std::vector<std::pair<consensus::MemberNumber, consensus::Address>> move;
    // New values for cluster-wide settings, by name. The valid names are "window", "checkpoint_interval",
    // "history_revisions", "state_format" and "approvals".
    std::map<std::string, std::uint64_t> settings;
    std::optional<std::vector<consensus::Approver>> approvers;
    TimerRequest timers;
    bool governs = false;                      // True if the cluster is to become governed.
    std::vector<std::string> policy_settings;  // Each is NAME=VALUE (config/policy_settings.h).
    consensus::Actions actions;
    bool keep_approvers = false;
    bool fewer_faults = false;
    bool keep_permissions = false;  // True if the former approvers stay clients.
};

// Why a request cannot be proposed. The error states the problem, and `cause` lets the caller add a remedy.
struct ChangeRefusal {
    enum class Cause : std::uint8_t {
        other,
        unknown_replica,
        next_key_of_other_member,  // The description has the next key of `replica`.
        next_key_of_no_member,
        not_a_replica,
        former_key,
        approvals_out_of_range,
        not_governed,
        too_few_replicas,
        fewer_faults,
        format_downgrade,
        erase_in_format_2,
        no_permissions_to_keep,
    };
    Cause cause = Cause::other;
    Error error;
    consensus::MemberNumber replica = {};
};
template <class T>
using ChangeResult = std::expected<T, ChangeRefusal>;

// Applies a membership change request to the current configuration `now`, and returns the resulting configuration.
// Returns nullopt if the request would change nothing. The caller must set the result's expiry time, and keep
// the counter in it (kvstore/operation/former_approvers.h).
//
// The function also updates the approvers, which are the admin keys that may approve membership changes. `active`
// lists the current approvers that still have admin permission on all keys. `timers` are the timers that the replicas
// run with.
//
// In some clusters each replica has its own approver, named NAME-admin (config/approvers.h). Three more rules then
// apply:
// - Adding or removing a replica also adds or removes its approver, and in a governed cluster its organization.
// - If the number of required approvals was a quorum of the approvers, it is adjusted to a quorum of the new approvers.
// - If a replacement replica comes without an admin key, the old replica's approver stays. The replacement is assumed
//   to belong to the same organization.
[[nodiscard]] ChangeResult<std::optional<consensus::Configuration>> next_configuration(
    const config::Cluster& cluster, const consensus::Configuration& now, const std::vector<consensus::Approver>& active,
    const consensus::Timers& timers, const ChangeRequest& request);

// Checks the proposed configuration `next` for mistakes that the replicas themselves would not reject. It fails in any
// of these cases:
// - A member reuses the key of a former member.
// - Two replicas have the same name or port.
// - Two approvers (admins that may approve membership changes) have the same name.
// - The cluster is governed, and one approval would be enough for later changes.
[[nodiscard]] ChangeResult<void> check_members_differ(const config::Cluster& cluster,
                                                      const consensus::Configuration& next);
// Returns the names of those `approvers` that `next` drops, other than the ones whose permissions governance ends in
// any case: an organization's admin, and the approvers of a cluster that becomes governed.
[[nodiscard]] std::vector<std::string> former_approvers(const std::vector<consensus::Approver>& approvers,
                                                        const consensus::Configuration& now,
                                                        const consensus::Configuration& next);
// Returns true if two proposed configurations are equal apart from their expiry times.
[[nodiscard]] bool is_same_change(consensus::Configuration a, const consensus::Configuration& b);

// Returns the change of timers that fulfills the request, or nullopt if none is needed. `in_force` are the timers that
// the replicas run with, and `are_agreed` is true if those come from an earlier membership change.
[[nodiscard]] std::optional<consensus::TimerChange> timer_change_of(const TimerRequest& request,
                                                                    const consensus::Timers& in_force, bool are_agreed);
// Returns the format that the state has under the configuration `configuration`, which is the current or a proposed
// one.
[[nodiscard]] consensus::StateFormat state_format_under(const config::Cluster& cluster,
                                                        const consensus::Configuration& configuration);

}  // namespace loyal::client
