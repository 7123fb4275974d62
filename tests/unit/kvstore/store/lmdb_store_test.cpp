#include "kvstore/store/lmdb_store.h"

#include <gtest/gtest.h>
#include <sys/mount.h>

#include <array>
#include <map>
#include <random>
#include <thread>

#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::must;
using test::TemporaryDirectory;

std::unique_ptr<LmdbStore> open(const TemporaryDirectory& directory, bool lazy = false) {
    return must(LmdbStore::open({directory.path() / "env", {"one", "two"}, lazy}));
}
void put(Store& store, TableIndex table, std::string_view key, std::string_view value,
         Durability durability = Durability::synced) {
    auto txn = must(store.begin_write());
    must(txn->put(table, view_of(key), view_of(value)));
    must(txn->commit(durability));
}
std::optional<std::string> get(Store& store, TableIndex table, std::string_view key) {
    const auto txn = must(store.begin_read());
    const auto found = must(txn->get(table, view_of(key)));
    return found ? std::optional(string_of(*found)) : std::nullopt;
}

TEST(LmdbStore, committed_writes_survive_a_reopen) {
    const TemporaryDirectory directory;
    for (const bool lazy : {false, true}) {
        {
            const auto store = open(directory, lazy);
            put(*store, 0, "k", "v");
            put(*store, 1, "k", "other", Durability::lazy);
        }
        const auto store = open(directory, lazy);
        EXPECT_EQ(get(*store, 0, "k"), "v");
        EXPECT_EQ(get(*store, 1, "k"), "other");
        EXPECT_EQ(get(*store, 0, "absent"), std::nullopt);
    }
}

TEST(LmdbStore, discards_uncommitted_writes) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    {
        auto txn = must(store->begin_write());
        must(txn->put(0, view_of("k"), view_of("v")));
        EXPECT_TRUE(must(txn->get(0, view_of("k"))).has_value());
    }
    EXPECT_EQ(get(*store, 0, "k"), std::nullopt);
}

TEST(LmdbStore, seeks_in_both_directions) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    put(*store, 0, "b", "1");
    put(*store, 0, "d", "2");
    const auto txn = must(store->begin_read());
    const auto key = [](const Result<std::optional<RawEntry>>& entry) {
        return must(Result<std::optional<RawEntry>>(entry)) ? string_of((*entry)->key) : std::string("none");
    };
    EXPECT_EQ(key(txn->seek(0, {})), "b");
    EXPECT_EQ(key(txn->seek(0, view_of("b"))), "b");
    EXPECT_EQ(key(txn->seek(0, view_of("b"), true)), "d");
    EXPECT_EQ(key(txn->seek(0, view_of("c"), true)), "d");
    EXPECT_EQ(key(txn->seek(0, view_of("d"), true)), "none");
    EXPECT_EQ(key(txn->seek_before(0, {})), "d");
    EXPECT_EQ(key(txn->seek_before(0, view_of("d"))), "b");
    EXPECT_EQ(key(txn->seek_before(0, view_of("z"))), "d");
    EXPECT_EQ(key(txn->seek_before(0, view_of("b"))), "none");
    EXPECT_EQ(key(txn->seek_before(1, {})), "none");
    EXPECT_EQ(key(txn->seek(1, {})), "none");
}

