#include "client/backup/backup_directory.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/files/output_file.h"

namespace loyal::backup {
namespace {

// The end of a backup's name. Each 0 stands for any digit.
constexpr std::string_view backup_name_pattern = "00000000T000000.000Z.lkv";

Result<void> delete_backup_files(const std::vector<std::filesystem::path>& files) {
    for (const std::filesystem::path& file : files) {
        if (::unlink(file.c_str()) != 0 && errno != ENOENT) {
            return fail_errno("cannot remove", file, errno);
        }
    }
    return {};
}

}  // namespace

Result<BackupDirectory> BackupDirectory::open(const std::filesystem::path& path, const crypto::Digest& cluster_id) {
    const Result<void> made = make_directory(path, 0700).and_then([&] { return sync_directory(path / ".."); });
    if (!made && made.error().code != Errc::conflict) {
        return std::unexpected(made.error());
    }
    FileHandle lock(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock.valid()) {
        return fail_errno("cannot open directory", path, errno);
    }
    // Some network file systems cannot lock a directory; they go without this protection.
    if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return fail(Errc::conflict, "another backup into " + path.string() + " is running; wait until it has finished");
    }
    BackupDirectory directory(path, "loyalkv-" + cluster_id.short_hex() + "-", std::move(lock));
    remove_abandoned_files(path / directory.prefix_);
    return directory;
}

std::filesystem::path BackupDirectory::path_at(std::uint64_t now_ms) const {
    const std::tm time = fmt::gmtime(static_cast<std::time_t>(now_ms / 1000));
    return path_ / fmt::format("{}{:%Y%m%dT%H%M%S}.{:03}Z.lkv", prefix_, time, now_ms % 1000);
}

Result<std::vector<std::filesystem::path>> BackupDirectory::list() const {
    const auto fits = [](char wanted, char c) { return wanted == '0' ? c >= '0' && c <= '9' : c == wanted; };
    std::vector<std::filesystem::path> files;
    std::error_code error, ignored;
    for (std::filesystem::directory_iterator entry(path_, error), end; !error && entry != end; entry.increment(error)) {
        const std::string name = entry->path().filename().string();
        if (name.starts_with(prefix_) && std::ranges::equal(backup_name_pattern, name.substr(prefix_.size()), fits) &&
            std::filesystem::is_regular_file(entry->symlink_status(ignored))) {
            files.push_back(entry->path());
        }
    }
    if (error) {
        return fail_errno("cannot list", path_, error.value());
    }
    std::ranges::sort(files);
    return files;
}

Result<std::vector<std::filesystem::path>> BackupDirectory::prune(const std::filesystem::path& newest,
                                                                  std::size_t keep) const {
    std::vector<std::filesystem::path> old = TRY(list());
    std::erase_if(old, [&](const std::filesystem::path& file) { return file.filename() == newest.filename(); });
    const std::size_t others_kept = std::max<std::size_t>(keep, 1) - 1;
    old.resize(old.size() - std::min(old.size(), others_kept));
    TRY(delete_backup_files(old));
    return old;
}

}  // namespace loyal::backup
