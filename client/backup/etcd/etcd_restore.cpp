#include "client/backup/etcd/etcd_restore.h"

#include <fmt/format.h>

#include "client/backup/reproduction.h"
#include "client/backup/restore.h"
#include "consensus/envelope.h"

namespace loyal::backup {
namespace {

Result<std::optional<crypto::PublicKey>> lease_owner_in(const config::Cluster& cluster,
                                                        const EtcdRestoreOptions& options) {
    if (const auto* key = std::get_if<crypto::PublicKey>(&options.lease_owner)) {
        return *key;
    }
    const auto* named = std::get_if<std::string>(&options.lease_owner);
    const auto owner =
        std::ranges::find(cluster.clients, named != nullptr ? *named : "default", &config::ClientEntry::name);
    if (owner != cluster.clients.end()) {
        return owner->public_key;
    }
    if (named == nullptr) {
        return std::nullopt;
    }
    return fail(Errc::invalid_argument,
                fmt::format("--lease-owner: the new cluster has no client {0}; create it with --client {0}=read,write, "
                            "or give its description file from `loyal key new {0} --client`",
                            *named));
}

class EtcdRestoring {
 public:
    EtcdRestoring(const EtcdRestoreOptions& options, const BoltFile& file) : options_(options), file_(file) {}

    Result<EtcdRestoreReport> run() {
        RestoreParameters parameters{RestoreSource::etcd, age_ms_of(consensus::Hlc())};
        parameters.above_revision = options_.above_revision;
        parameters.name_clients(options_.members, options_.init);
        config::Founders founders = TRY(founders_of(options_.members, options_.init.fault_model, options_.policy));
        // The state names the owner of the leases, whose key may not exist yet.
        founders.compute_genesis_state = [&](const config::Cluster& cluster) -> Result<crypto::Digest> {
            parameters.lease_owner = TRY(lease_owner_in(cluster, options_));
            return convert(cluster.directory, parameters, options_.policy);
        };
        auto made = TRY(found_cluster(options_.directory, options_.init, founders, nullptr, genesis({}), parameters));
        return report(std::move(made));
    }

    Result<EtcdRestoreReport> reproduce(const Reproduction& reproduction) {
        const auto root = TRY(convert(options_.directory, reproduction.parameters(), reproduction.made().policy));
        auto made = TRY(reproduction.confirm(reproduction.founders(), genesis(root)));
        return report(std::move(made));
    }

 private:
    Genesis genesis(const crypto::Digest& root) {
        return {crypto::digest_of("origin", view_of("etcd")), root, stream(0.7, 0.3)};
    }

    EtcdRestoreReport report(config::InitReport made) {
        return {std::move(made),          file_.has_checksum(),  state_->keys,     state_->leases,
                state_->dropped_versions, state_->etcd_revision, state_->revision, std::move(users_)};
    }

    // Returns a callback for a step that makes up `share` of the work, after `begin` of it is done.
    [[nodiscard]] CheckedProgress progress(double begin, double share) const {
        return [this, begin, share](double fraction) { return options_.on_progress(begin + share * fraction); };
    }

    Result<crypto::Digest> convert(const std::filesystem::path& scratch, const RestoreParameters& parameters,
                                   const std::optional<consensus::Policy>& policy) {
        if (file_.has_checksum()) {
            TRY(file_.verify_checksum(progress(0, 0.1)));
        }
        users_ = TRY(read_etcd_users(file_));
        const auto owner =
            parameters.lease_owner ? std::optional(consensus::client_id_of(*parameters.lease_owner)) : std::nullopt;
        EtcdConversion conversion{
            scratch, owner, policy, parameters.time_ms, progress(0.1, 0.45), options_.on_obstacle};
        conversion.above_revision = parameters.above_revision;
        state_ = TRY(convert_etcd_state(file_, conversion));
        return tree_root_of(stream(0.55, 0.15));
    }

    TreeStream stream(double begin, double share) {
        return [this, show = progress(begin, share)](const TreeVisitor& visitor) {
            double done = 0;
            const auto counting = [&](const auto& take) {
                return [&](const auto& item) -> Result<void> {
                    TRY(show(++done / static_cast<double>(state_->items.size())));
                    return take(item);
                };
            };
            return state_->visit({counting(visitor.record), counting(visitor.version)});
        };
    }

    const EtcdRestoreOptions& options_;
    const BoltFile& file_;
    std::optional<EtcdState> state_;
    EtcdUsers users_;
};

}  // namespace

Result<EtcdRestoreReport> restore_etcd(const EtcdRestoreOptions& options) {
    const BoltFile file = TRY(BoltFile::open(options.file));
    return EtcdRestoring(options, file).run();
}

Result<EtcdRestoreReport> reproduce_restore(const EtcdRestoreOptions& options, const Reproduction& reproduction) {
    const BoltFile file = TRY(BoltFile::open(options.file));
    return EtcdRestoring(options, file).reproduce(reproduction);
}

}  // namespace loyal::backup
