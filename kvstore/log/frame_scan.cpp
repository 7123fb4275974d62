#include "kvstore/log/frame_scan.h"

#include <algorithm>

#include "base/assert.h"

namespace loyal::kvstore {

std::optional<FrameHead> read_head(const LogFile& file, const Frame& frame, HeadAt which) {
    const std::uint64_t first = which == HeadAt::begin ? frame.first : frame.first + frame.mark.count - frame.mark.head;
    Bytes sectors(frame.mark.head * sector_bytes);
    (void)file.read(first, sectors);
    for (std::uint32_t i = 0; i < frame.mark.head; ++i) {
        const auto mark = read_mark(ByteView(sectors).subspan(i * sector_bytes, sector_bytes), first + i);
        if (!mark || mark->group != frame.mark.group || mark->file != frame.mark.file) {
            return std::nullopt;
        }
    }
    return decode_head(payload_of(sectors, 0, frame.mark.head * sector_payload_bytes));
}

std::uint64_t FrameScan::sectors() const {
    return (std::max(file_.bytes(), expected_bytes_) + sector_bytes - 1) / sector_bytes;
}

// Classifies a sector. Leftovers of an earlier write, or of an earlier use of the file, count as unwritten.
FrameScan::Sector FrameScan::look(std::uint64_t at, GroupNumber above, SectorMark& mark) {
    const std::uint64_t first = at - at % page_sectors;
    if (page_at_ != first) {
        page_readable_ = file_.read(first, page_);
        page_at_ = first;
    }
    if (!page_readable_ || (at + 1) * sector_bytes > file_.bytes()) {
        return at < sectors() ? Sector::damaged : Sector::unwritten;
    }
    const ByteView sector = ByteView(page_).subspan((at - first) * sector_bytes, sector_bytes);
    if (is_all_zeros(sector)) {
        return Sector::unwritten;
    }
    const auto read = read_mark(sector, at);
    if (!read) {
        return Sector::damaged;
    }
    mark = *read;
    if (mark.file != file_.number()) {
        return Sector::unwritten;
    }
    highest_ = std::max(highest_, mark.group);
    if (mark.count == 0) {
        if (mark.group >= received_) {
            received_ = mark.group;
            newest_file_ = mark.head;
        }
        return Sector::unwritten;
    }
    return mark.group > above ? Sector::written : Sector::unwritten;
}

// Any intact sector is enough to locate the start of its frame.
std::optional<Frame> FrameScan::next() {
    std::uint64_t damaged = 0;  // the number of consecutive corrupt sectors directly after the last frame
    for (std::uint64_t at = end_; at < sectors(); ++at) {
        SectorMark mark;
        const Sector found = look(at, newest_, mark);
        damaged += found == Sector::damaged && at == end_ + damaged ? 1U : 0U;
        if (found != Sector::written || at - mark.index < end_) {
            continue;
        }
        Frame frame{at - mark.index, mark};
        frame.mark.index = 0;
        if (was_finished(frame)) {
            LOYAL_ASSERT(frame.first >= end_ && mark.group > newest_,
                         "frames must be returned in the order of their writes");
            newest_ = mark.group;
            end_ = frame.first + mark.count;
            return frame;
        }
        at = frame.first + mark.count - 1;
    }
    may_hide_one_ = damaged >= frame_sectors_min || received_ > newest_;
    return std::nullopt;
}

// The next frame or a write receipt is written only after this frame is durable. If either exists, any missing sector
// was lost later rather than never written.
bool FrameScan::was_finished(const Frame& frame) {
    SectorMark mark;
    const std::uint64_t behind = frame.first + frame.mark.count;
    const bool followed = look(behind, frame.mark.group, mark) == Sector::written && mark.index == 0;
    return followed || received_ == frame.mark.group || !misses_sector(frame);
}

// Examines every sector of the frame, even after a missing one, so that highest_group() covers them all.
bool FrameScan::misses_sector(const Frame& frame) {
    bool misses = false;
    for (std::uint32_t i = 0; i < frame.mark.count; ++i) {
        SectorMark mark;
        const Sector found = look(frame.first + i, frame.mark.group - 1, mark);
        misses = misses || found == Sector::unwritten || (found == Sector::written && mark.group != frame.mark.group);
    }
    return misses;
}

}  // namespace loyal::kvstore
