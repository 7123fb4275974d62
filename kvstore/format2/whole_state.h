// Verifies a newly assembled state by reading it back before it is put into use (protocol.md S6). The leaves must hash
// to the certified root, leaves and records must correspond one to one, the predecessor hashes must be consistent, and
// the state must have the expected height. Each table is read once, from front to back. The functions fail with
// Errc::corrupted or with the store's errors.
#pragma once

#include "kvstore/store/store.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// Checks that the meta record has the height `expected`.
[[nodiscard]] Result<void> check_height(const ReadTxn& txn, consensus::Height expected);
[[nodiscard]] std::unexpected<Error> wrong_root(const StateRoot& expected, const crypto::Digest& root);
[[nodiscard]] Result<void> check_whole_state(const ReadTxn& txn, const Salt& salt, const StateRoot& expected);

}  // namespace loyal::kvstore
