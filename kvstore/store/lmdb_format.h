// The layout of an LMDB 0.9 data file on a little-endian 64-bit machine (mdb.c: MDB_page, MDB_node, MDB_db, MDB_meta).
// Private to kvstore/store/. lmdb_version.h refuses libraries and files with another layout.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>

#include "base/bytes.h"

namespace loyal::kvstore::lmdb_format {

static_assert(std::endian::native == std::endian::little && sizeof(std::size_t) == 8,
              "this LMDB file layout requires a little-endian 64-bit machine");

using PageNumber = std::uint64_t;

inline constexpr std::uint32_t magic = 0xbeefc0de;
inline constexpr std::uint32_t format_version = 1;
inline constexpr PageNumber no_page = ~PageNumber{0};
// Size of an LMDB page header. In the page, it is followed by one u16 offset per node.
inline constexpr std::size_t page_header_bytes = 16;
// Size of an LMDB node header. It has four u16 fields: content size (low half, high half), flags and key size.
inline constexpr std::size_t node_header_bytes = 8;
inline constexpr std::uint16_t depth_max = 32;
inline constexpr std::size_t key_bytes_max = 511;
inline constexpr std::size_t page_bytes_min = 512;
inline constexpr std::size_t page_bytes_max = 32768;
enum PageFlags : std::uint16_t { branch_page = 0x01, leaf_page = 0x02, overflow_page = 0x04, meta_page = 0x08 };
enum NodeFlags : std::uint16_t { content_in_overflow = 0x01, content_is_table = 0x02 };
inline constexpr std::uint16_t integer_keys = 0x08;

struct PageHeader {
    PageNumber number = 0;
    std::uint16_t pad = 0;
    std::uint16_t flags = 0;
    // The offset at which the page's array of node offsets ends. An overflow page instead uses this field and the next
    // one together to store its page count.
    std::uint16_t lower = 0;
    std::uint16_t upper = 0;  // Offset at which the nodes start.

    [[nodiscard]] std::uint32_t run() const { return lower | static_cast<std::uint32_t>(upper) << 16U; }
};
struct Tree {
    // Padding in LMDB's B-tree descriptor. In the descriptor of the free list, it holds the page size.
    std::uint32_t pad = 0;
    std::uint16_t flags = 0;
    std::uint16_t depth = 0;
    std::uint64_t branch_pages = 0;
    std::uint64_t leaf_pages = 0;
    std::uint64_t overflow_pages = 0;
    std::uint64_t entries = 0;
    PageNumber root = 0;
};
struct Meta {
    std::uint32_t magic = 0;
    std::uint32_t version = 0;
    std::uint64_t address = 0;  // The fixed address of the memory map. LMDB uses it only with MDB_FIXEDMAP.
    // The stored size of the memory map. It is ignored, because LmdbStore sets the size on every open.
    std::uint64_t map_bytes = 0;
    Tree free_list;
    Tree main;
    PageNumber last_page = 0;
    std::uint64_t transaction = 0;
};
static_assert(sizeof(PageHeader) == page_header_bytes && sizeof(Tree) == 48 && sizeof(Meta) == 136);

struct Node {
    std::uint16_t flags = 0;
    ByteView key;
    PageNumber child = 0;             // In a branch page: the child's page number.
    std::uint64_t content_bytes = 0;  // In a leaf page: the size of the record's content.
    // The bytes stored in a leaf node: the record's content or, for a large record, the number of its first overflow
    // page.
    ByteView stored;
};

template <class T>
T load(ByteView from, std::size_t at) {
    T value{};
    std::memcpy(static_cast<void*>(&value), from.data() + at, sizeof value);
    return value;
}

}  // namespace loyal::kvstore::lmdb_format
