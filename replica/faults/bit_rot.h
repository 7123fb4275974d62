// Injects bit rot for experiments: flips bits of live records directly in the files of a state store or the log, as a
// failing disk would. Every record has a checksum, so the next read of such a record must detect the corruption
// (docs/internals/storage.md). The flips are not undone.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/store/store.h"

namespace loyal::replica {

// Flips `bits` random bits in the records of `store`, which must be memory-mapped (LmdbStore) and have `tables` tables.
// Returns the number of bits flipped, which is 0 if the store is empty. The same seed and records give the same flips.
// Fails with Errc::io.
[[nodiscard]] Result<std::uint64_t> rot_bits(kvstore::Store& store, std::size_t tables, std::uint64_t bits,
                                             std::uint64_t seed);
// Flips `bits` random bits in the records of the log.
[[nodiscard]] Result<std::uint64_t> rot_bits(const kvstore::FileLogRecords& log, std::uint64_t bits,
                                             std::uint64_t seed);

}  // namespace loyal::replica
