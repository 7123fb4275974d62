// Report prints the durability test's measurements as readable lines, and counts the checks for the script that runs
// the test. Single-threaded.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace loyal::durability {

class Report {
 public:
    void begin(std::string_view part, std::string_view what);
    void end();
    // A figure or a remark; shown at once, so that a long run can be watched.
    void line(std::string_view text);
    void check(bool ok, std::string_view text);
    // Reports a check that cannot run on this machine. It counts as neither passed nor failed.
    void skip(std::string_view why);

    [[nodiscard]] std::uint64_t failed() const { return failed_; }
    // Prints the last line, "N passed, M failed, K skipped", and returns the exit code.
    int finish() const;

 private:
    std::string part_;
    std::uint64_t passed_ = 0, failed_ = 0, skipped_ = 0;
    std::chrono::steady_clock::time_point began_;
};

[[nodiscard]] double seconds_since(std::chrono::steady_clock::time_point then);

}  // namespace loyal::durability
