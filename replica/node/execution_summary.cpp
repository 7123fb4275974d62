#include "replica/node/execution_summary.h"

#include "replica/node/message_summary.h"

namespace loyal::replica {

ExecutionSummary summarize_execution(const kvstore::ExecutedBlock& block) {
    ExecutionSummary summary{block.height.value, {{"block", short_id(block.results->opening.block_id)}}};
    if (block.changes && !block.changes->empty()) {
        summary.texts["key"] = short_value(block.changes->back().key);
        summary.texts["value"] = short_value(block.changes->back().now.value);
    }
    return summary;
}

}  // namespace loyal::replica
