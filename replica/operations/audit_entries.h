// Builds the audit log entries for an executed block, and formats clients, keys and times for them
// (docs/operate/audit.md). Every correct replica produces the same entries. The functions do no I/O.
#pragma once

#include <functional>
#include <nlohmann/json.hpp>

#include "kvstore/state/executed_block.h"

namespace loyal::replica {

using AuditFields = nlohmann::ordered_json;

struct AuditEntry {
    AuditFields fields;  // The entry's JSON fields, starting with "event".
    // True if only operators can cause this entry. Such entries are written even when disk space is low.
    bool is_essential = false;
};

// The parts of an executed block that are needed to build its audit entries. Most blocks need none.
struct AuditedBlock {
    struct Write {
        Bytes key;
        kvstore::Revision revision;
        std::optional<std::size_t> value_bytes;  // Size of the new value, or nullopt if the key was deleted.
        // Index, within the block, of the operation that made this write. A write caused by a lease expiry has no
        // operation, and gets the index just past the block's last operation.
        std::size_t index = 0;
        // The client that made the write, or nullopt if a lease expiry caused it.
        std::optional<consensus::ClientId> client;
    };
    struct Rules {
        std::shared_ptr<const kvstore::ClientDirectory> clients;
        std::shared_ptr<const consensus::Governance> governance;
    };

    consensus::Height height;
    consensus::Hlc hlc;
    Rules before, after;
    // The block's operations and their results. They are kept only if the block contains a refused operation, a step
    // of a proposal, or an operation that changed permissions or membership. Null otherwise.
    std::shared_ptr<const kvstore::BlockResults> results;
    std::vector<consensus::ClientId> unknown_clients;
    std::vector<Write> writes;
    std::vector<Bytes> executed_proposals = {};

    [[nodiscard]] bool changes_rules() const;
    // Returns true if the block must be logged even when the queue is full.
    [[nodiscard]] bool is_essential() const;
    [[nodiscard]] std::size_t bytes() const;  // Returns the approximate memory use of this object.
};

// Extracts from an executed block what the audit log needs, or returns nullopt if the block needs no audit entry. Key
// writes are included only if they match one of the audited key `prefixes`. Also updates `rules`, the client
// permissions and cluster membership, to their values after this block.
[[nodiscard]] std::optional<AuditedBlock> audited(const kvstore::ExecutedBlock& block, AuditedBlock::Rules& rules,
                                                  const std::vector<std::string>& prefixes);

// Builds the audit entries of a block. The callback `may_log` rate-limits entries about refused operations: it is
// called with the client's name before each one, and the entry is skipped if it returns false.
[[nodiscard]] std::vector<AuditEntry> entries_of(const AuditedBlock& block, const consensus::Configuration& founders,
                                                 const std::function<bool(const std::string& client)>& may_log);

// Adds to an audit entry a summary of what changed between the states `before` and `after`: which clients differ, and
// how many epochs passed. Used when a state transfer skipped the blocks in between.
void add_differences(AuditFields& fields, const AuditedBlock::Rules& before, const AuditedBlock::Rules& after);
void add_client(AuditFields& fields, const kvstore::ClientRecord& client);
void add_operation(AuditFields& fields, const kvstore::Operation& operation);
// Serializes the fields as a single line of ASCII-only JSON.
[[nodiscard]] std::string audit_text(const AuditFields& fields);

}  // namespace loyal::replica
