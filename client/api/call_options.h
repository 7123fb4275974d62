// The options that reads, writes and waits take as their last argument.
#pragma once

#include <algorithm>
#include <cstdint>
#include <stop_token>
#include <thread>  // For the durations of std::chrono. <chrono> would add a fifth to the time to compile the API.

namespace loyal::client {

// A time span, given as a number of milliseconds or as a std::chrono duration: `2'000` or `2s`. The number 0 selects a
// default. A duration never does, because it is rounded up to at least 1 ms.
class Milliseconds {
 public:
    // NOLINTBEGIN(google-explicit-constructor): the implicit conversions are the purpose of this class
    constexpr Milliseconds(std::uint64_t count = 0) : count_(count) {}
    template <class Rep, class Period>
    constexpr Milliseconds(std::chrono::duration<Rep, Period> time) {
        const double count = std::clamp(std::chrono::duration<double, std::milli>(time).count(), 1.0, 1e18);
        count_ = static_cast<std::uint64_t>(count);
        count_ += static_cast<double>(count_) < count ? 1 : 0;
    }
    constexpr operator std::uint64_t() const { return count_; }
    // NOLINTEND(google-explicit-constructor)

    [[nodiscard]] constexpr std::uint64_t count() const { return count_; }
    [[nodiscard]] constexpr std::uint64_t or_else(std::uint64_t default_ms) const {
        return count_ != 0 ? count_ : default_ms;
    }

 private:
    std::uint64_t count_ = 0;
};

// The ordering of a write relative to earlier ones. By default, concurrent writes may take effect in any order, because
// the client sends them in batches and one batch can overtake another.
enum class Order : std::uint8_t {
    any,
    // The write cannot overtake earlier writes. The client either adds it to their batch, or holds it back until they
    // complete or time out.
    after_earlier_puts,
};

struct CallOptions {
    Milliseconds timeout_ms{};  // Timeout of this call. 0 means the client's default.
    // Token for canceling the call. A canceled call completes within 10 ms, as if it had timed out.
    std::stop_token stop{};
    Order order = Order::any;  // For writes: whether the write may overtake earlier ones.
    // If true, a read requires the replicas to agree on the store's revision as well as on the result. That takes more
    // round trips while other clients are writing.
    bool exact_revision = false;
    // If true, this call writes and returns values as they are stored, without encrypting or decrypting them.
    bool raw_values = false;
};

}  // namespace loyal::client
