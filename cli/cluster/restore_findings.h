// The report of `loyal cluster check-restore`: what the restorer chose, and what the check cannot prove.
#pragma once

#include "cli/command.h"
#include "client/backup/restore_parameters.h"
#include "kvstore/operation/rights.h"

namespace loyal::cli {

struct RestoreCaveat {
    const char* code;  // For scripts. docs/operate/backup.md lists the codes.
    std::string text;
    std::string subject = {};  // The name of the setting or client that has changed.
};

struct RestoreFindings {
    std::optional<config::Cluster> old = {};             // Absent for etcd.
    kvstore::ClientDirectory::Clients old_clients = {};  // Empty unless the restore keeps the clients.
    std::uint64_t keys = 0, revision = 0, skipped = 0;
    consensus::Hlc time = {};  // The time of the old state. Zero for etcd.
    std::vector<RestoreCaveat> unproven = {};
    consensus::Height own_committed = {};  // The last block that the member's own replica committed.
    bool is_verified = true;               // False if --trust-folders was needed.
};

// Returns the differences from the old cluster.
[[nodiscard]] std::vector<RestoreCaveat> restore_changes(const config::Cluster& made,
                                                         const backup::RestoreParameters& parameters,
                                                         const RestoreFindings& findings);

// `data` is the data directory that the command has created, or is empty.
void print_restore_findings(const Globals& globals, const config::Cluster& made,
                            const backup::RestoreParameters& parameters, const RestoreFindings& findings,
                            const std::vector<RestoreCaveat>& changes, const std::string& data);

}  // namespace loyal::cli
