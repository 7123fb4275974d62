// Creates the StateFetcher with which a replica fetches a checkpoint of format 2.
#include <utility>

#include "kvstore/format2/old_state.h"
#include "kvstore/format2/state_fetch.h"

namespace loyal::kvstore {

namespace {

struct FetchStores {
    std::unique_ptr<StateBuilder> new_state;
    OldState old_state;
};

// A StateFetch that owns the objects that it refers to. They are in the first base class, so that they outlive it.
class OwningStateFetch final : private FetchStores, public StateFetch {
 public:
    OwningStateFetch(const FetchOptions& options, const StateRoot& wanted, FetchStores stores)
        : FetchStores(std::move(stores)), StateFetch(options, wanted, *new_state, old_state) {}
};

}  // namespace

Result<std::unique_ptr<StateFetcher>> begin_linked_fetch(const FetchOptions& options, const StateRoot& target,
                                                         Store& store, const CheckpointOptions& store_options,
                                                         const Checkpoints* old) {
    auto builder = TRY(StateBuilder::begin(store, store_options, target));
    return std::make_unique<OwningStateFetch>(options, target, FetchStores{std::move(builder), OldState(old)});
}

}  // namespace loyal::kvstore
