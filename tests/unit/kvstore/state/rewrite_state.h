// Changes the stored state of a Machine without a block, as a restore or an earlier release would have.
#pragma once

#include <functional>

#include "kvstore/state/state_view.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tree/tree_roots.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

// `change` gets a generation that holds only the current metadata. The machine then restarts.
inline void rewrite_state(Machine& machine, const std::function<void(Generation&)>& change) {
    machine.flush();
    {
        const auto open_engine = machine->format() == StateFormat::tree ? tree_engine : linked_tables_engine;
        const auto engine = open_engine(machine.store(), {});
        const Overlay nothing;
        Generation generation;
        generation.meta =
            must(decode_meta(must(StateView(*engine, nothing).find(StateTable::meta, view_of(meta_key))).value()));
        change(generation);
        consensus::Height from = generation.meta.height;
        if (machine->format() == StateFormat::tree) {  // A tree commit must advance the height.
            from = from.minus(1);
            must(update_tree_roots(machine.store(), [from](TreeRoots& roots) { roots.current.height = from; }));
        }
        must(engine->write(generation, from, Durability::synced, false));
    }
    machine.reopen();
}

}  // namespace loyal::kvstore::test
