// Per-replica file systems, so that one replica can lose power (ext4 on a loop device, stopped by its shutdown ioctl)
// or run out of disk space (a small tmpfs) without affecting anything else. Requires root. All mounts are in a private
// mount namespace, so the kernel unmounts them and frees the loop devices when this process and its children exit, even
// after a crash. Single-threaded.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "base/result.h"

namespace loyal::durability {

// Searches PATH and the system directories for an executable.
[[nodiscard]] std::optional<std::string> find_program(const std::string& name);

// Moves the process into a private mount namespace, once per process. On failure, the error gives the reason.
[[nodiscard]] Result<void> enter_private_mounts();

// An ext4 file system in an image file.
class Ext4Disk {
 public:
    // Creates the image file and the mount point `at`.
    [[nodiscard]] static Result<Ext4Disk> make(const std::filesystem::path& image, const std::filesystem::path& at,
                                               std::uint64_t bytes);
    [[nodiscard]] Result<void> mount() const;
    [[nodiscard]] Result<void> unmount() const;
    // Simulates a power cut: nothing more reaches the image, not even pending journal entries, and every write fails
    // (EXT4_IOC_SHUTDOWN without a log flush; see Linux's fs/ext4/ioctl.c).
    [[nodiscard]] Result<void> cut() const;
    // Replays the journal and repairs what can be repaired without asking (e2fsck -p).
    [[nodiscard]] Result<void> check() const;
    [[nodiscard]] const std::filesystem::path& at() const { return at_; }

 private:
    std::filesystem::path image_, at_;
};

// A tmpfs of a fixed size.
[[nodiscard]] Result<void> mount_tmpfs(const std::filesystem::path& at, std::uint64_t bytes);
[[nodiscard]] Result<void> unmount(const std::filesystem::path& at);

}  // namespace loyal::durability
