#include "config/cluster.h"

#include <algorithm>
#include <array>

#include "base/text/split.h"
#include "consensus/membership.h"

namespace loyal::config {
namespace {

struct RightName {
    std::uint8_t bit;
    std::string_view name;
};
constexpr std::array<RightName, 5> right_names = {{
    {right_read, "read"},
    {right_write, "write"},
    {right_admin, "admin"},
    {right_auditor, "auditor"},
    {right_backup, "backup"},
}};

// Returns 0 if there is no permission with this name.
std::uint8_t right_of(std::string_view name) noexcept {
    for (const auto& right : right_names) {
        if (right.name == name) {
            return right.bit;
        }
    }
    return 0;
}

// Parses a form such as "rw". Returns 0 if a letter is unknown or repeated.
std::uint8_t rights_of_letters(std::string_view letters) noexcept {
    std::uint8_t rights = 0;
    for (const char letter : letters) {
        std::uint8_t bit = 0;
        for (const auto& right : right_names) {
            bit = right.bit <= right_admin && right.name.front() == letter ? right.bit : bit;
        }
        if (bit == 0 || (rights & bit) != 0) {
            return 0;
        }
        rights = static_cast<std::uint8_t>(rights | bit);
    }
    return rights;
}

// The initial members get no address here: theirs comes from cluster.toml, where it may be edited.
consensus::Configuration founders_of(const Cluster& cluster) {
    consensus::Configuration configuration;
    configuration.previous = cluster.cluster_id;
    configuration.window = cluster.window;
    configuration.checkpoint_interval = cluster.checkpoint_interval;
    configuration.history_revisions = cluster.history_revisions;
    configuration.unused_number = static_cast<std::uint16_t>(cluster.replicas.size());
    configuration.approvals = cluster.approvals;
    configuration.policy = cluster.policy;
    for (const ReplicaEntry& replica : cluster.replicas) {
        configuration.members.push_back({replica.id, replica.name, replica.public_key, {}});
    }
    for (const ClientEntry& client : cluster.clients) {
        if ((client.rights & right_admin) != 0) {
            configuration.approvers.push_back({client.name, client.public_key});
        }
    }
    std::ranges::sort(configuration.approvers, {}, &consensus::Approver::key);
    return configuration;
}

std::string stem_of(const Cluster& cluster, std::uint16_t id) {
    const ReplicaEntry* member = cluster.replica(id);
    return member != nullptr ? member->stem() : "replica-" + std::to_string(id);
}

}  // namespace

Result<std::uint8_t> parse_rights(std::string_view text) {
    if (const auto rights = rights_of_letters(text); rights != 0) {
        return rights;
    }
    std::uint8_t rights = 0;
    for (const std::string_view name : split_list(text)) {
        const auto bit = right_of(name);
        if (bit == 0) {
            return fail(Errc::invalid_argument,
                        "the permissions are read, write and admin, and the roles auditor and backup, separated by "
                        "commas; got \"" +
                            std::string(text) + "\"");
        }
        rights = static_cast<std::uint8_t>(rights | bit);
    }
    return rights;
}

std::vector<std::string> names_of_rights(std::uint8_t rights) {
    std::vector<std::string> names;
    for (const auto& right : right_names) {
        if ((rights & right.bit) != 0) {
            names.emplace_back(right.name);
        }
    }
    return names;
}

std::string_view name_of(consensus::FaultModel model) noexcept {
    return model == consensus::FaultModel::crash ? "crash" : "byzantine";
}

consensus::Membership Cluster::membership() const {
    if (as_changed) {
        return *as_changed;
    }
    consensus::Membership membership;
    membership.founders = std::make_shared<const consensus::Configuration>(founders_of(*this));
    membership.context = {cluster_id, consensus::Epoch(epoch)};
    membership.fault_model = fault_model;
    membership.first_state_format = first_state_format();
    membership.window = window;
    membership.checkpoint_interval = checkpoint_interval;
    for (const auto& replica : replicas) {
        membership.replicas.push_back(replica.public_key);
    }
    for (const auto& client : clients) {
        membership.clients.emplace(client_id_of(client.public_key), client.public_key);
    }
    return membership;
}

const ReplicaEntry* Cluster::replica(std::uint16_t id) const {
    const auto found = std::ranges::find_if(replicas, [id](const auto& each) { return each.id == id; });
    return found == replicas.end() ? nullptr : &*found;
}

std::filesystem::path Cluster::replica_key_path(std::uint16_t id) const {
    return directory / "keys" / (stem_of(*this, id) + ".key");
}
std::filesystem::path Cluster::client_key_path(const std::string& name) const {
    return directory / "keys" / ("client-" + name + ".key");
}
std::filesystem::path Cluster::data_path(std::uint16_t id) const {
    return directory / "data" / stem_of(*this, id);
}
std::filesystem::path Cluster::pid_path(std::uint16_t id) const {
    return directory / "run" / (stem_of(*this, id) + ".pid");
}
std::filesystem::path Cluster::log_path(std::uint16_t id) const {
    return directory / "run" / (stem_of(*this, id) + ".log");
}

}  // namespace loyal::config
