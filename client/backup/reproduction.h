// Lets a member check a restore that another party ran (docs/operate/backup.md). The member runs the same restore on
// its own inputs. A Reproduction supplies the recorded parameters, and takes the place of the last step: instead of
// creating a cluster, it compares the result with the new cluster.toml.
//
// The new cluster.toml and the parameters are untrusted. Every mismatch fails with Errc::unauthentic.
#pragma once

#include "client/backup/founding.h"
#include "client/backup/restore_parameters.h"

namespace loyal::backup {

// How far a time that the restorer chose may be ahead of this machine's clock.
inline constexpr std::uint64_t restorer_clock_error_ms = 86'400'000;

// Fails unless `made` began in state format 3, as every restored cluster does. The root hash of a state must not be
// accepted for a cluster that would read it in another format.
[[nodiscard]] Result<void> check_restored_format(const config::Cluster& made);

class Reproduction {
 public:
    // Checks that the parameters fit the new cluster `made`.
    [[nodiscard]] static Result<Reproduction> of(const config::Cluster& made, RestoreParameters parameters);

    [[nodiscard]] const config::Cluster& made() const { return made_; }  // As it was founded.
    [[nodiscard]] const RestoreParameters& parameters() const { return parameters_; }
    // These two functions return what the restorer's options were, and what founders_of() returned for its members.
    [[nodiscard]] const config::InitOptions& init() const { return init_; }
    [[nodiscard]] const config::Founders& founders() const { return founders_; }

    // Makes confirm() create `data` as the data directory of the new replica `id`. A replica does not verify a whole
    // state at startup, so a directory that the restorer built could hold other records than its root hash claims.
    void create_data(std::uint16_t id, std::filesystem::path data) { data_.emplace(id, std::move(data)); }

    // Checks that the member's inputs end with the same block as the restorer's.
    [[nodiscard]] Result<void> check_last_block(const consensus::BlockRef& last) const;
    // Checks that the new cluster has the clients and the policy in `expected`, and starts with `state`.
    [[nodiscard]] Result<config::InitReport> confirm(const config::Founders& expected, const Genesis& state) const;

 private:
    Reproduction(config::Cluster made, RestoreParameters parameters)
        : made_(std::move(made)), parameters_(std::move(parameters)) {}
    [[nodiscard]] Result<config::ClientEntry> client_named(const std::string& name) const;
    [[nodiscard]] Result<void> check_clients(const config::Founders& expected) const;

    config::Cluster made_;
    RestoreParameters parameters_;
    config::InitOptions init_;
    config::Founders founders_;
    std::optional<std::pair<std::uint16_t, std::filesystem::path>> data_;
};

}  // namespace loyal::backup
