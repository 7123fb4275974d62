#include "cli/console/console_server.h"

#include <chrono>

#include "cli/console/console.h"

namespace loyal::cli {
namespace {

// A request blocks its worker until it times out if the cluster has no quorum. A browser sends at most six at a time.
constexpr std::size_t console_workers = 8;
constexpr std::chrono::milliseconds reset_check_interval{250}, reopen_interval{2'000};

}  // namespace

Answer<std::unique_ptr<ConsoleServer>> ConsoleServer::start(const Globals& globals, const Bytes& prefix,
                                                            std::uint16_t port) {
    const config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    std::shared_ptr<Console> console = TRY(Console::open(globals, prefix));
    std::unique_ptr<ConsoleServer> started(new ConsoleServer(globals, prefix));
    ConsoleServer* self = started.get();
    self->console_ = std::move(console);
    self->shown_ = cluster;
    const auto post = [self](const std::string& path, const std::string& body) {
        const Answer<std::shared_ptr<Console>> opened = self->current();
        return opened ? (*opened)->post(path, body) : Console::failed(opened.error());
    };
    const lab::WebOptions web{
        .command = "loyal console", .page = Console::page(), .port = port, .workers = console_workers};
    self->server_ = TRY(lab::WebServer::listen(web, post).transform_error(input_failure_of));
    if (cluster.experiments) {
        // Check for a cluster reset even while no page is open, so that the old cluster's client stops connecting to
        // the new replicas.
        self->following_ = std::jthread([self] {
            for (; !self->stop_; std::this_thread::sleep_for(reset_check_interval)) {
                (void)self->current();
            }
        });
    }
    self->serving_ = std::jthread([self] { self->server_->run_until(self->stop_); });
    return started;
}

ConsoleServer::~ConsoleServer() {
    stop_ = true;
    if (const Answer<std::shared_ptr<Console>> console = current()) {
        (*console)->close();
    }
}

Answer<std::shared_ptr<Console>> ConsoleServer::current() {
    const std::lock_guard lock(mutex_);
    if (stop_ || (!shown_.experiments && shown_.fault_model != consensus::FaultModel::crash)) {
        return console_;
    }
    const Answer<config::Cluster> cluster = load_cluster_of(globals_.cluster);
    if (!cluster) {
        return console_;
    }
    const bool must_reopen = cluster->cluster_id != shown_.cluster_id ? shown_.experiments && cluster->experiments
                             : console_                               ? cluster->crash_mode != shown_.crash_mode
                                                                      : std::chrono::steady_clock::now() >= retry_at_;
    if (!must_reopen) {
        return console_;
    }
    shown_ = *cluster;
    if (console_) {
        (*console_)->close();
    }
    if (auto reopened = Console::open(globals_, prefix_)) {
        console_ = std::shared_ptr<Console>(std::move(*reopened));
    } else {
        const std::string why = "cluster.toml has changed, and the console cannot open it: " + reopened.error().message;
        if (console_) {
            print_error("warning: " + why + "\n");
        }
        console_ = refuse(Exit::not_applied, "unavailable", why);
        retry_at_ = std::chrono::steady_clock::now() + reopen_interval;
    }
    return console_;
}

}  // namespace loyal::cli
