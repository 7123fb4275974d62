// The disk side of SimReplica: opening the log and the state, writing state changes back, and injecting corruption and
// data loss.
#include <fmt/format.h>

#include <iterator>
#include <utility>

#include "base/assert.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_roots.h"
#include "kvstore/tree/tree_tables.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

// ---- Opening

bool SimReplica::open_data() {
    if (!open_log(folder_gone_) || !open_state()) {
        return false;
    }
    folder_gone_ = false;
    if (state_.machine && state_.machine->executed().value > 0) {
        const auto found = log_->recover(state_.machine->executed_block());
        if (found && found->fresh && !open_log(true)) {  // a state that was executed, and a log that knows of nothing
            return false;
        }
    }
    if (state_.machine) {
        if (auto begun = log_->begin_above(state_.machine->executed_block()); !begun) {
            disk_failed("cannot write its log", begun.error());
            return false;
        }
    }
    return true;
}

bool SimReplica::open_log(bool lost) {
    kvstore::LogOptions options;
    options.lost = lost || log_store_.is_hollow();
    options.checkpoints = context_.membership.grid();
    options.fault_model = context_.membership.fault_model;
    auto log = kvstore::ConsensusLog::open(log_store_, context_.membership.context, options);
    if (!log) {
        disk_failed("cannot open its log", log.error());
        return false;
    }
    log_ = std::move(*log);
    return true;
}

// Returns false if the process has exited. A corrupt state counts as lost, and is fetched again.
bool SimReplica::open_state() {
    loss_ = state_mark_;
    state_.generation = active_generation_;
    state_.store = kv_store_;
    const auto opened = [this]() -> Result<void> {
        TRY(replica::open_machine(state_options(), state_));
        if (!loss_) {
            TRY(replica::replay_at_startup(*state_.machine, *log_, this));
        }
        return {};
    }();
    if (!opened && (opened.error().code != Errc::corrupted || !disk_may_fail())) {
        disk_failed("cannot open its state", opened.error());
        return false;
    }
    if (!opened) {
        loss_ = {opened.error().message};
        state_.checkpoints.reset();
    }
    if (loss_) {
        state_.machine.reset();
    }
    return true;
}

void SimReplica::executed(const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    context_.trace.event("executed-again", id_.value, block.header.height.value, brief(result.digest));
    context_.world.on_executed(id_, block, result);
}

Result<consensus::Recovered> SimReplica::recover_data() {
    auto recovered = state_.machine ? replica::recover_with(state_, *log_) : replica::recover_without_state(*log_);
    if (recovered && loss_) {
        recovered->state_lost = loss_->why;
        recovered->state_loss = loss_->kind;
    }
    return recovered;
}

// ---- Generations of the state

Result<std::shared_ptr<kvstore::Store>> SimReplica::open(std::uint64_t generation) {
    LOYAL_ASSERT(generation == active_generation_ + 1, "recovery builds only the next generation");
    if (!next_store_) {
        next_store_ = std::make_shared<SimStore>(kvstore::StateMachine::state_tables(kvstore::StateFormat::tree).size(),
                                                 Random(random_.next(), 2));
        next_store_->set_faults(log_store_.faults());
    }
    return next_store_;
}

Result<void> SimReplica::remove(std::uint64_t generation) {
    LOYAL_ASSERT(generation == active_generation_ + 1, "recovery never removes the active generation");
    next_store_.reset();
    return {};
}

// A crash or a failing disk can end the process here, after the log has recorded the new state's block.
Result<void> SimReplica::activate(std::uint64_t generation) {
    const bool in_place = generation == active_generation_;
    LOYAL_ASSERT(in_place ? state_mark_.has_value() : generation == active_generation_ + 1 && next_store_,
                 "only a generation that was built, or repaired under a mark, is activated");
    if (!alive_for_call() || (log_store_.faults().any() && random_.one_in(3))) {
        return fail(Errc::io, "simulated disk: a rename failed");
    }
    if (!in_place) {
        active_generation_ = generation;
        kv_store_ = std::move(next_store_);
    }
    return {};
}

Result<void> SimReplica::mark_lost(std::uint64_t generation, const consensus::StateLost& loss) {
    LOYAL_ASSERT(generation == active_generation_, "only the active generation is marked");
    if (kv_store_->faults().full_ppm > 0 && random_.one_in(2)) {
        return fail(Errc::disk_full, "simulated disk: no space for the mark");
    }
    state_mark_ = loss;
    return {};
}

void SimReplica::remove_obsolete(std::uint64_t active) {
    LOYAL_ASSERT(active == active_generation_, "the loss marker is removed only once the next generation is active");
    state_mark_.reset();
}

// Half of the replicas have no space for a second copy, so they repair their states in place where that is possible.
// The simulated disk has no size, so a copy that is unavoidable still succeeds.
std::int64_t SimReplica::spare_bytes() {
    return (context_.scenario.seed + id_.value) % 2 == 0 ? 1 : std::int64_t{1} << 40U;
}

