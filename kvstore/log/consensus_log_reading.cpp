// The part of ConsensusLog that reads the log: its status, its records and checkpoint proofs.
#include "kvstore/log/consensus_log.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::BlockPtr;
using consensus::Height;

// ==== Status

consensus::Height ConsensusLog::committed() const {
    const std::shared_lock guard(mutex_);
    return index_.whole().height;
}

consensus::Height ConsensusLog::first_height() const {
    const std::shared_lock guard(mutex_);
    return index_.base().height.next();
}

LogRepairs ConsensusLog::repairs() const {
    const std::shared_lock guard(mutex_);
    return repairs_;
}

// ---- Corruption

void DamageBook::add(std::string what) {
    constexpr std::size_t lines_max = 256;
    if (lines_.size() < lines_max) {
        lines_.push_back(std::move(what));
    } else {
        ++more_;
    }
}

std::vector<std::string> DamageBook::lines() const {
    std::vector<std::string> all = lines_;
    if (more_ > 0) {
        all.push_back("and " + std::to_string(more_) + " more");
    }
    return all;
}

std::vector<std::string> ConsensusLog::damage() const {
    const std::shared_lock guard(mutex_);
    return damage_.lines();
}

std::vector<consensus::BlockRef> ConsensusLog::damaged_blocks() const {
    constexpr std::size_t listed_max = 64;
    constexpr std::size_t unknown_max = 32;
    std::vector<consensus::BlockRef> found;
    std::size_t unknown = 0;
    const std::shared_lock guard(mutex_);
    if (damage_.empty() && index_.whole() == index_.committed()) {
        return found;
    }
    for (consensus::Height at = index_.base().height.next();
         at <= index_.committed().height && found.size() < listed_max; at = at.next()) {
        const crypto::Digest id = index_.committed_id(at);
        const BlockEntry* entry = id.is_zero() ? nullptr : index_.block(id);
        if (id.is_zero() ? ++unknown <= unknown_max : entry == nullptr || entry->damaged) {
            found.push_back({at, id});
        }
    }
    return found;
}

// ==== Records
//
// Reads blocks, committed ranges and evidence from the consensus log. A record that fails its checksum is reported as
// Errc::corrupted and remembered as corrupt, so that it is never mistaken for a record that was not written (rule A6).

void ConsensusLog::note_damage(const Suspect& suspect, const Error& error) const {
    const std::unique_lock guard(mutex_);
    if (suspect.block) {
        const BlockEntry* entry = index_.block(*suspect.block);
        if (entry == nullptr || (entry->damaged && !suspect.header_too)) {
            return;  // known
        }
    }
    note_hole(suspect.record, suspect.record);
    if (suspect.block) {
        index_.mark_damaged(*suspect.block, suspect.header_too);
    }
    if (suspect.certificate) {
        index_.forget_certificate(*suspect.certificate);
    }
    damage_.add(error.message);
}

bool ConsensusLog::has_certificates() const {
    return options_.fault_model ? *options_.fault_model == consensus::FaultModel::byzantine : index_.has_certificates();
}

// ---- Blocks

Result<std::optional<BlockPtr>> ConsensusLog::read_by_id(const crypto::Digest& id, Suspect& suspect) const {
    LogSequence number = 0;
    {
        const std::shared_lock guard(mutex_);
        const BlockEntry* entry = index_.block(id);
        if (entry == nullptr) {
            return std::optional<BlockPtr>();
        }
        if (entry->damaged) {
            return fail(Errc::corrupted, name_of_record(entry->sequence) + ": the block is corrupt");
        }
        number = entry->sequence;
    }
    const auto view = TRY(records_->look());
    return TRY(RecordReader(*view, context_).block(id, number, suspect));
}

Result<std::optional<BlockPtr>> ConsensusLog::block(const crypto::Digest& id) const {
    return steady([&](Suspect& suspect) { return read_by_id(id, suspect); });
}

Result<std::optional<BlockPtr>> ConsensusLog::committed_block(Height height) const {
    crypto::Digest id;
    {
        const std::shared_lock guard(mutex_);
        id = height > index_.base().height ? index_.committed_id(height) : crypto::Digest();
    }
    return id.is_zero() ? Result<std::optional<BlockPtr>>(std::optional<BlockPtr>()) : block(id);
}

