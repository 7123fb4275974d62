// Survivors combines the data directories of stopped replicas to reconstruct the cluster's chain of blocks, and
// determines whether committed blocks may be missing from that chain. It trusts no directory: every certificate is
// verified, and every block must be linked to a certificate by hashes.
//
// The process must be single-threaded (see stopped_replica.h).
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/last_block.h"
#include "client/backup/stopped_replica.h"
#include "crypto/identity.h"

namespace loyal::backup {

struct Survivor {
    StoppedReplica directory;
    std::optional<std::uint16_t> number = {};
    consensus::VotingState voting = {};
    consensus::Height committed = {};  // The highest committed height recorded in this replica's log.
    std::optional<consensus::Lock> lock = {};
    // The reason why this data directory may not show all votes that its replica cast in the newest membership epoch.
    // If the string is empty, the votes can be relied on, and the directory is called *sound*.
    std::string doubt = {};
};

// The blocks that a restore can re-execute. They are found by starting at the last block that the cluster may have
// committed, and following parent hashes for as long as some surviving replica has the block.
struct Chain {
    LastBlock last;
    // The chain's blocks, lowest first. The first entry is only a starting point: its height and hash are known, but
    // not its content.
    std::deque<consensus::BlockRef> blocks;
    // The state root of each checkpoint, keyed by checkpoint height. The roots are taken from certified block headers.
    std::map<consensus::Height, crypto::Digest> roots;

    [[nodiscard]] bool has(const consensus::BlockRef& block) const;
};

class Survivors {
 public:
    // Opens the given data directories. Errors, in addition to those of StoppedReplica::claim:
    // - Errc::invalid_argument: a directory belongs to another cluster, or two belong to the same replica.
    // - Errc::unauthentic: the directories hold conflicting epoch-change certificates.
    [[nodiscard]] static Result<std::unique_ptr<Survivors>> open(const config::Cluster& cluster,
                                                                 const std::vector<std::filesystem::path>& directories);

    // Returns the cluster's configuration as of the latest membership change that any of the data directories records.
    [[nodiscard]] const config::Cluster& cluster() const { return cluster_; }
    [[nodiscard]] const consensus::Membership& membership() const { return membership_; }
    [[nodiscard]] std::vector<Survivor>& all() { return all_; }
    // Returns how many members of the configuration `configuration` left a sound data directory, meaning one that holds
    // all votes that the replica cast.
    [[nodiscard]] std::size_t sound_in(const consensus::Configuration& configuration) const;
    // Returns how many members of the configuration `configuration` must survive so that every possible quorum includes
    // one of them. For n members and quorum size q, that is n-q+1.
    [[nodiscard]] std::size_t needed_in(const consensus::Configuration& configuration) const;

    // Reconstructs the chain up to the last block that the cluster may have committed. If the height limit `top` is
    // given, the chain stops at the highest certified block within that limit. Fails with Errc::unauthentic if two
    // conflicting blocks have commit certificates.
    [[nodiscard]] Result<Chain> chain(std::optional<consensus::Height> top = {});
    // Returns the block from any directory that has an intact copy, or null if none does.
    [[nodiscard]] consensus::BlockPtr block(const consensus::BlockRef& block) const;
    // Follows parent hashes from `from` to the first block at or below `height`. Returns nullopt if a block is missing.
    [[nodiscard]] std::optional<consensus::BlockRef> ancestor(consensus::BlockRef from, consensus::Height height) const;

 private:
    Survivors() = default;
    [[nodiscard]] Result<void> claim(const std::filesystem::path& path);
    void read_votes(Survivor& survivor);
    [[nodiscard]] std::string doubt_of(const Survivor& survivor) const;
    [[nodiscard]] bool verifies(const consensus::Certificate& certificate, consensus::CertKind kind, Survivor& holder);
    [[nodiscard]] std::optional<consensus::Lock> commit_of(Survivor& survivor, consensus::Height top);
    [[nodiscard]] Heads heads(std::optional<consensus::Height> top);

    config::Cluster cluster_;
    consensus::Membership membership_;
    crypto::Ed25519Verifier signatures_;
    std::vector<Survivor> all_;
    std::vector<consensus::Vote> votes_;  // The votes in all certificates verified so far.
    std::vector<crypto::PublicKey> liars_;
};

}  // namespace loyal::backup
