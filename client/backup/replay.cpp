#include "client/backup/replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consensus/membership.h"
#include "crypto/identity.h"
#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/state/conversion.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::backup {
namespace {

constexpr std::size_t overlay_bytes_max = std::size_t{32} << 20U;
constexpr std::size_t read_at_once_bytes = std::size_t{4} << 20U;
constexpr std::size_t sorted_at_once = std::size_t{1} << 21U;  // records

Result<void> give_bucket(const kvstore::Checkpoints& from, consensus::Height checkpoint, kvstore::Bucket bucket,
                         const TakeRecord& take) {
    const auto leaves = TRY(from.leaves(checkpoint, bucket));
    std::vector<kvstore::LeafName> names(leaves.size());
    std::ranges::transform(leaves, names.begin(), &kvstore::Leaf::name);
    while (!names.empty()) {
        auto records = TRY(from.records(checkpoint, names, read_at_once_bytes));
        if (records.empty()) {
            return fail(Errc::corrupted, "records of the state are missing");
        }
        names.erase(names.begin(), names.begin() + static_cast<std::ptrdiff_t>(records.size()));
        for (kvstore::StateRecord& record : records) {
            TRY(take(std::move(record)));
        }
    }
    return {};
}

// Checkpoints are disabled: old versions are not needed, and the blocks have the same effects without them.
kvstore::StateMachineOptions machine_options(const config::Cluster& cluster) {
    static const crypto::Ed25519Verifier signatures;
    kvstore::StateMachineOptions options;
    for (const config::ClientEntry& client : cluster.clients) {
        options.clients[config::client_id_of(client.public_key)] =
            kvstore::client_with(client.name, client.public_key, client.rights);
    }
    options.history_revisions = cluster.founded().history_revisions;
    options.charter = {cluster.fault_model, cluster.membership().founders, &signatures};
    options.salt = kvstore::salt_of(cluster.salt_id());
    options.formats = cluster.membership().state_formats();
    return options;
}

Result<void> check_digest(const kvstore::StateMachine& machine, const consensus::Header& header) {
    for (const auto& [height, digest] : machine.recent_digests()) {
        if (height == header.executed && digest != header.executed_digest) {
            return fail(Errc::corrupted,
                        fmt::format("re-executing block {} gave different results than in the cluster; check that "
                                    "cluster.toml has the settings that the replicas used",
                                    height.value));
        }
    }
    return {};
}

template <class Take>
Result<void> each_entry(const kvstore::ReadTxn& txn, const kvstore::RootedTable& rooted, const Take& take) {
    kvstore::LinkedCursor cursor(rooted.table, txn);
    TRY(cursor.start({}));
    while (cursor.entry()) {
        take(*cursor.entry());
        TRY(cursor.advance());
    }
    return {};
}

}  // namespace

Replay::Replay(const config::Cluster& cluster, std::unique_ptr<ScratchStore> scratch)
    : cluster_(cluster),
      salt_(kvstore::salt_of(cluster.salt_id())),
      scratch_(std::move(scratch)),
      store_(scratch_->store()) {}

Result<std::unique_ptr<Replay>> Replay::open(const config::Cluster& cluster, const std::filesystem::path& beside,
                                             const std::filesystem::path& copy_of) {
    auto scratch = TRY(ScratchStore::open(beside, copy_of));
    return std::unique_ptr<Replay>(new Replay(cluster, std::move(scratch)));
}

Result<void> Replay::load(const kvstore::Checkpoints& from, const kvstore::StateRoot& checkpoint) {
    if (from.format_at(checkpoint.height) == consensus::StateFormat::tree) {
        const kvstore::KeptTree kept = TRY(from.tree(checkpoint.height));
        TRY(check_tree_shape(*kept.txn, kept.root.node));
        return load_tree(store_, checkpoint,
                         [&](const TreeVisitor& visitor) { return visit_tree(*kept.txn, kept.root.node, visitor); });
    }
    const auto give = [&](const TakeRecord& take) -> Result<void> {
        kvstore::Bucket bucket = 0;
        for (std::uint32_t part = 1; part <= kvstore::subtree_digests; ++part) {
            const auto digests = TRY(from.subtree(checkpoint.height, part));
            for (const crypto::Digest& digest : digests) {
                if (!digest.is_zero()) {
                    TRY(give_bucket(from, checkpoint.height, bucket, take));
                }
                ++bucket;
            }
        }
        return {};
    };
    return build_state(store_, {salt_, cluster_.membership().grid()}, checkpoint, give);
}

Result<void> Replay::write() {
    if (machine_->freeze()) {
        TRY(machine_->write_frozen(kvstore::Durability::lazy));
        machine_->drop_frozen();
    }
    return machine_->free_garbage(kvstore::CollectOptions().step_bytes);
}

Result<void> Replay::execute(const std::function<Result<consensus::BlockPtr>(consensus::Height)>& next) {
    machine_ = TRY(kvstore::StateMachine::open(store_, machine_options(cluster_)));
    while (true) {
        if (machine_->freeze_due() || machine_->overlay_bytes() >= overlay_bytes_max) {
            TRY(write());
        }
        const consensus::BlockPtr block = TRY(next(machine_->executed().next()));
        if (!block) {
            return write();
        }
        TRY(check_digest(*machine_, block->header));
        TRY(machine_->execute(*block, kvstore::Changes::left_out));
    }
}

Result<crypto::Digest> Replay::root() const {
    if (is_tree()) {
        return tree_root_of(tree());
    }
    return root_of(salt_, [this](const TakeRecord& take) { return records(take); });
}

Result<void> Replay::convert() {
    if (!is_tree()) {
        TRY(kvstore::convert_to_tree(store_));
        is_converted_ = true;
    }
    return {};
}

// Tables are sorted by key, not by leaf name, so this scans them several times and sorts one share of the buckets per
// pass. Leaf names are hashes, so the shares are about equal.
Result<void> Replay::records(const TakeRecord& take) const {
    struct Named {
        kvstore::LeafName name;
        kvstore::StateTable table;
        ByteView key, content;
    };
    const auto txn = TRY(store_.begin_read());
    std::size_t count = 0;
    for (const kvstore::RootedTable& rooted : kvstore::rooted_tables) {
        TRY(each_entry(*txn, rooted, [&](const kvstore::LinkedEntry&) { ++count; }));
    }
    const std::size_t passes = count / sorted_at_once + 1;
    std::vector<Named> share;
    share.reserve(count / passes + count / passes / 16);
    for (std::size_t pass = 0; pass < passes; ++pass) {
        share.clear();
        for (const kvstore::RootedTable& rooted : kvstore::rooted_tables) {
            TRY(each_entry(*txn, rooted, [&](const kvstore::LinkedEntry& entry) {
                const kvstore::LeafName name = kvstore::leaf_name(salt_, rooted.id, entry.key);
                if (kvstore::bucket_of(name) * passes / kvstore::buckets == pass) {
                    share.push_back({name, rooted.id, entry.key, entry.content});
                }
            }));
        }
        std::ranges::sort(share, {}, &Named::name);
        for (const auto& [name, table, key, content] : share) {
            TRY(take({table, Bytes(key.begin(), key.end()), Bytes(content.begin(), content.end())}));
        }
    }
    return {};
}

}  // namespace loyal::backup
