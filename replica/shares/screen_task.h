// The task with which RelayQueues has the executor screen a backlog of relays.
#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "consensus/envelope.h"
#include "replica/shares/account.h"

namespace loyal::replica {

// A relayed envelope whose signature is not verified yet.
struct ScreenedEnvelope {
    explicit ScreenedEnvelope(consensus::Envelope unverified) : envelope(std::move(unverified)) {}
    const consensus::Envelope envelope;
    std::atomic<bool> is_obsolete{false};
};

// Marks the envelopes that fail the admission check as obsolete. It has no other result.
struct ScreenTask {
    std::vector<std::shared_ptr<ScreenedEnvelope>> envelopes;
    ChargePtr charge = nullptr;
};

}  // namespace loyal::replica
