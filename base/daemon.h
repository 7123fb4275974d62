// What loyald and loyal-gateway do alike before they serve.
#pragma once

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string>

namespace loyal {

// For spdlog. `who`: "replica=2".
[[nodiscard]] inline std::string log_pattern(const std::string& who) {
    return "time=%Y-%m-%dT%H:%M:%S.%e%z level=%l " + who + " %v";
}

// Then a line may begin with its level, as "<4>" (systemd.exec(5), sd-daemon(3)).
[[nodiscard]] inline bool stderr_is_journal() {
    const char* journal = ::secure_getenv("JOURNAL_STREAM");
    struct stat stream {};
    return journal != nullptr && ::fstat(STDERR_FILENO, &stream) == 0 &&
           journal == std::to_string(stream.st_dev) + ":" + std::to_string(stream.st_ino);
}

// Neither a client nor a terminal that goes away ends it. Many clients need many descriptors; the soft limit is often
// 1024.
inline void prepare_to_serve() {
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGHUP, SIG_IGN);
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        ::setrlimit(RLIMIT_NOFILE, &limit);
    }
}

}  // namespace loyal
