// From a backup file to the folder of a new cluster, on disk.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/files.h"
#include "client/backup/backup_file.h"
#include "client/backup/reproduction.h"
#include "client/backup/restore.h"
#include "client/backup/take.h"
#include "client/backup/tree_stream.h"
#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/tree/tree_tables.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/client/backup_world.h"
#include "tests/unit/config/format_2.h"

namespace loyal::backup {
namespace {

using consensus::StateFormat;
using loyal::test::entries_in;
using loyal::test::read_text;
using loyal::test::TemporaryDirectory;
using loyal::test::write_text;
using test::interval;
using test::MemorySource;
using test::sample_cluster;
using test::sample_data;
using test::Snapshot;
using testing::HasSubstr;

// The parameter is the state format of the backup.
class RestoreFromBackupFile : public testing::TestWithParam<StateFormat> {
 protected:
    void SetUp() override {
        MemorySource source(4);
        const auto snapshot = std::make_shared<const Snapshot>(cluster, interval, sample_data(300));
        for (auto& each : source.current) {
            each = snapshot;
        }
        TakeOptions options;
        options.cluster = cluster;
        options.cluster_text = config::render_cluster(cluster);
        options.path = directory / "backup";
        const auto taken = take_backup(options, source);
        ASSERT_TRUE(taken) << taken.error().message;
    }
    [[nodiscard]] RestoreOptions options() const {
        RestoreOptions options;
        options.file = directory / "backup";
        options.directory = directory / "new";
        options.init.checkpoint_interval = interval;
        options.now_ms = now_ms;
        return options;
    }
    // Of a stopped replica's state.
    static std::map<std::string, kvstore::Item> items_of(const config::Cluster& made, std::uint16_t id,
                                                         kvstore::Revision& revision) {
        kvstore::LmdbOptions lmdb;
        lmdb.path = made.data_path(id) / "state.1";
        lmdb.tables = kvstore::StateMachine::state_tables();
        lmdb.lazy = true;
        auto store = kvstore::LmdbStore::open(lmdb);
        EXPECT_TRUE(store) << store.error().message;
        const kvstore::StateFormats formats = made.membership().state_formats();
        EXPECT_EQ(formats.at(consensus::Height(0)), StateFormat::tree);
        auto checkpoints = kvstore::Checkpoints::open(
            **store, {.salt = kvstore::salt_of(made.salt_id()), .grid = interval, .formats = formats});
        EXPECT_TRUE(checkpoints) << checkpoints.error().message;
        // Other replicas may fetch the state that the cluster began with.
        EXPECT_EQ((*checkpoints)->genesis_root(), made.genesis_state);
        kvstore::StateMachineOptions machine_options;
        machine_options.formats = formats;
        auto machine = kvstore::StateMachine::open(**store, machine_options);
        const kvstore::KeptTree genesis = (*checkpoints)->tree(consensus::Height(0)).value();
        EXPECT_EQ(genesis.root.revision, machine.value()->revision());
        EXPECT_EQ(tree_root_of(stream_of(**store)).value(), made.genesis_state);
        for (kvstore::TableIndex table = 0; table < kvstore::tree_tables.front().index; ++table) {
            EXPECT_FALSE(genesis.txn->seek(table, {}).value()) << "table " << table << " of format 2 is not empty";
        }
        EXPECT_TRUE(machine) << machine.error().message;
        EXPECT_EQ((*machine)->executed(), consensus::Height(0));
        revision = (*machine)->revision();
        kvstore::Range all;
        all.begin = bytes_of("a");
        all.end = bytes_of("z");
        all.limit = 1000;
        const auto answer = (*machine)->read(all);
        EXPECT_TRUE(answer) << answer.error().message;
        std::map<std::string, kvstore::Item> items;
        const auto range = kvstore::decode_query_answer(answer->result).and_then([](const auto& each) {
            return kvstore::decode_range_result(each.result);
        });
        EXPECT_TRUE(range);
        for (const kvstore::Item& item : range->items) {
            const std::string key = string_of(item.key);
            items.emplace(key, item);
        }
        return items;
    }

