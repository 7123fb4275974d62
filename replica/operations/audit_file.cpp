#include "replica/operations/audit_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <optional>

#include "base/daemon.h"
#include "base/disk_call.h"
#include "replica/operations/log.h"
#include "replica/state/disk_watch.h"

namespace loyal::replica {

Result<AuditFile> AuditFile::open(const std::filesystem::path& path) {
    AuditFile opened;
    opened.path_ = path;
    if (!path.empty()) {
        opened.file_ = TRY(open_to_append(path, O_RDWR));
    }
    return opened;
}

bool AuditFile::is_low_on_disk_space() const {
    const int descriptor = file_.valid() ? file_.get() : STDERR_FILENO;
    struct stat file{};
    struct statvfs disk{};
    return ::fstat(descriptor, &file) == 0 && S_ISREG(file.st_mode) && ::fstatvfs(descriptor, &disk) == 0 &&
           disk.f_bavail * disk.f_frsize < 2 * disk_reserve_of(disk.f_blocks * disk.f_frsize);
}

// Returns true if the file's last line is incomplete, as it can be after a power failure or on a full disk.
bool AuditFile::ends_within_line() const {
    struct stat file{};
    char last = '\n';
    return ::fstat(file_.get(), &file) == 0 && file.st_size > 0 &&
           ::pread(file_.get(), &last, 1, file.st_size - 1) == 1 && last != '\n';
}

Result<void> AuditFile::append(const std::vector<std::string>& entries, const std::function<void()>& progressed) {
    if (!file_.valid()) {
        for (const std::string& entry : entries) {
            if (const int error = log_and_wait("event=audit entry=" + entry); error != 0) {
                return fail_errno("cannot write to", "the log", error);
            }
            progressed();
        }
        return {};
    }
    struct stat file{};
    const bool is_on_disk = ::fstat(file_.get(), &file) == 0 && S_ISREG(file.st_mode);
    std::string text = ends_within_line() ? "\n" : "";
    for (const std::string& entry : entries) {
        text.append(entry).push_back('\n');
        if (text.size() < PIPE_BUF && &entry != &entries.back()) {
            continue;
        }
        std::optional<DiskCall> call;
        if (is_on_disk) {
            call.emplace(DiskCall::Target::audit_log);
        }
        if (const int error = write_all(file_.get(), view_of(text)); error != 0) {
            return fail_errno("cannot write to", path_, error);
        }
        text.clear();
        progressed();
    }
    const DiskCall call(DiskCall::Target::audit_log);
    if (::fdatasync(file_.get()) != 0 && errno != EINVAL) {  // a pipe has nothing to sync
        return fail_sync(path_, errno);
    }
    return {};
}

}  // namespace loyal::replica
