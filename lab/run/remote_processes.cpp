#include "lab/run/remote_processes.h"

#include <thread>

namespace loyal::lab {

namespace {

constexpr int remote_check_ms = 100;

}  // namespace

RemoteProcesses::RemoteProcesses(std::span<config::RemoteReplica> hosts, bool are_running) : hosts_(hosts) {
    for (std::uint16_t id = 0; are_running && id < hosts.size(); ++id) {
        running_.insert(id);
    }
}

void RemoteProcesses::post(std::uint16_t id, const std::string& verb, const std::string& argument) {
    hosts_[id].shell().post({verb, argument}, [this](const Result<std::string>& reply) {
        if (!reply) {
            failures_.insert(reply.error().message);
        }
    });
}

void RemoteProcesses::start(std::uint16_t id, const std::string& variable) {
    running_.insert(id);
    post(id, "start", variable);
}

void RemoteProcesses::kill(std::uint16_t id) {
    if (running_.erase(id) > 0) {
        post(id, "stop", "0");
    }
}

std::vector<Death> RemoteProcesses::take_deaths() {
    const auto now = std::chrono::steady_clock::now();
    const bool is_due = now >= next_check_;
    next_check_ = is_due ? now + std::chrono::milliseconds(remote_check_ms) : next_check_;
    for (const config::RemoteReplica& host : hosts_) {
        host.shell().poll();
        if (!is_due || !running(host.id()) || !host.shell().idle()) {
            continue;
        }
        host.shell().post({"state"}, [this, &host](const Result<std::string>& reply) {
            if (!reply) {
                failures_.insert(reply.error().message);
                return;
            }
            // If a later request is pending, the reply may be about a process that has since been replaced.
            const config::RemoteProcess process = config::remote_process_of(*reply);
            if (!process.pid && host.shell().idle() && running_.erase(host.id()) > 0) {
                deaths_.push_back({host.id(), process.exit.text + " on host " + host.host()});
            }
        });
    }
    return std::exchange(deaths_, {});
}

std::optional<config::ProcessExit> RemoteProcesses::wait_for_end(std::uint16_t id, int timeout_ms) {
    for (int waited_ms = 0; waited_ms <= timeout_ms; waited_ms += remote_check_ms) {
        if (const Result<config::RemoteProcess> process = hosts_[id].process(); process && !process->pid) {
            running_.erase(id);
            return process->exit;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(remote_check_ms));
    }
    return std::nullopt;
}

void RemoteProcesses::start_all() {
    for (const config::RemoteReplica& host : hosts_) {
        start(host.id(), "");
    }
}

void RemoteProcesses::clear() {
    running_.clear();
    for (const config::RemoteReplica& host : hosts_) {
        post(host.id(), "clear");
    }
}

void RemoteProcesses::await_replies() {
    for (const config::RemoteReplica& host : hosts_) {
        while (!host.shell().idle()) {
            host.shell().poll(remote_check_ms);
        }
    }
}

std::set<std::string> RemoteProcesses::take_failures() {
    await_replies();
    return std::exchange(failures_, {});
}

}  // namespace loyal::lab
