// Cpu: the one core of a simulated replica. Work runs at once in the simulation, and the Cpu adds up what it would have
// cost. The replica's messages and log writes wait until that time has passed, and so does its next batch of inputs.
// The replica signs and verifies through this class, so that no signature escapes the charge.
#pragma once

#include <algorithm>
#include <set>

#include "crypto/signature.h"
#include "sim/devices/cpu_costs.h"
#include "sim/devices/scheduler.h"

namespace loyal::sim {

class Cpu final : public crypto::Signer, public crypto::SignatureVerifier {
 public:
    // All references must outlive this object.
    Cpu(const CpuCosts& costs, const Scheduler& scheduler, const crypto::Signer& key,
        const crypto::SignatureVerifier& verifier)
        : costs_(costs), scheduler_(scheduler), key_(key), verifier_(verifier) {}

    [[nodiscard]] const crypto::PublicKey& public_key() const override { return key_.public_key(); }
    [[nodiscard]] crypto::Signature sign(ByteView message) const override {
        owed_ns_ += costs_.sign_us * ns_per_us;
        return key_.sign(message);
    }
    // As in loyald, a valid signature that was verified recently costs nothing.
    [[nodiscard]] bool verify(const crypto::PublicKey& key, ByteView message,
                              const crypto::Signature& signature) const override {
        const bool is_valid = verifier_.verify(key, message, signature);
        if (costs_.verify_us != 0 && (!is_valid || verified_.insert(signature).second)) {
            owed_ns_ += costs_.verify_us * ns_per_us;
        }
        if (verified_.size() > verified_max) {
            verified_ = {signature};
        }
        return is_valid;
    }
    void charge_message(std::size_t bytes) { owed_ns_ += costs_.message_us * ns_per_us + costs_.byte_ns * bytes; }
    void charge_block() { owed_ns_ += costs_.block_us * ns_per_us; }

    // Starts the work that has been charged so far, and returns the time until it is done.
    TimeUs work() {
        const TimeUs time = owed_ns_ / ns_per_us;
        owed_ns_ %= ns_per_us;
        used_us_ += time;
        idle_from_ = std::max(idle_from_, scheduler_.now()) + time;
        return busy_for();
    }
    // Returns the time until the work that has started is done.
    [[nodiscard]] TimeUs busy_for() const { return idle_from_ - std::min(idle_from_, scheduler_.now()); }
    [[nodiscard]] TimeUs used_us() const { return used_us_ - busy_for(); }

 private:
    static constexpr std::uint64_t ns_per_us = 1'000;
    static constexpr std::size_t verified_max = 8'192;

    CpuCosts costs_;
    const Scheduler& scheduler_;
    const crypto::Signer& key_;
    const crypto::SignatureVerifier& verifier_;
    mutable std::uint64_t owed_ns_ = 0;
    mutable std::set<crypto::Signature> verified_;
    TimeUs idle_from_ = 0, used_us_ = 0;
};

}  // namespace loyal::sim
