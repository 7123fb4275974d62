// ConsoleServer serves a Console over HTTP, for `loyal console` and `loyal demo`. If `loyal cluster reset` replaces the
// cluster, the same URL shows the new one.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "cli/terminal/connection.h"
#include "lab/live/web_server.h"

namespace loyal::cli {

class Console;

class ConsoleServer {
 public:
    // Serves on background threads until the object is destroyed. Port 0 picks a free port. Console::open describes
    // `prefix`.
    [[nodiscard]] static Answer<std::unique_ptr<ConsoleServer>> start(const Globals& globals, const Bytes& prefix,
                                                                      std::uint16_t port);
    ~ConsoleServer();

    [[nodiscard]] std::string url() const { return server_->url(); }

 private:
    ConsoleServer(Globals globals, Bytes prefix) : globals_(std::move(globals)), prefix_(std::move(prefix)) {}

    // Returns the console, after reopening it if the cluster was reset or its crash mode was edited. If that fails,
    // later calls try again.
    Answer<std::shared_ptr<Console>> current();

    const Globals globals_;
    const Bytes prefix_;
    std::mutex mutex_;  // Guards the next three members.
    Answer<std::shared_ptr<Console>> console_;
    config::Cluster shown_;  // The cluster file that the console was last opened with.
    std::chrono::steady_clock::time_point retry_at_;
    std::atomic<bool> stop_ = false;
    std::unique_ptr<lab::WebServer> server_;
    std::jthread serving_, following_;
};

}  // namespace loyal::cli
