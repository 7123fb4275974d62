// The disk side of SimReplica: opening the log and the state, writing state changes back, and injecting corruption and
// data loss.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_roots.h"
#include "kvstore/tree/tree_tables.h"
#include "sim/devices/sim_file_system.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

// ---- Opening

bool SimReplica::open_data() {
    if (!open_log(directory_gone_) || !open_state()) {
        return false;
    }
    directory_gone_ = false;
    if (state_.machine && state_.machine->executed().value > 0) {
        const auto found = log_->recover(state_.machine->executed_block());
        // An empty log next to a state that has executed blocks means that the log was lost.
        if (found && found->fresh && !open_log(true)) {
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
    log_.reset();
    log_waits_ = false;
    disk_watch_.emplace(replica::DiskLimits{UINT64_MAX, UINT64_MAX});
    kvstore::FileLogRecords::Options files{.lost = lost, .system = log_files_.get()};
    if (const DiskShape& disk = context_.scenario.disk; disk.segment_bytes != 0) {
        files.file_bytes = disk.segment_bytes;
        files.growth_bytes = disk.growth_bytes;
    }
    kvstore::LogOptions options;
    options.lost = lost;
    options.checkpoints = context_.membership.grid();
    options.fault_model = context_.membership.fault_model;
    auto log = kvstore::FileLogRecords::open("log", files).and_then([&](auto records) {
        return kvstore::ConsensusLog::open(std::move(records), context_.membership.context, options);
    });
    if (!log) {
        disk_failed("cannot open its log", log.error());
        return false;
    }
    log_ = std::move(*log);
    relies_on_cache_ = false;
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
    if (!opened && (opened.error().code != Errc::corrupted || !is_injected(opened.error()))) {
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

// ---- The log's files

Result<void> SimReplica::append(const std::vector<consensus::Persist>& group) {
    log_files_->expect_frame();
    Result<void> done = log_->append(group);
    if (done) {
        torn_append_.clear();
    }
    const bool waits = !done && done.error().code == Errc::disk_full;
    if (std::exchange(log_waits_, waits) != waits) {
        look_at_disk();
    }
    return done;
}

// Does what LogWriter does after each append.
Result<void> SimReplica::prepare_log() {
    if (context_.scenario.disk.erases_log && requests_erasures_) {
        log_->erase_up_to(log_->first_height().minus(1));
    }
    return log_->erase_step().and_then([this] { return log_->prepare(); });
}

// A crash during a sync hits either the append, or the work that follows it, such as creating the next file.
void SimReplica::interrupt_sync() {
    constexpr std::uint64_t append_calls = 2, prepare_calls = 8;
    if (syncing_.empty()) {
        return;
    }
    const bool completes = random_.one_in(2);
    const DiskFaults faults = log_files_->faults();
    log_files_->set_faults({});
    if (!completes) {
        log_files_->kill_within(append_calls);
    }
    log_files_->expect_frame();
    if (const auto done = log_->append(syncing_); done) {
        torn_append_.clear();
        context_.world.on_durable(id_, syncing_);
        if (completes) {
            log_files_->kill_within(prepare_calls);
        }
        (void)prepare_log();
    } else if (completes && !is_injected(done.error())) {
        context_.world.violation(fmt::format("replica {}: log: {}", id_.value, done.error().message));
    } else {
        failed_sync_ = syncing_;
    }
    log_files_->set_faults(faults);
}

// The next process must find an unfinished append if, and only if, all its sectors are there.
void SimReplica::crash_log_disk(bool loses_power) {
    log_files_->crash(loses_power && !relies_on_cache_);
    if (failed_sync_.empty()) {
        return;
    }
    if (log_files_->holds_frame()) {
        relies_on_cache_ = true;
        context_.world.on_durable(id_, std::exchange(failed_sync_, {}));
    }
    torn_append_ = std::exchange(failed_sync_, {});
}

// Crashes alone must never corrupt the log. On a faulty disk, a torn append counts as complete if its missing sectors
// cannot be read. That is safe, because the replica has sent nothing that contradicts it.
void SimReplica::check_recovered_log(const consensus::Recovered& recovered) {
    const auto has_recovered_votes = [&](const consensus::Persist& persist) {
        return std::ranges::any_of(persist.records, [&](const consensus::LogRecord& record) {
            const auto* voting = std::get_if<consensus::VotingState>(&record);
            return voting != nullptr && *voting == recovered.voting;
        });
    };
    if (disk_touched_) {
        if (std::ranges::any_of(torn_append_, has_recovered_votes)) {
            context_.world.on_durable(id_, std::exchange(torn_append_, {}));
        }
        return;
    }
    for (auto step = log_->scrub(0, SIZE_MAX); step && step->next != 0;) {
        step = log_->scrub(step->next, SIZE_MAX);
    }
    if (const std::vector<std::string> damage = log_->damage(); !damage.empty()) {
        context_.world.violation(
            fmt::format("replica {}: its log is corrupt on a good disk: {}", id_.value, damage.front()));
    }
}

// ---- Disk space

std::shared_ptr<SimStore> SimReplica::make_store(Random random) {
    return std::make_shared<SimStore>(kvstore::StateMachine::state_tables().size(), random,
                                      [this] { return free_bytes(); });
}

std::uint64_t SimReplica::used_bytes() const {
    return log_files_->used_bytes() + kv_store_->used_bytes() + (next_store_ ? next_store_->used_bytes() : 0);
}

std::int64_t SimReplica::free_bytes() const {
    return capacity_bytes_ ? static_cast<std::int64_t>(*capacity_bytes_) - static_cast<std::int64_t>(used_bytes())
                           : std::int64_t{1} << 40U;
}

void SimReplica::limit_space(std::uint64_t free_bytes, std::uint64_t foreign_bytes) {
    if (free_bytes != 0) {
        capacity_bytes_ = used_bytes() + free_bytes;
        disk_bytes_ = *capacity_bytes_ + foreign_bytes;
    } else {
        capacity_bytes_.reset();
    }
    look_at_disk();
}

// Decides which writes to refuse, like StorageManager::check_disk_space(), except that a blocked write counts
// immediately.
void SimReplica::look_at_disk() {
    if (!up()) {
        return;
    }
    replica::DiskUse use;
    use.free_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(free_bytes(), 0));
    use.total_bytes = disk_bytes_;
    use.finds_none = log_waits_ || full_;
    const auto level = [this] {
        return (disk_watch_->refuses_writes() ? 1U : 0U) + (disk_watch_->refuses_deletes() ? 1U : 0U);
    };
    const unsigned before = level();
    disk_watch_->look(use);
    if (level() != before) {
        context_.trace.event("disk-full", id_.value, level(), use.free_bytes);
    }
    node_->log_waits(log_waits_);
    const bool refuses = writes_refused_ || disk_watch_->refuses_writes();
    node_->refuse_writes(refuses ? std::optional(wire::RefusalCode::disk_full) : std::nullopt,
                         !writes_refused_ && !disk_watch_->refuses_deletes());
}

// ---- Generations of the state

Result<std::shared_ptr<kvstore::Store>> SimReplica::open(std::uint64_t generation) {
    LOYAL_ASSERT(generation == active_generation_ + 1, "recovery builds only the next generation");
    if (!next_store_) {
        next_store_ = make_store(Random(random_.next(), 2));
        next_store_->set_faults(log_files_->faults());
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
    if (!alive_for_call() || (log_files_->faults().any() && random_.one_in(3))) {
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

// Even without a limit, half of the replicas report no space for a second copy, so they repair their states in place
// where that is possible. A copy that is unavoidable still succeeds.
std::int64_t SimReplica::spare_bytes() {
    if (capacity_bytes_) {
        return free_bytes() - static_cast<std::int64_t>(replica::disk_reserve_of(disk_bytes_) / 8);
    }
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
    return disk_fails_ || disk_touched_ || disk_bytes_ != 0;
}

// A lack of space explains no other error.
bool SimReplica::is_injected(const Error& error) const {
    return disk_fails_ || disk_touched_ || (disk_bytes_ != 0 && error.code == Errc::disk_full);
}

void SimReplica::check_explained(const char* what, const Error& error) {
    if (!is_injected(error)) {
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
        if (node_->core_state().state_lost.empty()) {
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
    if (!is_injected(error)) {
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
        dying_ = true;  // The process crashes when the current step ends.
    } else if (up()) {
        crash();
    } else {  // The process failed during startup.
        state_.close();
        log_.reset();
        crash_log_disk(random_.one_in(2));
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
    log_files_->set_faults(faults);
    for (SimStore* store : {kv_store_.get(), next_store_.get()}) {
        if (store != nullptr) {
            store->set_faults(faults);
        }
    }
}

void SimReplica::rot(DiskPart part, bool hide) {
    disk_touched_ = true;
    if (part == DiskPart::log || (part == DiskPart::all && random_.one_in(2))) {
        return hide ? log_files_->lose_page() : log_files_->flip_bit();
    }
    (void)(hide ? kv_store_->hide_record(random_) : kv_store_->flip_bit(random_));
}

void SimReplica::lose_disk(DiskPart part) {
    crash();
    disk_touched_ = true;
    if (part != DiskPart::state) {
        log_files_->lose();
        torn_append_.clear();
        directory_gone_ = true;
    }
    if (part != DiskPart::log) {
        kv_store_->lose();
        next_store_.reset();
        state_mark_.reset();
    }
}

void SimReplica::keep_image() {
    log_files_->keep_image();
    kv_image_ = kv_store_->image();
    image_mark_ = state_mark_;
}

bool SimReplica::roll_back(DiskPart part) {
    if (!kv_image_) {
        return false;
    }
    crash();
    disk_touched_ = true;
    if (part != DiskPart::state) {
        log_files_->roll_back();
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
