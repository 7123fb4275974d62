// Implements `loyal cluster init`. It writes the directories and the keys, the cluster file under a provisional name,
// and the data directories. It then publishes cluster.toml with one rename. A crash after the rename leaves a complete
// cluster. After a crash before it, the provisional file tells the next attempt which data directories to discard.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <set>

#include "base/files.h"
#include "base/limits.h"
#include "base/rename.h"
#include "config/birth.h"
#include "config/cluster.h"
#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "config/founders.h"
#include "config/recreate.h"
#include "config/validate.h"
#include "crypto/identity.h"
#include "crypto/random.h"
#include "crypto/stored_key.h"
#include "net/ports.h"

namespace loyal::config {
namespace {

using consensus::FaultModel;

static_assert(limits::replicas_max <= net::client_port_offset, "the three port ranges do not overlap");

constexpr const char* unfinished_cluster_name = "cluster.toml.unfinished";

// Records what init has created, and removes it in reverse order unless keep() is called.
class Undo {
 public:
    Undo() = default;
    ~Undo() {
        std::error_code ignored;
        for (const auto& tree : trees_) {
            std::filesystem::remove_all(tree, ignored);
        }
        for (auto path = created_.rbegin(); path != created_.rend(); ++path) {
            std::filesystem::remove(*path, ignored);
        }
    }
    Undo(const Undo&) = delete;
    Undo& operator=(const Undo&) = delete;

    void add(std::filesystem::path path) { created_.push_back(std::move(path)); }
    void add_tree(std::filesystem::path path) { trees_.push_back(std::move(path)); }
    void keep() noexcept {
        created_.clear();
        trees_.clear();
    }

 private:
    std::vector<std::filesystem::path> created_;
    std::vector<std::filesystem::path> trees_;  // Removed recursively.
};

Result<void> check_clients(const InitOptions& options) {
    std::set<std::string> names = {"default", "admin"};
    for (const auto& client : options.clients) {
        if (!crypto::is_valid_key_name(client.name)) {
            return invalid(
                fmt::format("--client: \"{}\" is not a valid name; use 1 to {} letters, digits, dots, dashes and "
                            "underscores, beginning with a letter or digit",
                            client.name, limits::client_name_bytes_max));
        }
        if (!names.insert(client.name).second) {
            return invalid(
                fmt::format("--client: the name {} is taken; `default` and `admin` always exist", client.name));
        }
        if (names_of_rights(client.rights).empty()) {
            return invalid(fmt::format("--client: {} has no permissions; grant at least one of read, write and admin",
                                       client.name));
        }
    }
    if (names.size() > limits::clients_max) {
        return invalid(
            fmt::format("--client: too many clients ({}); at most {} are allowed", names.size(), limits::clients_max));
    }
    return {};
}

Result<void> check_hosts(const InitOptions& options) {
    if (!options.hosts.empty() && options.hosts.size() != options.replicas) {
        return invalid(fmt::format("--hosts: {} hosts for {} replicas; specify one host per replica",
                                   options.hosts.size(), options.replicas));
    }
    for (const auto& host : options.hosts) {
        if (!is_valid_host(host) || host == "0.0.0.0" || host == "::") {
            return invalid(
                fmt::format("--hosts: \"{}\" is not an address that other machines can connect to; use a host name or "
                            "IP address, without port or brackets",
                            host));
        }
    }
    return {};
}

Result<void> check_options(const InitOptions& options) {
    if (auto checked = check_replica_count(options.fault_model, options.replicas); !checked) {
        return fail(checked.error().code, "--replicas: " + checked.error().message);
    }
    if (options.crash_mode == CrashMode::stop && options.fault_model != FaultModel::crash) {
        return invalid("--crash-mode stop requires --fault-model crash");
    }
    if (options.base_port != 0 && options.base_port + net::http_port_offset + options.replicas - 1 > UINT16_MAX) {
        return invalid(fmt::format("--base-port: {} is too high for the ports of {} replicas; use at most {}",
                                   options.base_port, options.replicas,
                                   UINT16_MAX - net::http_port_offset - options.replicas + 1));
    }
    TRY(check_hosts(options));
    return check_clients(options);
}

Result<void> assign_addresses(const InitOptions& options, Cluster& cluster) {
    std::vector<std::string> wanted;
    for (std::size_t i = 0; i < options.replicas; ++i) {
        auto& replica = cluster.replicas.emplace_back();
        replica.id = static_cast<std::uint16_t>(i);
        replica.advertise = options.hosts.empty() ? "127.0.0.1" : options.hosts[i];
        replica.listen = listen_of(replica.advertise);
        replica.http_listen = http_listen_of(replica.listen);
        replica.peer_port = static_cast<std::uint16_t>(options.base_port + i);
        replica.client_port = static_cast<std::uint16_t>(replica.peer_port + net::client_port_offset);
        replica.http_port = static_cast<std::uint16_t>(replica.peer_port + net::http_port_offset);
        wanted.insert(wanted.end(), 3, replica.listen);
    }
    if (options.base_port != 0) {
        return {};
    }
    const auto ports = TRY(net::find_free_ports(wanted));
    auto port = ports.begin();
    for (auto& replica : cluster.replicas) {
        replica.peer_port = *port++;
        replica.client_port = *port++;
        replica.http_port = *port++;
    }
    return {};
}

class Initializer {
 public:
    Initializer(std::filesystem::path directory, const InitOptions& options, const Founders& founders)
        : options_(options), founders_(founders) {
        cluster_.directory = std::move(directory);
    }

