// Defines the tables of the state's LMDB environment and the contents of their records (docs/internals/storage.md). The
// state's Merkle root covers only these contents; linked_table.h wraps each one with a predecessor hash and a checksum.
// The codecs are pure, and decoders fail with Errc::corrupted on malformed content.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "crypto/digest.h"
#include "kvstore/operation/history.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/state_facts.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/linked_table.h"
#include "kvstore/tables/sessions.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// The index of each table, which is its position in StateMachine::state_tables().
inline constexpr TableIndex keys_table = 0;
inline constexpr TableIndex sessions_table = 1;
inline constexpr TableIndex meta_table = 2;
inline constexpr TableIndex pre_table = 3;  // This table and the next three are described in checkpoint_tables.h.
inline constexpr TableIndex leaves_table = 4;
inline constexpr TableIndex nodes_table = 5;
inline constexpr TableIndex progress_table = 6;
inline constexpr TableIndex runs_table = 7;     // Described in sorted_runs.h.
inline constexpr TableIndex history_table = 8;  // Described in history.h.
inline constexpr TableIndex leases_table = 9;   // This table and the next are described in leases.h.
inline constexpr TableIndex lease_items_table = 10;
inline constexpr TableIndex locks_table = 11;    // Described in locks.h.
inline constexpr TableIndex clients_table = 12;  // Clients and permissions changed since genesis (rights.h).
inline constexpr std::string_view keys_table_name = "keys";
inline constexpr std::string_view sessions_table_name = "sessions";
inline constexpr std::string_view meta_table_name = "meta";
inline constexpr std::string_view pre_table_name = "pre";
inline constexpr std::string_view leaves_table_name = "leaves";
inline constexpr std::string_view nodes_table_name = "nodes";
inline constexpr std::string_view progress_table_name = "progress";
inline constexpr std::string_view runs_table_name = "runs";

// A table that is covered by the state's Merkle root. Each is a LinkedTable. Code that processes the whole replicated
// state iterates over `rooted_tables`.
struct RootedTable {
    StateTable id{};
    LinkedTable table;
};
inline constexpr std::array<RootedTable, 8> rooted_tables{{
    {StateTable::keys, {keys_table, keys_table_name}},
    {StateTable::sessions, {sessions_table, sessions_table_name}},
    {StateTable::meta, {meta_table, meta_table_name}},
    {StateTable::history, {history_table, "history"}},
    {StateTable::leases, {leases_table, "leases"}},
    {StateTable::lease_items, {lease_items_table, "lease_items"}},
    {StateTable::locks, {locks_table, "locks"}},
    {StateTable::clients, {clients_table, "clients"}},
}};
[[nodiscard]] const LinkedTable& linked_table(StateTable id);
// Initializes a new store by writing the end marker of every table in `rooted_tables`.
[[nodiscard]] Result<void> create_tables(WriteTxn& txn);

// Encode and decode a record of the `keys` table. A deleted key keeps a tombstone record with version 0 until its
// deletion is compacted out of the history.
[[nodiscard]] Bytes encode_key_record(const KeyView& view);
[[nodiscard]] Result<KeyView> decode_key_record(ByteView content);

// The contents of the `sessions` table are defined in sessions.h.

// The rounds in which replicas erase compacted values from their files (kvstore/state/erasure.h). All zeros in
// format 2.
struct ErasureSchedule {
    // The newest round began after the block at `height`. The state had then dropped all changes up to `revision`.
    consensus::Height height;
    Revision revision;
    // From this time on, empty blocks are proposed until the checkpoints that complete that round are stable. It is
    // zero if the round ends with an extra checkpoint (protocol rule S8).
    consensus::Hlc fill_at;
    consensus::Hlc next_at;  // The time at which the next round is due, or zero if there is nothing more to erase.
    bool is_forced = false;  // True if an operator has requested the next round.
    friend bool operator==(const ErasureSchedule&, const ErasureSchedule&) = default;
};

