// A fast, incomplete linearizability checker for histories of gets and of puts with distinct values. Every violation
// that it reports is real, but it can miss some.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/system/process.h"

namespace loyal::system_test {

struct HistoryOp {
    bool is_put = false;
    std::string key;
    std::string value;  // The value written or read; "" if a get found no key.
    bool acknowledged = false;
    bool failed = false;  // True if the operation was definitely not applied.
    std::uint64_t call_ns = 0;
    std::uint64_t return_ns = 0;
};

class History {
 public:
    // Throws on a malformed line.
    [[nodiscard]] static History load(const std::string& path);

    [[nodiscard]] std::uint64_t acknowledged_writes() const;
    // The longest time without an acknowledged write between `from_ns` and the last call of a put.
    [[nodiscard]] std::uint64_t longest_silence_ns(std::uint64_t from_ns) const;
    [[nodiscard]] std::uint64_t first_return_ns() const;
    // Checks whether a read of `key` that starts at `now_ns`, after all recorded calls, may return `value`. Returns an
    // empty string if so, and otherwise describes the violation.
    [[nodiscard]] std::string objection_to(const std::string& key, const std::string& value,
                                           std::uint64_t now_ns) const;
    // Checks every acknowledged get in the history in the same way, and returns the violations.
    [[nodiscard]] std::vector<std::string> objections() const;
    [[nodiscard]] std::vector<std::string> keys() const;
    [[nodiscard]] std::size_t size() const { return ops_.size(); }

 private:
    [[nodiscard]] std::string objection(const std::string& key, const std::string& value, std::uint64_t call_ns,
                                        std::uint64_t return_ns) const;

    std::vector<HistoryOp> ops_;
    std::map<std::string, std::vector<const HistoryOp*>> puts_;  // Indexed by key.
};

// Reads CLOCK_MONOTONIC, the clock that history files use.
[[nodiscard]] std::uint64_t monotonic_ns();

// The value of `loyal bench --seconds` for a load that runs until the test stops it.
inline constexpr const char* until_stopped = "3600";

// Lets `bench` run for `at_least`, and then until 50 writes that began after this call are acknowledged in its history
// file. Then stops it and returns its result. The exit code is -1 if those writes were not acknowledged within a
// minute.
[[nodiscard]] Ran stop_after_writes(Process& bench, const std::string& history, std::chrono::seconds at_least);

}  // namespace loyal::system_test
