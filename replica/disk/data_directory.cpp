#include "replica/disk/data_directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "base/daemon/clocks.h"
#include "base/files.h"
#include "config/birth.h"
#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "consensus/membership.h"
#include "crypto/random.h"
#include "replica/disk/data_recovery.h"
#include "replica/disk/disk_reserve.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

// Returns an absolute path without a trailing slash, so that parent_path() is the directory above: "data", "data/".
fs::path whole_path(const fs::path& given) {
    std::error_code error;
    fs::path path = fs::absolute(given, error);
    if (!std::ranges::contains(path, "..")) {  // Only the kernel can resolve "link/..".
        path = path.lexically_normal();
    }
    return path.has_filename() ? path : path.parent_path();
}

StartResult<void> set_mark(const fs::path& path, const char* name) {
    std::error_code error;
    if (fs::exists(path / name, error)) {
        return {};
    }
    if (const Result<void> written = write_new_file(path / name, {}, 0600); !written) {
        return refuse(written.error());
    }
    return {};
}

StartResult<kvstore::DataLock> lock_directory(const fs::path& path) {
    return or_refuse(kvstore::DataLock::acquire(path), FatalCode::data_in_use);
}

// Syncs the directories above `path`, in which an interrupted attempt may have created entries. It cannot have done so
// beyond a mount point or without write access. A directory that may not be read cannot be synced, and is skipped.
StartResult<void> sync_parents(const fs::path& path) {
    for (fs::path at = path; at.has_relative_path(); at = at.parent_path()) {
        const fs::path parent = at.parent_path();
        struct stat inner{}, outer{};
        if (::lstat(at.c_str(), &inner) != 0 || ::stat(parent.c_str(), &outer) != 0 || inner.st_dev != outer.st_dev ||
            ::faccessat(AT_FDCWD, parent.c_str(), W_OK, AT_EACCESS) != 0) {
            break;
        }
        if (const Result<void> synced = sync_directory(parent); !synced && synced.error().code != Errc::permission) {
            return refuse(synced.error());
        }
    }
    return {};
}

StartResult<void> make_directory_if_missing(const fs::path& path) {
    if (std::error_code error; !fs::exists(path, error)) {
        TRY(or_refuse(make_directories(path.parent_path())));
        TRY(or_refuse(make_directory(path, 0700)));
    }
    return sync_parents(path);
}

enum class PriorVotes : std::uint8_t { possible, none };

// Sets loyald's files aside and writes a new identity file. The directory itself stays where it is: it may be a mount
// point or a symbolic link. Returns a clause for the log that says where the old files are, if there were any.
//
// The identity file is written last. After a crash on the way there is none, so the directory of a replica that may
// have voted never looks like a new replica's.
StartResult<std::string> reinitialize(const config::DataDirIdentity& birth, const fs::path& path, PriorVotes votes) {
    TRY(make_directory_if_missing(path));
    const kvstore::DataLock lock = TRY(lock_directory(path));
    const std::string aside = TRY(or_refuse(config::set_data_aside(path)));
    if (votes == PriorVotes::possible) {
        TRY(set_mark(path, "opened"));
    }
    // With the marker `opened` and no version, the directory would look like one of release 0.1.0 that lost its log.
    TRY(or_refuse(config::write_birth_file(path, birth, consensus::feature_version_newest)));
    return aside.empty() ? std::string() : "; its old files were moved to " + aside;
}

// Gives a learner a fresh data directory, and returns the warning for the log.
StartResult<std::string> rejoin_afresh(const config::DataDirIdentity& birth, const fs::path& path,
                                       const std::string& why) {
    const std::string moved = TRY(reinitialize(birth, path, PriorVotes::none));
    return path.string() + " was reinitialized because " + why + moved +
           "; this replica is not a member yet, so it joins with a fresh data directory";
}

// Reads the nonce, or creates one. Losing it costs at most a recovery, so failing to write it is not an error.
crypto::Digest nonce_of(const fs::path& path) {
    crypto::Digest nonce;
    if (read_file(path / "nonce", nonce.bytes, Secrecy::open_to_all) == nonce.bytes.size() && !nonce.is_zero()) {
        return nonce;
    }
    crypto::fill_random(nonce.bytes);
    return replace_file(path / "nonce", nonce.view(), 0600) ? nonce : crypto::Digest();
}

}  // namespace

