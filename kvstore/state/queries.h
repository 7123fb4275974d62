// Evaluates read-only queries against the state. The same code serves queries ordered in a block and reads served
// outside consensus. An error Result always means a storage failure.
#pragma once

#include "kvstore/operation/operation.h"
#include "kvstore/operation/rights.h"
#include "kvstore/state/key_reader.h"
#include "kvstore/state/live_state.h"
#include "kvstore/state/state_view.h"

namespace loyal::kvstore {

struct QuerySource {
    KeyReader& reader;
    StateView& view;
    const LiveState& live;
    // The cluster feature version of the block being executed or, for a read outside consensus, of the last executed
    // block.
    std::uint8_t feature_version;
    // The client that sent the query, or null to see everything. A governed cluster lists only what concerns it.
    const ClientRecord* caller;
};
// Returns the IDs of all clients that have this name. Before feature version 6, the function returns at most one ID
// even if several clients share the name, because release 0.2.0 behaves that way.
[[nodiscard]] std::vector<consensus::ClientId> clients_named(const ClientDirectory& clients, const std::string& name,
                                                             std::uint8_t feature_version);
// Returns the too_large response for a query that needs more work than `meter` allows.
[[nodiscard]] QueryAnswer over_work_limit(const WorkMeter& meter);
// Returns the response to a range read that `source.reader` has evaluated.
[[nodiscard]] QueryAnswer answer_range(const QuerySource& source, const Range& range, const KeyReader::Answer& found);
// Evaluates a query. A range read returns at most `bytes_max` bytes of items, except that the first item is always
// included.
[[nodiscard]] Result<QueryAnswer> answer_query(const QuerySource& source, const Query& query, std::size_t bytes_max);
// Returns the same bytes as encode_query_answer(answer_query()), with one copy less of a range's items.
[[nodiscard]] Result<Bytes> encoded_answer_to(const QuerySource& source, const Query& query, std::size_t bytes_max);

}  // namespace loyal::kvstore
