#include "base/daemon.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <new>
#include <system_error>
#include <utility>

#include "base/descriptor_limit.h"
#include "base/fatal.h"
#include "base/last_line.h"
#include "base/log_queue.h"
#include "base/log_rate_limit.h"
#include "base/safe_text.h"

// Provided by mimalloc if the program is linked with it; null otherwise.
extern "C" [[gnu::weak]] void mi_register_error(void (*handler)(int error, void* argument), void* argument);

namespace loyal {
namespace {

constexpr std::size_t log_text_bytes_max = std::size_t{16} << 10U;

// Returns true if standard error is connected to the systemd journal. A log line may then start with a priority prefix
// such as "<4>" (systemd.exec(5), sd-daemon(3)).
bool stderr_is_journal() {
    const char* journal = ::secure_getenv("JOURNAL_STREAM");
    struct stat stream{};
    return journal != nullptr && ::fstat(STDERR_FILENO, &stream) == 0 &&
           journal == std::to_string(stream.st_dev) + ":" + std::to_string(stream.st_ino);
}

std::atomic<bool> is_journal{false};
std::atomic<pid_t> exits_without_memory{0};  // The process that has called exit_when_out_of_memory().
std::atomic<int> out_of_memory_exit_code{std::to_underlying(FatalCode::system)};

// Returns only in a process that has not called exit_when_out_of_memory(). The caller may be inside the allocator and
// hold any lock, so this function neither allocates nor locks. That rules out the log's queue and localtime_r().
void exit_for_lack_of_memory() noexcept {
    if (exits_without_memory != ::getpid()) {
        return;
    }
    static std::atomic_flag is_exiting;
    while (is_exiting.test_and_set()) {
        ::pause();  // Another thread is writing the line.
    }
    const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
    const auto day = std::chrono::floor<std::chrono::days>(now);
    const std::chrono::year_month_day date(day);
    const auto ms = static_cast<int>((now - day).count());
    const int code = out_of_memory_exit_code;
    constexpr int stalled_ms = 1'500;
    std::array<char, 320> line{};
    const int size = std::snprintf(
        line.data(), line.size(),
        "%stime=%04d-%02u-%02uT%02d:%02d:%02d.%03d+00:00 fatal: system (exit %d): cannot allocate memory; raise the "
        "memory limit of this process (`ulimit -d`, `ulimit -v`), or add memory to the machine\n",
        is_journal ? "<2>" : "", static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()), ms / 3'600'000, ms / 60'000 % 60, ms / 1'000 % 60, ms % 1'000, code);
    if (pollfd output{STDERR_FILENO, POLLOUT, 0}; ::poll(&output, 1, stalled_ms) != 0) {
        [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), static_cast<std::size_t>(size));
    }
    ::_exit(code);
}

class DaemonSink final : public spdlog::sinks::sink {
 public:
    void log(const spdlog::details::log_msg& message) override {
        const std::string_view whole(message.payload.data(), message.payload.size());
        const std::optional<std::uint64_t> missed = admit(message.level, whole);
        if (!missed) {
            ++suppressed;
            return;
        }
        std::string text(whole.substr(0, log_text_bytes_max));
        text += whole.size() > log_text_bytes_max ? "..." : "";
        text += *missed > 0 ? " suppressed=" + std::to_string(*missed) : "";
        queue.push(line_of(message.level, text));
    }
    void flush() override {}
    void set_pattern(const std::string& pattern) override {
        set_formatter(std::make_unique<spdlog::pattern_formatter>(pattern));
    }
    void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
        const std::lock_guard lock(mutex_);
        formatter_ = std::move(formatter);
    }

    [[nodiscard]] std::string line_of(spdlog::level::level_enum severity, std::string_view text) {
        spdlog::memory_buf_t formatted;
        {
            const std::lock_guard lock(mutex_);
            formatter_->format({"", severity, spdlog::string_view_t(text.data(), text.size())}, formatted);
        }
        const std::string_view without_newline(formatted.data(), formatted.size() - 1);
        return prefix_of(severity) + terminal_safe(without_newline, Lines::escaped) + "\n";
    }
    [[nodiscard]] static const char* prefix_of(spdlog::level::level_enum severity) {
        constexpr const char* prefixes[] = {"<7>", "<7>", "<6>", "<4>", "<3>", "<2>", "<2>"};
        return is_journal ? prefixes[severity] : "";
    }

