// VerifiedEnvelopes remembers the envelopes that were verified last. The primary can get one envelope from its client
// and from every backup replica (rule C2), but the backup replicas allow it the time for only one verification (T7).
//
// Entries are found by digest, which does not cover the signature, because a client can make any number of valid
// signatures. The caller must therefore continue with the envelope that was found, not with its copy. Thread-safe.
#pragma once

#include <deque>
#include <map>
#include <mutex>
#include <optional>

#include "consensus/envelope.h"
#include "crypto/verified.h"

namespace loyal::replica {

class VerifiedEnvelopes {
 public:
    using Entry = crypto::Verified<consensus::Envelope>;
    // Hashing a larger envelope takes longer than verifying its signature.
    static constexpr std::size_t envelope_bytes_max = std::size_t{64} << 10U;
    static constexpr std::size_t entries_max = 512, bytes_max = std::size_t{4} << 20U;

    [[nodiscard]] std::optional<Entry> find(const crypto::Digest& digest) const {
        const std::lock_guard lock(mutex_);
        const auto found = entries_.find(digest);
        return found == entries_.end() ? std::nullopt : std::optional(found->second);
    }

    void add(const Entry& envelope) {
        const std::lock_guard lock(mutex_);
        if (envelope->owner->size() > envelope_bytes_max || !entries_.emplace(envelope->digest, envelope).second) {
            return;
        }
        order_.push_back(envelope->digest);
        bytes_ += envelope->owner->size();
        while (order_.size() > entries_max || bytes_ > bytes_max) {
            bytes_ -= entries_.extract(order_.front()).mapped()->owner->size();
            order_.pop_front();
        }
    }

 private:
    mutable std::mutex mutex_;
    std::map<crypto::Digest, Entry> entries_;
    std::deque<crypto::Digest> order_;  // Oldest first.
    std::size_t bytes_ = 0;
};

}  // namespace loyal::replica
