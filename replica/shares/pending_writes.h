// PendingWrites keeps each admitted envelope on its sender's account until it is executed, so that a party cannot queue
// seconds of work for the cluster before it is charged for any of it. An envelope counts for a second at most, because
// it may never be executed, and a cluster without a quorum must still serve its sender's other requests. Runs on the
// event loop.
#pragma once

#include <chrono>
#include <map>
#include <tuple>

#include "base/limits.h"
#include "consensus/envelope.h"
#include "replica/shares/account.h"

namespace loyal::replica {

class PendingWrites {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds counted_for{1};
    // Twice the quota that a correct backup replica observes (rule C2).
    static constexpr std::size_t relayed_envelopes_max = 128, relayed_bytes_max = 4 * limits::envelope_bytes_max;

    [[nodiscard]] bool contains(const consensus::Envelope& envelope) const {
        return entries_.contains(key_of(envelope));
    }
    // Adds an envelope that its client has sent.
    void add(const consensus::Envelope& envelope, ChargePtr charge, Clock::time_point now = Clock::now()) {
        entries_.try_emplace(key_of(envelope), Entry{now + counted_for, std::move(charge)});
    }
    // Adds an envelope that a peer has relayed. It takes no space in the peer's queue, where it could hold up the votes
    // that it needs. Returns false instead if the peer has relayed twice as much as a correct one does (rule C2).
    [[nodiscard]] bool add_relayed(const consensus::Envelope& envelope, consensus::ReplicaId peer,
                                   Clock::time_point now = Clock::now()) {
        Relayed& relayed = relayed_[peer];
        if (relayed.envelopes >= relayed_envelopes_max || relayed.bytes >= relayed_bytes_max) {
            return false;
        }
        if (entries_.try_emplace(key_of(envelope), Entry{now + counted_for, nullptr, &relayed, envelope.bytes.size()})
                .second) {
            ++relayed.envelopes;
            relayed.bytes += envelope.bytes.size();
        }
        return true;
    }
    // Removes the envelopes that begin with this operation.
    void executed(const consensus::ClientId& client, consensus::SessionId session, consensus::Seq first) {
        const Operation operation{client, session, first};
        for (auto entry = entries_.lower_bound({operation, {}});
             entry != entries_.end() && entry->first.first == operation;) {
            entry = remove(entry);
        }
    }
    void expire(Clock::time_point now) {
        for (auto entry = entries_.begin(); entry != entries_.end();) {
            entry = entry->second.until <= now ? remove(entry) : std::next(entry);
        }
    }

 private:
    using Operation = std::tuple<consensus::ClientId, consensus::SessionId, consensus::Seq>;
    using Key = std::pair<Operation, crypto::Digest>;
    struct Relayed {
        std::size_t envelopes = 0, bytes = 0;
    };
    struct Entry {
        Clock::time_point until;
        ChargePtr charge;
        Relayed* relayed = nullptr;
        std::size_t bytes = 0;
    };
    using Entries = std::map<Key, Entry>;

    [[nodiscard]] static Key key_of(const consensus::Envelope& envelope) {
        return {{envelope.client, envelope.session, envelope.seq0}, envelope.digest};
    }
    Entries::iterator remove(Entries::iterator entry) {
        if (Relayed* relayed = entry->second.relayed) {
            --relayed->envelopes;
            relayed->bytes -= entry->second.bytes;
        }
        return entries_.erase(entry);
    }

    std::map<consensus::ReplicaId, Relayed> relayed_;
    Entries entries_;
};

}  // namespace loyal::replica
