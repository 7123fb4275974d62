// ByteWindow limits the bytes that a Session has in flight to a small multiple of the bandwidth-delay product (protocol
// rule W3). Enough bytes keep the slowest line on the path busy, and more would only wait in its queue.
//
// Requests complete in about the order of sending. A request that completed after `latency`, with `ahead` bytes in
// flight including its own, therefore shows a rate of ahead / latency. The window follows the bytes that this rate
// delivers within a target latency.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace loyal::client {

class ByteWindow {
 public:
    static constexpr std::size_t bytes_min = 128U << 10U;

    ByteWindow(std::size_t initial_bytes, std::size_t bytes_max)
        : bytes_max_(std::max(bytes_max, bytes_min)), bytes_(std::min(initial_bytes, bytes_max_)) {}

    [[nodiscard]] std::size_t bytes() const { return bytes_; }

    // Records a completed request. `path_ms` is the latency that the distance explains, and `queue_ms` the queueing
    // delay to accept.
    void completed(std::size_t ahead, std::uint64_t latency_ms, std::uint64_t path_ms, std::uint64_t queue_ms) {
        // Disks and CPUs add latency that is not queueing. It shows while few bytes are in flight.
        if (ahead <= 2 * bytes_min) {
            idle_ms_ = std::min(latency_ms, (7 * idle_ms_ + latency_ms + 7) / 8);
        }
        const std::uint64_t target_ms = std::max(path_ms, idle_ms_) * 3 / 2 + queue_ms;
        const std::size_t fits = ahead * target_ms / std::max<std::uint64_t>(latency_ms, 1);
        if (latency_ms <= target_ms) {
            resize(std::max(bytes_, std::min(fits, 2 * ahead)));
        } else if (2 * ahead >= bytes_) {
            resize(std::min(bytes_, (3 * bytes_ + fits) / 4));
        }
    }
    void halve() { resize(bytes_ / 2); }

 private:
    void resize(std::size_t bytes) { bytes_ = std::clamp(bytes, bytes_min, bytes_max_); }

    std::size_t bytes_max_;
    std::size_t bytes_;
    std::uint64_t idle_ms_ = 0;
};

}  // namespace loyal::client
