#include "config/epochs.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <functional>

#include "base/files.h"
#include "base/files/output_file.h"
#include "config/validate.h"
#include "crypto/canonical.h"
#include "crypto/identity.h"
#include "net/ports.h"

namespace loyal::config {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view epochs_magic = "LKVE";
constexpr std::uint16_t epochs_version = 1;
constexpr std::uintmax_t epochs_bytes_max = std::uintmax_t{256} << 20U;

Bytes epochs_head(const crypto::Digest& cluster_id) {
    return crypto::CanonicalWriter().raw(view_of(epochs_magic)).number(epochs_version).digest(cluster_id).take();
}

std::string variable_or_empty(const char* name) {
    const char* value = ::secure_getenv(name);
    return value == nullptr ? "" : value;
}

// Returns the possible cache files, in the order in which they are tried.
std::vector<fs::path> cache_files(const Cluster& cluster) {
    if (cluster.directory.empty()) {
        return {};
    }
    const std::string name = cluster.cluster_id.hex() + ".epochs";
    std::vector<fs::path> files;
    if (const fs::path chosen = variable_or_empty(cache_directory_variable); !chosen.empty()) {
        files.push_back(chosen / name);
    }
    files.push_back(cluster.directory / "cluster.epochs");
    const std::string of_service = variable_or_empty("CACHE_DIRECTORY");  // A list, separated by colons.
    const fs::path xdg = variable_or_empty("XDG_CACHE_HOME"), home = variable_or_empty("HOME");
    for (const fs::path& directory :
         {fs::path(of_service.substr(0, of_service.find(':'))), (xdg.empty() ? home / ".cache" : xdg) / "loyalkv"}) {
        if (directory.is_absolute()) {
            files.push_back(directory / name);
        }
    }
    return files;
}

// Calls `write` for each cache file until it succeeds.
Result<void> write_cache(const Cluster& cluster, const std::function<Result<void>(const fs::path&)>& write) {
    std::error_code ignored;
    if (!fs::is_directory(cluster.directory, ignored)) {
        return {};  // The cluster was not loaded from a file, so nothing would read the cache.
    }
    std::vector<fs::path> files = cache_files(cluster);
    if (!variable_or_empty(cache_directory_variable).empty()) {
        files.resize(1);
    }
    std::string causes;
    for (const fs::path& file : files) {
        const Result<void> written = make_directories(file.parent_path()).and_then([&] { return write(file); });
        if (written) {
            return {};
        }
        causes += (causes.empty() ? "" : "; ") + written.error().message;
    }
    return fail(Errc::io, "cannot cache membership changes (" + causes +
                              "), so this client will not find the cluster after a restart once the members in its "
                              "cluster file have been replaced; set " +
                              cache_directory_variable +
                              " to a writable directory, or replace the cluster file after each membership change "
                              "with one from `loyal members export`");
}

}  // namespace

ReplicaEntry entry_of(const Cluster& cluster, const consensus::Member& member) {
    const ReplicaEntry* founder = cluster.founded().replica(member.number);
    const consensus::Address& address = member.address;
    const bool is_founder = founder != nullptr && founder->name == member.name;  // Even if its key was rotated.
    ReplicaEntry entry = founder != nullptr && (is_founder || address.host.empty()) ? *founder : ReplicaEntry();
    if (!address.host.empty()) {
        if (entry.advertise != address.host && entry.listen != "::" && entry.listen != "0.0.0.0") {
            // HTTP is exposed to other machines only if cluster.toml exposed it for the initial member.
            const bool stays_here =
                entry.http_listen.empty() && (entry.listen.empty() || net::is_loopback(entry.listen));
            entry.listen = listen_of(address.host);
            if (stays_here) {
                entry.http_listen = net::is_loopback(entry.listen) ? entry.listen : http_listen_of(entry.listen);
            }
        }
        entry.advertise = address.host;
        entry.peer_port = address.peer_port;
        entry.client_port = address.client_port;
        entry.http_port = address.http_port;
    }
    entry.id = member.number;
    entry.name = member.name;
    entry.public_key = member.key;
    return entry;
}

