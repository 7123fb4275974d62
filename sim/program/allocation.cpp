// The global allocation functions of loyal-sim: a last-in, first-out cache of small blocks in front of malloc.
//
// A run allocates and frees millions of small objects. mimalloc reuses a freed block only after the rest of its page,
// so most allocations would miss the CPU cache, which costs a fifth of the run time. The most recently freed block is
// still in the CPU cache. This file is not linked in sanitizer builds, because sanitizers must see every allocation.
#include <array>
#include <cstddef>
#include <cstdlib>
#include <new>

namespace {

constexpr std::size_t size_step = 16, cached_bytes_max = 1'024, cached_blocks_max = 1'024;

struct FreeBlock {
    FreeBlock* next = nullptr;
};
struct FreeList {
    FreeBlock* first = nullptr;
    std::size_t blocks = 0;
};
thread_local std::array<FreeList, cached_bytes_max / size_step + 1> free_lists;

// Every block of class i has at least i * size_step bytes, and class 0 is not used.
constexpr std::size_t class_of(std::size_t bytes) {
    return bytes == 0 ? 1 : (bytes + size_step - 1) / size_step;
}

}  // namespace

void* operator new(std::size_t bytes) {
    if (bytes <= cached_bytes_max) {
        FreeList& list = free_lists[class_of(bytes)];
        if (FreeBlock* block = list.first) {
            list = {block->next, list.blocks - 1};
            return block;
        }
        bytes = class_of(bytes) * size_step;
    }
    if (void* block = std::malloc(bytes)) {
        return block;
    }
    throw std::bad_alloc();
}

void operator delete(void* block) noexcept {
    std::free(block);
}

void operator delete(void* block, std::size_t bytes) noexcept {
    if (block == nullptr || bytes > cached_bytes_max || free_lists[class_of(bytes)].blocks == cached_blocks_max) {
        return std::free(block);
    }
    FreeList& list = free_lists[class_of(bytes)];
    list = {new (block) FreeBlock{list.first}, list.blocks + 1};
}

// Without this overload, mimalloc's nothrow version could return a block that is smaller than its size class, and
// operator delete would cache it in that class.
void* operator new(std::size_t bytes, const std::nothrow_t& /*tag*/) noexcept {
    return std::malloc(bytes <= cached_bytes_max ? class_of(bytes) * size_step : bytes);
}
