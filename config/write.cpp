// Implements render_cluster (cluster.h), which generates the text of cluster.toml.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <iterator>
#include <utility>

#include "base/limits.h"
#include "config/cluster.h"
#include "config/log_quota.h"
#include "config/settings.h"
#include "config/validate.h"
#include "consensus/membership.h"
#include "consensus/quorum.h"
#include "crypto/identity.h"

namespace loyal::config {
namespace {

// Every string written here is hexadecimal, base64, a name, a host or an owned prefix, so none needs TOML escaping. As
// a further check, init parses the generated text before it publishes the file.
using Out = std::back_insert_iterator<std::string>;

void write_cluster_table(Out out, const Cluster& cluster) {
    const auto quorum = consensus::Quorum::of(cluster.fault_model, cluster.replicas.size());
    const ProtocolRules rules;
    fmt::format_to(out,
                   R"(# A LoyalKV cluster. This file is public: copy it unchanged to every replica and client machine.
# A replica needs only this file and its own key.

[cluster]
# The cluster ID is a hash of the instance, the protocol settings, the fault model, and all keys and permissions, so
# none of these can be edited. You can edit addresses, ports and the log quota while the cluster is stopped; make the
# same edit on every machine. After the first start, change the other limits and the timers with `loyal members set`.
id = "{}"
instance = "{}"
protocol_version = {}
hash = "{}"
signature = "{}"
)",
                   cluster.cluster_id.hex(), cluster.instance, rules.protocol_version, rules.hash, rules.signature);
    fmt::format_to(out, "fault_model = \"{}\"\n", name_of(cluster.fault_model));
    if (cluster.fault_model == consensus::FaultModel::crash) {
        fmt::format_to(out, "crash_mode = \"{}\"\n", cluster.crash_mode == CrashMode::stop ? "stop" : "recovery");
    }
    fmt::format_to(out, "replicas = {}  # tolerates {} faulty; the quorum is {}\n", quorum.n, quorum.f, quorum.q);
    fmt::format_to(out, "epoch = {}\n", cluster.epoch);
    if (cluster.approvals != 0) {
        fmt::format_to(out, "approvals = {}  # how many admin clients must approve a membership change\n",
                       cluster.approvals);
    }
    if (!cluster.genesis_state.is_zero()) {
        fmt::format_to(out,
                       "genesis_state = \"{}\"  # root hash of the restored initial state\n"
                       "genesis_cluster = \"{}\"  # ID of the cluster that this state originally came from\n",
                       cluster.genesis_state.hex(), cluster.genesis_cluster.hex());
    }
    fmt::format_to(out, "experiments = {}  # whether faults may be injected\n\n", cluster.experiments);
}

std::string value_in_file(const Setting& setting, const Cluster& cluster) {
    using Kind = consensus::TimerSetting::Kind;
    if (setting.timer == nullptr) {
        return std::to_string(cluster.*setting.limit);
    }
    if (setting.timer->kind == Kind::phi) {  // Only an agreed value is rounded to thousandths.
        return fmt::format("{}", cluster.timers.phi_threshold);
    }
    const std::string text = setting.timer->text(setting.timer->get(cluster.timers));
    return setting.timer->kind == Kind::detector ? '"' + text + '"' : text;
}

void write_settings(Out out, const Cluster& cluster) {
    fmt::format_to(out,
                   "[limits]\n# Not configurable: keys up to {} bytes ({} in state format 2), values up to {} bytes.\n",
                   limits::tree_key_bytes_max, limits::key_bytes_max, limits::value_bytes_max);
    std::string_view table = "limits";
    for (const Setting& setting : cluster_settings) {
        if (std::exchange(table, setting.table) != setting.table) {
            fmt::format_to(out, "\n[{}]\n", table);
        }
        const std::string comment =
            fmt::format(fmt::runtime(setting.comment), fmt::arg("least", setting.least), fmt::arg("most", setting.most),
                        fmt::arg("log_quota", log_quota_of(cluster)));
        fmt::format_to(out, "{} = {}{}{}\n", setting.name, value_in_file(setting, cluster),
                       comment.empty() ? "" : "  # ", comment);
    }
}

void write_replica(Out out, const ReplicaEntry& replica) {
    fmt::format_to(out, R"(
[[replica]]
id = {}
public_key = "{}"
advertise = "{}"
listen = "{}"
peer_port = {}
client_port = {}
http_port = {}
)",
                   replica.id, crypto::to_base64(replica.public_key.bytes), replica.advertise, replica.listen,
                   replica.peer_port, replica.client_port, replica.http_port);
    if (!replica.http_listen.empty()) {
        fmt::format_to(
            out,
            "http_listen = \"{}\"  # for /metrics and /health; a non-loopback address needs TLS and authentication\n",
            replica.http_listen);
    }
    if (!replica.name.empty()) {
        fmt::format_to(out, "name = \"{}\"\n", replica.name);
    }
    if (!replica.fault.empty()) {
        fmt::format_to(out, "fault = \"{}\"  # for experiments: a fault that is injected from startup\n",
                       replica.fault);
    }
}