std::uint64_t SimReplica::stored_bytes(std::uint64_t generation) {
    const SimStore* store = generation == active_generation_ ? kv_store_.get() : next_store_.get();
    return store != nullptr ? store->used_bytes() : 0;
}

Result<void> SimReplica::prepare_repair(std::uint64_t generation, const consensus::StateLost& loss) {
    LOYAL_ASSERT(generation == active_generation_ && !state_.machine, "only a state that is not in use is repaired");
    context_.trace.event("repair-in-place", id_.value, generation);
    state_mark_ = state_mark_.value_or(loss);
    return {};
}

// ---- Errors

bool SimReplica::disk_may_fail() const {
    return disk_fails_ || disk_touched_;
}

void SimReplica::check_explained(const char* what, const Error& error) {
    if (!disk_may_fail()) {
        context_.world.violation(fmt::format("replica {}: {}: {}", id_.value, what, error.message));
    }
}

void SimReplica::upkeep_failed(const Error& error) {
    check_explained("upkeep", error);
}

void SimReplica::state_corrupt(const Error& error) {
    check_explained("executor", error);
    if (!std::exchange(executor_failed_, true)) {
        damage_found(error.message);
    }
}

void SimReplica::damage_found(const std::string& why) {
    deliver([this, why] {
        if (node_->stance().state_lost.empty()) {
            node_->state_lost(why);
            poll_state();
        }
    });
}

void SimReplica::exit_with(const Error& error) {
    executor_failed_ = true;
    disk_failed("state", error);
}

// After a failed write the process exits (protocol.md D4), and the data of the failed sync may or may not be on disk. A
// fault from fail_next_sync() is cleared, so that the process can restart.
void SimReplica::disk_failed(const char* what, const Error& error) {
    if (!disk_may_fail()) {
        return context_.world.violation(fmt::format("replica {}: {}: {}", id_.value, what, error.message));
    }
    context_.trace.text([&] { return fmt::format("  replica {}: {}: {}", id_.value, what, error.message); });
    if (disk_fails_) {
        disarm();
    } else {
        ended_itself_ = true;
    }
    end_process();
}

// If a committed block is unreadable, the request for it gets no response. The requester can fetch it from another
// peer.
void SimReplica::log_unreadable(const Error& error) {
    if (error.code != Errc::corrupted || !disk_touched_) {
        return disk_failed("log", error);
    }
    context_.trace.text([&] { return fmt::format("  replica {}: log: {}", id_.value, error.message); });
}

void SimReplica::end_process() {
    syncing_.clear();
    if (handling_) {
        dying_ = true;  // the end of the step is its end
    } else if (up()) {
        crash();
    } else {  // it did not even begin
        state_.close();
        log_.reset();
        log_store_.crash(random_);
        kv_store_->crash(random_);
        if (std::exchange(ended_itself_, false)) {
            context_.world.on_ended_itself(id_);
        }
    }
}

// ---- Writing back

void SimReplica::start_flush(kvstore::Durability durability) {
    context_.trace.event(durability == kvstore::Durability::synced ? "flush-synced" : "flush-lazy", id_.value,
                         state_.machine->executed().value);
    after(context_.scenario.disk.sync_min_us + random_.below(2 * ms), [this, durability, generation = generation_] {
        if (generation == generation_) {
            run_step([&] { flush(durability, false); });
        }
    });
}

void SimReplica::flush(kvstore::Durability durability, bool is_retry) {
    // Independent failures of single commits would rarely outlast the driver's immediate retry.
    const DiskFaults faults = kv_store_->faults();
    if (faults.full_ppm > 0 && random_.one_in(2)) {
        kv_store_->set_faults({.full_ppm = 1'000'000});
    }
    const replica::Flushed result = driver_->flush(durability, is_retry);
    kv_store_->set_faults(faults);
    if (result == replica::Flushed::no_space) {
        check_explained("flush", {Errc::disk_full, "the disk is full"});
        set_full(true);
        if (!state_.machine->may_thaw()) {
            context_.trace.event("flush-waits", id_.value);
            return after(context_.scenario.disk.write_back_us, [this, durability, generation = generation_] {
                if (generation == generation_) {
                    run_step([&] { flush(durability, true); });
                }
            });
        }
        context_.trace.event("thaw", id_.value);
    } else if (result == replica::Flushed::whole) {
        syncs_ += durability == kvstore::Durability::synced ? 1 : 0;
        set_full(false);
        background_soon();  // a checkpoint may be due
    }
    flushed_ = result;
    wake_executor();
}

void SimReplica::set_full(bool full) {
    if (full_ != full) {
        full_ = full;
        refuse_writes(writes_refused_);
    }
}

// ---- A bad disk

