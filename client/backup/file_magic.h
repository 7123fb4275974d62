// Recognizes backups and etcd snapshots by their first bytes. The functions are inline, so that `loyal import` can name
// such a file without linking the code that reads it.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "crypto/canonical.h"

namespace loyal::backup {

inline constexpr std::string_view file_magic = "LKVBACK1";
inline constexpr std::string_view encrypted_file_magic = "LKVBENC1";
inline constexpr std::string_view snapshot_file_magic = "LKVSNAP1";
inline constexpr std::uint32_t bolt_magic = 0xED0C'DAED;

// Returns true if `head` is the start of a backup, which may be wrapped.
[[nodiscard]] inline bool is_backup_header(ByteView head) {
    const std::string_view magic = text_of(head).substr(0, file_magic.size());
    return magic == file_magic || magic == encrypted_file_magic || magic == snapshot_file_magic;
}

// Returns true if a file that begins with `head` is a bbolt database.
[[nodiscard]] inline bool is_bolt_header(ByteView head) {
    crypto::CanonicalReader in(head);
    const bool is_first_page = in.number<std::uint64_t>() == 0;
    (void)in.raw(8);
    return is_first_page && in.number<std::uint32_t>() == bolt_magic;
}

}  // namespace loyal::backup
