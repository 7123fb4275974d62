// SwitchFile is the test's side of one replica's KillSwitch. Only one test thread may use it, but the replica can
// access the switch concurrently.
#pragma once

#include <filesystem>

#include "tests/durability/fleet.h"
#include "tests/durability/kill_switch.h"

namespace loyal::durability {

class SwitchFile {
 public:
    // Throws std::runtime_error when the file cannot be made.
    explicit SwitchFile(std::filesystem::path path);
    ~SwitchFile();
    SwitchFile(const SwitchFile&) = delete;
    SwitchFile& operator=(const SwitchFile&) = delete;

    [[nodiscard]] KillSwitch& get() const { return *static_cast<KillSwitch*>(memory_); }
    // Triggers the fault at the n-th call from now, counting calls of kind `only` (all calls by default).
    void arm(std::uint64_t n, KillHow how, FileCall only = file_calls) const;
    void disarm() const { get().at = 0; }
    // Returns the environment variables that make a replica preload the library and use this switch.
    [[nodiscard]] Environment environment() const;

 private:
    std::filesystem::path path_;
    void* memory_ = nullptr;
};

}  // namespace loyal::durability