// The counters by which the log's size triggers a checkpoint (kvstore/checkpoint/extra_checkpoints.h).
struct LogGrowth {
    std::uint64_t log_bytes = 0;   // The size of the blocks since the last such checkpoint was planned.
    std::uint64_t data_bytes = 0;  // The size of the current keys and values that were written after `counted_from`.
    consensus::Hlc busy_at;        // The last time at which puts made the log grow noticeably.
    consensus::Height checkpoint;  // The planned checkpoint, until it is stable, or 0.
    // The root of the last regular checkpoint below this state, for replicas that fetch an extra one. It is present
    // from the first regular checkpoint with these counters on. Execution must not use the value, which is updated only
    // when that checkpoint has been flushed.
    std::optional<crypto::Digest> regular_root;
    Revision counted_from;
    bool has_put = false;  // True while a block that has stored a value is being executed. It is not encoded.
};

// The state's metadata record, which records the block that the other tables reflect. It is written with every batch.
struct StateMeta {
    consensus::Height height;
    crypto::Digest block;  // ID of the block at `height`; zero at height 0.
    consensus::Hlc hlc;
    Revision revision;
    // The compaction revision, which is the oldest revision that can be read, and its timestamp. Zero if nothing has
    // been compacted.
    Revision compacted;
    consensus::Hlc compacted_at;
    std::uint64_t history_bytes = 0;  // Total size of the contents of all history records.
    ChangeId history_first;           // No history record starts before this position.
    // The replicated clock that leases expire by. It is the sum of the time differences between consecutive blocks,
    // as far as they count (protocol rule H7).
    std::uint64_t lease_clock_ms = 0;
    std::uint64_t leases_granted = 0;  // The last lease ID that the cluster assigned.
    // The execution digests of the most recent heights, in ascending order and ending at `height`.
    std::vector<std::pair<consensus::Height, crypto::Digest>> digests;
    RestoredFrom restored;    // Except for `tokens`, all zeros unless the cluster was restored from a backup.
    consensus::Hlc snapshot;  // Timestamp of the last block that requested a snapshot, or zero if none has.
    // True if the changes made at revision `compacted` are still in the history (Compact::keep_changes).
    bool keeps_compacted_changes = false;
    ErasureSchedule erasure = {};
    std::optional<LogGrowth> growth = {};  // Present in format 3 from cluster feature version 8 on.

    // Returns how many `digests` are kept. A header's digest lags by a window, and a restarted replica may have to
    // check the headers of the last window.
    [[nodiscard]] std::size_t digests_kept() const;
    // Returns the newest revision whose changes may have been deleted from the history.
    [[nodiscard]] Revision discarded() const { return compacted.minus(keeps_compacted_changes ? 1 : 0); }
    [[nodiscard]] bool is_foreign(Revision wanted) const { return wanted > restored.last && wanted < restored.first; }
    // Returns true if the state can be read at revision `wanted` and all later changes are still in the history.
    [[nodiscard]] bool knows(Revision wanted) const { return wanted >= compacted && !is_foreign(wanted); }
    // Returns true if all changes after revision `delivered` are still in the history.
    [[nodiscard]] bool knows_after(Revision delivered) const {
        return (delivered >= discarded() && !is_foreign(delivered)) ||
               (delivered.next() == restored.first && discarded() <= restored.first);
    }
    // If knows_after(delivered) is false, returns the oldest revision that a watch can continue after instead.
    [[nodiscard]] Revision oldest_after(Revision delivered) const {
        return is_foreign(delivered) ? std::max(restored.first, discarded()) : discarded();
    }
    // For a revision that cannot be read, returns the oldest readable revision that a client can use instead.
    [[nodiscard]] Revision oldest(Revision wanted) const {
        return is_foreign(wanted) ? std::max(restored.first, compacted) : compacted;
    }
    // Returns the revision that precedes the most recent `changes` revisions, skipping the gap left by a restore.
    [[nodiscard]] Revision before(std::uint64_t changes) const;
};
inline constexpr std::uint16_t state_format = 3;
inline constexpr std::string_view meta_key = "state";
// The key of a second record in the `meta` table, which holds the state of membership changes (consensus/governance.h).
// It exists once the first change has been proposed.
inline constexpr std::string_view governance_key = "members";
// The key of a third record in the `meta` table, which only a governed cluster has (kvstore/state/storage_ledger.h).
inline constexpr std::string_view ledger_key = "quotas";
[[nodiscard]] Bytes encode_meta(const StateMeta& meta);
[[nodiscard]] Result<StateMeta> decode_meta(ByteView content);
// Reads the state's metadata record. Returns nullopt if no batch has ever been written to the store.
[[nodiscard]] Result<std::optional<StateMeta>> read_meta(const ReadTxn& txn);

}  // namespace loyal::kvstore
