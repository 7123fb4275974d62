// AwaitedRequests keeps the primary's batch of inputs open (rule N8) until the verifier has returned the requests that
// had already arrived when the batch would have ended. They then go into the block that the batch proposes. If the
// verifier has to wait for a core, that makes fewer and larger blocks, which saves CPU time. Runs on the event loop.
//
// One party alone gains nothing from the wait, because it batches its own operations, so it is not awaited.
// A flood cannot prolong the wait: later requests, long ones and those of a party with a backlog are not awaited.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <vector>

#include "replica/shares/account.h"

namespace loyal::replica {

class AwaitedRequests {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::milliseconds wait_max{3};  // Below the 5 ms that T7 allows any primary.
    static constexpr std::size_t request_bytes_max = std::size_t{16} << 10U, party_inputs_max = 3;

    // The request is awaited until its charge is released.
    void add(const ChargePtr& charge, std::size_t bytes) {
        const Payer& payer = charge->payer();
        if (!deadline_ && bytes <= request_bytes_max && payer.account->own.inputs <= party_inputs_max) {
            has_several_parties_ = has_several_parties_ || (!charges_.empty() && payer.principal.party != last_party_);
            last_party_ = payer.principal.party;
            charges_.push_back(charge);
        }
    }
    // Returns the time until which the batch stays open, or nullopt if it must end now.
    [[nodiscard]] std::optional<Clock::time_point> wait_until(Clock::time_point now) {
        std::erase_if(charges_, [](const auto& charge) { return charge.expired(); });
        deadline_ = deadline_.value_or(now + wait_max);
        if (!has_several_parties_ || charges_.empty() || now >= *deadline_) {
            has_several_parties_ = false;
            charges_.clear();
            deadline_.reset();
        }
        return deadline_;
    }

 private:
    std::vector<std::weak_ptr<const Charge>> charges_;
    consensus::Party last_party_;
    bool has_several_parties_ = false;
    std::optional<Clock::time_point> deadline_;
};

}  // namespace loyal::replica
