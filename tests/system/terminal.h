// Runs a process on its own pseudo-terminal, so that a test can type input and check what a user would see.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>
#include <string>
#include <vector>

namespace loyal::system_test {

class Terminal {
 public:
    Terminal(const std::vector<std::string>& command, const std::map<std::string, std::string>& environment);
    ~Terminal();  // kills the process if it still runs
    Terminal(const Terminal&) = delete;
    Terminal& operator=(const Terminal&) = delete;

    // Sends keystrokes: "\r" is Enter, "\x03" Ctrl-C, "\x04" Ctrl-D, "\t" Tab.
    void type(const std::string& keys);
    // Waits until `text` appears in the output after the previous match. Returns false if it does not within `limit`.
    [[nodiscard]] bool shows(const std::string& text, std::chrono::seconds limit = std::chrono::seconds(20));
    // Waits for the process to exit. Returns its exit code, 128 + signal, or -1 on timeout.
    [[nodiscard]] int finish(std::chrono::seconds limit = std::chrono::seconds(20));
    // Returns the raw output received so far.
    [[nodiscard]] const std::string& screen() const { return screen_; }

 private:
    // Appends new output to `screen_`. Returns false once the process has closed the terminal.
    bool receive(std::chrono::milliseconds limit);

    pid_t pid_ = -1;
    int descriptor_ = -1;
    std::string screen_;
    std::size_t seen_ = 0;
};

}  // namespace loyal::system_test
