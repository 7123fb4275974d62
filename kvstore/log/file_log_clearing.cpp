// Removes the bytes of deleted records from the log's files, one file per step. Only the frames without a deleted
// record stay. Everything else becomes zeros, which the startup scan treats as never written: the other frames, torn
// writes, and the old contents of a recycled file. A crash at any point is safe, because live records are first copied
// to a new frame, and files are cleared oldest first, as they are recycled.
#include <algorithm>
#include <array>

#include "base/assert.h"
#include "kvstore/log/file_log_records.h"

namespace loyal::kvstore {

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
    const auto used = std::find_if(files_.begin(), files_.end(),
                                   [this](const Used& one) { return one.file->number() >= clearing_->next_file; });
    if (used == files_.end() || used->file->number() > clearing_->last_file) {
        TRY(options_.system->sync_folder(folder_));
        clearing_.reset();
        return false;
    }
    std::optional<Group> live = live_records_among_deleted(*used);
    if (!live) {
        return true;  // The read error may be transient, and a copy made now would replace an intact record.
    }
    if (!live->records.empty()) {
        return write([&](const View&) -> Result<Group> { return std::move(*live); }).map([] { return true; });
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
