// ListMemory bounds the memory of large results, from their first page until their response is encoded. The size of a
// result is unknown in advance, so a list waits here before each page. The oldest list may exceed the limit, because
// lists that are half read could otherwise wait for each other forever.
#pragma once

#include <map>
#include <set>

#include "gateway/transport/buffers.h"
#include "gateway/transport/fair_queue.h"

namespace loyal::gateway {

// It must be owned by a shared_ptr. Its lists may outlive it.
class ListMemory : public std::enable_shared_from_this<ListMemory> {
 public:
    static constexpr std::size_t small_bytes_max = 64U << 10U;  // A result up to this size need not be counted.

    // The memory of one result.
    class List {
     public:
        List(std::weak_ptr<ListMemory> memory, LanePtr lane, std::stop_token stop)
            : memory_(std::move(memory)), lane_(std::move(lane)), stop_(std::move(stop)) {}
        ~List();
        List(const List&) = delete;
        List& operator=(const List&) = delete;

        [[nodiscard]] std::size_t bytes() const { return held_.bytes(); }

     private:
        friend class ListMemory;
        std::weak_ptr<ListMemory> memory_;
        LanePtr lane_;
        std::stop_token stop_;
        HeldBytes held_;
        std::uint64_t number_ = 0;  // Orders the lists by when they first held memory.
    };
    using ListPtr = std::shared_ptr<List>;

    explicit ListMemory(BufferBudget& buffers, std::size_t bytes_max = buffered_bytes_max / 4)
        : buffers_(buffers), bytes_max_(bytes_max) {}

    [[nodiscard]] ListPtr open(LanePtr lane, std::stop_token stop) {
        return std::make_shared<List>(weak_from_this(), std::move(lane), std::move(stop));
    }
    // Returns true if a new list may keep its first page. Otherwise it should drop the page, wait, and read it again.
    [[nodiscard]] bool takes_new_list() const { return has_space() && unstarted_.empty(); }
    void resize(List& list, std::size_t bytes);
    // Reserves one more page for the list once there is space, and runs `read` in the list's lane. If the list is
    // stopped meanwhile, `read` runs without a reservation.
    void await_page(const ListPtr& list, Task read);
    void tick();  // Call it at every tick_interval.

 private:
    struct Waiter {
        LanePtr lane;
        ListPtr list;
        Task read;
    };

    [[nodiscard]] bool has_space() const { return bytes_ < bytes_max_ && !buffers_.is_full(); }
    void set_bytes(List& list, std::size_t bytes);
    void grant_pages(bool forces_one);

    BufferBudget& buffers_;
    std::size_t bytes_max_, bytes_ = 0;
    std::uint64_t last_number_ = 0;
    std::set<std::uint64_t> numbers_;          // Of all lists that hold memory.
    std::map<std::uint64_t, Waiter> started_;  // Those of them that wait.
    FairQueue<Waiter> unstarted_;
};

}  // namespace loyal::gateway
