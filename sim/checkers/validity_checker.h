// ValidityChecker: checks that every committed block passed a correct replica's validation of proposals (rule N3). It
// makes two independent checks:
// - Some correct replica accepted the block as a proposal, in the view in which it was proposed, and logged that.
//   Obtaining the block through a view change or a commit certificate does not count.
// - The block meets those validation rules that can be verified from the committed chain alone.
// It also checks the content of each block when a correct replica first accepts it, even if the block never commits.
// The checker reads only log records and blocks. It shares no logic with the consensus core or the message verifier.
#pragma once

#include <algorithm>
#include <map>
#include <unordered_map>
#include <vector>

#include "consensus/input_effect.h"
#include "consensus/membership.h"
#include "sim/checkers/signing_ledger.h"

namespace loyal::sim {

class ValidityChecker {
 public:
    // Creates a checker. `signatures` must outlive it. `precision_ms` is the maximum clock skew between replicas that
    // the protocol assumes (protocol rule H2).
    ValidityChecker(const crypto::SignatureVerifier& signatures, std::uint64_t precision_ms)
        : signatures_(signatures), precision_ms_(precision_ms) {}

    // ---- Functions through which the simulation reports what correct replicas did
    // Notes the log records that a replica made durable. `replica` is any number that identifies it for the whole run.
    // If `has_true_state` is true, the blocks that the replica accepted with these records are checked.
    Finding durable(std::size_t replica, const std::vector<consensus::LogRecord>& records, bool has_true_state = false);
    // Checks a checkpoint's root against the blocks that were accepted with a root for that checkpoint.
    [[nodiscard]] Finding root_computed(const consensus::StateRoot& root);
    void clock_read(std::uint64_t wall_ms) { latest_clock_ms_ = std::max(latest_clock_ms_, wall_ms); }

    // Checks a committed block. Call it once per height, in order. `membership` is the membership of the block's epoch,
    // and `digest` is the state digest after the block. `is_extra_checkpoint` is what its execution reported (S8).
    [[nodiscard]] Finding committed(const consensus::Membership& membership, const consensus::Block& block,
                                    const crypto::Digest& digest, bool is_extra_checkpoint = false);
    [[nodiscard]] std::uint64_t extra_checkpoints() const { return extra_checkpoints_; }

 private:
    struct Stored {
        consensus::Header header;
        // The primary's signature on the block, taken from the first copy that any replica logged. Later copies may
        // lack it, because a block that is fetched with its commit certificate needs no signature.
        crypto::Signature signature;
        bool repeats_envelope = false;
        bool accepted = false, checked = false;
    };
    struct ReplicaLog {
        std::map<consensus::View, consensus::Height> bases;
        consensus::Height committed;
    };

    [[nodiscard]] Finding accept(const ReplicaLog& log, const consensus::Prepared& head, bool checks);
    [[nodiscard]] const char* check_accepted(const Stored& block);
    // These two functions check a block's content and its position in the chain. Each returns a description of the
    // violated rule, or null if the block is valid.
    [[nodiscard]] const char* check_content(const consensus::Membership& membership,
                                            const consensus::Block& block) const;
    [[nodiscard]] const char* check_position(const consensus::Membership& membership,
                                             const consensus::Header& header) const;

    const crypto::SignatureVerifier& signatures_;
    std::uint64_t precision_ms_;
    std::uint64_t latest_clock_ms_ = 0;  // The latest wall-clock time that any correct replica has read so far, in ms.
    std::unordered_map<crypto::Digest, Stored> blocks_;
    std::map<std::size_t, ReplicaLog> logs_;
    std::map<consensus::Height, crypto::Digest> roots_;  // The first root of each checkpoint, computed or accepted.
    consensus::Header parent_;  // Header of the last committed block, which is the parent of the next block to check.
    consensus::Height extra_checkpoint_;  // The height of the last extra checkpoint, or 0.
    std::uint64_t extra_checkpoints_ = 0;
    bool keeps_regular_ = false;  // True if no extra checkpoint may replace the last regular one.
    // The state digest after each committed block, indexed by height. Entry 0 is unused.
    std::vector<crypto::Digest> digests_{crypto::Digest()};
};

}  // namespace loyal::sim
