// Reads of several pages beside writes and compactions. A real state machine serves them.
#include "client/recipes/range_reader.h"

#include <gtest/gtest.h>

#include <mutex>

#include "client/recipes/whole_range.h"
#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::client {
namespace {

using kvstore::Revision;
using kvstore::Status;

// The keys k0 to k7 take three pages.
class ClientRangeReader : public testing::Test {
 protected:
    using Keys = std::vector<std::string>;

    void SetUp() override {
        for (const std::string& key : all_keys) {
            write(kvstore::test::put(key, std::string(limits::range_bytes_max / 4, 'v')));
        }
        filled = revision();
        cluster.serve_ranges([this](const kvstore::Range& query) {
            const std::scoped_lock lock(mutex);
            const bool is_later_page = query.end == range.end && query.begin != range.begin;
            const bool is_current = query.revision.value_or(machine->revision()) == machine->revision();
            if (is_later_page && is_current && disturbances > 0) {
                --disturbances;
                disturb();
            }
            return std::pair(machine.ask(query), machine->revision());
        });
    }
    void write(const kvstore::Operation& operation) {
        const std::scoped_lock lock(mutex);
        ASSERT_EQ(machine.one(operation).status, Status::ok);
    }
    Revision revision() {
        const std::scoped_lock lock(mutex);
        return machine->revision();
    }
    // Removes a key of the first page and one of the last, and compacts if `compacts` is set.
    void disturb() {
        write(kvstore::test::put("other", "1"));
        (void)machine.one(kvstore::test::del("k0"));  // The keys may be gone already.
        (void)machine.one(kvstore::test::del("k7"));
        if (compacts) {
            write(kvstore::Compact{revision()});
        }
    }
    // Returns the keys of all pages, followed by the status if one fails.
    static Keys keys_in(RangePages pages) {
        Keys keys;
        for (const Answer<ReadResult>& page : pages) {
            keys.append_range(page ? kvstore::test::keys_of(page->range)
                                   : Keys{std::string(to_string(page.error().status))});
        }
        return keys;
    }
    Answer<WholeRange> whole(const kvstore::Range& query) {
        const auto promise = std::make_shared<std::promise<Answer<WholeRange>>>();
        read_whole(*client, query, [promise](Answer<WholeRange> read) { promise->set_value(std::move(read)); });
        return promise->get_future().get();
    }

    const Keys all_keys{"k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"};
    const Keys later_keys{"k1", "k2", "k3", "k4", "k5", "k6"};
    const kvstore::Range range = kvstore::test::between("k", "l");
    std::recursive_mutex mutex;
    kvstore::test::Machine machine{kvstore::test::two_clients()};
    Revision filled;
    std::atomic<int> disturbances = 0;  // How often a request for a later page is still preceded by disturb().
    std::atomic<bool> compacts = false;
    test::LoopbackCluster cluster;
    std::unique_ptr<Client> client = kvstore::test::must(Client::open(cluster.options()));
};

TEST_F(ClientRangeReader, every_page_names_the_revision_of_its_data) {
    disturbances = 1;
    for (const std::optional<Revision> requested : {std::optional<Revision>(), std::optional(filled)}) {
        kvstore::Range query = range;
        query.revision = requested;
        const Revision before = revision();
        RangePages pages(*client, query);
        Keys keys;
        for (const Answer<ReadResult>& page : pages) {
            ASSERT_TRUE(page) << page.error().why;
            EXPECT_EQ(page->revision, filled);
            keys.append_range(kvstore::test::keys_of(page->range));
        }
        EXPECT_EQ(keys, all_keys);
        EXPECT_EQ(pages.revision(), filled);
        EXPECT_EQ(pages.store_revision(), before);
        EXPECT_GT(revision(), filled);
    }
}

TEST_F(ClientRangeReader, a_time_in_the_future_and_a_stale_read_also_give_one_revision) {
    kvstore::Range future = range;
    future.at = consensus::Hlc(4'000'000'000'000, 0);
    disturbances = 1;
    EXPECT_EQ(keys_in(RangePages(*client, future)), all_keys);
    write(kvstore::test::put("k7", "again"));
    disturbances = 1;
    EXPECT_EQ(keys_in(RangePages(*client, range, 0, StaleSource{})).back(), "k7");
    EXPECT_EQ(disturbances, 0);
}

TEST_F(ClientRangeReader, the_smaller_of_the_two_limits_applies_to_all_pages) {
    for (const auto& [of_range, of_pages, count] :
         {std::tuple(2U, 0U, 2), {5, 0, 5}, {5, 4, 4}, {4, 5, 4}, {9, 0, 8}}) {
        kvstore::Range query = range;
        query.limit = of_range;
        EXPECT_EQ(keys_in(RangePages(*client, query, of_pages)), Keys(all_keys.begin(), all_keys.begin() + count));
    }
}

TEST_F(ClientRangeReader, a_compaction_fails_a_snapshot_that_has_delivered_a_page) {
    compacts = true;
    disturbances = 1;
    EXPECT_EQ(keys_in(RangePages(*client, range)), (Keys{"k0", "k1", "k2", std::string(to_string(Status::compacted))}));
}

TEST_F(ClientRangeReader, pages_at_the_latest_revision_survive_a_compaction) {
    compacts = true;
    disturbances = 1;
    EXPECT_EQ(keys_in(RangePages(*client, range, 0, {}, {}, PageRevisions::latest)),
              Keys(all_keys.begin(), all_keys.end() - 1));
}

TEST_F(ClientRangeReader, a_list_of_the_current_keys_starts_again_after_a_compaction) {
    compacts = true;
    disturbances = 3;
    const Answer<WholeRange> list = whole(range);
    ASSERT_TRUE(list) << list.error().why;
    EXPECT_EQ(disturbances, 0);
    EXPECT_EQ(kvstore::test::keys_of(list->range), later_keys);
    EXPECT_EQ(list->range.total, later_keys.size());
    EXPECT_EQ(list->revision, revision());
}

TEST_F(ClientRangeReader, a_sorted_list_starts_again_after_a_compaction) {
    compacts = true;
    disturbances = 1;
    kvstore::Range sorted = range;
    sorted.selection = kvstore::Selection{.order = kvstore::SortBy::modified};
    const Answer<WholeRange> list = whole(sorted);
    ASSERT_TRUE(list) << list.error().why;
    EXPECT_EQ(kvstore::test::keys_of(list->range), later_keys);
    EXPECT_EQ(list->revision, revision());
}

TEST_F(ClientRangeReader, a_list_at_a_given_revision_fails_as_compacted) {
    compacts = true;
    disturbances = 1;
    kvstore::Range past = range;
    past.revision = filled;
    const Answer<WholeRange> list = whole(past);
    ASSERT_FALSE(list);
    EXPECT_EQ(list.error().status, Status::compacted);
}

TEST_F(ClientRangeReader, a_list_that_is_always_interrupted_ends_with_a_failure_that_may_be_retried) {
    compacts = true;
    disturbances = 100;
    const Answer<WholeRange> list = whole(range);
    ASSERT_FALSE(list);
    EXPECT_EQ(list.error().verdict, Verdict::not_applied);
    EXPECT_EQ(list.error().status, Status::exhausted);
    EXPECT_EQ(disturbances, 100 - 1 - RangeReader::restarts_max);
}

}  // namespace
}  // namespace loyal::client
