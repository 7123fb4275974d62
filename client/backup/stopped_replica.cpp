#include "client/backup/stopped_replica.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <fstream>
#include <utility>

#include "client/backup/tree_stream.h"
#include "config/directory_feature_version.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/log_takeover.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/state/conversion.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/state/tree_records.h"
#include "kvstore/store/lmdb_version.h"
#include "kvstore/store/store_check.h"

namespace loyal::backup {
namespace {

namespace fs = std::filesystem;

// Opens the store with `tables`. Only those listed in `required` must exist.
Result<std::unique_ptr<kvstore::Store>> open_if_sound(const fs::path& directory, const std::vector<std::string>& tables,
                                                      const std::vector<std::string>& required) {
    const auto wrong = TRY(kvstore::check_store({directory, required, {}, true}));
    if (wrong) {
        return fail(Errc::corrupted, *wrong);
    }
    return kvstore::open_read_only(directory, tables);
}

Result<std::unique_ptr<kvstore::ConsensusLog>> open_log(const fs::path& directory,
                                                        const consensus::Membership& membership) {
    std::unique_ptr<kvstore::LogRecords> records;
    if (kvstore::has_released_log(directory)) {
        const auto tables = kvstore::StoreLogRecords::tables();
        auto store = TRY(open_if_sound(directory, tables, tables));
        records = std::make_unique<kvstore::StoreLogRecords>(std::move(store));
    } else if (kvstore::FileLogRecords::is_in(directory).value_or(true)) {
        kvstore::FileLogRecords::Options files;
        files.read_only = true;
        records = TRY(kvstore::FileLogRecords::open(directory, files));
    } else {
        return fail(Errc::not_found, "no log was found");
    }
    kvstore::LogOptions options;
    options.checkpoints = membership.grid();
    options.fault_model = membership.fault_model;
    options.read_only = true;
    return kvstore::ConsensusLog::open(std::move(records), membership.context, options);
}

Result<std::optional<kvstore::StateMeta>> stored_meta(kvstore::Store& state, const consensus::StateFormats& formats) {
    const consensus::StateFormat format = TRY(kvstore::stored_format(state, formats));
    const auto txn = TRY(state.begin_read());
    if (format == consensus::StateFormat::linked_tables) {
        return kvstore::read_meta(*txn);
    }
    const kvstore::TreeRoots roots = TRY(kvstore::read_complete_tree_roots(*txn));
    TRY(check_tree_shape(*txn, roots.current.node));
    kvstore::InnerNodeCache cache;
    kvstore::ReachedHeight reached;
    return kvstore::TreeRecords(state, cache, reached).meta();
}

// Returns the number at the start of the file, or 0 if there is none.
std::uint64_t generation_in(const fs::path& file) {
    std::uint64_t generation = 0;
    std::ifstream(file) >> generation;
    return generation;
}

}  // namespace

// Avoids kvstore::DataLock, which creates its file and opens it for writing: this disk may be mounted read-only.
Result<StoppedReplica> StoppedReplica::claim(const fs::path& path) {
    auto birth = config::read_birth(path);
    std::error_code error;
    if (!fs::is_directory(path, error) || (!birth && birth.error().code == Errc::not_found)) {
        return fail(Errc::invalid_argument,
                    path.string() + " is not a replica's data directory: it has no identity file (birth)");
    }
    const config::DataDirIdentity born = TRY(std::move(birth));
    if (config::read_directory_feature_version(path).value_or(0) > consensus::feature_version_newest) {
        return fail(Errc::invalid_argument,
                    path.string() + " was written by a newer release; use that release to restore it");
    }
    TRY(kvstore::check_lmdb_formats(path));
    StoppedReplica replica{path, born};
    (void)read_file(path / "nonce", replica.nonce.bytes, Secrecy::open_to_all);
    replica.lock = FileHandle(::open((path / "lock").c_str(), O_RDONLY | O_CLOEXEC));
    if (!replica.lock.valid() && errno != ENOENT) {
        return fail_errno("cannot open", path / "lock", errno);
    }
    if (replica.lock.valid() && ::flock(replica.lock.get(), LOCK_SH | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? fail(Errc::conflict, path.string() + " is in use; stop its replica first")
                                    : fail_errno("cannot lock", path, errno);
    }
    return replica;
}

void StoppedReplica::open(const consensus::Membership& membership) {
    if (auto opened = open_log(path / "log", membership)) {
        log = std::move(*opened);
    } else {
        damage.push_back("its log cannot be read: " + opened.error().message);
    }
    const std::uint64_t generation = generation_in(path / "state");
    const fs::path directory = path / ("state." + std::to_string(generation));
    // A replica may have stopped before it learned of a conversion, and then has no tables for format 3.
    const consensus::StateFormats formats = membership.state_formats();
    if (auto opened = open_if_sound(directory, kvstore::StateMachine::state_tables(formats.newest()),
                                    kvstore::StateMachine::required_tables())) {
        state = std::move(*opened);
        state_file = directory / "data.mdb";
        disowns_state = generation_in(path / "state.lost") >= generation;
        if (const auto meta = stored_meta(*state, formats); !meta) {
            damage.push_back("its current state cannot be read: " + meta.error().message);
        } else if (*meta) {
            executed = {(*meta)->height, (*meta)->block};
        }
    } else {
        damage.push_back("its state cannot be read: " +
                         (generation == 0
                              ? "the file `state`, which names the current state directory, is missing or invalid"
                              : opened.error().message));
    }
}

std::optional<std::uint16_t> id_of(const config::DataDirIdentity& birth, const consensus::Membership& membership) {
    if (birth.joined_with == crypto::PublicKey()) {
        return birth.replica;
    }
    for (consensus::Epoch epoch; epoch <= membership.epoch(); epoch = epoch.next()) {
        if (const consensus::Member* member = membership.configuration(epoch).member(birth.joined_with)) {
            return member->number;
        }
    }
    return std::nullopt;
}

}  // namespace loyal::backup
