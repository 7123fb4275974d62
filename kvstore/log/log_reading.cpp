// Reads blocks, committed ranges and evidence from the consensus log. A record that fails its checksum is reported as
// Errc::corrupted and remembered as corrupt, so that it is never mistaken for a record that was not written (rule A6).
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/log/log_inside.h"

namespace loyal::kvstore {

using consensus::BlockPtr;
using consensus::Height;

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

// Last height of an answer of the heights `from` .. `last`: the highest with a certificate, `top` or below if there is
// one there, otherwise the first above. Zero: none, as when all of them rotted.
Height last_certified(const std::map<Height, LogSequence>& certificates, Height from, Height last, Height top) {
    const auto beyond = certificates.upper_bound(std::min(top, last));
    if (beyond != certificates.begin() && std::prev(beyond)->first >= from) {
        return std::prev(beyond)->first;
    }
    return beyond != certificates.end() && beyond->first >= from && beyond->first <= last ? beyond->first : Height(0);
}

}  // namespace

// What an answer is made of.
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
    bool with_body = true;  // the first ones, without a gap; one at least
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
    std::sort(numbers.begin(), numbers.end());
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
            note_damage(suspect, one.error());  // others hold it, too
        } else {
            return tl::unexpected(one.error());
        }
    }
    return found;
}

}  // namespace loyal::kvstore
