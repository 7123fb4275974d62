#include "kvstore/log/file_log_records.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/assert.h"

namespace loyal::kvstore {

namespace fs = std::filesystem;

namespace {

// The approximate number of segment files in a large log, all of which are kept open.
constexpr std::uint64_t files_wanted = 16;
// From this frame size on, zero-filling the space first costs more than letting the file system journal the new blocks.
constexpr std::uint64_t long_frame_bytes = 32U << 10U;
// Small frames with locks and certificates occur between large ones, so zero-filling resumes only after this many.
constexpr unsigned short_frames_before_zeros = 8;

Result<void> unless_full(Result<void> done) {
    return !done && done.error().code == Errc::disk_full ? Result<void>() : done;
}

}  // namespace

// ---- Reading

class FileLogRecords::Moment final : public View {
 public:
    explicit Moment(const FileLogRecords& log) : log_(log) {
        const std::lock_guard guard(log_.mutex_);
        newest_ = log_.newest_;
        log_.places_.begin_look(newest_->group);
    }
    Moment(const Moment&) = delete;
    Moment& operator=(const Moment&) = delete;
    ~Moment() override {
        const std::lock_guard guard(log_.mutex_);
        log_.places_.end_look(newest_->group);
    }

    Result<LogSequence> last() const override {
        const std::lock_guard guard(log_.mutex_);
        return log_.places_.last(newest_->group);
    }

    Result<std::optional<ByteView>> read(LogSequence number, std::size_t bytes_max) const override {
        const auto found = find(number);
        if (!found || found->first != number) {
            return std::optional<ByteView>();
        }
        return std::optional<ByteView>(read_.emplace_back(read_record_at(found->second, bytes_max)));
    }

    Result<std::optional<Record>> next(LogSequence number, std::size_t bytes_max) const override {
        const auto found = find(number);
        if (!found) {
            return std::optional<Record>();
        }
        next_ = read_record_at(found->second, bytes_max);
        return std::optional<Record>(Record{found->first, next_});
    }

    Result<FoundState> voting_state() const override {
        FoundState found;
        found.state = newest_->state;
        found.doubt = newest_->doubt;
        for (const HeadAt which : {HeadAt::begin, HeadAt::end}) {
            if (newest_->file && !read_head(*newest_->file, newest_->frame, which)) {
                found.damage.emplace_back(which == HeadAt::begin ? "the first copy of the voting state is corrupt"
                                                                 : "the second copy of the voting state is corrupt");
                found.complete = false;
            }
        }
        return found;
    }

 private:
    [[nodiscard]] RecordPlaces::Found find(LogSequence number) const {
        const std::lock_guard guard(log_.mutex_);
        return log_.places_.next(number, newest_->group);
    }

