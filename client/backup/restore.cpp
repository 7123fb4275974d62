#include "client/backup/restore.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/backup/founding.h"
#include "client/backup/kept_clients.h"
#include "client/backup/reproduction.h"
#include "client/backup/root_calculator.h"
#include "client/backup/scratch_store.h"
#include "client/backup/tree_sections.h"
#include "config/assemble.h"
#include "kvstore/operation/answers.h"
#include "kvstore/state/conversion.h"
#include "kvstore/state/storage_ledger.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/leases.h"

namespace loyal::backup {
namespace {

using consensus::StateFormat;

class Restoring {
 public:
    // Without `skipped`, the counters skip ahead according to the age of the backup.
    explicit Restoring(const RestoreOptions& options, std::uint64_t skipped = 0)
        : options_(options), now_ms_(age_ms_of(consensus::Hlc(), options.now_ms)), skipped_(skipped) {}

    [[nodiscard]] Result<RestoreReport> run(const Reproduction* reproduction = nullptr);
    // Returns nullopt unless a restore with these options can have created `made`.
    [[nodiscard]] Result<std::optional<RestoreCheck>> compare_with(const config::Cluster& made);

 private:
    using Clients = std::vector<kvstore::ClientRecord>;

    [[nodiscard]] Result<Genesis> genesis(const BackupFacts& from, const Clients& clients) const;
    [[nodiscard]] Result<BackupFacts> verify();
    [[nodiscard]] Result<void> restore_record(const kvstore::StateRecord& record, const TakeRecord& take) const;
    [[nodiscard]] Result<void> read_linked_again(const TakeRecord& take) const;
    [[nodiscard]] Result<void> read_tree_again(const crypto::Digest& checksum, const TreeVisitor& visitor) const;
    [[nodiscard]] Result<config::InitReport> found(const BackupFacts& from, const config::InitOptions& init,
                                                   const Reproduction* reproduction);
    void show(double begin, double fraction) const {
        if (options_.on_progress) {
            options_.on_progress(begin + fraction / 2);
        }
    }

