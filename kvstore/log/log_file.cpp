#include "kvstore/log/log_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <optional>
#include <system_error>

#include "kvstore/store/disk_calls.h"

namespace loyal::kvstore {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view name_begin = "records.";
constexpr const char* unfinished_name = "records.new";
constexpr std::size_t disk_page_bytes = 4096;

std::optional<std::uint32_t> number_of(const std::string& name) {
    std::uint32_t number = 0;
    if (!name.starts_with(name_begin)) {
        return std::nullopt;
    }
    const char* end = name.data() + name.size();
    const auto read = std::from_chars(name.data() + name_begin.size(), end, number);
    return read.ec == std::errc() && read.ptr == end && number > 0 ? std::optional(number) : std::nullopt;
}

Result<void> write_at(int file, ByteView content, std::uint64_t at, const fs::path& path) {
    while (!content.empty()) {
        const ssize_t written = ::pwrite(file, content.data(), content.size(), static_cast<off_t>(at));
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written <= 0) {
            return fail_errno("cannot write", path, written < 0 ? errno : ENOSPC);
        }
        content = content.subspan(static_cast<std::size_t>(written));
        at += static_cast<std::uint64_t>(written);
    }
    return {};
}

Result<void> write_zeros(int file, std::uint64_t from, std::uint64_t bytes, const fs::path& path) {
    const Bytes zeros(std::min<std::uint64_t>(bytes, 64U << 10U));
    for (std::uint64_t done = 0; done < bytes; done += zeros.size()) {
        TRY(write_at(file, ByteView(zeros).first(std::min<std::uint64_t>(zeros.size(), bytes - done)), from + done,
                     path));
    }
    return {};
}

}  // namespace

Result<std::vector<std::uint32_t>> LogFile::numbers_in(const fs::path& folder) {
    std::vector<std::uint32_t> numbers;
    std::error_code error;
    if (!fs::exists(folder, error) && !error) {
        return numbers;
    }
    for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
        if (const auto number = number_of(at->path().filename().string())) {
            numbers.push_back(*number);
        }
    }
    if (error) {
        return fail(Errc::io, "cannot list " + folder.string() + ": " + error.message());
    }
    std::sort(numbers.begin(), numbers.end());
    return numbers;
}

fs::path LogFile::path_in(const fs::path& folder, std::uint32_t number) {
    return folder / (std::string(name_begin) + std::to_string(number));
}

Result<std::shared_ptr<LogFile>> LogFile::open(const fs::path& folder, std::uint32_t number, bool read_only) {
    const fs::path path = path_in(folder, number);
    FileHandle file(::open(path.c_str(), (read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NOFOLLOW));
    struct stat status {};
    if (!file.valid() || ::fstat(file.get(), &status) != 0) {
        return fail_errno("cannot open", path, errno);
    }
    return std::shared_ptr<LogFile>(
        new LogFile(folder, number, std::move(file), static_cast<std::uint64_t>(status.st_size)));
}

Result<std::shared_ptr<LogFile>> LogFile::create(const fs::path& folder, std::uint32_t number) {
    const fs::path unfinished = folder / unfinished_name;
    const fs::path path = path_in(folder, number);
    FileHandle file(::open(unfinished.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (!file.valid()) {
        return fail_errno("cannot create", unfinished, errno);
    }
    if (const auto filled = write_zeros(file.get(), 0, growth_bytes, unfinished); !filled) {
        ::unlink(unfinished.c_str());
        return tl::unexpected(filled.error());
    }
    TRY(sync_file(file.get(), unfinished));
    if (::rename(unfinished.c_str(), path.c_str()) != 0) {
        return fail_errno("cannot create", path, errno);
    }
    TRY(sync_folder(folder));
    return std::shared_ptr<LogFile>(new LogFile(folder, number, std::move(file), growth_bytes));
}

Result<void> LogFile::write(std::uint64_t sector, ByteView content) {
    const std::uint64_t at = sector * sector_bytes;
    TRY(write_at(file_.get(), content, at, path()));
    TRY(sync());
    if (at + content.size() > bytes()) {
        bytes_.store(at + content.size(), std::memory_order_relaxed);
    }
    return {};
}

Result<void> LogFile::write_lazily(std::uint64_t sector, ByteView content) {
    const std::uint64_t at = sector * sector_bytes;
    TRY(write_at(file_.get(), content, at, path()));
    if (at + content.size() > bytes()) {
        bytes_.store(at + content.size(), std::memory_order_relaxed);
    }
    return {};
}

Result<void> LogFile::grow(std::uint64_t more) {
    TRY(write_zeros(file_.get(), bytes(), more, path()));
    TRY(sync());
    bytes_.store(bytes() + more, std::memory_order_relaxed);
    return {};
}

Result<void> LogFile::set_aside(std::uint64_t more) {
    if (::fallocate(file_.get(), 0, static_cast<off_t>(bytes()), static_cast<off_t>(more)) != 0) {
        return grow(more);  // which says what is wrong, if anything is
    }
    TRY(sync());
    bytes_.store(bytes() + more, std::memory_order_relaxed);
    return {};
}

Result<void> LogFile::clear(std::uint64_t sector, std::uint64_t count) {
    const int error = count == 0 ? 0 : clear_file_range(file_.get(), sector * sector_bytes, count * sector_bytes);
    return error == 0 ? Result<void>() : fail_errno("cannot erase old records in", path(), error);
}

Result<void> LogFile::sync() const {
    return ::fdatasync(file_.get()) == 0 ? Result<void>() : fail_sync(path(), errno);
}

bool LogFile::read(std::uint64_t sector, std::span<std::uint8_t> out) const {
    std::uint64_t at = sector * sector_bytes;
    bool readable = true, page_by_page = false;
    while (!out.empty()) {
        const std::size_t wanted =
            page_by_page ? std::min<std::size_t>(out.size(), disk_page_bytes - at % disk_page_bytes) : out.size();
        const ssize_t got = ::pread(file_.get(), out.data(), wanted, static_cast<off_t>(at));
        if (got < 0 && (errno == EINTR || !page_by_page)) {
            page_by_page = page_by_page || errno != EINTR;
            continue;
        }
        auto done = static_cast<std::size_t>(std::max<ssize_t>(got, 0));
        if (got <= 0) {
            readable = readable && got == 0;
            done = got == 0 ? out.size() : wanted;  // it ends here, or this page cannot be read
            std::fill_n(out.begin(), done, std::uint8_t{0});
        }
        out = out.subspan(done);
        at += done;
    }
    return readable;
}

Result<void> LogFile::use_again_as(std::uint32_t number) {
    const fs::path to = path_in(folder_, number);
    if (::rename(path().c_str(), to.c_str()) != 0) {
        return fail_errno("cannot rename a log file to", to, errno);
    }
    number_ = number;
    return sync_folder(folder_);  // before anything is written to it
}

void LogFile::remove() const {
    ::unlink(path().c_str());
}

}  // namespace loyal::kvstore
