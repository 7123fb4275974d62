#include "replica/storage_manager.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/daemon/clocks.h"
#include "config/log_quota.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/store/map_size.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {

StorageManager::StorageManager(const config::Cluster& cluster, OpenedData& data, Node& node, Workers& workers,
                               ClientLinks& clients, EvidenceStore& evidence, Alarms& alarms, StorageHooks hooks)
    : cluster_(cluster),
      data_(data),
      node_(node),
      workers_(workers),
      clients_(clients),
      evidence_(evidence),
      alarms_(alarms),
      hooks_(std::move(hooks)),
      directory_(state_setup(cluster, data.path, data.disk_faults)),
      disk_watch_({config::log_quota_of(cluster), state_quota_of(kvstore::store_map_bytes())}) {
    workers_.executor_options.witness = data_.witness;
    adopt_state();
}

void StorageManager::adopt_state() {
    if (data_.state.machine) {
        clients_.set_clients(data_.state.machine->clients());
        workers_.open_state(data_.state);
    }
    workers_.background.submit(
        KeepState{data_.state.generation, data_.state.store, std::move(data_.state.checkpoints)});
}

// ---- Effects of the node

void StorageManager::stable(consensus::Height checkpoint) {
    supervisor_.log_release().stable(checkpoint);
    workers_.background.submit(ReleaseBelow{checkpoint});
}

