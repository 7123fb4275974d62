#include "replica/host.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "base/files.h"
#include "config/epochs.h"
#include "net/ports.h"
#include "replica/disk/key_erasure.h"
#include "replica/disk/start_error.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

std::string retired_text(const fs::path& key) {
    return "the key " + key.string() +
           " is no longer a member of this cluster; you can shut this replica down permanently and delete its data "
           "directory. To rejoin, create a new key with `loyal key new` and start with --join";
}

// Returns the base name of a replica's key file and data directory. A replaced replica keeps its original name.
std::string stem_by_id(const config::Cluster& cluster, std::uint16_t id) {
    const config::ReplicaEntry *now = cluster.replica(id), *founder = cluster.founded().replica(id);
    std::error_code error;
    const bool is_here = now != nullptr && fs::exists(cluster.replica_key_path(id), error);
    return is_here || founder == nullptr ? now->stem() : founder->stem();
}

StartResult<std::string> stem_of(const config::Cluster& cluster, const HostOptions& options,
                                 const std::optional<config::Description>& description) {
    if (description) {
        return description->name;
    }
    if (!options.id) {
        return options.key.empty()
                   ? refuse(FatalCode::config, "specify which replica to run with --key, --id or --join")
                   : StartResult<std::string>("");
    }
    const auto id = static_cast<std::uint16_t>(*options.id);
    if (id == *options.id && (cluster.replica(id) != nullptr || cluster.founded().replica(id) != nullptr)) {
        return stem_by_id(cluster, id);
    }
    if (id == *options.id && !options.key.empty() && !options.data.empty()) {
        return "";  // Its data directory may list members that cluster.toml does not.
    }
    return refuse(FatalCode::config, "--id " + std::to_string(*options.id) + " is not a replica in " +
                                         (cluster.directory / "cluster.toml").string() +
                                         "; its replica IDs range from " + std::to_string(cluster.replicas.front().id) +
                                         " to " + std::to_string(cluster.replicas.back().id));
}

StartResult<std::optional<config::Description>> read_description(const fs::path& path) {
    if (path.empty()) {
        return std::nullopt;
    }
    auto description = config::load_description(path);
    if (!description) {
        return refuse(FatalCode::config, "--join: " + description.error().message);
    }
    if (description->is_client()) {
        return refuse(FatalCode::config, "--join: " + path.string() + " describes a client, not a replica");
    }
    return std::move(*description);
}

}  // namespace

// ---- Identity

StartResult<Host> Host::find(const config::Cluster& cluster, const HostOptions& options) {
    auto description = TRY(read_description(options.join));
    std::string stem = TRY(stem_of(cluster, options, description));
    const fs::path key_path = options.key.empty() ? cluster.directory / "keys" / (stem + ".key") : options.key;
    if (is_erased_key(key_path)) {
        return refuse(FatalCode::retired, retired_text(key_path));
    }
    auto key = crypto::read_key_file(key_path);
    if (!key) {
        return refuse(FatalCode::key, key.error().message);
    }

    Host host(cluster, std::move(key->identity));
    host.key_path_ = key_path;
    host.description_ = std::move(description);
    host.listen_ = options.listen;
    if (stem.empty()) {
        const auto member = host.last_as(host.key_.public_key());
        stem = member ? host.entry_as(*member).stem() : key_path.stem().string();
    }
    host.data_ = options.data.empty() ? cluster.directory / "data" / stem : options.data;
    TRY(host.read_epochs());
    host.take_next_key();
    TRY(host.check_claims(options));
    return host;
}

StartResult<void> Host::read_epochs() {
    const auto own = config::with_epochs_of(cluster_.founded(), config::epochs_file(data_));
    if (!own) {
        // The certificates are fetched again from the peers. Until then, a replica that voted in a later epoch does not
        // vote.
        if (own.error().code == Errc::corrupted) {
            spdlog::warn("event=recovery text=\"{}\"", own.error().message);
        }
        return {};
    }
    const consensus::Membership kept = own->membership();
    kept_ = kept.epoch();
    auto both = config::with_epoch_certificates(cluster_, kept.epoch_certificates_from({}), {.all = true});
    if (!both) {
        return refuse(FatalCode::data_foreign, data_.string() +
                                                   " does not match the cluster file: " + both.error().message +
                                                   "; start with the cluster's original cluster.toml");
    }
    cluster_ = std::move(*both);
    return {};
}

StartResult<void> Host::check_claims(const HostOptions& options) const {
    const auto member = last_as(key_.public_key());
    const std::string key = "the key in " + key_path_.string();
    std::error_code error;
    if (fs::exists(data_ / "retired", error)) {
        const bool was_removed = member && cluster_.membership().configuration().member(key_.public_key()) == nullptr;
        return refuse(
            FatalCode::retired,
            retired_text(key_path_) + (was_removed ? ". Warning: the key file is not erased; erase it manually" : ""));
    }
    if (options.id && (member ? member->number != *options.id : !description_)) {
        return refuse(FatalCode::key, key + " does not match the key that " +
                                          (cluster_.directory / "cluster.toml").string() + " lists for replica " +
                                          std::to_string(*options.id) + "; check --key and --id");
    }
    if (!member && !description_) {
        return refuse(FatalCode::key, key + " does not belong to any member listed in the cluster file or in " +
                                          data_.string() +
                                          "; to start a new replica, or one that joined later and has lost its "
                                          "data directory, use --join with its description file");
    }
    if (!member && description_->key != key_.public_key() &&
        !(next_key_ && description_->key == next_key_->public_key())) {
        return refuse(FatalCode::key, key + " does not match the key that " + options.join.string() +
                                          " describes; check --key and --join");
    }
    if (!member && !description_->address && !last_as(*description_->previous_key)) {
        return refuse(FatalCode::config,
                      options.join.string() +
                          " has no address, and the replica whose key it replaces is not in the cluster file; " +
                          "use a cluster file written by `loyal members export`");
    }
    // No epoch-change certificate names a founding member's data directory, so a new directory would be mistaken for
    // its original one.
    if (description_ && cluster_.membership().founders->member(key_.public_key()) != nullptr) {
        return refuse(FatalCode::config, "--join is only for replicas that are added later, but " + key +
                                             " belongs to an initial member in cluster.toml; start without "
                                             "--join (run --init first if this replica has never run)");
    }
    return {};
}

