// The formats of the replicated state. The format determines the state root, so all replicas of a cluster must use the
// same one at each height (docs/internals/storage.md).
#pragma once

#include <cstdint>
#include <optional>

#include "consensus/types.h"

namespace loyal::consensus {

enum class StateFormat : std::uint8_t { linked_tables = 2, tree = 3 };

// The format of a cluster's state at each height.
struct StateFormats {
    // The first height whose state has format 3, or nullopt if the cluster has only ever had format 2.
    std::optional<Height> tree_from = Height(0);

    [[nodiscard]] static StateFormats always(StateFormat format) {
        return {format == StateFormat::tree ? std::optional(Height(0)) : std::nullopt};
    }
    [[nodiscard]] StateFormat at(Height height) const {
        return tree_from && height >= *tree_from ? StateFormat::tree : StateFormat::linked_tables;
    }
    [[nodiscard]] StateFormat newest() const { return tree_from ? StateFormat::tree : StateFormat::linked_tables; }
    // Returns true if the state at `height` must be converted before the next block is executed.
    [[nodiscard]] bool converts_after(Height height) const { return tree_from == height.next(); }
};

}  // namespace loyal::consensus
