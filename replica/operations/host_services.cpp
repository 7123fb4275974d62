#include "replica/operations/host_services.h"

#include <fmt/ranges.h>
#include <pthread.h>
#include <spdlog/spdlog.h>

#include <csignal>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "base/daemon.h"
#include "base/daemon/usable_cores.h"
#include "base/thread_name.h"
#include "consensus/membership.h"
#include "kvstore/store/map_size.h"
#include "replica/operations/audit_entries.h"
#include "replica/operations/log.h"
#include "replica/state/disk_watch.h"

namespace loyal::replica {
namespace {

sigset_t hangup_signal() {
    sigset_t signals;
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGHUP);
    return signals;
}

// `setting` is 0 if the local file has none.
void choose_map_size(std::size_t setting) {
    if (setting != 0) {
        kvstore::set_store_map_bytes(setting);
    }
    if (const std::size_t bytes = kvstore::store_map_bytes(); bytes < limits::lmdb_map_bytes) {
        spdlog::log(setting != 0 ? spdlog::level::info : spdlog::level::warn,
                    "event=small_map map_bytes={} text=\"{} limits this replica's state to {} MiB\"", bytes,
                    setting != 0 ? "[storage] map_bytes" : "the address space (`ulimit -v`, or the kernel's)",
                    state_quota_of(bytes) >> 20U);
    }
}

// Returns the cluster's settings. They are parsed from the rendered cluster.toml, so that no field can be overlooked.
std::set<std::pair<std::string, std::string>> values_in(const config::Cluster& cluster) {
    std::set<std::pair<std::string, std::string>> values;
    std::map<std::string, std::size_t> tables;
    std::istringstream text(config::render_cluster(cluster.founded()));
    std::string table;
    for (std::string line; std::getline(text, line);) {
        line = line.substr(0, line.find("  #"));
        if (line.starts_with('[')) {
            table = line.starts_with("[[") ? line + " " + std::to_string(tables[line]++) : line;
        } else if (!line.empty() && !line.starts_with('#')) {
            values.emplace(table + " " + line.substr(0, line.find(' ')), line);
        }
    }
    return values;
}

// Escapes and quotes a message for the log, because it may contain text from a user's file.
std::string in_quotes(const std::string& text) {
    return AuditFields(text).dump(-1, ' ', false, AuditFields::error_handler_t::replace);
}

}  // namespace

