#include "kvstore/log/log_file.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <system_error>

#include "base/text/numbers.h"

namespace loyal::kvstore {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view name_begin = "records.";
constexpr const char* unfinished_name = "records.new";
constexpr std::size_t disk_page_bytes = 4096;

std::optional<std::uint32_t> number_of(const std::string& name) {
    if (!name.starts_with(name_begin)) {
        return std::nullopt;
    }
    const auto number = parse_number<std::uint32_t>(std::string_view(name).substr(name_begin.size()));
    return number == 0U ? std::nullopt : number;
}

// Returns 0 or an errno value, like write_zeros().
int write_at(FileSystem::File& file, ByteView content, std::uint64_t at) {
    while (!content.empty()) {
        const std::int64_t written = file.write(at, content);
        if (written == -EINTR) {
            continue;
        }
        if (written <= 0) {
            return written < 0 ? static_cast<int>(-written) : ENOSPC;
        }
        content = content.subspan(static_cast<std::size_t>(written));
        at += static_cast<std::uint64_t>(written);
    }
    return 0;
}

int write_zeros(FileSystem::File& file, std::uint64_t from, std::uint64_t bytes) {
    const Bytes zeros(std::min<std::uint64_t>(bytes, 64U << 10U));
    int error = 0;
    for (std::uint64_t done = 0; done < bytes && error == 0; done += zeros.size()) {
        error = write_at(file, ByteView(zeros).first(std::min<std::uint64_t>(zeros.size(), bytes - done)), from + done);
    }
    return error;
}

}  // namespace

Result<std::vector<std::uint32_t>> LogFile::numbers_in(const fs::path& directory, FileSystem& system) {
    const auto names = TRY(system.list(directory));
    std::vector<std::uint32_t> numbers;
    for (const std::string& name : names) {
        if (const auto number = number_of(name)) {
            numbers.push_back(*number);
        }
    }
    std::ranges::sort(numbers);
    return numbers;
}

fs::path LogFile::path_in(const fs::path& directory, std::uint32_t number) {
    return directory / (std::string(name_begin) + std::to_string(number));
}

Result<std::shared_ptr<LogFile>> LogFile::open(const fs::path& directory, std::uint32_t number, bool read_only,
                                               FileSystem& system) {
    auto opened =
        TRY(system.open(path_in(directory, number), read_only ? FileSystem::Access::read : FileSystem::Access::write));
    return std::shared_ptr<LogFile>(new LogFile(system, directory, number, std::move(opened)));
}

Result<std::shared_ptr<LogFile>> LogFile::create(const fs::path& directory, std::uint32_t number, std::uint64_t bytes,
                                                 FileSystem& system) {
    const fs::path unfinished = directory / unfinished_name;
    const fs::path path = path_in(directory, number);
    auto opened = TRY(system.open(unfinished, FileSystem::Access::create));
    if (const int error = write_zeros(*opened.file, 0, bytes); error != 0) {
        (void)system.remove(unfinished);
        return fail_errno("cannot write", unfinished, error);
    }
    if (const int error = opened.file->sync_all(); error != 0) {
        return fail_sync(unfinished, error);
    }
    if (const int error = system.rename(unfinished, path); error != 0) {
        return fail_errno("cannot create", path, error);
    }
    TRY(system.sync_directory(directory));
    opened.bytes = bytes;
    return std::shared_ptr<LogFile>(new LogFile(system, directory, number, std::move(opened)));
}

Result<void> LogFile::write(std::uint64_t sector, ByteView content) {
    const std::uint64_t at = sector * sector_bytes;
    if (const int error = write_at(*file_, content, at); error != 0) {
        return fail_errno("cannot write", path(), error);
    }
    TRY(sync());
    if (at + content.size() > bytes()) {
        bytes_.store(at + content.size(), std::memory_order_relaxed);
    }
    return {};
}

Result<void> LogFile::write_lazily(std::uint64_t sector, ByteView content) {
    const std::uint64_t at = sector * sector_bytes;
    if (const int error = write_at(*file_, content, at); error != 0) {
        return fail_errno("cannot write", path(), error);
    }
    if (at + content.size() > bytes()) {
        bytes_.store(at + content.size(), std::memory_order_relaxed);
    }
    return {};
}

Result<void> LogFile::grow(std::uint64_t more) {
    if (const int error = write_zeros(*file_, bytes(), more); error != 0) {
        return fail_errno("cannot write", path(), error);
    }
    TRY(sync());
    bytes_.store(bytes() + more, std::memory_order_relaxed);
    return {};
}

Result<void> LogFile::set_aside(std::uint64_t more) {
    if (file_->allocate(bytes(), more) != 0) {
        return grow(more);  // grow() reports the error, if there is one
    }
    TRY(sync());
    bytes_.store(bytes() + more, std::memory_order_relaxed);
    return {};
}

Result<void> LogFile::clear(std::uint64_t sector, std::uint64_t count) {
    const int error = count == 0 ? 0 : file_->clear(sector * sector_bytes, count * sector_bytes);
    return error == 0 ? Result<void>() : fail_errno("cannot erase old records in", path(), error);
}

Result<void> LogFile::sync() const {
    const int error = file_->sync_data();
    return error == 0 ? Result<void>() : fail_sync(path(), error);
}

bool LogFile::read(std::uint64_t sector, std::span<std::uint8_t> out) const {
    std::uint64_t at = sector * sector_bytes;
    bool readable = true, page_by_page = false;
    while (!out.empty()) {
        const std::size_t wanted =
            page_by_page ? std::min<std::size_t>(out.size(), disk_page_bytes - at % disk_page_bytes) : out.size();
        const std::int64_t got = file_->read(at, out.first(wanted));
        if (got < 0 && (got == -EINTR || !page_by_page)) {
            page_by_page = page_by_page || got != -EINTR;
            continue;
        }
        auto done = static_cast<std::size_t>(std::max<std::int64_t>(got, 0));
        if (got <= 0) {
            readable = readable && got == 0;
            done = got == 0 ? out.size() : wanted;  // end of file, or an unreadable page
            std::fill_n(out.begin(), done, std::uint8_t{0});
        }
        out = out.subspan(done);
        at += done;
    }
    return readable;
}

Result<void> LogFile::use_again_as(std::uint32_t number) {
    const fs::path to = path_in(directory_, number);
    if (const int error = system_.rename(path(), to); error != 0) {
        return fail_errno("cannot rename a log file to", to, error);
    }
    number_ = number;
    return system_.sync_directory(directory_);  // before anything is written to it
}

void LogFile::remove() const {
    (void)system_.remove(path());
}

}  // namespace loyal::kvstore