void StorageManager::serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) {
    supervisor_.log_release().request_received(to, request.checkpoint, monotonic_us() / 1'000);
    serve_queue_.push(to, std::move(request));
    serve_waiting();
}

void StorageManager::state_served(consensus::ReplicaIndex to, consensus::StateChunk chunk) {
    node_.state_served(to, std::move(chunk));
    serve_queue_.served(to);
    serve_waiting();
}

void StorageManager::serve_waiting() {
    for (auto& [to, request] : serve_queue_.take(hooks_.peer_backlog)) {
        workers_.background.submit(ServeState{to, std::move(request)}, hooks_.charge(to));
    }
}

// ---- The state

void StorageManager::state_damaged(const std::string& why) {
    if (!node_.core_state().state_lost.empty()) {
        return;
    }
    spdlog::error("event=state_lost why=\"{}\"", why);
    ++repairs_.state_corruptions;
    repairs_.finding = why;
    hooks_.begin_input();
    node_.state_lost(why);
    poll();
}

void StorageManager::state_rebuilt(StateRebuilt rebuilt) {
    supervisor_.rebuilt(std::move(rebuilt));
    poll();
}

void StorageManager::poll() {
    serve_waiting();
    const consensus::CoreState now = node_.core_state();
    const auto followed =
        supervisor_.follow_core({now.state_lost, now.state_loss}, directory_, data_.state.generation, [&] {
            spdlog::warn("event=recovering why=\"{}\"", now.state_lost);
            // A repair in place writes to the active store. The executor's last results are still delivered.
            if (workers_.executor) {
                workers_.executor->abandon();
                workers_.executor.reset();
            }
            workers_.background.submit(LoseState{now.state_loss});
        });
    if (!followed) {
        fatal(fatal_code_of(followed.error().code), followed.error().message);
    }
    // The log is never truncated above the height that the state on disk has reached (S5, D4).
    if (workers_.executor) {
        release_log();
    }
    if (data_.log->wants_append() && workers_.log_writer.waiting() == 0) {
        workers_.log_writer.write({});
    }
    if (auto rebuilt = supervisor_.take_rebuilt(workers_.log_writer.waits_for_disk_space())) {
        install(std::move(*rebuilt));
    }
}

void StorageManager::release_log() {
    const bool has_disk_space =
        !disk_watch_.refuses_writes() && disk_use_.log_bytes < config::log_quota_of(cluster_) / 2;
    const consensus::Height durable(workers_.executor->durable_height());
    // The state's file also holds its checkpoints. A corrupt block may be one that no peer has any more.
    std::uint64_t useful_bytes = disk_use_.total_bytes == 0 ? UINT64_MAX : disk_use_.kv_used_bytes / 2;
    if (should_release_disk_space(disk_use_) || log_damage_reported_) {
        useful_bytes = 0;
    }
    supervisor_.release_log(*data_.log, {durable, has_disk_space, is_erasing_, useful_bytes}, monotonic_us() / 1'000);
}

// Waits until all pending log writes are durable and the node has been notified of them.
void StorageManager::drain_log() {
    hooks_.hand_over_writes();
    while (true) {
        workers_.log_writer.flush();
        const auto ids = workers_.durable.take();
        if (ids.empty()) {
            return;
        }
        node_.persisted(ids.back());
    }
}

void StorageManager::install(StateRebuilt rebuilt) {
    hooks_.begin_input();
    drain_log();
    workers_.abandon_state();
    const consensus::Height checkpoint = rebuilt.from.checkpoint.height;
    const auto recovered =
        StateRecovery::install(std::move(rebuilt), data_.state, *data_.log, directory_, data_.witness);
    if (!recovered) {
        fatal(fatal_code_of(recovered.error().code), recovered.error().message);
    }
    if (auto found = data_.log->evidence()) {
        evidence_.replace(std::move(*found));
    }
    adopt_state();
    ++installs_;
    repairs_.states = repairs_.state_corruptions;  // Other installs only catch up.
    alarms_.clear("state");
    spdlog::info("event=state_installed checkpoint={} generation={} executed={} committed={}", checkpoint.value,
                 data_.state.generation, recovered->executed.value, recovered->committed.height.value);
    node_.restart(*recovered, evidence_.proofs_by_index());
}

// ---- The disk

void StorageManager::disk_measured(const DiskUse& use) {
    measured_ = use;
    check_disk_space();
    check_log(use);
    const KeeperStatus keeper = workers_.background.state();
    alarms_.raise("checkpoint_evicted", keeper.is_checkpoint_evicted,
                  "the stable checkpoint was evicted to free disk space, so this replica cannot serve a state transfer "
                  "until the next one; `loyal compact 1 --erase` makes the cluster take one");
    alarms_.raise("lmdb_hooks", kvstore::disk_hooks_are_bypassed(),
                  "the LMDB library does not write and sync through pwrite, writev and fdatasync, so this replica "
                  "cannot complete an erasure, and may take a failed sync for a full disk");
    const auto round = keeper.erasing;
    is_erasing_ = round.has_value();
    if (round) {
        data_.log->erase_up_to(round->height);
    }
}

// A nearly full disk loses no data: the replica refuses new writes, raises an alarm, and resumes when there is space.
void StorageManager::check_disk_space() {
    disk_use_ = measured_;
    if (data_.disk_faults && data_.disk_faults->full()) {
        disk_use_.free_bytes = std::min(measured_.free_bytes, disk_reserve_of(measured_.total_bytes) / 2);
        disk_use_.held_bytes = 0;
    }
    const bool log_waits = workers_.log_writer.shortage().lasts();
    disk_use_.finds_none = log_waits || (workers_.executor && workers_.executor->shortage().lasts());
    disk_use_.executes_on = !log_waits && workers_.executor && workers_.executor->holds_more();
    node_.log_waits(log_waits);
    disk_watch_.look(disk_use_);
    for (const DiskWatch::Alarm& alarm : disk_watch_.alarms()) {
        alarms_.raise(std::string(alarm.name), alarm.raised, std::string(alarm.text));
    }
    node_.refuse_writes(disk_watch_.refuses_writes() ? std::optional(wire::RefusalCode::disk_full) : std::nullopt,
                        !disk_watch_.refuses_deletes());
    if (workers_.executor) {
        workers_.executor->save_disk_space(disk_watch_.should_save_disk_space());
    }
}

// Reports corrupt and repaired log records. Runs once per second.
void StorageManager::check_log(const DiskUse& use) {
    if (!use.log_damaged.empty() || log_damage_reported_) {
        hooks_.begin_input();
        node_.log_damaged(use.log_damaged);
        log_damage_reported_ = !use.log_damaged.empty();
    }
    alarms_.raise("log_damage", !use.log_damaged.empty(),
                  "some blocks in the consensus log are corrupt, and are being fetched again from the other replicas");
    const kvstore::LogRepairs before = std::exchange(log_repairs_, use.log_repairs);
    repairs_.log_records = log_repairs_.blocks + log_repairs_.records;
    if (before.blocks != log_repairs_.blocks || before.records != log_repairs_.records) {
        spdlog::info("event=log_repaired blocks={} records={} blocks_left={}", log_repairs_.blocks - before.blocks,
                     log_repairs_.records - before.records, use.log_damaged.size());
    }
}

void StorageManager::add_to(Report& report) const {
    report.log_bytes = disk_use_.log_bytes;
    report.db_bytes = disk_use_.kv_bytes;
    report.db_used_bytes = disk_use_.kv_used_bytes;
    report.state_quota = {"", "", disk_use_.kv_largest_bytes, state_quota_of(kvstore::store_map_bytes())};
    report.disk_free_bytes = disk_use_.free_bytes;
    report.disk_held_bytes = disk_use_.held_bytes;
    report.refuses_writes = disk_watch_.refuses_writes() || workers_.log_writer.waits_for_disk_space();
    report.repairs = repairs_;
    report.state_repairs = installs_;
    report.log_blocks_damaged = disk_use_.log_damaged.size();
    report.log_blocks_repaired = disk_use_.log_repairs.blocks;
    report.log_records_mended = disk_use_.log_repairs.records;
}

}  // namespace loyal::replica