void hold_hangups() {
    const sigset_t signals = hangup_signal();
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

std::vector<std::string> fields_that_differ(const config::Cluster& a, const config::Cluster& b) {
    const auto of_a = values_in(a), of_b = values_in(b);
    std::set<std::string> fields;
    for (const auto& [one, other] : {std::pair(&of_a, &of_b), std::pair(&of_b, &of_a)}) {
        for (const auto& value : *one) {
            if (!other->contains(value)) {
                fields.insert(value.first);
            }
        }
    }
    return {fields.begin(), fields.end()};
}

HostServices::HostServices(LocalOptions options, Whose whose, LocalSetup setup)
    : options_(std::move(options)),
      whose_(std::move(whose)),
      at_start_(setup.settings),
      audit_(whose_.key.stem().string(), whose_.cluster.membership().founders),
      setup_(std::make_shared<const LocalSetup>(std::move(setup))) {}

// Two cores stay for the event loop, and for the executor and the log. A write takes the loop about as long as its
// signature takes a verifier, so more threads only shorten the wait for a large block.
std::size_t HostServices::verifier_threads() const {
    constexpr std::size_t other_cores = 2, default_threads_max = 8;
    return at_start_.verifier_threads != 0
               ? at_start_.verifier_threads
               : std::clamp(usable_cores(), other_cores + 1, other_cores + default_threads_max) - other_cores;
}

StartResult<std::unique_ptr<HostServices>> HostServices::start(LocalOptions options, Whose whose) {
    LocalSetup setup = read_local_setup(options, config::local_file_of(whose.cluster, whose.key));
    check_http_security(setup, whose.own, setup.settings.http_listen);
    check_key_expiry(setup, whose.key);
    if (!setup.errors.empty()) {
        return std::unexpected(setup.errors.front());
    }
    // The new threads must not receive SIGTERM or SIGINT. The event loop handles them, and blocks them between epochs.
    sigset_t ending, before;
    ::sigemptyset(&ending);
    ::sigaddset(&ending, SIGTERM);
    ::sigaddset(&ending, SIGINT);
    ::pthread_sigmask(SIG_BLOCK, &ending, &before);
    std::unique_ptr<HostServices> made(new HostServices(std::move(options), std::move(whose), std::move(setup)));
    const std::vector<StartError> errors = made->put_in_force(made->setup());
    if (errors.empty()) {
        made->audit_.carry_losses_in(made->whose_.data / "audit.lost");
        made->note_settings("started");
        choose_map_size(made->at_start_.map_bytes);
        made->hangups_ = std::thread(&HostServices::wait_for_hangups, made.get());
    }
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (!errors.empty()) {
        return std::unexpected(errors.front());
    }
    return made;
}

HostServices::~HostServices() {
    stop("error");
}

void HostServices::stop(const std::string& why) {
    if (!hangups_.joinable()) {
        return;
    }
    stopped_ = true;
    ::pthread_kill(hangups_.native_handle(), SIGHUP);
    hangups_.join();
    audit_.note("stopped", audit_text({{"why", why}}));
    audit_.stop();
}

std::shared_ptr<const LocalSetup> HostServices::setup() const {
    const std::lock_guard lock(mutex_);
    return setup_;
}

OperationsReport HostServices::report() const {
    const std::shared_ptr<const LocalSetup> now = setup();
    return {now->http->tls ? std::optional(now->http->tls->expiry()) : std::nullopt,
            key_expiry(now->settings, whose_.key), reload_failed_ || tls_reloader_.has_failed(), audit_.counts(),
            log_counts()};
}

std::vector<StartError> HostServices::put_in_force(std::shared_ptr<const LocalSetup> setup) {
    const config::LocalSettings& settings = setup->settings;
    std::vector<StartError> errors;
    for (const Result<void>& opened : {audit_.write_to(settings.audit_file.path), log_to(settings.log_file.path)}) {
        if (!opened) {
            errors.push_back({FatalCode::config, opened.error().message});
        }
    }
    set_log_level(settings.log_level);
    audit_.set_prefixes(settings.audit_prefixes);
    for (const std::string& warning : setup->warnings) {
        spdlog::warn("event=local_settings text={}", in_quotes(warning));
    }
    const std::lock_guard lock(mutex_);
    setup_ = std::move(setup);
    return errors;
}

void HostServices::note_settings(const std::string& event) {
    const std::shared_ptr<const LocalSetup> now = setup();
    AuditFields logins = AuditFields::array();
    if (now->http->token) {
        logins.push_back("token");
    }
    if (now->http->takes_certificates) {
        logins.push_back("certificate");
    }
    audit_.note(event, audit_text({{"cluster", whose_.cluster.cluster_id.hex()},
                                   {"prefixes", now->settings.audit_prefixes},
                                   {"log_level", now->settings.log_level},
                                   {"http_tls", now->http->tls != nullptr},
                                   {"http_logins", logins}}));
}

void HostServices::wait_for_hangups() {
    name_this_thread("hangups");
    const sigset_t signals = hangup_signal();
    while (true) {
        const timespec tls_poll_interval{1, 0};
        const int signal = ::sigtimedwait(&signals, nullptr, http_access()->tls ? &tls_poll_interval : nullptr);
        if (stopped_) {
            return;
        }
        if (signal == SIGHUP) {
            reload();
        }
        reload_changed_tls();
    }
}

void HostServices::reload_changed_tls() {
    const std::shared_ptr<const LocalSetup> old = setup();
    auto tls = tls_reloader_.poll(old->http->tls.get());
    if (!tls) {
        return;
    }
    auto access = std::make_shared<HttpAccess>(*old->http);
    access->tls = std::move(tls);
    auto next = std::make_shared<LocalSetup>(*old);
    next->http = std::move(access);
    {
        const std::lock_guard lock(mutex_);
        setup_ = std::move(next);
    }
    note_settings("reloaded");
}

void HostServices::reload() {
    const std::shared_ptr<const LocalSetup> old = setup();
    LocalOptions options = options_;
    if (old->file_is_there) {
        options.file = old->file;  // Makes a deleted file an error, so that it cannot silently disable authentication.
    }
    auto next = std::make_shared<LocalSetup>(read_local_setup(options, old->file));
    check_http_security(*next, whose_.own, at_start_.http_listen);
    check_key_expiry(*next, whose_.key);
    std::vector<StartError> errors = next->errors;
    const bool is_taken = errors.empty();
    if (!is_taken) {
        *next = with_current_credentials(*old, *next);
    }
    for (StartError& error : put_in_force(next)) {
        errors.push_back(std::move(error));
    }
    reload_failed_ = !errors.empty();
    for (const StartError& error : errors) {
        spdlog::error("event=reload_failed why={}", in_quotes(error.message));
    }
    name_what_needs_restart(*next);
    note_settings(is_taken ? "reloaded" : "reload_refused");
    log_always(is_taken ? "event=hangup settings=new" : "event=hangup settings=kept");
}

void HostServices::note_timers(const config::Cluster& cluster) {
    timers_agreed_ = cluster.membership().agreed_timers().has_value();
    const config::Timers& in_file = cluster.founded().timers;
    if (const std::string agreed = consensus::timers_unlike(cluster.timers, in_file); !agreed.empty()) {
        spdlog::info("event=timers_overridden agreed=\"{}\" file=\"{}\"", agreed,
                     consensus::timers_unlike(in_file, cluster.timers));
    }
}

void HostServices::name_what_needs_restart(const LocalSetup& next) const {
    std::vector<std::string> fields;
    const config::ExaminedCluster file = config::examine_cluster(whose_.cluster_file);
    if (file.problems.empty()) {
        fields = fields_that_differ(whose_.cluster, file.cluster);
    } else {
        spdlog::warn("event=next_start_fails why={}", in_quotes(problem_text(file.file, file.problems.front())));
    }
    const auto is_timer = [](const std::string& field) { return field.starts_with("[timers]"); };
    if (timers_agreed_ && std::erase_if(fields, is_timer) > 0) {
        spdlog::warn(
            "event=timers_ignored text=\"the agreed timers override [timers] in cluster.toml, even after a restart; "
            "change them with `loyal members set`\"");
    }
    if (next.settings.http_listen != at_start_.http_listen) {
        fields.emplace_back("[http] listen");
    }
    if (next.settings.map_bytes != at_start_.map_bytes) {
        fields.emplace_back("[storage] map_bytes");
    }
    if (next.settings.verifier_threads != at_start_.verifier_threads) {
        fields.emplace_back("[cpu] verifier_threads");
    }
    if (!fields.empty()) {
        spdlog::warn("event=restart_needed fields=\"{}\"", fmt::join(fields, ", "));
    }
}

}  // namespace loyal::replica