Cluster in_epoch(const Cluster& cluster, const consensus::Membership& membership) {
    Cluster now = cluster.founded();
    if (membership.handovers.empty()) {
        return now;
    }
    const consensus::Configuration& configuration = membership.configuration();
    now.as_founded = std::make_shared<const Cluster>(now);
    now.as_changed = std::make_shared<const consensus::Membership>(membership);
    now.window = configuration.window;
    now.checkpoint_interval = configuration.checkpoint_interval;
    now.history_revisions = configuration.history_revisions;
    now.timers = membership.agreed_timers().value_or(now.timers);
    now.replicas.clear();
    for (const consensus::Member& member : configuration.members) {
        now.replicas.push_back(entry_of(cluster, member));
    }
    return now;
}

Result<Cluster> with_epoch_certificates(const Cluster& cluster, ByteView epoch_certificates,
                                        const consensus::Vouched& vouched) {
    consensus::Membership membership = cluster.membership();
    TRY(membership.learn(epoch_certificates, crypto::Ed25519Verifier(), vouched));
    return in_epoch(cluster, membership);
}

Result<void> write_epochs(const fs::path& file, const consensus::Membership& membership) {
    crypto::CanonicalWriter out;
    out.raw(epochs_head(membership.context.cluster_id)).raw(membership.epoch_certificates_from({}));
    out.digest(crypto::digest_of("epochs", out.view()));
    return replace_file(file, out.view(), 0644);
}

Result<Cluster> with_epochs_of(const Cluster& cluster, const fs::path& file) {
    std::error_code error;
    const std::uintmax_t size = fs::file_size(file, error);
    Bytes bytes(error ? 0 : std::min(size, epochs_bytes_max));
    bytes.resize(TRY(read_file(file, bytes, Secrecy::open_to_all)));

    const Bytes head = epochs_head(cluster.cluster_id);
    const ByteView stored = ByteView(bytes).first(bytes.size() - std::min(bytes.size(), sizeof(crypto::Digest)));
    if (stored.size() < head.size() ||
        !std::ranges::equal(crypto::digest_of("epochs", stored).bytes, ByteView(bytes).subspan(stored.size()))) {
        return fail(Errc::corrupted, file.string() + " is corrupt: its checksum does not match");
    }
    if (!std::ranges::equal(head, stored.first(head.size()))) {
        return fail(Errc::corrupted, file.string() + " belongs to another cluster, or has an unsupported format");
    }
    auto changed = with_epoch_certificates(cluster, stored.subspan(head.size()), {.all = true});
    return changed ? changed : fail(Errc::corrupted, file.string() + ": " + changed.error().message);
}

Cluster with_cached_epochs(const Cluster& cluster) {
    Cluster newest = cluster;
    for (const fs::path& file : cache_files(cluster)) {
        if (auto cached = with_epochs_of(newest, file)) {
            newest = std::move(*cached);
        }
    }
    return newest;
}

// Another client on this machine may have cached a later epoch meanwhile.
Result<void> cache_epochs(const Cluster& cluster) {
    const consensus::Membership newest = with_cached_epochs(cluster).membership();
    return write_cache(cluster, [&newest](const fs::path& file) { return write_epochs(file, newest); });
}

Result<void> check_epoch_cache(const Cluster& cluster) {
    return write_cache(cluster, [](const fs::path& file) -> Result<void> {
        std::error_code ignored;
        if (fs::is_directory(file, ignored)) {
            return fail_errno("cannot write", file, EISDIR);
        }
        OutputFile probe = TRY(OutputFile::replace(file, 0644));  // It is never committed.
        TRY(probe.write(view_of(epochs_magic)));
        return sync_file(probe.descriptor(), file);
    });
}

std::uint64_t ms_since_epochs_cached(const Cluster& cluster) {
    std::optional<fs::file_time_type> newest;
    for (const fs::path& file : cache_files(cluster)) {
        std::error_code error;
        if (const auto written = fs::last_write_time(file, error); !error) {
            newest = std::max(newest, std::optional(written));
        }
    }
    if (!newest) {
        return 0;
    }
    const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(fs::file_time_type::clock::now() - *newest);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(age.count(), 1));
}

}  // namespace loyal::config
