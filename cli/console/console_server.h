// ConsoleServer serves a Console over HTTP, for `loyal console` and `loyal demo`. If `loyal cluster reset` replaces the
// cluster, the same URL shows the new one.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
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

    // Returns the console, after reopening it if the cluster was reset.
    std::shared_ptr<Console> current();

    const Globals globals_;
    const Bytes prefix_;
    std::mutex mutex_;  // Guards the next two members.
    std::shared_ptr<Console> console_;
    std::optional<crypto::Digest> resettable_id_;  // The cluster's ID, if it allows experiments.
    std::atomic<bool> stop_ = false;
    std::unique_ptr<lab::WebServer> server_;
    std::jthread serving_, following_;
};

}  // namespace loyal::cli
