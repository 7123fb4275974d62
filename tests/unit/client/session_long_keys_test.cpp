// How a session sends keys of more than 480 bytes in each state format (client/long_keys.h).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;

class ClientLongKeys : public testing::Test {
 protected:
    ClientLongKeys() {
        cluster.membership.first_state_format = consensus::StateFormat::linked_tables;
        cluster.connect_all();
    }

    // Answers the only envelope that was sent, and returns its operations.
    Bytes answer(kvstore::Status status) {
        const auto sent = cluster.take_envelopes();
        EXPECT_EQ(sent.size(), 1U);
        const consensus::Envelope& envelope = sent.at(0).second;
        cluster.reply_all_operations(0, envelope, status);
        cluster.reply_all_operations(1, envelope, status);
        return {envelope.operations.begin(), envelope.operations.end()};
    }
    void watch(std::optional<Bytes> end) {
        WatchOptions options;
        options.begin = bytes_of(key);
        options.end = std::move(end);
        options.from = kvstore::Revision(3);
        cluster.session.watch(WatchId(1), options, cluster.now_ms, [this](const WatchNews& told) { news = told; });
    }
    wire::Watch sent_watch() { return std::get<wire::Watch>(cluster.take().at(0).message); }
    void convert() { cluster.membership.first_state_format = consensus::StateFormat::tree; }

    const std::string key = std::string(limits::key_bytes_max + 1, 'k');
    const Bytes next_short_key = bytes_of(std::string(limits::key_bytes_max - 1, 'k') + 'l');
    const testing::Matcher<std::string> names_limit_and_remedy =
        testing::AllOf(testing::HasSubstr("at most 480"), testing::HasSubstr("loyal members set state_format=3"));
    ScriptedCluster cluster;
    WatchNews news;
};

TEST_F(ClientLongKeys, a_key_too_long_for_the_old_state_format_fails_with_an_error_naming_the_limit_and_a_fix) {
    cluster.write(put(key));
    answer(kvstore::Status::invalid);
    EXPECT_EQ(cluster.writes[0].value().certainty, Certainty::not_applied);
    EXPECT_FALSE(cluster.writes[0]->malformed);
    EXPECT_THAT(cluster.writes[0]->why, names_limit_and_remedy);

    cluster.read(key_range(key));
    answer(kvstore::Status::invalid);
    EXPECT_EQ(cluster.reads[0].value().status, kvstore::Status::invalid);
    EXPECT_THAT(cluster.reads[0]->why, names_limit_and_remedy);

    watch({});
    answer(kvstore::Status::invalid);
    EXPECT_EQ(news.ending, WatchNews::Ending::invalid);
    EXPECT_THAT(news.why, names_limit_and_remedy);
}

TEST_F(ClientLongKeys, a_write_whose_key_is_too_long_for_the_old_state_format_is_not_batched_with_others) {
    ScriptedCluster unconnected;
    unconnected.membership.first_state_format = consensus::StateFormat::linked_tables;
    unconnected.write(put("a"));
    unconnected.write(put(key));
    unconnected.write(put("b"));
    unconnected.connect_all();
    EXPECT_EQ(unconnected.take_envelopes().at(0).second.count, 1U);
}

TEST_F(ClientLongKeys, a_range_delete_is_retried_with_shorter_boundary_keys_if_the_old_state_format_rejects_it) {
    const kvstore::Delete erase{bytes_of(key), Bytes{'z'}};
    cluster.write(erase);
    EXPECT_EQ(answer(kvstore::Status::invalid), kvstore::encode_operation(erase));
    EXPECT_EQ(answer(kvstore::Status::ok), kvstore::encode_operation(kvstore::Delete{next_short_key, Bytes{'z'}}));
    EXPECT_EQ(cluster.writes[0].value().certainty, Certainty::done);
}

TEST_F(ClientLongKeys, reads_and_watches_stop_shortening_range_bounds_after_a_state_format_upgrade) {
    cluster.read(kvstore::Range{bytes_of(key), Bytes{'z'}});
    EXPECT_EQ(std::get<kvstore::Range>(cluster.take_reads().at(0).second.query).begin, next_short_key);
    watch(Bytes{'z'});
    EXPECT_EQ(sent_watch().begin, next_short_key);

    convert();
    cluster.session.enter_epoch(cluster.now_ms);
    cluster.connect(0);
    const auto sent = cluster.take();
    ASSERT_EQ(sent.size(), 2U);
    EXPECT_EQ(std::get<kvstore::Range>(std::get<wire::Read>(sent[0].message).query).begin, bytes_of(key));
    EXPECT_EQ(std::get<wire::Watch>(sent[1].message).begin, bytes_of(key));
}

TEST_F(ClientLongKeys, a_pending_watch_on_a_long_key_starts_after_a_state_format_upgrade) {
    watch({});
    convert();
    answer(kvstore::Status::ok);
    const wire::Watch sent = sent_watch();
    EXPECT_EQ(sent.begin, bytes_of(key));
    EXPECT_EQ(sent.after, wire::end_of(kvstore::Revision(2)));
}

}  // namespace
}  // namespace loyal::client
