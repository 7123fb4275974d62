#include "replica/disk/start_plan.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "base/files.h"
#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/log_takeover.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/store_check.h"
#include "replica/disk/directory_formats.h"
#include "replica/disk/state_directory.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

// Fails only if access is denied or the file system is read-only. Any other error, such as a missing path, is left to
// the operation that runs into it.
StartResult<void> check_access(const fs::path& path, int mode, const std::string& what) {
    if (::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS) == 0 || (errno != EACCES && errno != EROFS)) {
        return {};
    }
    const int error = errno;
    const std::string remedy = error == EROFS ? "mount the file system read-write, or choose another --data"
                                              : "give user " + std::to_string(::geteuid()) +
                                                    " access to it (with chown, or with fsGroup in Kubernetes)";
    return refuse(FatalCode::system, fail_errno(what, path, error).error().message + "; " + remedy);
}

// Checks that `path` is a writable directory, or can be created. The parent of an existing directory is irrelevant.
StartResult<void> check_location(const fs::path& path) {
    std::error_code error;
    fs::path nearest = fs::absolute(path, error);
    bool is_missing = false;
    while (nearest.has_relative_path() &&
           (!nearest.has_filename() || !fs::exists(fs::symlink_status(nearest, error)))) {
        is_missing = is_missing || nearest.has_filename();
        nearest = nearest.parent_path();
    }
    if (fs::is_directory(nearest, error) || error == std::errc::permission_denied) {
        return check_access(nearest, R_OK | W_OK | X_OK,
                            is_missing ? "cannot create " + path.string() + " in" : "cannot write to");
    }
    if (fs::is_symlink(nearest, error) && !fs::exists(nearest, error)) {
        return refuse(FatalCode::data_foreign, nearest.string() + " is a symbolic link to " +
                                                   fs::read_symlink(nearest, error).string() +
                                                   ", which does not exist; mount or create that directory");
    }
    return refuse(FatalCode::data_foreign, nearest.string() + " is not a directory; check the path given to --data");
}

// Finds files that another user created, for example when root ran loyald or copied the directory.
StartResult<void> check_store_access(const fs::path& store) {
    TRY(check_access(store, R_OK | W_OK | X_OK, "cannot write to"));
    std::error_code error;
    for (fs::directory_iterator at(store, error), end; !error && at != end; at.increment(error)) {
        if (const fs::path name = at->path().filename(); name == "data.mdb" || name.stem() == "records") {
            TRY(check_access(at->path(), R_OK | W_OK, "cannot write to"));
        }
    }
    return {};
}

StartResult<void> check_initialized(const fs::path& path) {
    TRY(or_refuse(supported_feature_version(path), FatalCode::data_foreign));
    if (std::error_code error; fs::is_symlink(path / "log", error)) {
        TRY(check_location(path / "log"));
    }
    TRY(check_store_access(path / "log"));
    TRY(check_access(path / "state", R_OK, "cannot read"));
    if (const auto generation = generation_in_force(path); generation && *generation) {
        TRY(check_store_access(generation_path(path, **generation)));
    }
    return or_refuse(kvstore::check_lmdb_formats(path), FatalCode::data_foreign);
}

// An --init that was interrupted after it wrote the identity file looks like one that completed, so both can be
// repeated until the replica's first start. That start records a cluster feature version in the identity file,
// unless the directory was created with one, as it is for state format 3.
StartResult<StartPlan> plan_init(const config::Cluster& cluster, const config::DataDirIdentity& birth,
                                 const fs::path& path) {
    if (config::is_unused_directory(path)) {
        return StartPlan{StartPlan::Step::initialize};
    }
    const Result<void> fits = config::check_birth(path, birth);
    if (fits && config::holds_only_identity(path) &&
        (config::initial_directory_feature_version(cluster) != 0 ||
         config::read_directory_feature_version(path) == 0)) {
        return StartPlan{StartPlan::Step::keep};
    }
    if (!fits && fits.error().code == Errc::not_found) {
        TRY(or_refuse(config::check_no_foreign_content(path), FatalCode::data_foreign));
    }
    const bool is_anothers = !fits && fits.error().code == Errc::conflict;
    return refuse(FatalCode::data_foreign,
                  "cannot initialize " + path.string() + ": directory is not empty; " +
                      (is_anothers ? fits.error().message : "start without --init to use the existing data"));
}

}  // namespace

StartResult<StartPlan> plan_start(const config::Cluster& cluster, const config::DataDirIdentity& birth,
                                  const fs::path& path, StartMode mode) {
    TRY(or_refuse(kvstore::check_lmdb_library()));
    TRY(check_location(path));
    if (mode == StartMode::init) {
        return plan_init(cluster, birth, path);
    }
    // A member that joined and then lost its directory is recognized by the new directory's ID (protocol rule G8).
    if (mode != StartMode::member && config::is_unused_directory(path)) {
        return StartPlan{StartPlan::Step::initialize};
    }
    TRY(check_access(path / "lock", R_OK | W_OK, "cannot write to"));
    TRY(check_access(path / "birth", R_OK, "cannot read"));
    const Result<void> fits = config::check_birth(path, birth);
    if (fits) {
        TRY(check_initialized(path));
        return StartPlan{StartPlan::Step::keep};
    }
    if (fits.error().code != Errc::not_found) {
        return refuse(fits.error(), FatalCode::data_foreign);
    }
    TRY(or_refuse(config::check_no_foreign_content(path), FatalCode::data_foreign));
    if (mode == StartMode::learner) {
        return StartPlan{StartPlan::Step::rejoin, "it has no identity file"};
    }
    if (may_not_return(cluster)) {
        return refuse(FatalCode::data_missing,
                      fits.error().message +
                          "; if this replica has never run, create the directory with --init; otherwise its data is "
                          "lost, and with crash_mode = \"stop\" it cannot rejoin the cluster");
    }
    return StartPlan{StartPlan::Step::recover, fits.error().message};
}

