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
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <functional>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/files.h"
#include "base/text/numbers.h"
#include "consensus/membership.h"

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
    std::vector<std::pair<std::string, std::string>> options;  // The first one is the path of cluster.toml.
    fs::path pid_file, log;
    fs::path data_lock = {};  // The file that a running replica keeps open. Empty for the gateway.
};

Daemon replica_daemon(const Cluster& cluster, const DirectoryReplica& replica) {
    Daemon daemon{
        "loyald", {{"--config", config_path_of(cluster)}}, replica.pid_file, replica.log, replica.data / "lock"};
    if (replica.description.empty()) {
        daemon.options.emplace_back("--id", std::to_string(replica.entry.id));
    } else {
        std::error_code ignored;
        daemon.options.emplace_back("--join", fs::weakly_canonical(replica.description, ignored));
    }
    return daemon;
}

Daemon gateway_daemon(const Cluster& cluster) {
    return {"loyal-gateway",
            {{"--cluster", config_path_of(cluster)}},
            gateway_file(cluster, "pid"),
            gateway_file(cluster, "log")};
}

using CommandLine = std::vector<std::string>;

// Returns an empty string if the option is absent.
std::string option_value(const CommandLine& words, const std::string& option) {
    for (std::size_t i = 0; i < words.size(); ++i) {
        if (words[i] == option && i + 1 < words.size()) {
            return words[i + 1];
        }
        if (words[i].starts_with(option + "=")) {
            return words[i].substr(option.size() + 1);
        }
    }
    return "";
}

bool runs_program(const CommandLine& words, const Daemon& daemon) {
    return !words.empty() && fs::path(words[0]).filename() == daemon.program;
}

bool has_command_line(pid_t pid, const Daemon& daemon) {
    const CommandLine words = command_line_of(pid);
    return runs_program(words, daemon) && std::ranges::all_of(daemon.options, [&](const auto& each) {
               return option_value(words, each.first) == each.second;
           });
}

std::vector<pid_t> all_pids() {
    std::vector<pid_t> pids;
    std::error_code error;
    for (fs::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
        if (const auto pid = parse_number<pid_t>(at->path().filename().native())) {
            pids.push_back(*pid);
        }
    }
    return pids;
}

// Compares devices and inodes.
bool is_same_inode(const fs::path& one, const fs::path& other) {
    std::error_code ignored;
    return fs::equivalent(one, other, ignored);
}

bool holds_open(const fs::path& proc, const fs::path& file) {
    std::error_code error;
    for (fs::directory_iterator at(proc / "fd", error), end; !error && at != end; at.increment(error)) {
        if (is_same_inode(at->path(), file)) {
            return true;
        }
    }
    return false;
}

// A replica forks to check its stores. The child has the same command line and open files.
bool is_forked_child(const fs::path& proc, const CommandLine& words) {
    std::ifstream status(proc / "status");
    for (std::string line; std::getline(status, line);) {
        if (line.starts_with("PPid:\t")) {
            return command_line_of(parse_number<pid_t>(line.substr(line.find('\t') + 1)).value_or(0)) == words;
        }
    }
    return false;
}

// Returns true if a command line selects the wanted replica or gateway of some cluster.
using Selects = std::function<bool(const CommandLine&)>;

