// ExecutionSummary says which block a replica executed and what that changed, for the pictures of experiments. The
// simulator and loyald report the same summary.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kvstore/state/executed_block.h"

namespace loyal::replica {

struct ExecutionSummary {
    std::uint64_t height = 0;
    // "block" is the block's short ID. "key" and "value" describe its last change, and are absent if it changed no key.
    // The value of a deleted key is empty.
    std::map<std::string, std::string> texts = {};
};

// Precondition: the block was executed with kvstore::Changes::listed.
[[nodiscard]] ExecutionSummary summarize_execution(const kvstore::ExecutedBlock& block);

}  // namespace loyal::replica
