#include "sim/devices/sim_store.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace loyal::sim {
namespace {

using kvstore::Durability;

class SimStoreTest : public ::testing::Test {
 protected:
    void write(std::string_view key, std::string_view value, Durability durability) {
        auto txn = *store_.begin_write();
        ASSERT_TRUE(txn->put(0, view_of(key), view_of(value)));
        ASSERT_TRUE(txn->commit(durability));
    }
    [[nodiscard]] std::string read(std::string_view key) {
        auto txn = *store_.begin_read();
        const auto value = *txn->get(0, view_of(key));
        return value ? string_of(*value) : "(absent)";
    }
    void fill(std::size_t records) {
        for (std::size_t i = 0; i < records; ++i) {
            write("key" + std::to_string(i), "value", Durability::synced);
        }
    }
    [[nodiscard]] std::size_t intact() const {
        return static_cast<std::size_t>(
            std::count_if(store_.table(0).begin(), store_.table(0).end(),
                          [](const auto& row) { return string_of(row.second) == "value"; }));
    }
    SimStore store_{2};
};

TEST_F(SimStoreTest, a_crash_can_lose_unsynced_writes_but_keeps_synced_ones) {
    write("a", "1", Durability::synced);
    write("b", "1", Durability::lazy);
    store_.crash_keeping(0);
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(read("b"), "(absent)");
}

TEST_F(SimStoreTest, a_crash_drops_the_newest_unsynced_commits_and_can_keep_older_ones) {
    write("a", "1", Durability::lazy);
    write("a", "2", Durability::lazy);
    write("b", "3", Durability::lazy);
    EXPECT_EQ(store_.unsynced_commits(), 3U);
    store_.crash_keeping(1);
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(read("b"), "(absent)");
    store_.crash_keeping(0);
    EXPECT_EQ(read("a"), "1") << "what survived one crash is on disk";
}

TEST_F(SimStoreTest, a_synced_commit_makes_all_before_it_durable) {
    write("a", "1", Durability::lazy);
    write("b", "2", Durability::synced);
    store_.crash_keeping(0);
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(read("b"), "2");
}

TEST_F(SimStoreTest, commits_made_without_fsync_survive_a_crash_after_an_explicit_sync) {
    write("a", "1", Durability::lazy);
    ASSERT_TRUE(store_.sync());
    store_.crash_keeping(0);
    EXPECT_EQ(read("a"), "1");
}

TEST_F(SimStoreTest, a_crash_that_loses_an_unsynced_transaction_undoes_all_of_its_writes) {
    write("a", "1", Durability::synced);
    auto txn = *store_.begin_write();
    ASSERT_TRUE(txn->put(0, view_of("a"), view_of("2")));
    ASSERT_TRUE(txn->erase(0, view_of("a")));
    ASSERT_TRUE(txn->put(1, view_of("x"), view_of("9")));
    ASSERT_TRUE(txn->commit(Durability::lazy));
    store_.crash_keeping(0);
    EXPECT_EQ(read("a"), "1");
    EXPECT_TRUE(store_.table(1).empty());
}

TEST_F(SimStoreTest, an_uncommitted_transaction_leaves_the_store_unchanged) {
    write("a", "1", Durability::synced);
    const auto used = store_.used_bytes();
    {
        auto txn = *store_.begin_write();
        ASSERT_TRUE(txn->put(0, view_of("a"), view_of("other")));
        ASSERT_TRUE(txn->put(0, view_of("b"), view_of("new")));
        EXPECT_EQ(string_of(**txn->get(0, view_of("a"))), "other") << "it sees its own writes";
    }
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(read("b"), "(absent)");
    EXPECT_EQ(store_.used_bytes(), used);
}

TEST_F(SimStoreTest, a_failed_commit_applies_nothing) {
    store_.fail_commits(Error{Errc::disk_full, "full"});
    auto txn = *store_.begin_write();
    ASSERT_TRUE(txn->put(0, view_of("a"), view_of("1")));
    const auto done = txn->commit(Durability::synced);
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, Errc::disk_full);
    EXPECT_EQ(read("a"), "(absent)");
}

// ---- A bad disk

TEST_F(SimStoreTest, data_of_a_failed_sync_may_or_may_not_survive_a_crash) {
    std::size_t kept = 0;
    Random random(1);
    for (int i = 0; i < 200; ++i) {
        SimStore store(1);
        store.set_faults({0, 0, 1'000'000, 0, 0});
        auto txn = *store.begin_write();
        ASSERT_TRUE(txn->put(0, view_of("a"), view_of("1")));
        const auto done = txn->commit(Durability::synced);
        ASSERT_FALSE(done);
        EXPECT_EQ(done.error().code, Errc::io);
        const bool all = store.crash(random);
        EXPECT_EQ(store.table(0).size(), all ? 1U : 0U);
        kept += all ? 1 : 0;
    }
    EXPECT_GT(kept, 50U);
    EXPECT_LT(kept, 150U);
}

