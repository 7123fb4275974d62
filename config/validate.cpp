#include "config/validate.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/limits.h"
#include "config/log_quota.h"
#include "config/settings.h"
#include "config/timers.h"
#include "consensus/quorum.h"
#include "crypto/identity.h"
#include "net/ports.h"

namespace loyal::config {
namespace {

using consensus::FaultModel;
using consensus::Quorum;

using Findings = std::vector<Finding>;

void find_in_ids(const Cluster& cluster, Findings& found) {
    const std::size_t n = cluster.replicas.size();
    std::set<std::uint16_t> seen;
    for (std::size_t i = 0; i < n; ++i) {
        if (const std::uint16_t id = cluster.replicas[i].id; !seen.insert(id).second) {
            found.push_back(
                {"replica", i, "id",
                 fmt::format("[[replica]] id: {} is used twice; each replica needs a unique ID from 0 to {}", id,
                             n - 1)});
        }
    }
    if (n > 0 && *seen.rbegin() >= n) {
        found.push_back({"replica", n - 1, "id",
                         fmt::format("[[replica]] id: {} is out of range; {} replicas must have the IDs 0 to {}",
                                     *seen.rbegin(), n, n - 1)});
    }
}

void find_in_keys(const Cluster& cluster, Findings& found) {
    std::map<crypto::PublicKey, std::string> owners;
    const auto add = [&](std::string_view table, std::size_t i, const crypto::PublicKey& key, const std::string& who) {
        const std::string owner = fmt::format("[[{}]] {}", table, who);
        if (!crypto::is_valid_public_key(key)) {
            found.push_back(
                {table, i, "public_key", owner + " public_key: not an Ed25519 public key; copy it from the key file"});
        } else if (const auto [place, added] = owners.emplace(key, owner); !added) {
            found.push_back(
                {table, i, "public_key",
                 fmt::format("{} public_key: the same key as {}; every replica and client needs its own key", owner,
                             place->second)});
        }
    };
    for (std::size_t i = 0; i < cluster.replicas.size(); ++i) {
        add("replica", i, cluster.replicas[i].public_key, std::to_string(cluster.replicas[i].id));
    }
    for (std::size_t i = 0; i < cluster.clients.size(); ++i) {
        add("client", i, cluster.clients[i].public_key, cluster.clients[i].name);
    }
}

// Normalizes the host name. Two different names for the same machine cannot be detected, except for loopback.
std::string machine_of(const ReplicaEntry& replica) {
    std::string name = replica.advertise;
    std::ranges::transform(name, name.begin(),
                           [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; });
    return name == "localhost" || name == "::1" ? "127.0.0.1" : name;
}

Finding about_replica(const Cluster& cluster, std::size_t i, std::string_view field, const std::string& why) {
    return {"replica", i, field, fmt::format("[[replica]] {} {}: {}", cluster.replicas[i].id, field, why)};
}

Finding about_setting(std::string_view table, std::string_view field, const std::string& why) {
    return {table, 0, field, fmt::format("[{}] {}: {}", table, field, why)};
}

void find_in_ports(const Cluster& cluster, Findings& found) {
    std::map<std::pair<std::string, std::uint16_t>, std::string> owners;
    for (std::size_t i = 0; i < cluster.replicas.size(); ++i) {
        const ReplicaEntry& replica = cluster.replicas[i];
        const std::pair<const char*, std::uint16_t> ports[] = {
            {"peer_port", replica.peer_port}, {"client_port", replica.client_port}, {"http_port", replica.http_port}};
        for (const auto& [field, port] : ports) {
            const auto [place, added] = owners.emplace(std::pair(machine_of(replica), port),
                                                       fmt::format("[[replica]] {} {}", replica.id, field));
            if (port == 0) {
                found.push_back(about_replica(cluster, i, field, "0 is not a port; expected 1 to 65535"));
            } else if (!added && !replica.advertise.empty()) {
                found.push_back(
                    about_replica(cluster, i, field,
                                  fmt::format("port {} of host {} is already used by {}; choose another port", port,
                                              replica.advertise, place->second)));
            }
        }
    }
}

void find_in_hosts(const Cluster& cluster, Findings& found) {
    for (std::size_t i = 0; i < cluster.replicas.size(); ++i) {
        const ReplicaEntry& replica = cluster.replicas[i];
        const auto check = [&](std::string_view field, const std::string& host, bool is_given) {
            if (is_given && !is_valid_host(host)) {
                found.push_back(about_replica(cluster, i, field, no_host(host)));
            }
        };
        check("advertise", replica.advertise, true);
        check("listen", replica.listen, replica.listen != replica.advertise);
        check("http_listen", replica.http_listen, !replica.http_listen.empty());
        if (replica.advertise == "0.0.0.0" || replica.advertise == "::") {
            found.push_back(about_replica(cluster, i, "advertise",
                                          "other machines cannot connect to " + replica.advertise +
                                              "; use a host name or address at which they can reach this replica"));
        }
    }
}

// Checks only that the fault line can be stored in the file. The replica parses it at startup.
void find_in_faults(const Cluster& cluster, Findings& found) {
    for (std::size_t i = 0; i < cluster.replicas.size(); ++i) {
        const std::string& fault = cluster.replicas[i].fault;
        const bool plain =
            std::ranges::all_of(fault, [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; });
        if (!plain) {
            found.push_back(about_replica(
                cluster, i, "fault",
                "only printable ASCII without quotes or backslashes is allowed; for example \"byzantine silent\""));
        } else if (fault.size() > limits::control_command_bytes_max) {
            found.push_back(about_replica(cluster, i, "fault",
                                          fmt::format("the value has {} bytes; at most {} are allowed", fault.size(),
                                                      limits::control_command_bytes_max)));
        } else if (!fault.empty() && !cluster.experiments) {
            found.push_back(about_replica(
                cluster, i, "fault",
                "this cluster does not allow experiments; remove the field, or set experiments = true in [cluster]"));
        }
    }
}

void find_in_clients(const Cluster& cluster, Findings& found) {
    if (cluster.clients.empty()) {
        found.push_back({"", 0, "client", "[[client]]: no client is defined; a cluster needs at least one"});
    }
    std::set<std::string> names;
    for (std::size_t i = 0; i < cluster.clients.size(); ++i) {
        const ClientEntry& client = cluster.clients[i];
        if (!crypto::is_valid_key_name(client.name)) {
            found.push_back({"client", i, "name",
                             fmt::format("[[client]] name: \"{}\" is not allowed; use 1 to {} letters, digits, dots, "
                                         "dashes and underscores, beginning with a letter or digit",
                                         client.name, limits::client_name_bytes_max)});
        } else if (!names.insert(client.name).second) {
            found.push_back({"client", i, "name", fmt::format("[[client]] name: {} is used twice", client.name)});
        }
        if (names_of_rights(client.rights).empty()) {
            found.push_back(
                {"client", i, "rights",
                 fmt::format("[[client]] {} rights: the list is empty; grant at least one of read, write and admin",
                             client.name)});
        }
    }
}

void find_in_timers(const Timers& timers, Findings& found) {
    for (const consensus::TimerProblem& problem : consensus::problems_of(timers)) {
        found.push_back(about_setting("timers", problem.name, problem.why));
    }
}

// Expects a checkpoint_interval in its range.
void find_in_log_quota(const Cluster& cluster, Findings& found) {
    const std::uint64_t interval = cluster.checkpoint_interval;
    const std::uint64_t least = log_quota_bytes_min(interval), quota = log_quota_of(cluster);
    if (least > limits::lmdb_map_bytes) {
        found.push_back(about_setting(
            "limits", "checkpoint_interval",
            fmt::format("{} is too large: the log may need {} bytes before it can be truncated; use at most {}",
                        interval, least, checkpoint_interval_allowed(limits::lmdb_map_bytes))));
    } else if (quota < least) {
        const std::uint64_t allowed = checkpoint_interval_allowed(quota);
        found.push_back(about_setting(
            "limits", "log_quota_bytes",
            fmt::format(
                "{} is too small: before the log can be truncated, it may have to hold two checkpoint intervals of "
                "maximum-size blocks; use at least {}, or 0{}",
                quota, least,
                allowed < 4 * cluster.window ? "" : fmt::format(", or a checkpoint_interval of at most {}", allowed))));
    }
}

void find_in_limits(const Cluster& cluster, Findings& found) {
    const auto add = [&found](std::string_view field, const std::string& why) {
        found.push_back(about_setting("limits", field, why));
    };
    const bool interval_fits = cluster.checkpoint_interval >= 4 * cluster.window &&
                               cluster.checkpoint_interval <= limits::checkpoint_interval_max;
    for (const Setting& setting : cluster_settings) {
        if (setting.limit == nullptr) {
            continue;
        }
        const std::uint64_t value = cluster.*setting.limit;
        if (setting.limit == &Cluster::checkpoint_interval && !interval_fits) {
            add(setting.name, fmt::format("{} is out of range; expected {} (4 times window) to {}", value,
                                          4 * cluster.window, setting.most));
        } else if (value < setting.least || value > setting.most) {
            add(setting.name, fmt::format("{} is out of range; expected {} to {}", value, setting.least, setting.most));
        }
    }
    if (interval_fits) {
        find_in_log_quota(cluster, found);
    }
    if (cluster.fault_model == FaultModel::byzantine && cluster.crash_mode == CrashMode::stop) {
        found.push_back(about_setting("cluster", "crash_mode", "\"stop\" requires fault_model = \"crash\""));
    }
}

void find_in_policy(const Cluster& cluster, Findings& found) {
    if (!cluster.policy) {
        return;
    }
    // Every later configuration repeats the policy, and must still fit into a proposal with its members and approvers.
    constexpr std::size_t policy_bytes_max = limits::configuration_bytes_max / 2;
    std::vector<std::string> approvers;
    for (const ClientEntry& client : cluster.clients) {
        if ((client.rights & right_admin) != 0) {
            approvers.push_back(client.name);
        }
    }
    if (const auto checked = consensus::check_policy(*cluster.policy, approvers); !checked) {
        found.push_back({"", 0, "organization", checked.error().message});
    } else if (consensus::encode_policy(*cluster.policy).size() > policy_bytes_max) {
        found.push_back({"", 0, "organization",
                         fmt::format("the organizations take more than {} bytes; use fewer or shorter prefixes",
                                     policy_bytes_max)});
    }
    if (const auto checked = check_governed_approvals(cluster.approvals); !checked) {
        found.push_back(about_setting("cluster", "approvals", checked.error().message));
    }
    if (cluster.experiments) {
        found.push_back(about_setting("cluster", "experiments", "a governed cluster does not allow fault injection"));
    }
}

}  // namespace

Result<void> check_governed_approvals(std::size_t approvals) {
    if (approvals < 2) {
        return invalid("a governed cluster must require at least 2 approvals, or one key would control it");
    }
    return {};
}

Result<void> check_replica_count(FaultModel model, std::size_t n) {
    if (n < limits::replicas_min || n > limits::replicas_max) {
        return invalid(fmt::format(
            "cannot use {} replicas: a cluster must have {} to {}; it takes {} to tolerate one {} fault", n,
            limits::replicas_min, limits::replicas_max, model == FaultModel::byzantine ? 4 : 3, name_of(model)));
    }
    if (!Quorum::of(model, n).is_sound()) {
        return invalid(
            fmt::format("{} replicas cannot form a safe quorum under the {} fault model", n, name_of(model)));
    }
    return {};
}

std::vector<std::string> warnings_about(FaultModel model, std::size_t n) {
    std::vector<std::string> warnings;
    const std::size_t f = Quorum::of(model, n).f;
    const std::size_t step = model == FaultModel::byzantine ? 3 : 2;
    const std::size_t enough = step * f + 1;
    if (f == 0) {
        warnings.push_back(fmt::format("{} replicas tolerate no {} fault at all; use {} to tolerate one", n,
                                       name_of(model), step + 1));
    } else if (n != enough) {
        warnings.push_back(
            fmt::format("{} replicas tolerate no more {} faults than {} do (f = {}); use {}, or {} for "
                        "f = {}",
                        n, name_of(model), enough, f, enough, enough + step, f + 1));
    }
    return warnings;
}

bool is_valid_instance(std::string_view instance) noexcept {
    return instance.size() == 32 &&
           std::ranges::all_of(instance, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

bool is_valid_host(std::string_view host) noexcept {
    constexpr std::size_t name_chars_max = 253;  // RFC 1035
    return !host.empty() && host.size() <= name_chars_max && std::ranges::all_of(host, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
               c == '_' || c == ':' || c == '%';
    });
}

// A replica binds its advertised address. A host name often resolves to a loopback address on the host itself, so in
// that case the replica binds all IPv4 and IPv6 addresses.
std::string listen_of(const std::string& host) {
    if (host == "localhost") {
        return "127.0.0.1";
    }
    return net::is_address(host) ? host : "::";
}

std::string http_listen_of(const std::string& listen) {
    return net::is_loopback(listen) ? "" : "127.0.0.1";
}

std::string no_host(const std::string& host) {
    return fmt::format("\"{}\" is not a host name or IP address; omit any port and brackets", host);
}

std::vector<Finding> findings_about(const Cluster& cluster) {
    Findings found;
    if (const auto enough = check_replica_count(cluster.fault_model, cluster.replicas.size()); !enough) {
        found.push_back({"cluster", 0, "replicas", enough.error().message});
    }
    for (const auto find : {find_in_ids, find_in_hosts, find_in_faults, find_in_ports, find_in_clients, find_in_keys,
                            find_in_limits, find_in_policy}) {
        find(cluster, found);
    }
    find_in_timers(cluster.timers, found);
    return found;
}

Result<void> check_timers(const Timers& timers) {
    Findings found;
    find_in_timers(timers, found);
    return found.empty() ? Result<void>() : invalid(found.front().text);
}

Result<void> check_cluster(const Cluster& cluster) {
    const Findings found = findings_about(cluster);
    return found.empty() ? Result<void>() : invalid(found.front().text);
}

}  // namespace loyal::config
