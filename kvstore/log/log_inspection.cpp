#include "kvstore/log/log_inspection.h"

#include "kvstore/log/record_reader.h"

namespace loyal::kvstore {

namespace {

constexpr std::uint64_t progress_every = 1U << 12U;
constexpr std::size_t damage_max = 512;

// Verifies a block's body, which startup does not read. A corrupt block header has already been reported by startup.
void inspect_block(const consensus::ClusterContext& context, const LogRecords::Record& record, LogInspection& found) {
    if (!open_block_head(context, record.bytes)) {
        return;
    }
    const auto block = open_block(context, record.number, record.bytes);
    if (!block && found.damage.size() < damage_max) {
        found.damage.push_back(damage_of(record.number, block.error()).message);
    }
}

Result<void> inspect_records(const LogRecords& log, const consensus::ClusterContext& context,
                             const std::function<void(std::uint64_t)>& progress, LogInspection& found) {
    const auto view = TRY(log.look());
    auto record = view->next(0);
    while (record && *record) {
        const auto kind = kind_of((*record)->bytes);
        if (kind) {
            ++found.of_kind.at(static_cast<std::size_t>(*kind));
        }
        if (kind && *kind == RecordKind::block) {
            inspect_block(context, **record, found);
        }
        if (++found.records % progress_every == 0 && progress) {
            progress(found.records);
        }
        record = view->next((*record)->number + 1);
    }
    if (!record && record.error().code != Errc::corrupted) {
        return std::unexpected(record.error());
    }
    return {};
}

}  // namespace

Result<LogInspection> inspect_log(std::unique_ptr<LogRecords> records, const consensus::ClusterContext& context,
                                  const consensus::CheckpointGrid& checkpoints,
                                  const std::function<void(std::uint64_t)>& progress) {
    LogOptions options;
    options.checkpoints = checkpoints;
    options.read_only = true;
    const LogRecords& inside = *records;
    const auto log = TRY(ConsensusLog::open(std::move(records), context, options));
    const auto evidence = log->evidence();
    auto recovered = log->votes();
    LogInspection found;
    found.fresh = recovered.fresh;
    found.voting = recovered.voting;
    found.votes_lost = std::move(recovered.votes_lost);
    found.first_height = log->first_height();
    found.committed = log->committed();
    found.checkpoint = log->newest_checkpoint();
    found.evidence = evidence ? evidence->size() : 0;
    found.damage = log->damage();
    for (const consensus::BlockRef& missing : log->damaged_blocks()) {
        found.damage.push_back("the committed block at height " + std::to_string(missing.height.value) +
                               " is corrupt or missing");
    }
    TRY(inspect_records(inside, context, progress, found));
    return found;
}

}  // namespace loyal::kvstore