std::optional<consensus::Member> Host::last_as(const crypto::PublicKey& key) const {
    const consensus::Membership membership = cluster_.membership();
    for (std::uint32_t epoch = membership.epoch().value + 1; epoch-- > 0;) {
        if (const consensus::Member* member = membership.configuration(consensus::Epoch(epoch)).member(key)) {
            return *member;
        }
    }
    return std::nullopt;
}

config::ReplicaEntry Host::entry_as(const consensus::Member& member) const {
    config::ReplicaEntry entry = config::entry_of(cluster_, member);
    if (entry.http_listen.empty() && net::is_loopback(entry.listen)) {
        entry.http_listen = entry.listen;  // --listen opens no HTTP
    }
    entry.listen = listen_.empty() ? entry.listen : listen_;
    return entry;
}

config::ReplicaEntry Host::entry() const {
    if (const auto member = last_as(key_.public_key())) {
        return entry_as(*member);
    }
    if (!description_->address) {
        return entry_as(*last_as(*description_->previous_key));
    }
    return entry_as({cluster_.membership().configuration().unused_number, description_->name, key_.public_key(),
                     *description_->address});
}

std::string Host::label() const {
    const auto member = last_as(key_.public_key());
    return member ? std::to_string(member->number) : description_->name;
}

// A data directory stays bound to its replica ID, even if the key that it joined with is rotated.
config::DataDirIdentity Host::birth() const {
    const auto member = last_as(key_.public_key());
    const auto found = config::read_birth(data_);
    if (found && found->joined_with != crypto::PublicKey()) {
        const auto joined = last_as(found->joined_with);
        if (member && joined && joined->number == member->number) {
            return {cluster_.cluster_id, 0, found->joined_with};
        }
    }
    return member && (found || !description_) ? config::DataDirIdentity{cluster_.cluster_id, member->number}
                                              : config::DataDirIdentity{cluster_.cluster_id, 0, key_.public_key()};
}

StartMode Host::start_mode(bool init) const {
    if (!joins()) {
        return init ? StartMode::init : StartMode::member;
    }
    return is_learner() ? StartMode::learner : StartMode::joined_member;
}

// ---- From epoch to epoch

const crypto::Identity* Host::next_key() {
    auto file = crypto::read_key_file(next_key_path(key_path_));
    next_key_.reset();
    if (file && file->identity.public_key() != key_.public_key()) {
        next_key_ = std::move(file->identity);
    }
    return next_key_ ? &*next_key_ : nullptr;
}

void Host::take_next_key() {
    if (next_key() != nullptr && last_as(next_key_->public_key())) {
        old_keys_.push_back(key_.public_key());
        key_ = *std::exchange(next_key_, std::nullopt);
        key_is_next_ = true;
    }
}

Result<void> Host::keep(const consensus::Membership& membership) {
    if (std::error_code error; !fs::exists(config::epochs_file(data_), error)) {
        kept_ = consensus::Epoch(0);  // A recovery has set the file aside since it was read.
    }
    if (membership.epoch() > kept_) {
        TRY(config::write_epochs(config::epochs_file(data_), membership));
        kept_ = membership.epoch();
    }
    return {};
}

void Host::enter(config::Cluster cluster) {
    cluster_ = std::move(cluster);
    take_next_key();
    if (!std::exchange(key_is_next_, false)) {
        return;
    }
    if (const Result<void> replaced = replace_key_by_next(key_path_, old_keys_)) {
        spdlog::info("event=key_replaced file={}", key_path_.string());
    } else {
        spdlog::warn("event=key_not_erased text=\"the next key is active, but {}\"", replaced.error().message);
    }
}

bool Host::is_long_gone() const {
    const consensus::Membership membership = cluster_.membership();
    return membership.index_of(key_.public_key()).value == membership.first_learner() &&
           membership.was_ever_member(key_.public_key());
}

std::string Host::retire() {
    // A failure is harmless: the erased key file and the epoch-change certificates also record the removal.
    (void)replace_file(data_ / "retired", {}, 0600);
    old_keys_.push_back(key_.public_key());
    std::vector<fs::path> keys{key_path_};
    // The key in use is still in this file if it could not be renamed after a rotation.
    const auto next = crypto::read_key_file(next_key_path(key_path_));
    if (next && next->identity.public_key() == key_.public_key()) {
        keys.push_back(next_key_path(key_path_));
    }
    std::string text = retired_text(key_path_);
    for (const fs::path& key : keys) {
        if (const Result<void> erased = erase_key(key, old_keys_); !erased) {
            text += ". Warning: " + erased.error().message;
        }
    }
    return text;
}

}  // namespace loyal::replica