    [[nodiscard]] Result<InitReport> run() {
        fill_in_options();
        cluster_.replicas = founders_.members;
        if (founders_.members.empty()) {
            TRY(assign_addresses(options_, cluster_));
        }
        if (founders_.clients.empty()) {
            new_clients_ = {{"default", right_read | right_write}, {"admin", right_read | right_write | right_admin}};
        }
        new_clients_.insert(new_clients_.end(), options_.clients.begin(), options_.clients.end());
        return create();
    }

    // Copies all of `model`, and then replaces its identity, so that no setting can be left out.
    [[nodiscard]] Result<InitReport> run_like(Cluster model) {
        model.directory = cluster_.directory;
        cluster_ = std::move(model);
        cluster_.genesis_state = cluster_.genesis_cluster = {};
        for (const ClientEntry& client : cluster_.clients) {
            new_clients_.push_back({client.name, client.rights});
        }
        return create();
    }

 private:
    [[nodiscard]] Result<InitReport> create() {
        std::array<std::uint8_t, 16> instance{};
        crypto::fill_random(instance);
        cluster_.instance = new_instance(to_hex(instance));
        TRY(open_directory());
        TRY(discard_interrupted_attempt());
        TRY(make_directories());
        TRY(make_keys());
        TRY(check_cluster(cluster_));
        if (founders_.compute_genesis_state) {
            cluster_.genesis_state = TRY(founders_.compute_genesis_state(cluster_));
        }
        TRY(write_unfinished_file());
        TRY(make_births());
        TRY(write_restore_parameters());
        TRY(publish());
        undo_.keep();
        return InitReport{std::move(cluster_), std::move(warnings_)};
    }

    void fill_in_options() {
        cluster_.fault_model = options_.fault_model;
        cluster_.crash_mode = options_.crash_mode;
        cluster_.experiments = options_.experiments;
        cluster_.checkpoint_interval = options_.checkpoint_interval;
        cluster_.history_revisions = options_.history_revisions;
        cluster_.timers = options_.timers;
        cluster_.genesis_state = options_.genesis_state;
        cluster_.genesis_cluster = options_.genesis_cluster;
        cluster_.approvals = founders_.approvals;
        cluster_.policy = founders_.policy;
        cluster_.window = founders_.window;
        warnings_ = warnings_about(options_.fault_model, options_.replicas);
    }

    // Creates and locks the directory, because two concurrent inits would undo each other's work.
    [[nodiscard]] Result<void> open_directory() {
        const auto& path = cluster_.directory;
        TRY(make_directory_if_missing(path, 0755));
        lock_ = FileHandle(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
        if (!lock_.valid()) {
            return fail_errno("cannot open directory", path, errno);
        }
        if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) {
            undo_.keep();  // The other process is using the directory, even if this one created it.
            return fail(Errc::conflict, "another process is setting up " + path.string() + " right now");
        }
        std::error_code error;
        if (std::filesystem::exists(std::filesystem::symlink_status(path / "cluster.toml", error))) {
            return fail(Errc::conflict, path.string() + " already holds a cluster; start it with: loyal cluster up " +
                                            path.string() + ", or delete it with: loyal cluster wipe " + path.string());
        }
        return {};
    }