bool may_not_return(const config::Cluster& cluster) {
    return cluster.fault_model == consensus::FaultModel::crash && cluster.crash_mode == config::CrashMode::stop;
}

StartResult<bool> find_crash(const config::Cluster& cluster, const fs::path& path) {
    std::error_code error;
    const bool crashed = fs::exists(path / "running", error);
    if (crashed && may_not_return(cluster)) {
        return refuse(FatalCode::crash_stop, "this replica crashed (it left " + (path / "running").string() +
                                                 " behind), and with crash_mode = \"stop\" a crashed replica cannot "
                                                 "rejoin; the cluster continues without it");
    }
    return crashed;
}

StartResult<std::string> find_lost_log(const config::Cluster& cluster, const fs::path& path) {
    std::error_code error;
    if (!fs::exists(path / "opened", error) || kvstore::has_released_log(path / "log")) {
        return std::string();
    }
    const bool there = TRY(or_refuse(kvstore::FileLogRecords::is_in(path / "log")));
    if (there) {
        return std::string();
    }
    std::string gone =
        "the consensus log in " + (path / "log").string() + " is missing although this replica has run before";
    if (may_not_return(cluster)) {
        return refuse(FatalCode::data_missing, gone + ", and with crash_mode = \"stop\" it cannot rejoin the cluster");
    }
    return gone;
}

StartResult<std::string> find_corruption(const fs::path& environment, std::vector<std::string> tables,
                                         StoreAccess access) {
    std::error_code error;
    if (!fs::exists(environment / "data.mdb", error)) {
        return std::string();
    }
    const auto found = kvstore::check_store({environment, std::move(tables), {}, access == StoreAccess::look_only});
    if (!found) {
        return refuse(found.error());
    }
    return found->value_or("");
}

StartResult<std::string> find_corrupt_log(const config::Cluster& cluster, const fs::path& path, StoreAccess access) {
    std::string damage = TRY(find_corruption(path / "log", kvstore::StoreLogRecords::tables(), access));
    if (!damage.empty() && may_not_return(cluster)) {
        return refuse(FatalCode::corrupted, "the consensus log is corrupt: " + damage);
    }
    return damage;
}

StartResult<void> check_conversion_space(const config::Cluster& cluster, const fs::path& path,
                                         std::uint64_t free_bytes) {
    const fs::path directory = path / "log";
    if (!kvstore::has_released_log(directory)) {
        return {};
    }
    std::uint64_t needed = kvstore::empty_log_space_bytes;  // A corrupt log is replaced by an empty one.
    const std::string damage = TRY(find_corrupt_log(cluster, path, StoreAccess::look_only));
    if (damage.empty()) {
        needed = TRY(or_refuse(kvstore::space_to_take_over(directory)));
    }
    if (free_bytes >= needed) {
        return {};
    }
    return refuse(FatalCode::disk_full,
                  "the consensus log in " + directory.string() +
                      " has the format of release 0.1.0, and converting it needs " +
                      std::to_string((needed >> 20U) + 1) + " MiB of free disk space, but only " +
                      std::to_string(free_bytes >> 20U) +
                      " MiB are free. Nothing was changed. Free some space and start this replica again");
}

// Any other failure, and a crash of the child, means that the state is corrupt, which does not prevent a start.
StartResult<void> check_state_settings(const config::Cluster& cluster, const fs::path& path) {
    const auto named = generation_in_force(path);
    const std::optional<std::uint64_t> generation = named && *named ? *named : newest_generation(path);
    const StateSetup setup = state_setup(cluster, path, nullptr);
    if (!generation || !setup.checkpoints.grid.any()) {
        return {};
    }
    const fs::path state = generation_path(path, *generation);
    const auto open = [&](const kvstore::SendLine& send_line) {
        const auto tables = kvstore::StateMachine::state_tables(setup.checkpoints.formats.newest());
        if (const auto store = kvstore::open_read_only(state, tables)) {
            const auto opened = kvstore::Checkpoints::open(**store, setup.checkpoints);
            if (!opened && opened.error().code == Errc::conflict) {
                send_line(opened.error().message);
            }
        }
    };
    std::string conflict;
    TRY(or_refuse(kvstore::run_in_child(open, [&](std::string_view line) { conflict = line; })));
    return conflict.empty() ? StartResult<void>() : refuse(FatalCode::config, conflict);
}

}  // namespace loyal::replica
