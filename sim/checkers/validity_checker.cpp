#include "sim/checkers/validity_checker.h"

#include <fmt/format.h>

#include <set>
#include <utility>

namespace loyal::sim {
namespace {

bool repeats_envelope(const consensus::Block& block) {
    std::set<crypto::Digest> seen;
    return block.header.feature_version >= 1 &&
           std::ranges::any_of(block.envelopes, [&](const auto& each) { return !seen.insert(each.digest).second; });
}

// Returns true if the block's timestamp needs no clock, because only its counter has advanced (H2). From feature
// version 9 on, the counter also advances by the block's statement (H7), and may overflow into the next millisecond.
bool advances_only_counter(consensus::Hlc parent, const consensus::Header& header) {
    const consensus::Hlc time = header.hlc;
    const bool overflows = time.wall_ms() == parent.wall_ms() + 1 && parent.counter() + 1 + time.counter() > UINT16_MAX;
    return time.packed == parent.packed + 1 || (header.feature_version >= consensus::feature_version_elapsed_time &&
                                                time > parent && (time.wall_ms() == parent.wall_ms() || overflows));
}

}  // namespace

Finding ValidityChecker::durable(std::size_t replica, const std::vector<consensus::LogRecord>& records,
                                 bool has_true_state) {
    ReplicaLog& log = logs_[replica];
    for (const consensus::LogRecord& record : records) {
        if (const auto* stored = std::get_if<consensus::BlockRecord>(&record)) {
            if (const consensus::Block& block = *stored->block; !blocks_.contains(block.id)) {
                blocks_.emplace(block.id, Stored{block.header, block.signature, repeats_envelope(block)});
            }
        } else if (const auto* entered = std::get_if<consensus::NewViewRecord>(&record)) {
            log.bases[entered->message.view] = entered->message.base.block.height;
        } else if (const auto* commit = std::get_if<consensus::CommitRecord>(&record)) {
            log.committed = std::max(log.committed, commit->block.height);
        }
    }
    // A replica that accepts a block and enters the next view in one batch names that block in its VIEW-CHANGE only.
    Finding first;
    for (const consensus::LogRecord& record : records) {
        Finding finding;
        if (const auto* voting = std::get_if<consensus::VotingState>(&record)) {
            finding = accept(log, voting->prep, has_true_state);
        } else if (const auto* change = std::get_if<consensus::ViewChangeRecord>(&record)) {
            finding = accept(log, change->message.last_prep, has_true_state);
        }
        first = first ? first : finding;
    }
    return first;
}

Finding ValidityChecker::root_computed(const consensus::StateRoot& root) {
    if (roots_.try_emplace(root.height, root.root).first->second == root.root) {
        return {};
    }
    return fmt::format("VALIDITY: a correct replica accepted a block with a false root of checkpoint {} (N3)",
                       root.height.value);
}

const char* ValidityChecker::check_accepted(const Stored& block) {
    const consensus::Header& header = block.header;
    if (block.repeats_envelope) {
        return "it contains an envelope twice, and each copy costs every replica a signature check";
    }
    if (const std::size_t executed = header.executed.value;
        executed > 0 && (executed >= digests_.size() || header.executed_digest != digests_[executed])) {
        return "no correct replica has computed its execution digest, so a quorum could certify false results";
    }
    if (header.checkpoint.value != 0 && root_computed({header.checkpoint, header.checkpoint_root})) {
        return "its checkpoint root is false, so a quorum could certify a false state for state transfers and proofs";
    }
    const auto parent = blocks_.find(header.parent);
    const bool may_count_on =
        parent == blocks_.end() ? header.height.value > 1 : advances_only_counter(parent->second.header.hlc, header);
    if (!may_count_on && header.hlc.wall_ms() > latest_clock_ms_ + precision_ms_) {
        return "its timestamp is ahead of every correct replica's clock, and would drag all later timestamps along";
    }
    return nullptr;
}

// Marks the blocks of the head's view that lie above that view's base and above what the replica knew to be committed.
Finding ValidityChecker::accept(const ReplicaLog& log, const consensus::Prepared& head, bool checks) {
    const auto base = log.bases.find(head.view);
    if (base == log.bases.end() && !consensus::opens_epoch(head.view)) {
        return {};
    }
    Finding finding;
    const consensus::Height floor = base == log.bases.end() ? log.committed : std::max(log.committed, base->second);
    for (consensus::BlockRef at = head.block; at.height > floor;) {
        const auto found = blocks_.find(at.id);
        if (found == blocks_.end() || found->second.header.view != head.view) {
            break;
        }
        Stored& block = found->second;
        block.accepted = true;
        if (const char* violated = checks && !std::exchange(block.checked, true) ? check_accepted(block) : nullptr) {
            finding = fmt::format("accepted block {} of view {} at height {}, but {} (N3)", at.id.short_hex(),
                                  head.view.value, at.height.value, violated);
        }
        at = {at.height.minus(1), block.header.parent};
    }
    return finding;
}

Finding ValidityChecker::committed(const consensus::Membership& membership, const consensus::Block& block,
                                   const crypto::Digest& digest, bool is_extra_checkpoint) {
    const auto stored = blocks_.find(block.id);
    const char* violated = stored == blocks_.end() || !stored->second.accepted
                               ? "no correct replica accepted it as a proposal"
                               : check_content(membership, block);
    violated = violated != nullptr ? violated : check_position(membership, block.header);
    if (is_extra_checkpoint) {
        const consensus::Height height = block.header.height;
        const bool overlaps =
            extra_checkpoint_.value != 0 && height <= extra_checkpoint_.plus(consensus::extra_checkpoint_delay);
        if (overlaps || !membership.grid().fits_extra(height) ||
            block.header.feature_version < consensus::feature_version_extra_checkpoints) {
            violated = "it must not be an extra checkpoint";
        }
        extra_checkpoint_ = height;
        ++extra_checkpoints_;
    }
    if (membership.grid().has(block.header.height)) {
        keeps_regular_ = block.header.feature_version >= consensus::feature_version_byte_checkpoints &&
                         membership.state_formats().at(block.header.height) == consensus::StateFormat::tree;
    }
    parent_ = block.header;
    digests_.push_back(digest);
    if (violated == nullptr) {
        return {};
    }
    return fmt::format("VALIDITY: block {} of view {} was committed at height {}, but {} (N3)", block.id.short_hex(),
                       block.header.view.value, block.header.height.value, violated);
}

const char* ValidityChecker::check_content(const consensus::Membership& membership,
                                           const consensus::Block& block) const {
    const consensus::Header& header = block.header;
    const auto is_signed = [&](const crypto::PublicKey& key, consensus::SignDomain domain, const crypto::Digest& what,
                               const crypto::Signature& signature) {
        return membership.fault_model == consensus::FaultModel::crash ||
               signatures_.verify(key, consensus::signed_bytes(membership.context, domain, what.view()), signature);
    };
    const bool is_last = (header.flags & consensus::flag_last) != 0;
    const bool is_bound = is_last ? block.body->empty() : consensus::body_root_of(*block.body) == header.body_root;
    if (block.id != consensus::header_id(membership.context, header) || !is_bound ||
        block.body->size() != header.body_bytes || block.envelopes.size() != header.envelopes ||
        block.envelopes.empty() != ((header.flags & consensus::flag_empty) != 0)) {
        return "its body does not match its header";
    }
    const crypto::PublicKey& primary =
        membership.replicas.at(consensus::primary_of(header.view, membership.replicas.size()).value);
    if (!is_signed(primary, consensus::SignDomain::propose, block.id, blocks_.at(block.id).signature)) {
        return "the primary of its view did not sign it";
    }
    for (const consensus::Envelope& envelope : block.envelopes) {
        if (!is_signed(envelope.key, consensus::SignDomain::submit, envelope.digest, envelope.signature)) {
            return "it contains an envelope that its client did not sign";
        }
    }
    return repeats_envelope(block) ? "it contains an envelope twice" : nullptr;
}

const char* ValidityChecker::check_position(const consensus::Membership& membership,
                                            const consensus::Header& header) const {
    if (header.view < parent_.view || header.feature_version < parent_.feature_version) {
        return "its view or feature version is lower than its parent's";
    }
    const consensus::Height executed = header.height.minus(membership.window);
    if (header.executed != executed || (executed.value > 0 && header.executed_digest != digests_.at(executed.value))) {
        return "it does not contain the digest of the state one window below it";
    }
    const consensus::CheckpointGrid grid = membership.grid();
    consensus::Height checkpoint;
    if (grid.has(header.height)) {
        checkpoint = std::max(grid.before(header.height), keeps_regular_ ? consensus::Height() : extra_checkpoint_);
    } else if (header.height == extra_checkpoint_.plus(consensus::extra_checkpoint_delay)) {
        checkpoint = extra_checkpoint_;
    }
    if (header.checkpoint != checkpoint || (checkpoint.value == 0 && !header.checkpoint_root.is_zero())) {
        return "it names the wrong checkpoint";
    }
    if (!advances_only_counter(parent_.hlc, header) && header.hlc.wall_ms() > latest_clock_ms_ + precision_ms_) {
        return "its timestamp is ahead of every correct replica's clock";
    }
    return nullptr;
}

}  // namespace loyal::sim
