// PeerBans temporarily bans keys that send invalid messages. Each invalid message is a strike, and one strike expires
// every ten seconds. The third strike bans the key for one second, and each further ban lasts twice as long, up to a
// minute. Memory is bounded by the number of known keys. Single-threaded.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>

#include "crypto/signature.h"

namespace loyal::replica {

class PeerBans {
 public:
    using Clock = std::chrono::steady_clock;
    static constexpr int strikes_max = 3;
    static constexpr std::chrono::seconds forgiven_after{10};
    static constexpr std::chrono::seconds first_ban{1};
    static constexpr std::chrono::seconds ban_max{60};
    // Time without a ban after which a key's earlier bans are forgotten. Each ban lasts twice as long as the previous
    // one, but after this time the next ban has the initial duration again.
    static constexpr std::chrono::seconds forgotten_after{10 * ban_max};

    // Records an invalid message from this key. Returns true if the key has just been banned and its connection must be
    // closed.
    [[nodiscard]] bool strike(const crypto::PublicKey& who, Clock::time_point now) {
        if (!records_.contains(who) && records_.size() >= pruned_from) {
            std::erase_if(records_, [now](const auto& entry) {
                return now - std::max(entry.second.last_forgiven, entry.second.banned_until) > forgotten_after;
            });
        }
        Record& record = records_[who];
        forgive(record, now);
        if (++record.strikes < strikes_max) {
            return false;
        }
        record.strikes = 0;
        record.banned_until = now + record.next_ban;
        record.next_ban = std::min<Clock::duration>(record.next_ban * 2, ban_max);
        return true;
    }
    [[nodiscard]] bool banned(const crypto::PublicKey& who, Clock::time_point now) const {
        return remaining(who, now) > Clock::duration::zero();
    }
    // Returns how much longer the key is banned, or zero.
    [[nodiscard]] Clock::duration remaining(const crypto::PublicKey& who, Clock::time_point now) const {
        const auto found = records_.find(who);
        return (found == records_.end() ? now : std::max(now, found->second.banned_until)) - now;
    }
    // Ends the key's ban, and discards its strikes and earlier bans.
    void lift(const crypto::PublicKey& who) { records_.erase(who); }

 private:
    // An organization can register and remove keys forever, so old records are erased once there are this many.
    static constexpr std::size_t pruned_from = 256;
    struct Record {
        int strikes = 0;
        Clock::time_point last_forgiven;
        Clock::duration next_ban = first_ban;
        Clock::time_point banned_until;
    };
    static void forgive(Record& record, Clock::time_point now) {
        while (record.strikes > 0 && now - record.last_forgiven >= forgiven_after) {
            --record.strikes;
            record.last_forgiven += forgiven_after;
        }
        if (record.strikes == 0) {
            record.last_forgiven = now;
        }
        if (now - record.banned_until > forgotten_after) {
            record.next_ban = first_ban;
        }
    }

    std::map<crypto::PublicKey, Record> records_;
};

}  // namespace loyal::replica
