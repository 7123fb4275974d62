// DeleteParts divides a range delete that is too large for one operation into transactions. Together they delete the
// keys that were last written up to one revision, and spare all later ones. The class does no I/O.
//
// A part is built from a list of the current keys. It deletes runs of old keys, on the condition that no run has got a
// newer key since it was listed. A run reaches from its first to its last key, so that the replicas need not scan the
// deleted keys around it.
#pragma once

#include "base/limits.h"
#include "client/session_types.h"

namespace loyal::client {

class DeleteParts {
 public:
    // `keys` must have an end. Keys that are written after the revision `began` are spared.
    DeleteParts(const kvstore::Delete& keys, kvstore::Revision began)
        : end_(*keys.end), fence_(keys.fence), began_(began), part_{.next = keys.key} {}

    // Returns the read whose result add() needs next, or nullopt if the part is complete.
    [[nodiscard]] std::optional<kvstore::Range> next_page() const;
    void add(const kvstore::RangeResult& page);

    // Returns the number of keys in the part. A complete part is empty only if nothing is left to delete.
    [[nodiscard]] std::size_t size() const { return part_.keys; }
    [[nodiscard]] const Bytes& first_key() const { return part_.runs.front().key; }
    // Returns the transaction that deletes the part. If its comparisons fail, it deletes nothing.
    [[nodiscard]] kvstore::Txn txn() const;
    // Returns a transaction that never has an effect, because it reads a revision that cannot exist. The replicas check
    // its steps in order, so it fails like txn() if they would refuse that, and otherwise with `dry_run_passed`.
    [[nodiscard]] kvstore::Txn dry_run() const;
    static constexpr kvstore::Status dry_run_passed = kvstore::Status::future_revision;

    // Starts the next part, which may be twice as large.
    void advance();
    // Starts the part again with an eighth of its keys. The comparison of a single key fails only if that key is now
    // spared, so no writer can keep the delete from ending.
    void shrink();

 private:
    struct Part {
        Bytes next;  // The first key that has not been examined.
        std::vector<kvstore::Delete> runs{};
        std::size_t keys = 0, longest_key = 0;
        bool is_in_run = false, is_last = false;
    };

    [[nodiscard]] bool is_full() const;

    Bytes end_;
    std::optional<kvstore::Fence> fence_;
    kvstore::Revision began_;
    std::size_t keys_max_ = limits::delete_keys_max;
    Part part_;
};

// Returns true if a prefix rule or the system keys overlap `keys`, or if that is unknown. `read` is the result of
// reading kvstore::rules_key with CallOptions::raw_values.
[[nodiscard]] bool needs_dry_run(const ReadResult& read, const kvstore::Delete& keys);

}  // namespace loyal::client
