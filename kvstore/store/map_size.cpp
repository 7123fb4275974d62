#include "kvstore/store/map_size.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>

#include "base/limits.h"

namespace loyal::kvstore {
namespace {

constexpr std::size_t smallest_map_bytes = std::size_t{512} << 20U;

std::atomic<std::size_t> chosen_map_bytes{0};

// A state transfer maps two stores at once, and the heap and the stacks need address space too.
bool has_space_for_maps(std::size_t map_bytes) {
    constexpr std::size_t heap_bytes_max = std::size_t{64} << 30U;
    const std::size_t bytes = 2 * map_bytes + std::min(map_bytes, heap_bytes_max);
    void* begin = ::mmap(nullptr, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return begin != MAP_FAILED && ::munmap(begin, bytes) == 0;
}

std::size_t largest_map_that_fits() {
#if defined(LOYAL_THREAD_SANITIZER)
    std::size_t bytes = std::size_t{16} << 30U;  // The sanitizer aborts if a map lies outside its address ranges.
#else
    std::size_t bytes = limits::lmdb_map_bytes;
#endif
    while (bytes > smallest_map_bytes && !has_space_for_maps(bytes)) {
        bytes /= 2;
    }
    return bytes;
}

}  // namespace

std::size_t store_map_bytes() {
    if (const std::size_t chosen = chosen_map_bytes; chosen != 0) {
        return chosen;
    }
    static const std::size_t fitting = largest_map_that_fits();
    return fitting;
}

void set_store_map_bytes(std::size_t bytes) {
    chosen_map_bytes = bytes;
}

}  // namespace loyal::kvstore
