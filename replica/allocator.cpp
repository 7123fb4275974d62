#include "replica/allocator.h"

#ifdef LOYAL_MIMALLOC
#include <mimalloc.h>
#include <sys/mman.h>

#include <cstddef>
#include <memory>

#include "base/daemon/spare_memory.h"

namespace loyal::replica {
namespace {

// Execution accesses the overlay at random, and TLB misses are expensive in a virtual machine. The heap therefore
// starts in a range of addresses for which transparent huge pages are requested. mimalloc's own option for huge pages
// is not used, because it never returns them to the kernel.
void prefer_huge_pages() {
    constexpr std::size_t heap_bytes = std::size_t{1} << 30U, alignment = std::size_t{64} << 20U;
    std::size_t mapped_bytes = heap_bytes + alignment;
    void* begin =
        ::mmap(nullptr, mapped_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (begin == MAP_FAILED) {
        return;
    }
    if (::madvise(begin, mapped_bytes, MADV_HUGEPAGE) != 0) {
        ::munmap(begin, mapped_bytes);
        return;
    }
    std::align(alignment, heap_bytes, begin, mapped_bytes);
    constexpr bool is_committed = false, is_pinned = false, is_zero = true;
    mi_manage_os_memory(begin, heap_bytes, is_committed, is_pinned, is_zero, -1);
}

}  // namespace

void configure_allocator() {
    keep_memory_for_a_while();
    prefer_huge_pages();
}

}  // namespace loyal::replica
#else
void loyal::replica::configure_allocator() {}
#endif
