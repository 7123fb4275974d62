// SimFileSystem: one directory of a simulated disk, with a page cache, on which the production log runs.
// - Writes and directory operations take effect in the cache, and become durable when they are synced.
// - The cache outlives a process. A power loss keeps an arbitrary subset of the unsynced sectors, file sizes and
//   directory operations, so writes are torn and reordered.
// - A failed sync stores an arbitrary subset too, and never retries the rest, although the cache still shows it (as on
//   Linux: Rebello et al., "Can Applications Recover from fsync Failures?", ATC'20).
// All writes must cover whole pages. Pages are immutable and shared, so zeros and copies take almost no memory.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "kvstore/log/file_system.h"
#include "sim/devices/sim_store.h"

namespace loyal::sim {

class SimFileSystem final : public kvstore::FileSystem {
 public:
    explicit SimFileSystem(Random random, FreeBytes free_bytes = {})
        : random_(random), free_bytes_(std::move(free_bytes)) {}

    Result<Opened> open(const Path& path, Access access) override;
    Result<bool> exists(const Path& path) override;
    Result<std::vector<std::string>> list(const Path& directory) override;
    int rename(const Path& from, const Path& to) override;
    Result<bool> remove(const Path& path) override;
    Result<void> sync_directory(const Path& directory) override;
    Result<void> ensure_directory(const Path& /*directory*/) override { return {}; }
    Result<void> ensure_file(const Path& path, ByteView content) override;

    [[nodiscard]] std::uint64_t used_bytes() const;

    // ---- Crashes
    // Kills the process during one of its next `calls` modifying calls. A write is then cut short, and all later calls
    // fail without effect until crash().
    void kill_within(std::uint64_t calls) { calls_left_ = random_.below(calls) + 1; }
    // Ends the process, which must have closed its files.
    void crash(bool loses_power);
    // holds_frame() returns true if a frame of the log has been written since expect_frame(), and a process would read
    // all of it. It tells the checkers whether an interrupted append must be found after the restart.
    void expect_frame() { frame_.reset(); }
    [[nodiscard]] bool holds_frame() const;

    // ---- Disk faults. An operation, for DiskFaults, is a system call. Corruption follows a sync.
    void set_faults(const DiskFaults& faults) { faults_ = faults; }
    [[nodiscard]] const DiskFaults& faults() const { return faults_; }
    void fail_syncs(bool fail) { fails_syncs_ = fail; }
    void flip_bit();
    // Makes a page unreadable until it is overwritten, or makes it read as zeros.
    void lose_page();
    void lose();  // Erases all files.
    void keep_image() { image_ = copy_of(names_); }
    void roll_back();

 private:
    struct Page;
    struct Inode;
    class OpenFile;
    using PagePtr = std::shared_ptr<const Page>;  // Null is a hole, which reads as zeros and takes no space.
    using Directory = std::map<std::string, std::shared_ptr<Inode>>;
    // Creates or renames a file, or removes it if `to` is empty.
    struct NameChange {
        std::string to;
        std::shared_ptr<Inode> inode;
        void apply_to(Directory& directory) const;
    };
    struct WrittenFrame {
        std::shared_ptr<Inode> inode;
        std::size_t first = 0;
        std::vector<PagePtr> pages;
    };

    [[nodiscard]] static Directory copy_of(const Directory& directory);
    [[nodiscard]] bool is_killed();
    [[nodiscard]] int refusal();
    [[nodiscard]] int change_name(NameChange change);
    [[nodiscard]] std::uint64_t free_pages() const;
    [[nodiscard]] std::int64_t write(const std::shared_ptr<Inode>& inode, std::uint64_t at, ByteView content);
    [[nodiscard]] int sync(Inode& inode);
    void store_some(Inode& inode);
    void corrupt(const std::function<PagePtr(const Page&)>& change);
    void replace_all(Directory directory);

    Random random_;
    FreeBytes free_bytes_;
    Directory names_, durable_names_, image_;
    std::vector<NameChange> unsynced_names_;
    DiskFaults faults_;
    bool fails_syncs_ = false;
    std::optional<std::uint64_t> calls_left_;
    std::optional<WrittenFrame> frame_;
    std::uint64_t writes_ = 0;
    std::uint64_t synced_frame_ = 0;  // The number of the write that stored the latest synced frame.
};

}  // namespace loyal::sim