// ---- Ranges

namespace {

// Returns the height in [from, last] at which a response ends: the highest one up to `top` that has a certificate, or
// else the first such height above `top`. Returns 0 if there is none, for example if all certificates are corrupt.
Height last_certified(const std::map<Height, LogSequence>& certificates, Height from, Height last, Height top) {
    const auto beyond = certificates.upper_bound(std::min(top, last));
    if (beyond != certificates.begin() && std::prev(beyond)->first >= from) {
        return std::prev(beyond)->first;
    }
    return beyond != certificates.end() && beyond->first >= from && beyond->first <= last ? beyond->first : Height(0);
}

}  // namespace

// The records from which a CommittedRange is built.
struct ConsensusLog::RangePlan {
    std::vector<ChainStep> blocks;
    Height end;
    std::optional<LogSequence> certificate;  // of the block at `end`
};

Result<ConsensusLog::RangePlan> ConsensusLog::plan_range(Height from, Height top) const {
    const std::shared_lock guard(mutex_);
    RangePlan plan;
    if (from <= index_.base().height || from > index_.committed().height) {
        return plan;
    }
    plan.blocks = index_.steps(from, std::min(index_.committed().height, from.plus(limits::fetch_blocks_max - 1)));
    if (plan.blocks.empty() || plan.blocks.front().damaged) {
        return fail(Errc::corrupted, "the block at height " + std::to_string(from.value) + " is corrupt");
    }
    const Height last = from.plus(plan.blocks.size() - 1);
    plan.end = has_certificates() ? last_certified(index_.certificates(), from, last, top) : std::min(top, last);
    LOYAL_ASSERT(plan.end <= last, "a range must end at a block that the log holds");
    plan.blocks.resize(plan.end >= from ? plan.end.value - from.value + 1 : 0);
    if (const auto found = index_.certificates().find(plan.end); found != index_.certificates().end()) {
        plan.certificate = found->second;
    }
    return plan;
}

Result<CommittedRange> ConsensusLog::read_range(Height from, Height top, std::size_t bytes_max,
                                                Suspect& suspect) const {
    const RangePlan plan = TRY(plan_range(std::max(from, Height(1)), top));
    CommittedRange range;
    if (plan.blocks.empty()) {
        return range;
    }
    const auto view = TRY(records_->look());
    const RecordReader reader(*view, context_);
    std::size_t bytes = 0;
    bool with_body = true;  // Only the leading blocks get their bodies, and the first block always does.
    for (const ChainStep& step : plan.blocks) {
        const auto header = TRY(reader.header(step.id, step.sequence, suspect));
        const std::size_t size = header.body_bytes + consensus::header_bytes;
        with_body = with_body && !step.damaged && (bytes == 0 || bytes + size <= bytes_max);
        range.headers.push_back(header);
        if (with_body) {
            bytes += size;
            auto block = TRY(reader.block(step.id, step.sequence, suspect));
            range.blocks.push_back(std::move(block));
        }
    }
    LOYAL_ASSERT(!range.blocks.empty() && range.headers.size() <= limits::fetch_blocks_max,
                 "N10: a range must have a body, and no more headers than peers accept");
    if (plan.certificate) {
        range.certificate = TRY(reader.certificate(plan.end, *plan.certificate, suspect));
    }
    return range;
}

Result<CommittedRange> ConsensusLog::committed_range(Height from, Height top, std::size_t bytes_max) const {
    return despite_damage([&](Suspect& suspect) { return read_range(from, top, bytes_max, suspect); });
}

// ---- Evidence

Result<std::vector<consensus::Evidence>> ConsensusLog::evidence() const {
    const std::lock_guard at_rest(commit_mutex_);
    std::vector<LogSequence> numbers;
    {
        const std::shared_lock guard(mutex_);
        for (const auto& [id, number] : index_.evidence()) {
            numbers.push_back(number);
        }
    }
    std::ranges::sort(numbers);
    const auto view = TRY(records_->look());
    const RecordReader reader(*view, context_);
    std::vector<consensus::Evidence> found;
    for (const LogSequence number : numbers) {
        auto one = reader.record<consensus::EvidenceRecord>(number);
        if (one) {
            found.push_back(std::move(one->evidence));
        } else if (one.error().code == Errc::corrupted) {
            Suspect suspect;
            suspect.record = number;
            note_damage(suspect, one.error());  // skip it, because other replicas hold the evidence too
        } else {
            return std::unexpected(one.error());
        }
    }
    return found;
}

