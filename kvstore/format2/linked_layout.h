// The layout of keys and history in state format 2: a record of `keys` holds the value, and each change in `history`
// holds both the new and the previous value (operation/history.h).
#pragma once

#include <memory>

#include "kvstore/state/key_layout.h"

namespace loyal::kvstore {

// `view` must outlive the layout.
[[nodiscard]] std::unique_ptr<KeyLayout> linked_layout(StateView& view);

}  // namespace loyal::kvstore
