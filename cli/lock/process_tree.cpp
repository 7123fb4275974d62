#include "cli/lock/process_tree.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>

#include "base/files.h"

namespace loyal::cli {
namespace {

// Parses /proc/NAME/stat (proc_pid_stat(5)). The second field is the program's name, which may contain any character.
std::optional<ListedProcess> read_process(const std::string& name) {
    std::ostringstream content;
    content << std::ifstream("/proc/" + name + "/stat").rdbuf();
    const std::string text = content.str();
    const std::size_t name_end = text.rfind(')');
    if (name_end == std::string::npos) {
        return std::nullopt;
    }
    ListedProcess process;
    std::istringstream(text) >> process.pid;
    std::istringstream fields(text.substr(name_end + 1));
    std::string skipped;
    fields >> skipped >> process.parent >> process.group;
    for (int field = 6; field < 22; ++field) {
        fields >> skipped;
    }
    return fields >> process.started ? std::optional(process) : std::nullopt;
}

}  // namespace

bool ListedProcess::signal(int number) const {
    // The directory's descriptor refers to one process, so the check remains valid until the signal is sent.
    const std::string name = std::to_string(pid);
    const FileHandle handle(::open(("/proc/" + name).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const std::optional<ListedProcess> now = read_process(name);
    if (!now || now->started != started) {
        return false;
    }
    // A container's seccomp filter may refuse the first call.
    return ::syscall(SYS_pidfd_send_signal, handle.get(), number, nullptr, 0) == 0 ||
           (errno != ESRCH && own_process().pid == ::getpid() && ::kill(pid, number) == 0);
}

ListedProcess own_process() {
    return read_process("self").value_or(ListedProcess{.pid = -1});
}

std::vector<ListedProcess> descendants() {
    std::multimap<pid_t, ListedProcess> by_parent;
    std::error_code error;
    for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end; at.increment(error)) {
        const std::string name = at->path().filename();
        const bool is_process = name.find_first_not_of("0123456789") == std::string::npos;
        if (const std::optional<ListedProcess> process = is_process ? read_process(name) : std::nullopt) {
            by_parent.emplace(process->parent, *process);
        }
    }
    std::vector<ListedProcess> found = {own_process()};
    for (std::size_t i = 0; i < found.size(); ++i) {
        while (const auto child = by_parent.extract(found[i].pid)) {
            found.push_back(child.mapped());
        }
    }
    found.erase(found.begin());
    return found;
}

bool kill_descendants() {
    bool killed_any = false;
    for (const ListedProcess& process : descendants()) {
        killed_any = process.signal(SIGKILL) || killed_any;
    }
    return killed_any;
}

}  // namespace loyal::cli
