// Validates a cluster beyond the type and range of each field, for example that keys and ports are unique. For use
// inside config/ only.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "config/cluster.h"

namespace loyal::config {

[[nodiscard]] inline std::unexpected<Error> invalid(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

// Checks that `n` replicas can form a cluster under this fault model.
[[nodiscard]] Result<void> check_replica_count(consensus::FaultModel model, std::size_t n);
// Returns warnings about a cluster size `n` that is allowed but unwise, because the cluster tolerates no fault at all,
// or no more faults than a smaller one would.
[[nodiscard]] std::vector<std::string> warnings_about(consensus::FaultModel model, std::size_t n);
// Checks that no approver of a governed cluster can make a change alone.
[[nodiscard]] Result<void> check_governed_approvals(std::size_t approvals);
// Returns true if `instance` consists of 32 lowercase hexadecimal digits.
[[nodiscard]] bool is_valid_instance(std::string_view instance) noexcept;
// Returns true if `host` looks like a host name or an IP address, without brackets or a port.
[[nodiscard]] bool is_valid_host(std::string_view host) noexcept;
// Returns the default listening address for a replica that is advertised at `host`.
[[nodiscard]] std::string listen_of(const std::string& host);
// Returns the default `http_listen` setting for a new replica, which restricts HTTP to loopback. `listen` is the
// replica's general listening address. If that is already a loopback address, no setting is needed and the result is
// empty. The setting is then omitted from cluster.toml, which keeps the file readable by release 0.1.0.
[[nodiscard]] std::string http_listen_of(const std::string& listen);
// Returns the error message for a host that is_valid_host rejects.
[[nodiscard]] std::string no_host(const std::string& host);

struct Finding {
    std::string_view table;  // The TOML table of the invalid field; empty for the top level.
    // If the invalid field is in one of the repeated [[replica]] or [[client]] tables, the index of that table.
    std::size_t index = 0;
    std::string_view field;
    std::string text;
};
// Runs the checks that involve more than one field of the cluster, and returns all errors found. It does not check the
// cluster ID. The cluster's replicas must be sorted by ID.
[[nodiscard]] std::vector<Finding> findings_about(const Cluster& cluster);
// Validates the cluster like findings_about, and fails with the first error.
[[nodiscard]] Result<void> check_cluster(const Cluster& cluster);

}  // namespace loyal::config
