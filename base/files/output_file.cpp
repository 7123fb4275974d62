// Also implements write_new_file() and replace_file() of base/files.h.
#include "base/files/output_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <ctime>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/disk_call.h"
#include "base/rename.h"

namespace loyal {
namespace {

namespace fs = std::filesystem;

constexpr mode_t private_file_mode = 0600;
// A temporary file is called NAME.tmp-0-DIGITS. config/data_directory.h and script/debian/loyald-setup accept any
// NAME.tmp-NUMBER-NUMBER. The 0, which is no process ID, and the length distinguish it from other programs' files.
constexpr std::string_view temporary_mark = ".tmp-0-";
constexpr std::size_t temporary_digits = 20;
constexpr std::size_t temporary_suffix_bytes = temporary_mark.size() + temporary_digits;
constexpr std::time_t abandoned_after_s = 3600;
// Keeps a write cheap in a directory with very many files, such as one receipt per transaction.
constexpr std::size_t entries_examined_per_file = 10'000;

fs::path directory_holding(const fs::path& path) {
    return path.has_parent_path() ? path.parent_path() : ".";
}

// Returns the name of `path`, shortened so that the suffix fits.
std::string temporary_stem(const fs::path& path) {
    return path.filename().string().substr(0, NAME_MAX - temporary_suffix_bytes);
}

// Process IDs repeat across containers and machines, so the name is random.
Result<fs::path> new_temporary_path(const fs::path& path) {
    std::uint64_t random = 0;
    while (::getrandom(&random, sizeof random, 0) < 0) {
        if (errno != EINTR) {
            return fail_errno("cannot get a random name for a temporary file of", path, errno);
        }
    }
    std::string digits = std::to_string(random);
    digits.insert(0, temporary_digits - digits.size(), '0');
    return path.parent_path() / (temporary_stem(path) + std::string(temporary_mark) + digits);
}

bool is_temporary_name(std::string_view name) {
    if (name.size() <= temporary_suffix_bytes) {
        return false;
    }
    const std::string_view suffix = name.substr(name.size() - temporary_suffix_bytes);
    return suffix.starts_with(temporary_mark) &&
           suffix.find_first_not_of("0123456789", temporary_mark.size()) == std::string_view::npos;
}

enum class OutputLock : std::uint8_t { taken, held_by_another, unsupported };

// Locks the file until the descriptor is closed. It locks one byte far beyond the content, because locks are mandatory
// on SMB, and would keep out readers.
OutputLock lock_output(int descriptor, short type) {
    struct flock range{};
    range.l_type = type;
    range.l_whence = SEEK_SET;
    range.l_start = std::numeric_limits<off_t>::max() - 1;
    range.l_len = 1;
    if (::fcntl(descriptor, F_OFD_SETLK, &range) == 0) {
        return OutputLock::taken;
    }
    return errno == EAGAIN || errno == EACCES ? OutputLock::held_by_another : OutputLock::unsupported;
}

bool names_open_file(const fs::path& path, int descriptor) {
    struct stat named{}, opened{};
    return ::stat(path.c_str(), &named) == 0 && ::fstat(descriptor, &opened) == 0 && named.st_dev == opened.st_dev &&
           named.st_ino == opened.st_ino;
}

std::unexpected<Error> fail_second_writer(const fs::path& path) {
    return fail(Errc::conflict,
                "another process is writing " + path.string() + "; wait until it has finished, or choose another file");
}

void remove_if_abandoned(const fs::path& path, bool must_be_old) {
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    struct stat status{};
    if (!file.valid() || ::fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) {
        return;
    }
    const bool is_old = status.st_mtime < std::time(nullptr) - abandoned_after_s;
    if ((is_old || !must_be_old) && lock_output(file.get(), F_RDLCK) == OutputLock::taken) {
        (void)::unlink(path.c_str());
    }
}

// Follows symbolic links to a name that is no link, and may not exist. Returns nullopt if they lead to a descriptor.
std::optional<fs::path> final_link_target(fs::path path) {
    constexpr int links_max = 40;  // path_resolution(7)
    std::error_code ignored;
    for (int links = 0; links < links_max; ++links) {
        const fs::path directory = fs::weakly_canonical(fs::absolute(path, ignored).parent_path(), ignored);
        if (directory.native().starts_with("/proc/") && directory.filename() == "fd") {
            return std::nullopt;
        }
        if (!fs::is_symlink(path, ignored)) {
            break;
        }
        path = directory / fs::read_symlink(path, ignored);
    }
    return path;
}

// Returns true if a rename can replace the existing file, and leaves it accessible to the accounts that should read it.
bool is_replaceable_by_rename(const fs::path& path, const struct stat& file, Secrecy secrecy) {
    const fs::path directory = directory_holding(path);
    struct stat parent{};
    const bool is_mounted = ::stat(directory.c_str(), &parent) != 0 || parent.st_dev != file.st_dev;
    const bool is_own = file.st_uid == ::geteuid() && (secrecy == Secrecy::owner_only || file.st_gid == ::getegid());
    return S_ISREG(file.st_mode) && !is_mounted && is_own && ::access(path.c_str(), W_OK) == 0 &&
           ::access(directory.c_str(), R_OK | W_OK) == 0;
}

Result<void> commit_whole_file(Result<OutputFile> opened, ByteView content, mode_t mode) {
    OutputFile output = TRY(std::move(opened));
    TRY(output.set_mode(mode));
    TRY(output.write(content));
    return output.commit();
}

}  // namespace

OutputFile::OutputFile(fs::path path, FileHandle file, Naming naming)
    : path_(std::move(path)), file_(std::move(file)), naming_(naming) {}

OutputFile::OutputFile(OutputFile&& other) noexcept
    : path_(std::move(other.path_)),
      temporary_(std::exchange(other.temporary_, {})),
      file_(std::move(other.file_)),
      naming_(other.naming_) {}

// The destructor of `other` disposes of this object's previous file.
OutputFile& OutputFile::operator=(OutputFile&& other) noexcept {
    std::swap(path_, other.path_);
    std::swap(temporary_, other.temporary_);
    std::swap(file_, other.file_);
    std::swap(naming_, other.naming_);
    return *this;
}

OutputFile::~OutputFile() {
    if (!temporary_.empty()) {
        (void)::unlink(temporary_.c_str());
    }
}

Result<OutputFile> OutputFile::open_temporary(const fs::path& path, mode_t mode, Naming naming) {
    const DiskCall call;
    remove_abandoned_files(path, entries_examined_per_file);
    // Until the new file is locked, another process can take it for an abandoned one, and delete it.
    constexpr int attempts_max = 100;
    for (int attempt = 0; attempt < attempts_max; ++attempt) {
        fs::path temporary = TRY(new_temporary_path(path));
        FileHandle file(::open(temporary.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode));
        if (!file.valid()) {
            return fail_errno("cannot create", path, errno);
        }
        OutputFile output(path, std::move(file), naming);
        output.temporary_ = std::move(temporary);
        if (lock_output(output.descriptor(), F_WRLCK) != OutputLock::held_by_another &&
            ::access(output.temporary_.c_str(), F_OK) == 0) {
            return output;
        }
    }
    return fail_second_writer(path);
}

Result<OutputFile> OutputFile::open_locked(const fs::path& path, int flags) {
    FileHandle file(::open(path.c_str(), flags | O_NOCTTY | O_CLOEXEC, private_file_mode));
    if (!file.valid()) {
        return fail_errno((flags & O_EXCL) != 0 ? "cannot create" : "cannot write", path, errno);
    }
    if (lock_output(file.get(), F_WRLCK) == OutputLock::held_by_another || !names_open_file(path, file.get())) {
        return fail_second_writer(path);
    }
    return OutputFile(path, std::move(file), Naming::in_place);
}

Result<OutputFile> OutputFile::open_stream(const fs::path& path) {
    FileHandle file(::open(path.c_str(), O_WRONLY | O_NOCTTY | O_CLOEXEC));
    if (!file.valid()) {
        return fail_errno("cannot write", path, errno);
    }
    return OutputFile(path, std::move(file), Naming::stream);
}

Result<OutputFile> OutputFile::create(const fs::path& path, mode_t mode) {
    return open_temporary(path, mode, Naming::rename_to_new);
}

Result<OutputFile> OutputFile::replace(const fs::path& path, mode_t mode) {
    return open_temporary(path, mode, Naming::rename_over);
}

Result<OutputFile> OutputFile::overwrite(const fs::path& path, Secrecy secrecy) {
    const bool is_stream = is_device_or_descriptor(path), is_secret = secrecy == Secrecy::owner_only;
    const fs::path target = final_link_target(path).value_or(path);
    struct stat existing{};
    const bool exists = ::stat(path.c_str(), &existing) == 0;
    if (!exists && errno != ENOENT) {
        return fail_errno("cannot write", path, errno);
    }
    if (!is_stream && !exists) {
        return replace(target, is_secret ? private_file_mode : 0666);
    }
    if (!is_stream && is_replaceable_by_rename(target, existing, secrecy)) {
        OutputFile output = TRY(replace(target, private_file_mode));
        if (!is_secret) {
            TRY(output.set_mode(existing.st_mode & ACCESSPERMS));
        }
        return output;
    }
    OutputFile output = TRY(is_stream ? open_stream(path) : open_locked(path, O_WRONLY));
    if (S_ISREG(existing.st_mode)) {
        TRY(output.empty_in_place(secrecy));
    }
    return output;
}

Result<void> OutputFile::empty_in_place(Secrecy secrecy) {
    if (secrecy == Secrecy::owner_only) {
        if (const Result<void> set = set_mode(private_file_mode); !set) {
            return fail(set.error().code, set.error().message + "; choose a file that you own");
        }
    }
    if (naming_ == Naming::in_place) {
        naming_ = Naming::durable;  // The name is not new, and its directory may be unreadable.
    }
    return ::ftruncate(file_.get(), 0) == 0 ? Result<void>() : fail_errno("cannot write", path_, errno);
}

Result<OutputFile> OutputFile::create_resumable(const fs::path& path) {
    OutputFile output = TRY(open_locked(path, O_RDWR | O_CREAT | O_EXCL));
    // Another process may have resumed the file between its creation and the lock.
    if (struct stat status{}; ::fstat(output.descriptor(), &status) == 0 && status.st_size != 0) {
        return fail_errno("cannot create", path, EEXIST);
    }
    return output;
}

Result<OutputFile> OutputFile::resume(const fs::path& path) {
    if (std::error_code ignored; fs::is_other(path, ignored) || fs::is_directory(path, ignored)) {
        return fail(Errc::invalid_argument, "cannot resume " + path.string() + ": it is not a regular file");
    }
    return open_locked(path, O_RDWR | O_CREAT);
}

Result<void> OutputFile::continue_after(std::uint64_t bytes) {
    const auto end = static_cast<off_t>(bytes);
    struct stat status{};
    if (::fstat(file_.get(), &status) != 0) {
        return fail_errno("cannot inspect", path_, errno);
    }
    if ((status.st_mode & (S_IRWXG | S_IRWXO)) == 0) {
        const bool is_cut = ::ftruncate(file_.get(), end) == 0 && ::lseek(file_.get(), end, SEEK_SET) == end;
        return is_cut ? Result<void>() : fail_errno("cannot write", path_, errno);
    }
    OutputFile copy = TRY(replace(final_link_target(path_).value_or(path_), private_file_mode));
    for (off_t copied = 0; copied < end;) {
        const ssize_t sent =
            ::sendfile(copy.descriptor(), file_.get(), &copied, static_cast<std::size_t>(end - copied));
        if (sent == 0 || (sent < 0 && errno != EINTR)) {
            return fail_errno("cannot make a private copy of", path_, sent == 0 ? ENODATA : errno);
        }
    }
    TRY(copy.commit());
    *this = std::move(copy);
    return {};
}

Result<void> OutputFile::set_mode(mode_t mode) {
    return ::fchmod(file_.get(), mode) == 0 ? Result<void>()
                                            : fail_errno("cannot set the permissions of", path_, errno);
}

Result<void> OutputFile::write(ByteView content) {
    std::optional<DiskCall> call;
    if (naming_ != Naming::stream) {  // A slow reader of a pipe is no disk problem.
        call.emplace();
    }
    const int error = write_all(file_.get(), content);
    return error == 0 ? Result<void>() : fail_errno("cannot write", path_, error);
}

Result<void> OutputFile::check_named() const {
    if (names_open_file(path_, file_.get())) {
        return {};
    }
    return fail(Errc::conflict, "another process replaced, moved or deleted " + path_.string() +
                                    " while it was being written; give each run its own file");
}

Result<void> OutputFile::give_name() {
    const DiskCall call;
    if (naming_ == Naming::rename_over && ::rename(temporary_.c_str(), path_.c_str()) != 0) {
        return fail_errno("cannot replace", path_, errno);
    }
    if (naming_ == Naming::rename_to_new) {
        if (const int error = rename_to_new(temporary_, path_); error != 0) {
            return fail_errno("cannot create", path_, error);
        }
    }
    temporary_.clear();
    return {};
}

Result<void> OutputFile::commit() {
    if (naming_ == Naming::stream) {
        return {};
    }
    TRY(sync_file(file_.get(), path_));
    TRY(temporary_.empty() ? check_named() : give_name());
    const Naming named = std::exchange(naming_, Naming::durable);
    Result<void> synced = named == Naming::durable ? Result<void>() : sync_directory_of(path_);
    if (!synced && named == Naming::rename_to_new) {
        (void)::unlink(path_.c_str());  // Otherwise a repeated command would fail because the file exists.
    }
    return synced;
}

Result<void> write_new_file(const std::filesystem::path& path, ByteView content, mode_t mode) {
    return commit_whole_file(OutputFile::create(path, mode), content, mode);
}

Result<void> replace_file(const std::filesystem::path& path, ByteView content, mode_t mode) {
    return commit_whole_file(OutputFile::replace(path, mode), content, mode);
}

Result<void> overwrite_file(const fs::path& path, ByteView content, Secrecy secrecy) {
    OutputFile output = TRY(OutputFile::overwrite(path, secrecy));
    TRY(output.write(content));
    return output.commit();
}

bool is_device_or_descriptor(const fs::path& path) {
    std::error_code ignored;
    return !final_link_target(path) || fs::is_other(path, ignored);
}

void remove_abandoned_files(const fs::path& path, std::size_t entries_max) {
    const fs::path directory = directory_holding(path);
    const std::string stem = temporary_stem(path);
    const auto close_listing = [](DIR* opened) { (void)::closedir(opened); };
    const std::unique_ptr<DIR, decltype(close_listing)> listing(::opendir(directory.c_str()));
    for (std::size_t examined = 0; listing != nullptr && examined < entries_max; ++examined) {
        const dirent* entry = ::readdir(listing.get());
        if (entry == nullptr) {
            return;
        }
        if (const std::string_view name = entry->d_name; is_temporary_name(name)) {
            remove_if_abandoned(directory / name, !name.starts_with(stem));
        }
    }
}

}  // namespace loyal
