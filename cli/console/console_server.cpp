#include "cli/console/console_server.h"

#include <chrono>

#include "cli/console/console.h"

namespace loyal::cli {
namespace {

// A request blocks its worker until it times out if the cluster has no quorum. A browser sends at most six at a time.
constexpr std::size_t console_workers = 8;
constexpr std::chrono::milliseconds reset_check_interval{250};

}  // namespace

Answer<std::unique_ptr<ConsoleServer>> ConsoleServer::start(const Globals& globals, const Bytes& prefix,
                                                            std::uint16_t port) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    std::unique_ptr<ConsoleServer> started(new ConsoleServer(globals, prefix));
    ConsoleServer* self = started.get();
    self->console_ = TRY(Console::open(globals, prefix));
    const auto post = [self](const std::string& path, const std::string& body) {
        return self->current()->post(path, body);
    };
    const lab::WebOptions web{
        .command = "loyal console", .page = Console::page(), .port = port, .workers = console_workers};
    self->server_ = TRY(lab::WebServer::listen(web, post).map_error(input_failure_of));
    if (cluster.experiments) {
        self->resettable_id_ = cluster.cluster_id;
        // Check for a cluster reset even while no page is open, so that the old cluster's client stops connecting to
        // the new replicas.
        self->following_ = std::jthread([self] {
            for (; !self->stop_; std::this_thread::sleep_for(reset_check_interval)) {
                self->current();
            }
        });
    }
    self->serving_ = std::jthread([self] { self->server_->run_until(self->stop_); });
    return started;
}

ConsoleServer::~ConsoleServer() {
    stop_ = true;
    if (const std::shared_ptr<Console> console = current()) {
        console->close();
    }
}

std::shared_ptr<Console> ConsoleServer::current() {
    const std::lock_guard lock(mutex_);
    if (stop_ || !resettable_id_) {
        return console_;
    }
    const Answer<config::Cluster> cluster = load_cluster_of(globals_.cluster);
    if (!cluster || !cluster->experiments || cluster->cluster_id == *resettable_id_) {
        return console_;
    }
    resettable_id_ = cluster->cluster_id;
    console_->close();
    if (auto reopened = Console::open(globals_, prefix_)) {
        console_ = std::move(*reopened);
    } else {
        print_error("warning: the cluster was replaced, and the console cannot open the new one: " +
                    reopened.error().message + "\n");
    }
    return console_;
}

}  // namespace loyal::cli