// Each table has one cursor in a transaction, which stands where the last record was read, written or missed.
TEST(LmdbStore, random_reads_and_writes_in_a_long_transaction_match_std_map) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    std::mt19937_64 random(7);
    std::array<std::map<std::string, std::string>, 2> model;
    const auto name = [&] { return "key " + std::to_string(random() % 2'000); };
    for (int round = 0; round < 6; ++round) {
        auto txn = must(store->begin_write());
        for (int i = 0; i < 4'000; ++i) {
            const std::string key = name();
            const TableIndex table = random() % 2;
            const auto known = model[table].find(key);
            const auto found = must(txn->get(table, view_of(key)));
            ASSERT_EQ(found ? std::optional(string_of(*found)) : std::nullopt,
                      known == model[table].end() ? std::nullopt : std::optional(known->second));
            const std::string value(random() % 50 == 0 ? random() % 20'000 : random() % 300, 'a');
            if (const auto choice = random() % 8; choice < 3) {
                must(txn->put(table, view_of(key), view_of(value)));
                model[table][key] = value;
            } else if (choice < 6) {
                const std::array<ByteView, 3> parts{view_of("<"), view_of(value), view_of(">")};
                must(txn->put_parts(table, view_of(key), parts));
                model[table][key] = "<" + value + ">";
            } else if (choice == 6) {
                must(txn->erase(table, view_of(key)));
                model[table].erase(key);
            } else {
                const auto next = must(txn->seek(table, view_of(key)));
                const auto expected = model[table].lower_bound(key);
                ASSERT_EQ(next.has_value(), expected != model[table].end());
                ASSERT_TRUE(!next || string_of(next->key) == expected->first);
            }
        }
        must(txn->commit(Durability::synced));
    }
    const auto txn = must(store->begin_read());
    for (TableIndex table = 0; table < model.size(); ++table) {
        auto entry = must(txn->seek(table, {}));
        for (const auto& [key, value] : model[table]) {
            ASSERT_TRUE(entry && string_of(entry->key) == key && string_of(entry->value) == value) << key;
            entry = must(txn->seek(table, entry->key, true));
        }
        EXPECT_FALSE(entry);
    }
}

TEST(LmdbStore, a_read_transaction_does_not_see_later_writes) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    put(*store, 0, "k", "old");
    const auto before = must(store->begin_read());
    std::thread writer([&] { put(*store, 0, "k", "new"); });
    writer.join();
    EXPECT_EQ(string_of(*must(before->get(0, view_of("k")))), "old");
    EXPECT_EQ(get(*store, 0, "k"), "new");
}

TEST(LmdbStore, appends_only_above_the_last_key) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    auto txn = must(store->begin_write());
    must(txn->append(0, view_of("b"), view_of("1")));
    EXPECT_FALSE(txn->append(0, view_of("a"), view_of("2")));
}

TEST(LmdbStore, erasing_an_absent_key_is_no_error) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    auto txn = must(store->begin_write());
    EXPECT_TRUE(txn->erase(0, view_of("k")));
}

TEST(LmdbStore, a_transaction_cannot_be_used_after_its_commit) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    auto txn = must(store->begin_write());
    must(txn->commit(Durability::synced));
    EXPECT_DEATH((void)txn->put(0, view_of("k"), view_of("v")), "committed transaction");
}

TEST(LmdbStoreDeathTest, opening_an_environment_twice_in_a_process_is_a_bug) {
    const TemporaryDirectory directory;
    const auto store = open(directory);
    EXPECT_DEATH((void)open(directory), "at most once per process");
}

TEST(LmdbStore, a_full_map_is_reported_as_a_full_disk_and_loses_nothing) {
    const TemporaryDirectory directory;
    LmdbOptions options{directory.path() / "env", {"one"}, false};
    options.map_bytes = 1U << 20U;
    const auto store = must(LmdbStore::open(options));
    put(*store, 0, "before", "here");
    auto txn = must(store->begin_write());
    const auto written = txn->put(0, view_of("k"), Bytes(2U << 20U));
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::disk_full);
    EXPECT_NE(written.error().message.find("env"), std::string::npos);
    txn.reset();
    put(*store, 0, "after", "too");
    EXPECT_EQ(get(*store, 0, "before"), "here");
}

// Reading such a value would touch whatever lies after the map.
TEST(LmdbStore, a_value_that_would_end_beyond_a_small_map_is_reported_as_corrupt) {
    const TemporaryDirectory directory;
    const auto store = must(LmdbStore::open({directory.path() / "env", {"one"}, false, 1U << 20U}));
    put(*store, 0, "the key", "the value");
    std::fstream file(directory.path() / "env" / "data.mdb", std::ios::in | std::ios::out | std::ios::binary);
    const std::size_t key_at = std::string(std::istreambuf_iterator<char>(file), {}).find("the keythe value");
    ASSERT_NE(key_at, std::string::npos);
    constexpr std::size_t high_byte_of_size = 5;  // The distance from that byte of LMDB's node header to the key.
    file.seekp(static_cast<std::streamoff>(key_at - high_byte_of_size)).put('\x40').flush();

    const auto is_corrupt = [](const auto& result) { return !result && result.error().code == Errc::corrupted; };
    const auto reader = must(store->begin_read());
    EXPECT_TRUE(is_corrupt(reader->get(0, view_of("the key"))));
    EXPECT_TRUE(is_corrupt(reader->seek(0, {}, false)));
    EXPECT_TRUE(is_corrupt(reader->seek_before(0, {})));
    EXPECT_TRUE(is_corrupt(must(store->begin_write())->get(0, view_of("the key"))));
}