    [[nodiscard]] std::filesystem::path unfinished_file() const { return cluster_.directory / unfinished_cluster_name; }

    // Deletes only data directories that the interrupted attempt wrote and that no replica has opened. Keys are reused.
    [[nodiscard]] Result<void> discard_interrupted_attempt() const {
        remove_temporary_files_of(unfinished_file());
        std::error_code error;
        if (!std::filesystem::exists(unfinished_file(), error)) {
            return {};
        }
        const Cluster attempt = TRY(load_cluster(unfinished_file()));
        for (const ReplicaEntry& replica : attempt.replicas) {
            const auto path = attempt.data_path(replica.id);
            const auto birth = read_birth(path);
            const bool is_its = birth ? birth->cluster_id == attempt.cluster_id : birth.error().code == Errc::not_found;
            if (is_its && !is_unused_directory(path) && !std::filesystem::exists(path / "opened", error) && !error) {
                TRY(remove_data_directory(path));
            }
        }
        std::filesystem::remove(unfinished_file(), error);
        return error ? fail_errno("cannot remove", unfinished_file(), error.value()) : Result<void>();
    }

    [[nodiscard]] Result<void> make_directory_if_missing(const std::filesystem::path& path, mode_t mode) {
        auto made = make_directory(path, mode);
        if (made) {
            undo_.add(path);
            return {};
        }
        std::error_code error;
        if (made.error().code == Errc::conflict && std::filesystem::is_directory(path, error)) {
            return {};
        }
        if (made.error().code == Errc::conflict) {
            return fail(Errc::conflict, path.string() + " exists and is not a directory");
        }
        return made;
    }

    [[nodiscard]] Result<void> make_directories() {
        for (const auto* name : {"keys", "data", "run"}) {
            TRY(make_directory_if_missing(cluster_.directory / name, 0700));
        }
        return {};
    }

    // Reuses an existing key, such as one left by `wipe --keep-keys`. That is safe because the new cluster has another
    // ID, so signatures made for the old cluster are invalid in it.
    [[nodiscard]] Result<crypto::PublicKey> make_key(const std::filesystem::path& path, std::string_view kind,
                                                     const std::string& name) {
        remove_temporary_files_of(path);
        auto key = crypto::read_stored_key(path);
        if (key) {
            if (key->kind != kind || key->name != name) {
                return fail(Errc::conflict, fmt::format("{} is the key of {} {}; move it elsewhere", path.string(),
                                                        key->kind, key->name));
            }
            ++kept_keys_;
            return key->public_key;
        }
        if (key.error().code != Errc::not_found) {
            return std::unexpected(key.error());
        }
        const crypto::KeyFile fresh{std::string(kind), name, crypto::Identity::generate()};
        TRY(crypto::write_key_file(path, fresh));
        undo_.add(path);
        return fresh.identity.public_key();
    }

    void copy_client_key(const std::string& client, const crypto::KeyFile& key) {
        const auto path = cluster_.client_key_path(client);
        remove_temporary_files_of(path);
        const auto there = crypto::read_key_file(path);
        if (there && there->identity.public_key() == key.identity.public_key()) {
            return;
        }
        if (const Result<void> copied = crypto::write_key_file(path, key)) {
            undo_.add(path);
        } else {
            warnings_.push_back(copied.error().message);
        }
    }

    [[nodiscard]] Result<void> make_keys() {
        for (auto& replica : cluster_.replicas) {
            if (founders_.members.empty()) {
                replica.public_key =
                    TRY(make_key(cluster_.replica_key_path(replica.id), "replica", std::to_string(replica.id)));
            }
        }
        cluster_.clients = founders_.clients;
        for (const auto& client : new_clients_) {
            const auto key = TRY(make_key(cluster_.client_key_path(client.name), "client", client.name));
            cluster_.clients.push_back({client.name, key, client.rights});
        }
        for (const auto& [client, key] : founders_.client_keys) {
            copy_client_key(client, *key);
        }
        if (kept_keys_ > 0) {
            warnings_.push_back(fmt::format("kept {} keys that were already in {}", kept_keys_,
                                            (cluster_.directory / "keys").string()));
        }
        return {};
    }

