// Survivors: what the data folders of some stopped replicas say together of their cluster's order, and how far that can
// be all of it. Every certificate is verified, and every block is tied to one by hashes, whichever folder has it.
//
// Threads: as stopped_replica.h.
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
    StoppedReplica folder;
    std::optional<std::uint16_t> number = {};
    consensus::VotingState voting = {};
    consensus::Height committed = {};  // as far as its log knows
    std::optional<consensus::Lock> lock = {};
    // Why it may not hold all that a correct member of the newest epoch has voted for; empty: it is *sound*.
    std::string doubt = {};
};

// The blocks up to a last one, as far down as they are there without a gap.
struct Chain {
    LastBlock last;
    std::deque<consensus::BlockRef> blocks;             // ascending; of the first one only the name is known
    std::map<consensus::Height, crypto::Digest> roots;  // of checkpoints, as certified headers carry them

    [[nodiscard]] bool has(const consensus::BlockRef& block) const;
};

class Survivors {
 public:
    // Errors: those of StoppedReplica::claim; Errc::invalid_argument: a folder is of another cluster, or there twice;
    // unauthentic: folders know of different handovers.
    [[nodiscard]] static Result<std::unique_ptr<Survivors>> open(const config::Cluster& cluster,
                                                                 const std::vector<std::filesystem::path>& folders);

    // In the newest epoch that any of them knows of.
    [[nodiscard]] const config::Cluster& cluster() const { return cluster_; }
    [[nodiscard]] const consensus::Membership& membership() const { return membership_; }
    [[nodiscard]] std::vector<Survivor>& all() { return all_; }
    // How many are sound, and of members of that roster.
    [[nodiscard]] std::size_t sound_in(const consensus::Roster& roster) const;
    // So many have one in every quorum.
    [[nodiscard]] std::size_t needed_in(const consensus::Roster& roster) const;

    // The newest one; with `top`, the newest that is certified and not above it. Errc::unauthentic: two different
    // blocks are certified as committed.
    [[nodiscard]] Result<Chain> chain(std::optional<consensus::Height> top = {});
    // Null: no folder has it intact.
    [[nodiscard]] consensus::BlockPtr block(const consensus::BlockRef& block) const;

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
    std::vector<consensus::Vote> votes_;  // in certificates that were verified
    std::vector<crypto::PublicKey> liars_;
};

}  // namespace loyal::backup
