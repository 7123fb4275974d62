// ValidityChecker: every committed block passed rule N3 at a correct replica. Two independent checks:
//  - Some correct replica durably accepted the block as a proposal of the block's own view. A block that a replica only
//    took as the base of a view, or learned from a commit certificate, does not count.
//  - The committed block meets the conditions of N3 that can be decided from the committed chain alone.
// The checker reads log records and blocks only; it shares no decision with the core or the verifier.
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
    // `signatures` outlives the checker. `precision_ms` is PRECISION of rule H2.
    ValidityChecker(const crypto::SignatureVerifier& signatures, std::uint64_t precision_ms)
        : signatures_(signatures), precision_ms_(precision_ms) {}

    // ---- Observations of correct replicas
    // `replica` is any number that identifies one replica for the whole run.
    void durable(std::size_t replica, const std::vector<consensus::LogRecord>& records);
    void clock_read(std::uint64_t wall_ms) { latest_clock_ms_ = std::max(latest_clock_ms_, wall_ms); }

    // Call once per height, in order. `membership` is that of the block's epoch, `digest` that of the state after it.
    [[nodiscard]] Finding committed(const consensus::Membership& membership, const consensus::Block& block,
                                    const crypto::Digest& digest);

 private:
    struct Stored {
        consensus::View view;
        crypto::Digest parent;
        crypto::Signature signature;  // of the first stored copy: one fetched under a commit certificate needs none
        bool accepted = false;
    };
    struct ReplicaLog {
        std::map<consensus::View, consensus::Height> bases;
        consensus::Height committed;
    };

    void accept(const ReplicaLog& log, const consensus::Prepared& head);
    // Both return the condition that the block violates, or null.
    [[nodiscard]] const char* check_content(const consensus::Membership& membership,
                                            const consensus::Block& block) const;
    [[nodiscard]] const char* check_position(const consensus::Membership& membership,
                                             const consensus::Header& header) const;

    const crypto::SignatureVerifier& signatures_;
    std::uint64_t precision_ms_;
    std::uint64_t latest_clock_ms_ = 0;  // the highest reading of any correct replica's clock
    std::unordered_map<crypto::Digest, Stored> blocks_;
    std::map<std::size_t, ReplicaLog> logs_;
    consensus::Header parent_;                               // the last committed block
    std::vector<crypto::Digest> digests_{crypto::Digest()};  // of the state, by height; unused at height 0
};

}  // namespace loyal::sim
