#include "base/last_line.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>

namespace loyal {
namespace {

std::atomic<void (*)(const std::string&)> last_line_writer{nullptr};
std::atomic<pid_t> last_line_process{0};

}  // namespace

void write_last_line(const std::string& text) {
    if (last_line_process == ::getpid()) {
        return last_line_writer.load()(text);
    }
    // A single write(2), so that lines from different threads do not interleave.
    const std::string line = text + "\n";
    std::fflush(stderr);
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

void divert_last_line(void (*writer)(const std::string& text)) {
    last_line_writer = writer;
    last_line_process = ::getpid();
}

}  // namespace loyal
