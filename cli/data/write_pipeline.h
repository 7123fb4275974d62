// WritePipeline keeps a bounded number of puts in flight for `loyal import`. Puts to the same key are applied in
// submission order. Call it from one thread only; completion callbacks run on the client library's thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "cli/terminal/failure.h"
#include "client/client.h"

namespace loyal::cli {

struct PipelineSummary {
    std::uint64_t done = 0;     // number of puts that were applied
    std::uint64_t unknown = 0;  // number of puts with an unknown outcome, which may have been applied
    std::uint64_t refused = 0;  // number of puts that failed and were definitely not applied
    // The error to report to the user, if any put failed. It comes from the first put whose outcome is unknown. If all
    // outcomes are known, it comes from the first put that failed.
    std::optional<Failure> failure;
    // Identifies the earliest put that failed. The caller gives each put a numeric tag, such as its line number, and
    // this is the smallest tag among the failed puts.
    std::uint64_t failed_tag = 0;
};

class WritePipeline {
 public:
    explicit WritePipeline(client::Client& client, std::size_t operations_max = 512, std::size_t bytes_max = 8U << 20U);
    ~WritePipeline();  // Calls finish(), so it waits for all puts in flight.
    WritePipeline(const WritePipeline&) = delete;
    WritePipeline& operator=(const WritePipeline&) = delete;

    // Registers a cancellation flag. Once `stop` is true, submit() stops blocking and returns false.
    void stop_when(const std::atomic<bool>& stop);
    // Makes a put count as applied if the rule write-once refuses it and the key already has its value.
    void accept_stored_records() { accepts_stored_ = true; }
    // Sends a put, blocking while the pipeline is full. `tag` identifies the put, for example by its line number.
    // Returns false without sending if an earlier put has failed or the cancellation flag is set.
    bool submit(kvstore::Put put, std::uint64_t tag);
    // Returns the number of puts that the cluster has applied so far.
    [[nodiscard]] std::uint64_t answered() const;
    // Returns the tag below which all puts have completed. A tag is the number that the caller passed to submit(), such
    // as a line number; this function assumes that tags ascend.
    // The result is the smallest tag of a put that is still in flight or has failed, or UINT64_MAX if there is no such
    // put.
    [[nodiscard]] std::uint64_t done_below() const;
    // Waits up to `limit` for all puts in flight to complete. Returns false on timeout.
    bool settle(std::chrono::milliseconds limit);
    // Waits for all puts in flight to complete and returns the totals.
    PipelineSummary finish();

 private:
    struct State;
    client::Client& client_;
    std::shared_ptr<State> state_;
    bool accepts_stored_ = false;
};

}  // namespace loyal::cli
