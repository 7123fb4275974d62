// FrameScan finds the frames in one log file at startup, in order. A frame is the run of sectors that one write to the
// log produced. The scan skips a frame whose write was interrupted by a crash, because that write was never
// acknowledged. It returns a frame that was completely written but is corrupt, so that the readable parts can be used.
#pragma once

#include <array>
#include <optional>

#include "kvstore/log/frame_format.h"
#include "kvstore/log/log_file.h"

namespace loyal::kvstore {

// The location of a frame, which is the run of sectors that one write to the log produced.
struct Frame {
    std::uint64_t first = 0;  // The index of the frame's first sector in the file.
    SectorMark mark;          // The header of the frame's first sector.
};
// Selects one of the two copies of a frame's metadata (its head), which are stored at the frame's beginning and end.
// read_head() reads the selected copy, and returns nullopt if it is corrupt.
enum class HeadAt : std::uint8_t { begin, end };
[[nodiscard]] std::optional<FrameHead> read_head(const LogFile& file, const Frame& frame, HeadAt which);

class FrameScan {
 public:
    // Scans `file` for the frames whose write number (GroupNumber) is greater than `after`. Sectors with other numbers
    // are leftovers of earlier writes. A file that is shorter than `bytes_min` is corrupt. The file must outlive the
    // scan.
    FrameScan(const LogFile& file, GroupNumber after, std::uint64_t bytes_min)
        : file_(file), newest_(after), expected_bytes_(bytes_min) {}

    [[nodiscard]] std::optional<Frame> next();
    // Returns the index of the first sector after the last frame found.
    [[nodiscard]] std::uint64_t end() const { return end_; }
    // Returns true if corruption may have destroyed a whole frame after the last one found. Call it only after next()
    // has returned nullopt. Either of these signs is enough:
    // - The log adds a marker after each completed write, and one such marker refers to a later frame than the last one
    //   found.
    // - The last frame found is followed by a corrupt area that is large enough for a frame.
    [[nodiscard]] bool may_hide_one() const { return may_hide_one_; }
    // Returns the highest segment file number that existed after the last write to this file, so that the caller can
    // notice a missing file. The number comes from the marker that the log adds after each completed write. Returns 0
    // if that marker is missing.
    [[nodiscard]] std::uint32_t newest_file() const { return received_ == newest_ ? newest_file_ : 0; }
    // Returns the highest write number (GroupNumber) found in any sector of the file, including sectors of interrupted
    // writes. New writes must use higher numbers, so that leftover sectors are not mistaken for new data.
    [[nodiscard]] GroupNumber highest_group() const { return highest_; }
    // Sets the length that the file is known to have had, so that the scan treats a shorter file as corrupt.
    void expect_bytes(std::uint64_t bytes) { expected_bytes_ = std::max(expected_bytes_, bytes); }

 private:
    enum class Sector : std::uint8_t { written, unwritten, damaged };
    [[nodiscard]] Sector look(std::uint64_t at, GroupNumber above, SectorMark& mark);
    [[nodiscard]] bool was_finished(const Frame& frame);
    [[nodiscard]] bool misses_sector(const Frame& frame);
    [[nodiscard]] std::uint64_t sectors() const;

    const LogFile& file_;
    GroupNumber newest_;
    GroupNumber highest_ = 0;
    // After each completed write, the log adds a marker with that write's number. This is the number in the latest
    // marker found.
    GroupNumber received_ = 0;
    // The number of the log's newest segment file, according to the latest write-completion marker found.
    std::uint32_t newest_file_ = 0;
    std::uint64_t end_ = 0;
    bool may_hide_one_ = false;
    std::uint64_t expected_bytes_;
    std::array<std::uint8_t, page_sectors * sector_bytes> page_{};
    std::optional<std::uint64_t> page_at_;  // The index of the first sector of the page cached in `page_`.
    bool page_readable_ = true;
};

}  // namespace loyal::kvstore
