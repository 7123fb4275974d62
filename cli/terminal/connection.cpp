#include "cli/terminal/connection.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>

#include <fmt/format.h>

#include "base/connection_estimate.h"
#include "base/duration.h"
#include "base/limits.h"
#include "cli/terminal/keyring_option.h"
#include "cli/terminal/unlocked_keys.h"
#include "crypto/keyring_file.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::cli {

std::uint64_t Globals::timeout_or(std::uint64_t default_ms) const {
    return timeout.empty() ? default_ms : parse_duration_ms(timeout, timeout_ms_max).value_or(default_ms);
}

std::filesystem::path cluster_path_of(const std::filesystem::path& path) {
    std::error_code ignored;
    const bool is_here = path == Globals().cluster && !std::filesystem::exists(path, ignored) &&
                         std::filesystem::exists("cluster.toml", ignored);
    return is_here ? "cluster.toml" : path;
}

Answer<config::Cluster> load_cluster_of(const std::filesystem::path& path) {
    const bool is_default = path == Globals().cluster;
    Result<config::Cluster> cluster = config::load_cluster(cluster_path_of(path));
    if (!cluster) {
        Failure failure = input_failure_of(cluster.error());
        if (cluster.error().code == Errc::not_found) {
            const std::filesystem::path directory = path.extension() == ".toml" ? path.parent_path() : path;
            failure.message = fmt::format(
                "there is no cluster at {}; select one with --cluster DIR (or LOYAL_CLUSTER), or create one with "
                "`loyal cluster up {}--replicas 4`",
                path.string(), is_default ? "" : fmt::format("'{}' ", directory.empty() ? "." : directory.string()));
        }
        return std::unexpected(std::move(failure));
    }
    return std::move(*cluster);
}

std::filesystem::path key_path_of(const Globals& globals, const config::Cluster& cluster, const std::string& fallback) {
    if (!globals.key.empty()) {
        return globals.key;
    }
    if (const char* variable = std::getenv("LOYAL_KEY");
        globals.as.empty() && variable != nullptr && *variable != '\0') {
        return variable;
    }
    return client::key_path_for(cluster, globals.as.empty() ? fallback : globals.as);
}

void warn_of_cache_error(const Error& error) {
    static std::atomic<bool> warned{false};
    if (!warned.exchange(true)) {
        print_error("loyal: warning: " + error.message + "\n");
    }
}

Answer<client::ClientOptions> client_options_of(const config::Cluster& cluster, const std::filesystem::path& key) {
    auto signer = TRY(unlocked_key(key).transform_error([](Error error) {
        error.message.insert(0, "client key: ");
        if (error.code == Errc::not_found) {
            error.message += "; select a client key with --as NAME or --key FILE";
        }
        return input_failure_of(error);
    }));
    client::ClientOptions options =
        TRY(client::options_for_signer(cluster, std::move(signer)).transform_error(failure_of));
    options.on_cache_error = warn_of_cache_error;
    return options;
}

Answer<std::unique_ptr<client::Client>> sign_in(const config::Cluster& cluster, const std::filesystem::path& key,
                                                std::uint64_t timeout_ms, bool fail_fast) {
    client::ClientOptions options = TRY(client_options_of(cluster, key));
    options.timeout_ms = timeout_ms;
    options.fail_fast = fail_fast;
    return client::Client::open(std::move(options)).transform_error(failure_of);
}

namespace {

// Returns the key under which the shell caches a client: cluster, key file and client options. It includes file
// modification times, so rewriting the key file or cluster.toml results in a new client.
std::string session_name(const config::Cluster& cluster, const std::filesystem::path& key, std::uint64_t timeout_ms,
                         bool fail_fast) {
    std::error_code error;
    const auto age = [&](const std::filesystem::path& path) {
        return std::filesystem::last_write_time(path, error).time_since_epoch().count();
    };
    return fmt::format("{} {} {} {} {} {}", cluster.cluster_id.hex(), key.string(), age(key),
                       age(cluster.directory / "cluster.toml"), timeout_ms, fail_fast);
}

}  // namespace

Answer<Connection> connect(const Globals& globals, const ConnectOptions& options) {
    config::Cluster cluster = TRY(load_cluster_of(globals.cluster));
    const std::filesystem::path key = key_path_of(globals, cluster, options.fallback_key);
    const std::uint64_t timeout_ms = globals.timeout_or(options.timeout_ms);
    const bool shared = options.shared && globals.session != nullptr;
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    std::string name = shared ? session_name(cluster, key, timeout_ms, options.fail_fast) : "";
    if (shared) {
        name += globals.raw_values ? " raw" : keyring.keys().empty() ? "" : " " + crypto::keyring_fingerprint(keyring);
        if (auto kept = globals.session->find(name)) {
            return Connection{std::move(cluster), std::move(kept)};
        }
    }
    auto opened = TRY(sign_in(cluster, key, timeout_ms, options.fail_fast));
    std::shared_ptr<client::Client> client = std::move(opened);
    TRY(apply_keyring(globals, keyring, *client));
    if (shared) {
        globals.session->keep(name, client);
    } else if (globals.session != nullptr) {
        globals.session->watch(client);
    }
    return Connection{std::move(cluster), std::move(client)};
}

client::CallOptions write_options(const Globals& globals, const config::Cluster& cluster,
                                  const kvstore::Operation& operation) {
    const std::uint64_t bytes = kvstore::encode_operation(operation).size() * cluster.replicas.size();
    const std::uint64_t transfer_s = bytes / ConnectionEstimate::uplink_bytes_per_ms_min / 1'000;
    return {.timeout_ms = globals.timeout_or(default_timeout_ms + 2'000 * transfer_s)};
}

Answer<void> check_key(ByteView key) {
    if (key.empty()) {
        return refuse_input("the key is empty; keys must be 1 to 4096 bytes long");
    }
    if (key.size() > limits::tree_key_bytes_max) {
        return refuse_input(kvstore::explain_oversized_key("key", key.size()));
    }
    return {};
}

Answer<void> check_range(ByteView begin, ByteView end) {
    if (!std::ranges::lexicographical_compare(begin, end)) {
        return refuse_input("the range is empty; its end key must sort after its start key");
    }
    return {};
}

Answer<void> check_value(ByteView value) {
    if (value.size() > limits::value_bytes_max) {
        return refuse_input(
            fmt::format("the value has {} bytes; the limit is {} (1.5 MiB)", value.size(), limits::value_bytes_max));
    }
    return {};
}

}  // namespace loyal::cli
