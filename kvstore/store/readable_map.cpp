#include "kvstore/store/readable_map.h"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <mutex>

#include "base/assert.h"

namespace loyal::kvstore {

// One registered map. The SIGBUS handler reads it while other threads change it, so the fields that the handler uses
// are atomic. `end` is set last and cleared first.
struct ReadableMap::Place {
    static constexpr std::size_t remembered_max = 64;

    std::atomic<std::uintptr_t> begin{0}, end{0};
    std::atomic<std::uintptr_t> page_bytes{0};  // The system's page size, which may differ from LMDB's.
    std::atomic<int> file{-1};
    std::atomic<std::size_t> next{0};    // The next slot of `pages`, modulo its size.
    std::atomic<bool> replaced{false};   // True if a page was replaced since look_again().
    std::atomic<bool> forgotten{false};  // True if more pages were replaced than `pages` holds.
    std::array<std::atomic<std::uintptr_t>, remembered_max> pages{};
    bool taken = false;      // Guarded by `places_mutex`.
    Place* older = nullptr;  // Constant once this entry is in the list.
};

namespace {

// The head of a list that only grows, so that the handler can walk it without a lock. Places are reused.
std::atomic<ReadableMap::Place*> newest_place{nullptr};
std::mutex places_mutex;
struct sigaction handled_before{};

// Page addresses are stored as integers, because they are shared with the signal handler through atomics.
void* pointer_to(std::uintptr_t page) {
    return reinterpret_cast<void*>(page);  // NOLINT(performance-no-int-to-ptr)
}

bool replace_page(std::uintptr_t address) {
    for (ReadableMap::Place* each = newest_place; each != nullptr; each = each->older) {
        ReadableMap::Place& place = *each;
        const std::uintptr_t end = place.end.load(), begin = place.begin.load();
        if (address >= end || address < begin) {
            continue;
        }
        const std::uintptr_t page = address - (address - begin) % place.page_bytes;
        if (::mmap(pointer_to(page), place.page_bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) ==
            MAP_FAILED) {
            return false;
        }
        if (place.pages[place.next.fetch_add(1) % ReadableMap::Place::remembered_max].exchange(page) != 0) {
            place.forgotten = true;
        }
        place.replaced = true;
        return true;
    }
    return false;
}

// Uses only system calls and atomics. For an unrelated address it restores the previous handler, so that the fault
// recurs and is handled as if this handler did not exist.
void on_sigbus(int, siginfo_t* info, void*) {
    const int error = errno;
    if (info->si_code != BUS_ADRERR || !replace_page(reinterpret_cast<std::uintptr_t>(info->si_addr))) {
        ::sigaction(SIGBUS, &handled_before, nullptr);
        if (info->si_code <= 0) {
            ::raise(SIGBUS);  // A signal that was sent explicitly does not recur by itself.
        }
    }
    errno = error;
}

void handle_sigbus() {
    static const bool once = [] {
        struct sigaction handler{};
        handler.sa_sigaction = on_sigbus;
        handler.sa_flags = SA_SIGINFO | SA_NODEFER;
        ::sigemptyset(&handler.sa_mask);
        return ::sigaction(SIGBUS, &handler, &handled_before) == 0;
    }();
    LOYAL_ASSERT(once, "installing a signal handler must succeed");
}

// The caller holds `places_mutex`.
ReadableMap::Place* free_place() {
    for (ReadableMap::Place* place = newest_place; place != nullptr; place = place->older) {
        if (!place->taken) {
            return place;
        }
    }
    auto* place = new ReadableMap::Place;
    place->older = newest_place;
    newest_place = place;
    return place;
}

}  // namespace

ReadableMap::ReadableMap(const void* begin, std::size_t bytes, int file) {
    handle_sigbus();
    const std::lock_guard guard(places_mutex);
    place_ = free_place();
    place_->taken = true;
    place_->replaced = place_->forgotten = false;
    for (std::atomic<std::uintptr_t>& page : place_->pages) {
        page = 0;  // Clears what the entry's previous map left.
    }
    place_->file = file;
    place_->page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    place_->begin = reinterpret_cast<std::uintptr_t>(begin);
    place_->end = reinterpret_cast<std::uintptr_t>(begin) + bytes;
}

ReadableMap::~ReadableMap() {
    const std::lock_guard guard(places_mutex);
    place_->end = 0;
    place_->taken = false;
}

bool ReadableMap::has_zeros() const {
    return place_->replaced.load(std::memory_order_relaxed);
}

bool ReadableMap::ends_within(const void* begin, std::size_t bytes) const {
    // The difference wraps around to a huge number if the range begins after the map.
    return place_->end.load(std::memory_order_relaxed) - reinterpret_cast<std::uintptr_t>(begin) < bytes;
}

void ReadableMap::look_again() {
    if (!has_zeros()) {
        return;
    }
    place_->replaced = false;
    const auto map_again = [this](std::uintptr_t from, std::size_t bytes) {
        const void* mapped = ::mmap(pointer_to(from), bytes, PROT_READ, MAP_SHARED | MAP_FIXED, place_->file,
                                    static_cast<off_t>(from - place_->begin));
        LOYAL_ASSERT(mapped != MAP_FAILED, "remapping a range that was already mapped must succeed");
    };
    const bool all = place_->forgotten.exchange(false);
    for (std::atomic<std::uintptr_t>& remembered : place_->pages) {
        if (const std::uintptr_t page = remembered.exchange(0); page != 0 && !all) {
            map_again(page, place_->page_bytes);
        }
    }
    if (all) {
        map_again(place_->begin, place_->end - place_->begin);
    }
}

}  // namespace loyal::kvstore
