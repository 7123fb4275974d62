#include "client/backup/restore.h"

#include <chrono>
#include <utility>

#include "client/backup/founding.h"
#include "client/backup/root_calculator.h"
#include "kvstore/operation/answers.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::backup {
namespace {

class Restoring {
 public:
    explicit Restoring(const RestoreOptions& options) : options_(options) {}

    [[nodiscard]] Result<RestoreReport> run();

 private:
    [[nodiscard]] Result<BackupFacts> verify();
    [[nodiscard]] Result<void> read_again(const TakeRecord& take) const;
    void show(double begin, double fraction) const {
        if (options_.on_progress) {
            options_.on_progress(begin + fraction / 2);
        }
    }

    const RestoreOptions& options_;
    crypto::Digest root_;
    std::uint64_t skipped_ = 0;
};

// Verifies the backup, and computes the root of the new state in the same pass.
Result<BackupFacts> Restoring::verify() {
    std::optional<RootCalculator> root;
    auto facts = verify_backup(
        options_.file,
        [this, &root](const BackupFacts& so_far, const kvstore::StateRecord& record) -> Result<void> {
            if (!root) {
                root.emplace(kvstore::salt_of(so_far.cluster.salt_id()));
                skipped_ = numbers_to_skip(age_ms_of(so_far.proof.block.hlc, options_.now_ms));
            }
            auto restored = TRY(restored_record(record, skipped_));
            return restored ? root->add(*restored) : Result<void>();
        },
        [this](double fraction) { show(0, fraction); });
    if (facts && root) {
        root_ = root->finish();
    }
    return facts;
}

Result<void> Restoring::read_again(const TakeRecord& take) const {
    const auto restore = [&](const BackupFacts&, const kvstore::StateRecord& record) -> Result<void> {
        auto restored = TRY(restored_record(record, skipped_));
        return restored ? take(std::move(*restored)) : Result<void>();
    };
    TRY(verify_backup(options_.file, restore, [this](double fraction) { show(0.5, fraction); }));
    return {};
}

Result<RestoreReport> Restoring::run() {
    TRY(founders_of(options_.members, options_.init.fault_model));  // Fail before the slow part.
    auto facts = TRY(verify());
    config::InitOptions init = options_.init;
    if (options_.settle) {
        options_.settle(facts, init);
    }
    auto founders = TRY(founders_of(options_.members, init.fault_model));
    auto made = TRY(found_cluster(options_.directory, init, std::move(founders), facts.cluster, root_,
                                  [this](const TakeRecord& take) { return read_again(take); }));
    return RestoreReport{std::move(facts), std::move(made)};
}

}  // namespace

std::uint64_t age_ms_of(consensus::Hlc time, std::uint64_t now_ms) {
    if (now_ms == 0) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        now_ms = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
    }
    return now_ms > time.wall_ms() ? now_ms - time.wall_ms() : 0;
}

// Skips a million per second of the backup's age, so that a second restore of the same backup starts beyond what the
// first restored cluster has issued. The constant covers what the old cluster issues in the next eleven days at that
// rate, or in six years at 5,000 per second. The sum stays below 2^53, JSON's exact range, for two centuries.
std::uint64_t numbers_to_skip(std::uint64_t age_ms) {
    constexpr std::uint64_t ahead = 1'000'000'000'000;
    constexpr std::uint64_t per_ms = 1'000;
    return ahead + age_ms * per_ms;
}

Result<std::optional<kvstore::StateRecord>> restored_record(const kvstore::StateRecord& record, std::uint64_t skipped) {
    switch (record.table) {
        case kvstore::StateTable::keys:
        case kvstore::StateTable::history:
        case kvstore::StateTable::leases:
        case kvstore::StateTable::lease_items: return record;
        case kvstore::StateTable::locks: {
            auto lock = TRY(kvstore::decode_lock_report(record.content));
            lock.token += skipped;
            return kvstore::StateRecord{record.table, record.key, kvstore::encode_lock_report(lock)};
        }
        case kvstore::StateTable::sessions:
        case kvstore::StateTable::clients: return std::nullopt;
        case kvstore::StateTable::meta: break;
    }
    if (text_of(record.key) == kvstore::governance_key) {
        return std::nullopt;
    }
    auto meta = TRY(kvstore::decode_meta(record.content));
    meta.height = consensus::Height(0);
    meta.block = {};
    meta.digests.assign(1, {consensus::Height(0), crypto::Digest{}});
    if (meta.restored.first > meta.compacted) {
        // Only one gap in the revisions is supported, so the history before the older gap is compacted.
        meta.compacted = meta.restored.first;
        meta.compacted_at = meta.restored.at;
        meta.keeps_compacted_changes = false;
    }
    meta.restored.last = meta.revision;
    meta.revision = meta.restored.first = meta.revision.plus(skipped);
    meta.restored.at = meta.hlc;
    meta.restored.tokens += skipped;
    meta.leases_granted += skipped;
    meta.snapshot = {};
    meta.erasure = {};  // Its height belongs to the old chain.
    return kvstore::StateRecord{record.table, record.key, kvstore::encode_meta(meta)};
}

Result<RestoreReport> restore_backup(const RestoreOptions& options) {
    return Restoring(options).run();
}

}  // namespace loyal::backup
