#include "config/ssh_shell.h"

#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>

#include "base/safe_text.h"

namespace loyal::config {
namespace {

constexpr std::string_view reply_mark = "@loyal ";
constexpr std::size_t reply_bytes_max = 1U << 20U;
constexpr int stop_check_ms = 50;
constexpr std::chrono::seconds login_patience{20}, exit_patience{15};

struct SocketChild {
    pid_t pid = 0;
    FileHandle socket;  // Connected to all three standard streams of the child.
};

// The child gets a session of its own, so that Ctrl-C does not close a connection that the cleanup needs.
Result<SocketChild> spawn_on_socket(std::vector<std::string> words) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return fail(Errc::system, fmt::format("cannot run {}: {}", words.front(), std::strerror(errno)));
    }
    SocketChild child{0, FileHandle(ends[0])};
    const FileHandle other(ends[1]);
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawnattr_init(&attributes);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        ::posix_spawn_file_actions_adddup2(&actions, other.get(), stream);
    }
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
    std::vector<char*> arguments;
    for (std::string& word : words) {
        arguments.push_back(word.data());
    }
    arguments.push_back(nullptr);
    const int failed = ::posix_spawnp(&child.pid, arguments.front(), &actions, &attributes, arguments.data(), environ);
    ::posix_spawn_file_actions_destroy(&actions);
    ::posix_spawnattr_destroy(&attributes);
    if (failed != 0) {
        return fail(Errc::invalid_argument, fmt::format("cannot run {}: {}; install it, or add it to PATH",
                                                        words.front(), std::strerror(failed)));
    }
    return child;
}

// Appends what arrives within the timeout to `text`. Returns false at the end of the stream.
bool receive_some(int socket, std::string& text, int timeout_ms, bool wake_to_send = false) {
    pollfd entry{socket, static_cast<short>(POLLIN | (wake_to_send ? POLLOUT : 0)), 0};
    (void)::poll(&entry, 1, timeout_ms);
    std::array<char, 16'384> buffer{};
    const ssize_t got = ::recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got > 0) {
        text.append(buffer.data(), static_cast<std::size_t>(got));
    }
    return got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR));
}

// Closes the child's input, reads its output until that ends or `patience` is over, and kills what is left of it.
std::string finish_child(pid_t pid, int socket, std::chrono::seconds patience) {
    (void)::shutdown(socket, SHUT_WR);
    const auto deadline = std::chrono::steady_clock::now() + patience;
    std::string output;
    while (std::chrono::steady_clock::now() < deadline && output.size() < reply_bytes_max &&
           receive_some(socket, output, stop_check_ms)) {
    }
    (void)::kill(-pid, SIGKILL);
    while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
    }
    return output;
}

}  // namespace

Result<std::string> output_of(std::vector<std::string> words) {
    const SocketChild child = TRY(spawn_on_socket(std::move(words)));
    return finish_child(child.pid, child.socket.get(), login_patience);
}

Result<std::unique_ptr<SshShell>> SshShell::open(const std::string& host, std::string_view script,
                                                 const std::atomic<bool>* stop) {
    // Every login shell, including csh and fish, passes this command to sh unchanged. Like scp, ssh ignores the
    // settings that are meant for interactive sessions.
    const std::string command = fmt::format(R"sh(exec sh -c 'eval "$(head -c {})"')sh", script.size());
    SocketChild child = TRY(spawn_on_socket({"ssh", "-T", "-x", "-a", "-oBatchMode=yes", "-oClearAllForwardings=yes",
                                             "-oPermitLocalCommand=no", "-oRemoteCommand=none", "--", host, command}));
    std::unique_ptr<SshShell> shell(new SshShell(host, child.pid, std::move(child.socket)));
    if (auto login = shell->exchange(script, {.verb = "", .patience = login_patience, .stop = stop}); !login) {
        if (stop == nullptr || !*stop) {
            login.error().message += fmt::format("\ncheck that `ssh {} true` works without a prompt", host);
        }
        return std::unexpected(login.error());
    }
    shell->is_responsive_ = true;
    return shell;
}

SshShell::~SshShell() {
    (void)finish_child(pid_, socket_.get(), is_responsive_ ? exit_patience : std::chrono::seconds(0));
}