// ==== Checkpoint proofs
//
// Builds checkpoint proofs from the consensus log (rule S4). A proof consists of the checkpoint block's header, the
// headers from the later block that carries the checkpoint's state root up to the first block with a commit
// certificate, and that certificate.

struct ConsensusLog::ProofPlan {
    std::optional<ChainStep> block;        // the checkpoint's block, or nullopt if `installed` has its header
    std::optional<LogSequence> installed;  // the record of the state transfer that installed the checkpoint
    std::vector<ChainStep> headers;
    std::optional<LogSequence> certificate;
};

std::optional<ConsensusLog::ProofPlan> ConsensusLog::plan_proof(Height checkpoint) const {
    const std::shared_lock guard(mutex_);
    const consensus::CheckpointGrid& grid = options_.checkpoints;
    const Height carrier = grid.carrier_of(checkpoint);
    if (checkpoint.value == 0 || !grid.any() || carrier > index_.committed().height ||
        checkpoint < index_.base().height) {
        return std::nullopt;
    }
    ProofPlan plan;
    plan.installed = index_.installed(checkpoint);
    if (const auto own = index_.steps(checkpoint, checkpoint); !own.empty()) {
        plan.block = own.front();
    } else if (!plan.installed) {
        return std::nullopt;
    }
    Height certified = carrier;
    if (has_certificates()) {
        const auto found = index_.certificates().lower_bound(carrier);
        if (found == index_.certificates().end() || found->first > carrier.plus(limits::fetch_blocks_max - 1)) {
            return std::nullopt;
        }
        certified = found->first;
        plan.certificate = found->second;
    }
    plan.headers = index_.steps(carrier, certified);
    const bool whole = plan.headers.size() == certified.value - carrier.value + 1;
    return whole ? std::optional(std::move(plan)) : std::nullopt;
}

Result<std::optional<consensus::CheckpointProof>> ConsensusLog::read_proof(Height checkpoint, Suspect& suspect) const {
    using Proof = std::optional<consensus::CheckpointProof>;
    const auto plan = plan_proof(checkpoint);
    if (!plan) {
        return Proof();
    }
    LOYAL_ASSERT(plan->block || plan->installed, "a proof needs the header of the checkpoint's block");
    LOYAL_ASSERT(!plan->headers.empty(), "a proof needs the header that carries the root");
    const auto view = TRY(records_->look());
    const RecordReader reader(*view, context_);
    consensus::CheckpointProof proof;
    if (plan->block) {
        proof.block = TRY(reader.header(plan->block->id, plan->block->sequence, suspect));
    } else {
        const auto installed = TRY(reader.record<consensus::InstalledRecord>(*plan->installed));
        proof.block = installed.block;
    }
    for (const ChainStep& step : plan->headers) {
        const auto header = TRY(reader.header(step.id, step.sequence, suspect));
        proof.headers.push_back(header);
    }
    if (proof.headers.front().checkpoint != checkpoint) {
        return Proof();
    }
    if (plan->certificate) {
        proof.commit = TRY(reader.certificate(proof.headers.back().height, *plan->certificate, suspect));
    }
    return Proof(std::move(proof));
}

Result<std::optional<consensus::CheckpointProof>> ConsensusLog::checkpoint_proof(Height checkpoint) const {
    return despite_damage([&](Suspect& suspect) { return read_proof(checkpoint, suspect); });
}

Height ConsensusLog::newest_checkpoint() const {
    const auto newest_carried = [this](Height top) {
        const std::shared_lock guard(mutex_);
        return index_.newest_carried(std::min(top, index_.committed().height));
    };
    // The header that carries a checkpoint's root is at or below the height of the next checkpoint.
    for (Height checkpoint = newest_carried(Height(limits::height_max)); checkpoint.value > 0;
         checkpoint = newest_carried(checkpoint)) {
        if (const auto proof = checkpoint_proof(checkpoint); proof && *proof) {
            return checkpoint;
        }
    }
    return {};
}

}  // namespace loyal::kvstore
