#include "replica/state/state_upkeep.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

namespace loyal::replica {
namespace {

// Returns the height from which blocks are worth keeping for lagging peers. An extra checkpoint (protocol rule S8) can
// become stable while the log is still cheaper to fetch than the state. About `useful_bytes` of log therefore stay, but
// no longer than regular checkpoints would keep them.
consensus::Height first_useful_block(const kvstore::ConsensusLog& log, consensus::Height stable,
                                     std::uint64_t useful_bytes) {
    const consensus::CheckpointGrid& grid = log.checkpoints();
    if (useful_bytes == 0 || grid.has(stable)) {
        return stable;
    }
    const consensus::Height regular = grid.before(grid.up_to(stable)), top = log.committed();
    const std::uint64_t bytes = log.used_bytes();
    // Appends do the truncation, so wants_append() is true while one is pending. `bytes` then still counts blocks that
    // are about to be deleted, and would make this function release too many.
    if (bytes <= useful_bytes || log.wants_append()) {
        return regular;
    }
    // Keeps the fraction useful_bytes / bytes of the blocks, rounded down to eighths. This assumes blocks of equal
    // size, and the next call corrects the error. release_below() keeps 2 * window_max + 2 more blocks than it is asked
    // to, so adding that number here cancels its margin.
    const std::uint64_t blocks = top.minus(log.first_height().value).value;
    return std::max(regular, top.minus(blocks * (8 * useful_bytes / bytes) / 8).plus(2 * limits::window_max + 2));
}

}  // namespace

StateUpkeep::StateUpkeep(StateRecovery& recovery, UpkeepListener& listener)
    : recovery_(recovery), listener_(listener) {}

void StateUpkeep::adopt(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
                        std::unique_ptr<kvstore::Checkpoints> checkpoints) {
    is_damaged_ = false;
    if (checkpoints) {
        const auto roots = checkpoints->roots();
        newest_root_ = roots.empty() ? consensus::Height(0) : roots.back().height;
    }
    store_ = store;
    reclaimer_ = {};
    recovery_.adopt(generation, std::move(store), std::move(checkpoints));
}

void StateUpkeep::stable(consensus::Height height) {
    if (kvstore::Checkpoints* checkpoints = recovery_.maintained()) {
        checkpoints->release_below(height);
    }
}

consensus::StateChunk StateUpkeep::serve(const consensus::StateRequest& request) {
    kvstore::ServedPart served = recovery_.serve(request);
    if (served.error) {
        read_failed(*served.error);
    }
    return std::move(served.chunk);
}

std::optional<consensus::CheckpointProof> StateUpkeep::newest_proof() const {
    const kvstore::Checkpoints* checkpoints = recovery_.servable();
    if (checkpoints == nullptr) {
        return std::nullopt;
    }
    for (const kvstore::StateRoot& root : checkpoints->roots() | std::views::reverse) {
        if (checkpoints->is_evicted(root.height)) {
            continue;  // Its data was freed for disk space, and only its root hash is left.
        }
        if (auto proof = recovery_.log().checkpoint_proof(root.height); proof && *proof) {
            return std::move(*proof);
        }
    }
    return std::nullopt;
}

StateUpkeep::Work StateUpkeep::take_checkpoints(std::size_t records_max) {
    kvstore::Checkpoints* checkpoints = usable();
    if (checkpoints == nullptr) {
        return Work::failed;
    }
    const auto worked = checkpoints->work(records_max);
    if (!worked) {
        write_failed(worked.error());
        return Work::failed;
    }
    const std::vector<kvstore::StateRoot> roots = checkpoints->roots();
    is_checkpoint_evicted_ = !roots.empty() && checkpoints->is_evicted(roots.front().height);
    for (const kvstore::StateRoot& root : roots) {
        if (root.height > newest_root_) {
            newest_root_ = root.height;
            listener_.root_ready(root);
        }
    }
    return *worked ? Work::more : Work::done;
}

std::optional<kvstore::Checkpoints::ScrubStep> StateUpkeep::scrub(std::size_t records_max) {
    auto step = usable()->scrub(records_max);
    if (!step) {
        read_failed(step.error());
        return std::nullopt;
    }
    if (step->damage) {
        read_failed({Errc::corrupted, *step->damage});
    }
    return std::move(*step);
}

bool StateUpkeep::reclaim(consensus::Height log_erased, kvstore::Reclaimer::Clock::time_point now) {
    const auto worked = reclaimer_.step(*store_.lock(), *usable(), log_erased, now);
    if (!worked) {
        write_failed(worked.error());
    }
    return worked.value_or(false);
}

void StateUpkeep::read_failed(const Error& error) {
    listener_.upkeep_failed(error);
    if (error.code == Errc::corrupted && !std::exchange(is_damaged_, true) && !recovery_.lost()) {
        listener_.damage_found(error.message);
    }
}

// On a full disk, the step is tried again later.
void StateUpkeep::write_failed(const Error& error) {
    read_failed(error);
    if (error.code == Errc::io) {
        listener_.exit_with({error.code, "cannot write the state store: " + error.message});
    }
}

// ---- StateSupervisor

Result<void> StateSupervisor::follow_core(const consensus::StateLost& loss, StateStorage& storage,
                                          std::uint64_t generation, const std::function<void()>& discard) {
    if (loss.why.empty()) {
        return {};
    }
    if (!std::exchange(is_discarded_, true)) {
        discard();
    }
    if (!is_marked_) {
        const Result<void> marked = StateRecovery::record_loss(storage, generation, loss);
        if (!marked && marked.error().code != Errc::disk_full) {
            return fail(marked.error().code, "cannot mark the state as unusable: " + marked.error().message);
        }
        is_marked_ = marked.has_value();
    }
    return {};
}

std::optional<StateRebuilt> StateSupervisor::take_rebuilt(bool log_is_blocked) {
    if (!rebuilt_ || log_is_blocked) {
        return std::nullopt;
    }
    is_discarded_ = is_marked_ = false;
    return std::exchange(rebuilt_, std::nullopt);
}

// A peer that keeps fetching an old checkpoint must not hold up an erasure.
void StateSupervisor::release_log(kvstore::ConsensusLog& log, const LogNeeds& needs, std::uint64_t now_ms) {
    const bool serves_peers = needs.has_space && !needs.is_erasing;
    consensus::Height below = log_release_.below(needs.durable, serves_peers, now_ms);
    if (serves_peers && below > log_released_) {
        below = std::min(below, first_useful_block(log, log_release_.stable(), needs.useful_bytes));
    }
    if (below > log_released_) {
        log_released_ = below;
        log.release_below(below);
    }
}

}  // namespace loyal::replica
