#include "replica/node/epoch_entry.h"

#include <utility>

namespace loyal::replica {
namespace {

constexpr std::size_t held_inputs_max = 32, held_bytes_max = 16U << 20U;

// Returns the size of the block bodies in a message.
std::size_t body_bytes_in(const consensus::PeerMessage& message) {
    std::size_t bytes = 0;
    if (const auto* proposal = std::get_if<consensus::Propose>(&message)) {
        bytes = proposal->block->header.body_bytes;
    } else if (const auto* response = std::get_if<consensus::Blocks>(&message)) {
        for (const consensus::BlockPtr& block : response->blocks) {
            bytes += block->header.body_bytes;
        }
    }
    return bytes;
}

// Returns true if the epoch-change certificate that added this key names a different data directory, and this directory
// holds no votes from after that change.
bool is_other_directory(const consensus::Membership& membership, const NodeOptions& options,
                        consensus::Epoch voted_in) {
    const crypto::PublicKey& key = membership.replicas[options.core.self.value];
    for (std::size_t ended = membership.handovers.size(); ended-- > voted_in.value;) {
        for (const consensus::Learner& learner : membership.handovers[ended]->decision.newcomers) {
            if (learner.key == key) {
                return learner.folder != options.directory;
            }
        }
    }
    return false;
}

}  // namespace

std::optional<consensus::EpochCertificate> own_epoch_certificate(const NodeState& state,
                                                                 const kvstore::ConsensusLog& log) {
    const consensus::Governance* governance = state.governance.get();
    if (!state.is_over() || governance->epoch() != state.membership.epoch()) {
        return std::nullopt;
    }
    auto range = log.committed_range(governance->last, governance->last, 0);
    // A state that diverged may have decided something else.
    if (!range || range->headers.size() != 1 || range->headers.front().body_root != governance->decision->id()) {
        return std::nullopt;
    }
    return consensus::EpochCertificate{range->headers.front(), *governance->decision, std::move(range->certificate)};
}

consensus::ReplicaIndex replica_index_in(const consensus::Membership& membership, const crypto::PublicKey& key,
                                         const consensus::VotingState& voting) {
    return membership.index_of(consensus::epoch_of(voting.entered) > membership.epoch() ? crypto::PublicKey() : key);
}

consensus::Recovered in_epoch(consensus::Recovered recovered, const consensus::Membership& membership,
                              const NodeOptions& options) {
    const consensus::View first = consensus::first_view_of(membership.epoch());
    const bool is_non_voter = options.core.self.value >= membership.replicas.size();
    if (recovered.voting.entered >= first && !is_non_voter) {
        return recovered;
    }
    bool amnesiac = recovered.voting.amnesiac || !recovered.votes_lost.empty();
    if (is_non_voter) {
        recovered.votes_lost.clear();  // the log has written that itself
    } else if (!amnesiac && is_other_directory(membership, options, consensus::epoch_of(recovered.voting.entered)) &&
               consensus::RuleSet(options.core.rules_off).has("G8-folder")) {
        amnesiac = true;
        recovered.votes_lost = "its key became a member with another data folder";
    }
    const consensus::BlockRef genesis = membership.first_block();
    recovered.voting = {first, first, -1, {first, genesis}, {consensus::LockView(), genesis}, amnesiac};
    recovered.lock_certificate.reset();
    recovered.new_view.reset();
    recovered.view_change.reset();
    recovered.new_in_epoch = !is_non_voter;
    return recovered;
}

EpochEntryCheck::EpochEntryCheck(const consensus::Quorum& quorum)
    : missing_(quorum.q - 1), answered_(quorum.n), holdings_(held_inputs_max, held_bytes_max) {}

bool EpochEntryCheck::answer(consensus::ReplicaIndex from) {
    missing_ -= answered_.at(from.value) ? 0 : 1;
    answered_[from.value] = true;
    return missing_ == 0;
}

std::optional<consensus::Principal> EpochEntryCheck::hold(const consensus::Input& input) {
    if (std::holds_alternative<consensus::LogDamaged>(input)) {  // Each LogDamaged lists all corrupt blocks.
        std::erase_if(held_,
                      [](const auto& each) { return std::holds_alternative<consensus::LogDamaged>(each.second); });
    }
    consensus::Principal sender;
    std::size_t bytes = 0;
    if (const auto* received = std::get_if<consensus::Received>(&input)) {
        sender = consensus::Principal::member(received->from);
        bytes = body_bytes_in(*received->message);
    } else if (const auto* submitted = std::get_if<consensus::Submitted>(&input)) {
        sender = submitted->principal.value_or(consensus::Principal::alone(submitted->envelope->client));
        bytes = submitted->envelope->bytes.size();
    } else {
        if (std::holds_alternative<consensus::CheckpointReady>(input) ||
            std::holds_alternative<consensus::LogDamaged>(input) ||
            std::holds_alternative<consensus::StateLost>(input)) {  // These inputs are not repeated.
            held_.emplace(next_id_++, input);
        }
        return std::nullopt;
    }
    std::optional<consensus::Principal> loser;
    const auto evict = [&](const consensus::Principal& victim, std::uint64_t id) {
        holdings_.remove(victim, id);
        held_.erase(id);
        loser = victim;
    };
    if (!holdings_.make_room(sender, bytes, evict)) {
        return sender;
    }
    holdings_.add(sender, next_id_, bytes, next_id_);
    held_.emplace(next_id_++, input);
    return loser;
}

std::vector<consensus::Input> EpochEntryCheck::take_held() {
    std::vector<consensus::Input> inputs;
    for (auto& [id, input] : std::exchange(held_, {})) {
        inputs.push_back(std::move(input));
    }
    holdings_ = {held_inputs_max, held_bytes_max};
    return inputs;
}

}  // namespace loyal::replica
