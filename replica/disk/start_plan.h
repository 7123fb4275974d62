// Decides what a start of loyald does with its data directory, without changing anything. A start carries the decisions
// out (data_folder.h) and `loyald --check` prints them, so the two cannot disagree.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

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

// The next two functions examine an initialized data directory. Their results hold only while no other process has
// locked it. Each fails instead if the finding means that the replica may not return.
//
// Returns true if the previous process did not shut down cleanly.
[[nodiscard]] StartResult<bool> find_crash(const config::Cluster& cluster, const std::filesystem::path& path);
// Returns a description of the loss if the replica has run before but has no consensus log, or else an empty string.
[[nodiscard]] StartResult<std::string> find_lost_log(const config::Cluster& cluster, const std::filesystem::path& path);

}  // namespace loyal::replica
