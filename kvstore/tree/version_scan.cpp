#include "kvstore/tree/version_scan.h"

#include "base/assert.h"
#include "kvstore/tree/tree_reader.h"

namespace loyal::kvstore {

Result<bool> VersionScan::step(const ReadTxn& txn, std::size_t records_max) {
    LOYAL_ASSERT(records_max > 0, "a step must make progress");
    TreeCursor cursor(txn, root_, false);
    TRY(cursor.start(next_key_));
    std::vector<VersionRef> versions;
    for (std::size_t records = 0; !cursor.at_end(); records += std::max<std::size_t>(versions.size(), 1)) {
        if (records >= records_max) {
            next_key_.assign(cursor.key().begin(), cursor.key().end());
            return false;
        }
        versions.clear();
        TRY(append_versions_of(cursor.key(), cursor.content(), versions));
        for (const VersionRef& version : versions) {
            lowest_.offer(version);
        }
        TRY(cursor.advance());
    }
    return true;
}

}  // namespace loyal::kvstore
