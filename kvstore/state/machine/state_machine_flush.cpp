// The methods of StateMachine that flush its write buffer to the store. state_machine.h gives the order of the calls.
#include "base/assert.h"
#include "kvstore/state/conversion.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

bool StateMachine::ends_generation(const StateMeta& meta) const {
    return is_kept_state(options_.checkpoints, meta) || is_conversion_due(meta);
}

bool StateMachine::is_conversion_due(const StateMeta& meta) const {
    return format_ == StateFormat::linked_tables && options_.formats.converts_after(meta.height);
}

bool StateMachine::freeze_due() const {
    return !failed_ && ((frozen_height_ != live_.meta.height && ends_generation(live_.meta)) || is_conversion_due());
}

std::size_t StateMachine::bulk_bytes() const {
    constexpr std::size_t large_per_other_byte = 4;
    const Generation& active = overlay_.active();
    const std::size_t large = active.versions.large_bytes();
    // Without provisional nodes, one insertion can make a flush rewrite any number of leaves.
    const bool has_provisional_nodes = last_feature_version_ >= consensus::feature_version_provisional_nodes;
    return has_provisional_nodes && active.bytes <= large + large / large_per_other_byte ? large : 0;
}

bool StateMachine::freeze() {
    if (failed_ || overlay_.frozen() != nullptr || (frozen_height_ == live_.meta.height && !is_conversion_due())) {
        return false;
    }
    overlay_.freeze(live_.meta, last_feature_version_);
    frozen_height_ = live_.meta.height;
    written_ = false;
    return true;
}

Result<void> StateMachine::write_frozen(Durability durability, bool sparing) {
    const Generation* frozen = overlay_.frozen();
    LOYAL_ASSERT(frozen != nullptr, "freeze() must be called before write_frozen()");
    if (stored_height_ != frozen->meta.height) {
        TRY(engine_->write(*frozen, stored_height_, durability, sparing));
        if (durability == Durability::synced) {
            durable_height_ = frozen->meta.height.value;
        }
        stored_height_ = frozen->meta.height;
    }
    if (is_conversion_due(frozen->meta)) {
        converted_ = TRY(convert_to_tree(store_));
    }
    written_regular_ = TRY(read_regular(frozen->meta));
    written_ = true;
    return {};
}

// Returns the last regular checkpoint up to the state in the store, which `stored` describes.
Result<std::optional<StateRoot>> StateMachine::read_regular(const StateMeta& stored) const {
    if (!stored.growth || !stored.growth->regular_root) {
        return std::nullopt;
    }
    if (!options_.checkpoints.has(stored.height)) {
        return StateRoot{options_.checkpoints.up_to(stored.height), *stored.growth->regular_root};
    }
    const TreeRoots roots = TRY(store_.begin_read().and_then([](auto txn) { return read_tree_roots(*txn); }));
    if (roots.current.height != stored.height) {
        return fail(Errc::corrupted, "the state store has lost checkpoint " + std::to_string(stored.height.value));
    }
    return StateRoot{stored.height, roots.current.node.digest};
}

// Replicas get here after different blocks, but always before the next freeze(). Every stored state above a regular
// checkpoint therefore has that checkpoint's root.
void StateMachine::record_regular() {
    regular_ = written_regular_;
    if (regular_) {
        live_.meta.growth->regular_root = regular_->root;
    }
}

bool StateMachine::may_thaw() const {
    const Generation* frozen = overlay_.frozen();
    return frozen != nullptr && !ends_generation(frozen->meta) && live_.meta.history_bytes < frozen->meta.history_bytes;
}

void StateMachine::thaw() {
    const Generation* frozen = overlay_.frozen();
    LOYAL_ASSERT(frozen != nullptr && !written_ && !ends_generation(frozen->meta),
                 "thaw() requires an unwritten frozen generation that no checkpoint or snapshot needs");
    overlay_.thaw();
    frozen_height_ = stored_height_;
}

void StateMachine::drop_frozen() {
    LOYAL_ASSERT(written_, "a generation must be written to the store before it is dropped");
    overlay_.drop_frozen();
    record_regular();
    if (converted_) {
        live_.meta = *std::exchange(converted_, std::nullopt);
        overlay_ = Overlay();  // It holds no changes, but remembers empty ranges of the old history table.
        use_format(StateFormat::tree);
        // The first read tells the new engine the height of its store, below which it reports corruption.
        const auto stored = StateView(*engine_, overlay_).stored().meta();
        if (!stored) {
            failed_ = stored.error();
        } else if (!*stored) {
            failed_ = Error{Errc::corrupted, "the state store is empty after its conversion to format 3"};
        }
    }
}

}  // namespace loyal::kvstore