TEST_F(SimStoreTest, injected_errors_occur_at_the_configured_rate_and_failed_commits_write_nothing) {
    store_.set_faults({100'000, 100'000, 0, 0, 0});
    std::size_t errors = 0, full = 0, written = 0;
    for (int i = 0; i < 2'000; ++i) {
        auto txn = store_.begin_write();
        if (!txn) {
            EXPECT_EQ(txn.error().code, Errc::io);
            ++errors;
            continue;
        }
        ASSERT_TRUE((*txn)->put(0, view_of("key" + std::to_string(i)), view_of("value")));
        const auto done = (*txn)->commit(Durability::synced);
        full += !done && done.error().code == Errc::disk_full ? 1 : 0;
        errors += !done && done.error().code == Errc::io ? 1 : 0;
        written += done ? 1 : 0;
    }
    EXPECT_EQ(store_.table(0).size(), written);
    EXPECT_NEAR(static_cast<double>(errors), 380, 80);  // a tenth when they begin, a tenth of the rest when they end
    EXPECT_NEAR(static_cast<double>(full), 162, 60);
    store_.set_faults({});
    EXPECT_TRUE(store_.begin_read()) << "a mended disk works";
}

TEST_F(SimStoreTest, an_injected_bit_flip_corrupts_exactly_one_record) {
    fill(50);
    Random random(3);
    ASSERT_TRUE(store_.flip_bit(random));
    EXPECT_EQ(intact(), 49U);
    EXPECT_EQ(store_.table(0).size(), 50U);
}

TEST_F(SimStoreTest, an_injected_record_loss_removes_exactly_one_record_and_leaves_the_others_intact) {
    fill(50);
    Random random(3);
    ASSERT_TRUE(store_.hide_record(random));
    EXPECT_EQ(store_.table(0).size(), 49U);
    EXPECT_EQ(intact(), 49U);
}

TEST_F(SimStoreTest, committed_records_are_corrupted_or_lost_when_random_corruption_is_enabled) {
    store_.set_faults({0, 0, 0, 500'000, 500'000});
    fill(100);
    EXPECT_LT(store_.table(0).size(), 95U);
    EXPECT_LT(intact(), store_.table(0).size());
}

TEST_F(SimStoreTest, disk_loss_empties_the_store_and_restoring_a_saved_disk_image_brings_back_its_contents) {
    write("a", "1", Durability::synced);
    const auto used = store_.used_bytes();
    const SimStore::Image image = store_.image();
    write("a", "2", Durability::synced);
    write("b", "2", Durability::lazy);
    store_.lose();
    EXPECT_TRUE(store_.table(0).empty());
    EXPECT_EQ(store_.used_bytes(), 0U);
    store_.put_back(image);
    EXPECT_EQ(read("a"), "1");
    EXPECT_EQ(read("b"), "(absent)");
    EXPECT_EQ(store_.used_bytes(), used);
    EXPECT_EQ(store_.unsynced_commits(), 0U) << "nothing of it goes with a crash";
}

TEST_F(SimStoreTest, disks_with_the_same_seed_fail_identically) {
    const auto outcomes = [] {
        SimStore store(1, Random(7));
        store.set_faults({200'000, 200'000, 200'000, 0, 0});
        std::string text;
        for (int i = 0; i < 100; ++i) {
            auto txn = store.begin_write();
            text += !txn ? 'b' : (*txn)->commit(Durability::synced) ? '.' : 'c';
        }
        return text;
    };
    EXPECT_EQ(outcomes(), outcomes());
    EXPECT_NE(outcomes().find('c'), std::string::npos);
}

TEST_F(SimStoreTest, seek_finds_the_next_or_previous_key_in_lexicographic_byte_order) {
    for (const char* key : {"a", "ab", "b", "c"}) {
        write(key, key, Durability::lazy);
    }
    auto txn = *store_.begin_read();
    const auto key_at = [](const Result<std::optional<kvstore::RawEntry>>& entry) {
        return *entry ? string_of((*entry)->key) : std::string("(end)");
    };
    EXPECT_EQ(key_at(txn->seek(0, view_of("aa"))), "ab");
    EXPECT_EQ(key_at(txn->seek(0, view_of("ab"), true)), "b");
    EXPECT_EQ(key_at(txn->seek(0, view_of("d"))), "(end)");
    EXPECT_EQ(key_at(txn->seek_before(0, view_of("b"))), "ab");
    EXPECT_EQ(key_at(txn->seek_before(0, {})), "c");
    EXPECT_EQ(key_at(txn->seek_before(0, view_of("a"))), "(end)");
}

}  // namespace
}  // namespace loyal::sim
