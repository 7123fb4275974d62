// Writes a consensus log in the LMDB format of release 0.1.0, which the product only reads. Tests use it to create such
// logs, and as a log whose records they can change one by one.
#pragma once

#include <memory>

#include "kvstore/log/consensus_log.h"
#include "kvstore/log/store_log_records.h"

namespace loyal::kvstore::test {

class StoreLogWriter final : public StoreLogRecords {
 public:
    explicit StoreLogWriter(Store& store) : StoreLogRecords(store), target_(store) {}

    Result<void> write(const Compose& compose) override {
        const Group group = TRY(look().and_then([&](const auto& before) { return compose(*before); }));
        auto txn = TRY(target_.begin_write());
        const LogSequence last = TRY(clear_end(*txn));
        for (const auto& [number, bytes] : group.records) {
            const Bytes key = sequence_key(number);
            TRY(number > last ? txn->append(records_table, key, bytes) : txn->put(records_table, key, bytes));
        }
        TRY(erase_below(*txn, group.state.first));
        TRY(txn->put(vote_a_table, view_of(vote_key), checksummed_log_state(vote_a_table_name, group.state)));
        TRY(txn->put(vote_b_table, view_of(vote_key), checksummed_log_state(vote_b_table_name, group.state)));
        return txn->commit(Durability::synced);
    }

 private:
    // Deletes malformed keys at the end of the table, which would block new records. Returns the highest record number.
    static Result<LogSequence> clear_end(WriteTxn& txn) {
        for (;;) {
            const auto end = TRY(txn.seek_before(records_table, {}));
            const auto number = end ? decode_sequence_key(end->key) : Result<LogSequence>(0);
            if (number) {
                return number;
            }
            TRY(txn.erase(records_table, Bytes(end->key.begin(), end->key.end())));
        }
    }

    static Result<void> erase_below(WriteTxn& txn, LogSequence first) {
        const Bytes kept = sequence_key(first);
        for (;;) {
            const auto lowest = TRY(txn.seek(records_table, {}));
            if (!lowest || !key_less(lowest->key, kept)) {
                return {};
            }
            TRY(txn.erase(records_table, Bytes(lowest->key.begin(), lowest->key.end())));
        }
    }

    Store& target_;
};

// `store` must have the tables of StoreLogRecords::tables(), and must outlive the log.
inline Result<std::unique_ptr<ConsensusLog>> open_log_in(Store& store, const consensus::ClusterContext& context,
                                                         const LogOptions& options = {}) {
    return ConsensusLog::open(std::make_unique<StoreLogWriter>(store), context, options);
}

}  // namespace loyal::kvstore::test
