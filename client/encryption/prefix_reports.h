// PrefixReports holds the encrypted prefixes that each replica has announced in its WELCOME, and decides from them
// whether a write may leave the client (protocol rule G26). Even a denied write reaches every log, so a client must not
// rely on the replicas' refusal.
//
// The reports are *current* once a quorum has reported, or once the cluster has ordered an operation of this client,
// because a correct replica announces a change before it replies, unless changes exceed its rate limit. They stay
// current while f+1 replicas are connected.
#pragma once

#include <bitset>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "client/api/status.h"
#include "consensus/quorum.h"
#include "kvstore/operation/encrypted_prefixes.h"

namespace loyal::client {

class PrefixReports {
 public:
    explicit PrefixReports(const consensus::Quorum& quorum) : quorum_(quorum), lists_(quorum.n) {}

    // A malformed list counts as no report.
    void report(consensus::ReplicaIndex from, ByteView encoded);
    void disconnected(consensus::ReplicaIndex replica);
    void note_ordered_operation() { is_current_ = reporting_.count() >= quorum_.w; }
    [[nodiscard]] bool is_current() const { return is_current_; }
    // Returns true if every operation may be sent, which is the usual case.
    [[nodiscard]] bool allows_all() const { return is_current_ && nonempty_.none(); }

    struct Screening {
        bool may_send = false;
        std::optional<Bytes> refused_for = {};  // The encrypted prefix. If neither is set, the write has to wait.
    };
    [[nodiscard]] Screening screen(const kvstore::Operation& operation) const;

    // Returns the encrypted prefix of `key`, if enough replicas report one to include a correct replica.
    [[nodiscard]] std::optional<kvstore::EncryptedPrefix> prefix_of(ByteView key) const;
    // Returns the prefixes that f+1 replicas report, in ascending order.
    [[nodiscard]] std::vector<AnnouncedPrefix> announced() const;

 private:
    using Replicas = std::bitset<limits::replicas_max>;

    consensus::Quorum quorum_;
    // By replica index. A list outlives its connection, because it may be the only one from a correct replica.
    std::vector<kvstore::EncryptedPrefixes> lists_;
    Replicas reporting_;  // The replicas that have reported on their present connection.
    Replicas nonempty_;
    bool is_current_ = false;
};

}  // namespace loyal::client