    std::atomic<std::uint64_t> suppressed{0};
    LogQueue queue{LogQueue::Options{.gap_line = [this](std::uint64_t count) {
        return line_of(spdlog::level::warn, "event=log_lines_dropped lines=" + std::to_string(count));
    }}};

 private:
    [[nodiscard]] std::optional<std::uint64_t> admit(spdlog::level::level_enum severity, std::string_view text) {
        const std::lock_guard lock(mutex_);
        return (severity <= spdlog::level::debug ? debug_limit_ : limit_).admit(text, LogRateLimit::Clock::now());
    }

    std::mutex mutex_;
    std::unique_ptr<spdlog::formatter> formatter_ = std::make_unique<spdlog::pattern_formatter>();
    LogRateLimit limit_{std::chrono::seconds(1)}, debug_limit_{std::chrono::milliseconds(10)};
};

// Never destroyed, because a thread that is blocked on the output may outlive main().
const std::shared_ptr<DaemonSink>& daemon_sink() {
    static const auto* const sink = new std::shared_ptr<DaemonSink>(std::make_shared<DaemonSink>());
    return *sink;
}

void queue_last_line(const std::string& text) {
    daemon_sink()->queue.push(DaemonSink::prefix_of(spdlog::level::critical) + text + "\n");
    drain_log();
}

}  // namespace

void prepare_to_serve() {
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGHUP, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        if (::fcntl(stream, F_GETFD) < 0) {
            (void)::open("/dev/null", O_RDWR);  // Takes the lowest free number, which is `stream`.
        }
    }
    raise_descriptor_limit();
    (void)process_descriptors();
}

void exit_when_out_of_memory() {
    exits_without_memory = ::getpid();
    std::set_new_handler([] {
        exit_for_lack_of_memory();
        throw std::bad_alloc();
    });
    // The operator new of mimalloc may abort without calling the new handler.
    if (mi_register_error != nullptr) {
        const auto on_error = [](int error, void* /*argument*/) {
            if (error == ENOMEM) {
                exit_for_lack_of_memory();
            }
        };
        mi_register_error(on_error, nullptr);
    }
}

void set_out_of_memory_exit_code(int code) {
    out_of_memory_exit_code = code;
}

void start_daemon_log() {
    log_destination_changed();
    try {
        spdlog::set_default_logger(std::make_shared<spdlog::logger>("daemon", daemon_sink()));
    } catch (const std::system_error& error) {
        fatal(FatalCode::system, std::string("cannot start the log's thread: ") + error.what());
    }
    divert_last_line(queue_last_line);
    (void)std::atexit(drain_log);
}

void set_log_identity(const std::string& field) {
    daemon_sink()->set_pattern("time=%Y-%m-%dT%H:%M:%S.%e%z level=%l " + field + " %v");
}

void log_destination_changed() {
    is_journal = stderr_is_journal();
}

void log_always(std::string_view text) {
    daemon_sink()->queue.push(daemon_sink()->line_of(spdlog::level::info, text));
}

int log_and_wait(std::string_view text) {
    return daemon_sink()->queue.write_through(daemon_sink()->line_of(spdlog::level::info, text));
}

void drain_log() {
    daemon_sink()->queue.drain();
}

bool log_is_stalled() {
    return daemon_sink()->queue.is_stalled();
}

LogCounts log_counts() {
    return {daemon_sink()->queue.dropped(), daemon_sink()->suppressed};
}

}  // namespace loyal

#ifndef LOYAL_SANITIZE  // A sanitizer wraps this function itself.
// Wraps the C library's function, which reports a stack that it cannot allocate as EAGAIN, like a limit on threads.
// Only errno tells the two apart, and only here, before std::thread throws.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the header uses reserved names
extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                              void* argument) noexcept {
    static const auto create = reinterpret_cast<decltype(&pthread_create)>(::dlsym(RTLD_NEXT, "pthread_create"));
    errno = 0;
    const int error = create(thread, attributes, run, argument);
    if (error != 0 && errno == ENOMEM) {
        loyal::exit_for_lack_of_memory();
    }
    return error;
}
#endif
