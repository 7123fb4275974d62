// Decides what a start of loyald does with its data directory, without changing anything. A start carries the decisions
// out (data_directory.h) and `loyald --check` prints them, so the two cannot disagree.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "config/birth.h"
#include "config/cluster.h"
#include "replica/disk/start_error.h"

namespace loyal::replica {

enum class StartMode : std::uint8_t {
    init,           // With --init.
    member,         // With neither --init nor --join.
    joined_member,  // With --join, after a membership change has added the replica.
    learner,        // With --join, before that change.
};

struct StartPlan {
    enum class Step : std::uint8_t {
        keep,        // The directory has this replica's identity file.
        initialize,  // The directory is missing or unused, and gets an identity file.
        // The identity file is lost. The replica's other files are set aside, and it continues as an amnesiac, which
        // may have forgotten votes (protocol rule A1).
        recover,
        rejoin,  // Like `recover`, but for a learner, which has never voted.
    };
    Step step = Step::keep;
    std::string why = {};  // The reason for `recover` and `rejoin`.
};

// Decides how the directory at `path` becomes the data directory of the replica `birth`. Fails if the directory belongs
// to something else, if this process may not write to it, or if this build cannot read its formats.
[[nodiscard]] StartResult<StartPlan> plan_start(const config::Cluster& cluster, const config::DataDirIdentity& birth,
                                                const std::filesystem::path& path, StartMode mode);

// True if a replica that has crashed or lost data must not run again (crash_mode = "stop").
[[nodiscard]] bool may_not_return(const config::Cluster& cluster);

// With `repair`, the page check may fix harmless traces of a crash (kvstore/store/page_walk.h).
enum class StoreAccess : std::uint8_t { look_only, repair };

// Checks the structure of an LMDB file in a child process, because corrupt pages can crash LMDB. Returns a description
// of the corruption, or an empty string if the file is intact or missing.
[[nodiscard]] StartResult<std::string> find_corruption(const std::filesystem::path& environment,
                                                       std::vector<std::string> tables, StoreAccess access);

// Fails if the state in the data directory `path` was created with another checkpoint_interval than the cluster's.
[[nodiscard]] StartResult<void> check_state_settings(const config::Cluster& cluster, const std::filesystem::path& path);

// The next four functions examine an initialized data directory. Their results hold only while no other process has
// locked it. Each fails instead if the finding means that the replica may not return.
//
// Returns true if the previous process did not shut down cleanly.
[[nodiscard]] StartResult<bool> find_crash(const config::Cluster& cluster, const std::filesystem::path& path);
// Returns a description of the loss if the replica has run before but has no consensus log, or else an empty string.
[[nodiscard]] StartResult<std::string> find_lost_log(const config::Cluster& cluster, const std::filesystem::path& path);
// Returns a description of the corruption if the log has the format of release 0.1.0 and is corrupt, or else an empty
// string.
[[nodiscard]] StartResult<std::string> find_corrupt_log(const config::Cluster& cluster,
                                                        const std::filesystem::path& path, StoreAccess access);
// Fails if the log has the format of release 0.1.0, and the `free_bytes` on its file system are too few to convert it.
[[nodiscard]] StartResult<void> check_conversion_space(const config::Cluster& cluster,
                                                       const std::filesystem::path& path, std::uint64_t free_bytes);

}  // namespace loyal::replica