void write_client(Out out, const ClientEntry& client) {
    const auto names = names_of_rights(client.rights);
    fmt::format_to(out, R"(
[[client]]
name = "{}"
public_key = "{}"
rights = ["{}"]
)",
                   client.name, crypto::to_base64(client.public_key.bytes), fmt::join(names, "\", \""));
}

void write_policy(Out out, const consensus::Policy& policy) {
    fmt::format_to(out, R"(
# The cluster is governed: "admin" above only makes a client an approver, and each organization controls only its own
# prefixes. The cluster ID covers these initial values. Change them with `loyal members set`.
[governance]
retention_ms = {}  # history is kept at least this long, unless the approvers agree to compact it
)",
                   policy.retention_ms);
    for (const consensus::Organization& each : policy.organizations) {
        fmt::format_to(out, "\n[[organization]]\nname = \"{}\"\n", each.name);
        if (!each.admin.empty()) {
            fmt::format_to(out, "admin = \"{}\"\n", each.admin);
        }
        fmt::format_to(out, "prefixes = [\"{}\"]\nquota_bytes = {}\n", fmt::join(each.prefixes, "\", \""),
                       each.quota_bytes);
    }
}

void write_members(Out out, const Cluster& cluster) {
    constexpr std::size_t line_length = 100;
    const consensus::Membership membership = cluster.membership();
    fmt::format_to(
        out, "\n# The membership has changed. The epoch-change certificates below prove the members of epoch {}:\n",
        membership.epoch().value);
    for (const ReplicaEntry& replica : cluster.replicas) {
        fmt::format_to(out, "#   {} {} at {}\n", replica.id, replica.stem(), replica.advertise);
    }
    if (membership.agreed_timers()) {
        fmt::format_to(out, "# They also set these timers, which override the table above:\n");
        for (const consensus::TimerSetting& setting : consensus::timer_settings) {
            fmt::format_to(out, "#   {}: {}\n", setting.name, setting.text(setting.get(cluster.timers)));
        }
    }
    fmt::format_to(out, "\n[members]\nhandovers = '''\n");
    const std::string encoded = crypto::to_base64(membership.epoch_certificates_from({}));
    for (std::size_t at = 0; at < encoded.size(); at += line_length) {
        fmt::format_to(out, "{}\n", encoded.substr(at, line_length));
    }
    fmt::format_to(out, "'''\n");
}

}  // namespace

std::string render_cluster(const Cluster& now) {
    const Cluster& cluster = now.founded();
    std::string text;
    const Out out = std::back_inserter(text);
    write_cluster_table(out, cluster);
    write_settings(out, cluster);
    fmt::format_to(out,
                   "\n# The replicas. Peers and clients connect to `advertise`; the replica itself binds `listen`.\n");
    for (const auto& replica : cluster.replicas) {
        write_replica(out, replica);
    }
    fmt::format_to(
        out,
        "\n# The initial clients. Later changes to clients are stored in the replicated state, not in this file.\n");
    for (const auto& client : cluster.clients) {
        write_client(out, client);
    }
    if (cluster.policy) {
        write_policy(out, *cluster.policy);
    }
    if (now.as_changed) {
        write_members(out, now);
    }
    return text;
}

}  // namespace loyal::config