    static constexpr std::uint64_t taken_ms = 1'700'000'000'300;
    static constexpr std::uint64_t now_ms = taken_ms + 100'000;
    const TemporaryDirectory directory;
    const config::Cluster cluster = sample_cluster(consensus::FaultModel::byzantine, GetParam());
};
INSTANTIATE_TEST_SUITE_P(Format, RestoreFromBackupFile, testing::Values(StateFormat::linked_tables, StateFormat::tree),
                         [](const auto& each) { return std::to_string(static_cast<unsigned>(each.param)); });

TEST_P(RestoreFromBackupFile, creates_a_cluster_that_starts_with_the_data_of_the_backup) {
    const auto report = restore_backup(options());
    ASSERT_TRUE(report) << report.error().message;
    const auto made = config::load_cluster(directory / "new");
    ASSERT_TRUE(made) << made.error().message;
    EXPECT_NE(made->cluster_id, cluster.cluster_id);
    EXPECT_EQ(made->genesis_cluster, cluster.cluster_id);
    EXPECT_FALSE(made->genesis_state.is_zero());
    EXPECT_EQ(report->from.keys, 300U);
    for (const config::ReplicaEntry& replica : made->replicas) {
        EXPECT_TRUE(config::check_birth(made->data_path(replica.id), {made->cluster_id, replica.id}));
        kvstore::Revision revision;
        const auto items = items_of(*made, replica.id, revision);
        EXPECT_EQ(revision, kvstore::Revision(300 + numbers_to_skip(now_ms - taken_ms)));
        const auto data = sample_data(300);
        ASSERT_EQ(items.size(), data.size());
        std::uint64_t expected = 0;
        for (const auto& [key, value] : data) {
            ++expected;
            const kvstore::Item& item = items.at(key);
            EXPECT_EQ(string_of(item.value), value);
            EXPECT_EQ(item.revision, kvstore::Revision(expected));
            EXPECT_EQ(item.timestamp, consensus::Hlc(1'700'000'000'000 + expected, 0));
        }
    }
}

TEST_P(RestoreFromBackupFile, two_restores_of_a_backup_give_different_clusters_with_equal_state) {
    RestoreOptions second = options();
    second.directory = directory / "other";
    const auto one = restore_backup(options());
    const auto two = restore_backup(second);
    ASSERT_TRUE(one && two);
    EXPECT_EQ(one->made.cluster.genesis_state, two->made.cluster.genesis_state);
    EXPECT_NE(one->made.cluster.cluster_id, two->made.cluster.cluster_id);
}

// People remember what the first one gave out in that hour.
TEST_P(RestoreFromBackupFile, restoring_the_same_backup_an_hour_later_starts_at_a_much_higher_revision) {
    constexpr std::uint64_t hour_ms = 3'600'000;
    RestoreOptions later = options();
    later.directory = directory / "other";
    later.now_ms = now_ms + hour_ms;
    kvstore::Revision first, second;
    ASSERT_TRUE(restore_backup(options()) && restore_backup(later));
    (void)items_of(*config::load_cluster(directory / "new"), 0, first);
    (void)items_of(*config::load_cluster(directory / "other"), 0, second);
    EXPECT_GE(second.value, first.value + hour_ms * 1'000) << "a million a second";
}

TEST_P(RestoreFromBackupFile, the_checks_of_a_restore_reject_a_new_cluster_that_claims_state_format_2) {
    const RestoreReport report = restore_backup(options()).value();
    config::Cluster made = report.made.cluster;
    EXPECT_TRUE(check_restored(directory / "backup", {}, report.from, made, report.skipped));
    made.instance = config::test::instance_with(StateFormat::linked_tables, "00112233445566778899aabbccddeeff");
    const auto checked = check_restored(directory / "backup", {}, report.from, made, report.skipped);
    ASSERT_FALSE(checked);
    EXPECT_THAT(checked.error().message, HasSubstr("has state format 2"));
    const auto reproduction = Reproduction::of(made, {});
    ASSERT_FALSE(reproduction);
    EXPECT_THAT(reproduction.error().message, HasSubstr("has state format 2"));
}

TEST_P(RestoreFromBackupFile, of_a_corrupt_file_leaves_nothing_behind) {
    std::string text = read_text(directory / "backup");
    text[text.size() / 2] = static_cast<char>(text[text.size() / 2] ^ 1);
    write_text(directory / "backup", text);
    const auto report = restore_backup(options());
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::corrupted);
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

// In format 3 the records stay the same, so the root of the new state does not reveal the change.
TEST_P(RestoreFromBackupFile, fails_if_a_value_in_the_file_changes_after_the_verification) {
    RestoreOptions changing = options();
    changing.settle = [this](const BackupFacts&, config::InitOptions&) {
        const auto reader = BackupReader::open(directory / "backup").value();
        std::vector<Section> sections{reader->next().value()};
        while (sections.back().kind != SectionKind::end) {
            sections.push_back(reader->next().value());
        }
        sections[sections.size() - 2].payload.back() ^= 1U;
        std::filesystem::remove(directory / "backup");
        const FileHandle output(::creat((directory / "backup").c_str(), 0600));
        const auto writer = BackupWriter::create(output.get(), "backup").value();
        for (const Section& section : sections) {
            ASSERT_TRUE(writer->add(section.kind, section.payload));
        }
        ASSERT_TRUE(writer->finish());
    };
    const auto report = restore_backup(changing);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::corrupted);
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

TEST_P(RestoreFromBackupFile, fails_and_adds_no_files_if_the_target_directory_has_a_cluster_file) {
    std::filesystem::create_directories(directory / "new");
    write_text(directory / "new/cluster.toml", "somebody's");
    const auto report = restore_backup(options());
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::conflict);
    EXPECT_EQ(entries_in(directory / "new"), 1U);
}

// The stream that a restore reads from the store of a stopped replica, whose checksums prove nothing.
class RestoreFromStoredMerkleTree : public testing::Test {
 protected:
    RestoreFromStoredMerkleTree() {
        const auto stream = [this](const TreeVisitor& visitor) {
            for (const kvstore::StateRecord& record : snapshot.tree_records()) {
                EXPECT_TRUE(visitor.record(record));
            }
            for (const Bytes& version : versions) {
                EXPECT_TRUE(visitor.version(version));
            }
            return Result<void>();
        };
        EXPECT_TRUE(load_tree(store, snapshot.proof().root(), stream));
        versions[7].back() ^= 1U;
        EXPECT_TRUE(load_tree(with_false_value, snapshot.proof().root(), stream));
        root = kvstore::read_tree_roots(*store.begin_read().value()).value().current.node;
    }

