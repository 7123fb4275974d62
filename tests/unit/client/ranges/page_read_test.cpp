// Paged reads across more deleted keys than one read may scan. A real state machine with a small work limit serves
// them.
#include "client/recipes/page_read.h"

#include <gtest/gtest.h>

#include <map>
#include <mutex>

#include "client/recipes/range_pages.h"
#include "client/recipes/whole_range.h"
#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::client {
namespace {

namespace store = kvstore::test;
using Keys = std::vector<std::string>;

// The keys 300 and 601 are live. Before, between and behind them are 300 deleted keys each.
class ClientPagingOverTombstones : public testing::Test {
 protected:
    static kvstore::StateMachineOptions options() {
        kvstore::StateMachineOptions made = store::two_clients();
        made.work_limits = {64, 100, 5'000};
        return made;
    }
    static std::string key(int number) { return "k" + std::to_string(1'000 + number); }

    void SetUp() override {
        for (int number = 0; number < 902; ++number) {
            ASSERT_EQ(machine.one(store::put(key(number), "v")).status, kvstore::Status::ok);
            if (number != 300 && number != 601) {
                ASSERT_EQ(machine.one(store::del(key(number))).status, kvstore::Status::ok);
            }
        }
        cluster.serve_ranges([this](kvstore::Range range) {
            if (range.revision && deletes_once_pinned.exchange(false)) {
                (void)machine.one(store::del(key(300)));
                (void)machine.one(store::del(key(601)));
            }
            if (deletes_once_pinned && !tests_format_2()) {
                range.limit = 1;  // Format 3 would return both keys at once, so that no read is pinned.
            }
            return std::pair(machine.ask(range), machine->revision());
        });
    }
    Keys paged(const kvstore::Range& range, std::optional<StaleSource> stale = {}) {
        Keys keys;
        for (const Answer<ReadResult>& page : RangePages(*client, range, 0, stale)) {
            const Keys found = page ? store::keys_of(page->range) : Keys{page.error().why};
            keys.insert(keys.end(), found.begin(), found.end());
        }
        return keys;
    }

    store::Machine machine{options()};
    std::atomic<bool> deletes_once_pinned = false;
    test::LoopbackCluster cluster;
    std::unique_ptr<Client> client = store::must(Client::open(cluster.options()));
    kvstore::Range all = store::between("k", "l");
};

TEST_F(ClientPagingOverTombstones, paging_skips_runs_of_deleted_keys_in_both_directions) {
    // Format 3 skips deleted keys.
    ASSERT_EQ(client->read_sync(all).status, tests_format_2() ? kvstore::Status::too_large : kvstore::Status::ok);
    EXPECT_EQ(paged(all), (Keys{key(300), key(601)}));
    EXPECT_EQ(paged(all, StaleSource{}), (Keys{key(300), key(601)}));
    EXPECT_EQ(paged(store::between(key(0), key(300))), Keys{});
    all.reverse = true;
    EXPECT_EQ(paged(all), (Keys{key(601), key(300)}));
}

TEST_F(ClientPagingOverTombstones, a_paged_range_read_returns_the_keys_of_one_revision_despite_concurrent_deletes) {
    const kvstore::Revision before = machine->revision();
    deletes_once_pinned = true;
    std::promise<Answer<WholeRange>> promise;
    read_whole(*client, all, [&](Answer<WholeRange> read) { promise.set_value(std::move(read)); });
    const Answer<WholeRange> whole = promise.get_future().get();
    client->close();
    ASSERT_TRUE(whole) << whole.error().why;
    EXPECT_FALSE(deletes_once_pinned);
    EXPECT_EQ(store::keys_of(whole->range), (Keys{key(300), key(601)}));
    EXPECT_EQ(whole->revision, before);
}

TEST_F(ClientPagingOverTombstones, a_page_read_fails_if_even_one_key_is_too_large) {
    cluster.serve_ranges([](const kvstore::Range& range) {
        kvstore::RangeResult one;
        one.count = 1;
        return std::pair(range.count_only ? kvstore::QueryAnswer{kvstore::Status::ok, encode_range_result(one)}
                                          : kvstore::QueryAnswer{kvstore::Status::too_large, kvstore::encode_count(1)},
                         kvstore::Revision(1));
    });
    EXPECT_EQ(read_page_sync(*client, all).status, kvstore::Status::too_large);
}

TEST(ClientFullRangeRead, a_list_of_several_pages_reads_each_key_once_at_one_revision) {
    store::Machine machine{store::two_clients()};
    const std::string value(limits::range_bytes_max / 4, 'v');  // Three fit into a page.
    for (const char* key : {"k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"}) {
        ASSERT_EQ(machine.one(store::put(key, value)).status, kvstore::Status::ok);
    }
    std::mutex mutex;
    std::map<Bytes, std::size_t> pages;  // The number of keys that each distinct query returned.
    test::LoopbackCluster cluster;
    cluster.serve_ranges([&](const kvstore::Range& range) {
        const std::lock_guard lock(mutex);
        const kvstore::QueryAnswer answer = machine.ask(range);
        pages[kvstore::encode_query(range)] = store::must(kvstore::decode_range_result(answer.result)).items.size();
        const bool is_continuation = range.end && (range.begin != bytes_of("k") || range.end != bytes_of("l"));
        EXPECT_TRUE(!is_continuation || range.revision == machine->revision());
        return std::pair(answer, machine->revision());
    });
    for (const bool reverse : {false, true}) {
        for (const std::uint32_t limit : {0U, 4U, 6U, 8U, 9U}) {
            kvstore::Range range = store::between("k", "l");
            range.limit = limit;
            range.reverse = reverse;
            Keys expected;
            for (std::uint32_t i = 0; i < 8 && (limit == 0 || i < limit); ++i) {
                expected.push_back("k" + std::to_string(reverse ? 7 - i : i));
            }
            const auto client = store::must(Client::open(cluster.options()));
            std::promise<Answer<WholeRange>> promise;
            read_whole(*client, range, [&](Answer<WholeRange> read) { promise.set_value(std::move(read)); });
            const Answer<WholeRange> whole = promise.get_future().get();
            client->close();
            ASSERT_TRUE(whole) << whole.error().why;
            EXPECT_EQ(store::keys_of(whole->range), expected);
            EXPECT_EQ(whole->range.total, 8U);
            EXPECT_EQ(whole->range.more, expected.size() < 8);
            if (!reverse && limit == 0) {  // Later lists can overlap with the late requests of earlier ones.
                const std::lock_guard lock(mutex);
                std::size_t keys = 0;
                for (const auto& [query, count] : pages) {
                    keys += count;
                }
                EXPECT_EQ(keys, 8U);
            }
        }
    }
}

// A stale read trusts one replica, which can claim that the run of deleted keys never ends.
TEST(ClientPagedRead, fails_instead_of_looping_if_a_replica_reports_an_endless_run_of_deleted_keys) {
    PageRead read(store::between("k", "l"));
    ReadResult result;
    bool is_final = false;
    for (int reads = 0; reads < 200'000 && !is_final; ++reads) {
        result = {};
        result.ok = read.request().count_only;
        result.status = result.ok ? kvstore::Status::ok : kvstore::Status::too_large;
        if (result.ok) {
            result.range.more = true;
            result.range.items.emplace_back().key = bytes_of("k" + std::to_string(1'000'000 + reads));
        }
        is_final = read.take(result);
    }
    EXPECT_TRUE(is_final);
    EXPECT_EQ(result.status, kvstore::Status::too_large);
}

}  // namespace
}  // namespace loyal::client
