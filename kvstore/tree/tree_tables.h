// The LMDB tables of state format 3 (docs/internals/storage.md). They follow the tables of format 2, so that one
// store can hold a state in both formats.
#pragma once

#include <array>
#include <string_view>

#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

struct TreeTable {
    TableIndex index = 0;
    std::string_view name;
};

inline constexpr TreeTable tree_nodes{clients_table + 1, "tree_nodes"};        // Described in tree_node.h.
inline constexpr TreeTable tree_versions{clients_table + 2, "tree_versions"};  // Described in segments.h.
inline constexpr TreeTable tree_roots{clients_table + 3, "tree_roots"};        // Described in tree_roots.h.
inline constexpr TreeTable tree_garbage{clients_table + 4, "tree_garbage"};    // Described in garbage.h.
inline constexpr TreeTable tree_dead{clients_table + 5, "tree_dead"};          // Described in garbage.h.
inline constexpr std::array tree_tables{tree_nodes, tree_versions, tree_roots, tree_garbage, tree_dead};

}  // namespace loyal::kvstore