StartResult<std::vector<std::string>> prepare_data_directory(const config::Cluster& cluster,
                                                             const config::DataDirIdentity& birth,
                                                             const fs::path& given, StartMode mode) {
    const fs::path path = whole_path(given);
    const StartPlan plan = TRY(plan_start(cluster, birth, path, mode));
    std::vector<std::string> warnings;
    switch (plan.step) {
        case StartPlan::Step::keep:
            if (mode == StartMode::init) {  // The earlier --init may have been interrupted before its last sync.
                TRY(or_refuse(sync_directory(path)));
                TRY(sync_parents(path));
            }
            break;
        case StartPlan::Step::initialize:
            TRY(make_directory_if_missing(path));
            TRY(or_refuse(config::write_birth(path, birth, config::initial_directory_feature_version(cluster)),
                          FatalCode::data_foreign));
            break;
        case StartPlan::Step::recover: {
            const std::string moved = TRY(reinitialize(birth, path, PriorVotes::possible));
            warnings.push_back(plan.why + moved +
                               "; the data directory was recreated, and this replica will not vote until it has "
                               "recovered from a quorum of its peers (check that the data volume is mounted; use "
                               "--init for a replica that has never run)");
            break;
        }
        case StartPlan::Step::rejoin: {
            std::string warning = TRY(rejoin_afresh(birth, path, plan.why));
            warnings.push_back(std::move(warning));
            break;
        }
    }
    return warnings;
}

StartResult<OpenedData> open_data_directory(const config::Cluster& cluster, const config::DataDirIdentity& birth,
                                            const fs::path& given, ExecutionWitness* witness) {
    const fs::path path = whole_path(given);
    const auto begun = std::chrono::steady_clock::now();
    std::vector<std::string> warnings = TRY(prepare_data_directory(cluster, birth, path, StartMode::member));
    kvstore::DataLock lock = TRY(lock_directory(path));
    const bool crashed_before = TRY(find_crash(cluster, path));
    TRY(check_conversion_space(cluster, path, free_bytes(path / "log")));
    config::remove_temporary_files_in(path);
    OpenedData data{path, std::move(lock)};
    data.witness = witness;
    data.warnings = std::move(warnings);
    data.crashed_before = crashed_before;
    DiskReserve(path).free_space_for_startup();
    TRY(recover_log_and_state(cluster, data));
    data.nonce = nonce_of(path);
    for (const char* mark : {"opened", "running"}) {
        TRY(set_mark(path, mark));
    }
    data.opened_in_ms = ms_since(begun);
    return data;
}

StartResult<OpenedData> open_learner_directory(const config::Cluster& cluster, const config::DataDirIdentity& birth,
                                               const fs::path& given, ExecutionWitness* witness) {
    const fs::path path = whole_path(given);
    std::vector<std::string> warnings = TRY(prepare_data_directory(cluster, birth, path, StartMode::learner));
    {
        OpenedData data = TRY(open_data_directory(cluster, birth, path, witness));
        if (data.recovered.votes_lost.empty() && !data.recovered.voting.amnesiac) {
            data.warnings.insert(data.warnings.begin(), warnings.begin(), warnings.end());
            return data;
        }
    }
    std::string warning = TRY(rejoin_afresh(birth, path, "its consensus log may be incomplete"));
    OpenedData data = TRY(open_data_directory(cluster, birth, path, witness));
    data.warnings.push_back(std::move(warning));
    return data;
}

StartResult<void> reopen_data_directory(const config::Cluster& cluster, OpenedData& data, bool state_is_whole) {
    const auto begun = std::chrono::steady_clock::now();
    data.warnings.clear();
    data.recovered = {};
    data.crashed_before = false;
    // A conversion needs tables that the open store does not have.
    const bool keeps_store = state_is_whole && data.state.machine &&
                             !data.state.machine->awaits_conversion(cluster.membership().state_formats());
    data.state.machine.reset();
    data.log->set_checkpoints(cluster.membership().grid());
    const auto resume = [&]() -> Result<void> {
        TRY(open_machine(state_setup(cluster, data.path, data.disk_faults), data.state));
        data.executed_again = TRY(execute_again(*data.state.machine, *data.log, data.witness));
        data.recovered = TRY(recover_with(data.state, *data.log));
        // `votes_lost` describes this process's startup; the voting state records whether the loss still applies.
        data.recovered.votes_lost.clear();
        return {};
    };
    if (!keeps_store || !resume()) {
        data.state.checkpoints.reset();
        data.state.machine.reset();
        data.state.store.reset();
        data.log.reset();
        TRY(recover_log_and_state(cluster, data));
    }
    data.opened_in_ms = ms_since(begun);
    return {};
}

void mark_stopped(const fs::path& path) {
    std::error_code ignored;
    fs::remove(path / "running", ignored);
    (void)sync_directory(path);
}

}  // namespace loyal::replica
