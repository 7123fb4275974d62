#include "replica/node/read_queue.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "consensus/turns.h"

namespace loyal::replica {
namespace {

constexpr std::size_t small_query_bytes = 1'024;  // Only the number of such queries is limited.
constexpr std::size_t few_reads = 64;             // The order in which so few reads are released does not matter.

}  // namespace

ReadQueue::ReadQueue(std::size_t reads_max, std::uint64_t wait_ticks_max, Ready ready, Busy busy, Throttle throttle)
    : wait_ticks_max_(wait_ticks_max),
      ready_(std::move(ready)),
      busy_(std::move(busy)),
      throttle_(std::move(throttle)),
      holdings_(reads_max, query_bytes_max) {}

consensus::Height ReadQueue::needed(const Waiting& read) {
    return std::max({read.target.block.height, read.request.min_executed, read.wanted});
}

bool ReadQueue::answerable(const Waiting& read, const ReadView& view) {
    return needed(read) <= view.executed() && view.contains(read.target.block);
}

bool ReadQueue::submit(std::uint64_t link, wire::Read request, const ReadView& view, bool wants_block) {
    Waiting read{link, std::move(request), view.target(), now_};
    if (wants_block && answerable(read, view)) {
        read.wanted = view.executed().next();
    }
    if (read.request.stale || answerable(read, view)) {
        ready_(link, std::move(read.request), read.target.block.height);
        return false;
    }
    read.owner = view.principal_of(link);
    const std::size_t size = kvstore::encode_query(read.request.query).size();
    const std::size_t bytes = size > small_query_bytes ? size : 0;
    const auto evict = [this](const consensus::Principal&, std::uint64_t id) { crowd_out(take(id)); };
    if (!holdings_.make_room(read.owner, bytes, evict)) {
        crowd_out(read);
        return true;
    }
    const std::uint64_t id = next_id_++;
    holdings_.add(read.owner, id, bytes, id);
    by_height_.emplace(needed(read), id);
    by_link_.emplace(link, id);
    waiting_.emplace(id, std::move(read));
    return true;
}

ReadQueue::Waiting ReadQueue::take(std::uint64_t id) {
    Waiting read = std::move(waiting_.extract(id).mapped());
    holdings_.remove(read.owner, id);
    by_height_.erase({needed(read), id});
    by_link_.erase({read.link, id});
    return read;
}

void ReadQueue::crowd_out(const Waiting& read) {
    throttle_(read.owner);
    busy_(read.link, read.request,
          "this client has used its share of the reads that can wait on this replica; send fewer reads concurrently");
}

void ReadQueue::progress(const ReadView& view) {
    std::vector<Waiting> ready;
    for (auto it = by_height_.begin(); it != by_height_.end() && it->first <= view.executed();) {
        const std::uint64_t id = (it++)->second;
        // A target that lost to another block of its height stays until the next view replaces it.
        if (answerable(waiting_.at(id), view)) {
            ready.push_back(take(id));
        }
    }
    release(std::move(ready));
}

// One block can release the whole queue, and a party's few reads must not run behind another party's thousands.
void ReadQueue::release(std::vector<Waiting> reads) {
    const auto run = [this](Waiting& read) { ready_(read.link, std::move(read.request), read.target.block.height); };
    if (reads.size() <= few_reads) {
        std::ranges::for_each(reads, run);
        return;
    }
    consensus::Turns<std::size_t> turns;
    for (std::size_t i = 0; i < reads.size(); ++i) {
        turns.add({reads[i].owner, i, 1, i});
    }
    while (!turns.empty()) {
        const auto turn = turns.next();
        turns.serve(turn);
        run(reads[turn.value]);
    }
}

void ReadQueue::view_entered(const ReadView& view) {
    by_height_.clear();
    for (auto& [id, read] : waiting_) {
        read.target = read.wanted.value == 0 ? view.target() : read.target;
        by_height_.emplace(needed(read), id);
    }
    progress(view);
}

void ReadQueue::tick() {
    ++now_;
    while (!waiting_.empty() && now_ - waiting_.begin()->second.since_tick >= wait_ticks_max_) {
        Waiting read = take(waiting_.begin()->first);
        if (read.wanted.value != 0) {
            ready_(read.link, std::move(read.request), read.target.block.height);
            continue;
        }
        busy_(read.link, read.request,
              "the read timed out waiting for this replica to execute block " + std::to_string(needed(read).value) +
                  "; try again");
    }
}

void ReadQueue::drop_link(std::uint64_t link) {
    for (auto it = by_link_.lower_bound({link, 0}); it != by_link_.end() && it->first == link;) {
        (void)take((it++)->second);
    }
}

}  // namespace loyal::replica
