// loyal-gateway serves the etcd v3 API in front of a LoyalKV cluster. It uses the same log format and exit codes as
// loyald (base/fatal.h).
#include <spdlog/spdlog.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <thread>

#include "base/daemon.h"
#include "base/default_signals.h"
#include "base/descriptor_limit.h"
#include "base/duration.h"
#include "base/help_format.h"
#include "config/address_overrides.h"
#include "config/epochs.h"
#include "crypto/bulk_cipher.h"
#include "crypto/identity.h"
#include "crypto/token_key.h"
#include "gateway/etcd/read_cache.h"
#include "gateway/etcd/routes.h"
#include "gateway/keyring_reloader.h"
#include "gateway/transport/server.h"

namespace loyal::gateway {
namespace {

struct Arguments {
    std::string cluster = "./loyal-cluster";
    std::string as = "default";
    std::string key;
    std::string keyring;
    bool raw_values = false;
    std::string connect_to;
    std::string cache;
    std::size_t read_cache_mib = 128;
    ServerOptions server;
    std::string advertise_url;
    std::vector<std::string> gateway_urls;
    std::string url_file;
    std::string timeout = "60s";
    std::string progress = "10m";
    std::string etcd_version = "3.5.24";
    std::string log_level = "info";
};

// Returns an empty string for a valid version. Clients such as Patroni parse each part as an integer.
std::string version_problem(const std::string& version) {
    const auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
    const auto dots = std::count(version.begin(), version.end(), '.');
    const bool is_valid =
        dots == 2 && std::count_if(version.begin(), version.end(), is_digit) + dots == std::ssize(version) &&
        is_digit(version.front()) && is_digit(version.back()) && version.find("..") == std::string::npos;
    return is_valid ? "" : "the version must be three numbers, such as 3.5.24";
}

// An unset shell variable must not turn off encryption or client authentication.
std::string empty_path_problem(const std::string& path) {
    return path.empty() ? "the path is empty" : "";
}

void define(CLI::App& app, Arguments& arguments) {
    app.option_defaults()->always_capture_default();
    app.add_option("--cluster", arguments.cluster, "Path of cluster.toml, or of the directory that contains it")
        ->envname("LOYAL_CLUSTER");
    CLI::Option* as = app.add_option("--as", arguments.as,
                                     "Name of the LoyalKV client that signs all requests; its key is "
                                     "keys/client-NAME.key or NAME.key in the cluster directory");
    app.add_option("--key", arguments.key, "Client key file or PKCS#11 URI to sign all requests with, instead of --as")
        ->excludes(as);
    app.add_option("--keyring", arguments.keyring,
                   "Encrypt and decrypt the values under this keyring's prefixes. The file is reloaded when it changes")
        ->envname("LOYAL_KEYRING")
        ->check(empty_path_problem)
        ->excludes(app.add_flag("--raw-values", arguments.raw_values,
                                "Pass encrypted values through as ciphertext, instead of failing the request"));
    app.add_option("--connect-to", arguments.connect_to,
                   "Comma-separated addresses at which to reach replicas that have moved or are behind NAT, each as "
                   "ID@ADVERTISED_HOST[:PORT]=HOST[:PORT]")
        ->envname("LOYAL_CONNECT_TO");
    app.add_option("--cache-dir", arguments.cache,
                   "Directory in which to remember membership changes across restarts (default: the first writable one "
                   "of the cluster directory, $CACHE_DIRECTORY and ~/.cache/loyalkv)")
        ->envname(config::cache_directory_variable);
    app.add_option("--listen", arguments.server.listen,
                   "ADDRESS:PORT on which to serve gRPC and JSON. A non-loopback address requires --trusted-ca-file. "
                   "Port 0 picks a free port");
    app.add_option("--advertise-url", arguments.advertise_url,
                   "This gateway's URL in etcd's member list (default: the host and port that the client used)");
    app.add_option("--gateway-urls", arguments.gateway_urls,
                   "Comma-separated URLs of all gateways that serve the same clients, including this one. Clients that "
                   "synchronize their endpoints with etcd's member list fail over only to these")
        ->delimiter(',')
        ->default_str("");
    CLI::Option* certificate = app.add_option(
        "--cert-file", arguments.server.certificate,
        "The gateway's TLS certificate and its chain, in PEM format. TLS files are reloaded when they change");
    certificate->needs(app.add_option("--key-file", arguments.server.key, "Private key for --cert-file, in PEM format")
                           ->needs(certificate));
    app.add_option("--trusted-ca-file", arguments.server.client_authority,
                   "CA certificates in PEM format. Every client must present a certificate issued by one of them")
        ->needs(certificate)
        ->check(empty_path_problem);
    app.add_option("--url-file", arguments.url_file, "Write the gateway's URL to this file once it is listening");
    app.add_option(
        "--timeout", arguments.timeout,
        "How long to wait for the cluster if a request has no deadline, for example 500ms or 30s (maximum 1d)");
    app.add_option("--progress-interval", arguments.progress,
                   "Interval between progress notifications on an idle watch that sets progress_notify (maximum 1d)");
    app.add_option("--read-cache-mib", arguments.read_cache_mib,
                   "Memory for keys and values that are read repeatedly, in MiB. Cached reads are still linearizable. "
                   "0 turns the cache off")
        ->check(CLI::Range(0, 1 << 20));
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

std::uint64_t duration_ms(const std::string& option, const std::string& text) {
    const Result<std::uint64_t> ms = parse_duration_ms(text, 86'400'000);
    if (ms.value_or(0) == 0) {
        fatal(FatalCode::config, option + ": " + (ms ? "the duration must be greater than zero" : ms.error().message));
    }
    return *ms;
}

// Returns the number of connections that leaves enough descriptors for the gateway's own files and for the replicas.
std::size_t connections_allowed(std::size_t replicas) {
    constexpr std::size_t own = 20, per_replica = 3, connections_min = 4, recommended = 4096;
    const Descriptors have = process_descriptors();
    const std::size_t needed = own + per_replica * replicas + connections_min;
    if (have.usable() < needed) {
        fatal(FatalCode::system, fmt::format("the limit of {} open files is too low: the gateway needs at least {}; {}",
                                             have.limit, needed, have.advice(recommended)));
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
        if (!(std::ofstream(file) << url << '\n' << std::flush)) {
            fatal(FatalCode::io, "--url-file: " + file + " cannot be written");
        }
    }).detach();
}

void serve(const Arguments& arguments) {
    const config::Cluster cluster = or_end(config::load_cluster(arguments.cluster), FatalCode::config);
    const std::string key =
        arguments.key.empty() ? client::key_path_for(cluster, arguments.as).string() : arguments.key;
    or_end(config::AddressOverrides::parse({arguments.connect_to}), FatalCode::config);
    Result<client::ClientOptions> loaded_key = client::options_for(cluster, key);
    // A supervisor should restart the gateway until an absent token appears, but must not repeat a wrong PIN.
    const bool is_token_absent = !loaded_key && loaded_key.error().code == Errc::unavailable;
    client::ClientOptions options = or_end(std::move(loaded_key), is_token_absent ? FatalCode::system : FatalCode::key);
    options.connect_to = {arguments.connect_to};
    options.timeout_ms = duration_ms("--timeout", arguments.timeout);
    options.on_cache_error = warn_of_cache;
    if (const Result<void> writable = config::check_epoch_cache(cluster); !writable) {
        warn_of_cache(writable.error());
    }
    ServerOptions serving = arguments.server;
    serving.connections_max = connections_allowed(cluster.replicas.size());
    const auto client = or_end(client::Client::open(std::move(options)), FatalCode::system);
    std::optional<KeyringReloader> keyring;
    if (arguments.raw_values) {
        client->use_raw_values();
    } else if (!arguments.keyring.empty()) {
        if (const Result<void> loaded = keyring.emplace(*client, arguments.keyring).load(); !loaded) {
            fatal(FatalCode::key, "--keyring: " + loaded.error().message);
        }
    }

    Server* running = nullptr;
    Backend backend(*client, cluster, arguments.read_cache_mib << 20U,
                    [&running](Backend::Task task) { running->post(std::move(task)); });
    backend.progress_ms = duration_ms("--progress-interval", arguments.progress);
    backend.etcd_version = arguments.etcd_version;
    backend.members =
        or_end(Members::of(cluster.cluster_id, arguments.advertise_url, arguments.gateway_urls), FatalCode::config);
    EtcdRoutes routes(backend);
    Server server(routes);
    running = &server;
    const auto url = server.listen(serving);
    if (!url) {
        fatal(url.error().code, url.error().message);
    }
    if (!arguments.url_file.empty()) {
        write_url_in_background(arguments.url_file, *url);
    }
    spdlog::info("event=listening url={} cluster={} key={:?}", *url, cluster.cluster_id.short_hex(),
                 crypto::is_token_uri(key) ? "token" : key);  // A URI may hold a PIN.
    const auto awaits_cleanups = [&backend, end = std::optional<std::chrono::steady_clock::time_point>()]() mutable {
        const auto now = std::chrono::steady_clock::now();
        // Allows for two writes in a row: one that joins a queue, and one that leaves it.
        const auto deadline = end.value_or(now + std::chrono::milliseconds(backend.with_round_trips(2'000, 8)));
        end = deadline;
        return backend.cleanups.is_pending() && now < deadline;
    };
    const auto tick = [&backend, &keyring] {
        backend.tick();
        if (keyring && keyring->tick()) {
            backend.cache().clear();  // It may hold values that the new keyring cannot decrypt.
        }
    };
    server.run(tick, awaits_cleanups);
    client->close();  // Its callbacks post to the server, so close it while the server still exists.
    spdlog::info("event=stopped");
}

}  // namespace
}  // namespace loyal::gateway

int main(int argc, char** argv) {
    loyal::exit_on_stop_signals();
    loyal::gateway::Arguments arguments;
    CLI::App app("loyal-gateway: serves the etcd v3 API (gRPC and JSON) from a LoyalKV cluster");
    loyal::use_help_format(app);
    loyal::gateway::define(app, arguments);
    try {
        app.parse(argc, argv);
        loyal::prepare_to_serve();
        loyal::crypto::initialize();
        loyal::crypto::use_bulk_cipher(loyal::crypto::openssl_cipher);
        if (!arguments.cache.empty()) {  // The client library reads the variable. No other thread runs yet.
            ::setenv(loyal::config::cache_directory_variable, arguments.cache.c_str(), 1);
        }
        loyal::start_daemon_log();
        loyal::set_log_identity("program=gateway");
        spdlog::set_level(spdlog::level::from_str(arguments.log_level));
        loyal::gateway::serve(arguments);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : static_cast<int>(loyal::FatalCode::config);
    } catch (const std::exception& error) {
        loyal::fatal(loyal::FatalCode::internal, error.what());
    }
}
