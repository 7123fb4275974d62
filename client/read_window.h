// ReadWindow bounds the reads that a Session has in flight, by number and by the bytes of their results (protocol rule
// R5). The size of a result is not known in advance, so each read reserves an *allowance*, and replicas send only the
// digest of a result that exceeds it. A small result needs no allowance.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/limits.h"
#include "client/byte_window.h"
#include "client/replica_distances.h"
#include "client/session_types.h"

namespace loyal::client {

// Each lane has its own queue and its own limit, so that reads of one kind do not wait for those of another.
enum class ReadLane : std::uint8_t { large, scan, point };
inline constexpr std::array read_lanes{ReadLane::large, ReadLane::scan, ReadLane::point};

// The allowance that any result fits in.
inline constexpr std::size_t read_allowance_max = limits::frame_bytes_max;

// The part of the window that one read holds or waits for.
struct ReadShare {
    ReadLane lane = ReadLane::point;
    std::size_t allowance = 0;
};

class ReadWindow {
 public:
    // The referenced objects must outlive this one.
    ReadWindow(const SessionOptions& options, const ReplicaDistances& distances)
        : options_(options), distances_(distances), line_(options.read_bytes_max / 8, options.read_bytes_max) {}

    // Returns the share that `query` needs, judging by its kind and by the size of its last result.
    [[nodiscard]] ReadShare share_for(const kvstore::Query& query) const;
    [[nodiscard]] bool has_room_for(const ReadShare& share) const;
    // Returns true if a read that is probably small can be given the largest allowance anyway. That saves a round trip
    // if its result turns out to be large.
    [[nodiscard]] bool has_spare_bytes() const { return bytes_ + read_allowance_max <= options_.read_bytes_max; }
    // Returns the sum of the allowances of the reads that are known to be large.
    [[nodiscard]] std::size_t large_bytes() const { return large_bytes_; }
    // Returns the number of reads in flight that have the maximum allowance because their size is unknown.
    [[nodiscard]] std::size_t unknown_sizes() const { return (bytes_ - large_bytes_) / read_allowance_max; }
    // Records that a large result arrived after `took_ms`, with `bytes_ahead` allowed up to and including it.
    void delivered(std::size_t bytes_ahead, std::uint64_t took_ms);
    void take(const ReadShare& share);
    void release(const ReadShare& share);

    // Records that the result of `query` exceeded `allowance`, and returns the share with which to try again.
    [[nodiscard]] ReadShare outgrown(const kvstore::Query& query, std::size_t allowance);
    // Records the size of an accepted result.
    void learn(const kvstore::Query& query, std::size_t bytes);

    // Keeps the share of a failed read until the reply with this nonce arrives, or until `until_ms`. A request cannot
    // be recalled, so a caller that cancels reads could otherwise exceed the window.
    void release_later(const ReadShare& share, std::uint64_t nonce, consensus::ReplicaIndex from,
                       std::uint64_t until_ms);
    void replied(std::uint64_t nonce, consensus::ReplicaIndex from);
    void expire(std::uint64_t now_ms);

 private:
    struct Abandoned {
        ReadShare share;
        std::uint64_t nonce = 0;
        consensus::ReplicaIndex from;
        std::uint64_t until_ms = 0;
    };
    static constexpr std::size_t scans_min = 16;

    void remember(const kvstore::Query& query, std::size_t allowance);
    template <class Predicate>
    void release_abandoned(const Predicate& is_over);

    const SessionOptions& options_;
    const ReplicaDistances& distances_;
    ByteWindow line_;  // Over a distance, limits `large_bytes_` to what the line delivers without a long queue (W3).
    std::size_t large_bytes_ = 0;
    std::array<std::size_t, read_lanes.size()> reads_{};  // The number of reads in flight, by lane.
    std::size_t bytes_ = 0;                               // The sum of their allowances.
    // The limit of the scan lane. Even the digest of a large scan is expensive, so the limit grows only while scans
    // turn out to be small.
    std::size_t scans_max_ = scans_min;
    std::map<Bytes, std::size_t> allowances_;  // The allowances of recent queries with large results.
    std::size_t last_allowance_ = read_allowance_max;
    std::vector<Abandoned> abandoned_;
};

}  // namespace loyal::client
