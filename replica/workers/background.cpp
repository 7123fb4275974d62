#include "replica/workers/background.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>

#include <algorithm>
#include <deque>
#include <map>
#include <system_error>
#include <utility>

#include "base/thread_name.h"
#include "kvstore/store/map_size.h"
#include "replica/node/serve_committed.h"

namespace loyal::replica {
namespace {

constexpr std::chrono::milliseconds look_every{1000};
constexpr std::chrono::milliseconds look_for_disk_space_every{100};
constexpr std::chrono::milliseconds time_to_use_freed_space{10};
constexpr std::size_t chunk_bytes_max = std::size_t{48} << 20;
// The peers' and clients' requests get at least this much time between two steps of the StateKeeper.
constexpr std::chrono::milliseconds background_slice{5};
// How often the thread checks whether the event loop has taken its events, while requests wait for that.
constexpr std::chrono::milliseconds waiting_events_poll{1};
// Records of the log that are read again in one step of its scrub.
constexpr std::size_t scrubbed_per_step = 16;

std::size_t queued_size_of(const TakeChunk& task) {
    return task.chunk.content ? task.chunk.content->size() : 0;
}

}  // namespace

std::uint64_t allocated_bytes(const std::filesystem::path& path) {
    std::uint64_t total = 0;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
        struct stat info{};
        if (::lstat(at->path().c_str(), &info) == 0) {
            total += static_cast<std::uint64_t>(info.st_blocks) * S_BLKSIZE;
        }
    }
    return total;
}

Background::Background(const kvstore::ConsensusLog& log, KeeperOptions options, Inbox<ServedRange>& served,
                       Inbox<KeeperEvent>& events, Inbox<DiskUse>& disk, DiskSpace& disk_space)
    : log_(log),
      data_(options.setup.data),
      served_(served),
      events_(events),
      disk_(disk),
      disk_space_(disk_space),
      reserve_(data_),
      clock_record_(data_),
      keeper_(options, log, [&events](KeeperEvent event) { events.push(std::move(event)); }),
      defragments_([&events](AnswerClient answer) { events.push(std::move(answer)); }) {
    disk_space_.on_wanted([this] { queue_.push({LookForDiskSpace{}, nullptr}); });
    thread_ = std::thread([this] { run(); });
    block_thread_ = std::thread([this] { serve_blocks(); });
}

Background::~Background() {
    stop();
}

void Background::stop() {
    disk_space_.on_wanted({});
    queue_.stop();
    block_requests_.stop();
    for (std::thread* thread : {&thread_, &block_thread_}) {
        if (thread->joinable()) {
            thread->join();
        }
    }
}

void Background::submit(BackgroundTask task, ChargePtr charge) {
    if (const auto* chunk = std::get_if<TakeChunk>(&task)) {
        std::atomic<std::size_t>& bytes = chunk_bytes_.at(chunk->from.value);
        if (bytes + queued_size_of(*chunk) > chunk_bytes_max) {
            return;
        }
        bytes += queued_size_of(*chunk);
    }
    queue_.push({std::move(task), std::move(charge)});
}

CpuTime Background::run_task(Charged<BackgroundTask>& work) {
    const CpuTime before = thread_cpu_time();
    if (const auto* request = std::get_if<ServeClient>(&work.task); request != nullptr && request->defragment) {
        defragments_.add(
            {request->link, request->nonce, *request->defragment, std::chrono::steady_clock::now(), work.charge});
    } else {
        std::visit([this](auto& one) { handle(one); }, work.task);
    }
    const CpuTime took = thread_cpu_time() - before;
    spend(std::exchange(work.charge, nullptr), took);
    return took;
}

void Background::run() {
    name_this_thread("background");
    auto next_look = std::chrono::steady_clock::now();
    auto next_step = next_look;
    Time next_space_check = Time::max();
    std::chrono::steady_clock::duration slice = background_slice;
    // A response can have megabytes that count against no share until the event loop takes it, and the loop sends all
    // that it takes without yielding. This thread therefore gets at most one slice of work ahead of the loop.
    CpuTime ahead{};
    while (!queue_.stopped()) {
        const Time wake_at = requests_.has_ready() ? std::chrono::steady_clock::now()
                                                   : std::min({next_look, next_step, next_space_check});
        for (Charged<BackgroundTask>& work : queue_.take_until(wake_at)) {
            if (std::holds_alternative<ServeState>(work.task) || std::holds_alternative<ServeClient>(work.task)) {
                const Flow flow{principal_of(work.charge)};
                requests_.push(flow, std::move(work));
            } else {
                run_task(work);
            }
        }
        const Time slice_ends = std::chrono::steady_clock::now() + slice;
        while (requests_.has_ready() && std::chrono::steady_clock::now() < slice_ends) {
            if (ahead >= background_slice && !events_.empty()) {
                std::this_thread::sleep_for(waiting_events_poll);  // The requests keep the rest of their slice.
                continue;
            }
            auto [flow, work] = requests_.pop();
            const CpuTime took = run_task(work);
            requests_.charge(flow, took);
            ahead = events_.size() > 1 ? ahead + took : CpuTime();
        }
        const Time step_begins = std::chrono::steady_clock::now();
        next_step = keeper_.step();
        slice = std::max<decltype(slice)>(background_slice, std::chrono::steady_clock::now() - step_begins);
        log_pace_.look(&std::chrono::steady_clock::now, [this] { return scrub_log(); });
        if (std::chrono::steady_clock::now() >= next_look) {
            next_look = std::chrono::steady_clock::now() + look_at_disk();
        }
        defragments_.reply(keeper_.reclaimer(), std::chrono::steady_clock::now(), [&] {
            next_look = std::chrono::steady_clock::now() + look_at_disk();  // The status must show the new size too.
            return disk_use().kv_bytes;
        });
        next_space_check = look_for_disk_space(next_space_check);
    }
}