// The standard output of a daemon that start_daemon() started is DIRECTORY/run/NAME.log. The kernel reports the current
// path of that file, also after a rename or a deletion. Comparing DIRECTORY, and not the file, tells the directory from
// a copy that is made of hard links.
ProcessTie tie_of(pid_t pid, bool is_in_pid_file, const Cluster& cluster, const Daemon& daemon,
                  const Selects& selects) {
    const CommandLine words = command_line_of(pid);
    if (!runs_program(words, daemon)) {
        return ProcessTie::none;
    }
    const fs::path proc = fmt::format("/proc/{}", pid), output = proc / "fd/1";
    std::error_code error, ignored;
    const fs::path log = fs::read_symlink(output, error), home = log.parent_path().parent_path();
    const bool is_hidden = error == std::errc::permission_denied;
    if ((error && !is_hidden) || is_forked_child(proc, words)) {
        return ProcessTie::none;
    }
    const bool is_deleted = log.string().ends_with(" (deleted)");
    const bool has_log = log.parent_path().filename() == "run" &&
                         log.filename().string().starts_with(daemon.log.filename().string()) &&
                         // In a container, the same path may name another file.
                         (is_deleted ? is_same_inode(proc / "root", "/") : is_same_inode(output, log));
    const bool logs_here = has_log && is_same_inode(home, cluster.directory);
    if (has_log && !logs_here && fs::exists(home / "cluster.toml", ignored)) {
        return ProcessTie::none;  // It belongs to another directory, of which this one may be a copy.
    }
    const bool is_gateway = daemon.data_lock.empty();
    const bool uses_data = !is_gateway && holds_open(proc, daemon.data_lock);
    // A deleted log alone may be that of an earlier cluster at the same path.
    if (logs_here && (!is_deleted || is_gateway || uses_data || is_in_pid_file)) {
        return ProcessTie::started;
    }
    const fs::path config = proc / "cwd" / option_value(words, daemon.options.front().first);
    const bool names_directory = selects(words) && (is_same_inode(config, cluster.directory) ||
                                                    is_same_inode(config, cluster.directory / "cluster.toml"));
    if (is_in_pid_file && (uses_data || names_directory)) {
        return ProcessTie::started;  // Its log was moved away, or is hidden.
    }
    if (uses_data) {
        return ProcessTie::uses_data;
    }
    // A move to another file system deletes the files that the process holds open.
    const bool may_have_moved = is_in_pid_file && selects(words) && (is_hidden || (has_log && is_deleted));
    return logs_here || names_directory || may_have_moved ? ProcessTie::unconfirmed : ProcessTie::none;
}

std::optional<pid_t> read_pid(const fs::path& path) {
    std::ifstream file(path);
    std::string text;
    if (!std::getline(file, text)) {
        return std::nullopt;
    }
    const std::optional<pid_t> pid = parse_number<pid_t>(text);
    return pid && *pid > 1 ? pid : std::nullopt;
}

std::unexpected<Error> system_refusal(const std::string& what, int error) {
    return fail(Errc::internal, fmt::format("{}: {}", what, std::strerror(error)));
}

std::optional<ProcessHandle> find_daemon(const Cluster& cluster, const Daemon& daemon, const Selects& selects,
                                         ProcessTie least) {
    const std::optional<pid_t> recorded = read_pid(daemon.pid_file);
    std::optional<ProcessHandle> found;
    ProcessTie closest = ProcessTie::none;
    const auto consider = [&](pid_t pid) {
        // Open the pidfd first. The check below detects a pid recycled before that, and later reuse cannot affect it.
        std::optional<ProcessHandle> process = open_process(pid);
        const ProcessTie tie = process ? tie_of(pid, pid == recorded, cluster, daemon, selects) : ProcessTie::none;
        if (tie > closest && tie >= least && !process->wait_for_end(0)) {
            closest = tie;
            found = std::move(process);
        }
        return closest == ProcessTie::started;
    };
    if (!recorded || !consider(*recorded)) {
        (void)std::ranges::any_of(all_pids(), consider);
    }
    return found;
}

// Returns this process's environment with `variable`, which is empty or NAME=VALUE and must outlive the result.
std::vector<char*> environment_with(std::string& variable) {
    const std::string name = variable.substr(0, variable.find('=') + 1);
    std::vector<char*> entries;
    if (!variable.empty()) {
        entries.push_back(variable.data());
    }
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        if (variable.empty() || !std::string_view(*entry).starts_with(name)) {
            entries.push_back(*entry);
        }
    }
    entries.push_back(nullptr);
    return entries;
}

