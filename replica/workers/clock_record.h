// Saves a reading of the replica's clock (SlewedClock) in the file `clock` in the data directory, so that the clock can
// resume from it after a restart.
#pragma once

#include <filesystem>
#include <mutex>
#include <optional>
#include <utility>

#include "base/result.h"
#include "replica/node/slewed_clock.h"

namespace loyal::replica {

// Reads the clock reading that the previous process saved in DATA/clock. Returns nullopt if the file is missing or
// corrupt, in which case the process starts from the wall clock. The file holds one line: "BOOT boot_us wall_us time_us
// CHECKSUM".
[[nodiscard]] std::optional<ClockRecord> read_clock_record(const std::filesystem::path& data);
// Saves a clock reading by atomically replacing the file DATA/clock. The file is not synced, so after a power failure
// the replica may find an older reading, or none.
[[nodiscard]] Result<void> write_clock_record(const std::filesystem::path& data, const ClockRecord& record);

// ClockRecordFile writes the clock file on behalf of a thread that must not block on the disk. One thread sets the
// record with keep(), and another thread calls write(). A failed write is retried by the next write(). Thread-safe.
class ClockRecordFile {
 public:
    explicit ClockRecordFile(std::filesystem::path data) : data_(std::move(data)) {}

    // Sets the clock reading that the next write() saves.
    void keep(ClockRecord record);
    void write();

 private:
    const std::filesystem::path data_;
    std::mutex mutex_;
    ClockRecord wanted_;
    bool is_written_ = true;
};

}  // namespace loyal::replica
