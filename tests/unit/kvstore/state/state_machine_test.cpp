#include "kvstore/state/machine/state_machine.h"

#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "base/limits.h"
#include "kvstore/operation/envelope_cost.h"
#include "tests/unit/kvstore/state/due_time.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::between;
using test::cas;
using test::client_of;
using test::del;
using test::envelope_of;
using test::get;
using test::keys_of;
using test::Machine;
using test::must;
using test::put;
using test::Submission;

using Keys = std::vector<std::string>;

TEST(StateMachine, begins_empty_at_genesis) {
    Machine machine;
    EXPECT_EQ(machine->executed(), consensus::Height(0));
    EXPECT_EQ(machine->revision(), Revision(0));
    EXPECT_EQ(machine->recent_digests(), (std::vector{std::pair(consensus::Height(0), crypto::Digest{})}));
    EXPECT_FALSE(machine->freeze());
    EXPECT_EQ(machine.value("k"), std::nullopt);
}

TEST(StateMachine, a_put_creates_and_then_changes_a_key) {
    Machine machine;
    EXPECT_EQ(machine.one(put("k", "1")).revision, Revision(1));
    EXPECT_EQ(machine.one(put("other", "x")).revision, Revision(2));
    const auto outcome = machine.one(put("k", "2"));
    EXPECT_EQ(outcome.status, Status::ok);
    EXPECT_EQ(outcome.revision, Revision(3));
    EXPECT_EQ(outcome.height, consensus::Height(3));
    const auto item = machine.read(get("k")).items.at(0);
    EXPECT_EQ(string_of(item.value), "2");
    EXPECT_EQ(item.revision, Revision(3));
    EXPECT_EQ(item.created, Revision(1));
    EXPECT_EQ(item.version, 2U);
    EXPECT_EQ(item.timestamp, outcome.hlc);
    EXPECT_EQ(item.timestamp, machine.chain().back()->header.hlc);
}

TEST(StateMachine, a_delete_reports_whether_the_key_existed) {
    Machine machine;
    machine.one(put("k", "1"));
    EXPECT_EQ(machine.one(del("k")).status, Status::ok);
    const auto again = machine.one(del("k"));
    EXPECT_EQ(again.status, Status::not_found);
    EXPECT_EQ(again.revision, Revision(2));  // nothing changed
    EXPECT_EQ(machine.value("k"), std::nullopt);
    machine.one(put("k", "2"));
    const auto item = machine.read(get("k")).items.at(0);
    EXPECT_EQ(item.created, Revision(3));
    EXPECT_EQ(item.version, 1U);
}

TEST(StateMachine, compare_and_set_writes_only_if_the_comparison_holds) {
    Machine machine;
    EXPECT_EQ(machine.one(cas("k", "1", "2")).status, Status::mismatch);
    EXPECT_EQ(machine.one(cas("k", {}, {})).status, Status::ok);
    EXPECT_EQ(machine->revision(), Revision(0));
    EXPECT_EQ(machine.one(cas("k", {}, "1")).status, Status::ok);
    EXPECT_EQ(machine.one(cas("k", {}, "2")).status, Status::mismatch);
    EXPECT_EQ(machine.one(cas("k", "1", "2")).status, Status::ok);
    EXPECT_EQ(machine.value("k"), "2");
    EXPECT_EQ(machine.one(cas("k", "1", {})).status, Status::mismatch);
    EXPECT_EQ(machine.one(cas("k", "2", {})).status, Status::ok);
    EXPECT_EQ(machine.value("k"), std::nullopt);
    EXPECT_EQ(machine->revision(), Revision(3));
}

TEST(StateMachine, a_range_read_sees_earlier_writes_in_the_same_block) {
    Machine machine;
    Submission submission;
    submission.operations = {put("a", "1"), get("a"), put("a", "2"), get("a")};
    const auto outcomes = machine.submit(submission);
    ASSERT_EQ(outcomes.size(), 4U);
    EXPECT_EQ(string_of(must(decode_range_result(outcomes[1].result)).items.at(0).value), "1");
    EXPECT_EQ(string_of(must(decode_range_result(outcomes[3].result)).items.at(0).value), "2");
    EXPECT_EQ(outcomes[1].revision, Revision(1));
}

