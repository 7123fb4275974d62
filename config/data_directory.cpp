#include "config/data_directory.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/files.h"
#include "base/rename.h"

namespace loyal::config {
namespace {

namespace fs = std::filesystem;

enum class DirectoryKind : std::uint8_t { data, set_aside, log, state, set_aside_store };

constexpr std::string_view set_aside_prefix = "damaged.";
constexpr std::array<std::string_view, 14> data_file_names{"birth",   "nonce",  "epochs",     "retired",   "lock",
                                                           "state",   "opened", "running",    "clock",     "clock.new",
                                                           "reserve", "fault",  "state.lost", "audit.lost"};

// Created by fsck, NetApp and other NFS servers, Btrfs (snapper), CephFS, ZFS and GlusterFS.
constexpr std::array<std::string_view, 6> volume_directory_names{"lost+found", ".snapshot", ".snapshots",
                                                                 ".snap",      ".zfs",      ".trashcan"};

bool is_decimal(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

bool is_numbered(std::string_view name, std::string_view prefix) {
    return name.starts_with(prefix) && is_decimal(name.substr(prefix.size()));
}

bool is_own_file(DirectoryKind parent, std::string_view name) {
    const bool of_lmdb = name == "data.mdb" || name == "lock.mdb";
    if (parent == DirectoryKind::state) {
        return of_lmdb;
    }
    if (parent == DirectoryKind::log || parent == DirectoryKind::set_aside_store) {
        return of_lmdb || name == "records.new" || name == "records.doubt" || is_numbered(name, "records.");
    }
    return std::ranges::contains(data_file_names, name);
}

std::optional<DirectoryKind> own_directory_kind(DirectoryKind parent, std::string_view name) {
    if (parent == DirectoryKind::set_aside_store) {
        return std::nullopt;
    }
    if (parent == DirectoryKind::log || parent == DirectoryKind::state) {
        return is_numbered(name, set_aside_prefix) ? std::optional(DirectoryKind::set_aside_store) : std::nullopt;
    }
    if (name == "log" || name == "log.damaged") {  // releases up to 0.2.0 created the latter
        return DirectoryKind::log;
    }
    if (is_numbered(name, "state.")) {
        return DirectoryKind::state;
    }
    if (parent == DirectoryKind::data && is_numbered(name, set_aside_prefix)) {
        return DirectoryKind::set_aside;
    }
    return std::nullopt;
}

// Paths are relative to the directory that was listed. Each directory comes before those in it.
struct DirectoryContent {
    std::vector<fs::path> own_files;
    std::vector<fs::path> own_directories;
    std::vector<fs::path> foreign;
};

// Follows a symbolic link in the place of one of our directories: the files behind it are still ours. A path that is
// missing, or is not a directory, has no content.
Result<DirectoryContent> list_content(const fs::path& root, DirectoryKind root_kind) {
    DirectoryContent content;
    std::vector<std::pair<fs::path, DirectoryKind>> pending{{fs::path(), root_kind}};
    while (!pending.empty()) {
        const auto [directory, kind] = pending.back();
        pending.pop_back();
        std::error_code error, ignored;
        for (fs::directory_iterator at(root / directory, error), end; !error && at != end; at.increment(error)) {
            const std::string name = at->path().filename().string();
            if (const auto inner = own_directory_kind(kind, name); inner && at->is_directory(ignored)) {
                content.own_directories.push_back(directory / name);
                pending.emplace_back(directory / name, *inner);
            } else if (!fs::is_directory(at->symlink_status(ignored)) &&
                       is_own_file(kind, without_temporary_suffix(name))) {
                content.own_files.push_back(directory / name);
            } else if (!is_volume_entry(*at)) {
                content.foreign.push_back(directory / name);
            }
        }
        if (error && error.value() != ENOENT && error.value() != ENOTDIR) {
            return fail_errno("cannot list", root / directory, error.value());
        }
    }
    return content;
}

bool is_set_aside(const fs::path& relative) {
    return std::ranges::any_of(relative,
                               [](const fs::path& part) { return is_numbered(part.native(), set_aside_prefix); });
}

Result<void> remove_own_content(const fs::path& root, DirectoryKind kind) {
    DirectoryContent content = TRY(list_content(root, kind));
    if (kind == DirectoryKind::state) {  // Files that were set aside outlive their state generation.
        std::erase_if(content.own_files, is_set_aside);
    }
    for (const fs::path& file : content.own_files) {
        if (::unlink((root / file).c_str()) != 0 && errno != ENOENT) {
            return fail_errno("cannot remove", root / file, errno);
        }
    }
    // rmdir refuses a directory that still has content, a mount point and a symbolic link. All three stay.
    for (auto directory = content.own_directories.rbegin(); directory != content.own_directories.rend(); ++directory) {
        (void)::rmdir((root / *directory).c_str());
    }
    (void)::rmdir(root.c_str());
    return {};
}

Result<fs::path> make_set_aside_directory(const fs::path& data) {
    for (std::uint64_t number = 1;; ++number) {
        fs::path aside = data / (std::string(set_aside_prefix) + std::to_string(number));
        const Result<void> made = make_directory(aside, 0700);
        if (made) {
            TRY(sync_directory(data));
            return aside;
        }
        if (made.error().code != Errc::conflict) {
            return std::unexpected(made.error());
        }
    }
}

// Moves `file`, which is relative to `data`, below `aside`. If the file's directory is on another file system, the file
// goes to a damaged.N in that directory instead. `elsewhere` maps such directories to their damaged.N.
Result<void> move_aside(const fs::path& data, const fs::path& file, const fs::path& aside,
                        std::map<fs::path, fs::path>& elsewhere) {
    const fs::path from = data / file, directory = from.parent_path();
    fs::path to = aside / file;
    TRY(make_directories(to.parent_path()));
    int error = rename_to_new(from, to);
    if (error != 0 && file.has_parent_path()) {
        (void)::rmdir(to.parent_path().c_str());
    }
    if (error == EXDEV && file.has_parent_path()) {
        if (!elsewhere.contains(directory)) {
            elsewhere[directory] = TRY(make_set_aside_directory(directory));
        }
        to = elsewhere[directory] / file.filename();
        error = rename_to_new(from, to);
    }
    if (error != 0) {
        return fail_errno("cannot move aside", from, error);
    }
    TRY(sync_directory_of(to));
    TRY(sync_directory(directory));
    if (file.has_parent_path()) {
        (void)::rmdir(directory.c_str());  // succeeds after its last file
    }
    return {};
}

// True if `data` is a directory that holds only volume entries, temporary identity files, and the file `also`.
bool is_empty_but_for(const fs::path& data, std::string_view also) {
    std::error_code error;
    for (fs::directory_iterator at(data, error), end; !error && at != end; at.increment(error)) {
        const std::string name = at->path().filename().string();
        const bool is_temporary = name != "birth" && without_temporary_suffix(name) == "birth";
        if (name != also && !is_temporary && !is_volume_entry(*at)) {
            return false;
        }
    }
    return !error;
}

}  // namespace

bool is_volume_entry(const fs::directory_entry& entry) {
    const std::string name = entry.path().filename().string();
    if (std::ranges::contains(volume_directory_names, name)) {
        std::error_code unknown;  // A server may deny even stat(2).
        return entry.is_directory(unknown) || unknown;
    }
    // Disk quota files, and the name under which an NFS client keeps a deleted file that is still open.
    return name == "aquota.user" || name == "aquota.group" ||
           (name.starts_with(".nfs") && name.size() > 4 &&
            name.find_first_not_of("0123456789abcdef", 4) == std::string::npos);
}

std::string_view without_temporary_suffix(std::string_view name) {
    constexpr std::string_view mark = ".tmp-";
    const std::size_t begin = name.rfind(mark), dash = name.rfind('-');
    if (begin == std::string_view::npos) {
        return name;
    }
    const bool temporary = is_numbered(name.substr(begin, dash - begin), mark) && is_decimal(name.substr(dash + 1));
    return temporary ? name.substr(0, begin) : name;
}

void remove_temporary_files_of(const fs::path& file) {
    const std::string own = file.filename().string();
    std::error_code error;
    for (fs::directory_iterator at(file.has_parent_path() ? file.parent_path() : ".", error), end; !error && at != end;
         at.increment(error)) {
        const std::string name = at->path().filename().string();
        if (name != own && without_temporary_suffix(name) == own) {
            (void)::unlink(at->path().c_str());
        }
    }
}

void remove_temporary_files_in(const fs::path& data) {
    for (const std::string_view name : data_file_names) {
        remove_temporary_files_of(data / name);
    }
}

bool is_unused_directory(const fs::path& data) {
    std::error_code error;
    return !fs::exists(fs::symlink_status(data, error)) || is_empty_but_for(data, {});
}

bool holds_only_identity(const fs::path& data) {
    return is_empty_but_for(data, "birth");
}

Result<void> check_no_foreign_content(const fs::path& data) {
    const DirectoryContent content = TRY(list_content(data, DirectoryKind::data));
    if (content.foreign.empty()) {
        return {};
    }
    return fail(Errc::conflict,
                data.string() + " is not a replica's data directory: it has no identity file (birth), and it " +
                    "contains " + std::ranges::min(content.foreign).string() + ", which loyald does not keep there. " +
                    "Nothing was changed. Check the path given to --data, or move the other files out of it");
}

Result<std::string> set_data_aside(const fs::path& data, std::string_view only) {
    DirectoryContent content = TRY(list_content(data, DirectoryKind::data));
    std::vector<fs::path>& files = content.own_files;
    std::erase_if(files, [only](const fs::path& file) {
        const std::string first = file.begin()->string();
        return first == "lock" || is_set_aside(file) || (!only.empty() && first != only);
    });
    if (files.empty()) {
        return std::string();
    }
    // data.mdb goes last: while log/data.mdb exists, half-copied record files beside it are not taken for the log.
    const auto rank = [](const fs::path& file) { return file == "birth" ? 0 : file.filename() == "data.mdb" ? 2 : 1; };
    std::ranges::sort(files, {}, rank);
    const fs::path aside = TRY(make_set_aside_directory(data));
    std::map<fs::path, fs::path> elsewhere;
    Result<void> moved;
    for (auto file = files.begin(); moved && file != files.end(); ++file) {
        moved = move_aside(data, *file, aside, elsewhere);
    }
    // Removes the directories that stayed empty, so that failing starts do not pile them up.
    std::string places = ::rmdir(aside.c_str()) == 0 ? "" : aside.string();
    for (const auto& each : elsewhere) {
        if (::rmdir(each.second.c_str()) != 0) {
            places += (places.empty() ? "" : " and ") + each.second.string();
        }
    }
    TRY(std::move(moved));
    TRY(sync_directory(data));
    return places;
}

Result<void> remove_data_directory(const fs::path& data) {
    if (::unlink((data / "birth").c_str()) == 0) {
        TRY(sync_directory(data));
    } else if (errno != ENOENT && errno != ENOTDIR && errno != EISDIR) {
        return fail_errno("cannot remove", data / "birth", errno);
    }
    return remove_own_content(data, DirectoryKind::data);
}

Result<void> remove_state_directory(const fs::path& state) {
    return remove_own_content(state, DirectoryKind::state);
}

}  // namespace loyal::config
