// The read and write transactions of LmdbStore. Only the files of LmdbStore include this header.
#pragma once

#include <memory>

#include "kvstore/store/lmdb_environment.h"

namespace loyal::kvstore {

// Both functions take ownership of `txn`. A read transaction must come from Environment::take_reader().
[[nodiscard]] std::unique_ptr<ReadTxn> wrap_read_txn(LmdbStore::Environment& environment, MDB_txn* txn);
[[nodiscard]] std::unique_ptr<WriteTxn> wrap_write_txn(LmdbStore::Environment& environment, MDB_txn* txn);

}  // namespace loyal::kvstore
