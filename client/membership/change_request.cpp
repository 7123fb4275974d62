#include "client/membership/change_request.h"

#include <algorithm>
#include <cctype>
#include <set>

#include <fmt/format.h>

#include "config/approvers.h"
#include "config/assemble.h"
#include "config/epochs.h"
#include "config/policy_settings.h"
#include "config/validate.h"
#include "consensus/membership.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::client {
namespace {

using consensus::MemberNumber;
using consensus::StateFormat;
using Cause = ChangeRefusal::Cause;

std::unexpected<ChangeRefusal> refuse_change(Cause cause, std::string why, MemberNumber replica = {}) {
    return std::unexpected(ChangeRefusal{cause, {Errc::invalid_argument, std::move(why)}, replica});
}

ChangeRefusal refusal_of_error(const Error& error) {
    return {Cause::other, error};
}

class ConfigurationDraft {
 public:
    ConfigurationDraft(const config::Cluster& cluster, const consensus::Configuration& now,
                       consensus::Configuration unchanged, const ChangeRequest& request)
        : cluster_(cluster),
          now_(now),
          request_(request),
          next_(std::move(unchanged)),
          approvers_of_members_(config::approvers_of_members(cluster.membership(), now)) {
        const auto is_admin = [](const auto& each) { return each.name.ends_with(config::admin_name_of("")); };
        approvers_follow_ = !request.keep_approvers && !request.approvers &&
                            (!approvers_of_members_.empty() || std::ranges::any_of(now.approvers, is_admin));
    }

    [[nodiscard]] ChangeResult<consensus::Configuration> write() {
        for (const auto& [number, description] : request_.replace) {
            TRY(replace(number, description));
        }
        for (const auto& [number, address] : request_.move) {
            TRY(move(number, address));
        }
        for (const MemberNumber number : request_.remove) {
            TRY(remove(number));
        }
        for (const config::Description& description : request_.add) {
            TRY(add(description));
        }
        TRY(update_approvers());
        TRY(update_policy());
        next_.actions = request_.actions;
        for (const AgreedSetting& setting : agreed_settings) {
            if (const auto given = request_.settings.find(setting.name); given != request_.settings.end()) {
                next_.*setting.value = given->second;
            }
        }
        return next_;
    }

 private:
    [[nodiscard]] ChangeResult<consensus::Member*> take(MemberNumber number) {
        if (!named_.insert(number).second) {
            return refuse_change(Cause::other, fmt::format("replica {} appears more than once in this change", number));
        }
        const auto found =
            std::ranges::find_if(next_.members, [number](const auto& each) { return each.number == number; });
        if (found == next_.members.end()) {
            return refuse_change(Cause::unknown_replica, fmt::format("there is no replica {}", number));
        }
        return &*found;
    }

    [[nodiscard]] ChangeResult<void> replace(MemberNumber number, const config::Description& description) {
        consensus::Member& member = *TRY(take(number));
        if (member.key == description.key) {
            return {};
        }
        if (description.previous_key == member.key) {
            member.key = description.key;
            return {};
        }
        const consensus::Member learner = TRY(learner_of(number, description));
        if (description.admin_key) {
            remove_admin_of(member);
            add_admin_of(description);
        }
        member = learner;
        return {};
    }

    [[nodiscard]] ChangeResult<void> move(MemberNumber number, const consensus::Address& address) {
        consensus::Member& member = *TRY(take(number));
        const config::ReplicaEntry at = config::entry_of(cluster_, member);
        if (address != consensus::Address{at.advertise, at.peer_port, at.client_port, at.http_port}) {
            member.address = address;
        }
        return {};
    }

    [[nodiscard]] ChangeResult<void> remove(MemberNumber number) {
        if (now_.member(number) != nullptr || number >= now_.unused_number) {
            remove_admin_of(*TRY(take(number)));
            std::erase_if(next_.members, [number](const auto& each) { return each.number == number; });
        }
        return {};
    }