void Background::serve_blocks() {
    name_this_thread("blocks");
    // Each round serves one request per peer, so a peer with many requests does not delay the others.
    std::map<consensus::ReplicaIndex, std::deque<Charged<consensus::ServeCommitted>>> waiting;
    while (!waiting.empty() || !block_requests_.stopped()) {
        if (waiting.empty() || block_requests_.size() > 0) {
            for (Charged<consensus::ServeCommitted>& request : block_requests_.take()) {
                waiting[request.task.to].push_back(std::move(request));
            }
        }
        for (auto& [peer, requests] : waiting) {
            const CpuTime before = thread_cpu_time();
            served_.push({peer, read_committed(log_, requests.front().task), log_.first_height()});
            spend(requests.front().charge, thread_cpu_time() - before);
            requests.pop_front();
        }
        std::erase_if(waiting, [](const auto& entry) { return entry.second.empty(); });
    }
}

void Background::handle(KeepState& task) {
    defragments_.forget_passes();
    keeper_.keep(task.generation, std::move(task.store), std::move(task.checkpoints));
}

void Background::handle(const ServeClient& task) {
    if (task.proof) {
        keeper_.prove(task.link, *task.proof);
    } else if (task.snapshot != consensus::Height(0)) {
        keeper_.send_snapshot_status(task.link, task.nonce, task.snapshot);
    } else {
        keeper_.serve_client(task.link, task.nonce, task.request);
    }
}

void Background::handle(const ServeState& task) {
    keeper_.serve(task.to, task.request);
}

void Background::handle(const TakeChunk& task) {
    chunk_bytes_.at(task.from.value) -= queued_size_of(task);
    keeper_.chunk(task.from, task.chunk);
}

// Releases part of the reserve and wakes the threads that wait for disk space. Returns when to do so again, or
// Time::max() if no thread is waiting.
Background::Time Background::look_for_disk_space(Time due) {
    const Time now = std::chrono::steady_clock::now();
    if (!disk_space_.awaited()) {
        return Time::max();
    }
    if (due != Time::max() && now < due) {
        return due;
    }
    if (reserve_.give_up_a_part()) {
        disk_space_.wake_waiters();
        return now + time_to_use_freed_space;
    }
    if (due != Time::max()) {
        disk_space_.wake_waiters();
    }
    return now + look_for_disk_space_every;
}

DiskUse Background::disk_use() const {
    DiskUse use;
    use.free_bytes = free_bytes(data_);
    use.held_bytes = reserve_.bytes();
    use.total_bytes = total_bytes(data_);
    use.map_bytes = kvstore::store_map_bytes();
    use.finds_none = disk_space_.awaited() && reserve_.bytes() == 0;
    use.log_bytes = log_.used_bytes();
    use.log_damaged = log_.damaged_blocks();
    use.log_repairs = log_.repairs();
    std::error_code error;
    for (std::filesystem::directory_iterator at(data_, error), end; !error && at != end; at.increment(error)) {
        if (at->path().filename().string().starts_with("state.")) {
            const std::uint64_t generation_bytes = allocated_bytes(at->path());
            use.kv_bytes += generation_bytes;
            use.kv_largest_bytes = std::max(use.kv_largest_bytes, generation_bytes);
        }
    }
    use.kv_used_bytes = std::min(use.kv_bytes, keeper_.used_bytes().value_or(use.kv_bytes));
    return use;
}

std::chrono::milliseconds Background::look_at_disk() {
    DiskUse use = disk_use();
    if (should_release_disk_space(use) && keeper_.release_disk_space(worth_evicting(use))) {
        use = disk_use();
    }
    const auto next = may_fill_soon(use) ? look_for_disk_space_every : look_every;
    // Freeing garbage needs disk space too. The keeper runs on this thread, so it cannot wait in DiskSpace. The last
    // part of the reserve stays for the log.
    if (keeper_.take_space_shortage() && reserve_.bytes() >= 2 * reserve_.part_bytes()) {
        (void)reserve_.give_up_a_part();
    } else if (!disk_space_.awaited()) {
        reserve_.fill(may_fill_soon(use) ? DiskReserve::Share::whole : DiskReserve::Share::always);
    }
    clock_record_.write();
    disk_.push(std::move(use));
    return next;
}

// Scrubs the next few log records. The log itself keeps track of the records that turn out to be corrupt.
ScrubPace::Step Background::scrub_log() {
    const auto step = log_.scrub(next_scrubbed_, scrubbed_per_step);
    if (!step) {
        next_scrubbed_ = 0;
        spdlog::error("event=log_unreadable why=\"{}\"", step.error().message);
        return ScrubPace::Step::failed;
    }
    next_scrubbed_ = step->next;
    log_scrubbed_.fetch_add(step->records, std::memory_order_relaxed);
    if (step->next != 0) {
        return ScrubPace::Step::more;
    }
    log_scrubs_.fetch_add(1, std::memory_order_relaxed);
    return ScrubPace::Step::round_over;
}

}  // namespace loyal::replica
