// Answers to queries from one state, in a block and outside of one alike. Errors are the store's.
#pragma once

#include "kvstore/operation/operation.h"
#include "kvstore/operation/rights.h"
#include "kvstore/state/key_reader.h"
#include "kvstore/state/state_view.h"

namespace loyal::kvstore {

struct QuerySource {
    KeyReader& reader;
    StateView& view;
    const StateMeta& meta;
    const ClientDirectory& clients;
    std::uint8_t rules;  // of the block; for an unordered read, of the last executed block
};
// Returns the clients that `name` stands for. If several have that name (see ClientDirectory), execution rules before
// the work budget see only one of them, as release 0.2.0 does.
[[nodiscard]] std::vector<consensus::ClientId> clients_named(const ClientDirectory& clients, const std::string& name,
                                                             std::uint8_t rules);
// The answer to a query that needs more work than `meter` allows.
[[nodiscard]] QueryAnswer over_work_limit(const WorkMeter& meter);
// At most `bytes_max` bytes of items, but the first one always.
[[nodiscard]] Result<QueryAnswer> answer_query(const QuerySource& source, const Query& query, std::size_t bytes_max);

}  // namespace loyal::kvstore