    [[nodiscard]] ChangeResult<void> add(const config::Description& description) {
        if (now_.member(description.key) == nullptr) {
            next_.members.push_back(TRY(learner_of(MemberNumber{next_.unused_number++}, description)));
            add_admin_of(description);
        }
        return {};
    }

    [[nodiscard]] ChangeResult<consensus::Member> learner_of(MemberNumber number,
                                                             const config::Description& description) const {
        if (description.previous_key) {
            const consensus::Member* holder = now_.member(*description.previous_key);
            return holder != nullptr
                       ? refuse_change(Cause::next_key_of_other_member,
                                       fmt::format("the file describes the next key of replica {}", holder->number),
                                       holder->id())
                       : refuse_change(Cause::next_key_of_no_member,
                                       "the file describes the next key of a replica that is not a member");
        }
        if (!description.address) {
            return refuse_change(Cause::not_a_replica, description.name + " is a client, not a replica");
        }
        if (const consensus::Member* member = next_.member(description.key)) {
            return refuse_change(
                Cause::other, fmt::format("{} is already a member, as replica {}", description.name, member->number));
        }
        return consensus::Member{number, description.name, description.key, *description.address};
    }

    void remove_admin_of(const consensus::Member& member) {
        const auto own = approvers_of_members_.find(member.id());
        if (approvers_follow_ && own != approvers_of_members_.end()) {
            std::erase_if(next_.approvers, [&](const auto& each) { return each.key == own->second.key; });
            removed_admins_.insert(own->second.name);
        }
    }

    void add_admin_of(const config::Description& description) {
        if (approvers_follow_ && description.admin_key) {
            next_.approvers.push_back({config::admin_name_of(description.name), *description.admin_key});
            added_admins_.insert(next_.approvers.back().name);
        }
    }

    [[nodiscard]] ChangeResult<void> update_approvers() {
        next_.approvers = request_.approvers.value_or(next_.approvers);
        std::ranges::sort(next_.approvers, std::less(), &consensus::Approver::key);
        const auto usual = [this](const consensus::Configuration& configuration) {
            return config::usual_approvals(cluster_.fault_model, configuration.approvers.size());
        };
        std::uint64_t approvals = approvers_follow_ && now_.approvals == usual(now_) ? usual(next_) : next_.approvals;
        if (const auto given = request_.settings.find("approvals"); given != request_.settings.end()) {
            approvals = given->second;
        }
        if (approvals == 0 || approvals > next_.approvers.size()) {
            return refuse_change(Cause::approvals_out_of_range,
                                 fmt::format("later changes would need {} approvals from {} approvers, but the number "
                                             "must be from 1 to the number of approvers",
                                             approvals, next_.approvers.size()));
        }
        next_.approvals = static_cast<std::uint8_t>(approvals);
        return {};
    }

    [[nodiscard]] ChangeResult<void> update_policy() {
        if (!next_.policy && request_.governs) {
            next_.policy.emplace();
            for (const consensus::Approver& approver : next_.approvers) {
                added_admins_.insert(approver.name);
            }
        }
        if (!next_.policy) {
            return request_.policy_settings.empty()
                       ? ChangeResult<void>()
                       : refuse_change(Cause::not_governed,
                                       request_.policy_settings.front() + ": only a governed cluster has this setting");
        }
        for (const std::string& approver : added_admins_) {
            config::add_organization_of(*next_.policy, approver);
        }
        // An admin that is replaced under its own name keeps its organization.
        std::erase_if(next_.policy->organizations, [this](const consensus::Organization& each) {
            return removed_admins_.contains(each.admin) && !added_admins_.contains(each.admin);
        });
        for (consensus::Organization& each : next_.policy->organizations) {
            each.admin = successor_of_admin(each).value_or(each.admin);
        }
        return config::apply_policy_settings(*next_.policy, request_.policy_settings).transform_error(refusal_of_error);
    }

