// An in-memory consensus log with which a test can simulate a stalled, full or failing disk.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "tests/unit/kvstore/log_support.h"
#include "tests/unit/kvstore/memory_log_records.h"

namespace loyal::replica::test {

class TestLog {
 public:
    [[nodiscard]] kvstore::ConsensusLog& operator*() { return *log_; }
    [[nodiscard]] kvstore::ConsensusLog* operator->() { return log_.get(); }

    // hold(true) blocks all writes until hold(false) is called.
    void hold(bool on) {
        {
            const std::lock_guard lock(mutex_);
            held_ = on;
        }
        released_.notify_all();
    }
    void refuse_writes(std::optional<Error> error) {
        const std::lock_guard lock(mutex_);
        refusal_ = std::move(error);
    }
    // Sets how long the log takes to prepare for the next write.
    void prepare_for(std::chrono::milliseconds time) { prepare_for_ = time; }
    [[nodiscard]] int prepared() const { return prepared_; }
    [[nodiscard]] int writes() const {
        const std::lock_guard lock(mutex_);
        return writes_;
    }

    // Appends and commits a chain of `count` blocks. The block at height h is log record h.
    void commit_blocks(std::size_t count) {
        std::vector<consensus::Persist> group(1);
        const auto chain = kvstore::test::chain_on(nullptr, count);
        for (const consensus::BlockPtr& block : chain) {
            group[0].records.emplace_back(consensus::BlockRecord{block});
        }
        group[0].records.emplace_back(kvstore::test::commit_of(chain.back()));
        kvstore::test::must(log_->append(group));
    }
    void rot_block(std::uint64_t height) { records_->rot(height); }

    std::mutex prepare_gate;  // Preparing the next write blocks while a test holds this mutex.

 private:
    Result<void> before_write() {
        std::unique_lock lock(mutex_);
        released_.wait(lock, [this] { return !held_; });
        if (refusal_) {
            return std::unexpected(*refusal_);
        }
        ++writes_;
        return {};
    }

    mutable std::mutex mutex_;
    std::condition_variable released_;
    bool held_ = false;
    std::optional<Error> refusal_;
    int writes_ = 0;
    std::atomic<std::chrono::milliseconds> prepare_for_{std::chrono::milliseconds(0)};
    std::atomic<int> prepared_{0};
    std::unique_ptr<kvstore::test::MemoryLogRecords> owned_ =
        std::make_unique<kvstore::test::MemoryLogRecords>([this] { return before_write(); },
                                                          [this] {
                                                              const std::lock_guard allowed(prepare_gate);
                                                              std::this_thread::sleep_for(prepare_for_.load());
                                                              ++prepared_;
                                                          });
    kvstore::test::MemoryLogRecords* records_ = owned_.get();
    std::unique_ptr<kvstore::ConsensusLog> log_ =
        kvstore::test::must(kvstore::ConsensusLog::open(std::move(owned_), kvstore::test::test_context()));
};

}  // namespace loyal::replica::test
