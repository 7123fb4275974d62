#include "client/backup/reproduction.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "client/backup/restore.h"
#include "config/assemble.h"

namespace loyal::backup {
namespace {

std::unexpected<Error> not_reproduced(const std::string& why) {
    return fail(Errc::unauthentic, why + "; do not start the new cluster");
}

}  // namespace

Result<void> check_restored_format(const config::Cluster& made) {
    if (made.first_state_format() != consensus::StateFormat::tree) {
        return fail(Errc::unauthentic,
                    "the new cluster has state format 2, but a restore produces format 3; do not start the new "
                    "cluster, and restore again with this release");
    }
    return {};
}

Result<Reproduction> Reproduction::of(const config::Cluster& made, RestoreParameters parameters) {
    TRY(check_restored_format(made));
    if (parameters.time_ms > age_ms_of(consensus::Hlc()) + restorer_clock_error_ms) {
        return not_reproduced("the recorded time of the restore is more than a day ahead of this machine's clock");
    }
    Reproduction result(made.founded(), std::move(parameters));
    config::Founders& founders = result.founders_;
    founders.members = result.made_.replicas;
    if (result.parameters_.source == RestoreSource::etcd) {
        founders.policy = result.made_.policy;  // Every other restore derives the policy from the old state.
    }
    for (const std::string& name : result.parameters_.member_admins) {
        const auto is_its_member = [&name](const auto& member) { return config::admin_name_of(member.name) == name; };
        if (std::ranges::none_of(founders.members, is_its_member)) {
            return not_reproduced("the parameters list " + name + " as a member's admin, but there is no such member");
        }
        config::ClientEntry admin = TRY(result.client_named(name));
        admin.rights =
            founders.policy ? config::right_admin : config::right_read | config::right_write | config::right_admin;
        founders.clients.push_back(std::move(admin));
        founders.approvals = config::usual_approvals(made.fault_model, founders.clients.size());
    }
    for (const std::string& name : result.parameters_.added_clients) {
        const config::ClientEntry client = TRY(result.client_named(name));
        result.init_.clients.push_back({name, client.rights});
    }
    result.init_.fault_model = made.fault_model;
    return result;
}

Result<config::ClientEntry> Reproduction::client_named(const std::string& name) const {
    const auto client = std::ranges::find(made_.clients, name, &config::ClientEntry::name);
    if (client == made_.clients.end()) {
        return not_reproduced("the new cluster.toml lacks the client " + name);
    }
    return *client;
}

Result<void> Reproduction::check_last_block(const consensus::BlockRef& last) const {
    const consensus::BlockRef& claimed = parameters_.last_block;
    if (last == claimed) {
        return {};
    }
    const char* remedy = "Do not start the new cluster, unless you agreed on another backup";
    if (parameters_.source == RestoreSource::data) {
        remedy = last.height < claimed.height
                     ? "Add the directories that the restore used with --from-data, or do not start the new cluster"
                     : "The restore may have dropped writes. Pass every surviving directory, and if this error "
                       "remains, restore again from all of them";
    }
    return fail(
        Errc::unauthentic,
        fmt::format("the restore ends with block {} ({}), but your input ends with block {} ({}). {}",
                    claimed.height.value, claimed.id.short_hex(), last.height.value, last.id.short_hex(), remedy));
}

Result<void> Reproduction::check_clients(const config::Founders& expected) const {
    std::set<std::string> explained(parameters_.added_clients.begin(), parameters_.added_clients.end());
    if (expected.clients.empty()) {
        explained.insert({"default", "admin"});
    }
    for (const config::ClientEntry& client : expected.clients) {
        const config::ClientEntry found = TRY(client_named(client.name));
        if (found.public_key != client.public_key || found.rights != client.rights) {
            return not_reproduced("the new cluster.toml changes the key or permissions of the client " + client.name);
        }
        explained.insert(client.name);
    }
    for (const config::ClientEntry& client : made_.clients) {
        if (!explained.contains(client.name)) {
            return not_reproduced("the client " + client.name +
                                  " in the new cluster.toml comes from neither your input nor the parameters");
        }
    }
    return {};
}

Result<config::InitReport> Reproduction::confirm(const config::Founders& expected, const Genesis& state) const {
    if (state.root != made_.genesis_state) {
        return not_reproduced(
            fmt::format("the new cluster's state differs from your input: its root hash is {}, but should be {}",
                        made_.genesis_state.hex(), state.root.hex()));
    }
    if (state.origin != made_.genesis_cluster) {
        return not_reproduced("the new cluster.toml misstates the origin of its state");
    }
    if (expected.policy != made_.policy) {
        return not_reproduced("the new cluster.toml has another governance policy than the restore produces");
    }
    if (expected.approvals != made_.approvals) {
        return not_reproduced(fmt::format("the new cluster.toml has approvals = {}, but the restore produces {}",
                                          made_.approvals, expected.approvals));
    }
    TRY(check_clients(expected));
    if (data_) {
        TRY(create_data_directory(made_, data_->first, data_->second, state));
    }
    return config::InitReport{made_, {}};
}

}  // namespace loyal::backup