    const RestoreOptions& options_;
    std::uint64_t now_ms_;
    crypto::Digest root_;  // Of the restored records, in the format of the backup.
    std::uint64_t skipped_;
    std::optional<ClientCollector> old_clients_;  // Set only if they are kept.
    std::size_t clients_kept_ = 0;
};

// Verifies the backup, and computes the root of the new state in the same pass.
Result<BackupFacts> Restoring::verify() {
    std::optional<RootCalculator> linked;
    kvstore::DiscardingNodeSink nodes;
    kvstore::SortedRecordFeed tree(nodes);
    const auto add = [&](const BackupFacts& so_far, const kvstore::StateRecord& record) -> Result<void> {
        if (!linked) {
            if (options_.check_origin) {
                TRY(options_.check_origin(so_far));
            }
            linked.emplace(kvstore::salt_of(so_far.cluster.salt_id()));
            if (skipped_ == 0) {
                skipped_ = numbers_to_skip(age_ms_of(so_far.proof.block.hlc, now_ms_));
            }
            if (options_.keep_clients) {
                old_clients_.emplace(so_far.cluster);
            }
        }
        if (old_clients_) {
            TRY(old_clients_->add(record));
        }
        const auto restored = TRY(restored_record(record, skipped_, options_.keep_clients));
        if (!restored) {
            return {};
        }
        return so_far.format == StateFormat::tree ? tree.add(restored->table, restored->key, restored->content)
                                                  : linked->add(*restored);
    };
    BackupFacts facts =
        TRY(verify_backup(options_.file, add, [this](double fraction) { show(0, fraction); }, {}, options_.decryption));
    if (facts.format == StateFormat::tree) {
        const kvstore::NodeRef root = TRY(tree.finish());
        root_ = root.digest;
    } else if (linked) {
        root_ = linked->finish();
    }
    return facts;
}

Result<void> Restoring::restore_record(const kvstore::StateRecord& record, const TakeRecord& take) const {
    auto restored = TRY(restored_record(record, skipped_, options_.keep_clients));
    return restored ? take(std::move(*restored)) : Result<void>();
}

Result<void> Restoring::read_linked_again(const TakeRecord& take) const {
    const auto restore = [&](const BackupFacts&, const auto& record) { return restore_record(record, take); };
    TRY(verify_backup(
        options_.file, restore, [this](double fraction) { show(0.5, fraction); }, {}, options_.decryption));
    return {};
}

// The state needs no second verification if the file still has the checksum with which it was verified.
Result<void> Restoring::read_tree_again(const crypto::Digest& checksum, const TreeVisitor& visitor) const {
    const TakeRecord take = visitor.record;
    const TreeVisitor restore{[&](const auto& record) { return restore_record(record, take); }, visitor.version};
    const auto reader = TRY(BackupReader::open(options_.file, options_.decryption));
    Section section = TRY(reader->next());
    while (section.kind != SectionKind::end) {
        if (section.kind == SectionKind::tree_records || section.kind == SectionKind::versions) {
            TRY(read_tree_section(section, restore));
        }
        show(0.5, reader->fraction());
        section = TRY(reader->next());
    }
    if (reader->checksum() != checksum) {
        return fail(Errc::corrupted, options_.file.string() + " changed after it was verified; repeat the restore");
    }
    return {};
}

Result<config::InitReport> Restoring::found(const BackupFacts& from, const config::InitOptions& init,
                                            const Reproduction* reproduction) {
    const consensus::BlockRef last{from.meta.height, from.meta.block};
    if (reproduction != nullptr) {
        TRY(reproduction->check_last_block(last));
    }
    config::Founders founders =
        TRY(reproduction != nullptr ? reproduction->founders() : founders_of(options_.members, init.fault_model));
    const bool drops_approvers = options_.drops_approvers && old_clients_ && !founders.clients.empty();
    std::vector<kvstore::ClientRecord> clients;
    if (old_clients_) {
        const kvstore::ClientDirectory old = old_clients_->clients();
        clients = TRY(keep_clients(old, old_clients_->configuration(), init.clients, founders, drops_approvers));
        clients_kept_ = count_kept(old, founders, clients);
    } else if (!options_.ungoverned) {
        TRY(check_not_governed(from.cluster.membership().configuration(), "pass --keep-clients"));
    }
    const Genesis state = TRY(genesis(from, clients));
    if (reproduction != nullptr) {
        return reproduction->confirm(founders, state);
    }
    RestoreParameters parameters{RestoreSource::backup, now_ms_, from.cluster.cluster_id, last, options_.keep_clients};
    parameters.drops_approvers = drops_approvers;
    parameters.name_clients(options_.members, init);
    return found_cluster(options_.directory, init, founders, &from.cluster, state, parameters);
}

Result<Genesis> Restoring::genesis(const BackupFacts& from, const Clients& clients) const {
    // Client records change the root, and computing it again takes another pass over the file.
    if (from.format == StateFormat::tree) {
        const TreeStream stream = tree_with_clients(
            [this, checksum = from.checksum](const TreeVisitor& visitor) { return read_tree_again(checksum, visitor); },
            clients);
        const crypto::Digest root = TRY(clients.empty() ? Result<crypto::Digest>(root_) : tree_root_of(stream));
        return Genesis{from.cluster.salt_id(), root, stream};
    }
    const kvstore::Salt salt = kvstore::salt_of(from.cluster.salt_id());
    const Records records =
        records_with_clients([this](const TakeRecord& take) { return read_linked_again(take); }, salt, clients);
    const crypto::Digest root = TRY(clients.empty() ? Result<crypto::Digest>(root_) : root_of(salt, records));
    // The conversion leaves the tables of format 2 in its store, so the new cluster gets a copy of the tree alone.
    const std::shared_ptr<ScratchStore> scratch = TRY(ScratchStore::open(scratch_directory_for(options_.directory)));
    TRY(build_state(scratch->store(), {salt, from.cluster.checkpoint_interval}, {consensus::Height(0), root}, records));
    TRY(kvstore::convert_to_tree(scratch->store()));
    const kvstore::TreeRoots roots =
        TRY(scratch->store().begin_read().and_then([](const auto& txn) { return kvstore::read_tree_roots(*txn); }));
    return Genesis{from.cluster.salt_id(), roots.current.node.digest,
                   [scratch](const TreeVisitor& visitor) { return stream_of(scratch->store())(visitor); }};
}

// Returns the clients of `made` that can be the admin keys of the members' descriptions.
std::vector<config::ClientEntry> admins_of_members(const config::Cluster& made) {
    std::vector<config::ClientEntry> admins;
    for (const config::ClientEntry& client : made.clients) {
        const auto is_its_member = [&client](const config::ReplicaEntry& member) {
            return client.name == config::admin_name_of(member.name);
        };
        if (std::ranges::any_of(made.replicas, is_its_member)) {
            admins.push_back(client);
        }
    }
    return admins;
}

std::vector<config::ClientEntry> clients_beyond(const std::vector<config::ClientEntry>& known,
                                                std::vector<config::ClientEntry> clients) {
    std::erase_if(clients, [&known](const config::ClientEntry& client) {
        return std::ranges::any_of(known, [&client](const config::ClientEntry& each) {
            return each.name == client.name && each.public_key == client.public_key && each.rights == client.rights;
        });
    });
    return clients;
}

Result<std::optional<RestoreCheck>> Restoring::compare_with(const config::Cluster& made) {
    const BackupFacts from = TRY(verify());
    if (!old_clients_) {
        if (made.policy) {
            return std::nullopt;
        }
        const Genesis state = TRY(genesis(from, {}));
        return state.root == made.genesis_state ? std::optional(RestoreCheck{made.clients}) : std::nullopt;
    }
    // cluster.toml does not record whether the approvers are those of the backup or came with the new members, and
    // whether the former ones were dropped.
    const kvstore::ClientDirectory old = old_clients_->clients();
    config::Founders with_old_approvers;
    TRY(keep_clients(old, old_clients_->configuration(), {}, with_old_approvers));
    std::vector<std::pair<config::Founders, bool>> candidates(1);
    if (auto admins = admins_of_members(made); !admins.empty()) {
        const config::Founders with_admins{{}, std::move(admins)};
        candidates.insert(candidates.begin(), {{with_admins, true}, {with_admins, false}});
    }
    for (auto& [founders, drops_approvers] : candidates) {
        const Clients clients = TRY(keep_clients(old, old_clients_->configuration(), {}, founders, drops_approvers));
        if (founders.policy != made.policy) {
            continue;
        }
        const Genesis state = TRY(genesis(from, clients));
        if (state.root == made.genesis_state) {
            return RestoreCheck{clients_beyond(with_old_approvers.clients, made.clients)};
        }
    }
    return std::nullopt;
}

Result<RestoreReport> Restoring::run(const Reproduction* reproduction) {
    TRY(founders_of(options_.members, options_.init.fault_model));  // Fail before the slow part.
    auto facts = TRY(verify());
    config::InitOptions init = options_.init;
    if (options_.settle) {
        options_.settle(facts, init);
    }
    auto made = TRY(found(facts, init, reproduction));
    RestoreReport report{std::move(facts), std::move(made), clients_kept_, skipped_};
    if (old_clients_) {
        report.old_clients = old_clients_->clients().all();
    }
    return report;
}

}  // namespace

std::uint64_t age_ms_of(consensus::Hlc time, std::uint64_t now_ms) {
    if (now_ms == 0) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        now_ms = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
    }
    return now_ms > time.wall_ms() ? now_ms - time.wall_ms() : 0;
}

