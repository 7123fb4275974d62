// Manages the stores that hold the key-value state in a data directory (docs/internals/storage.md). The stores are
// numbered, and the number is called the generation. Each store is an LMDB environment in DATA/state.<g>/, and the file
// DATA/state holds the number of the active one.
//
// A state transfer or repair builds the next generation beside the active one, and activates it by atomically replacing
// that file. A partly built store is kept, so that an interrupted transfer can resume. A repair in place keeps the
// generation, and takes effect when the mark DATA/state.lost is removed.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <utility>

#include "base/result.h"
#include "config/cluster.h"
#include "replica/faults/faulty_store.h"
#include "replica/state/state_recovery.h"

namespace loyal::replica {

// The options and location needed to open a state store of this replica.
struct StateSetup : StateOptions {
    std::filesystem::path data;
    std::shared_ptr<DiskFaults> faults;  // Injected disk faults. Null unless the cluster allows experiments.
};
[[nodiscard]] StateSetup state_setup(const config::Cluster& cluster, const std::filesystem::path& data,
                                     std::shared_ptr<DiskFaults> faults);

[[nodiscard]] std::filesystem::path generation_path(const std::filesystem::path& data, std::uint64_t generation);
// Returns the number (generation) of the state store that is in use. Each state transfer creates a store with a new
// number, and the file DATA/state records the current one. Returns nullopt if that file is missing, and fails with
// Errc::corrupted if it is malformed.
[[nodiscard]] Result<std::optional<std::uint64_t>> generation_in_force(const std::filesystem::path& data);
// Returns the highest generation number among the state store directories (DATA/state.<g>), or nullopt if there are
// none.
[[nodiscard]] std::optional<std::uint64_t> newest_generation(const std::filesystem::path& data);
// Makes the state store with this generation number the active one. The change is durable on return.
[[nodiscard]] Result<void> put_in_force(const std::filesystem::path& data, std::uint64_t generation);
// Records on disk that the state store with this generation number must not be used, because it is corrupt or differs
// from the state that a quorum certified. The mark is durable on return, and applies until it is removed or a newer
// store is activated.
[[nodiscard]] Result<void> mark_lost(const std::filesystem::path& data, std::uint64_t generation,
                                     const consensus::StateLost& loss);
// Returns the reason why the active state store was marked as unusable, or nullopt if it may be used. `in_force` is
// that store's generation number.
[[nodiscard]] Result<std::optional<consensus::StateLost>> lost_mark(const std::filesystem::path& data,
                                                                    std::uint64_t in_force);
void forget_lost_mark(const std::filesystem::path& data);
// Deletes all state stores except two: the active one, whose generation number is `in_force`, and the next one, which a
// state transfer may be building.
void remove_other_generations(const std::filesystem::path& data, std::uint64_t in_force);
[[nodiscard]] Result<void> remove_generation(const std::filesystem::path& data, std::uint64_t generation);

[[nodiscard]] Result<std::unique_ptr<kvstore::Store>> open_generation(const StateSetup& setup,
                                                                      std::uint64_t generation);

// Returns the disk space that a state transfer leaves free on the file system of `data`.
[[nodiscard]] std::uint64_t transfer_margin_bytes(const std::filesystem::path& data);

// Implements the StateStorage interface for StateRecovery, using the free functions of this header.
class StateDirectory final : public StateStorage {
 public:
    explicit StateDirectory(StateSetup setup) : setup_(std::move(setup)) {}

    [[nodiscard]] Result<std::shared_ptr<kvstore::Store>> open(std::uint64_t generation) override;
    [[nodiscard]] Result<void> remove(std::uint64_t generation) override;
    [[nodiscard]] Result<void> activate(std::uint64_t generation) override;
    [[nodiscard]] Result<void> mark_lost(std::uint64_t generation, const consensus::StateLost& loss) override;
    void remove_obsolete(std::uint64_t active) override;
    [[nodiscard]] std::int64_t spare_bytes() override;
    [[nodiscard]] std::uint64_t stored_bytes(std::uint64_t generation) override;
    [[nodiscard]] Result<void> prepare_repair(std::uint64_t generation, const consensus::StateLost& loss) override;

 private:
    StateSetup setup_;
};

}  // namespace loyal::replica
