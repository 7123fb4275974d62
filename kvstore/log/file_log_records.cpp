#include "kvstore/log/file_log_records.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"

namespace loyal::kvstore {

namespace {

// Files that are kept open, about.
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
    next_ = TRY(LogFile::create(folder_, number, options_.growth_bytes, *options_.system));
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

}  // namespace loyal::kvstore
