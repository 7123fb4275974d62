// The decisions about a replica's state that are made outside the executor (protocol rules S2 to S6). They need no
// threads or clock, so both loyald and the simulator run them.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/state/reclaimer.h"
#include "kvstore/transfer/log_release.h"
#include "replica/state/state_recovery.h"

namespace loyal::replica {

// Receives the events of a StateUpkeep. It is called from inside that object's methods and must not call back into
// them.
class UpkeepListener {
 public:
    virtual ~UpkeepListener() = default;
    virtual void root_ready(const kvstore::StateRoot& root) = 0;
    // Reports corruption, once per state, and not if the state is already lost.
    virtual void damage_found(const std::string& why) = 0;
    virtual void exit_with(const Error& error) = 0;  // The process must exit (protocol rule D4).
    // Observes every error, including those after which the step is merely repeated.
    virtual void upkeep_failed(const Error& /*error*/) {}
};

// StateUpkeep takes the checkpoints of the active state, serves them, scrubs the state and reclaims its space. It stops
// when the state is corrupt or lost. In loyald, StateKeeper paces it on the background thread.
class StateUpkeep {
 public:
    // All references must outlive this object.
    StateUpkeep(StateRecovery& recovery, UpkeepListener& listener);

    // Calls StateRecovery::adopt(). The roots that `checkpoints` already has are not reported, because the core
    // received them when it started.
    void adopt(std::uint64_t generation, std::shared_ptr<kvstore::Store> store,
               std::unique_ptr<kvstore::Checkpoints> checkpoints);
    // Returns the active state's checkpoints, or null if the state is corrupt or lost.
    [[nodiscard]] kvstore::Checkpoints* usable() const { return is_damaged_ ? nullptr : recovery_.maintained(); }
    [[nodiscard]] consensus::Height newest_root() const { return newest_root_; }
    // Returns true if the oldest kept checkpoint, normally the stable one, was evicted at the last step.
    [[nodiscard]] bool is_checkpoint_evicted() const { return is_checkpoint_evicted_; }
    [[nodiscard]] kvstore::Reclaimer& reclaimer() { return reclaimer_; }

    void stable(consensus::Height height);
    [[nodiscard]] consensus::StateChunk serve(const consensus::StateRequest& request);
    // Returns the proof of the newest certified checkpoint whose state this replica can serve.
    [[nodiscard]] std::optional<consensus::CheckpointProof> newest_proof() const;

    enum class Work : std::uint8_t { more, done, failed };
    // Does one step toward computing or deleting a checkpoint, and reports new roots. Fails if usable() is null. The
    // next two methods have a lower priority: call them only after Work::done, and while usable() is not null.
    [[nodiscard]] Work take_checkpoints(std::size_t records_max);
    // Verifies the next records. Returns nullopt after an error.
    [[nodiscard]] std::optional<kvstore::Checkpoints::ScrubStep> scrub(std::size_t records_max);
    // Calls Reclaimer::step(), and returns true if that has more to do.
    [[nodiscard]] bool reclaim(consensus::Height log_erased, kvstore::Reclaimer::Clock::time_point now);

    // After a failed read, only corruption has consequences. After a failed write, an I/O error is fatal too.
    void read_failed(const Error& error);
    void write_failed(const Error& error);

 private:
    StateRecovery& recovery_;
    UpkeepListener& listener_;
    std::weak_ptr<kvstore::Store> store_;  // `recovery_` decides when the store is closed.
    kvstore::Reclaimer reclaimer_;
    consensus::Height newest_root_;  // Height of the highest checkpoint that the core has received.
    bool is_damaged_ = false;
    bool is_checkpoint_evicted_ = false;
};

// StateSupervisor decides when a lost state is discarded and marked, when its replacement is installed, and how far the
// log is truncated. In loyald, StorageManager polls it on the event loop.
class StateSupervisor {
 public:
    // Acts on the core's verdict, in which an empty `loss.why` means that the state is usable. For a lost state, it
    // calls `discard` once, which must stop the executor and then call StateRecovery::lose(). It also marks the state
    // on disk; if the disk is full, the next call tries again. After an error, the process must exit.
    [[nodiscard]] Result<void> follow_core(const consensus::StateLost& loss, StateStorage& storage,
                                           std::uint64_t generation, const std::function<void()>& discard);

    void rebuilt(StateRebuilt state) { rebuilt_ = std::move(state); }
    // Returns the state that the caller must now pass to StateRecovery::install(), if there is one. The installation
    // writes to the log, so it waits while `log_is_blocked`.
    [[nodiscard]] std::optional<StateRebuilt> take_rebuilt(bool log_is_blocked);

    [[nodiscard]] kvstore::LogRelease& log_release() { return log_release_; }
    struct LogNeeds {
        consensus::Height durable;  // The height that the state on disk has reached.
        bool has_space = true;
        bool is_erasing = false;
        // A log of up to this size is cheaper for a lagging peer than a state transfer.
        std::uint64_t useful_bytes = 0;
    };
    // Truncates the log as far as the state and the peers allow (S5, D4). Do not call it for a discarded state.
    void release_log(kvstore::ConsensusLog& log, const LogNeeds& needs, std::uint64_t now_ms);

 private:
    std::optional<StateRebuilt> rebuilt_;
    bool is_discarded_ = false, is_marked_ = false;
    kvstore::LogRelease log_release_;
    consensus::Height log_released_;
};

}  // namespace loyal::replica