    // If the admin is no longer an approver, returns the only new approver that has the organization's name.
    [[nodiscard]] std::optional<std::string> successor_of_admin(const consensus::Organization& organization) const {
        std::vector<std::string> candidates;
        for (const consensus::Approver& each : next_.approvers) {
            if (each.name == organization.admin) {
                return std::nullopt;
            }
            if (now_.approver(each.key) == nullptr && each.name.starts_with(organization.name + "-") &&
                !kvstore::is_foreign_name(each.name, organization.name, *next_.policy)) {
                candidates.push_back(each.name);
            }
        }
        return !organization.admin.empty() && candidates.size() == 1 ? std::optional(candidates.front()) : std::nullopt;
    }

    const config::Cluster& cluster_;
    const consensus::Configuration& now_;
    const ChangeRequest& request_;
    consensus::Configuration next_;
    std::map<MemberNumber, consensus::Approver> approvers_of_members_;
    std::set<std::string> removed_admins_, added_admins_;  // The approvers that leave and join with their replicas.
    std::set<MemberNumber> named_;
    bool approvers_follow_ = false;
};

ChangeResult<void> check_tolerance(consensus::FaultModel model, std::size_t now, std::size_t next, bool fewer_faults) {
    const std::size_t least = model == consensus::FaultModel::byzantine ? 4 : 3;
    if (next < now && next < least) {
        return refuse_change(
            Cause::too_few_replicas,
            fmt::format("only {} replicas would remain, but tolerating a fault requires {}", next, least));
    }
    const std::size_t before = consensus::Quorum::of(model, now).f, after = consensus::Quorum::of(model, next).f;
    if (after < before && !fewer_faults) {
        return refuse_change(
            Cause::fewer_faults,
            fmt::format("{} replicas would tolerate {} faulty instead of the current {}", next, after, before));
    }
    return {};
}

// Returns true if reaching the format number `wanted` takes a conversion (protocol rule G19).
ChangeResult<bool> needs_conversion(const config::Cluster& cluster, std::uint64_t wanted) {
    const auto now = static_cast<std::uint64_t>(cluster.membership().state_formats().newest());
    if (wanted != 2 && wanted != 3) {
        return refuse_change(Cause::other, fmt::format("there is no state format {}; the formats are 2 and 3", wanted));
    }
    if (wanted < now) {
        return refuse_change(Cause::format_downgrade, "the state cannot be converted back to format 2");
    }
    return wanted > now;
}

std::string canonical_host(std::string host) {
    std::ranges::transform(host, host.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return host == "localhost" ? "127.0.0.1" : host;
}

}  // namespace

ChangeResult<std::optional<consensus::Configuration>> next_configuration(const config::Cluster& cluster,
                                                                         const consensus::Configuration& now,
                                                                         const std::vector<consensus::Approver>& active,
                                                                         const consensus::Timers& timers,
                                                                         const ChangeRequest& request) {
    consensus::Configuration unchanged = now.successor();
    unchanged.approvers = active;
    consensus::Configuration next = TRY(ConfigurationDraft(cluster, now, unchanged, request).write());
    next.timers = timer_change_of(request.timers, timers, cluster.membership().agreed_timers().has_value());
    if (const auto format = request.settings.find(state_format_setting); format != request.settings.end()) {
        next.starts_tree = TRY(needs_conversion(cluster, format->second));
    }
    if (next.actions.erase && state_format_under(cluster, now) != StateFormat::tree) {
        return refuse_change(Cause::erase_in_format_2, "an erasure requires state format 3");
    }
    if (next == unchanged) {
        return std::optional<consensus::Configuration>();
    }
    if (request.keep_permissions && former_approvers(active, now, next).empty()) {
        return refuse_change(Cause::no_permissions_to_keep,
                             "this change removes no approver that could keep its permissions, which the admin of a "
                             "governed organization never does");
    }
    next.expires = consensus::Hlc(0, request.keep_permissions ? kvstore::keeps_permissions_counter : std::uint16_t{0});
    TRY(check_tolerance(cluster.fault_model, now.members.size(), next.members.size(), request.fewer_faults));
    TRY(check_members_differ(cluster, next));
    TRY(consensus::check_successor(cluster.fault_model, now, next).transform_error(refusal_of_error));
    return std::optional(next);
}

ChangeResult<void> check_members_differ(const config::Cluster& cluster, const consensus::Configuration& next) {
    const consensus::Membership membership = cluster.membership();
    std::map<std::string, std::uint16_t> taken;
    for (const consensus::Member& member : next.members) {
        const config::ReplicaEntry entry = config::entry_of(cluster, member);
        if (membership.configuration().member(member.key) == nullptr && membership.was_ever_member(member.key)) {
            return refuse_change(
                Cause::former_key,
                fmt::format("the key of {} belonged to a former member and cannot be reused", entry.stem()));
        }
        std::vector<std::string> own{"the name " + entry.stem()};
        for (const std::uint16_t port : {entry.peer_port, entry.client_port, entry.http_port}) {
            own.push_back(fmt::format("port {} of {}", port, canonical_host(entry.advertise)));
        }
        for (const std::string& what : own) {
            if (const auto [other, is_free] = taken.emplace(what, member.number); !is_free) {
                return refuse_change(Cause::other, fmt::format("replicas {} and {} would both have {}", other->second,
                                                               member.number, what));
            }
        }
    }
    std::set<std::string> names;
    for (const consensus::Approver& approver : next.approvers) {
        if (!names.insert(approver.name).second) {
            return refuse_change(Cause::other, "two approvers would have the name " + approver.name);
        }
    }
    return next.policy ? config::check_governed_approvals(next.approvals).transform_error(refusal_of_error)
                       : ChangeResult<void>();
}

std::vector<std::string> former_approvers(const std::vector<consensus::Approver>& approvers,
                                          const consensus::Configuration& now, const consensus::Configuration& next) {
    std::vector<std::string> names;
    for (const consensus::Approver& each : approvers) {
        const bool is_governed = now.policy ? now.policy->managed_by(each.name) != nullptr : next.policy.has_value();
        if (next.approver(each.key) == nullptr && !is_governed) {
            names.push_back(each.name);
        }
    }
    return names;
}

bool is_same_change(consensus::Configuration a, const consensus::Configuration& b) {
    const bool keeps_alike = kvstore::keeps_permissions(a) == kvstore::keeps_permissions(b);
    a.expires = b.expires;
    return keeps_alike && a == b;
}

std::optional<consensus::TimerChange> timer_change_of(const TimerRequest& request, const consensus::Timers& in_force,
                                                      bool are_agreed) {
    if (request.reset == TimerRequest::Reset::to_file) {
        return are_agreed ? std::optional(consensus::TimerChange{}) : std::nullopt;
    }
    if (request.reset == TimerRequest::Reset::none && request.values.empty()) {
        return std::nullopt;
    }
    consensus::Timers next = request.reset == TimerRequest::Reset::to_defaults ? consensus::Timers() : in_force;
    for (const consensus::TimerSetting& setting : consensus::timer_settings) {
        // A value that is kept is also set again, which rounds the file's phi_threshold to thousandths.
        const auto given = request.values.find(setting.name);
        setting.set(next, given != request.values.end() ? given->second : setting.get(next));
    }
    return are_agreed && next == in_force ? std::nullopt : std::optional(consensus::TimerChange{next});
}

StateFormat state_format_under(const config::Cluster& cluster, const consensus::Configuration& configuration) {
    return configuration.starts_tree ? StateFormat::tree
                                     : cluster.membership().in(configuration.epoch).state_formats().newest();
}

}  // namespace loyal::client
