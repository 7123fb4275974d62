// Lists keys and their history for the console. All reads are linearizable, and the replicas enforce the permissions of
// the client's key. The functions block, and are thread-safe.
#pragma once

#include <optional>

#include "cli/console/command_lines.h"
#include "client/client.h"
#include "crypto/keyring.h"

namespace loyal::cli {

// Returns one page of the keys that start with `prefix`, as the type Listing of lab/player/console/data.ts. Keys with
// another "/" after the prefix are grouped into one entry, like a directory. The page starts at the key `from`, or at
// the prefix if `from` is empty. With `backward`, the page ends just before `from` instead.
[[nodiscard]] Answer<Json> list_keys(client::Client& client, const Bytes& prefix, const Bytes& from, bool backward);

struct HistoryRequest {
    Bytes key;
    std::optional<kvstore::Revision> revision;  // The revision at which the list starts. The default is the latest.
    bool keys_only = false;                     // True to omit the values.
};

// Returns the newest versions of a key with their authors, as the type History of lab/player/console/data.ts. It omits
// the values if the client may read only the rest, like an auditor. `client` must return values as they are stored:
// each is decrypted separately, so that one that cannot be decrypted does not hide the others.
[[nodiscard]] Answer<Json> key_history(client::Client& client, const crypto::Keyring& keyring,
                                       const CommandLines& commands, const HistoryRequest& request);

// Returns a proof of a key's current state, as the type KeyProof of lab/player/console/data.ts.
[[nodiscard]] Answer<Json> key_proof(client::Client& client, const CommandLines& commands, const Bytes& key,
                                     std::uint64_t timeout_ms);

}  // namespace loyal::cli