void SimReplica::set_disk_faults(const DiskFaults& faults) {
    disk_touched_ = disk_touched_ || faults.any();
    for (SimStore* store : {&log_store_, kv_store_.get(), next_store_.get()}) {
        if (store != nullptr) {
            store->set_faults(faults);
        }
    }
}

void SimReplica::rot(DiskPart part, bool hide) {
    disk_touched_ = true;
    SimStore& store = part == DiskPart::log || (part == DiskPart::all && random_.one_in(2)) ? log_store_ : *kv_store_;
    (void)(hide ? store.hide_record(random_) : store.flip_bit(random_));
}

void SimReplica::lose_disk(DiskPart part) {
    crash();
    disk_touched_ = true;
    if (part != DiskPart::state) {
        log_store_.lose();
        folder_gone_ = true;
    }
    if (part != DiskPart::log) {
        kv_store_->lose();
        next_store_.reset();
        state_mark_.reset();
    }
}

void SimReplica::keep_image() {
    log_image_ = log_store_.image();
    kv_image_ = kv_store_->image();
    image_mark_ = state_mark_;
}

bool SimReplica::roll_back(DiskPart part) {
    if (!log_image_) {
        return false;
    }
    crash();
    disk_touched_ = true;
    if (part != DiskPart::state) {
        log_store_.put_back(*log_image_);
    }
    if (part != DiskPart::log) {
        kv_store_->put_back(*kv_image_);
        next_store_.reset();
        state_mark_ = image_mark_;
    }
    return true;
}

// ---- A wrong value

namespace {

Result<void> falsify_linked_record(SimStore& store, Random& random) {
    const kvstore::LinkedTable& keys = kvstore::linked_table(kvstore::StateTable::keys);
    const SimStore::Table& table = store.table(keys.index());
    if (table.size() < 2) {  // The last record is the table's end marker.
        return fail(Errc::not_found, "the state has no key");
    }
    const auto victim = std::next(table.begin(), static_cast<std::ptrdiff_t>(random.below(table.size() - 1)));
    const Bytes key = victim->first;
    const auto entry = TRY(keys.open({victim->first, victim->second}));
    const kvstore::KeyView old = TRY(kvstore::decode_key_record(entry.content));
    kvstore::KeyRecord record{static_cast<const kvstore::KeyVersion&>(old), Bytes(old.value.begin(), old.value.end())};
    record.value.push_back('!');
    const auto txn = TRY(store.begin_write());
    TRY(keys.overwrite(*txn, key, entry.link, kvstore::encode_key_record(record.view())));
    return txn->commit(kvstore::Durability::lazy);
}

Result<kvstore::ChangeId> any_current_version(const kvstore::ReadTxn& txn, Random& random) {
    const kvstore::TreeRoots roots = TRY(kvstore::read_tree_roots(txn));
    kvstore::TreeCursor cursor(txn, roots.current.node, false);
    TRY(cursor.start({}));
    std::vector<kvstore::ChangeId> ids;
    while (!cursor.at_end() && static_cast<kvstore::StateTable>(cursor.key().front()) == kvstore::StateTable::keys) {
        const kvstore::KeyEntry entry = TRY(kvstore::decode_key_entry(cursor.content()));
        ids.push_back(entry.version.id);
        TRY(cursor.advance());
    }
    if (ids.empty()) {
        return fail(Errc::not_found, "the state has no key");
    }
    return ids[random.below(ids.size())];
}

Result<void> falsify_version(SimStore& store, Random& random) {
    const auto txn = TRY(store.begin_write());
    const kvstore::ChangeId id = TRY(any_current_version(*txn, random));
    const kvstore::SegmentView segment = TRY(kvstore::segment_of(*txn, id));
    const Bytes key(segment.key().begin(), segment.key().end());
    kvstore::SegmentBuilder changed;
    for (std::size_t i = 0; i < segment.size(); ++i) {
        if (segment.id(i) != id) {
            changed.copy(segment, i);
            continue;
        }
        const ByteView old = TRY(segment.version(i));
        Bytes encoded(old.begin(), old.end());
        encoded.push_back('!');
        if (!changed.fits(encoded.size())) {
            return fail(Errc::not_found, "the segment is full");
        }
        changed.add_encoded(id, encoded);
    }
    TRY(changed.write(*txn, key));
    return txn->commit(kvstore::Durability::lazy);
}

}  // namespace

// Changes one value but keeps its checksums valid, as if memory had failed before the write.
bool SimReplica::diverge() {
    const DiskFaults faults = kv_store_->faults();
    kv_store_->set_faults({});
    const bool has_tree = !kv_store_->table(kvstore::tree_nodes.index).empty();
    const bool done = (has_tree ? falsify_version : falsify_linked_record)(*kv_store_, random_).has_value();
    kv_store_->set_faults(faults);
    disk_touched_ = disk_touched_ || done;
    return done;
}

}  // namespace loyal::sim