    // Checks the data directories first, so that the file never names one whose content this attempt did not write.
    [[nodiscard]] Result<void> write_unfinished_file() {
        cluster_.cluster_id = compute_cluster_id(cluster_);
        for (const auto& replica : cluster_.replicas) {
            if (const auto path = cluster_.data_path(replica.id); !is_unused_directory(path)) {
                return fail(Errc::conflict, "cannot initialize " + path.string() + ": it is not an empty directory");
            }
        }
        const std::string text = render_cluster(cluster_);
        if (const auto parsed = parse_cluster(text, cluster_.directory / "cluster.toml"); !parsed) {
            return fail(Errc::internal, "the generated cluster file is invalid: " + parsed.error().message);
        }
        TRY(write_new_file(unfinished_file(), view_of(text), 0644));
        undo_.add(unfinished_file());
        return {};
    }

    [[nodiscard]] Result<void> make_births() {
        const std::uint8_t feature_version = initial_directory_feature_version(cluster_);
        for (const auto& replica : cluster_.replicas) {
            const auto path = cluster_.data_path(replica.id);
            TRY(make_directory_if_missing(path, 0700));
            TRY(write_birth(path, {cluster_.cluster_id, replica.id}, feature_version));
            undo_.add(path / "birth");
        }
        TRY(fill_data());
        TRY(sync_directory(cluster_.directory / "data"));
        TRY(sync_directory(cluster_.directory));
        // A permission error is ignored: if this user cannot read the parent, someone else created the cluster
        // directory.
        const Result<void> synced = sync_directory_of(cluster_.directory);
        return !synced && synced.error().code == Errc::permission ? Result<void>() : synced;
    }

    [[nodiscard]] Result<void> fill_data() {
        if (!options_.fill_data) {
            return {};
        }
        for (const auto& replica : cluster_.replicas) {
            const auto path = cluster_.data_path(replica.id);
            auto filled = options_.fill_data(cluster_, replica.id);
            std::error_code ignored;
            for (const auto& entry : std::filesystem::directory_iterator(path, ignored)) {
                if (entry.path().filename() != "birth" && !is_volume_entry(entry)) {
                    undo_.add_tree(entry.path());
                }
            }
            if (!filled) {
                return filled;
            }
        }
        return {};
    }

    [[nodiscard]] Result<void> write_restore_parameters() {
        if (!founders_.restore_parameters) {
            return {};
        }
        const auto path = cluster_.directory / restore_parameters_name;
        remove_temporary_files_of(path);
        undo_.add(path);
        return replace_file(path, view_of(founders_.restore_parameters()), 0644);
    }

    [[nodiscard]] Result<void> publish() {
        const auto path = cluster_.directory / "cluster.toml";
        if (const int error = rename_to_new(unfinished_file(), path); error != 0) {
            return fail_errno("cannot create", path, error);
        }
        undo_.add(path);
        return sync_directory(cluster_.directory);
    }

    const InitOptions& options_;
    const Founders& founders_;
    Cluster cluster_;
    std::vector<ClientRequest> new_clients_;  // The clients whose keys are generated.
    std::vector<std::string> warnings_;
    std::size_t kept_keys_ = 0;
    Undo undo_;
    FileHandle lock_;
};

}  // namespace

Result<InitReport> init_cluster(const std::filesystem::path& directory, const InitOptions& options) {
    return init_cluster(directory, options, {});
}

Result<InitReport> init_cluster(const std::filesystem::path& directory, InitOptions options, const Founders& founders) {
    if (!founders.members.empty()) {
        options.replicas = founders.members.size();
    }
    TRY(check_options(options));
    crypto::initialize();
    std::error_code error;
    auto path = std::filesystem::absolute(directory, error).lexically_normal();
    if (error || directory.empty()) {
        return invalid("\"" + directory.string() + "\" is not a valid path for a cluster directory");
    }
    if (!path.has_filename()) {  // "dir/" normalises to "dir/"
        path = path.parent_path();
    }
    return Initializer(path, options, founders).run();
}

Result<InitReport> recreate_cluster(const Cluster& old) {
    return Initializer(old.directory, {}, {}).run_like(old.founded());
}

}  // namespace loyal::config
