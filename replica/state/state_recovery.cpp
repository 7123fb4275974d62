#include "replica/state/state_recovery.h"

#include <algorithm>
#include <utility>

namespace loyal::replica {
namespace {

constexpr std::uint64_t replayed_blocks_per_step = 64;
constexpr std::uint64_t fetch_poll_ms = 5;
constexpr unsigned full_disk_doublings_max = 3;

auto explained_as(const char* what) {
    return [what](const Error& error) { return Error{error.code, std::string(what) + ": " + error.message}; };
}

}  // namespace

StateRecovery::StateRecovery(RecoveryOptions options, const kvstore::ConsensusLog& log, StateStorage& storage,
                             RecoveryListener& listener)
    : options_(std::move(options)), log_(log), storage_(storage), listener_(listener) {}

// ---- The active state

void StateRecovery::adopt(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
                          std::unique_ptr<kvstore::Checkpoints> checkpoints) {
    generation_ = generation;
    checkpoints_ = std::move(checkpoints);
    store_ = std::move(store);
    lost_ = diverged_ = is_released_ = is_paused_ = false;
    repairs_left_ = repair_attempts;
    full_disk_failures_ = 0;
    status_.in_place = false;
    status_.missing_bytes = 0;
    status_.error.clear();
    target_.reset();
    newer_.reset();
    status_.phase = TransferPhase::none;
}

void StateRecovery::lose(consensus::StateLoss kind) {
    lost_ = is_released_ = true;
    diverged_ = diverged_ || kind == consensus::StateLoss::diverged;
}

kvstore::ServedPart StateRecovery::serve(const consensus::StateRequest& request) const {
    return servable() != nullptr ? kvstore::serve_state_part(*servable(), request)
                                 : kvstore::ServedPart{kvstore::no_such_checkpoint(request), std::nullopt};
}

// ---- The transfer

void StateRecovery::fetch(const consensus::FetchState& target, std::uint64_t now_ms) {
    now_ms_ = now_ms;
    lost_ = true;
    const bool same = target_ && target_->checkpoint == target.checkpoint;  // perhaps with another header
    switch (status_.phase) {
        case TransferPhase::none:
            target_ = target;
            begin();
            break;
        case TransferPhase::fetching:
        case TransferPhase::opening:
            (same ? target_ : newer_) = target;
            if (fetch_ && !fetch_->can_switch_to(target.checkpoint.height)) {
                begin();
            } else if (!same && fetch_) {
                fetch_->want(root_of(target));
            }
            break;
        case TransferPhase::waiting:
            target_ = target;
            newer_.reset();
            if (!same) {
                begin();
            } else if (next_.machine) {
                status_.phase = TransferPhase::opening;
            }
            break;
        case TransferPhase::executing:  // the header has been checked, and must not change
            if (!same) {
                newer_ = target;
            }
            break;
        case TransferPhase::handed_over: break;  // the core that starts on the new state asks again
    }
}

void StateRecovery::receive(consensus::ReplicaIndex from, const consensus::StateChunk& chunk, std::uint64_t now_ms) {
    if (fetch_) {
        fetch_->tick(now_ms);
        fetch_->on_chunk(from, chunk);
    }
}

void StateRecovery::arriving(consensus::ReplicaIndex from, std::uint64_t now_ms) {
    if (fetch_) {
        fetch_->tick(now_ms);
        fetch_->on_arriving(from);
    }
}

Result<StateRecovery::Delay> StateRecovery::step(std::uint64_t now_ms, const std::function<bool()>& has_time) {
    now_ms_ = now_ms;
    switch (status_.phase) {
        case TransferPhase::none:
        case TransferPhase::handed_over: return Delay();
        case TransferPhase::fetching: return fetch_step(has_time);
        case TransferPhase::opening: check_header(); break;
        case TransferPhase::executing:
            if (!has_space()) {
                return wait_for_space();
            }
            TRY(replay_step());
            break;
        case TransferPhase::waiting:
            if (!retry_at_ms_ || now_ms < *retry_at_ms_) {
                return retry_at_ms_ ? Delay(*retry_at_ms_ - now_ms) : Delay();
            }
            begin();
            break;
    }
    return Delay(0);
}

TransferStatus StateRecovery::status() const {
    TransferStatus now = status_;
    now.transferring = target_.has_value();
    now.target = target_ ? target_->checkpoint.height : consensus::Height(0);
    if (fetch_) {
        now.progress = fetch_->progress();
        now.has_no_source = fetch_->stale();
    }
    return now;
}

kvstore::StateRoot StateRecovery::root_of(const consensus::FetchState& target) const {
    return target.checkpoint.height.value == 0 ? kvstore::StateRoot{consensus::Height(0), options_.state.genesis_state}
                                               : target.checkpoint;
}

void StateRecovery::begin() {
    if (newer_) {
        target_ = std::exchange(newer_, std::nullopt);
    }
    close_next();
    status_.in_place = status_.in_place && can_fetch_in_place();
    const bool lacks_space = is_paused_ || full_disk_failures_ > 0 ||
                             static_cast<std::int64_t>(estimate_bytes_left()) > storage_.spare_bytes();
    if (lacks_space && may_switch_to_repair()) {
        if (!is_released_) {
            status_.phase = TransferPhase::waiting;
            retry_at_ms_ = now_ms_ + fetch_poll_ms;
            return;
        }
        if (const auto switched = switch_to_repair(); !switched) {
            return retry_later(switched.error(), Leftover::keep);
        }
    }
    is_paused_ = false;
    status_.error.clear();
    next_.generation = status_.in_place ? generation_ : generation_ + 1;
    const kvstore::StateRoot wanted = root_of(*target_);
    report("transfer_begin",
           " generation=" + std::to_string(next_.generation) + (status_.in_place ? " in_place=true" : ""));
    const bool empty = wanted.root.is_zero();  // nothing to fetch: the whole log is replayed
    if (const auto opened = open_next(empty); !opened) {
        return retry_later(opened.error(), opened.error().code == Errc::corrupted ? Leftover::remove : Leftover::keep);
    }
    if (empty) {
        status_.phase = TransferPhase::opening;
        return;
    }
    if (const auto started = start_fetcher(wanted); !started) {
        // A conflict is a complete state that was never activated, or a part of a state that the target cannot reuse.
        const bool unusable = started.error().code == Errc::conflict || started.error().code == Errc::corrupted;
        return retry_later(started.error(), unusable ? Leftover::remove : Leftover::keep);
    }
    fetch_->tick(now_ms_);
    stale_reported_ = false;
    status_.phase = TransferPhase::fetching;
    ++status_.transfers;
}

// The switch discards the partial copy, so it is not made if the old state is too small to make up for the shortage.
bool StateRecovery::may_switch_to_repair() {
    if (status_.in_place || repairs_left_ == 0 || !store_ || !can_fetch_in_place()) {
        return false;
    }
    return storage_.stored_bytes(generation_) >=
           std::min(storage_.stored_bytes(generation_ + 1), status_.missing_bytes);
}

// Succeeds without a switch if the active store cannot be repaired. A state that only fell behind has no mark yet, and
// needs one: the repair puts it ahead of the log, and a crash can leave it half swept.
Result<void> StateRecovery::switch_to_repair() {
    const consensus::StateLost loss{"the replica stopped while it was repairing its state in place",
                                    diverged_ ? consensus::StateLoss::diverged : consensus::StateLoss::damaged};
    const auto prepared = [&]() -> Result<bool> {
        const bool is_possible = TRY(kvstore::TreeBuilder::can_repair_in_place(*store_));
        if (is_possible) {
            const Result<void> marked = storage_.prepare_repair(generation_, loss);
            if (marked || marked.error().code == Errc::disk_full) {  // The mark may need the partial copy's space.
                TRY(storage_.remove(generation_ + 1));
            }
            TRY(Result<void>(marked));
        }
        return is_possible;
    }();
    if (!prepared && prepared.error().code != Errc::corrupted) {
        return std::unexpected(prepared.error());
    }
    if (!prepared) {
        report("transfer_needs_copy", " why=\"" + prepared.error().message + "\"", true);
    }
    status_.in_place = prepared.value_or(false);
    if (status_.in_place) {
        full_disk_failures_ = 0;
    } else {
        repairs_left_ = 0;
    }
    return {};
}

Result<void> StateRecovery::open_next(bool is_empty) {
    if (status_.in_place) {
        next_.store = store_;
        const kvstore::TreeBuilderLimits& limits = options_.tree_limits;
        return is_empty ? kvstore::complete_repaired_tree(*store_, {}, limits.version_batch, limits.transaction_bytes)
                        : Result<void>();
    }
    if (is_empty) {
        TRY(storage_.remove(next_.generation));
    }
    next_.store = TRY(storage_.open(next_.generation));
    return {};
}

Result<void> StateRecovery::start_fetcher(const kvstore::StateRoot& wanted) {
    kvstore::FetchOptions options;
    options.self = options_.self;
    options.replicas = options_.sources;
    options.is_linked = options_.is_linked;
    options.peers = options_.peers;
    options.salt = options_.state.checkpoints.salt;
    options.formats = options_.state.checkpoints.formats;
    const kvstore::TransferStores stores{*next_.store, store_.get(), checkpoints_.get(), status_.in_place};
    fetch_ =
        TRY(kvstore::StateFetcher::begin(options, wanted, stores, options_.state.checkpoints, options_.tree_limits));
    return {};
}

Result<StateRecovery::Delay> StateRecovery::fetch_step(const std::function<bool()>& has_time) {
    fetch_->tick(now_ms_);
    bool more = true;
    while (more && has_time()) {
        if (!has_space()) {
            return wait_for_space();
        }
        more = fetch_->work();
    }
    follow_fetcher();
    // A copy that will not fit is reported before it has used up the space.
    const auto bytes_left = static_cast<std::int64_t>(status_.in_place ? 0 : estimate_bytes_left());
    if (bytes_left > std::max<std::int64_t>(storage_.spare_bytes(), 0)) {
        note_shortage();
    } else if (!is_paused_) {
        status_.missing_bytes = 0;
    }
    if (const std::optional<Error> failed = fetch_->failed()) {  // a copy: it outlives the fetcher
        TRY(build_failed(*failed));
        return Delay(options_.retry_ms);
    }
    if (!fetch_->done()) {
        return Delay(more ? 0 : fetch_poll_ms);
    }
    end_fetch();
    status_.missing_bytes = 0;
    const kvstore::FetchProgress& total = status_.progress;
    report("transfer_whole",
           " fetched=" + std::to_string(total.records_fetched) + " local=" + std::to_string(total.records_local) +
               " kept=" + std::to_string(total.records_kept) + " bytes=" + std::to_string(total.bytes) +
               " late=" + std::to_string(total.late) + " unasked=" + std::to_string(total.unsolicited));
    status_.phase = TransferPhase::opening;
    return Delay(0);
}

void StateRecovery::follow_fetcher() {
    // The fetcher decides when a newer checkpoint replaces the one that it began with.
    if (newer_ && fetch_->target() == root_of(*newer_)) {
        target_ = std::exchange(newer_, std::nullopt);
        stale_reported_ = false;
        report("transfer_retarget", "");
    }
    for (auto& [peer, request] : fetch_->take_requests()) {
        listener_.request_part(peer, std::move(request));
    }
    for (const kvstore::DroppedPeer& dropped : fetch_->take_dropped()) {
        ++status_.peers_dropped;
        listener_.peer_dropped(dropped);
    }
    if (fetch_->stale() && !std::exchange(stale_reported_, true)) {
        report("transfer_stale", R"( why="no peer has this checkpoint; waiting for a newer one")", true);
    }
}

// ---- Disk space

// Peers do not state the size of a checkpoint. A copy is assumed to be at least as large as the old state.
std::uint64_t StateRecovery::estimate_bytes_left() {
    const kvstore::FetchProgress progress = fetch_ ? fetch_->progress() : kvstore::FetchProgress();
    if (status_.in_place) {
        return progress.bytes_left;
    }
    const std::uint64_t old = storage_.stored_bytes(generation_), built = storage_.stored_bytes(generation_ + 1);
    return std::max(progress.bytes_left, old - std::min(old, built));
}

// A repair in place may use the margin if it fetches less than one transaction. Its replay reuses the pages it freed.
bool StateRecovery::has_space() {
    const bool is_small =
        status_.in_place && (!fetch_ || fetch_->progress().bytes < options_.tree_limits.transaction_bytes);
    if (!is_small && storage_.spare_bytes() <= 0) {
        return false;
    }
    if (std::exchange(is_paused_, false)) {
        status_.missing_bytes = 0;
        report("transfer_has_space", "");
    }
    return true;
}

StateRecovery::Delay StateRecovery::wait_for_space() {
    note_shortage();
    const bool was_paused = std::exchange(is_paused_, true);
    if (may_switch_to_repair()) {
        begin();
        return 0;
    }
    if (!was_paused) {
        report("transfer_needs_space", " missing_bytes=" + std::to_string(status_.missing_bytes), true);
    }
    return options_.retry_ms;
}

// Under a disk quota, writes fail although the file system has free space. The whole remaining need is then reported as
// missing.
void StateRecovery::note_shortage() {
    const auto needed = static_cast<std::int64_t>(
        std::max<std::uint64_t>(estimate_bytes_left(), options_.tree_limits.transaction_bytes));
    const std::int64_t spare = storage_.spare_bytes();
    status_.missing_bytes = static_cast<std::uint64_t>(spare < needed ? needed - spare : needed);
}

// ---- The fetched state

// The certificate covers the state root, but not the block header that came with it. The header is therefore checked
// against the block ID that the fetched state holds.
void StateRecovery::check_header() {
    if (!next_.machine) {
        if (const auto opened = open_machine(options_.state, next_); !opened) {
            return retry_later(opened.error(), Leftover::remove);
        }
    }
    const consensus::BlockRef block = next_.machine->executed_block();
    const bool genesis = target_->checkpoint.height.value == 0;
    if (block.height == target_->checkpoint.height &&
        (genesis || block.id == consensus::header_id(options_.context, target_->block))) {
        status_.phase = TransferPhase::executing;
        return;
    }
    report("transfer_header_false", R"( why="the block header that a peer sent does not match the checkpoint")", true);
    status_.phase = TransferPhase::waiting;
    retry_at_ms_ = newer_ ? std::optional(now_ms_) : std::nullopt;
}

Result<void> StateRecovery::replay_step() {
    const auto blocks = execute_again(*next_.machine, log_, options_.replay_witness, replayed_blocks_per_step);
    if (!blocks) {
        return build_failed(blocks.error());
    }
    // A long replay would otherwise fill the disk with what its steps replace.
    if (const auto freed = next_.machine->free_garbage(options_.tree_limits.transaction_bytes); !freed) {
        return build_failed(freed.error());
    }
    if (*blocks < replayed_blocks_per_step) {
        checkpoints_.reset();  // install() closes their store
        store_.reset();
        status_.phase = TransferPhase::handed_over;
        listener_.rebuilt({std::exchange(next_, OpenState{}), *target_});
    }
    return {};
}

void StateRecovery::end_fetch() {
    if (fetch_) {
        status_.progress = fetch_->progress();
    }
    fetch_.reset();
}

void StateRecovery::close_next() {
    end_fetch();
    next_.close();
}

void StateRecovery::retry_later(const Error& error, Leftover leftover) {
    listener_.retrying(error);
    status_.error = error.message;
    status_.missing_bytes = 0;
    std::uint64_t delay_ms = options_.retry_ms;
    if (error.code == Errc::disk_full) {
        if (next_.store) {
            (void)next_.store->give_back_room();  // The failed transaction has left its pages allocated.
        }
        note_shortage();
        delay_ms <<= std::min(full_disk_failures_++, full_disk_doublings_max);
    }
    close_next();
    if (leftover == Leftover::remove && std::exchange(status_.in_place, false)) {
        --repairs_left_;  // The next attempt checks the pages again.
    } else if (leftover == Leftover::remove) {
        (void)storage_.remove(generation_ + 1);  // if that fails, so does the next attempt, which removes it again
    }
    status_.phase = TransferPhase::waiting;
    retry_at_ms_ = now_ms_ + delay_ms;
}

// On a full disk the next attempt resumes; after any other error what was built cannot be trusted.
Result<void> StateRecovery::build_failed(const Error& error) {
    if (error.code == Errc::io) {
        return fail(error.code, "cannot write the state store: " + error.message);
    }
    retry_later(error, error.code == Errc::disk_full ? Leftover::keep : Leftover::remove);
    return {};
}

void StateRecovery::report(const char* event, const std::string& details, bool is_warning) {
    listener_.progress(
        std::string("event=") + event + " checkpoint=" + std::to_string(target_->checkpoint.height.value) + details,
        is_warning);
}

// ---- What must survive a crash

Result<void> StateRecovery::record_loss(StateStorage& storage, std::uint64_t generation,
                                        const consensus::StateLost& loss) {
    return loss.kind == consensus::StateLoss::fell_behind ? Result<void>() : storage.mark_lost(generation, loss);
}

// The order matters:
// 1. The log records the checkpoint's block, so that no active state is ever ahead of the log. After a crash here the
//    replica restarts on the old state and fetches again.
// 2. The new generation is activated. After a repair in place, it is the active one already.
// 3. Only then are the old generation and its mark deleted: without the mark, a restart would trust the old state.
Result<consensus::Recovered> StateRecovery::install(StateRebuilt rebuilt, OpenState& active, kvstore::ConsensusLog& log,
                                                    StateStorage& storage, ExecutionWitness* witness) {
    active.close();
    const consensus::Height height = rebuilt.from.checkpoint.height;
    const auto logged = log.committed_block(height);
    const bool log_lacks_block = height.value > 0 && !(logged && *logged);
    if (log_lacks_block) {
        consensus::Persist record;
        record.records.emplace_back(consensus::InstalledRecord{rebuilt.from.block});
        TRY(log.append({record}).transform_error(explained_as("cannot write the consensus log")));
    }
    TRY(storage.activate(rebuilt.state.generation)
            .transform_error(explained_as("cannot activate the transferred state")));
    storage.remove_obsolete(rebuilt.state.generation);
    active = std::move(rebuilt.state);
    // Blocks that were committed since the last replay step.
    TRY(execute_again(*active.machine, log, witness).transform_error(explained_as("cannot replay the consensus log")));
    auto recovered = TRY(recover_with(active, log).transform_error(explained_as("cannot read the consensus log")));
    if (log_lacks_block) {
        recovered.installed = rebuilt.from.block;
    }
    return recovered;
}

}  // namespace loyal::replica
