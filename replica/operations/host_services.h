// HostServices provides the parts of loyald that the per-host settings file configures and that persist across epochs:
// the log, the audit log and HTTP access control. On SIGHUP, a dedicated thread reopens the logs and reloads the file,
// so a reload neither waits for the event loop nor blocks it. The same thread reloads the TLS files when they change.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>

#include "replica/operations/audit_log.h"
#include "replica/operations/disk_watchdog.h"
#include "replica/operations/local_setup.h"
#include "replica/operations/operations_report.h"

namespace loyal::replica {

// Blocks SIGHUP, so that the signal stays pending until a HostServices handles it. Call it before starting any other
// thread.
void hold_hangups();

class HostServices {
 public:
    struct Whose {
        std::filesystem::path cluster_file;
        config::Cluster cluster;
        config::ReplicaEntry own;
        std::filesystem::path key;
        std::filesystem::path data;
    };
    // Reads the per-host settings, opens the log and the audit log, and starts the SIGHUP thread. From then on, log
    // output goes to the configured file.
    [[nodiscard]] static StartResult<std::unique_ptr<HostServices>> start(LocalOptions options, Whose whose);
    ~HostServices();
    HostServices(const HostServices&) = delete;
    HostServices& operator=(const HostServices&) = delete;

    // Writes a final audit entry with the reason `why`, and returns once that entry is on disk or the audit log has
    // stalled.
    void stop(const std::string& why);

    // Call at the start of each epoch. Logs the timers of cluster.toml that agreed timers override (protocol rule G18).
    void note_timers(const config::Cluster& cluster);

    // ---- Accessors that may be called from any thread
    [[nodiscard]] AuditLog& audit() { return audit_; }
    [[nodiscard]] std::string http_host(const config::ReplicaEntry& own) const {
        return http_host_of(own, at_start_.http_listen);
    }
    [[nodiscard]] std::shared_ptr<const HttpAccess> http_access() const { return setup()->http; }
    [[nodiscard]] std::shared_ptr<const config::AddressOverrides> address_overrides() const {
        const std::shared_ptr<const LocalSetup> now = setup();
        return {now, &now->settings.connect_to};
    }
    [[nodiscard]] OperationsReport report() const;
    [[nodiscard]] const DiskWatchdog& disk_watchdog() const { return disk_watchdog_; }
    // Returns the setting `[cpu] verifier_threads` at the start, or its default for this machine.
    [[nodiscard]] std::size_t verifier_threads() const;

 private:
    HostServices(LocalOptions options, Whose whose, LocalSetup setup);
    [[nodiscard]] std::shared_ptr<const LocalSetup> setup() const;
    // Applies the settings and reopens the log files. Returns an error for each file that could not be opened.
    [[nodiscard]] std::vector<StartError> put_in_force(std::shared_ptr<const LocalSetup> setup);
    void note_settings(const std::string& event);
    void wait_for_hangups();
    void reload();
    void reload_changed_tls();
    void name_what_needs_restart(const LocalSetup& next) const;

    const LocalOptions options_;
    const Whose whose_;
    const config::LocalSettings at_start_;  // Changing some of the settings requires a restart.
    DiskWatchdog disk_watchdog_;
    AuditLog audit_;
    mutable std::mutex mutex_;
    std::shared_ptr<const LocalSetup> setup_;
    std::atomic<bool> reload_failed_{false}, stopped_{false}, timers_agreed_{false};
    net::TlsReloader tls_reloader_;
    std::thread hangups_;
};

// Returns the names of the cluster.toml fields that differ between `a` and `b`, for example "[timers] heartbeat_ms".
[[nodiscard]] std::vector<std::string> fields_that_differ(const config::Cluster& a, const config::Cluster& b);

}  // namespace loyal::replica
