// An external merge sort (Knuth, TAOCP vol. 3, §5.4) for state transfer and restore. Records arrive in the order of
// their hashed leaf names and must be stored in key order, without holding them all in memory. Each batch that fits in
// memory is sorted and written as a run, in blocks, to the table `runs`. Merging the runs then fills the state's tables
// from front to back, so each page is written once and each predecessor hash and checksum is computed once. Merged
// blocks are erased in the same transactions, so little data is ever stored twice, and an interrupted merge resumes
// after the last record in the tables.
//
//   runs   run u32 big-endian | block u32 big-endian  ->  (table u8 | u32+key | present u8 | u32+content)*
//
// If two runs have an entry for the same key, the later run wins. An entry with `present` = 0 deletes the record. Every
// block has a checksum. The functions must be called from one thread, and fail with Errc::corrupted or with the store's
// errors.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "kvstore/store/store.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

struct RunEntry {
    StateTable table = StateTable::keys;
    ByteView key;
    std::optional<ByteView> content;  // nullopt if the record is deleted
};

// Sorts `entries`, whose keys must be distinct, and writes them as the next run.
[[nodiscard]] Result<void> write_run(WriteTxn& txn, std::vector<RunEntry> entries, std::size_t block_bytes);

enum class MergeState : std::uint8_t { not_begun, begun, done };
// Returns the progress of the merge in a store whose state is being assembled.
[[nodiscard]] Result<MergeState> merge_state(const ReadTxn& txn);

// Merges all runs of the store into its tables, which hold what an interrupted merge left, and writes the tables' ends.
// One transaction has about `batch_bytes`, every `batches_per_sync`-th of them is synced.
[[nodiscard]] Result<void> merge_runs(Store& store, std::size_t batch_bytes, std::uint64_t batches_per_sync);

}  // namespace loyal::kvstore
