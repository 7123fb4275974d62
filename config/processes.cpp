#include "config/processes.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/files.h"

namespace loyal::config {

namespace fs = std::filesystem;

namespace {

std::optional<ProcessHandle> open_process(pid_t pid) {
    const long fd = ::syscall(SYS_pidfd_open, pid, 0);
    if (fd < 0) {
        return std::nullopt;
    }
    return ProcessHandle(pid, static_cast<int>(fd));
}

fs::path config_path_of(const Cluster& cluster) {
    std::error_code ignored;
    const fs::path path = fs::weakly_canonical(cluster.directory / "cluster.toml", ignored);
    return ignored ? cluster.directory / "cluster.toml" : path;
}

std::vector<std::string> command_line_of(pid_t pid) {
    std::ifstream file(fmt::format("/proc/{}/cmdline", pid), std::ios::binary);
    std::vector<std::string> words;
    for (std::string word; std::getline(file, word, '\0');) {
        words.push_back(word);
    }
    return words;
}

struct Daemon {
    std::string program;
    std::vector<std::pair<std::string, std::string>> options;  // Identify the process by its command line.
    fs::path pid_file, log;
};

Daemon replica_daemon(const Cluster& cluster, const DirectoryReplica& replica) {
    Daemon daemon{"loyald", {{"--config", config_path_of(cluster)}}, replica.pid_file, replica.log};
    if (replica.description.empty()) {
        daemon.options.emplace_back("--id", std::to_string(replica.entry.id));
    } else {
        std::error_code ignored;
        daemon.options.emplace_back("--join", fs::weakly_canonical(replica.description, ignored));
    }
    return daemon;
}

Daemon gateway_daemon(const Cluster& cluster, const fs::path& keyring) {
    Daemon daemon{"loyal-gateway",
                  {{"--cluster", config_path_of(cluster)}},
                  gateway_file(cluster, "pid"),
                  gateway_file(cluster, "log")};
    if (!keyring.empty()) {
        std::error_code ignored;
        daemon.options.emplace_back("--keyring", fs::absolute(keyring, ignored).lexically_normal());
    }
    return daemon;
}

// A zombie still has a pid and, on some kernels, a command line, but is no running replica.
bool is_daemon(pid_t pid, const Daemon& daemon) {
    const std::vector<std::string> words = command_line_of(pid);
    if (words.empty() || fs::path(words[0]).filename() != daemon.program) {
        return false;
    }
    const auto follows = [&](const std::string& option, const std::string& value) {
        const auto found =
            std::adjacent_find(words.begin(), words.end(),
                               [&](const std::string& a, const std::string& b) { return a == option && b == value; });
        return found != words.end() || std::find(words.begin(), words.end(), option + "=" + value) != words.end();
    };
    return std::all_of(daemon.options.begin(), daemon.options.end(),
                       [&](const auto& each) { return follows(each.first, each.second); });
}

std::optional<pid_t> read_pid(const fs::path& path) {
    std::ifstream file(path);
    std::string text;
    if (!std::getline(file, text)) {
        return std::nullopt;
    }
    pid_t pid = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), pid);
    if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size() || pid <= 1) {
        return std::nullopt;
    }
    return pid;
}

tl::unexpected<Error> system_refusal(const std::string& what, int error) {
    return fail(Errc::internal, fmt::format("{}: {}", what, std::strerror(error)));
}

std::optional<ProcessHandle> find_daemon(const Daemon& daemon) {
    const std::optional<pid_t> pid = read_pid(daemon.pid_file);
    if (!pid) {
        return std::nullopt;
    }
    // Open the pidfd first. The check below detects a pid recycled before that, and later reuse cannot affect it.
    std::optional<ProcessHandle> process = open_process(*pid);
    if (!process || process->wait_for_end(0) || !is_daemon(*pid, daemon)) {
        return std::nullopt;
    }
    return process;
}

