#include "cli/members/change_request.h"

#include <algorithm>
#include <cctype>
#include <set>

#include <fmt/format.h>

#include "cli/members/conversion_request.h"
#include "cli/terminal/replica_numbers.h"
#include "config/approvers.h"
#include "config/assemble.h"
#include "config/epochs.h"
#include "config/policy_settings.h"
#include "config/validate.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::cli {
namespace {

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
        approvers_follow_ =
            !request.keep_approvers && !request.approvers &&
            (!approvers_of_members_.empty() || std::any_of(now.approvers.begin(), now.approvers.end(), is_admin));
    }

    [[nodiscard]] Answer<consensus::Configuration> write() {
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
    [[nodiscard]] Answer<consensus::Member*> take(MemberNumber number) {
        if (!named_.insert(number).second) {
            return refuse_input(fmt::format("replica {} appears more than once in this change", number));
        }
        const auto found = std::find_if(next_.members.begin(), next_.members.end(),
                                        [number](const auto& each) { return each.number == number; });
        if (found == next_.members.end()) {
            return refuse_input(
                fmt::format("there is no replica {}; the replica IDs are {}", number, span_of(numbers_of(cluster_))));
        }
        return &*found;
    }

    [[nodiscard]] Answer<void> replace(MemberNumber number, const config::Description& description) {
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

    [[nodiscard]] Answer<void> move(MemberNumber number, const consensus::Address& address) {
        consensus::Member& member = *TRY(take(number));
        const config::ReplicaEntry at = config::entry_of(cluster_, member);
        if (address != consensus::Address{at.advertise, at.peer_port, at.client_port, at.http_port}) {
            member.address = address;
        }
        return {};
    }

    [[nodiscard]] Answer<void> remove(MemberNumber number) {
        if (now_.member(number) != nullptr || number >= now_.unused_number) {
            remove_admin_of(*TRY(take(number)));
            std::erase_if(next_.members, [number](const auto& each) { return each.number == number; });
        }
        return {};
    }

    [[nodiscard]] Answer<void> add(const config::Description& description) {
        if (now_.member(description.key) == nullptr) {
            next_.members.push_back(TRY(learner_of(MemberNumber{next_.unused_number++}, description)));
            add_admin_of(description);
        }
        return {};
    }

    [[nodiscard]] Answer<consensus::Member> learner_of(MemberNumber number,
                                                       const config::Description& description) const {
        if (description.previous_key) {
            const consensus::Member* holder = now_.member(*description.previous_key);
            return refuse_input(holder != nullptr
                                    ? fmt::format("the file describes the next key of replica {0}; to rotate that key, "
                                                  "run: loyal members replace {0} FILE",
                                                  holder->number)
                                    : "the file describes the next key of a replica that is not a member; to add a new "
                                      "replica, use a description from `loyal key new`");
        }
        if (!description.address) {
            return refuse_input(fmt::format(
                "{} is a client, not a replica; create a replica's description with `loyal key new NAME --host HOST`",
                description.name));
        }
        if (const consensus::Member* member = next_.member(description.key)) {
            return refuse_input(fmt::format("{} is already a member, as replica {}", description.name, member->number));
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

    [[nodiscard]] Answer<void> update_approvers() {
        next_.approvers = request_.approvers.value_or(next_.approvers);
        std::sort(next_.approvers.begin(), next_.approvers.end(),
                  [](const auto& a, const auto& b) { return a.key < b.key; });
        const auto usual = [this](const consensus::Configuration& configuration) {
            return config::usual_approvals(cluster_.fault_model, configuration.approvers.size());
        };
        std::uint64_t approvals = approvers_follow_ && now_.approvals == usual(now_) ? usual(next_) : next_.approvals;
        if (const auto given = request_.settings.find("approvals"); given != request_.settings.end()) {
            approvals = given->second;
        }
        if (approvals == 0 || approvals > next_.approvers.size()) {
            return refuse_input(
                fmt::format("later changes would need {} approvals from {} approvers, but the number must be from 1 to "
                            "the number of approvers; set it in the same change with `loyal members change --set "
                            "approvals=N`, or keep the current approvers with --keep-approvers",
                            approvals, next_.approvers.size()));
        }
        next_.approvals = static_cast<std::uint8_t>(approvals);
        return {};
    }

    [[nodiscard]] Answer<void> update_policy() {
        if (!next_.policy && request_.governs) {
            next_.policy.emplace();
            for (const consensus::Approver& approver : next_.approvers) {
                added_admins_.insert(approver.name);
            }
        }
        if (!next_.policy) {
            return request_.policy_settings.empty()
                       ? Answer<void>()
                       : refuse_input(request_.policy_settings.front() +
                                      ": only a governed cluster has this setting; add governed=true");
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
        return config::apply_policy_settings(*next_.policy, request_.policy_settings).map_error(failure_of);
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

Answer<void> check_tolerance(consensus::FaultModel model, std::size_t now, std::size_t next, bool fewer_faults) {
    const std::size_t least = model == consensus::FaultModel::byzantine ? 4 : 3;
    if (next < now && next < least) {
        return refuse(Exit::negative, "too_few",
                      fmt::format("only {} replicas would remain, but tolerating a fault requires {}; replace the "
                                  "replica instead, or add another one first",
                                  next, least));
    }
    const std::size_t before = consensus::Quorum::of(model, now).f, after = consensus::Quorum::of(model, next).f;
    if (after < before && !fewer_faults) {
        return refuse(
            Exit::negative, "fewer_faults",
            fmt::format(
                "{} replicas would tolerate {} faulty instead of the current {}; use --fewer-faults to accept this",
                next, after, before));
    }
    return {};
}

std::string canonical_host(std::string host) {
    std::transform(host.begin(), host.end(), host.begin(),
                   [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return host == "localhost" ? "127.0.0.1" : host;
}

}  // namespace

Answer<std::optional<consensus::Configuration>> next_configuration(const config::Cluster& cluster,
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
    if (next.actions.erase && state_format_under(cluster, now) != consensus::StateFormat::tree) {
        return refuse_input(
            "--erase requires state format 3; convert the cluster with `loyal members set state_format=3`");
    }
    if (next == unchanged) {
        return std::optional<consensus::Configuration>();
    }
    if (request.keep_permissions && former_approvers(active, now, next).empty()) {
        return refuse_input(
            "--keep-permissions: this change removes no approver that could keep its permissions, which the admin of "
            "a governed organization never does; omit the option");
    }
    next.expires = consensus::Hlc(0, request.keep_permissions ? kvstore::keeps_permissions_counter : std::uint16_t{0});
    TRY(check_tolerance(cluster.fault_model, now.members.size(), next.members.size(), request.fewer_faults));
    TRY(check_members_differ(cluster, next));
    TRY(consensus::check_successor(cluster.fault_model, now, next).map_error(failure_of));
    return std::optional(next);
}

Answer<void> check_members_differ(const config::Cluster& cluster, const consensus::Configuration& next) {
    const consensus::Membership membership = cluster.membership();
    std::map<std::string, std::uint16_t> taken;
    for (const consensus::Member& member : next.members) {
        const config::ReplicaEntry entry = config::entry_of(cluster, member);
        if (membership.configuration().member(member.key) == nullptr && membership.was_ever_member(member.key)) {
            return refuse_input(
                fmt::format("the key of {} belonged to a former member and cannot be reused; generate a new one with "
                            "`loyal key new`",
                            entry.stem()));
        }
        std::vector<std::string> own{"the name " + entry.stem()};
        for (const std::uint16_t port : {entry.peer_port, entry.client_port, entry.http_port}) {
            own.push_back(fmt::format("port {} of {}", port, canonical_host(entry.advertise)));
        }
        for (const std::string& what : own) {
            if (const auto [other, is_free] = taken.emplace(what, member.number); !is_free) {
                return refuse_input(
                    fmt::format("replicas {} and {} would both have {}", other->second, member.number, what));
            }
        }
    }
    std::set<std::string> names;
    for (const consensus::Approver& approver : next.approvers) {
        if (!names.insert(approver.name).second) {
            return refuse_input("two approvers would have the name " + approver.name);
        }
    }
    return next.policy ? config::check_governed_approvals(next.approvals).map_error(failure_of) : Answer<void>();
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

}  // namespace loyal::cli
