// Makes clusters of state format 2, which only earlier releases create. tests/operations/format_2.py does the same for
// the tests in Python.
#pragma once

#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string>

#include "config/birth.h"
#include "config/cluster.h"

namespace loyal::config::test {

// Returns the `instance` of a cluster that began in `format`.
inline std::string instance_with(consensus::StateFormat format, const std::string& random) {
    return format == consensus::StateFormat::tree ? new_instance(random) : random;
}

// Turns the cluster in `directory`, which has never run, into one that release 0.2.0 could have created: its instance
// lacks the tag of format 3, and its identity files record no feature version. Throws if that fails.
inline Cluster rewrite_as_format_2(const std::filesystem::path& directory) {
    Cluster cluster = load_cluster(directory).value();
    cluster.instance.front() = '0';
    cluster.cluster_id = compute_cluster_id(cluster);
    std::ofstream(directory / "cluster.toml") << render_cluster(cluster);
    for (const ReplicaEntry& replica : cluster.replicas) {
        std::filesystem::remove(cluster.data_path(replica.id) / "birth");
        if (const auto written = write_birth(cluster.data_path(replica.id), {cluster.cluster_id, replica.id});
            !written) {
            throw std::runtime_error(written.error().message);
        }
    }
    return load_cluster(directory).value();
}

}  // namespace loyal::config::test