Result<ProcessHandle> start_daemon(const fs::path& program, const Daemon& daemon) {
    const fs::path& log = daemon.log;
    std::error_code error;
    fs::create_directories(log.parent_path(), error);
    if (error) {
        return system_refusal(log.parent_path().string(), error.value());
    }
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawnattr_init(&attributes);
    ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    ::posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0644);
    ::posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
    // The daemon must not keep the caller's other descriptors (a pipe, for example) open.
    ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    // Reset all signals, in case the caller blocked or ignored some.
    sigset_t none;
    sigset_t all;
    ::sigemptyset(&none);
    ::sigfillset(&all);
    ::posix_spawnattr_setsigmask(&attributes, &none);
    ::posix_spawnattr_setsigdefault(&attributes, &all);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

    std::vector<std::string> words = {program.string()};
    for (const auto& [option, value] : daemon.options) {
        words.insert(words.end(), {option, value});
    }
    std::vector<char*> arguments;
    std::transform(words.begin(), words.end(), std::back_inserter(arguments),
                   [](std::string& word) { return word.data(); });
    arguments.push_back(nullptr);
    pid_t pid = 0;
    const int failed = ::posix_spawn(&pid, program.c_str(), &actions, &attributes, arguments.data(), environ);
    ::posix_spawn_file_actions_destroy(&actions);
    ::posix_spawnattr_destroy(&attributes);
    if (failed != 0) {
        return system_refusal(fmt::format("{} cannot be started (log {})", program.string(), log.string()), failed);
    }
    std::optional<ProcessHandle> process = open_process(pid);
    if (!process) {
        return system_refusal("pidfd_open", errno);
    }
    fs::remove(daemon.pid_file, error);  // Left by an earlier run. The cluster lock is held.
    const Result<void> written = write_new_file(daemon.pid_file, view_of(fmt::format("{}\n", pid)), 0644);
    if (!written) {
        (void)process->signal(SIGTERM);  // Without a pid file it could not be found again.
        return tl::unexpected(written.error());
    }
    return std::move(*process);
}

}  // namespace

ProcessHandle::~ProcessHandle() {
    if (fd_ >= 0) {
        ::close(fd_);
    }
}
ProcessHandle::ProcessHandle(ProcessHandle&& other) noexcept : pid_(other.pid_), fd_(std::exchange(other.fd_, -1)) {}
ProcessHandle& ProcessHandle::operator=(ProcessHandle&& other) noexcept {
    std::swap(pid_, other.pid_);
    std::swap(fd_, other.fd_);
    return *this;
}

bool ProcessHandle::signal(int number) const {
    return ::syscall(SYS_pidfd_send_signal, fd_, number, nullptr, 0) == 0;
}

bool ProcessHandle::wait_for_end(int timeout_ms) const {
    pollfd entry{fd_, POLLIN, 0};
    int result = 0;
    do {
        result = ::poll(&entry, 1, timeout_ms);
    } while (result < 0 && errno == EINTR);
    return result > 0;
}

ProcessExit ProcessHandle::reap() const {
    siginfo_t info{};
    if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG) != 0 || info.si_pid == 0) {
        return {std::nullopt, "unknown cause"};
    }
    if (info.si_code == CLD_EXITED) {
        return {info.si_status, fmt::format("exit code {}", info.si_status)};
    }
    return {std::nullopt, fmt::format("signal {} ({})", info.si_status, ::strsignal(info.si_status))};
}

Result<ClusterLock> ClusterLock::take(const Cluster& cluster) {
    const fs::path directory = cluster.directory / "run";
    std::error_code error;
    fs::create_directories(directory, error);
    const fs::path path = directory / "lock";
    const int fd = error ? -1 : ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) {
        return system_refusal(path.string(), error ? error.value() : errno);
    }
    // Held for as long as an `up` or `down` takes, which is bounded; a second one waits for its turn.
    while (::flock(fd, LOCK_EX) != 0) {
        if (errno != EINTR) {
            const int why = errno;
            ::close(fd);
            return system_refusal(path.string(), why);
        }
    }
    return ClusterLock(fd);
}
ClusterLock::~ClusterLock() {
    if (fd_ >= 0) {
        ::close(fd_);
    }
}
ClusterLock::ClusterLock(ClusterLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}

