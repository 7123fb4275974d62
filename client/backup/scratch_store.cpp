#include "client/backup/scratch_store.h"

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <string_view>

#include "base/files.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/lmdb_store.h"

namespace loyal::backup {
namespace {

constexpr std::string_view scratch_prefix = ".loyal-scratch-";

// A scratch directory exists only while its store is copied and opened. One that has not been written for an hour
// therefore belongs to a killed process.
void remove_abandoned_scratch_directories(const std::filesystem::path& parent) {
    const auto is_recent = [](const std::filesystem::path& path) {
        std::error_code missing;
        const auto written = std::filesystem::last_write_time(path, missing);
        return !missing && written > std::filesystem::file_time_type::clock::now() - std::chrono::hours(1);
    };
    std::error_code error, ignored;
    for (std::filesystem::directory_iterator at(parent, error), end; !error && at != end; at.increment(error)) {
        const std::filesystem::path& directory = at->path();
        if (directory.filename().native().starts_with(scratch_prefix) &&
            std::filesystem::is_directory(at->symlink_status(ignored)) && !is_recent(directory) &&
            !is_recent(directory / "data.mdb")) {
            std::filesystem::remove_all(directory, ignored);
        }
    }
}

}  // namespace

Result<std::unique_ptr<ScratchStore>> ScratchStore::open(const std::filesystem::path& beside,
                                                         const std::filesystem::path& copy_of) {
    remove_abandoned_scratch_directories(beside);
    std::string name = (beside / scratch_prefix).string() + "XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) {
        return fail(Errc::io, fail_errno("cannot create a directory in", beside, errno).error().message);
    }
    std::unique_ptr<ScratchStore> scratch(new ScratchStore(name));
    const std::filesystem::path file = scratch->directory_ / "data.mdb";
    std::error_code error;
    if (!copy_of.empty() && !std::filesystem::copy_file(copy_of, file, error)) {
        return fail_errno("cannot copy", copy_of, error.value());
    }
    std::filesystem::permissions(file, std::filesystem::perms(0600), error);
    kvstore::LmdbOptions lmdb;
    lmdb.path = scratch->directory_;
    lmdb.tables = kvstore::StateMachine::state_tables();
    lmdb.lazy = true;
    lmdb.syncs_commits = false;
    scratch->store_ = TRY(kvstore::LmdbStore::open(lmdb));
    scratch->remove_directory();
    return scratch;
}

// NFS only renames a file that is unlinked while it is open, so the directory can remain until the store is closed.
ScratchStore::~ScratchStore() {
    store_.reset();
    remove_directory();
}

void ScratchStore::remove_directory() {
    std::error_code error;
    if (!directory_.empty()) {
        std::filesystem::remove_all(directory_, error);
    }
    if (!error) {
        directory_.clear();
    }
}

std::filesystem::path scratch_directory_for(const std::filesystem::path& target) {
    std::error_code error;
    std::filesystem::path whole = std::filesystem::absolute(target, error).lexically_normal();
    whole = whole.has_filename() ? whole : whole.parent_path();
    return std::filesystem::is_directory(whole, error) ? whole : whole.parent_path();
}

}  // namespace loyal::backup
