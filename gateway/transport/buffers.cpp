#include "gateway/transport/buffers.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t piece_overhead_bytes = 80;  // A shared std::string and its allocations.
constexpr std::size_t congested_backlog_bytes_max = 64U << 10U;

}  // namespace

void BufferBudget::Account::set_bytes(std::size_t bytes) {
    if (bytes == bytes_) {
        return;
    }
    if (bytes_ == 0) {
        position_ = budget_.accounts_.insert(budget_.accounts_.end(), this);
        progress_at_ = std::chrono::steady_clock::now();
    } else if (bytes == 0) {
        budget_.accounts_.erase(position_);
    }
    budget_.used_ = budget_.used_ - bytes_ + bytes;
    bytes_ = bytes;
}

void BufferBudget::Account::resize(std::size_t bytes) {
    const bool grows = bytes > bytes_;
    set_bytes(bytes);
    if (grows) {
        budget_.evict_excess();
    }
}

void BufferBudget::Account::note_progress() {
    if (bytes_ != 0) {
        budget_.accounts_.splice(budget_.accounts_.end(), budget_.accounts_, position_);
        progress_at_ = std::chrono::steady_clock::now();
    }
}

void BufferBudget::evict_excess() {
    while (is_full() && !accounts_.empty()) {
        Account& slowest = *accounts_.front();
        if (used_ <= 4 * limit_ && std::chrono::steady_clock::now() - slowest.progress_at_ < patience_) {
            return;
        }
        slowest.set_bytes(0);
        ++evictions_;
        slowest.evict_();
    }
}

SendQueue::SendQueue(BufferBudget& budget, std::function<void()> evicted)
    : account_(budget, [this, evicted = std::move(evicted)] {
          clear();
          evicted();
      }) {}

void SendQueue::push(std::string head, std::span<const std::shared_ptr<const std::string>> shared) {
    std::size_t memory = account_.bytes();
    const auto add = [&](std::shared_ptr<const std::string> piece) {
        if (!piece->empty()) {
            size_ += piece->size();
            memory += piece->capacity() + piece_overhead_bytes;
            pieces_.push_back(std::move(piece));
        }
    };
    add(std::make_shared<const std::string>(std::move(head)));
    std::ranges::for_each(shared, add);
    account_.resize(memory);  // Resize last, because an eviction must not leave a part of the message in the queue.
}

void SendQueue::pop_into(std::string& out, std::size_t bytes) {
    while (!pieces_.empty() && bytes > 0) {
        const std::string& first = *pieces_.front();
        const std::string_view part = std::string_view(first).substr(sent_of_first_, bytes);
        out += part;
        bytes -= part.size();
        size_ -= part.size();
        sent_of_first_ += part.size();
        if (sent_of_first_ == first.size()) {
            account_.resize(account_.bytes() - first.capacity() - piece_overhead_bytes);
            pieces_.pop_front();
            sent_of_first_ = 0;
        }
    }
    account_.note_progress();
}

void SendQueue::clear() {
    pieces_.clear();
    size_ = sent_of_first_ = 0;
    account_.resize(0);
}

std::size_t SendQueue::backlog(std::size_t unencoded) const {
    const std::size_t bytes = size_ + unencoded;
    const bool must_pause = bytes > congested_backlog_bytes_max && account_.budget().is_congested();
    return must_pause ? std::max(bytes, limits::watch_backlog_bytes_max + 1) : bytes;
}

}  // namespace loyal::gateway
