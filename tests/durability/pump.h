// Pump keeps `width` writes in flight for measurements, and records no history. It synchronizes internally, but one
// thread must both create and destroy it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>

#include "client/client.h"

namespace loyal::durability {

class Pump {
 public:
    // The i-th operation; called on the client's thread.
    using Next = std::function<kvstore::Operation(std::uint64_t)>;
    // Starts immediately, and stops after `count` operations (0 means no limit).
    Pump(std::unique_ptr<client::Client> client, std::size_t width, std::uint64_t count, Next next);
    ~Pump();
    Pump(const Pump&) = delete;
    Pump& operator=(const Pump&) = delete;

    [[nodiscard]] std::uint64_t done() const { return done_; }
    [[nodiscard]] std::uint64_t failed() const { return failed_; }
    // Waits until all `count` have ended.
    void wait();
    // Stops submitting operations, and waits for those in flight.
    void stop();

 private:
    void one();
    void ended(const client::WriteResult& result);

    std::unique_ptr<client::Client> client_;
    std::uint64_t count_;
    Next next_;
    std::mutex mutex_;
    std::condition_variable idle_;
    std::size_t under_way_ = 0;
    bool open_ = true;
    std::uint64_t started_ = 0;
    std::atomic<std::uint64_t> done_{0}, failed_{0};
};

// Return the 64-byte key and the 256-byte value of record `i`. Each `round` gives a different value.
[[nodiscard]] Bytes bulk_key(std::uint64_t i);
[[nodiscard]] Bytes bulk_value(std::uint64_t i, std::uint64_t round);

}  // namespace loyal::durability
