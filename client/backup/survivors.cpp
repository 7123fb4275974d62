#include "client/backup/survivors.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "config/epochs.h"
#include "consensus/any_epoch.h"
#include "consensus/verifier.h"

namespace loyal::backup {

using consensus::BlockRef;
using consensus::Epoch;
using consensus::Height;
using consensus::Lock;
using consensus::LockView;

namespace {

// Returns the epoch in which this key became a member.
Epoch member_since(const consensus::Membership& membership, const crypto::PublicKey& key) {
    Epoch since = membership.epoch();
    while (since.value > 0 && membership.configuration(since.minus(1)).member(key) != nullptr) {
        since = since.minus(1);
    }
    return since;
}

}  // namespace

bool Chain::has(const BlockRef& block) const {
    const Height lowest = blocks.front().height;
    return block.height >= lowest && block.height <= blocks.back().height &&
           blocks[block.height.value - lowest.value] == block;
}

// ---- The data directories

Result<std::unique_ptr<Survivors>> Survivors::open(const config::Cluster& cluster,
                                                   const std::vector<std::filesystem::path>& directories) {
    std::unique_ptr<Survivors> left(new Survivors());
    left->cluster_ = cluster;
    for (const std::filesystem::path& path : directories) {
        TRY(left->claim(path));
    }
    left->membership_ = left->cluster_.membership();
    for (Survivor& survivor : left->all_) {
        survivor.number = id_of(survivor.directory.birth, left->membership_);
        survivor.directory.open(left->membership_);
        left->read_votes(survivor);
    }
    for (Survivor& survivor : left->all_) {
        if (survivor.doubt.empty()) {
            survivor.doubt = left->doubt_of(survivor);
        }
    }
    return left;
}

Result<void> Survivors::claim(const std::filesystem::path& path) {
    StoppedReplica directory = TRY(StoppedReplica::claim(path));
    const config::DataDirIdentity& birth = directory.birth;
    if (birth.cluster_id != cluster_.cluster_id) {
        return fail(Errc::invalid_argument, fmt::format("{} belongs to cluster {}, not to cluster {} in {}; leave it "
                                                        "out, or pass its cluster file with --cluster",
                                                        path.string(), birth.cluster_id.short_hex(),
                                                        cluster_.cluster_id.short_hex(), cluster_.directory.string()));
    }
    for (const Survivor& other : all_) {
        if (other.directory.birth.replica == birth.replica && other.directory.birth.joined_with == birth.joined_with) {
            return fail(
                Errc::invalid_argument,
                fmt::format("{} and {} are data directories of the same replica; pass only the one that it used last",
                            other.directory.path.string(), path.string()));
        }
    }
    if (auto later = config::with_epochs_of(cluster_, config::epochs_file(path))) {
        cluster_ = std::move(*later);
    } else if (config::with_epochs_of(cluster_.founded(), config::epochs_file(path))) {
        return fail(Errc::unauthentic, later.error().message);
    } else if (later.error().code != Errc::not_found) {
        directory.damage.push_back(later.error().message);
    }
    all_.push_back({std::move(directory)});
    return {};
}

void Survivors::read_votes(Survivor& survivor) {
    const kvstore::ConsensusLog* log = survivor.directory.log.get();
    if (log == nullptr) {
        survivor.doubt = "it has no readable log";
        return;
    }
    for (const consensus::Evidence& evidence : log->evidence().value_or(std::vector<consensus::Evidence>())) {
        if (const auto culprit = consensus::convict(membership_, signatures_, evidence)) {
            liars_.push_back(culprit->key);
        }
    }
    // Recover as if all committed blocks were executed, so that few blocks are read.
    const auto recovered = log->recover({log->committed(), {}});
    if (!recovered) {
        survivor.committed = log->committed();
        survivor.doubt = recovered.error().message;
        return;
    }
    survivor.voting = recovered->voting;
    survivor.committed = recovered->known_committed;
    if (recovered->fresh) {
        survivor.doubt = "its log has never been written to";
    } else if (!recovered->votes_lost.empty()) {
        survivor.doubt = "it may have lost votes: " + recovered->votes_lost;
    } else if (recovered->voting.amnesiac) {
        survivor.doubt = "it had lost its votes and had not recovered yet";
    }
    const Lock& lock = survivor.voting.lock;
    const auto& certificate = recovered->lock_certificate;
    if (!lock.view.is_genesis() && membership_.fault_model == consensus::FaultModel::crash) {
        survivor.lock = lock;
    } else if (certificate && verifies(*certificate, consensus::CertKind::prepare, survivor)) {
        survivor.lock = Lock{LockView(certificate->view), {certificate->target.height, lock.block.id}};
    }
    (void)commit_of(survivor, survivor.committed);  // Collects votes that can expose other directories as outdated.
}

std::string Survivors::doubt_of(const Survivor& survivor) const {
    const consensus::VotingState& voting = survivor.voting;
    if (consensus::epoch_of(voting.entered) > membership_.epoch()) {
        return fmt::format("it is in epoch {}, whose epoch-change certificate is not available",
                           consensus::epoch_of(voting.entered).value);
    }
    const consensus::Member* member = survivor.number ? membership_.configuration().member(*survivor.number) : nullptr;
    if (member == nullptr) {
        return fmt::format("its replica is not a member in epoch {}", membership_.epoch().value);
    }
    // An epoch-change certificate names the data directory with which a key joined. Another directory counts for that
    // key only once it has voted (G8).
    const Epoch since = member_since(membership_, member->key);
    const bool has_voted = consensus::epoch_of(voting.prep.view) >= since &&
                           voting.prep.block.height > membership_.in(since).first_block().height;
    const auto names_it = [&](const consensus::Learner& learner) {
        return learner.key == member->key && learner.folder == survivor.directory.nonce;
    };
    if (since.value > 0 && !has_voted &&
        std::ranges::none_of(membership_.handovers[since.value - 1]->decision.newcomers, names_it)) {
        return fmt::format("replica {} has used a different data directory since epoch {}", member->number,
                           since.value);
    }
    if (std::ranges::contains(liars_, member->key)) {
        return "there is evidence that its replica is Byzantine";
    }
    const auto is_forgotten = [&](const consensus::Vote& vote) {
        return membership_.in(consensus::epoch_of(vote.view)).replicas[vote.voter.value] == member->key &&
               std::pair(vote.view, vote.prep.height) > std::pair(voting.prep.view, voting.prep.block.height);
    };
    return std::ranges::any_of(votes_, is_forgotten)
               ? "it is an outdated copy: another data directory holds a later vote of its replica"
               : "";
}

std::size_t Survivors::sound_in(const consensus::Configuration& configuration) const {
    return static_cast<std::size_t>(std::ranges::count_if(configuration.members, [&](const auto& each) {
        return membership_.configuration().member(each.key) != nullptr &&
               std::ranges::any_of(all_, [&](const Survivor& survivor) {
                   return survivor.doubt.empty() && survivor.number == each.number;
               });
    }));
}

std::size_t Survivors::needed_in(const consensus::Configuration& configuration) const {
    const auto quorum = consensus::Quorum::of(membership_.fault_model, configuration.members.size());
    return quorum.n - quorum.q + 1;
}

// ---- Certificates

bool Survivors::verifies(const consensus::Certificate& certificate, consensus::CertKind kind, Survivor& holder) {
    const consensus::Membership then = membership_.in(consensus::epoch_of(certificate.view));
    const auto checked = consensus::MessageVerifier(then, signatures_).check_certificate(certificate);
    if (!checked || certificate.kind != kind) {
        if (holder.doubt.empty() && consensus::epoch_of(holder.voting.entered) <= membership_.epoch()) {
            holder.doubt = "it holds a certificate that does not verify";
        }
        return false;
    }
    votes_.insert(votes_.end(), certificate.votes.begin(), certificate.votes.end());
    return true;
}

// Returns the highest commit at or below `top` for which the survivor has a certificate. In the crash fault model its
// log entry is enough.
std::optional<Lock> Survivors::commit_of(Survivor& survivor, Height top) {
    const kvstore::ConsensusLog* log = survivor.directory.log.get();
    for (Height at = std::min(top, survivor.committed); log != nullptr && at >= log->first_height() && at.value > 0;
         at = at.minus(1)) {
        const auto range = log->committed_range(at, at, 0);
        if (!range || range->headers.size() != 1) {
            continue;
        }
        const auto& certificate = range->certificate;
        if (membership_.fault_model == consensus::FaultModel::crash) {
            const consensus::Header& header = range->headers.front();
            return Lock{LockView(header.view), {at, consensus::header_id(membership_.context, header)}};
        }
        // The keys of an epoch that has ended may have leaked since, and certify nothing after its last block.
        if (certificate && certificate->target.height == at &&
            consensus::check_within(membership_, consensus::epoch_of(certificate->view), at) &&
            verifies(*certificate, consensus::CertKind::commit, survivor)) {
            return Lock{LockView(certificate->view),
                        {at, consensus::header_id(membership_.context, certificate->target)}};
        }
    }
    return std::nullopt;
}

// ---- The chain

Heads Survivors::heads(std::optional<Height> top) {
    const Height limit = top.value_or(Height(UINT64_MAX));
    Heads heads;
    // An epoch starts from its first block, regardless of earlier locks (G7).
    for (Epoch epoch; epoch <= membership_.epoch(); epoch = epoch.next()) {
        if (const BlockRef first = membership_.in(epoch).first_block(); first.height <= limit) {
            heads.commits.push_back({LockView(consensus::first_view_of(epoch)), first});
        }
    }
    const std::size_t sound = sound_in(membership_.configuration());
    heads.votes_needed = std::clamp<std::size_t>(sound, 1, needed_in(membership_.configuration()));
    for (Survivor& survivor : all_) {
        if (const auto commit = commit_of(survivor, limit)) {
            heads.commits.push_back(*commit);
        }
        if (survivor.lock && survivor.lock->block.height <= limit) {
            heads.locks.push_back(*survivor.lock);
        }
        if (!top && (survivor.doubt.empty() || sound == 0)) {
            heads.last_votes.push_back(survivor.voting.prep);
        }
    }
    return heads;
}

consensus::BlockPtr Survivors::block(const BlockRef& block) const {
    for (const Survivor& survivor : all_) {
        const auto found = survivor.directory.log ? survivor.directory.log->block(block.id).value_or(std::nullopt)
                                                  : std::optional<consensus::BlockPtr>();
        if (found && (*found)->ref() == block) {
            return *found;
        }
    }
    return nullptr;
}

std::optional<BlockRef> Survivors::ancestor(BlockRef from, Height height) const {
    while (from.height > height) {
        const consensus::BlockPtr found = block(from);
        if (!found) {
            return std::nullopt;
        }
        from = {from.height.minus(1), found->header.parent};
    }
    return from;
}

Result<Chain> Survivors::chain(std::optional<Height> top) {
    const auto below = [](const consensus::Block& block) {
        return BlockRef{block.header.height.minus(1), block.header.parent};
    };
    const Heads known = heads(top);
    Chain chain;
    chain.last = last_block(known, [&](const BlockRef& of) {
        const consensus::BlockPtr found = block(of);
        return found ? std::optional(below(*found)) : std::nullopt;
    });
    chain.blocks.push_back(chain.last.voted);
    while (const consensus::BlockPtr found =
               chain.blocks.front().height.value > 0 ? block(chain.blocks.front()) : nullptr) {
        const consensus::Header& header = found->header;
        if (header.checkpoint.value != 0 && header.height <= chain.last.certified.height) {
            chain.roots[header.checkpoint] = header.checkpoint_root;
        }
        chain.blocks.push_front(below(*found));
    }
    for (const Lock& commit : known.commits) {
        if (commit.block.height >= chain.blocks.front().height && !chain.has(commit.block)) {
            return fail(
                Errc::unauthentic,
                fmt::format("these data directories hold two different committed blocks at height {}: more replicas "
                            "were faulty than the cluster tolerates. Use only data directories that you trust",
                            commit.block.height.value));
        }
    }
    return chain;
}

}  // namespace loyal::backup
