// The sections of a backup file that hold a state of format 3 (backup_file.h):
//
//   tree_records   (table u8 | key u32+bytes | content u32+bytes)*
//   versions       (encoded version u32+bytes)*
#pragma once

#include "client/backup/backup_file.h"
#include "client/backup/tree_stream.h"

namespace loyal::backup {

// Writes a stream as sections, and returns the number of its records and versions.
[[nodiscard]] Result<std::uint64_t> write_tree_sections(BackupWriter& writer, const TreeStream& stream);
// Passes the items of one such section to `visitor`. Fails with Errc::corrupted if the section is malformed or of
// another kind, and with the visitor's errors.
[[nodiscard]] Result<void> read_tree_section(const Section& section, const TreeVisitor& visitor);

}  // namespace loyal::backup