    const Snapshot snapshot{sample_cluster(consensus::FaultModel::byzantine, StateFormat::tree), interval,
                            sample_data(300)};
    std::vector<Bytes> versions = snapshot.versions();
    kvstore::test::MemoryStore store, with_false_value;
    kvstore::NodeRef root;
};

TEST_F(RestoreFromStoredMerkleTree, a_traversal_in_small_batches_yields_all_key_versions_in_order) {
    std::vector<Bytes> seen;
    const TreeVisitor visitor{[](const kvstore::StateRecord&) { return Result<void>(); },
                              [&](ByteView encoded) {
                                  seen.emplace_back(encoded.begin(), encoded.end());
                                  return Result<void>();
                              }};
    ASSERT_TRUE(visit_tree(*store.begin_read().value(), root, visitor, 16));
    EXPECT_EQ(seen, snapshot.versions());
}

TEST_F(RestoreFromStoredMerkleTree, loading_a_merkle_tree_fails_if_a_value_does_not_match_its_digest) {
    kvstore::test::MemoryStore copy;
    const auto loaded = load_tree(copy, snapshot.proof().root(), stream_of(with_false_value));
    ASSERT_FALSE(loaded);
    EXPECT_THAT(loaded.error().message, HasSubstr("does not match its digest"));
}

TEST_F(RestoreFromStoredMerkleTree, loading_fails_if_the_root_hash_does_not_match) {
    kvstore::test::MemoryStore copy;
    EXPECT_FALSE(load_tree(copy, {consensus::Height(interval), crypto::digest_of("false", {})}, stream_of(store)));
}

TEST_F(RestoreFromStoredMerkleTree, with_a_cycle_is_refused) {
    const auto txn = store.begin_write().value();
    ASSERT_TRUE(check_tree_shape(*txn, root));
    const kvstore::NodeView top = kvstore::read_tree_node(*txn, root).value();
    const kvstore::NodeRef child = top.child(0);
    const kvstore::NodeView leaf = kvstore::read_tree_node(*txn, top.child(1)).value();
    const Bytes repeated_leaf = kvstore::stored_tree_node(child, leaf.body(), {});
    const Bytes own_parent = kvstore::stored_tree_node(child, top.body(), std::vector(top.size(), child.number));
    ASSERT_TRUE(leaf.is_leaf());
    for (const Bytes& forged : {own_parent, repeated_leaf}) {
        ASSERT_TRUE(txn->put(kvstore::tree_nodes.index, kvstore::node_key(child.number), forged));
        const auto checked = check_tree_shape(*txn, root);
        ASSERT_FALSE(checked);
        EXPECT_THAT(checked.error().message,
                    HasSubstr(forged == own_parent ? "not one level below" : "do not form a tree"));
    }
}

}  // namespace
}  // namespace loyal::backup
