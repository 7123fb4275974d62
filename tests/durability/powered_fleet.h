// PoweredFleet is a Fleet in which each replica has its own ext4 disk image, so that a test can simulate power cuts.
// Single-threaded.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/durability/disks.h"
#include "tests/durability/fleet.h"

namespace loyal::durability {

class PoweredFleet {
 public:
    // Creates and mounts the disks in `directory`, but starts no replica. On failure, the error gives the reason.
    [[nodiscard]] static Result<std::unique_ptr<PoweredFleet>> make(const std::filesystem::path& directory);
    ~PoweredFleet();
    PoweredFleet(const PoweredFleet&) = delete;
    PoweredFleet& operator=(const PoweredFleet&) = delete;

    [[nodiscard]] Fleet& fleet() { return *fleet_; }
    // Cuts power to the replica's disk, so that all further writes fail. The process keeps running.
    [[nodiscard]] Result<void> cut(std::uint16_t id) const { return disks_[id].cut(); }
    // The disk is checked and mounted again. Expects the process to have ended.
    [[nodiscard]] Result<void> power_back(std::uint16_t id) const;

 private:
    PoweredFleet() = default;

    std::vector<Ext4Disk> disks_;
    std::unique_ptr<Fleet> fleet_;
};

}  // namespace loyal::durability
