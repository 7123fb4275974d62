// Bounds the memory that slow clients occupy across all connections, with responses that they have not read and
// requests that they have not finished. Work in progress counts toward the same budget.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <utility>

namespace loyal::gateway {

// The limit for all buffers together. It is twice the size of the largest response.
inline constexpr std::size_t buffered_bytes_max = 512U << 20U;

// Adds to a counter for as long as it exists. It can be used on any thread. A copy counts again.
class HeldBytes {
 public:
    HeldBytes() = default;
    HeldBytes(std::atomic<std::size_t>* counter, std::size_t bytes) : counter_(counter), bytes_(bytes) {
        if (bytes_ != 0) {
            *counter_ += bytes_;
        }
    }
    HeldBytes(const HeldBytes& other) : HeldBytes(other.counter_, other.bytes_) {}
    HeldBytes(HeldBytes&& other) noexcept : counter_(other.counter_), bytes_(std::exchange(other.bytes_, 0)) {}
    HeldBytes& operator=(HeldBytes other) noexcept {
        std::swap(counter_, other.counter_);
        std::swap(bytes_, other.bytes_);
        return *this;
    }
    ~HeldBytes() {
        if (bytes_ != 0) {
            *counter_ -= bytes_;
        }
    }
    [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
    std::atomic<std::size_t>* counter_ = nullptr;
    std::size_t bytes_ = 0;
};

// Counts the bytes in all buffers. Above its limit, it evicts the buffers that have gone longest without progress.
// A buffer that made progress recently is evicted only above four times the limit, so that a burst of large responses
// does not fail clients that read at full speed.
class BufferBudget {
 public:
    // One buffer's share of the budget. It may outlive the budget only while it is empty.
    class Account {
     public:
        // `evict` must free the buffer and fail its call. It can be called from within resize() of any account.
        Account(BufferBudget& budget, std::function<void()> evict) : budget_(budget), evict_(std::move(evict)) {}
        ~Account() { resize(0); }
        Account(const Account&) = delete;
        Account& operator=(const Account&) = delete;

        void resize(std::size_t bytes);
        // Records that the client has sent or read some bytes, which makes this buffer the last one to be evicted.
        void note_progress();
        [[nodiscard]] std::size_t bytes() const { return bytes_; }
        [[nodiscard]] const BufferBudget& budget() const { return budget_; }

     private:
        friend class BufferBudget;
        void set_bytes(std::size_t bytes);

        BufferBudget& budget_;
        std::function<void()> evict_;
        std::size_t bytes_ = 0;
        std::chrono::steady_clock::time_point progress_at_;
        std::list<Account*>::iterator position_;  // Valid while bytes_ is not 0.
    };

    BufferBudget() : BufferBudget(buffered_bytes_max, std::chrono::seconds(5)) {}
    // A buffer counts as stalled after `patience` without progress.
    BufferBudget(std::size_t limit, std::chrono::milliseconds patience) : limit_(limit), patience_(patience) {}

    // Counts work in progress, which cannot be evicted. Callable from any thread. The result must not outlive the
    // budget.
    [[nodiscard]] HeldBytes hold(std::size_t bytes) { return {&held_, bytes}; }

    [[nodiscard]] std::size_t used() const { return used_ + held_; }
    [[nodiscard]] bool is_congested() const { return used() > limit_ / 4; }
    [[nodiscard]] bool is_full() const { return used() > limit_; }
    [[nodiscard]] bool is_full_of_work() const { return held_ > limit_; }
    [[nodiscard]] std::uint64_t evictions() const { return evictions_; }
    // Evicts what exceeds the limit. Happens whenever a buffer grows; call it every second too.
    void evict_excess();

 private:
    std::size_t limit_, used_ = 0;
    std::atomic<std::size_t> held_ = 0;
    std::chrono::milliseconds patience_;
    std::uint64_t evictions_ = 0;
    std::list<Account*> accounts_;  // The non-empty accounts, in the order of their last progress.
};

// The unsent response bytes of one call.
class SendQueue {
 public:
    // `evicted` is called after the budget has emptied the queue. That can happen within push() of any queue.
    SendQueue(BufferBudget& budget, std::function<void()> evicted);

    // Appends `head` and then the `shared` pieces, which are not copied but count fully toward the budget.
    void push(std::string head, std::span<const std::shared_ptr<const std::string>> shared = {});
    // Moves up to `bytes` bytes from the front of the queue to the end of `out`.
    void pop_into(std::string& out, std::size_t bytes);
    void clear();
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] bool empty() const { return size_ == 0; }
    // See Call::backlog(). `unencoded` is the size of the responses that are yet to be pushed.
    [[nodiscard]] std::size_t backlog(std::size_t unencoded) const;

 private:
    std::deque<std::shared_ptr<const std::string>> pieces_;
    std::size_t size_ = 0, sent_of_first_ = 0;
    BufferBudget::Account account_;
};

}  // namespace loyal::gateway
