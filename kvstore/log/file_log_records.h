// FileLogRecords implements the consensus log's storage interface (LogRecords) with append-only segment files
// (log_file.h). Each write appends one frame (a run of checksummed sectors, see frame_format.h) and does one sync. The
// location of every record is kept in memory and rebuilt at startup. Deleted and replaced records stay on disk until
// their file holds no live record; the file is then recycled. clear_deleted() removes them sooner.
//
// At startup, the log's metadata (LogState, which includes the voting state) is read from the last frame, which holds
// two copies of it. The newest metadata may have been lost if both copies are corrupt, or if there are signs that a
// later frame or file once existed. FoundState::doubt then gives the reason. Writing to the log could erase those
// signs, so the reason is first saved in the file records.doubt, which remains until a write() has succeeded.
//
// Records are returned as they are on disk, with unreadable sectors as zeros. The caller detects corruption from each
// record's checksum.
//
// Only the writing thread may call write(), prepare() and clear_deleted().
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
        bool read_only = false;  // If true, opening writes nothing, and write() must not be called.
        // The log switches to a new segment file when the current one reaches this size. A large log uses 1/16 of its
        // total size instead, if that is more, to keep the number of files small.
        std::uint64_t file_bytes = std::uint64_t{4} << 20U;
        // True if an earlier log in this directory was lost. The opened log then reports that its voting state cannot
        // be trusted (FoundState::doubt).
        bool lost = false;
        // The initial size of a segment file, and the step by which it grows. A shorter file is corrupt, so this must
        // never change for an existing log. Only the simulator sets it, and `system`.
        std::uint64_t growth_bytes = LogFile::growth_bytes;
        FileSystem* system = &FileSystem::real();
    };
    // Returns true if the directory contains any log segment files, regardless of their content.
    [[nodiscard]] static Result<bool> is_in(const std::filesystem::path& directory);
    // Opens the log in `directory`, creating the directory if it is missing. Fails with Errc::io or disk_full.
    [[nodiscard]] static Result<std::unique_ptr<FileLogRecords>> open(const std::filesystem::path& directory,
                                                                      const Options& options);
    [[nodiscard]] static Result<std::unique_ptr<FileLogRecords>> open(const std::filesystem::path& directory) {
        return open(directory, Options());
    }
    // Deletes the log's files from the directory.
    [[nodiscard]] static Result<void> remove(const std::filesystem::path& directory);

    [[nodiscard]] Result<std::unique_ptr<const View>> look() const override;
    [[nodiscard]] Result<void> write(const Compose& compose) override;
    [[nodiscard]] Result<void> prepare() override;
    [[nodiscard]] Result<bool> clear_deleted(bool is_first) override;
    [[nodiscard]] std::uint64_t used_bytes() const override { return used_bytes_.load(std::memory_order_relaxed); }

    // The file and offset at which one byte of a record is stored, for tests and fault injection that corrupt it
    // deliberately. place_of() returns nullopt if there is no such record or byte.
    struct DiskPlace {
        std::filesystem::path file;
        std::uint64_t offset = 0;
    };
    [[nodiscard]] std::optional<DiskPlace> place_of(LogSequence number, std::uint64_t byte) const;

 private:
    class Moment;
    // Describes the log's most recent write: its number, the metadata that it stored, and where it is on disk.
    struct Newest {
        GroupNumber group = 0;
        std::optional<LogState> state;
        // The reason to suspect that an even newer write was lost. Empty if there is no such reason.
        std::string doubt;
        // The segment file that holds the write, or null if nothing has been written yet.
        std::shared_ptr<const LogFile> file;
        Frame frame;
    };
    struct Load;
    // The sectors of a frame, and the range of its record numbers.
    struct FrameSpan {
        std::uint64_t first = 0, count = 0;
        LogSequence lowest = 0, highest = 0;
    };
    // A segment file and the number of its sectors that are in use.
    struct Used {
        std::shared_ptr<LogFile> file;
        std::uint64_t sectors = 0;
        std::vector<FrameSpan> frames = {};
    };
    // The progress of clear_deleted().
    struct Clearing {
        LogSequence below = 0;                       // Records with a lower number are deleted.
        std::uint32_t next_file = 0, last_file = 0;  // The numbers of the files that are left.
    };

    FileLogRecords(std::filesystem::path directory, const Options& options)
        : directory_(std::move(directory)), options_(options) {}

    [[nodiscard]] Result<void> load();
    void load_file(const std::shared_ptr<LogFile>& file, Load& load);
    void load_frame(Used& used, const Frame& frame, const FrameHead& head);
    [[nodiscard]] std::string doubt_about(const Load& load) const;
    [[nodiscard]] Result<void> note_doubt(const std::string& doubt);
    void forget_doubt();
    [[nodiscard]] Result<void> write_again(const Newest& newest);
    [[nodiscard]] std::uint64_t file_bytes() const;
    [[nodiscard]] Result<void> go_to_next_file();
    [[nodiscard]] Result<void> prepare_file();
    [[nodiscard]] Result<void> write_receipt();
    void count_used();
    [[nodiscard]] std::optional<Group> live_records_among_deleted(const Used& used) const;
    [[nodiscard]] Result<void> clear_file(Used& used);

    std::filesystem::path directory_;
    Options options_;

    // The following fields are owned by the thread that calls write().
    std::deque<Used> files_;         // The segment files, oldest first. New records are appended to the last one.
    std::shared_ptr<LogFile> next_;  // The next segment file, if it has already been prepared.
    GroupNumber group_ = 0;
    FrameWriter writer_;
    bool doubt_noted_ = false;
    std::optional<Clearing> clearing_;  // Set during a pass.

    std::atomic<std::uint64_t> used_bytes_{0};
    mutable std::mutex mutex_;  // Guards the fields below, which reading threads share with the writing thread.
    mutable RecordPlaces places_;
    std::shared_ptr<const Newest> newest_ = std::make_shared<const Newest>();
    // Segment files are normally extended by writing zeros in advance, which does not pay off for large writes. After a
    // large write, they are therefore extended with fallocate, until several small writes have followed in a row. This
    // field is the number of small writes that are still needed.
    unsigned bare_frames_ = 0;
};

}  // namespace loyal::kvstore