Result<fs::path> find_program(const std::string& name) {
    std::error_code error;
    const fs::path self = fs::read_symlink("/proc/self/exe", error);
    if (!error) {
        const fs::path beside = self.parent_path() / name;
        if (::access(beside.c_str(), X_OK) == 0) {
            return beside;
        }
    }
    const char* path = std::getenv("PATH");
    const std::string directories = path == nullptr ? "" : path;
    for (std::size_t begin = 0; begin < directories.size();) {
        const std::size_t end = std::min(directories.find(':', begin), directories.size());
        const fs::path candidate = fs::path(directories.substr(begin, end - begin)) / name;
        if (::access(candidate.c_str(), X_OK) == 0) {
            return candidate;
        }
        begin = end + 1;
    }
    return fail(Errc::invalid_argument, name + " was not found in this program's directory or in PATH");
}

std::optional<ProcessHandle> find_replica(const Cluster& cluster, const DirectoryReplica& replica) {
    return find_daemon(replica_daemon(cluster, replica));
}

Result<ProcessHandle> start_replica(const fs::path& loyald, const Cluster& cluster, const DirectoryReplica& replica) {
    Daemon daemon = replica_daemon(cluster, replica);
    if (cluster.as_changed || !replica.entry.name.empty()) {  // The ID alone may not identify the files.
        daemon.options.insert(daemon.options.end(), {{"--key", replica.key}, {"--data", replica.data}});
    }
    return start_daemon(loyald, daemon);
}

fs::path gateway_file(const Cluster& cluster, const std::string& kind) {
    return cluster.directory / "run" / ("gateway." + kind);
}

std::optional<ProcessHandle> find_gateway(const Cluster& cluster, const fs::path& keyring) {
    return find_daemon(gateway_daemon(cluster, keyring));
}

Result<ProcessHandle> start_gateway(const Cluster& cluster, const fs::path& key, const std::string& listen,
                                    const fs::path& keyring) {
    Daemon daemon = gateway_daemon(cluster, keyring);
    const fs::path program = TRY(find_program(daemon.program));
    const fs::path url = gateway_file(cluster, "url");
    std::error_code ignored;
    fs::remove(url, ignored);
    daemon.options.insert(daemon.options.end(), {{"--key", key}, {"--listen", listen}, {"--url-file", url}});
    return start_daemon(program, daemon);
}

std::vector<ProcessHandle> find_cluster_processes(const fs::path& directory) {
    Cluster cluster;
    cluster.directory = directory;
    const Daemon replica{"loyald", {{"--config", config_path_of(cluster)}}, {}, {}};
    const Daemon gateway = gateway_daemon(cluster, {});
    std::vector<ProcessHandle> found;
    std::error_code error;
    for (fs::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
        const std::string name = at->path().filename();
        pid_t pid = 0;
        (void)std::from_chars(name.data(), name.data() + name.size(), pid);
        std::optional<ProcessHandle> process = open_process(pid);  // Before the check, as in find_daemon.
        if (process && (is_daemon(pid, replica) || is_daemon(pid, gateway))) {
            found.push_back(std::move(*process));
        }
    }
    return found;
}

void remove_pid_file(const DirectoryReplica& replica) {
    std::error_code ignored;
    fs::remove(replica.pid_file, ignored);
}

std::vector<std::string> last_lines(const fs::path& file, std::size_t count) {
    std::ifstream input(file, std::ios::binary);
    // Logs grow without end; lines are short.
    const std::streamoff window = static_cast<std::streamoff>(count + 1) * 1024;
    input.seekg(0, std::ios::end);
    const std::streamoff size = input.tellg();
    const bool cut = size > window;
    input.seekg(cut ? size - window : 0);
    std::vector<std::string> lines;
    for (std::string line; std::getline(input, line);) {
        lines.push_back(line);
    }
    if (cut && !lines.empty()) {
        lines.erase(lines.begin());
    }
    if (lines.size() > count) {
        lines.erase(lines.begin(), lines.end() - static_cast<std::ptrdiff_t>(count));
    }
    return lines;
}

}  // namespace loyal::config
