// Reads behind more deleted keys than one read may scan, where the replicas do not skip those keys: under cluster
// feature version 6, and at a past revision.
#include <gtest/gtest.h>

#include <random>

#include "client/recipes/page_read.h"
#include "client/recipes/range_pages.h"
#include "client/recipes/watcher.h"
#include "client/recipes/whole_range.h"
#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::client {
namespace {

// The keys 300 and 601 are live. Before, between and behind them are 300 deleted keys each. The parameter is the
// cluster feature version.
class ClientTombstoneBisection : public testing::TestWithParam<std::uint8_t> {
 protected:
    static kvstore::StateMachineOptions options() {
        kvstore::StateMachineOptions made = kvstore::test::two_clients();
        made.work_limits = {64, 100, 5'000};
        return made;
    }
    static std::string key(int number) { return "k" + std::to_string(1'000 + number); }
    void write(const kvstore::Operation& operation) {
        kvstore::test::Submission submission{.seq0 = machine.chain().size() + 1, .operations = {operation}};
        submission.ack_low = submission.seq0;
        const auto block = kvstore::test::block_on(machine.chain().empty() ? nullptr : machine.chain().back(),
                                                   {kvstore::test::envelope_of(submission)},
                                                   kvstore::test::start_ms + submission.seq0, {}, GetParam());
        ASSERT_EQ(machine.execute(block).replies.at(0).outcomes.at(0).status, kvstore::Status::ok);
    }

    void SetUp() override {
        for (int number = 0; number < 902; ++number) {
            write(kvstore::test::put(key(number), "v"));
            if (number != 300 && number != 601) {
                write(kvstore::test::del(key(number)));
            }
        }
        if (GetParam() >= consensus::feature_version_live_scans) {
            all.revision = machine->revision();
            write(kvstore::test::del(key(300)));
        }
        cluster.serve_ranges([this](const kvstore::Range& range) {
            if (range.revision && deletes_once_pinned.exchange(false)) {
                write(kvstore::test::del(key(601)));
            }
            return std::pair(machine.ask(range), machine->revision());
        });
    }
    std::vector<std::string> paged(std::optional<StaleSource> stale = {}) {
        std::vector<std::string> keys;
        for (const Answer<ReadResult>& page : RangePages(*client, all, 0, stale)) {
            const auto found = page ? kvstore::test::keys_of(page->range) : std::vector{page.error().why};
            keys.insert(keys.end(), found.begin(), found.end());
        }
        return keys;
    }

    kvstore::test::Machine machine{options()};
    std::atomic<bool> deletes_once_pinned = false;
    test::LoopbackCluster cluster;
    std::unique_ptr<Client> client = kvstore::test::must(Client::open(cluster.options()));
    kvstore::Range all = kvstore::test::between("k", "l");
};

TEST_P(ClientTombstoneBisection, paging_skips_runs_of_deleted_keys_in_both_directions) {
    ASSERT_EQ(client->read_sync(all).status, kvstore::Status::too_large);
    EXPECT_EQ(paged(), (std::vector{key(300), key(601)}));
    EXPECT_EQ(paged(StaleSource{}), (std::vector{key(300), key(601)}));
    all.reverse = true;
    all.end = Bytes();
    EXPECT_EQ(paged(), (std::vector{key(601), key(300)}));
}

TEST_P(ClientTombstoneBisection, a_range_read_with_limit_1_returns_the_right_key_and_count_during_deletes) {
    deletes_once_pinned = true;
    all.limit = 1;
    std::promise<Answer<WholeRange>> promise;
    read_whole(*client, all, [&](Answer<WholeRange> read) { promise.set_value(std::move(read)); });
    const Answer<WholeRange> whole = promise.get_future().get();
    client->close();
    ASSERT_TRUE(whole) << whole.error().why;
    EXPECT_EQ(kvstore::test::keys_of(whole->range), std::vector{key(300)});
    EXPECT_FALSE(deletes_once_pinned);
    EXPECT_EQ(whole->range.total, 2U);
}

TEST_P(ClientTombstoneBisection, a_watch_on_a_range_with_many_deleted_keys_starts_at_the_current_revision) {
    WatchOptions watched;
    watched.begin = all.begin;
    watched.end = all.end;
    const Answer<Watcher> watcher = Watcher::open(*client, watched);
    ASSERT_TRUE(watcher) << watcher.error().why;
    EXPECT_EQ(watcher->revision(), machine->revision());
}

TEST_P(ClientTombstoneBisection, a_watch_on_an_empty_range_is_refused) {
    WatchOptions watched;
    watched.begin = bytes_of("job/5");
    watched.end = bytes_of("job/20");
    const Answer<Watcher> watcher = Watcher::open(*client, watched);
    ASSERT_FALSE(watcher);
    EXPECT_EQ(watcher.error().status, kvstore::Status::invalid);
}

INSTANTIATE_TEST_SUITE_P(Versions, ClientTombstoneBisection,
                         testing::Values(consensus::feature_version_tree, consensus::feature_version_live_scans));

// Returns the number of pages that PageRead tries until it finds the only key of a store, or 0 if it gives up. In that
// store, every other possible key is deleted, so a page succeeds only if it starts exactly at the key.
int pages_to_find(const Bytes& key, bool reverse) {
    PageRead read({.begin = {}, .end = Bytes(), .reverse = reverse});
    for (int pages = 0;;) {
        const kvstore::Range request = read.request();
        EXPECT_TRUE(kvstore::check_operation(request));
        const bool holds_key = kvstore::covers(request.begin, request.end, key);
        // In reverse, the request must not hold the smallest possible key behind `key`.
        Bytes next = key;
        key.size() < limits::tree_key_bytes_max ? next.push_back(0) : (void)++next.back();
        const bool starts_at_key = reverse ? !kvstore::covers(request.begin, request.end, next) : request.begin == key;
        ReadResult result;
        result.ok = request.count_only || (holds_key && starts_at_key);
        result.status = result.ok ? kvstore::Status::ok : kvstore::Status::too_large;
        result.revision = kvstore::Revision(1);
        result.range.count = holds_key ? 1 : 0;
        pages += request.count_only ? 0 : 1;
        if (read.take(result)) {
            return result.ok && result.range.count == 1 ? pages : 0;
        }
    }
}

TEST(ClientPageBisection, finds_any_key_within_a_bounded_number_of_page_reads) {
    std::vector<Bytes> keys{{0}, {0, 0}, {0xFF}, {0xFF, 0xFF, 0}, Bytes(limits::tree_key_bytes_max, 'k')};
    std::mt19937 random(1);
    while (keys.size() < 200) {
        Bytes& key = keys.emplace_back(1 + random() % 12);
        for (std::uint8_t& byte : key) {
            byte = std::array<std::uint8_t, 6>{0, 1, 0x7F, 0x80, 0xFE, 0xFF}.at(random() % 6);
        }
    }
    for (const Bytes& key : keys) {
        for (const bool reverse : {false, true}) {
            const int pages = pages_to_find(key, reverse);
            ASSERT_GT(pages, 0) << to_hex(key) << (reverse ? " in reverse" : "");
            ASSERT_LE(pages, key.size() <= 12 ? 5 : 14);
        }
    }
}

// A stale read trusts one replica, whose counts can be anything.
TEST(ClientPageBisection, terminates_whatever_counts_a_replica_returns) {
    std::mt19937 random(1);
    for (unsigned keys_one_in : {1U, 2U, 1'000'000U}) {
        PageRead read(kvstore::test::between("k", "l"));
        ReadResult result;
        bool is_final = false;
        for (int reads = 0; reads < 50'000 && !is_final; ++reads) {
            result = {};
            result.ok = read.request().count_only;
            result.status = result.ok ? kvstore::Status::ok : kvstore::Status::too_large;
            result.range.count = reads == 1 || random() % keys_one_in == 0 ? 1 : 0;
            is_final = read.take(result);
        }
        EXPECT_TRUE(is_final);
        EXPECT_EQ(result.status, kvstore::Status::too_large);
    }
}

}  // namespace
}  // namespace loyal::client
