// Internal types and helpers shared by the source files of ConsensusLog. Private to kvstore/log/.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/log/consensus_log.h"
#include "kvstore/log/record_reader.h"

namespace loyal::kvstore {

// A pending write: the records to store, and the state that the log will have once they are durable.
struct ConsensusLog::Draft {
    std::map<LogSequence, Bytes> records;
    LogSequence next = 1;
    LogSequence first = 1;
    consensus::BlockRef base;
    Truncation truncation;
    std::optional<consensus::VotingState> voting;
    std::vector<IndexChange> changes;  // Index updates to apply once the write is durable.
    // Copies of the prepare certificates (locks), NEWVIEW and VIEW-CHANGE messages in this write, with their record
    // numbers. The log keeps them in memory for as long as the voting state depends on them.
    std::vector<std::pair<LogSequence, consensus::LogRecord>> supports;
    // The runs of corrupt or missing records that this write repairs, each identified by its last record number.
    std::vector<LogSequence> repaired;
    LogRepairs repairs;

    // Adds an index update that cannot fail, to be applied once the write is durable.
    template <class Change>
    void then(Change change) {
        changes.emplace_back([change](LogIndex& index) -> Result<void> {
            change(index);
            return {};
        });
    }
    void add(Bytes stored) { records.emplace(next++, std::move(stored)); }
    void add_mark() { add(checksummed_mark(next)); }
};

// The progress and findings of the startup scan, which reads all log records.
struct ConsensusLog::Walk {
    LogSequence last = 0;
    bool lost_unknown = false;  // True if a record is missing, or so corrupt that its kind cannot be determined.
};

// A range of record numbers that appear to be corrupt or missing.
struct ConsensusLog::Gap {
    LogSequence first = 0;
    LogSequence last = 0;
};

// Runs the function `read` in a way that tolerates concurrent appends. An append can move a record to a new number, and
// a concurrent read of the old number then sees what looks like corruption. A read that finds corruption is therefore
// retried while appends are blocked. If the retry finds the corruption too, it is real and is recorded.
template <class Read>
auto ConsensusLog::steady(Read read) const -> decltype(read(std::declval<Suspect&>())) {
    {
        Suspect ignored;
        auto first = read(ignored);
        if (first || first.error().code != Errc::corrupted) {
            return first;
        }
    }
    const std::lock_guard at_rest(commit_mutex_);
    Suspect suspect;
    auto second = read(suspect);
    if (!second && second.error().code == Errc::corrupted && (suspect.block || suspect.certificate)) {
        note_damage(suspect, second.error());
    }
    return second;
}

template <class Read>
auto ConsensusLog::despite_damage(Read read) const -> decltype(read(std::declval<Suspect&>())) {
    auto found = steady(read);
    if (found || found.error().code != Errc::corrupted) {
        return found;
    }
    Suspect ignored;
    return read(ignored);
}

// Returns the voting state of a replica that has never voted.
[[nodiscard]] consensus::VotingState genesis_voting(const consensus::ClusterContext& context);

}  // namespace loyal::kvstore
