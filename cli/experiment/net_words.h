// Parses the arguments of `loyal net`, which select connections and the faults to inject on them, and converts them to
// admin commands. A "link" here is one direction of a connection. These functions do no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/experiment/operator.h"
#include "cli/terminal/failure.h"
#include "faults/control.h"

namespace loyal::cli {

// One direction of network traffic, on which a fault can be injected. There are three cases:
// - From replica `from` to replica `to`.
// - From replica `from` to all clients, if `to` is nullopt.
// - From all clients to replica `from`, if `requests` is true.
struct NetLink {
    MemberNumber from = {};
    std::optional<MemberNumber> to;
    bool requests = false;
    friend auto operator<=>(const NetLink&, const NetLink&) = default;
};

// Returns the one-directional network links from the replicas in `a` to those in `b`. The links in the opposite
// direction are included unless `one_way` is set.
// `a` and `b` are lists of replica IDs, such as "0", "0,1" or "all". One of them may instead be "clients", to select
// the traffic between clients and replicas.
// Fails with exit code 2 if no link is selected.
[[nodiscard]] Answer<std::vector<NetLink>> links_between(const std::string& a, const std::string& b, bool one_way,
                                                         const ReplicaNumbers& replicas);
// Returns the links to cut for a partition such as "0,1 / 2,3": all links between replicas in different groups. With
// `one_way`, only links from an earlier group to a later one are returned. Replicas that are in no group are
// unaffected.
[[nodiscard]] Answer<std::vector<NetLink>> links_of_partition(const std::vector<std::string>& words, bool one_way,
                                                              const ReplicaNumbers& replicas);

using NetFaults = std::map<NetLink, faults::LinkFault>;
// Returns the admin commands that make the replicas inject the given network faults. If a replica has the same fault on
// several outgoing links, one command covers them all.
[[nodiscard]] std::vector<Order> orders_for(const NetFaults& all);
// Parses the response of replica `from` to the admin command `net show`. Returns nullopt if it is malformed.
[[nodiscard]] std::optional<NetFaults> faults_of_answer(MemberNumber from, const std::string& json);
// Formats a link for output, for example "0 -> 1", "2 -> clients" or "clients -> 2".
[[nodiscard]] std::string link_text(const NetLink& link);

}  // namespace loyal::cli