Result<std::string> SshShell::call(SshRequest request) {
    const std::string text = request.verb + "\n" + request.argument + "\n";
    return exchange(text, std::move(request));
}

void SshShell::post(SshRequest request, OnReply on_reply) {
    const std::string text = request.verb + "\n" + request.argument + "\n";
    enqueue(text, {std::move(request), std::move(on_reply)});
}

Result<std::string> SshShell::exchange(std::string_view text, SshRequest request) {
    Result<std::string> result;
    enqueue(text, {std::move(request), [&result](const Result<std::string>& reply) { result = reply; }});
    while (!idle()) {
        poll(stop_check_ms);
    }
    return result;
}

void SshShell::enqueue(std::string_view text, Pending pending) {
    if (pending.request.argument.contains('\n')) {
        break_off("an argument contains a line break");
    }
    if (broken_) {
        return pending.on_reply(std::unexpected(*broken_));
    }
    if (idle()) {
        last_activity_ = std::chrono::steady_clock::now();
    }
    unsent_ += text;
    payload_ = pending.request.payload;
    pending_.push_back(std::move(pending));
    send_some();
}

// A failure shows up as the end of the output, after the message that explains it.
void SshShell::send_some() {
    const std::string_view next = unsent_.empty() ? payload_ : unsent_;
    const ssize_t sent = ::send(socket_.get(), next.data(), next.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent <= 0) {
        return;
    }
    last_activity_ = std::chrono::steady_clock::now();
    if (unsent_.empty()) {
        payload_.remove_prefix(static_cast<std::size_t>(sent));
    } else {
        unsent_.erase(0, static_cast<std::size_t>(sent));
    }
}

void SshShell::poll(int timeout_ms) {
    if (idle()) {
        return;
    }
    const bool is_open = receive_some(socket_.get(), received_, timeout_ms, !unsent_.empty() || !payload_.empty());
    send_some();
    take_lines();
    if (idle()) {
        return;
    }
    const SshRequest& request = pending_.front().request;
    if (!is_open) {
        break_off(is_responsive_ ? "the SSH connection was closed" : "cannot log in");
    } else if (received_.size() + reply_.size() > reply_bytes_max) {
        break_off("its reply is too long");
    } else if (request.stop != nullptr && *request.stop) {
        break_off("interrupted");
    } else if (std::chrono::steady_clock::now() - last_activity_ > request.patience) {
        is_responsive_ = false;
        break_off(fmt::format("no response within {} s", request.patience.count() / 1000));
    }
}

void SshShell::take_lines() {
    for (std::size_t end = 0; !idle() && (end = received_.find('\n')) != std::string::npos;) {
        const std::size_t length = end > 0 && received_[end - 1] == '\r' ? end - 1 : end;  // ssh's messages have CR LF.
        const std::string line = terminal_safe(std::string_view(received_).substr(0, length), Lines::kept);
        received_.erase(0, end + 1);
        if (line.starts_with(reply_mark)) {
            last_activity_ = std::chrono::steady_clock::now();  // Other lines must not let a host prolong a request.
            const OnReply on_reply = std::move(pending_.front().on_reply);
            pending_.pop_front();
            const std::string text = std::exchange(reply_, {});
            on_reply(line.substr(reply_mark.size()) == "0"
                         ? Result<std::string>(text)
                         : fail(Errc::unavailable, fmt::format("host {}: {}", host_, text)));
        } else if (const auto& on_line = pending_.front().request.on_line; on_line && !line.empty()) {
            on_line(line);
        } else if (!line.empty()) {
            reply_ += (reply_.empty() ? "" : "\n") + line;
        }
    }
}

void SshShell::break_off(const std::string& why) {
    constexpr std::size_t shown_max = 4'000;
    broken_ = Error{Errc::unavailable, fmt::format("host {}: {}{}{}", host_, why, reply_.empty() ? "" : ": ",
                                                   reply_.substr(0, shown_max))};
    (void)::shutdown(socket_.get(), SHUT_WR);
    payload_ = {};
    for (const Pending& pending : std::exchange(pending_, {})) {
        pending.on_reply(std::unexpected(*broken_));
    }
}

}  // namespace loyal::config
