// loyal-gateway serves the etcd v3 API in front of a LoyalKV cluster. It uses the same log format and exit codes as
// loyald (base/fatal.h).
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <thread>
#include <utility>

#include "base/arguments/empty_arguments.h"
#include "base/arguments/help_format.h"
#include "base/arguments/path_arguments.h"
#include "base/daemon.h"
#include "base/daemon/spare_memory.h"
#include "base/descriptor_limit.h"
#include "base/duration.h"
#include "base/files/output_file.h"
#include "base/signals.h"
#include "config/address_overrides.h"
#include "config/epochs.h"
#include "crypto/bulk_cipher.h"
#include "crypto/identity.h"
#include "crypto/password_hash.h"
#include "crypto/token_key.h"
#include "gateway/etcd/routes.h"
#include "gateway/transport/server.h"
#include "gateway/users.h"

namespace loyal::gateway {
namespace {

struct Arguments {
    std::string cluster = "./loyal-cluster";
    std::string as;
    std::string key;
    std::string keyring;
    bool raw_values = false;
    std::string undecryptable = "auto";
    std::string users_file;
    std::string token_ttl = "5m";
    bool hashes_password = false;
    std::string connect_to;
    std::string cache;
    std::size_t read_cache_mib = 128;
    bool ignores_compact = false;
    ServerOptions server;
    std::vector<std::string> metrics_urls;
    std::string advertise_url;
    std::vector<std::string> gateway_urls;
    std::string url_file;
    bool allows_snapshots = false;
    std::string timeout = "60s";
    std::string progress = "10m";
    std::string etcd_version = "3.6.0";  // docs/reference/etcd-compatibility.md says what it promises.
    std::string log_level = "info";
};

// Returns an empty string for a valid version. Clients such as Patroni parse each part as an integer.
std::string version_problem(const std::string& version) {
    const auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
    const auto dots = std::ranges::count(version, '.');
    const bool is_valid = dots == 2 && std::ranges::count_if(version, is_digit) + dots == std::ssize(version) &&
                          is_digit(version.front()) && is_digit(version.back()) && !version.contains("..");
    return is_valid ? "" : "the version must be three numbers, such as 3.6.0";
}

// An unset shell variable must not turn off encryption or client authentication.
std::string empty_path_problem(const std::string& path) {
    return path.empty() ? "the path is empty" : "";
}

// Defines the options that select the cluster, the signing key and the keyring.
void define_client_options(CLI::App& app, Arguments& arguments) {
    add_path_option(&app, "--cluster", arguments.cluster, "Path of cluster.toml, or of the directory that contains it")
        ->envname("LOYAL_CLUSTER");
    CLI::Option* as = app.add_option("--as", arguments.as,
                                     "Name of the LoyalKV client that signs all requests; its key is "
                                     "keys/client-NAME.key or NAME.key in the cluster directory");
    add_path_option(&app, "--key", arguments.key,
                    "Client key file or PKCS#11 URI to sign all requests with, instead of --as (default: the value of "
                    "LOYAL_KEY, or else the key of client \"default\")")
        ->excludes(as);
    add_path_option(
        &app, "--keyring", arguments.keyring,
        "Encrypt and decrypt the values under this keyring's prefixes. The file is reloaded when it changes")
        ->envname("LOYAL_KEYRING")
        ->check(empty_path_problem)
        ->excludes(app.add_flag("--raw-values", arguments.raw_values,
                                "Pass encrypted values through as ciphertext, instead of failing the request"));
    app.add_option("--undecryptable", arguments.undecryptable,
                   "Whether a read or watch of a range fails on a value that cannot be decrypted, or returns a "
                   "placeholder for it. With auto, it fails below a recorded prefix, unless the keyring covers the "
                   "prefix and several parties write there")
        ->check(CLI::IsMember({"auto", "fail", "placeholder"}))
        ->excludes("--raw-values");
}

void define(CLI::App& app, Arguments& arguments) {
    app.option_defaults()->always_capture_default();
    define_client_options(app, arguments);
    CLI::Option* users =
        add_path_option(
            &app, "--users-file", arguments.users_file,
            "TOML file that maps etcd users to client keys. Callers must then authenticate with a password "
            "or a certificate, and the key of --as or --key signs only health checks. A user with "
            "`proposals = true` can propose and approve changes of keys. The file is reloaded when it changes")
            ->check(empty_path_problem);
    app.add_option(
           "--allow-accounts", arguments.server.accounts,
           "Comma-separated names or user IDs of the accounts on this machine that may call the gateway, besides "
           "its own and root, or `all` (default: none, but all with --users-file or --trusted-ca-file)")
        ->envname("LOYAL_ALLOW_ACCOUNTS")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->default_str("");
    app.add_option("--auth-token-ttl", arguments.token_ttl, "How long an unused token stays valid (maximum 1d)")
        ->needs(users);
    app.add_flag("--hash-password", arguments.hashes_password,
                 "Read a password from standard input, print its hash for --users-file, and exit");
    app.add_option("--connect-to", arguments.connect_to,
                   "Comma-separated addresses at which to reach replicas that have moved or are behind NAT, each as "
                   "ID@ADVERTISED_HOST[:PORT]=HOST[:PORT]")
        ->envname("LOYAL_CONNECT_TO");
    add_path_option(
        &app, "--cache-dir", arguments.cache,
        "Directory in which to remember membership changes across restarts (default: the first writable one "
        "of the cluster directory, $CACHE_DIRECTORY and ~/.cache/loyalkv)")
        ->envname(config::cache_directory_variable);
    app.add_option("--listen", arguments.server.listen,
                   "ADDRESS:PORT on which to serve gRPC and JSON. A non-loopback address requires TLS, and "
                   "--trusted-ca-file or --users-file. Port 0 picks a free port");
    app.add_option("--listen-metrics-urls", arguments.metrics_urls,
                   "Comma-separated URLs, such as http://0.0.0.0:2381, that serve only /metrics and the health "
                   "endpoints. An http URL needs no credentials, and an https URL has the TLS settings of --listen")
        ->delimiter(',')
        ->default_str("");
    app.add_option("--advertise-url", arguments.advertise_url,
                   "This gateway's URL in etcd's member list (default: the host and port that the client used)");
    app.add_option("--gateway-urls", arguments.gateway_urls,
                   "Comma-separated URLs of all gateways that serve the same clients, including this one. Clients that "
                   "synchronize their endpoints with etcd's member list fail over only to these")
        ->delimiter(',')
        ->default_str("");
    CLI::Option* certificate = add_path_option(
        &app, "--cert-file", arguments.server.certificate,
        "The gateway's TLS certificate and its chain, in PEM format. TLS files are reloaded when they change");
    certificate->needs(
        add_path_option(&app, "--key-file", arguments.server.key, "Private key for --cert-file, in PEM format")
            ->needs(certificate));
    add_path_option(&app, "--trusted-ca-file", arguments.server.client_authority,
                    "CA certificates in PEM format. Every client must present a certificate issued by one of them")
        ->needs(certificate)
        ->check(empty_path_problem);
    app.add_flag("--allow-snapshots", arguments.allows_snapshots,
                 "Serve a LoyalKV backup to `etcdctl snapshot save`, if the caller's key may take backups. "
                 "etcd cannot restore it. Temporary files go to TMPDIR");
    add_path_option(&app, "--url-file", arguments.url_file,
                    "Write the gateway's URL to this file once it is listening");
    app.add_option(
        "--timeout", arguments.timeout,
        "How long to wait for the cluster if a request has no deadline, for example 500ms or 30s (maximum 1d)");
    app.add_option("--progress-interval", arguments.progress,
                   "Interval between progress notifications on an idle watch that sets progress_notify (maximum 1d)");
    app.add_option("--read-cache-mib", arguments.read_cache_mib,
                   "Memory for keys and values that are read repeatedly, in MiB. Cached reads are still linearizable. "
                   "0 turns the cache off")
        ->check(CLI::Range(0, 1 << 20));
    app.add_flag("--ignore-compact", arguments.ignores_compact,
                 "Acknowledge Compact without compacting, and leave the history to the cluster's retention. Kubernetes "
                 "needs this on a governed cluster");
    app.add_option("--etcd-version", arguments.etcd_version,
                   "etcd version to report, as MAJOR.MINOR.PATCH. Clients enable features by it; the gateway's "
                   "behavior does not change")
        ->check(version_problem);
    app.add_option("--log-level", arguments.log_level, "Log level. At debug, the gateway logs why each call fails")
        ->check(CLI::IsMember({"trace", "debug", "info", "warn", "error"}));
    app.set_version_flag("--version", std::string("loyal-gateway ") + LOYAL_VERSION);
    app.footer("Example: loyal-gateway --cluster loyal-cluster --as app --listen 127.0.0.1:2379");
}

template <class T>
T or_end(Result<T> result, FatalCode code) {
    if (!result) {
        fatal(code, result.error().message);
    }
    return std::move(*result);
}

std::string or_end(std::expected<std::string, NoServer> url) {
    if (!url) {
        fatal(url.error().code, url.error().message);
    }
    return std::move(*url);
}

template <class T>
void end_on_error(const Setup<T>& setup) {
    if (!setup) {
        fatal(setup.error().exit_code, setup.error().error.message);
    }
}

std::uint64_t duration_ms(const std::string& option, const std::string& text) {
    const Result<std::uint64_t> ms = parse_duration_ms(text, 86'400'000);
    if (ms.value_or(0) == 0) {
        fatal(FatalCode::config, option + ": " + (ms ? "the duration must be greater than zero" : ms.error().message));
    }
    return *ms;
}

// Returns the number of connections that leaves enough descriptors for the gateway's own files and for the replicas.
Result<std::size_t> connections_allowed(std::size_t replicas, std::size_t metrics_ports, bool allows_snapshots,
                                        std::size_t users) {
    constexpr std::size_t own = 20, per_user = 6, for_snapshot = 6, connections_min = 4, recommended = 4096;
    const std::size_t per_replica = 3 * (1 + std::max<std::size_t>(users, 1));  // Without users, the probers count.
    const Descriptors have = process_descriptors();
    const std::size_t needed = own + per_user * users + per_replica * replicas +
                               (1 + metrics_connections_max) * metrics_ports + (allows_snapshots ? for_snapshot : 0) +
                               connections_min;
    if (have.usable() < needed) {
        return fail(Errc::system,
                    fmt::format("the limit of {} open files is too low: the gateway needs at least {}; {}", have.limit,
                                needed, have.advice(std::max(needed, recommended))));
    }
    const std::size_t spare = have.usable() - needed;
    const std::size_t for_new_members = std::min(spare / 4, per_replica * limits::replicas_max);
    return connections_min + spare - for_new_members;
}

void warn_of_cache(const Error& error) {
    spdlog::warn("event=membership_not_cached why={:?}", error.message);
}

// The file may be a pipe, such as /dev/stdout, whose reader must not hold up the server.
void write_url_in_background(const std::string& file, const std::string& url) {
    std::thread([file, url] {
        if (const Result<void> written = overwrite_file(file, view_of(url + "\n"), Secrecy::open_to_all); !written) {
            fatal(FatalCode::io, "--url-file: " + written.error().message);
        }
    }).detach();
}

std::filesystem::path snapshot_directory() {
    std::error_code error;
    std::filesystem::path directory = std::filesystem::temp_directory_path(error);
    if (error || ::access(directory.c_str(), W_OK | X_OK) != 0) {
        fatal(FatalCode::config, "--allow-snapshots: the temporary directory is missing or not writable; set TMPDIR");
    }
    return directory;
}

void print_password_hash() {
    std::string password;
    if (::isatty(STDIN_FILENO) != 0) {
        const char* const typed = ::getpass("Password: ");  // NOLINT(concurrency-mt-unsafe): no other thread runs
        password = typed != nullptr ? typed : "";
    } else {
        for (char c = 0; password.size() <= crypto::password_bytes_max + 1 && std::cin.get(c) && c != '\n';) {
            password += c;
        }
        password.resize(password.size() - (password.ends_with('\r') ? 1 : 0));
    }
    const Result<std::string> hash = crypto::hash_password(password);
    if (!hash) {
        fatal(hash.error().code == Errc::system ? FatalCode::system : FatalCode::config,
              "--hash-password: " + hash.error().message);
    }
    if (!(std::cout << *hash << '\n' << std::flush)) {
        fatal(FatalCode::io, "--hash-password: standard output cannot be written");
    }
}

ClientSettings client_settings(const Arguments& arguments, const config::Cluster& cluster) {
    ClientSettings settings{{cluster, nullptr}, arguments.keyring, arguments.raw_values};
    settings.options.connect_to = {arguments.connect_to};
    settings.options.timeout_ms = duration_ms("--timeout", arguments.timeout);
    settings.options.on_cache_error = warn_of_cache;
    settings.options.event_loop = or_end(client::EventLoop::start(), FatalCode::system);
    return settings;
}

std::string selected_key(const Arguments& arguments, const config::Cluster& cluster) {
    if (!arguments.key.empty()) {
        return arguments.key;
    }
    if (!arguments.as.empty()) {
        return client::key_path_for(cluster, arguments.as);
    }
    const char* const variable = std::getenv("LOYAL_KEY");
    return variable != nullptr && *variable != '\0' ? variable : client::key_path_for(cluster, "default").string();
}

// With users, the gateway's own client carries no data. Otherwise each prober is new, because replicas copy their
// replies to the other connections of a key.
std::shared_ptr<client::Client> open_prober(client::Client& own, bool has_users, client::ClientOptions options,
                                            const std::shared_ptr<const crypto::Signer>& key) {
    if (has_users) {
        return {std::shared_ptr<void>(), &own};
    }
    options.cluster = own.cluster();
    options.identity = key;
    options.on_cache_error = nullptr;
    return client::Client::open(std::move(options)).value_or(nullptr);
}

void serve(const Arguments& arguments) {
    const config::Cluster cluster = or_end(config::load_cluster(arguments.cluster), FatalCode::config);
    const std::string key = selected_key(arguments, cluster);
    or_end(config::AddressOverrides::parse({arguments.connect_to}), FatalCode::config);
    const auto own_key = load_key(key);
    end_on_error(own_key);
    if (const Result<void> writable = config::check_epoch_cache(cluster); !writable) {
        warn_of_cache(writable.error());
    }
    ServerOptions serving = arguments.server;
    const auto connections_for = std::bind_front(connections_allowed, cluster.replicas.size(),
                                                 arguments.metrics_urls.size(), arguments.allows_snapshots);
    serving.connections_max = or_end(connections_for(0U), FatalCode::system);
    serving.has_users = !arguments.users_file.empty();
    const ClientSettings clients = client_settings(arguments, cluster);

    Server* running = nullptr;
    SharedState shared;
    shared.post_after = [&running](auto delay, Task task) { running->post_after(delay, std::move(task)); };
    shared.progress_ms = duration_ms("--progress-interval", arguments.progress);
    shared.timeout_ms = clients.options.timeout_ms;
    shared.etcd_version = arguments.etcd_version;
    shared.undecryptable = arguments.undecryptable == "auto"   ? client::Undecryptable::automatic
                           : arguments.undecryptable == "fail" ? client::Undecryptable::fail
                                                               : client::Undecryptable::placeholder;
    shared.ignores_compact = arguments.ignores_compact;
    if (shared.ignores_compact) {
        spdlog::info("event=ignoring_compact text={:?}",
                     "Compact is acknowledged without effect; the cluster's retention limits the history");
    }
    shared.snapshot_directory = arguments.allows_snapshots ? snapshot_directory() : "";
    shared.members =
        or_end(Members::of(cluster.cluster_id, arguments.advertise_url, arguments.gateway_urls), FatalCode::config);

    const std::size_t cache_bytes = arguments.read_cache_mib << 20U;
    ClientSettings own_settings = clients;
    own_settings.keyring = serving.has_users ? "" : arguments.keyring;
    KeyHolder own;
    end_on_error(own.open(std::move(own_settings), *own_key));
    shared.open_prober = [&] { return open_prober(*own.client, serving.has_users, clients.options, *own_key); };
    own.start(shared, serving.has_users ? 0 : cache_bytes, std::nullopt);
    std::optional<Users> users;
    if (serving.has_users) {
        const auto limit_connections = [&serving, &running](std::size_t count) {
            serving.connections_max = count;
            if (running != nullptr) {
                running->limit_connections(count);
            }
        };
        const std::chrono::milliseconds token_ttl(duration_ms("--auth-token-ttl", arguments.token_ttl));
        users.emplace(*own.backend, UsersOptions{arguments.users_file, !serving.client_authority.empty(), token_ttl,
                                                 cache_bytes, clients, connections_for, limit_connections});
        end_on_error(users->load());
    }

    EtcdRoutes routes(*own.backend);
    MetricsRoutes metrics_routes(routes);
    Server server(routes, shared.turns, shared.buffers);
    running = &server;
    const std::string url = or_end(server.listen(serving));
    for (const std::string& each : arguments.metrics_urls) {
        spdlog::info("event=metrics_listening url={}", or_end(server.listen_for_metrics(each, metrics_routes)));
    }
    if (!arguments.url_file.empty()) {
        write_url_in_background(arguments.url_file, url);
    }
    spdlog::info("event=listening url={} cluster={} key={:?}", url, cluster.cluster_id.short_hex(),
                 crypto::is_token_uri(key) ? "token" : key);  // A URI may hold a PIN.
    const auto awaits_cleanups = [&own, &shared,
                                  end = std::optional<std::chrono::steady_clock::time_point>()]() mutable {
        const auto now = std::chrono::steady_clock::now();
        // Allows for two writes in a row: one that joins a queue, and one that leaves it.
        const auto deadline = end.value_or(now + std::chrono::milliseconds(own.backend->with_round_trips(2'000, 8)));
        end = deadline;
        return shared.cleanups.is_pending() && now < deadline;
    };
    const auto tick = [&own, &users, &shared] {
        shared.lists->tick();
        own.tick();
        if (users) {
            users->tick();
        }
    };
    server.run(tick, awaits_cleanups);
    shared.stop_snapshots.request_stop();
    shared.snapshot_thread.stop();
    if (users) {
        users->stop();
    }
    shared.probers.clear();
    own.stop();
    spdlog::info("event=stopped");
}

}  // namespace
}  // namespace loyal::gateway

#ifdef LOYAL_MIMALLOC
// Runs before the initializers of the shared libraries, whose first allocation makes mimalloc map 32 MiB.
[[gnu::used, gnu::section(".preinit_array")]] constexpr auto before_libraries = &loyal::exit_when_out_of_memory;
#endif

int main(int argc, char** argv) {
    loyal::exit_on_stop_signals();
    loyal::exit_when_out_of_memory();
#ifdef LOYAL_MIMALLOC
    loyal::keep_memory_for_a_while();
#endif
    loyal::gateway::Arguments arguments;
    CLI::App app("loyal-gateway: serves the etcd v3 API (gRPC and JSON) from a LoyalKV cluster");
    loyal::use_help_format(app);
    loyal::gateway::define(app, arguments);
    try {
        loyal::parse_arguments(app, argc, argv);
        loyal::prepare_to_serve();
        loyal::crypto::initialize();
        loyal::crypto::use_bulk_cipher(loyal::crypto::openssl_cipher);
        if (arguments.hashes_password) {
            if (argc > 2) {  // CLI11's excludes() would also count the environment variables.
                loyal::fatal(loyal::FatalCode::config, "--hash-password takes no other options; omit them");
            }
            loyal::gateway::print_password_hash();
            return 0;
        }
        if (!arguments.cache.empty()) {  // The client library reads the variable. No other thread runs yet.
            ::setenv(loyal::config::cache_directory_variable, arguments.cache.c_str(), 1);
        }
        loyal::start_daemon_log();
        loyal::set_log_identity("program=gateway");
        spdlog::set_level(spdlog::level::from_str(arguments.log_level));
        loyal::gateway::serve(arguments);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : std::to_underlying(loyal::FatalCode::config);
    } catch (const std::exception& error) {
        loyal::fatal(loyal::FatalCode::internal, error.what());
    }
}
