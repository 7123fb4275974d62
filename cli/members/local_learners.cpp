#include "cli/members/local_learners.h"

#include <signal.h>

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/members/own_keys.h"
#include "cli/terminal/output.h"
#include "config/data_directory.h"
#include "config/processes.h"
#include "net/local_hosts.h"

namespace loyal::cli {
namespace {

constexpr int learner_exit_ms = 10'000;
constexpr std::size_t learner_log_lines = 4;

std::vector<config::DirectoryReplica> local_learners(const config::Cluster& cluster) {
    std::vector<config::DirectoryReplica> all = config::replicas_of_directory(cluster);
    std::erase_if(all, [](const auto& each) { return each.standing != config::DirectoryReplica::Standing::learner; });
    return all;
}

bool has_only_local_hosts(const config::Cluster& cluster) {
    std::set<std::string> hosts;
    for (const config::ReplicaEntry& replica : cluster.replicas) {
        hosts.insert(replica.advertise);
    }
    const net::LocalHosts found = net::find_local_hosts(hosts, net::LookUntil::one_is_not_local);
    for (const std::string& failure : found.failures) {
        print_error("warning: " + failure + "\n");
    }
    return found.local == hosts;
}

// Finds free ports that no replica of the cluster is configured to use; a stopped replica's ports would appear free.
Answer<consensus::Address> unused_address(const config::Cluster& cluster) {
    std::set<std::uint16_t> used;
    for (const config::DirectoryReplica& replica : config::replicas_of_directory(cluster)) {
        used.insert({replica.entry.peer_port, replica.entry.client_port, replica.entry.http_port});
    }
    for (int tries = 0; tries < 100; ++tries) {
        const auto at = TRY(config::address_at(cluster.replicas.front().advertise, 0).transform_error(failure_of));
        if (!used.contains(at.peer_port) && !used.contains(at.client_port) && !used.contains(at.http_port)) {
            return at;
        }
    }
    return refuse(Exit::internal, "system", "could not find free ports for the new replica");
}

}  // namespace

LocalLearners::~LocalLearners() {
    if (!made_.empty()) {
        remove_local_learners(cluster_, made_);
    }
}

Answer<config::Description> LocalLearners::describe(MemberNumber number) {
    std::error_code ignored;
    const auto is_here = [&](const config::ReplicaEntry& each) {
        return std::filesystem::exists(cluster_.replica_key_path(each.id), ignored);
    };
    if (std::ranges::none_of(cluster_.replicas, is_here) || !has_only_local_hosts(cluster_)) {
        return refuse_input(
            "a new replica can be created automatically only if the whole cluster runs from this directory; run `loyal "
            "key new NAME --host HOST` on the new machine and pass the public description file that it writes");
    }
    const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster_).transform_error(failure_of));
    const std::string name = config::learner_name(cluster_, number);
    const KeyFiles files{
        cluster_.directory / "keys" / (name + ".key"), config::learner_description(cluster_, name), {}};
    if (std::filesystem::exists(files.description, ignored)) {
        return config::load_description(files.description).transform_error(input_failure_of);
    }
    std::filesystem::remove(files.key, ignored);  // left over: never proposed, or from a wiped cluster
    const consensus::Address address = TRY(unused_address(cluster_));
    config::Description description = TRY(make_keys(name, address, files));
    made_.insert(description.key);
    return description;
}

bool is_local_learner(const config::Cluster& cluster, const crypto::PublicKey& key) {
    return std::ranges::any_of(local_learners(cluster), [&](const auto& each) { return each.entry.public_key == key; });
}

Answer<void> start_local_learners(const config::Cluster& cluster, const consensus::Configuration& next) {
    for (const config::DirectoryReplica& learner : local_learners(cluster)) {
        if (next.member(learner.entry.public_key) != nullptr) {
            const config::ClusterLock lock = TRY(config::ClusterLock::take(cluster).transform_error(failure_of));
            if (!config::find_replica(cluster, learner)) {
                const std::filesystem::path loyald = TRY(config::find_program("loyald").transform_error(failure_of));
                TRY(config::start_replica(loyald, cluster, learner).transform_error(failure_of));
            }
        }
    }
    return {};
}

std::string exit_of_local_learner(const config::Cluster& cluster, const consensus::Configuration& next) {
    for (const config::DirectoryReplica& learner : local_learners(cluster)) {
        if (next.member(learner.entry.public_key) == nullptr) {
            continue;
        }
        if (const auto lock = config::ClusterLock::take(cluster); !config::find_replica(cluster, learner)) {
            return fmt::format(". The new replica {} has exited; last lines of {}:\n  {}", learner.entry.id,
                               learner.log.string(),
                               fmt::join(config::last_lines(learner.log, learner_log_lines), "\n  "));
        }
    }
    return "";
}

void remove_local_learners(const config::Cluster& cluster, const std::set<crypto::PublicKey>& keys) {
    for (const config::DirectoryReplica& learner : local_learners(cluster)) {
        if (!keys.contains(learner.entry.public_key)) {
            continue;
        }
        const auto lock = config::ClusterLock::take(cluster);
        const auto process = config::find_replica(cluster, learner);
        if (process && !process->wait_for_end(process->signal(SIGKILL) ? learner_exit_ms : 0)) {
            continue;
        }
        (void)config::remove_data_directory(learner.data);
        std::error_code ignored;
        for (const auto& path : {learner.pid_file, learner.log, learner.description, learner.key}) {
            std::filesystem::remove(path, ignored);
        }
    }
}

}  // namespace loyal::cli
