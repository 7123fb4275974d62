// StoppedReplica opens the data directory of a stopped replica read-only, and locks it so that no replica can start on
// it meanwhile. Corruption is not an error: it is recorded, and whatever is still readable is used.
//
// The process must be single-threaded, because a forked child checks the database pages first
// (kvstore/store/store_check.h).
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/files.h"
#include "config/birth.h"
#include "config/cluster.h"
#include "consensus/membership.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/store/store.h"

namespace loyal::backup {

struct StoppedReplica {
    std::filesystem::path path;
    config::DataDirIdentity birth;
    crypto::Digest nonce = {};  // The random ID that was generated for this data directory, or zero if it has none.
    FileHandle lock = {};
    std::unique_ptr<kvstore::ConsensusLog> log = {};  // Null if there is no readable log.
    std::unique_ptr<kvstore::Store> state = {};       // Null if there is no readable state.
    std::filesystem::path state_file = {};
    // The last block that was executed in the state, or nullopt if the state is empty or cannot be read.
    std::optional<consensus::BlockRef> executed = {};
    // True if the state database in this directory must not be used: its replica marked it as corrupt or diverged, or
    // it does not match a certified checkpoint.
    bool disowns_state = false;
    std::vector<std::string> damage = {};

    // Locks the directory and reads its identity file. Fails with Errc::invalid_argument if it is not a data directory,
    // Errc::conflict if a replica is using it, and Errc::corrupted if the identity file is corrupt.
    [[nodiscard]] static Result<StoppedReplica> claim(const std::filesystem::path& path);
    // Opens the directory's log and state database. Errors are not returned; they are appended to this object's list of
    // problems (`damage`). `membership` must be the newest membership that the caller knows.
    void open(const consensus::Membership& membership);
};

// Returns the permanent ID (member number) of the replica that owns the data directory whose identity file is `birth`.
// A removed replica keeps its ID. Returns nullopt if the replica never became a member.
[[nodiscard]] std::optional<std::uint16_t> id_of(const config::DataDirIdentity& birth,
                                                 const consensus::Membership& membership);

}  // namespace loyal::backup
