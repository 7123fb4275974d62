// Child processes for the system tests. They are awaited through pidfds, always with a timeout, and killed by PID, so
// that none outlives its test.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace loyal::system_test {

struct Ran {
    int exit = -1;  // 128 + signal when a signal ended it; -1 when it had to be killed because it took too long
    std::string out;
    std::string error;
};

// A process with its standard output and error in files.
class Process {
 public:
    struct Options {
        std::string input;  // all of standard input
        std::map<std::string, std::string> environment;
    };
    Process(const std::vector<std::string>& command, const Options& options);
    explicit Process(const std::vector<std::string>& command) : Process(command, Options{}) {}
    ~Process();  // kills it if it still runs
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;

    // Waits for the process to exit, and kills it if that takes longer than `limit`.
    Ran finish(std::chrono::seconds limit = std::chrono::seconds(60));
    void signal(int number) const;
    [[nodiscard]] pid_t pid() const { return pid_; }
    [[nodiscard]] bool running() const;

 private:
    pid_t pid_ = -1;
    int pidfd_ = -1;
    int out_ = -1;
    int error_ = -1;
    bool reaped_ = false;
};

[[nodiscard]] Ran run(const std::vector<std::string>& command, const Process::Options& options = {},
                      std::chrono::seconds limit = std::chrono::seconds(60));

// Sends SIGKILL to a process that need not be a child, and waits until it is gone.
void kill_and_wait(pid_t pid);

// Polls `condition` until it is true. Returns false if `limit` expires first.
[[nodiscard]] bool eventually(const std::function<bool()>& condition,
                              std::chrono::seconds limit = std::chrono::seconds(30));

// Returns the seed of randomized tests: the value of LOYAL_TEST_SEED, or 1 if that variable is not set.
[[nodiscard]] std::uint32_t test_seed();

// Returns the directory of this executable, which also contains loyal and loyald.
[[nodiscard]] std::filesystem::path program_directory();

}  // namespace loyal::system_test
