// Runs a shell script on another machine through the system's ssh, and exchanges requests and replies with it over that
// one connection. The script is sent on standard input and so are the requests, so no shell ever parses an argument.
//
// A request is two lines, a verb and its argument, and may be followed by a payload. A reply is any number of lines,
// and then the line "@loyal STATUS", where 0 means success. The script sends one reply when it starts.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/files.h"
#include "base/result.h"

namespace loyal::config {

// Runs a program from PATH on this machine and returns what it printed, whatever its exit code.
[[nodiscard]] Result<std::string> output_of(std::vector<std::string> words);

struct SshRequest {
    std::string verb;
    std::string argument = {};
    std::string_view payload = {};  // Only for SshShell::call().
    // The connection is closed if the host is silent for this long, or if `stop` becomes true.
    std::chrono::milliseconds patience = std::chrono::seconds(30);
    const std::atomic<bool>* stop = nullptr;
    std::function<void(const std::string&)> on_line = {};  // If set, it gets the lines instead of the reply.
};

// Only one thread at a time may use an object. Errors name the host, and replies are safe to print.
class SshShell {
 public:
    using OnReply = std::function<void(const Result<std::string>&)>;

    // Logs in without any prompt, so an unknown host key is an error unless the user's configuration accepts it.
    [[nodiscard]] static Result<std::unique_ptr<SshShell>> open(const std::string& host, std::string_view script,
                                                                const std::atomic<bool>* stop);
    // Closes the script's input, and waits a limited time for it to exit. The input also closes if this process dies.
    ~SshShell();
    SshShell(const SshShell&) = delete;
    SshShell& operator=(const SshShell&) = delete;

    [[nodiscard]] Result<std::string> call(SshRequest request);
    // Sends a request without waiting. The callbacks run in the order of the requests, within a later poll() or call().
    void post(SshRequest request, OnReply on_reply);
    void poll(int timeout_ms = 0);
    [[nodiscard]] bool idle() const { return pending_.empty(); }

 private:
    struct Pending {
        SshRequest request;
        OnReply on_reply;
    };

    SshShell(std::string host, pid_t pid, FileHandle socket)
        : host_(std::move(host)), pid_(pid), socket_(std::move(socket)) {}
    void enqueue(std::string_view text, Pending pending);
    [[nodiscard]] Result<std::string> exchange(std::string_view text, SshRequest request);
    void send_some();
    void take_lines();
    void break_off(const std::string& why);

    std::string host_;
    pid_t pid_;
    FileHandle socket_;
    std::deque<Pending> pending_;
    std::string unsent_, received_, reply_;
    std::string_view payload_;
    std::chrono::steady_clock::time_point last_activity_;
    bool is_responsive_ = false;  // True from the login until a timeout.
    std::optional<Error> broken_;
};

}  // namespace loyal::config
