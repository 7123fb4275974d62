// The intended differences between etcd and LoyalKV, which the differential test translates, tolerates or skips.
// docs/reference/etcd-compatibility.md lists them for users.
//
// Translated (translation.cpp):
//   revisions        An empty etcd is at revision 1, or later once emptied and compacted. LoyalKV starts at 0.
//   bounds           "From the first key" is an empty key in LoyalKV and "\0" in etcd. "To the end" is an empty range
//                    end in LoyalKV and "\0" in etcd. LoyalKV treats the range end "\0" as an ordinary bound.
//   count            LoyalKV counts the returned items, so a page's cost depends only on its size. etcd counts the
//                    whole range.
//   lease ids        LoyalKV assigns sequential IDs unless the client chooses one. The test gives etcd the same ID.
//   delete           For an absent key, LoyalKV returns `not found` and etcd "deleted 0". Neither adds a revision.
//   revoke           LoyalKV returns the number of deleted keys; etcd does not.
//   cas              In etcd, this is a transaction with one comparison.
//   put with a ttl   In etcd, this is a lease grant and a put. It is not tested inside transactions.
// Tolerated or skipped: see the functions below (fences and times are stripped; histories and locks are skipped).
// Not compared: fences, locks, histories and reads as of a time, which etcd lacks; reads at revision 0, which LoyalKV
// rejects and etcd treats as current; and size and count limits, lease timing and history retention, which have their
// own tests.
#pragma once

#include <optional>

#include "kvstore/operation/operation.h"

namespace loyal::compare {

// Reduces `operation` to the features that both stores support, and lengthens TTLs so that no lease expires during the
// test. Returns nullopt if etcd has no equivalent.
[[nodiscard]] std::optional<kvstore::Operation> in_common(kvstore::Operation operation);

// Returns true if `operation` could be rejected for several reasons. Both stores then reject it, but the errors may
// differ: LoyalKV reports the first failing operation, while etcd checks leases before revisions.
[[nodiscard]] bool may_have_several_reasons(const kvstore::Operation& operation);

// Returns true if a transaction branch puts a key and also deletes it, by an open-ended range or in a later nested
// transaction. LoyalKV rejects this like any other overlap; etcd 3.4 misses the overlap and executes the branch.
[[nodiscard]] bool overlaps_unseen(const kvstore::Operation& operation);

}  // namespace loyal::compare
