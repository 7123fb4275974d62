// Distinguishes the files that loyald creates in a data directory (docs/internals/storage.md) from everything else. All
// code that moves or deletes the content of a data directory goes through here, so that a mistyped path cannot destroy
// anything.
//
// Files are recognized by name and position. A new kind of file must be added to data_directory.cpp.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/birth.h"
#include "config/cluster.h"

namespace loyal::config {

// True for what a file system or storage server keeps in a volume, such as lost+found or .snapshot. A data directory
// may be a mount point, so these entries are ignored. They are never opened, because they may be unreadable.
[[nodiscard]] bool is_volume_entry(const std::filesystem::directory_entry& entry);

// Strips the suffix that write_new_file and replace_file give their temporary files, so "birth.tmp-12-0" becomes
// "birth". Any other name is returned unchanged.
[[nodiscard]] std::string_view without_temporary_suffix(std::string_view name);

// Deletes the temporary files that interrupted writes of `file` have left next to it.
void remove_temporary_files_of(const std::filesystem::path& file);
// Deletes the temporary files of all of loyald's files in `data`. The caller must hold the data directory's lock.
void remove_temporary_files_in(const std::filesystem::path& data);

// True if `data` does not exist, or is a directory that is empty apart from volume entries and the temporary files of
// an interrupted initialization.
[[nodiscard]] bool is_unused_directory(const std::filesystem::path& data);
// True if `data` is a directory that would be unused without its identity file.
[[nodiscard]] bool holds_only_identity(const std::filesystem::path& data);

// Fails with Errc::conflict if the directory `data` contains anything that loyald does not create. The message names
// one such file.
[[nodiscard]] Result<void> check_no_foreign_content(const std::filesystem::path& data);

// Moves loyald's files out of the way, into a new subdirectory DATA/damaged.N. Returns their new location for a
// message, or an empty string if there was nothing to move. The caller must hold the data directory's lock.
// - If the log or a state is on another file system, its files stay there, for example in DATA/log/damaged.N.
// - If the argument `only` names a subdirectory of `data`, just the files in that subdirectory are moved.
// - The lock file and earlier damaged.N directories stay in place.
// - The identity file is moved first, so that a half-moved directory is never mistaken for an intact one.
[[nodiscard]] Result<std::string> set_data_aside(const std::filesystem::path& data, std::string_view only = {});

// Writes the identity file `birth` into an existing data directory. Unlike write_birth(), it accepts a directory that
// is not empty. It never replaces an existing identity file.
[[nodiscard]] Result<void> write_birth_file(const std::filesystem::path& data, const DataDirIdentity& birth,
                                            std::uint8_t feature_version);

// Deletes the files that loyald created under `data`, and then the directories that this leaves empty, including `data`
// itself. Files that loyald did not create are kept. The identity file is deleted first, so that a half-deleted
// directory is never mistaken for that of a new replica.
[[nodiscard]] Result<void> remove_data_directory(const std::filesystem::path& data);
// Deletes the database files in one DATA/state.N directory, and the directory itself if it is then empty.
[[nodiscard]] Result<void> remove_state_directory(const std::filesystem::path& state);

}  // namespace loyal::config
