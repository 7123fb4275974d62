// Checkpoints, state transfer and repair of the running replica: the node's effects on the one side, the background
// thread's results on the other. The process, its links and its clients stay; what is made anew is the core, from the
// log, as after a restart (Node::restart).
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "config/log_quota.h"
#include "replica/disk/fatal_of.h"
#include "replica/replica.h"

namespace loyal::replica {

KeeperOptions Replica::keeper_options() const {
    KeeperOptions result;
    result.setup = state_setup(cluster_, data_.path, data_.disk_faults);
    result.self = self_;
    result.replicas = membership_.first_newcomer();
    result.is_linked = [this](consensus::ReplicaId peer) { return is_linked_[peer.value].load(); };
    result.context = membership_.context;
    result.quorum = membership_.quorum();
    for (consensus::Epoch epoch; epoch < membership_.epoch(); epoch = epoch.next()) {
        result.earlier_quorums.push_back(membership_.in(epoch).quorum().q);
    }
    return result;
}

// ---- Effects of the node

void Replica::stable(const consensus::Stable& checkpoint) {
    recovery_.log_release.stable(checkpoint.checkpoint.height);
    workers_.background.submit(ReleaseBelow{checkpoint.checkpoint.height});
}

void Replica::fetch_state(const consensus::FetchState& target) {
    workers_.background.submit(target);
}

void Replica::serve_state(consensus::ReplicaId to, consensus::StateRequest request) {
    recovery_.log_release.asked(to, request.checkpoint, monotonic_us() / 1'000);
    workers_.background.submit(ServeState{to, std::move(request)});
}

void Replica::state_chunk(consensus::ReplicaId from, consensus::StateChunk chunk) {
    workers_.background.submit(TakeChunk{from, std::move(chunk)});
}

// ---- Results of the background thread

void Replica::on_keeper_event(KeeperEvent event) {
    if (const auto* taken = std::get_if<CheckpointTaken>(&event)) {
        spdlog::info("event=checkpoint height={} root={}", taken->root.height.value, taken->root.root.short_hex());
        node_.checkpoint_ready(taken->root);
    } else if (const auto* damaged = std::get_if<StateDamaged>(&event)) {
        lose_state(damaged->why);
    } else if (auto* ask = std::get_if<AskPeer>(&event)) {
        if (!node_.standing().has_left()) {  // G10: it is given nothing any more
            send(ask->to, node_.frame_for(ask->to, std::move(ask->request)));
        }
    } else if (auto* answer = std::get_if<AnswerPeer>(&event)) {
        node_.state_served(answer->to, std::move(answer->chunk));
    } else if (auto* to_client = std::get_if<AnswerClient>(&event)) {
        admin_.reply(std::move(*to_client));
    } else if (auto* whole = std::get_if<StateRebuilt>(&event)) {
        recovery_.rebuilt = std::move(*whole);
        watch_state();
    }
}

void Replica::lose_state(const std::string& why) {
    if (!node_.stance().state_lost.empty()) {
        return;
    }
    spdlog::error("event=state_lost why=\"{}\"", why);
    begin_input();
    node_.state_lost(why);
    watch_state();
}

void Replica::watch_state() {
    const consensus::Stance now = node_.stance();
    if (!now.state_lost.empty() && !std::exchange(recovery_.loss_told, true)) {
        spdlog::warn("event=recovering why=\"{}\"", now.state_lost);
        workers_.background.submit(LoseState{now.state_loss});
    }
    if (!now.state_lost.empty() && !recovery_.loss_marked) {
        mark_loss({now.state_lost, now.state_loss});
    }
    // S5, D4: nothing goes from the log that the state on disk may still need.
    if (workers_.executor) {
        release_log();
    }
    if (data_.log->wants_append() && workers_.log_writer.waiting() == 0) {
        workers_.log_writer.write({});
    }
    if (recovery_.rebuilt && !workers_.log_writer.waits_for_room()) {
        install(*std::exchange(recovery_.rebuilt, std::nullopt));
    }
}

void Replica::release_log() {
    const bool roomy = !disk_watch_.refuses_writes() && disk_use_.log_bytes < config::log_quota_of(cluster_) / 2;
    const consensus::Height below = recovery_.log_release.below(consensus::Height(workers_.executor->durable_height()),
                                                                roomy, monotonic_us() / 1'000);
    if (below > recovery_.log_released) {
        recovery_.log_released = below;
        data_.log->release_below(below);
    }
}

// On a full disk the next watch_state() tries again.
void Replica::mark_loss(const consensus::StateLost& loss) {
    StateFolder folder(state_setup(cluster_, data_.path, data_.disk_faults));
    const Result<void> marked = StateRecovery::record_loss(folder, data_.state.generation, loss);
    if (!marked && marked.error().code != Errc::disk_full) {
        fatal(fatal_code_of(marked.error().code),
              "it cannot be noted that the state must not be used: " + marked.error().message);
    }
    recovery_.loss_marked = marked.has_value();
}

// Once a second: what of the log is damaged, and what was repaired.
void Replica::watch_log(const DiskUse& use) {
    if (!use.log_damaged.empty() || recovery_.log_damage_told) {
        begin_input();
        node_.log_damaged(use.log_damaged);
        recovery_.log_damage_told = !use.log_damaged.empty();
    }
    alarms_.raise("log_damage", !use.log_damaged.empty(),
                  "blocks of the consensus log are damaged: they are fetched again from the other replicas");
    const kvstore::LogRepairs before = std::exchange(recovery_.log_repairs, use.log_repairs);
    if (before.blocks != recovery_.log_repairs.blocks || before.records != recovery_.log_repairs.records) {
        spdlog::info("event=log_repaired blocks={} records={} blocks_left={}",
                     recovery_.log_repairs.blocks - before.blocks, recovery_.log_repairs.records - before.records,
                     use.log_damaged.size());
    }
}

// Everything that was handed to the log is on disk, and the node knows.
void Replica::drain_log() {
    hand_over_writes();
    while (true) {
        workers_.log_writer.flush();
        const auto ids = workers_.durable.take();
        if (ids.empty()) {
            return;
        }
        node_.persisted(ids.back());
    }
}

void Replica::install(StateRebuilt rebuilt) {
    begin_input();
    drain_log();
    workers_.abandon_state();
    const consensus::Height checkpoint = rebuilt.from.checkpoint.height;
    StateFolder folder(state_setup(cluster_, data_.path, data_.disk_faults));
    const auto recovered = StateRecovery::install(std::move(rebuilt), data_.state, *data_.log, folder, data_.witness);
    if (!recovered) {
        fatal(fatal_code_of(recovered.error().code), recovered.error().message);
    }
    if (auto found = data_.log->evidence()) {
        evidence_.replace(std::move(*found));
    }
    clients_.set_clients(data_.state.machine->clients());
    workers_.open_state(data_.state);
    workers_.background.submit(KeepState{data_.state.generation, std::move(data_.state.checkpoints)});
    recovery_.loss_told = recovery_.loss_marked = false;
    ++recovery_.installed;
    alarms_.clear("state");
    spdlog::info("event=state_installed checkpoint={} generation={} executed={} committed={}", checkpoint.value,
                 data_.state.generation, recovered->executed.value, recovered->committed.height.value);
    node_.restart(*recovered, evidence_.proofs_by_place());
}

}  // namespace loyal::replica
