// FetchBackoff spaces out the repeats of one kind of fruitless FETCH request to one peer (protocol rule N10). The pause
// is a quarter of the time for which the request has been fruitless, so a short wait hardly grows. Each peer has its
// own, so a Byzantine peer cannot delay the requests to the others.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace loyal::consensus {

class FetchBackoff {
 public:
    // The views and heights on which the request and its response depend. The backoff ends when one of them changes.
    using Subject = std::array<std::uint64_t, 5>;
    void set_subject(const Subject& subject) {
        until_ms_ = subject == subject_ ? until_ms_ : 0;
        subject_ = subject;
    }
    // Records a request that has not helped so far. A request that comes long after it was due starts a new series.
    void add(std::uint64_t sent_ms) {
        since_ms_ = until_ms_ == 0 || sent_ms > until_ms_ + pause_ms_max ? sent_ms : std::min(since_ms_, sent_ms);
        until_ms_ = sent_ms + std::min((sent_ms - since_ms_) / 4, pause_ms_max);
    }
    void reset() { until_ms_ = 0; }
    [[nodiscard]] bool waits(std::uint64_t now_ms) const { return now_ms < until_ms_; }

 private:
    static constexpr std::uint64_t pause_ms_max = 1'000;

    Subject subject_{};
    std::uint64_t since_ms_ = 0, until_ms_ = 0;
};

}  // namespace loyal::consensus
