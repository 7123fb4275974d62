// Startup of FileLogRecords: scans the segment files, rebuilds the record locations, and detects whether the newest
// voting state may have been lost.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "kvstore/log/file_log_records.h"

namespace loyal::kvstore {

namespace {

namespace fs = std::filesystem;

// Group numbers jump by this much at each startup, because a torn write may have used numbers that are unreadable.
constexpr GroupNumber groups_between_starts = GroupNumber{1} << 32U;

constexpr const char* doubt_name = "records.doubt";

}  // namespace

struct FileLogRecords::Load {
    Newest newest;
    GroupNumber highest_group = 0;
    LogSequence first = 0;          // the highest lower end of all
    std::uint32_t newest_file = 0;  // number of the highest one that there was then
    bool damaged_end = false;       // there may have been another frame
};

Result<bool> FileLogRecords::is_in(const fs::path& folder) {
    return LogFile::numbers_in(folder).map([](const auto& numbers) { return !numbers.empty(); });
}

Result<void> FileLogRecords::remove(const fs::path& folder) {
    const auto numbers = TRY(LogFile::numbers_in(folder));
    std::vector<fs::path> paths{folder / doubt_name};
    for (const std::uint32_t number : numbers) {
        paths.push_back(LogFile::path_in(folder, number));
    }
    bool removed = false;
    for (const fs::path& path : paths) {
        const bool existed = TRY(FileSystem::real().remove(path));
        removed = removed || existed;
    }
    return removed ? FileSystem::real().sync_folder(folder) : Result<void>();
}

Result<std::unique_ptr<FileLogRecords>> FileLogRecords::open(const fs::path& folder, const Options& options) {
    if (!options.read_only) {
        TRY(options.system->ensure_folder(folder));
    }
    std::unique_ptr<FileLogRecords> log(new FileLogRecords(folder, options));
    TRY(log->load());
    return log;
}

Result<void> FileLogRecords::load() {
    if (!options_.read_only) {
        // A killed process may have renamed a file without syncing the directory.
        TRY(options_.system->sync_folder(folder_));
    }
    Load load;
    const auto numbers = TRY(LogFile::numbers_in(folder_, *options_.system));
    for (const std::uint32_t number : numbers) {
        const auto file = TRY(LogFile::open(folder_, number, options_.read_only, *options_.system));
        load_file(file, load);
    }
    load.newest.doubt = doubt_about(load);
    places_.erase_below(load.first, load.newest.group);
    group_ = std::max(load.newest.group, load.highest_group) + groups_between_starts;
    if (options_.read_only) {
        newest_ = std::make_shared<const Newest>(std::move(load.newest));
        return {};
    }
    if (!load.newest.doubt.empty()) {
        TRY(note_doubt(load.newest.doubt));
    }
    if (load.newest.file) {
        TRY(write_again(load.newest));
    }
    while (files_.size() > 1 && files_.back().file != load.newest.file) {
        if (next_) {
            next_->remove();
        }
        next_ = std::move(files_.back().file);
        files_.pop_back();
    }
    if (files_.empty()) {
        auto first = TRY(LogFile::create(folder_, 1, options_.growth_bytes, *options_.system));
        files_.push_back({std::move(first)});
    }
    LOYAL_ASSERT(!load.newest.file || load.newest.file == files_.back().file, "new frames must follow the newest one");
    if (next_ && next_->number() != files_.back().file->number() + 1) {
        next_->remove();
        next_.reset();
    }
    newest_ = std::make_shared<const Newest>(std::move(load.newest));
    count_used();
    return {};
}

void FileLogRecords::load_file(const std::shared_ptr<LogFile>& file, Load& load) {
    Used used{file};
    FrameScan scan(*file, load.newest.group, options_.growth_bytes);
    while (const auto frame = scan.next()) {
        load.newest = {frame->mark.group, std::move(load.newest.state), "", file, *frame};
        load.damaged_end = false;
        auto head = read_head(*file, *frame, HeadAt::begin);
        if (!head) {
            head = read_head(*file, *frame, HeadAt::end);
        }
        if (!head) {
            load.newest.doubt = "both copies of the latest voting state are corrupt";
            continue;
        }
        load_frame(used, *frame, *head);
        scan.expect_bytes(head->file_bytes);
        load.first = std::max(load.first, head->state.first);
        load.newest_file = head->newest_file;
        load.newest.state = std::move(head->state);
    }
    load.newest_file = std::max(load.newest_file, scan.newest_file());
    load.damaged_end = load.damaged_end || scan.may_hide_one();
    load.highest_group = std::max(load.highest_group, scan.highest_group());
    used.sectors = scan.end();
    files_.push_back(std::move(used));
}

void FileLogRecords::load_frame(Used& used, const Frame& frame, const FrameHead& head) {
    std::uint64_t at = (frame.first + frame.mark.head) * sector_payload_bytes;
    FrameSpan span{frame.first, frame.mark.count, UINT64_MAX, 0};
    for (const auto& [number, bytes] : head.records) {
        places_.put(number, {used.file, at, bytes}, frame.mark.group);
        at += bytes;
        span.lowest = std::min(span.lowest, number);
        span.highest = std::max(span.highest, number);
    }
    used.frames.push_back(span);
    places_.erase_below(head.state.first, frame.mark.group);
}

// Returns the reason why a newer LogState than the one found may have been lost, or an empty string.
std::string FileLogRecords::doubt_about(const Load& load) const {
    if (!load.newest.doubt.empty()) {
        return load.newest.doubt;
    }
    if (options_.lost) {
        return "the previous consensus log is missing";
    }
    if (options_.system->exists(folder_ / doubt_name).value_or(true)) {
        return "an earlier startup found that votes may have been lost, and exited before it recorded that in the log";
    }
    if (load.damaged_end) {
        return "the log is corrupt after its last intact record";
    }
    if (!load.newest.file) {
        const bool begun = files_.empty() || (files_.size() == 1 && files_.front().file->number() == 1);
        return begun ? "" : "the log has been written to, but contains no records";
    }
    std::uint32_t expected = load.newest.file->number();
    for (const Used& one : files_) {
        expected += one.file->number() == expected ? 1U : 0U;
    }
    const std::uint32_t highest = std::max(load.newest_file, files_.back().file->number());
    return expected > highest ? "" : LogFile::path_in(folder_, expected).string() + " is missing";
}

// Only the existence of the file matters. Its content is an explanation for operators.
Result<void> FileLogRecords::note_doubt(const std::string& doubt) {
    doubt_noted_ = true;
    return options_.system->ensure_file(folder_ / doubt_name, view_of(doubt + "\n"));
}

// If the removal fails, the next startup needlessly assumes that votes may have been lost.
void FileLogRecords::forget_doubt() {
    doubt_noted_ = !options_.system->remove(folder_ / doubt_name) || !options_.system->sync_folder(folder_);
}

// Rewrites the last frame. After a failed sync, the page cache can hold data that never reached the disk and that the
// kernel will not write back.
Result<void> FileLogRecords::write_again(const Newest& newest) {
    Bytes sectors(newest.frame.mark.count * sector_bytes);
    if (!newest.file->read(newest.frame.first, sectors)) {
        return {};  // not what a write that went wrong leaves
    }
    const auto used =
        std::find_if(files_.begin(), files_.end(), [&](const Used& one) { return one.file == newest.file; });
    LOYAL_ASSERT(used != files_.end(), "the newest frame must be in an open file");
    return used->file->write(newest.frame.first, sectors);
}

}  // namespace loyal::kvstore
