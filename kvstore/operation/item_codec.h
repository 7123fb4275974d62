// The parts of a RangeResult's encoding (answers.cpp), for code that encodes one without owning its keys and values.
#pragma once

#include "crypto/canonical.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/history.h"

namespace loyal::kvstore {

// Writes the fields of `result` that precede its items. The caller then writes `item_count` items.
void write_page_head(crypto::CanonicalWriter& out, const RangeResult& result, std::size_t item_count);
void write_item(crypto::CanonicalWriter& out, ByteView key, const KeyView& version);

}  // namespace loyal::kvstore
