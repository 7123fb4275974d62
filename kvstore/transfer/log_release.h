// LogRelease decides how far this replica's consensus log may be truncated (protocol.md S5). That is normally up to the
// newest stable checkpoint, once the local state has durably reached it. However, the log is not truncated past a
// checkpoint that a peer is fetching, because that peer will need the following blocks. Without them it would have to
// fetch a newer checkpoint, and under load it might never catch up. The delay is bounded in time and in blocks, so a
// peer cannot block truncation for long just by sending requests. The class does no I/O and is not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "consensus/types.h"

namespace loyal::kvstore {

class LogRelease {
 public:
    // How long after a peer's last state transfer request the log still keeps the blocks that the peer will need.
    static constexpr std::uint64_t kept_ms = 10'000;
    // Maximum number of blocks below the stable checkpoint that the log keeps for a peer that is fetching an older
    // checkpoint.
    static constexpr std::uint64_t kept_blocks = 2'048;

    void stable(consensus::Height checkpoint) { stable_ = std::max(stable_, checkpoint); }
    [[nodiscard]] consensus::Height stable() const { return stable_; }
    // Records that `peer` requested part of `checkpoint`. `now_ms` is a monotonic time.
    void request_received(consensus::ReplicaIndex peer, consensus::Height checkpoint, std::uint64_t now_ms) {
        requests_[peer] = {checkpoint, now_ms};
    }
    // Returns the height below which the log may be truncated; the result never decreases. `durable` is the height that
    // the local state has durably reached. If `has_disk_space` is false, disk space is low and no blocks are kept for
    // peers.
    [[nodiscard]] consensus::Height below(consensus::Height durable, bool has_disk_space, std::uint64_t now_ms);

 private:
    struct PeerRequest {
        consensus::Height checkpoint;
        std::uint64_t at_ms = 0;
    };
    consensus::Height stable_, released_;
    std::map<consensus::ReplicaIndex, PeerRequest> requests_;
};

}  // namespace loyal::kvstore