TEST(StateMachine, range_reads_merge_unflushed_writes_with_the_stored_keys) {
    Machine machine;
    for (const char* key : {"a", "b", "c", "d", "e"}) {
        machine.one(put(key, "stored"));
    }
    machine.flush();
    machine.one(put("b", "frozen"));
    machine.one(del("c"));
    machine.one(put("bb", "frozen"));
    ASSERT_TRUE(machine->freeze());
    machine.one(put("c", "active"));
    machine.one(del("d"));
    machine.one(put("f", "active"));

    EXPECT_EQ(keys_of(machine.read(between("", ""))), (Keys{"a", "b", "bb", "c", "e", "f"}));
    EXPECT_EQ(keys_of(machine.read(between("b", "e"))), (Keys{"b", "bb", "c"}));
    Range reverse = between("b", "e");
    reverse.reverse = true;
    EXPECT_EQ(keys_of(machine.read(reverse)), (Keys{"c", "bb", "b"}));
    reverse = between("", "");
    reverse.reverse = true;
    EXPECT_EQ(keys_of(machine.read(reverse)), (Keys{"f", "e", "c", "bb", "b", "a"}));
    EXPECT_EQ(machine.value("b"), "frozen");
    EXPECT_EQ(machine.value("c"), "active");
    EXPECT_EQ(machine.value("d"), std::nullopt);
    EXPECT_TRUE(machine.read(between("e", "b")).items.empty());
    EXPECT_TRUE(machine.read(between("e", "e")).items.empty());
}

TEST(StateMachine, a_range_read_stops_at_its_limit_and_sets_the_more_flag) {
    Machine machine;
    for (int i = 0; i < 10; ++i) {
        machine.one(put("k" + std::to_string(i), "v"));
    }
    Range range = between("k", "l");
    range.limit = 4;
    auto page = machine.read(range);
    EXPECT_EQ(keys_of(page), (Keys{"k0", "k1", "k2", "k3"}));
    EXPECT_TRUE(page.more);
    EXPECT_EQ(page.count, 4U);
    range.limit = 10;
    EXPECT_FALSE(machine.read(range).more);
    range.keys_only = true;
    EXPECT_TRUE(machine.read(range).items.at(0).value.empty());
    range.count_only = true;
    page = machine.read(range);
    EXPECT_EQ(page.count, 10U);
    EXPECT_TRUE(page.items.empty());
}

TEST(StateMachine, a_page_ends_at_its_byte_limit_but_holds_at_least_one_item) {
    Machine machine;
    const std::string big(limits::value_bytes_max, 'v');
    for (const char* key : {"a", "b", "c"}) {
        machine.one(put(key, big));
    }
    const auto page = machine.read(between("", ""));
    EXPECT_EQ(keys_of(page), (Keys{"a"}));  // a second one would pass range_bytes_max
    EXPECT_TRUE(page.more);
    Range keys = between("", "");
    keys.keys_only = true;
    EXPECT_EQ(keys_of(machine.read(keys)), (Keys{"a", "b", "c"}));
}

TEST(StateMachine, range_reads_of_one_request_share_one_response_size_limit) {
    Machine machine;
    machine.one(put("a", std::string(limits::value_bytes_max, 'v')));
    Submission submission;
    submission.operations.assign(5, get("a"));
    const auto outcomes = machine.submit(submission);
    std::size_t bytes = 0;
    for (const Outcome& outcome : outcomes) {
        bytes += outcome.result.size();
    }
    EXPECT_EQ(outcomes.front().status, Status::ok);
    EXPECT_EQ(outcomes.back().status, Status::too_large);
    EXPECT_LE(bytes, limits::range_bytes_max + 64);
    // Alone it is answered.
    submission.session = 7;
    submission.operations = {get("a")};
    EXPECT_EQ(machine.submit(submission).at(0).status, Status::ok);
}

