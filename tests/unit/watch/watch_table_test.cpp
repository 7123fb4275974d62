// The book of a client against words of replicas that the test makes up.
#include "client/watch_table.h"

#include <gtest/gtest.h>

#include "tests/unit/watch/watch_world.h"

namespace loyal::client {
namespace {

using consensus::ReplicaIndex;
using kvstore::Change;
using kvstore::ChangeId;
using kvstore::Revision;
using wire::end_of;

constexpr WatchId the_watch{1};

class ClientWatchTableTest : public testing::Test {
 protected:
    ClientWatchTableTest() {
        for (int i = 0; i < 12; ++i) {
            log.change(i % 3 == 2 ? "other" : "key", "v" + std::to_string(i));
            log.block();
        }
        changes = log.all();
        for (Change& change : changes) {
            change.previous.reset();
        }
    }

    void begin(Revision from, WatchBounds bounds = {}, bool prompt = false) {
        book.emplace(consensus::Quorum::of(consensus::FaultModel::byzantine, 4), bounds);
        for (std::uint16_t i = 0; i < 4; ++i) {
            book->connected(ReplicaIndex(i), now);
        }
        WatchOptions options;
        options.begin = bytes_of("key");
        options.from = from;
        options.progress_ms = prompt ? 1 : progress_ms;
        options.prompt = prompt;
        book->add(the_watch, options, [this](const WatchNews& news) { hear(news); }, now);
        take();
    }
    void hear(const WatchNews& news) {
        all_news.push_back(news);
        told.insert(told.end(), news.changes.begin(), news.changes.end());
    }
    // What the book sends and tells.
    void take() {
        book->deliver_news();
        for (Outgoing& out : book->take_outgoing()) {
            if (const auto* asked = std::get_if<wire::Watch>(&out.message)) {
                asking[out.to.value] = *asked;
                ++askings;
            } else if (std::holds_alternative<wire::Unwatch>(out.message)) {
                ++unwatches;
            }
        }
    }
    // Honest events of (after, upto].
    [[nodiscard]] wire::WatchEvents events(std::uint16_t replica, std::uint64_t after, std::uint64_t upto) {
        wire::WatchEvents message;
        message.id = the_watch;
        message.nonce = asking[replica].nonce;
        message.number = ++numbers[replica];
        message.after = end_of(Revision(after));
        message.upto = end_of(Revision(upto));
        message.live = true;
        for (const Change& change : changes) {
            if (change.key == bytes_of("key") && change.now.id > message.after && change.now.id <= message.upto) {
                message.changes.push_back(change);
            }
        }
        return message;
    }
    template <class Message>
    void say(std::uint16_t replica, const Message& message) {
        book->receive(ReplicaIndex(replica), message, now);
        take();
    }
    void pass(std::uint64_t ms) {
        for (std::uint64_t until = now + ms; now < until;) {
            now += 10;
            book->tick(now);
            take();
        }
    }
    [[nodiscard]] std::vector<Revision> revisions() const {
        std::vector<Revision> found;
        for (const Change& change : told) {
            found.push_back(change.now.id.revision);
        }
        return found;
    }
    [[nodiscard]] static std::vector<Revision> list(std::initializer_list<std::uint64_t> numbers) {
        std::vector<Revision> found;
        for (const std::uint64_t number : numbers) {
            found.emplace_back(number);
        }
        return found;
    }

