#include "lab/run/lab_cluster.h"

#include <signal.h>
#include <stdlib.h>

#include <cstring>
#include <utility>

#include <fmt/format.h>

#include "base/fatal.h"
#include "base/files.h"
#include "config/init.h"
#include "crypto/identity.h"
#include "lab/run/placement.h"

namespace loyal::lab {

namespace fs = std::filesystem;

namespace {

constexpr int stop_grace_ms = 3'000, kill_grace_ms = 5'000;

Result<fs::path> make_scratch() {
    std::error_code error;
    const fs::path temporaries = fs::temp_directory_path(error);
    std::string pattern = ((error ? fs::path("/tmp") : temporaries) / "loyal-lab.XXXXXX").string();
    if (::mkdtemp(pattern.data()) == nullptr) {
        return fail(Errc::io, fmt::format("cannot create directory {}: {}", pattern, std::strerror(errno)));
    }
    return fs::path(pattern);
}

// Replaces the default timers and limits that init wrote with the scenario's, before any replica starts. These settings
// do not affect the cluster ID.
Result<void> write_settings(config::Cluster& cluster, const ClusterShape& shape) {
    cluster.timers = shape.timers;
    if (shape.checkpoint_interval != 0) {
        cluster.checkpoint_interval = shape.checkpoint_interval;
    }
    const fs::path path = cluster.directory / "cluster.toml";
    TRY(replace_file(path, view_of(config::render_cluster(cluster)), 0644));
    cluster = TRY(config::load_cluster(path));
    return {};
}

}  // namespace

Result<std::unique_ptr<LabCluster>> LabCluster::create(const Scenario& scenario, const RunOptions& options) {
    Placement* placement = options.placement;
    if (placement != nullptr && placement->attached) {
        return attach(scenario, options);
    }
    fs::path loyald = TRY(config::find_program("loyald"));
    const fs::path directory = TRY(make_scratch());
    auto janitor = TRY(Janitor::hire(directory, options.keep));
    config::InitOptions init;
    init.replicas = scenario.cluster.replicas;
    init.fault_model = scenario.cluster.fault_model;
    init.crash_mode = scenario.cluster.crash_mode;
    init.base_port = 0;
    if (placement != nullptr) {
        init.base_port = placement->base_port;
        init.hosts.assign(placement->addresses.begin(), placement->addresses.begin() + scenario.cluster.replicas);
    }
    init.experiments = true;
    init.clients = {{"lab", config::right_read | config::right_write}};
    for (const std::string& person : scenario.workload.people) {
        init.clients.push_back({client_name_of(person), config::right_read | config::right_write});
    }
    config::InitReport made = TRY(config::init_cluster(directory / "cluster", init));
    TRY(write_settings(made.cluster, scenario.cluster));
    std::unique_ptr<LabCluster> cluster(new LabCluster(std::move(janitor), std::move(made.cluster), std::move(loyald)));
    if (!scenario.allows_fast_commits(false)) {
        const char* others = std::getenv("LOYAL_WITHOUT");
        cluster->variable_ = fmt::format("LOYAL_WITHOUT=fast-commit,{}", others != nullptr ? others : "");
    }
    if (placement != nullptr) {
        TRY(cluster->install_on_hosts(*placement));
    }
    return cluster;
}

Result<void> LabCluster::install_on_hosts(Placement& placement) {
    const auto hosts = std::span(placement.hosts).first(cluster_.replicas.size());
    remote_ = std::make_unique<RemoteProcesses>(hosts, false);
    return config::on_each_host(hosts, [this](const auto& host) { return host.install(cluster_, true); });
}

Result<std::unique_ptr<LabCluster>> LabCluster::attach(const Scenario& scenario, const RunOptions& options) {
    Placement& placement = *options.placement;
    std::unique_ptr<LabCluster> cluster(new LabCluster(nullptr, placement.attached->cluster, {}));
    cluster->attachment_ = TRY(Attachment::open(*placement.attached));
    if (!placement.hosts.empty()) {
        cluster->remote_ = std::make_unique<RemoteProcesses>(placement.hosts, true);
    }
    if (const Result<void> begun = cluster->attachment_->begin(scenario, options.stop); !begun) {
        return cluster->abandon(begun.error());
    }
    return cluster;
}

LabCluster::~LabCluster() {
    stop();
}

Result<std::unique_ptr<client::Client>> LabCluster::open_client(const std::string& name,
                                                                std::uint64_t timeout_ms) const {
    client::ClientOptions options;
    if (attachment_) {
        options = attachment_->client_options();
    } else {
        crypto::KeyFile key = TRY(crypto::read_key_file(cluster_.client_key_path(name)));
        options.cluster = cluster_;
        options.identity = std::make_shared<crypto::Identity>(std::move(key.identity));
    }
    options.timeout_ms = timeout_ms;
    options.backoff_max_ms = 200;  // Replicas restart often in the lab.
    options.fail_fast = false;
    return client::Client::open(std::move(options));
}

Result<void> LabCluster::start(std::uint16_t id) {
    if (remote_) {
        remote_->start(id, variable_);
        return {};
    }
    config::ProcessHandle started =
        TRY(config::start_replica(loyald_, cluster_, config::in_directory(cluster_, cluster_.replicas[id]), variable_));
    processes_.insert_or_assign(id, std::move(started));
    return {};
}

Result<void> LabCluster::start_learner(const config::ReplicaEntry& entry) {
    auto started = TRY(config::start_replica(loyald_, cluster_, config::in_directory(cluster_, entry), variable_));
    non_voters_.push_back(std::move(started));
    return {};
}

// The removed member keeps running until it retires, because the others may still fetch the change from it.
void LabCluster::promote_learner(std::uint16_t id, config::Cluster changed) {
    auto removed = processes_.extract(id);
    processes_.emplace(id, std::move(non_voters_.back()));
    non_voters_.pop_back();
    if (removed) {
        non_voters_.push_back(std::move(removed.mapped()));
    }
    cluster_ = std::move(changed);
}

void LabCluster::kill_at_once(const std::vector<std::uint16_t>& ids) {
    for (const std::uint16_t id : ids) {
        if (const auto found = processes_.find(id); found != processes_.end()) {
            (void)found->second.signal(SIGKILL);
        }
    }
    for (const std::uint16_t id : ids) {
        kill(id);
    }
}

fs::path LabCluster::saved_path(std::uint16_t id) const {
    return cluster_.directory / "saved" / std::to_string(id);
}

Result<void> LabCluster::save_disk(std::uint16_t id) {
    if (remote_) {
        remote_->post(id, "save_disk");
        return {};
    }
    const auto process = processes_.find(id);
    if (process != processes_.end()) {
        (void)process->second.signal(SIGSTOP);
    }
    std::error_code error;
    fs::remove_all(saved_path(id), error);
    fs::create_directories(saved_path(id).parent_path(), error);
    fs::copy(cluster_.data_path(id), saved_path(id), fs::copy_options::recursive, error);
    if (process != processes_.end()) {
        (void)process->second.signal(SIGCONT);
    }
    return error ? Result<void>(fail(Errc::io, "cannot copy its data directory: " + error.message())) : Result<void>();
}

Result<void> LabCluster::lose_disk(std::uint16_t id) {
    if (remote_) {
        remote_->post(id, "lose_disk");
        return {};
    }
    std::error_code error;
    fs::remove_all(cluster_.data_path(id), error);
    return error ? Result<void>(fail(Errc::io, "cannot remove its data directory: " + error.message()))
                 : Result<void>();
}

Result<void> LabCluster::roll_back_disk(std::uint16_t id) {
    if (remote_) {
        remote_->post(id, "roll_back_disk");
        return {};
    }
    std::error_code error;
    if (!fs::exists(saved_path(id), error)) {
        return fail(Errc::not_found, "cannot roll back its disk: no copy was saved");
    }
    return lose_disk(id).and_then([&]() -> Result<void> {
        fs::copy(saved_path(id), cluster_.data_path(id), fs::copy_options::recursive, error);
        return error ? Result<void>(fail(Errc::io, "cannot restore the saved copy of its disk: " + error.message()))
                     : Result<void>();
    });
}

void LabCluster::kill(std::uint16_t id) {
    if (remote_) {
        return remote_->kill(id);
    }
    const auto found = processes_.find(id);
    if (found == processes_.end()) {
        return;
    }
    (void)found->second.signal(SIGKILL);
    (void)found->second.wait_for_end(kill_grace_ms);
    (void)found->second.reap();  // takes it out of the process table
    processes_.erase(found);
}

std::vector<Death> LabCluster::take_deaths() {
    if (remote_) {
        return remote_->take_deaths();
    }
    std::vector<Death> deaths;
    for (auto entry = processes_.begin(); entry != processes_.end();) {
        if (!entry->second.wait_for_end(0)) {
            ++entry;
            continue;
        }
        const config::ProcessExit how = entry->second.reap();
        deaths.push_back({entry->first, how.text, how.code == std::to_underlying(FatalCode::retired)});
        entry = processes_.erase(entry);
    }
    return deaths;
}

std::optional<config::ProcessExit> LabCluster::wait_for_end(std::uint16_t id, int timeout_ms) {
    if (remote_) {
        return remote_->wait_for_end(id, timeout_ms);
    }
    const auto found = processes_.find(id);
    if (found == processes_.end()) {
        return config::ProcessExit{std::nullopt, "it was not running"};
    }
    if (!found->second.wait_for_end(timeout_ms)) {
        return std::nullopt;
    }
    config::ProcessExit how = found->second.reap();
    processes_.erase(found);
    return how;
}

std::vector<std::string> LabCluster::last_words(std::uint16_t id, std::size_t lines) const {
    return remote_ ? remote_->host(id).last_log_lines(lines) : config::last_lines(cluster_.log_path(id), lines);
}

std::unexpected<Error> LabCluster::abandon(Error cause) {
    for (const std::string& failure : stop()) {
        cause.message += "\n" + failure;
    }
    return std::unexpected(std::move(cause));
}

std::vector<std::string> LabCluster::stop() {
    std::vector<std::string> failures;
    if (const std::unique_ptr<RemoteProcesses> remote = std::move(remote_)) {
        attachment_ ? remote->start_all() : remote->clear();
        std::ranges::copy(remote->take_failures(), std::back_inserter(failures));
    }
    if (const std::unique_ptr<Attachment> attachment = std::move(attachment_)) {
        if (const Result<void> ended = attachment->end(); !ended) {
            failures.push_back(ended.error().message);
        }
    }
    for (const config::ProcessHandle& process : std::exchange(non_voters_, {})) {
        (void)process.signal(SIGKILL);
        (void)process.wait_for_end(kill_grace_ms);
        (void)process.reap();
    }
    for (auto& [id, process] : processes_) {
        (void)process.signal(SIGTERM);
        (void)process.signal(SIGCONT);  // A paused process would not handle SIGTERM.
    }
    for (auto& [id, process] : processes_) {
        if (!process.wait_for_end(stop_grace_ms)) {
            (void)process.signal(SIGKILL);
            (void)process.wait_for_end(kill_grace_ms);
        }
        (void)process.reap();
        config::remove_pid_file(config::in_directory(cluster_, cluster_.replicas[id]));
    }
    processes_.clear();
    return failures;
}

}  // namespace loyal::lab