TEST(StateMachine, malformed_operations_return_invalid_and_still_consume_their_sequence_numbers) {
    Machine machine;
    consensus::EnvelopeContent content;
    content.key = test::key_of('a');
    content.session = consensus::SessionId(1);
    content.seq0 = consensus::Seq(1);
    content.count = 2;
    content.not_after = consensus::Hlc(test::start_ms + 1000, std::uint16_t{0});
    content.operations = bytes_of("garbage");
    const auto bytes = make_envelope(content, test::test_context().cluster_id, consensus::Epoch(0), nullptr);
    const auto envelope = must(consensus::parse_envelope(std::make_shared<const Bytes>(bytes)));
    const auto executed = machine.execute({envelope});
    ASSERT_EQ(executed.replies.at(0).outcomes.size(), 2U);
    EXPECT_EQ(executed.replies[0].outcomes[1].status, Status::invalid);
    EXPECT_EQ(must(machine->admit(envelope)).verdict, Admission::already_executed);
    // Recorded: a good envelope under the same numbers does not execute.
    Submission submission;
    submission.operations = {put("k", "v")};
    EXPECT_EQ(machine.submit(submission).at(0).status, Status::invalid);
    EXPECT_EQ(machine.value("k"), std::nullopt);
}

// C6: the right may be in a block that is not executed here yet.
TEST(StateMachine, admission_rejects_unknown_clients_but_leaves_permission_checks_to_execution) {
    Submission submission;
    submission.operations = {put("k", "v")};
    submission.key = test::key_of('r');
    Machine machine;
    EXPECT_EQ(must(machine->admit(envelope_of(submission))).verdict, Admission::admit);
    const auto denied = must(machine->read(client_of('w'), get("k")));
    EXPECT_EQ(must(decode_query_answer(denied.result)).status, Status::denied);
    submission.key = test::key_of('?');
    EXPECT_EQ(must(machine->admit(envelope_of(submission))).verdict, Admission::denied) << "nobody's client";
}

TEST(StateMachine, the_admission_check_flags_requests_that_contain_a_range_scan) {
    Machine machine;
    const auto scans = [&](Operation operation) {
        Submission submission;
        submission.operations = {test::put("k", "v"), std::move(operation)};
        return must(machine->admit(envelope_of(submission))).scans;
    };
    const Range all{bytes_of("a"), Bytes()};
    Compare compare{bytes_of("a"), CompareTarget::version, Relation::equal, 0, {}};
    EXPECT_FALSE(scans(Txn{{compare}, {Range{bytes_of("k")}}, {del("k")}}));
    EXPECT_TRUE(scans(all));
    EXPECT_TRUE(scans(Delete{bytes_of("a"), Bytes()}));
    EXPECT_TRUE(scans(ProposalStep{ProposalStep::Kind::reject, bytes_of("k")}));
    EXPECT_TRUE(scans(ProposalStep{ProposalStep::Kind::propose, bytes_of("k"), bytes_of("x")}));
    EXPECT_TRUE(scans(ApprovalQuery{bytes_of("k")}));
    compare.end = bytes_of("z");
    EXPECT_TRUE(scans(Txn{{compare}, {del("k")}, {}}));
    EXPECT_TRUE(scans(Txn{{}, {}, {Txn{{}, {all}, {}}}}));
}

TEST(StateMachine, a_request_with_very_many_transaction_steps_is_charged_as_a_scan_even_if_they_do_not_run) {
    Machine machine;
    Txn txn;
    txn.otherwise.assign(limits::txn_parts_max, del("k"));
    Submission submission;
    submission.operations.assign(EnvelopeCost::plain_steps_max / limits::txn_parts_max, txn);
    EXPECT_FALSE(must(machine->admit(envelope_of(submission))).scans);
    submission.operations.emplace_back(txn);
    EXPECT_TRUE(must(machine->admit(envelope_of(submission))).scans);
    const ExecutedBlock block = machine.execute({envelope_of(submission)});
    EXPECT_TRUE(block.replies.at(0).scans);
    EXPECT_GT(block.replies.at(0).work_units, EnvelopeCost::plain_steps_max);
    EXPECT_EQ(block.results->operations.at(1).operations.size(), encode_operation(txn).size())
        << "a receipt must not have to decode the other operations";
}