Result<std::optional<kvstore::StateRecord>> restored_record(const kvstore::StateRecord& record, std::uint64_t skipped,
                                                            bool keeps_clients) {
    switch (record.table) {
        case kvstore::StateTable::keys:
        case kvstore::StateTable::history:
        case kvstore::StateTable::leases: return record;
        case kvstore::StateTable::lease_items: {
            const auto item = kvstore::parse_lease_item_key(record.key);
            // The parser rejects the records of kvstore/tables/upkeep_records.h, which every restore must keep.
            const bool is_guest_mark = item && item->id == kvstore::reserved_lease_id;
            if (is_guest_mark && !keeps_clients) {
                return std::nullopt;
            }
            return record;
        }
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
    if (text_of(record.key) == kvstore::ledger_key) {
        const auto ledger = TRY(kvstore::StorageLedger::decode(record.content));
        const std::optional<Bytes> limits = ledger.restored();
        return limits ? std::optional(kvstore::StateRecord{record.table, record.key, *limits}) : std::nullopt;
    }
    auto meta = TRY(kvstore::decode_meta(record.content));
    meta.height = consensus::Height(0);
    meta.block = {};
    meta.growth.reset();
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

Result<RestoreCheck> check_restored(const std::filesystem::path& file, const Decryption& decryption,
                                    const BackupFacts& from, const config::Cluster& restored, std::uint64_t skipped) {
    // `skipped` comes from the party that ran the restore. Too small a skip would reuse the old cluster's fencing
    // tokens.
    if (skipped < numbers_to_skip(0) ||
        skipped > numbers_to_skip(age_ms_of(from.proof.block.hlc) + restorer_clock_error_ms)) {
        return fail(Errc::unauthentic, "no restore of this backup can have skipped " + std::to_string(skipped) +
                                           " revisions; use the number that `loyal restore` printed");
    }
    const config::Cluster& made = restored.founded();
    if (made.genesis_cluster != from.cluster.salt_id()) {
        return fail(Errc::unauthentic, "the cluster was not restored from a backup of this backup's cluster");
    }
    TRY(check_restored_format(made));
    RestoreOptions options;
    options.file = file;
    options.decryption = decryption;
    options.directory = restored.directory / "restore-check";
    for (const bool keeps_clients : {true, false}) {
        options.keep_clients = keeps_clients;
        auto check = TRY(Restoring(options, skipped).compare_with(made));
        if (check) {
            return std::move(*check);
        }
    }
    return fail(Errc::unauthentic,
                "the restored cluster's initial state or policy differs from the backup; check the backup file and "
                "--skipped, and otherwise do not start the cluster");
}

Result<RestoreReport> restore_backup(const RestoreOptions& options) {
    return Restoring(options).run();
}

Result<RestoreReport> reproduce_restore(RestoreOptions options, const Reproduction& reproduction) {
    options.init = reproduction.init();
    options.now_ms = reproduction.parameters().time_ms;
    options.keep_clients = reproduction.parameters().keeps_clients;
    options.drops_approvers = reproduction.parameters().drops_approvers;
    options.ungoverned = true;
    return Restoring(options).run(&reproduction);
}

}  // namespace loyal::backup