Result<ProcessHandle> start_daemon(const fs::path& program, const Daemon& daemon, std::string variable = {}) {
    const fs::path& log = daemon.log;
    std::error_code error;
    fs::create_directories(log.parent_path(), error);
    if (error) {
        return system_refusal(log.parent_path().string(), error.value());
    }
    (void)make_private_file(log);  // It holds audit entries. If it cannot be opened, the spawn reports that.
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawnattr_init(&attributes);
    ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    ::posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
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
    std::ranges::transform(words, std::back_inserter(arguments), [](std::string& word) { return word.data(); });
    arguments.push_back(nullptr);
    pid_t pid = 0;
    const int failed = ::posix_spawn(&pid, program.c_str(), &actions, &attributes, arguments.data(),
                                     environment_with(variable).data());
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
        (void)process->signal(SIGTERM);
        return std::unexpected(written.error());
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
    const int fd = error ? -1 : ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return system_refusal(path.string(), error ? error.value() : errno);
    }
    // The lock is held for the duration of one `up` or `down`, which is bounded, so a second command just waits.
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

std::optional<ProcessHandle> find_replica(const Cluster& cluster, const DirectoryReplica& replica, ProcessTie least) {
    const auto selects = [&replica](const CommandLine& words) {
        for (const char* option : {"--key", "--join"}) {
            if (const fs::path file = option_value(words, option); !file.empty()) {
                return file.stem() == replica.entry.stem();
            }
        }
        return replica.description.empty() && option_value(words, "--id") == std::to_string(replica.entry.id);
    };
    return find_daemon(cluster, replica_daemon(cluster, replica), selects, least);
}

Result<ProcessHandle> start_replica(const fs::path& loyald, const Cluster& cluster, const DirectoryReplica& replica,
                                    const std::string& variable) {
    Daemon daemon = replica_daemon(cluster, replica);
    if (cluster.as_changed || !replica.entry.name.empty()) {  // The ID alone may not identify the files.
        daemon.options.insert(daemon.options.end(), {{"--key", replica.key}, {"--data", replica.data}});
    }
    return start_daemon(loyald, daemon, variable);
}

fs::path gateway_file(const Cluster& cluster, const std::string& kind) {
    return cluster.directory / "run" / ("gateway." + kind);
}

std::optional<ProcessHandle> find_gateway(const Cluster& cluster, ProcessTie least) {
    // Any other gateway is just a client of the cluster.
    const auto selects = [](const CommandLine& words) {
        return option_value(words, "--url-file").ends_with("/run/gateway.url");
    };
    return find_daemon(cluster, gateway_daemon(cluster), selects, least);
}

Result<ProcessHandle> start_gateway(const Cluster& cluster, const std::map<std::string, std::string>& options) {
    Daemon daemon = gateway_daemon(cluster);
    const fs::path program = TRY(find_program(daemon.program));
    const fs::path url = gateway_file(cluster, "url");
    std::error_code ignored;
    fs::remove(url, ignored);
    daemon.options.insert(daemon.options.end(), options.begin(), options.end());
    daemon.options.emplace_back("--url-file", url);
    return start_daemon(program, daemon);
}

std::vector<ProcessHandle> find_cluster_processes(const fs::path& directory) {
    Cluster cluster;
    cluster.directory = directory;
    const Daemon replica{"loyald", {{"--config", config_path_of(cluster)}}, {}, {}};
    const Daemon gateway = gateway_daemon(cluster);
    std::vector<ProcessHandle> found;
    for (const pid_t pid : all_pids()) {
        std::optional<ProcessHandle> process = open_process(pid);  // Before the check, as in find_daemon.
        if (process && (has_command_line(pid, replica) || has_command_line(pid, gateway))) {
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
    // A log can be arbitrarily large, so read only its end, allowing 1 KiB per line.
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
