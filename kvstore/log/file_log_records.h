// FileLogRecords: LogRecords in files of the consensus log's own (log_file.h). A write is one frame behind the last one
// (frame_format.h) and one sync; where each record is, is kept in memory and found again at a start. Records that are
// deleted or replaced go with their file, once nothing in it counts any more; then it is used again.
//
// What a start makes of damage. The frame that was written last tells the newest LogState, and has it twice. If both
// are damaged, or if there may have been a later frame, a file included that is gone, a newer LogState may be lost:
// FoundState::doubt. What shows that may go with the first change to the files, so the doubt is noted before it, as the
// file records.doubt, and lasts until a write() has settled it. A record is read as it lies on the disk, unreadable
// sectors as zeros: whether that is what was written, its seal tells.
//
// Of the thread that writes, besides write(): prepare().
#pragma once

#include <atomic>
#include <deque>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/log/frame_scan.h"
#include "kvstore/log/log_records.h"
#include "kvstore/log/record_places.h"

namespace loyal::kvstore {

class FileLogRecords final : public LogRecords {
 public:
    struct Options {
        bool read_only = false;                              // nothing is written, and write() is not called
        std::uint64_t file_bytes = std::uint64_t{4} << 20U;  // at least; a sixteenth of the log, so that files stay few
        bool lost = false;                                   // there was another log here, which is gone: a doubt
    };
    // There are files of such a log, whatever is in them.
    [[nodiscard]] static Result<bool> is_in(const std::filesystem::path& folder);
    // `folder` is made when missing. Errors: Errc::io, disk_full.
    [[nodiscard]] static Result<std::unique_ptr<FileLogRecords>> open(const std::filesystem::path& folder,
                                                                      const Options& options);
    [[nodiscard]] static Result<std::unique_ptr<FileLogRecords>> open(const std::filesystem::path& folder) {
        return open(folder, Options());
    }
    // Deletes the files of such a log.
    [[nodiscard]] static Result<void> remove(const std::filesystem::path& folder);

    [[nodiscard]] Result<std::unique_ptr<const View>> look() const override;
    [[nodiscard]] Result<void> write(const Compose& compose) override;
    [[nodiscard]] Result<void> prepare() override;
    [[nodiscard]] std::uint64_t used_bytes() const override { return used_bytes_.load(std::memory_order_relaxed); }

    // Where on disk a byte of a record is, for whoever damages it on purpose. Nothing: there is no such byte.
    struct DiskPlace {
        std::filesystem::path file;
        std::uint64_t offset = 0;
    };
    [[nodiscard]] std::optional<DiskPlace> place_of(LogSequence number, std::uint64_t byte) const;

 private:
    class Moment;
    struct Newest {  // the last group
        GroupNumber group = 0;
        std::optional<LogState> state;
        std::string doubt;
        std::shared_ptr<const LogFile> file;  // null: there was none
        Frame frame;
    };
    struct Load;
    struct Used {  // a file, and how much of it holds frames
        std::shared_ptr<LogFile> file;
        std::uint64_t sectors = 0;
    };

    FileLogRecords(std::filesystem::path folder, const Options& options)
        : folder_(std::move(folder)), options_(options) {}

    [[nodiscard]] Result<void> load();
    void load_file(const std::shared_ptr<LogFile>& file, Load& load);
    void load_frame(const std::shared_ptr<LogFile>& file, const Frame& frame, const FrameHead& head);
    [[nodiscard]] std::string doubt_about(const Load& load) const;
    [[nodiscard]] Result<void> note_doubt(const std::string& doubt);
    void forget_doubt();
    [[nodiscard]] Result<void> write_again(const Newest& newest);
    [[nodiscard]] std::uint64_t file_bytes() const;
    [[nodiscard]] Result<void> go_to_next_file();
    [[nodiscard]] Result<void> prepare_file();
    [[nodiscard]] Result<void> write_receipt();
    void count_used();

    std::filesystem::path folder_;
    Options options_;

    // Of the thread that writes.
    std::deque<Used> files_;         // by their numbers; frames are added to the last one
    std::shared_ptr<LogFile> next_;  // what follows it
    GroupNumber group_ = 0;
    FrameWriter writer_;
    bool doubt_noted_ = false;

    std::atomic<std::uint64_t> used_bytes_{0};
    mutable std::mutex mutex_;  // guards the rest
    mutable RecordPlaces places_;
    std::shared_ptr<const Newest> newest_ = std::make_shared<const Newest>();
    unsigned bare_frames_ = 0;  // so many more get no zeros ahead
};

}  // namespace loyal::kvstore