TEST(LmdbStore, a_file_that_is_not_an_lmdb_file_is_reported_as_corrupt) {
    const TemporaryDirectory directory;
    std::filesystem::create_directory(directory.path() / "env");
    std::ofstream(directory.path() / "env" / "data.mdb") << std::string(16384, 'x');
    const auto store = LmdbStore::open({directory.path() / "env", {"one"}, false});
    ASSERT_FALSE(store);
    EXPECT_EQ(store.error().code, Errc::corrupted);
}

TEST(LmdbStore, a_data_file_cut_short_is_an_error_and_no_crash) {
    const TemporaryDirectory directory;
    std::uint64_t used_bytes = 0;
    {
        const auto store = open(directory);
        for (int i = 0; i < 64; ++i) {
            put(*store, 0, "key" + std::to_string(i), std::string(8000, 'v'));
        }
        used_bytes = store->used_bytes();
    }
    std::filesystem::resize_file(directory.path() / "env" / "data.mdb", used_bytes / 2);
    const auto store = LmdbStore::open({directory.path() / "env", {"one", "two"}, false});
    if (!store) {
        EXPECT_EQ(store.error().code, Errc::corrupted);
        return;
    }
    const auto txn = must((*store)->begin_read());
    int intact = 0;
    for (int i = 0; i < 64; ++i) {
        const auto found = txn->get(0, view_of("key" + std::to_string(i)));
        intact += found && *found && string_of(**found) == std::string(8000, 'v') ? 1 : 0;
    }
    EXPECT_LT(intact, 64);
}

TEST(LmdbStore, preallocating_the_file_with_zeros_overwrites_no_data) {
    const TemporaryDirectory directory;
    std::mt19937 random(1);
    std::map<std::string, std::string> expected;
    for (int round = 0; round < 3; ++round) {
        const auto store = open(directory);
        for (int i = 0; i < 60; ++i) {
            const std::string key = "key" + std::to_string(random() % 50);
            expected[key] = std::string(1 + random() % 200'000, static_cast<char>('a' + random() % 26));
            put(*store, 0, key, expected[key]);
        }
        EXPECT_GT(std::filesystem::file_size(directory.path() / "env" / "data.mdb"), store->used_bytes());
        for (const auto& [key, value] : expected) {
            ASSERT_EQ(get(*store, 0, key), value);
        }
    }
}

// A file system of 2 MiB that ends when the test does.
class SmallDisk {
 public:
    explicit SmallDisk(const std::filesystem::path& path) : path_(path) {
        std::filesystem::create_directory(path_);
        mounted_ = ::geteuid() == 0 && ::mount("tmpfs", path_.c_str(), "tmpfs", 0, "size=2m") == 0;
    }
    SmallDisk(const SmallDisk&) = delete;
    SmallDisk& operator=(const SmallDisk&) = delete;
    ~SmallDisk() {
        if (mounted_) {
            ::umount2(path_.c_str(), MNT_DETACH);
        }
    }
    [[nodiscard]] bool mounted() const { return mounted_; }

 private:
    std::filesystem::path path_;
    bool mounted_ = false;
};

TEST(LmdbStore, a_write_on_a_full_disk_fails_and_existing_data_stays_readable) {
    const TemporaryDirectory directory;
    const SmallDisk disk(directory.path() / "small");
    if (!disk.mounted()) {
        GTEST_SKIP() << "needs root and the right to mount a tmpfs";
    }
    const LmdbOptions options{directory.path() / "small" / "env", {"one"}, false};
    std::vector<std::string> written;
    {
        const auto store = must(LmdbStore::open(options));
        Result<void> result;
        for (int i = 0; i < 100 && result; ++i) {
            const std::string key = "key" + std::to_string(i);
            auto txn = must(store->begin_write());
            result = txn->put(0, view_of(key), Bytes(64U << 10U, 'v'));
            if (result) {
                result = txn->commit(Durability::synced);
            }
            if (result) {
                written.push_back(key);
            }
        }
        ASSERT_FALSE(result);
        EXPECT_EQ(result.error().code, Errc::disk_full);
        for (const std::string& key : written) {
            EXPECT_EQ(get(*store, 0, key), std::string(64U << 10U, 'v'));
        }
    }
    ASSERT_FALSE(written.empty());
    const auto store = must(LmdbStore::open(options));
    EXPECT_EQ(get(*store, 0, written.back()), std::string(64U << 10U, 'v'));
}

}  // namespace
}  // namespace loyal::kvstore