// Every log keeps what is compared, whatever becomes of the state.
TEST(StateMachine, only_small_delete_requests_are_classified_as_needing_no_disk_space) {
    Machine machine;
    const auto needs_no_disk_space = [&](std::vector<Operation> operations) {
        Submission submission;
        submission.operations = std::move(operations);
        return must(machine->admit(envelope_of(submission))).needs_no_disk_space;
    };
    const auto expecting = [](std::size_t bytes) {
        return Operation(test::cas("k", std::string(bytes, 'v'), std::nullopt));
    };
    const auto comparing = [](std::size_t bytes) {
        Txn txn;
        txn.compares.push_back({bytes_of("k"), CompareTarget::value, Relation::equal, 0, Bytes(bytes, 'v')});
        txn.then.emplace_back(del("k"));
        return Operation(txn);
    };
    for (const auto& deletes_if : {std::function(expecting), std::function(comparing)}) {
        EXPECT_TRUE(needs_no_disk_space({deletes_if(1'000)}));
        EXPECT_FALSE(needs_no_disk_space({deletes_if(limits::value_bytes_max)}));
        EXPECT_FALSE(needs_no_disk_space(std::vector<Operation>(limits::envelope_ops_max, deletes_if(1'000))));
    }
    EXPECT_TRUE(needs_no_disk_space(
        std::vector<Operation>(limits::envelope_ops_max, del(std::string(limits::key_bytes_max, 'k')))));
    EXPECT_FALSE(needs_no_disk_space({put("k", "v")}));
}

TEST(StateMachine, permissions_are_checked_separately_for_each_operation_of_a_request) {
    Machine machine;
    Submission submission;
    submission.operations = {put("k", "v"), get("k")};
    submission.key = test::key_of('r');
    auto outcomes = machine.submit(submission);
    EXPECT_EQ(outcomes.at(0).status, Status::denied);
    EXPECT_EQ(outcomes.at(1).status, Status::ok);
    submission.key = test::key_of('w');
    outcomes = machine.submit(submission);
    EXPECT_EQ(outcomes.at(0).status, Status::ok);
    EXPECT_EQ(outcomes.at(1).status, Status::denied);
    submission.key = test::key_of('?');
    outcomes = machine.submit(submission);
    EXPECT_EQ(outcomes.at(0).status, Status::denied);
    EXPECT_TRUE(machine->may_query(client_of('r'), get("k")));
    EXPECT_FALSE(machine->may_query(client_of('w'), get("k")));
    EXPECT_FALSE(machine->may_query(client_of('?'), get("k")));
}

TEST(StateMachine, execution_digests_match_for_equal_blocks_and_differ_otherwise) {
    Machine one;
    Machine two;
    for (int i = 0; i < 5; ++i) {
        EXPECT_EQ(one.one(put("k", std::to_string(i))), two.one(put("k", std::to_string(i))));
        two.flush();  // where a replica writes its state says nothing about it
    }
    EXPECT_EQ(one->recent_digests(), two->recent_digests());
    one.one(put("k", "x"));
    two.one(put("k", "y"));
    EXPECT_NE(one->recent_digests().back(), two->recent_digests().back());
}

TEST(StateMachine, recent_execution_digests_survive_a_restart) {
    Machine machine;
    for (std::size_t i = 0; i < 100; ++i) {
        machine.execute(std::vector<consensus::Envelope>{});
    }
    const auto digests = machine->recent_digests();
    EXPECT_EQ(digests.size(), 2 * limits::window_max + 2);
    EXPECT_EQ(digests.back().first, consensus::Height(100));
    machine.flush();
    machine.reopen();
    EXPECT_EQ(machine->recent_digests(), digests);
}

TEST(StateMachine, a_restart_begins_at_the_durable_height_and_replays_to_the_same_state) {
    Machine machine;
    machine.one(put("a", "1"));
    machine.one(put("b", "1"));
    machine.flush();
    EXPECT_EQ(machine->durable_height(), consensus::Height(2));
    const auto outcome = machine.one(put("a", "2"));
    const auto digests = machine->recent_digests();
    const auto replayed = machine.chain().back();
    machine.reopen();
    EXPECT_EQ(machine->executed(), consensus::Height(2));
    EXPECT_EQ(machine->durable_height(), consensus::Height(2));
    EXPECT_EQ(machine.value("a"), "1");
    EXPECT_EQ(machine.execute(replayed).replies.at(0).outcomes.at(0), outcome);
    EXPECT_EQ(machine->recent_digests(), digests);
}

TEST(StateMachine, an_unsynced_flush_does_not_advance_the_durable_height) {
    Machine machine;
    machine.one(put("a", "1"));
    ASSERT_TRUE(machine->freeze());
    EXPECT_FALSE(machine->freeze());
    must(machine->write_frozen(Durability::lazy));
    machine->drop_frozen();
    EXPECT_EQ(machine->durable_height(), consensus::Height(0));
    EXPECT_EQ(machine->overlay_bytes(), 0U);
    machine.one(put("a", "2"));
    machine.flush();
    EXPECT_EQ(machine->durable_height(), consensus::Height(2));
}

TEST(StateMachine, executes_and_reads_while_another_thread_writes_a_batch) {
    Machine machine;
    for (int batch = 0; batch < 20; ++batch) {
        for (int i = 0; i < 10; ++i) {
            machine.one(put("k" + std::to_string(i), std::to_string(batch)));
        }
        ASSERT_TRUE(machine->freeze());
        std::thread writer([&] { must(machine->write_frozen(Durability::lazy)); });
        for (int i = 0; i < 10; ++i) {
            machine.one(put("k" + std::to_string(i), std::to_string(batch) + "+"));
            EXPECT_EQ(machine.value("k" + std::to_string(i)), std::to_string(batch) + "+");
            if (i < 9) {
                EXPECT_EQ(machine.value("k9"), std::to_string(batch));
            }
        }
        EXPECT_EQ(machine.read(between("", "")).items.size(), 10U);
        writer.join();
        machine->drop_frozen();
    }
}

TEST(StateMachineDeathTest, executing_out_of_order_or_dropping_unwritten_changes_aborts) {
    Machine machine;
    machine.one(put("a", "1"));
    EXPECT_DEATH((void)machine->execute(*machine.chain().front()), "height order");
    ASSERT_TRUE(machine->freeze());
    EXPECT_DEATH(machine->drop_frozen(), "written to the store before it is dropped");
}

TEST(StateMachine, a_count_only_read_of_a_huge_range_counts_every_key_in_one_response_or_by_pagination) {
    Machine machine;
    constexpr std::uint64_t keys = range_count_max + 10;
    Submission submission;
    submission.seq0 = 1;
    for (std::uint64_t i = 0; i < keys;) {
        submission.operations.clear();
        for (; i < keys && submission.operations.size() < limits::envelope_ops_max; ++i) {
            std::string key = std::to_string(1'000'000 + i);
            submission.operations.emplace_back(put(key, "v"));
        }
        submission.ack_low = submission.seq0;
        machine.submit(submission);
        submission.seq0 += submission.operations.size();
    }
    Range range = between("", "");
    range.count_only = true;
    auto page = machine.read(range);
    if (!tests_format_2()) {
        EXPECT_EQ(page, (RangeResult{{}, false, keys})) << "format 3 counts without a scan, so one answer is enough";
        return;
    }
    EXPECT_EQ(page.count, range_count_max);
    ASSERT_TRUE(page.more);
    range.begin = page.items.at(0).key;
    range.begin.push_back(0);
    page = machine.read(range);
    EXPECT_EQ(page.count, 10U);
    EXPECT_FALSE(page.more);
}

TEST(StateMachineBlockExecution, the_reply_to_a_retried_read_is_marked_as_a_retry) {
    test::Machine machine;
    test::Submission query;
    query.operations = {test::get("sky")};
    EXPECT_FALSE(machine.execute({test::envelope_of(query)}).replies.at(0).has_retried_query);
    EXPECT_TRUE(machine.execute({test::envelope_of(query)}).replies.at(0).has_retried_query);
}

TEST(StateMachineBlockExecution, executing_without_collecting_watch_events_changes_neither_the_digest_nor_the_history) {
    test::Machine listing, other;
    test::Submission puts;
    for (int i = 0; i < 100; ++i) {
        puts.operations.emplace_back(test::put(std::to_string(i % 10), std::string(300, 'v')));
    }
    const ExecutedBlock listed = listing.execute({test::envelope_of(puts)});
    const ExecutedBlock unlisted = test::must(other->execute(*listing.chain().back(), Changes::left_out));
    EXPECT_EQ(unlisted.changes, nullptr);
    EXPECT_EQ(unlisted.digest, listed.digest);
    ChangeQuery all;
    all.end = Bytes();
    ASSERT_EQ(listed.changes->size(), 100U);
    EXPECT_EQ(test::must(other->changes(all)).changes, *listed.changes);
}

// Three blocks' worth of records, all compacted; the answer of the last block.
ExecutedBlock compact_long_history(test::Machine& machine, std::uint8_t feature_version) {
    for (int i = 0; i < 1'100; ++i) {
        machine.one(test::put("key", "value"));
    }
    test::Submission compaction;
    compaction.operations = {Compact{machine->revision()}};
    return machine.execute(test::block_on(machine.chain().back(), {test::envelope_of(compaction)}, machine.now_ms(),
                                          consensus::View(0), feature_version));
}

std::optional<consensus::Hlc> due_after_restart(test::Machine& machine) {
    machine.flush();
    machine.reopen();
    consensus::Recovered recovered;
    recovered.blocks = {machine.chain().back()};
    return machine->due(recovered);
}

TEST(StateMachineBlockExecution, the_state_machine_requests_more_blocks_until_the_compacted_history_is_deleted) {
    test::Machine machine;
    const ExecutedBlock first = compact_long_history(machine, consensus::feature_version_newest);
    EXPECT_EQ(first.due, first.hlc);
    EXPECT_EQ(due_after_restart(machine), first.hlc);
    EXPECT_TRUE(test::is_due_before_erasure(machine.execute_at({}, machine.now_ms() + 1).due));
    EXPECT_FALSE(test::is_due_before_erasure(machine.execute_at({}, machine.now_ms() + 1).due));
    EXPECT_FALSE(test::is_due_before_erasure(due_after_restart(machine)));
}

TEST(StateMachineBlockExecution, no_block_is_requested_to_delete_compacted_history_at_an_older_feature_version) {
    test::Machine machine;
    EXPECT_FALSE(
        test::is_due_before_erasure(compact_long_history(machine, consensus::feature_version_fast_commits).due));
    EXPECT_FALSE(test::is_due_before_erasure(due_after_restart(machine)));
}

TEST(StateMachineBlockExecution, no_cleanup_block_is_requested_when_a_compaction_covers_only_some_writes_of_a_block) {
    test::Machine machine;
    test::Submission puts;
    puts.operations = {test::put("a", "1"), test::put("b", "2"), test::put("c", "3"), Compact{Revision(2)}};
    EXPECT_FALSE(test::is_due_before_erasure(machine.execute({test::envelope_of(puts)}).due));
    EXPECT_EQ(machine->compacted(), Revision(2));
}

}  // namespace
}  // namespace loyal::kvstore