    test::Committed log;
    std::vector<Change> changes;
    std::optional<WatchTable> book;
    std::uint64_t now = 1'000, progress_ms = 0;
    std::map<std::uint16_t, wire::Watch> asking;
    std::map<std::uint16_t, std::uint64_t> numbers;
    std::size_t askings = 0, unwatches = 0;
    std::vector<WatchNews> all_news;
    std::vector<Change> told;
};

TEST_F(ClientWatchTableTest, a_watch_that_wants_every_progress_update_is_notified_once_f_plus_one_replicas_report_one) {
    begin(Revision(3), {}, true);
    say(0, events(0, 2, 2));
    say(1, events(1, 2, 2));
    say(0, wire::WatchProgress{end_of(Revision(1'000)), 1});
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
    say(1, wire::WatchProgress{end_of(Revision(3)), 1});
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::progress);
    EXPECT_EQ(all_news.back().revision, Revision(3));
    book->remove(the_watch);
    say(1, wire::WatchProgress{end_of(Revision(4)), 1});
    EXPECT_EQ(all_news.size(), 2U);
}

TEST_F(ClientWatchTableTest, a_requested_progress_notification_is_delivered_once_f_plus_one_replicas_report_progress) {
    progress_ms = 100;
    begin(Revision(3));
    book->await_progress(the_watch, Revision(3));
    say(0, events(0, 2, 3));
    say(0, wire::WatchProgress{end_of(Revision(1'000)), 1});
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
    say(1, events(1, 2, 3));
    EXPECT_EQ(all_news.back().revision, Revision(3));
    say(1, wire::WatchProgress{end_of(Revision(20)), 1});
    EXPECT_EQ(all_news.back().revision, Revision(3));  // Nothing is awaited.
    book->await_progress(the_watch, Revision(30));
    take();
    EXPECT_EQ(all_news.back().revision, Revision(20));
    say(1, wire::WatchProgress{end_of(Revision(30)), 1});
    EXPECT_EQ(all_news.back().revision, Revision(30));
}

TEST_F(ClientWatchTableTest,
       a_watch_that_wants_every_progress_update_is_reported_as_lagging_after_two_replicas_reconnect) {
    begin(Revision(3), {}, true);
    for (const ReplicaIndex replica : {ReplicaIndex(0), ReplicaIndex(0), ReplicaIndex(1)}) {
        EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
        book->disconnected(replica);
        book->connected(replica, now);
        take();
    }
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::behind);
}

TEST_F(ClientWatchTableTest, a_change_is_delivered_only_after_f_plus_one_replicas_report_it) {
    begin(Revision(1));
    ASSERT_EQ(askings, 4U);
    EXPECT_EQ(asking[2].after, end_of(Revision(0)));
    say(0, events(0, 0, 5));
    EXPECT_TRUE(told.empty());
    say(3, events(3, 0, 4));
    EXPECT_EQ(revisions(), list({1, 2, 4}));
    say(3, events(3, 4, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
    say(1, events(1, 0, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8}));
}

TEST_F(ClientWatchTableTest, a_forged_change_is_never_delivered_and_delays_nothing) {
    begin(Revision(1));
    wire::WatchEvents lie = events(0, 0, 8);
    lie.changes[0].now.value = bytes_of("forged");
    lie.changes.erase(lie.changes.begin() + 1);
    say(0, lie);
    wire::WatchProgress far{end_of(Revision(1'000'000)), numbers[0]};
    say(0, far);  // "nothing else comes for long"
    say(1, events(1, 0, 8));
    EXPECT_TRUE(told.empty());
    say(2, events(2, 0, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8}));
    EXPECT_EQ(told[0].now.value, bytes_of("v0"));
}

TEST_F(ClientWatchTableTest, the_client_requests_lost_events_again_starting_after_the_last_delivered_revision) {
    begin(Revision(1));
    say(0, events(0, 0, 2));
    say(1, events(1, 0, 2));
    (void)events(0, 2, 4);  // lost
    say(0, events(0, 4, 5));
    EXPECT_EQ(revisions(), list({1, 2}));
    const std::size_t before = askings;
    pass(200);
    EXPECT_EQ(askings, before + 1);
    EXPECT_EQ(asking[0].after, end_of(Revision(2)));
    say(0, events(0, 2, 8));
    say(1, events(1, 2, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8}));
}

TEST_F(ClientWatchTableTest, duplicate_and_reordered_messages_change_nothing) {
    begin(Revision(1));
    const auto first = events(0, 0, 2);
    const auto second = events(0, 2, 5);
    say(0, first);
    say(0, second);
    say(0, first);
    say(0, second);
    say(1, events(1, 0, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
    say(1, events(1, 1, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
}

TEST_F(ClientWatchTableTest, a_progress_notification_that_overtakes_earlier_events_does_not_make_the_client_skip_them) {
    begin(Revision(4));
    say(0, events(0, 3, 3));
    say(1, events(1, 3, 3));
    const auto missed = events(0, 3, 4);
    say(0, wire::WatchProgress{end_of(Revision(6)), numbers[0]});  // overtakes it
    say(1, wire::WatchProgress{end_of(Revision(3)), numbers[1]});
    pass(50);
    say(0, missed);
    say(1, events(1, 3, 4));
    EXPECT_EQ(revisions(), list({4}));
    // Another one is lost for good: only the count shows it.
    (void)events(0, 4, 5);
    const std::size_t before = askings;
    say(0, wire::WatchProgress{end_of(Revision(6)), numbers[0]});
    pass(300);
    EXPECT_EQ(askings, before + 1);
    EXPECT_EQ(asking[0].after, end_of(Revision(4)));
}

TEST_F(ClientWatchTableTest, the_client_skips_no_event_if_replicas_report_progress_and_then_revert_to_an_older_state) {
    begin(Revision(4));
    for (std::uint16_t replica = 0; replica < 2; ++replica) {
        say(replica, wire::WatchProgress{end_of(Revision(9)), numbers[replica]});  // for other watches
        say(replica, events(replica, 3, 3));                                       // from the rebuilt state
    }
    say(1, wire::WatchProgress{end_of(Revision(3)), numbers[1]});
    say(0, events(0, 3, 10));
    say(1, events(1, 3, 10));
    EXPECT_EQ(revisions(), list({4, 5, 7, 8, 10}));
}

TEST_F(ClientWatchTableTest, a_watch_resumes_from_the_highest_revision_that_f_plus_one_replicas_reported_as_progress) {
    begin(Revision(1));
    for (std::uint16_t replica = 0; replica < 3; ++replica) {
        say(replica, events(replica, 0, 2));
    }
    say(0, wire::WatchProgress{end_of(Revision(90)), numbers[0]});
    say(1, wire::WatchProgress{end_of(Revision(60)), numbers[1]});
    book->disconnected(ReplicaIndex(3));
    book->connected(ReplicaIndex(3), now);
    take();
    EXPECT_EQ(asking[3].after, end_of(Revision(60)));  // what one alone says counts for nothing
}

TEST_F(ClientWatchTableTest, a_watch_is_cancelled_with_a_resume_revision_only_after_enough_replicas_report_compaction) {
    begin(Revision(1));
    const auto compacted = [this](std::uint16_t replica, std::uint64_t oldest) {
        return wire::WatchEnd{the_watch, asking[replica].nonce, ++numbers[replica], wire::WatchEndReason::compacted,
                              Revision(oldest)};
    };
    say(0, compacted(0, 1'000'000));
    pass(2'000);
    say(1, compacted(1, 7));
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
    say(2, compacted(2, 8));
    ASSERT_EQ(all_news.back().kind, WatchNews::Kind::ended);
    EXPECT_EQ(all_news.back().ending, WatchNews::Ending::compacted);
    EXPECT_EQ(all_news.back().revision, Revision(9));  // the w-th highest is an honest one's, or below
    EXPECT_EQ(book->size(), 0U);
}

TEST_F(ClientWatchTableTest, a_watch_is_cancelled_if_its_partly_received_revision_is_compacted) {
    begin(Revision(1));
    for (std::uint16_t replica = 0; replica < 3; ++replica) {
        wire::WatchEvents part = events(replica, 0, 1);
        part.upto = {Revision(1), 0};
        part.live = false;
        say(replica, part);
    }
    for (std::uint16_t replica = 0; replica < 3; ++replica) {
        say(replica, wire::WatchEnd{the_watch, asking[replica].nonce, ++numbers[replica],
                                    wire::WatchEndReason::compacted, Revision(1)});
    }
    ASSERT_EQ(all_news.back().kind, WatchNews::Kind::ended);
    EXPECT_EQ(all_news.back().ending, WatchNews::Ending::compacted);
    EXPECT_EQ(all_news.back().revision, Revision(2));
}

TEST_F(ClientWatchTableTest, compaction_on_one_replica_does_not_cancel_a_watch_that_other_replicas_serve) {
    begin(Revision(1));
    say(0, wire::WatchEnd{the_watch, asking[0].nonce, ++numbers[0], wire::WatchEndReason::compacted, Revision(3)});
    say(1, events(1, 0, 5));
    say(2, events(2, 0, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
    pass(6'000);
    EXPECT_EQ(asking[0].after, end_of(Revision(5)));  // it is asked again from where it can go on
    say(0, events(0, 5, 8));
    say(1, events(1, 5, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8}));
}

// C6: from what each has executed so far. Whoever owns the book finds out.
TEST_F(ClientWatchTableTest,
       permission_errors_from_f_plus_one_replicas_trigger_a_recheck_without_cancelling_the_watch) {
    begin(Revision(1));
    const auto denied = [this](std::uint16_t replica) {
        return wire::WatchEnd{the_watch, asking[replica].nonce, ++numbers[replica], wire::WatchEndReason::denied, {}};
    };
    say(3, denied(3));
    EXPECT_TRUE(book->take_denied().empty());
    say(2, denied(2));
    EXPECT_EQ(book->take_denied(), std::vector{the_watch});
    say(1, denied(1));
    EXPECT_TRUE(book->take_denied().empty()) << "asked once at a time";
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
    book->allowed(the_watch);
    pass(6'000);
    say(2, events(2, 0, 5));
    say(3, events(3, 0, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
}

TEST_F(ClientWatchTableTest, a_watch_is_cancelled_for_too_many_watches_only_if_a_quorum_reports_that_error) {
    begin(Revision(1));
    const auto full = [this](std::uint16_t replica) {
        return wire::WatchEnd{the_watch, asking[replica].nonce, ++numbers[replica], wire::WatchEndReason::too_many, {}};
    };
    say(3, full(3));
    say(2, full(2));
    EXPECT_EQ(all_news.back().kind, WatchNews::Kind::started);
    say(1, full(1));
    EXPECT_EQ(all_news.back().ending, WatchNews::Ending::too_many);
}

TEST_F(ClientWatchTableTest, forged_changes_take_bounded_memory_and_honest_ones_still_arrive) {
    WatchBounds bounds;
    bounds.ahead_bytes = 10'000;
    begin(Revision(1), bounds);
    for (std::uint64_t i = 0; i < 1'000; ++i) {
        wire::WatchEvents junk = events(0, 0, 0);
        junk.after = end_of(Revision(100 + i));
        junk.upto = end_of(Revision(101 + i));
        if (i == 0) {
            junk.after = end_of(Revision(0));
        }
        Change change = changes.front();
        change.now.id = {Revision(101 + i), 0};
        change.now.value.assign(1'000, 'j');
        junk.changes = {change};
        say(0, junk);
        EXPECT_LE(book->ahead_bytes(ReplicaIndex(0)), bounds.ahead_bytes);
    }
    EXPECT_EQ(unwatches, 1U);  // it was told to stop
    say(1, events(1, 0, 12));
    say(2, events(2, 0, 12));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8, 10, 11}));
}

TEST_F(ClientWatchTableTest,
       the_client_unsubscribes_from_a_replica_far_ahead_and_resubscribes_once_the_others_catch_up) {
    WatchBounds bounds;
    bounds.ahead_bytes = 2 * sizeof(Change) + 100;  // two changes
    begin(Revision(1), bounds);
    say(0, events(0, 0, 12));
    EXPECT_GT(unwatches, 0U);
    say(1, events(1, 0, 2));
    say(1, events(1, 2, 4));
    pass(500);
    EXPECT_EQ(asking[0].after, (ChangeId{Revision(2), 0}));  // what both told
    wire::WatchEvents from_there = events(0, 2, 5);
    from_there.after = asking[0].after;
    say(0, from_there);
    say(1, events(1, 4, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
}

// f replicas are silent, and each of the others starts with another watch, whose changes fill its buffer.
TEST_F(ClientWatchTableTest, watches_do_not_deadlock_when_the_per_replica_event_buffers_are_full) {
    for (const std::size_t n : {4U, 7U, 10U}) {
        const auto quorum = consensus::Quorum::of(consensus::FaultModel::byzantine, n);
        const std::size_t count = n - quorum.f;
        WatchBounds bounds;
        bounds.ahead_bytes = 2 * sizeof(Change) + 100;  // two changes
        WatchTable table(quorum, bounds);
        std::size_t delivered = 0;
        for (std::uint16_t i = 0; i < count; ++i) {
            table.connected(ReplicaIndex(i), now);
        }
        for (std::uint64_t id = 0; id < count; ++id) {
            WatchOptions options;
            options.begin = bytes_of("key");
            options.from = Revision(1);
            table.add(WatchId(id), options, [&](const WatchNews& news) { delivered += news.changes.size(); }, now);
        }
        numbers.clear();
        for (int round = 0; round < 1'000; ++round) {
            std::vector<Outgoing> requests = table.take_outgoing();
            std::erase_if(requests,
                          [](const Outgoing& out) { return !std::holds_alternative<wire::Watch>(out.message); });
            std::ranges::stable_sort(requests, {}, [&](const Outgoing& out) {
                return (std::get<wire::Watch>(out.message).id.value + count - out.to.value) % count;
            });
            for (const Outgoing& out : requests) {
                asking[out.to.value] = std::get<wire::Watch>(out.message);
                wire::WatchEvents message = events(out.to.value, 0, 12);
                message.id = asking[out.to.value].id;
                table.receive(out.to, message, now);
                EXPECT_LE(table.ahead_bytes(out.to), quorum.f * bounds.ahead_bytes);
            }
            table.tick(now += 500);
            table.deliver_news();
        }
        EXPECT_EQ(delivered, 8 * count) << n << " replicas";
    }
}

TEST_F(ClientWatchTableTest,
       the_client_resubscribes_with_backoff_to_a_replica_whose_events_always_overflow_its_buffer) {
    WatchBounds bounds;
    bounds.ahead_bytes = 1;
    begin(Revision(1), bounds);
    std::size_t answers = 0;
    for (std::uint64_t nonce = 0; now < 20'000; pass(10)) {
        if (std::exchange(nonce, asking[0].nonce) != asking[0].nonce) {
            say(0, events(0, 0, 12));
            ++answers;
        }
    }
    EXPECT_GE(answers, 3U);
    EXPECT_LE(answers, 10U);
}

TEST_F(ClientWatchTableTest, the_client_resends_a_watch_request_with_backoff_to_a_replica_that_never_responds) {
    begin(Revision(1));
    for (int i = 0; i < 60; ++i) {
        pass(1'000);
        for (std::uint16_t replica = 1; replica < 4; ++replica) {
            if (numbers[replica] == 0) {
                say(replica, events(replica, 0, 12));
            }
            say(replica, wire::WatchProgress{end_of(Revision(12)), numbers[replica]});
        }
    }
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8, 10, 11}));
    EXPECT_GT(askings, 6U);
    EXPECT_LT(askings, 12U);
}

TEST_F(ClientWatchTableTest, an_event_reported_by_a_single_replica_is_delivered_in_crash_fault_mode) {
    book.emplace(consensus::Quorum::of(consensus::FaultModel::crash, 3), WatchBounds{});
    for (std::uint16_t i = 0; i < 3; ++i) {
        book->connected(ReplicaIndex(i), now);
    }
    WatchOptions options;
    options.begin = bytes_of("key");
    options.from = Revision(1);
    book->add(the_watch, options, [this](const WatchNews& news) { hear(news); }, now);
    take();
    say(2, events(2, 0, 5));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5}));
    say(0, events(0, 0, 8));
    EXPECT_EQ(revisions(), list({1, 2, 4, 5, 7, 8}));
}

TEST_F(ClientWatchTableTest, a_watch_can_be_cancelled_from_inside_its_own_callback) {
    begin(Revision(1));
    book->remove(the_watch);
    WatchOptions options;
    options.begin = bytes_of("key");
    options.from = Revision(1);
    std::size_t heard = 0;
    book->add(
        the_watch, options,
        [&](const WatchNews&) {
            ++heard;
            book->remove(the_watch);
        },
        now);
    take();
    EXPECT_EQ(heard, 1U);
    EXPECT_EQ(book->size(), 0U);
}

}  // namespace
}  // namespace loyal::client
