// StateDriver makes the executor's decisions: when the unflushed changes (the overlay) are frozen, whether their flush
// is synced, when execution must wait for a flush, and what follows from a full disk or a corrupt state. It has no
// threads or clock of its own, so both Executor and the simulator run it.
//
// It is in one of three states:
// - Collecting. execute() adds to the overlay, until freeze_if_due() freezes it and calls ExecutionPort::start_flush().
// - Flushing. The owner calls flush() and then flushed(), which returns to collecting, or starts a larger flush if the
//   disk was full. Meanwhile execute() continues, unless awaits_checkpoint() or is_overfull() is true.
// - Halted, after an abandoned flush or a failure of the state. This state is final.
//
// Threading: flush() may run on a second thread. All other calls must be serialized, like those of the state machine.
#pragma once

#include <optional>

#include "kvstore/state/machine/state_machine.h"
#include "replica/state/execution_witness.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct FlushLimits {
    std::size_t freeze_bytes = SIZE_MAX;  // Lowers FlushPolicy::batch_bytes.
    std::uint64_t freeze_ms = 2'000;
    // Replaces `freeze_ms` under load if FlushPolicy::is_postponed is set. It bounds the replay after a crash.
    std::uint64_t postponed_freeze_ms = 30'000;
    // A batch of mostly large values gains little from growing further (StateMachine::bulk_bytes()).
    std::size_t bulk_freeze_bytes = 4U << 20U;
    // Maximum size of the unflushed changes in memory; 0 selects that of the FlushPolicy.
    std::size_t overlay_bytes_max = 0;
    // An unsynced flush can be lost in a power failure. Syncing every Nth flush bounds the replay at startup.
    std::uint64_t sync_every = 8;
};

// What a StateDriver needs from its owner. StateDriver::flush() may call any method except start_flush().
class ExecutionPort {
 public:
    virtual ~ExecutionPort() = default;
    [[nodiscard]] virtual std::uint64_t monotonic_us() const = 0;
    [[nodiscard]] virtual bool is_sparing() const = 0;  // True while the disk is nearly full.
    [[nodiscard]] virtual bool is_stopping() const = 0;
    // Returns true after state_corrupt(), and once the state is being discarded for another reason.
    [[nodiscard]] virtual bool has_failed() const = 0;
    // Asks the owner to call StateDriver::flush() later, and to pass its result to StateDriver::flushed().
    virtual void start_flush(kvstore::Durability durability) = 0;
    virtual void state_corrupt(const Error& error) = 0;
    virtual void exit_with(const Error& error) = 0;  // The process must exit (protocol rule D4).
};

enum class Flushed : std::uint8_t {
    whole,
    // The disk is full. The owner repeats the flush when there may be space. If StateMachine::may_thaw() is true, it
    // calls flushed() instead, so that the next flush includes the later changes that free space.
    no_space,
    never,  // The flush was abandoned: the owner stopped while the disk was full, or the state is corrupt.
};

// Returns the error for a request that a replica cannot serve because its state is lost.
[[nodiscard]] Error recovering_error();

class StateDriver {
 public:
    // `machine` and `port` must outlive this object.
    StateDriver(kvstore::StateMachine& machine, ExecutionPort& port, const FlushLimits& limits);

    // ---- Blocks and requests. Once the state is corrupt, requests fail with Errc::unavailable.
    // Returns nullopt if the execution failed. Neither is_halted() nor awaits_checkpoint() may be true.
    [[nodiscard]] std::optional<kvstore::ExecutedBlock> execute(const consensus::Block& block, kvstore::Changes changes,
                                                                ExecutionWitness* witness);
    [[nodiscard]] Result<kvstore::AdmissionResult> admit(const consensus::Envelope& envelope) const;
    [[nodiscard]] Result<kvstore::ReadAnswer> read(const consensus::ClientId& client, const wire::Read& request,
                                                   const kvstore::ReadCancel& cancel = {}) const;
    [[nodiscard]] Result<kvstore::ChangePage> changes(const kvstore::ChangeQuery& query) const;

    // Returns true if no more blocks are executed or flushed. The log still has them.
    [[nodiscard]] bool is_halted() const { return is_abandoned_ || port_.has_failed(); }
    // Returns true if the next block must wait for the running flush, because a batch ends exactly at a checkpoint.
    [[nodiscard]] bool awaits_checkpoint() const { return !is_halted() && machine_.freeze_due(); }
    // Returns true if execution must wait for the running flush, because the disk is slower than the cluster.
    [[nodiscard]] bool is_overfull() const { return is_flushing_ && machine_.overlay_bytes() > overlay_bytes_max(); }
    [[nodiscard]] std::size_t overlay_bytes_max() const;

    // ---- Flushing. Call freeze_if_due() after execute(), after flushed(), and at next_freeze_us().
    void freeze_if_due();
    [[nodiscard]] bool is_freeze_due() const;
    // Returns nullopt if only a block or the end of a flush can make a freeze due.
    [[nodiscard]] std::optional<std::uint64_t> next_freeze_us() const;
    [[nodiscard]] std::uint64_t last_freeze_us() const { return last_freeze_us_; }
    [[nodiscard]] bool is_flushing() const { return is_flushing_; }
    // Writes the frozen changes to the store. `is_retry` is true if the last call returned Flushed::no_space.
    [[nodiscard]] Flushed flush(kvstore::Durability durability, bool is_retry) const;
    void flushed(Flushed result);

    // Handles an error of the store. Corruption is repaired from the other replicas, and any other error is fatal.
    void state_failed(const char* what, const Error& error) const;

 private:
    template <class Lookup>
    [[nodiscard]] auto guarded_read(const Lookup& lookup) const -> decltype(lookup());
    [[nodiscard]] std::uint64_t freeze_deadline_us() const;
    void freeze();

    kvstore::StateMachine& machine_;
    ExecutionPort& port_;
    const FlushLimits limits_;
    std::uint64_t last_freeze_us_, last_executed_us_ = 0;
    std::uint64_t freezes_ = 0;
    bool is_flushing_ = false;   // True from ExecutionPort::start_flush() until flushed().
    bool is_abandoned_ = false;  // True after Flushed::never.
};

}  // namespace loyal::replica
