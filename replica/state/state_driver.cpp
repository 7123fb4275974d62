#include "replica/state/state_driver.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/limits.h"

namespace loyal::replica {

Error recovering_error() {
    return {Errc::unavailable, "this replica is recovering its state"};
}

StateDriver::StateDriver(kvstore::StateMachine& machine, ExecutionPort& port, const FlushLimits& limits)
    : machine_(machine), port_(port), limits_(limits), last_freeze_us_(port.monotonic_us()) {}

void StateDriver::state_failed(const char* what, const Error& error) const {
    const Error explained{error.code, std::string(what) + ": " + error.message};
    if (error.code == Errc::corrupted) {
        port_.state_corrupt(explained);
    } else {
        port_.exit_with(explained);
    }
}

// ---- Blocks and requests

std::optional<kvstore::ExecutedBlock> StateDriver::execute(const consensus::Block& block, kvstore::Changes changes,
                                                           ExecutionWitness* witness) {
    Result<kvstore::ExecutedBlock> executed = execute_before(witness, machine_, block, changes);
    if (!executed) {
        state_failed("cannot execute a committed block", executed.error());
        return std::nullopt;
    }
    last_executed_us_ = port_.monotonic_us();
    return std::move(*executed);
}

// A read changes nothing, so an I/O error fails only that request.
template <class Lookup>
auto StateDriver::guarded_read(const Lookup& lookup) const -> decltype(lookup()) {
    if (port_.has_failed()) {
        return std::unexpected(recovering_error());
    }
    auto result = lookup();
    if (!result && result.error().code == Errc::corrupted) {
        state_failed("cannot read the state", result.error());
        return std::unexpected(recovering_error());
    }
    return result;
}

Result<kvstore::AdmissionResult> StateDriver::admit(const consensus::Envelope& envelope) const {
    return guarded_read([&] { return machine_.admit(envelope); });
}

Result<kvstore::ReadAnswer> StateDriver::read(const consensus::ClientId& client, const wire::Read& request,
                                              const kvstore::ReadCancel& cancel) const {
    const std::size_t bytes_max = request.result_bytes_max == 0 ? SIZE_MAX : request.result_bytes_max;
    return guarded_read(
        [&] { return machine_.read_versions(client, request.query, request.want_result ? bytes_max : 0, cancel); });
}

Result<kvstore::ChangePage> StateDriver::changes(const kvstore::ChangeQuery& query) const {
    return guarded_read([&] { return machine_.changes(query); });
}

// ---- Flushing

std::size_t StateDriver::overlay_bytes_max() const {
    return limits_.overlay_bytes_max != 0 ? limits_.overlay_bytes_max : machine_.flush_policy().overlay_bytes_max;
}

// When disk space is low, a compaction must reach the store soon, so no flush is postponed.
std::uint64_t StateDriver::freeze_deadline_us() const {
    const std::uint64_t soon_us = limits_.freeze_ms * 1'000;
    if (!machine_.flush_policy().is_postponed || port_.is_sparing()) {
        return last_freeze_us_ + soon_us;
    }
    return std::min(last_executed_us_ + soon_us, last_freeze_us_ + limits_.postponed_freeze_ms * 1'000);
}

std::optional<std::uint64_t> StateDriver::next_freeze_us() const {
    if (is_flushing_ || is_halted() || machine_.overlay_bytes() == 0) {
        return std::nullopt;
    }
    return std::max(freeze_deadline_us(), port_.monotonic_us());
}

bool StateDriver::is_freeze_due() const {
    const std::size_t bytes = machine_.overlay_bytes();
    return machine_.freeze_due() || bytes >= std::min(limits_.freeze_bytes, machine_.flush_policy().batch_bytes) ||
           machine_.bulk_bytes() >= limits_.bulk_freeze_bytes ||
           (bytes > 0 && port_.monotonic_us() >= freeze_deadline_us());
}

void StateDriver::freeze_if_due() {
    if (!is_flushing_ && !is_halted() && is_freeze_due()) {
        freeze();
    }
}

// A checkpoint is always synced, because the log is truncated only below the durable state (D4).
void StateDriver::freeze() {
    last_freeze_us_ = port_.monotonic_us();
    const bool at_checkpoint = machine_.freeze_due();
    if (machine_.freeze()) {
        is_flushing_ = true;
        const bool is_synced = ++freezes_ % limits_.sync_every == 0 || at_checkpoint;
        port_.start_flush(is_synced ? kvstore::Durability::synced : kvstore::Durability::lazy);
    }
}

// On a full disk the transaction is rolled back; the log still has the unflushed blocks. Before it gives up, the flush
// is repeated without the old values that checkpoints keep.
Flushed StateDriver::flush(kvstore::Durability durability, bool is_retry) const {
    for (bool sparing = is_retry || port_.is_sparing();; sparing = true) {
        const Result<void> done = machine_.write_frozen(durability, sparing);
        if (done) {
            return Flushed::whole;
        }
        if (done.error().code != Errc::disk_full) {
            state_failed("cannot write the state store", done.error());
            return Flushed::never;
        }
        if (port_.is_stopping() || port_.has_failed()) {
            return Flushed::never;
        }
        if (sparing) {
            return Flushed::no_space;
        }
    }
}

// A delete needs space for the value that it moves into the history, unless a compaction drops that value. Thawing
// keeps a later compaction from being blocked behind the delete.
void StateDriver::flushed(Flushed result) {
    is_flushing_ = false;
    switch (result) {
        case Flushed::whole: machine_.drop_frozen(); break;
        case Flushed::never: is_abandoned_ = true; break;
        case Flushed::no_space:
            machine_.thaw();
            if (!port_.has_failed()) {
                freeze();
            }
            break;
    }
}

}  // namespace loyal::replica