    const FileLogRecords& log_;
    std::shared_ptr<const Newest> newest_;
    mutable std::deque<Bytes> read_;
    mutable Bytes next_;
};

Result<std::unique_ptr<const LogRecords::View>> FileLogRecords::look() const {
    return std::make_unique<const Moment>(*this);
}

std::optional<FileLogRecords::DiskPlace> FileLogRecords::place_of(LogSequence number, std::uint64_t byte) const {
    const std::lock_guard guard(mutex_);
    const auto found = places_.next(number, newest_->group);
    if (!found || found->first != number || byte >= found->second.bytes) {
        return std::nullopt;
    }
    const std::uint64_t at = found->second.at + byte;
    return DiskPlace{found->second.file->path(),
                     at / sector_payload_bytes * sector_bytes + sector_mark_bytes + at % sector_payload_bytes};
}

// ---- Writing

std::uint64_t FileLogRecords::file_bytes() const {
    return std::max(options_.file_bytes, used_bytes() / files_wanted);
}

Result<void> FileLogRecords::go_to_next_file() {
    if (!next_) {
        TRY(prepare_file());
        TRY(write_receipt());
    }
    LOYAL_ASSERT(next_ && next_->number() == files_.back().file->number() + 1,
                 "startup takes a gap in the file numbers for a lost file");
    files_.push_back({std::move(next_)});
    next_.reset();
    return {};
}

Result<void> FileLogRecords::write(const Compose& compose) {
    LOYAL_ASSERT(!options_.read_only, "a read-only log must not be written");
    const Group group = TRY(compose(Moment(*this)));
    if (files_.back().sectors * sector_bytes >= file_bytes()) {
        TRY(go_to_next_file());
    }
    Used& last = files_.back();
    FrameHead head;
    head.file_bytes = last.file->bytes();
    head.newest_file = next_ ? next_->number() : last.file->number();
    head.state = group.state;
    const std::uint64_t at = last.sectors;
    TRY(last.file->write(at, writer_.encode(head, group.records, ++group_, last.file->number(), at)));

    if (doubt_noted_) {
        forget_doubt();
    }
    last.sectors += writer_.mark().count;
    LOYAL_ASSERT(group_ > newest_->group, "startup ignores a frame that is not numbered above the previous one");
    used_bytes_.fetch_add(writer_.mark().count * sector_bytes, std::memory_order_relaxed);
    const std::lock_guard guard(mutex_);
    load_frame(last, {at, writer_.mark()}, head);
    newest_ = std::make_shared<const Newest>(Newest{group_, group.state, {}, last.file, {at, writer_.mark()}});
    return {};
}

// ---- What the next writes need

Result<void> FileLogRecords::prepare() {
    LOYAL_ASSERT(!options_.read_only, "a read-only log must not grow");
    Used& last = files_.back();
    const std::uint64_t used = last.sectors * sector_bytes;
    const std::uint64_t ahead =
        std::max<std::uint64_t>(options_.growth_bytes / 2, 2 * writer_.mark().count * sector_bytes);
    const bool is_long = writer_.mark().count * sector_bytes >= long_frame_bytes;
    bare_frames_ = is_long ? short_frames_before_zeros : bare_frames_ - std::min(bare_frames_, 1U);
    if (last.file->bytes() < used + ahead && used < file_bytes()) {
        const std::uint64_t more = std::max(options_.growth_bytes, ahead);
        TRY(unless_full(bare_frames_ > 0 ? last.file->set_aside(more) : last.file->grow(more)));
    }
    if (!next_ && used > file_bytes() / 2) {
        TRY(unless_full(prepare_file()));
    }
    TRY(write_receipt());
    count_used();
    return {};
}

// Must run after the next file is created: the last frame does not mention that file, so its loss would go unnoticed.
Result<void> FileLogRecords::write_receipt() {
    const Used& last = files_.back();
    if (newest_->file == last.file) {
        const std::uint32_t newest_file = next_ ? next_->number() : last.file->number();
        return unless_full(last.file->write_lazily(
            last.sectors, encode_receipt(newest_->group, last.file->number(), last.sectors, newest_file)));
    }
    return {};
}

// Files are recycled oldest first, so that a record can never reappear after its deletion or replacement is gone.
Result<void> FileLogRecords::prepare_file() {
    LOYAL_ASSERT(next_ == nullptr, "the next file must be prepared only once");
    const std::uint32_t number = files_.back().file->number() + 1;
    while (files_.size() > 1 && files_.front().file.use_count() == 1) {
        std::shared_ptr<LogFile> free = std::move(files_.front().file);
        files_.pop_front();
        if (free->bytes() <= 2 * file_bytes() && !clearing_) {  // It could carry old contents past a running pass.
            TRY(free->use_again_as(number));
            next_ = std::move(free);
            return {};
        }
        free->remove();
    }
    next_ = TRY(LogFile::create(directory_, number, options_.growth_bytes, *options_.system));
    return {};
}

// Updates used_bytes(), and deletes unused files until they no longer outnumber the files in use.
void FileLogRecords::count_used() {
    LOYAL_ASSERT(!files_.empty(), "a writable log must have a file");
    const auto needed =
        std::find_if(files_.begin(), std::prev(files_.end()), [](const Used& one) { return one.file.use_count() > 1; });
    auto unused = static_cast<std::size_t>(needed - files_.begin());
    std::uint64_t sectors = 0;
    for (auto at = needed; at != files_.end(); ++at) {
        sectors += at->sectors;
    }
    used_bytes_.store(sectors * sector_bytes, std::memory_order_relaxed);
    for (; 2 * unused > files_.size(); --unused) {
        files_.front().file->remove();
        files_.pop_front();
    }
}

// ==== Startup
//
// Startup of FileLogRecords: scans the segment files, rebuilds the record locations, and detects whether the newest
// voting state may have been lost.

namespace {

// Group numbers jump by this much at each startup, because a torn write may have used numbers that are unreadable.
constexpr GroupNumber groups_between_starts = GroupNumber{1} << 32U;

constexpr const char* doubt_name = "records.doubt";

}  // namespace

struct FileLogRecords::Load {
    Newest newest;
    GroupNumber highest_group = 0;
    LogSequence first = 0;          // the highest LogState::first in any frame
    std::uint32_t newest_file = 0;  // the highest file number that existed at the last write
    bool damaged_end = false;       // there may have been another frame
};

Result<bool> FileLogRecords::is_in(const fs::path& directory) {
    return LogFile::numbers_in(directory).transform([](const auto& numbers) { return !numbers.empty(); });
}

Result<void> FileLogRecords::remove(const fs::path& directory) {
    const auto numbers = TRY(LogFile::numbers_in(directory));
    std::vector<fs::path> paths{directory / doubt_name};
    for (const std::uint32_t number : numbers) {
        paths.push_back(LogFile::path_in(directory, number));
    }
    bool removed = false;
    for (const fs::path& path : paths) {
        const bool existed = TRY(FileSystem::real().remove(path));
        removed = removed || existed;
    }
    return removed ? FileSystem::real().sync_directory(directory) : Result<void>();
}

Result<std::unique_ptr<FileLogRecords>> FileLogRecords::open(const fs::path& directory, const Options& options) {
    if (!options.read_only) {
        TRY(options.system->ensure_directory(directory));
    }
    std::unique_ptr<FileLogRecords> log(new FileLogRecords(directory, options));
    TRY(log->load());
    return log;
}

Result<void> FileLogRecords::load() {
    if (!options_.read_only) {
        // A killed process may have renamed a file without syncing the directory.
        TRY(options_.system->sync_directory(directory_));
    }
    Load load;
    const auto numbers = TRY(LogFile::numbers_in(directory_, *options_.system));
    for (const std::uint32_t number : numbers) {
        const auto file = TRY(LogFile::open(directory_, number, options_.read_only, *options_.system));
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
        auto first = TRY(LogFile::create(directory_, 1, options_.growth_bytes, *options_.system));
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
    if (options_.system->exists(directory_ / doubt_name).value_or(true)) {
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
    return expected > highest ? "" : LogFile::path_in(directory_, expected).string() + " is missing";
}

// Only the existence of the file matters. Its content is an explanation for operators.
Result<void> FileLogRecords::note_doubt(const std::string& doubt) {
    doubt_noted_ = true;
    return options_.system->ensure_file(directory_ / doubt_name, view_of(doubt + "\n"));
}

// If the removal fails, the next startup needlessly assumes that votes may have been lost.
void FileLogRecords::forget_doubt() {
    doubt_noted_ = !options_.system->remove(directory_ / doubt_name) || !options_.system->sync_directory(directory_);
}

// Rewrites the last frame. After a failed sync, the page cache can hold data that never reached the disk and that the
// kernel will not write back.
Result<void> FileLogRecords::write_again(const Newest& newest) {
    Bytes sectors(newest.frame.mark.count * sector_bytes);
    if (!newest.file->read(newest.frame.first, sectors)) {
        return {};  // a failed write does not leave unreadable sectors
    }
    const auto used = std::ranges::find(files_, newest.file, &Used::file);
    LOYAL_ASSERT(used != files_.end(), "the newest frame must be in an open file");
    return used->file->write(newest.frame.first, sectors);
}

// ==== Clearing deleted records
//
// Removes the bytes of deleted records from the log's files, one file per step. Only the frames without a deleted
// record stay. Everything else becomes zeros, which the startup scan treats as never written: the other frames, torn
// writes, and the old contents of a recycled file. A crash at any point is safe, because live records are first copied
// to a new frame, and files are cleared oldest first, as they are recycled.

namespace {

// Returns true if the sector is the marker that confirms the file's last frame.
bool is_receipt_at(const LogFile& file, std::uint64_t sector) {
    std::array<std::uint8_t, sector_bytes> stored{};
    const auto mark = file.read(sector, stored) ? read_mark(stored, sector) : std::nullopt;
    return mark && mark->file == file.number() && mark->count == 0;
}

std::uint64_t sectors_of(const LogFile& file) {
    return (file.bytes() + sector_bytes - 1) / sector_bytes;
}

}  // namespace

Result<bool> FileLogRecords::clear_deleted(bool is_first) {
    if (is_first) {
        clearing_ = Clearing{newest_->state ? newest_->state->first : 0, 0, files_.back().file->number()};
        if (next_) {
            TRY(next_->clear(0, sectors_of(*next_)));
            TRY(next_->sync());
        }
    }
    LOYAL_ASSERT(clearing_.has_value(), "a pass must begin with its first step");
    if (files_.size() > 1 && files_.front().file.use_count() == 1) {
        files_.front().file->remove();
        files_.pop_front();
        return true;
    }
    const auto used =
        std::ranges::find_if(files_, [this](const Used& one) { return one.file->number() >= clearing_->next_file; });
    if (used == files_.end() || used->file->number() > clearing_->last_file) {
        TRY(options_.system->sync_directory(directory_));
        clearing_.reset();
        return false;
    }
    std::optional<Group> live = live_records_among_deleted(*used);
    if (!live) {
        return true;  // The read error may be transient, and a copy made now would replace an intact record.
    }
    if (!live->records.empty()) {
        return write([&](const View&) -> Result<Group> { return std::move(*live); }).transform([] { return true; });
    }
    if (const std::lock_guard guard(mutex_); places_.has_earlier()) {
        return true;  // A reader may still need the old frames.
    }
    TRY(clear_file(*used));
    clearing_->next_file = used->file->number() + 1;
    return true;
}

// Returns a group that rewrites the live records of one frame, the first that holds both live and deleted ones.
// Returns nullopt if one of them cannot be read.
std::optional<LogRecords::Group> FileLogRecords::live_records_among_deleted(const Used& used) const {
    Group group{{}, newest_->state.value_or(LogState())};
    bool has_failed = false;
    const std::lock_guard guard(mutex_);
    for (auto frame = used.frames.begin(); frame != used.frames.end() && group.records.empty(); ++frame) {
        if (frame->lowest >= clearing_->below) {
            continue;
        }
        for (auto found = places_.next(frame->lowest, newest_->group); found && found->first <= frame->highest;
             found = places_.next(found->first + 1, newest_->group)) {
            const RecordPlace& place = found->second;
            if (place.file == used.file && place.at / sector_payload_bytes - frame->first < frame->count) {
                group.records.emplace(found->first, read_record_at(place, place.bytes, &has_failed));
            }
        }
    }
    return has_failed ? std::nullopt : std::optional(std::move(group));
}

Result<void> FileLogRecords::clear_file(Used& used) {
    LogFile& file = *used.file;
    std::erase_if(used.frames, [this](const FrameSpan& frame) { return frame.lowest < clearing_->below; });
    std::uint64_t from = 0;
    for (const FrameSpan& frame : used.frames) {
        LOYAL_ASSERT(from <= frame.first, "the frames of a file must not overlap");
        TRY(file.clear(from, frame.first - from));
        from = frame.first + frame.count;
    }
    LOYAL_ASSERT(from <= used.sectors, "the frames must lie in the used part of their file");
    TRY(file.clear(from, used.sectors - from));
    from = used.sectors + (is_receipt_at(file, used.sectors) ? page_sectors : 0);
    TRY(file.clear(from, sectors_of(file) - std::min(from, sectors_of(file))));
    return file.sync();
}

}  // namespace loyal::kvstore
