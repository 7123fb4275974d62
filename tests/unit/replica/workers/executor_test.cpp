#include "replica/workers/executor.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "base/limits.h"
#include "replica/workers/write_pace.h"
#include "tests/unit/kvstore/support.h"
#include "tests/unit/replica/workers/waiter.h"

namespace loyal::replica {
namespace {

using namespace std::chrono_literals;
using consensus::Height;
using kvstore::test::must;
using test::Waiter;

// A state store on a disk that is slow, full or damaged when a test says so.
class TestDisk final : public kvstore::Store {
 public:
    Result<std::unique_ptr<kvstore::ReadTxn>> begin_read() override {
        ++reads;
        const std::lock_guard allowed(reads_gate);
        std::this_thread::sleep_for(read_takes.load());
        for (const CpuTime end = thread_cpu_time() + read_computes.load(); thread_cpu_time() < end;) {
        }
        if (damaged) {
            return fail(Errc::corrupted, "a record does not match its seal");
        }
        return store_->begin_read();
    }
    Result<std::unique_ptr<kvstore::WriteTxn>> begin_write() override {
        std::this_thread::sleep_for(write_takes.load());
        ++attempts;
        if (full) {
            return fail(Errc::disk_full, "no space left");
        }
        ++writes;
        return store_->begin_write();
    }
    Result<void> sync() override {
        ++syncs;
        return store_->sync();
    }
    std::uint64_t used_bytes() const override { return store_->used_bytes(); }

    std::atomic<bool> full{false}, damaged{false};
    std::atomic<int> reads{0}, attempts{0}, writes{0}, syncs{0};
    std::atomic<std::chrono::milliseconds> write_takes{0ms}, read_takes{0ms};
    std::atomic<CpuTime> read_computes{};
    std::mutex reads_gate;  // reads wait while a test holds it

 private:
    kvstore::test::TemporaryDirectory directory_;
    std::unique_ptr<kvstore::LmdbStore> store_ = kvstore::test::open_kv(directory_.path());
};

// Each block puts one value, and its client has acknowledged all earlier ones, so that only the values' sizes differ.
std::vector<consensus::BlockPtr> blocks_with_values(const std::vector<std::size_t>& sizes,
                                                    std::uint8_t feature_version) {
    std::vector<consensus::BlockPtr> chain;
    for (std::uint64_t height = 1; height <= sizes.size(); ++height) {
        kvstore::test::Submission submission;
        submission.seq0 = submission.ack_low = height;
        submission.operations = {kvstore::test::put("key", std::string(sizes[height - 1], 'v'))};
        chain.push_back(kvstore::test::block_on(chain.empty() ? nullptr : chain.back(),
                                                {kvstore::test::envelope_of(submission)},
                                                kvstore::test::start_ms + height, consensus::View(0), feature_version));
    }
    return chain;
}

std::vector<consensus::BlockPtr> blocks(std::size_t count) {
    return blocks_with_values(std::vector<std::size_t>(count, 1'000), consensus::feature_version_newest);
}

// A test sets only `freeze_ms`, so the limit for postponed flushes follows it.
ExecutorOptions for_both_formats(ExecutorOptions options) {
    options.flush.postponed_freeze_ms = std::max(options.flush.postponed_freeze_ms, options.flush.freeze_ms);
    return options;
}

ChargePtr charge_to(char client) {
    const Payer payer{consensus::Principal::alone(kvstore::test::client_of(client)),
                      std::make_shared<Account>(std::make_shared<Usage>())};
    return std::make_shared<const Charge>(payer, 0, CpuTime());
}

// Expects `count` blocks in order, and as many reads. Each read must see the last block that was reported before it,
// which is at least the block that was submitted before the read.
void expect_blocks_and_reads(const std::vector<ExecutorResult>& results, std::uint64_t count) {
    ASSERT_EQ(results.size(), 2 * count);
    std::uint64_t executed = 0;
    for (const ExecutorResult& result : results) {
        if (const auto* read = std::get_if<ReadDone>(&result)) {
            EXPECT_EQ(read->answer.value().executed.value, executed);
            EXPECT_GE(executed, read->lock.value);
        } else {
            EXPECT_EQ(std::get<kvstore::ExecutedBlock>(result).height.value, ++executed);
        }
    }
    EXPECT_EQ(executed, count);
}

struct ExecutorRig {
    explicit ExecutorRig(ExecutorOptions options = {})
        : executor(*machine, disk, results, room, for_both_formats(options)) {}
    void await_waiting() const {
        while (!room.awaited()) {
            std::this_thread::yield();
        }
    }
    void execute(const std::vector<consensus::BlockPtr>& blocks) {
        for (const consensus::BlockPtr& block : blocks) {
            executor.submit(ExecuteTask{block});
        }
    }
    // Of a key that is not there, so that the disk is asked.
    void read(std::uint64_t link, char client = 'r') {
        ReadTask task{link, kvstore::test::client_of(client), {}, Height(link)};
        task.request.query = kvstore::test::get("absent");
        executor.submit(std::move(task));
    }
    // What a restart would begin with, once the executor has stopped.
    [[nodiscard]] std::uint64_t stored_height() {
        return must(kvstore::StateMachine::open(disk, kvstore::test::two_clients()))->executed().value;
    }

    Waiter waiter;
    Inbox<ExecutorResult> results{waiter.wake_signal};
    TestDisk disk;
    std::unique_ptr<kvstore::StateMachine> machine =
        must(kvstore::StateMachine::open(disk, kvstore::test::two_clients()));
    DiskSpace room;
    Executor executor;
};

TEST(BlockExecutorTest, a_read_sees_every_block_that_was_submitted_before_it) {
    ExecutorRig rig;
    for (const consensus::BlockPtr& block : blocks(50)) {
        rig.execute({block});
        rig.read(block->header.height.value);
    }
    expect_blocks_and_reads(rig.waiter.collect(rig.results, 100), 50);
}

TEST(BlockExecutorTest, a_backlog_of_scans_delays_neither_blocks_nor_other_clients) {
    ExecutorRig rig;
    rig.disk.read_takes = 2ms;
    const auto scan = [&](std::uint64_t link, char client) {
        ReadTask task{link, kvstore::test::client_of(client), {}, Height(0), charge_to(client)};
        task.request.query = kvstore::Range{{}, Bytes{}};
        rig.executor.submit(std::move(task));
    };
    constexpr std::size_t flood = limits::party_inputs_max;
    {
        const std::lock_guard closed(rig.disk.reads_gate);
        const int before = rig.disk.reads;
        scan(1, 'r');
        while (rig.disk.reads == before) {  // The executor then takes all later tasks together.
            std::this_thread::yield();
        }
        for (std::size_t i = 1; i < flood; ++i) {
            scan(1, 'r');
        }
        scan(2, 'a');
        rig.execute(blocks(1));
    }
    auto results = rig.waiter.collect(rig.results, 5);
    ASSERT_GE(results.size(), 5U);
    std::size_t executed = 0, of_other_client = 0;
    for (std::size_t i = 0; i < 5; ++i) {
        const auto* read = std::get_if<ReadDone>(&results[i]);
        executed += read == nullptr ? 1 : 0;
        of_other_client += read != nullptr && read->link == 2 && read->answer ? 1 : 0;
    }
    EXPECT_EQ(executed, 1U);
    EXPECT_EQ(of_other_client, 1U);
    rig.executor.stop();
    EXPECT_EQ(results.size() + rig.results.take().size(), flood + 2) << "every read gets a response";
}

TEST(BlockExecutorTest, the_next_read_of_a_cpu_limited_client_is_delayed_after_a_large_result) {
    ExecutorRig rig;
    kvstore::test::Submission submission;
    submission.operations = {kvstore::test::put("key", std::string(500'000, 'v'))};
    rig.execute({kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms)});
    const auto read_twice = [&](std::uint64_t link, char client, double pace) {
        const ChargePtr charge = charge_to(client);
        charge->payer().account->worker_pace = pace;
        for (int i = 0; i < 2; ++i) {
            ReadTask task{link, kvstore::test::client_of(client), {}, Height(0), charge};
            task.request.query = kvstore::test::get("key");
            rig.executor.submit(std::move(task));
        }
    };
    read_twice(1, 'r', 1e-6);
    read_twice(2, 'a', 0.5);
    std::map<std::uint64_t, int> answered;
    for (const ExecutorResult& result : rig.waiter.collect(rig.results, 4)) {
        if (const auto* read = std::get_if<ReadDone>(&result)) {
            ++answered[read->link];
        }
    }
    EXPECT_EQ(answered, (std::map<std::uint64_t, int>{{1, 1}, {2, 2}}));
    rig.executor.stop();
    const std::vector<ExecutorResult> rest = rig.results.take();
    ASSERT_EQ(rest.size(), 1U);
    EXPECT_FALSE(std::get<ReadDone>(rest[0]).answer) << "the resting read is refused at shutdown";
}

TEST(BlockExecutorTest, backlogged_large_reads_of_a_cpu_limited_client_are_refused) {
    ExecutorRig rig;
    kvstore::test::Submission submission;
    submission.operations = {kvstore::test::put("key", std::string(100'000, 'v'))};
    rig.execute({kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms)});
    const ChargePtr charge = charge_to('r');
    charge->payer().account->worker_pace = 0.004;  // A rest of 100 ms.
    constexpr std::size_t backlog = 40;
    for (std::size_t i = 0; i < backlog; ++i) {
        ReadTask task{1, kvstore::test::client_of('r'), {}, Height(0), charge};
        task.request.query = kvstore::test::get("key");
        rig.executor.submit(std::move(task));
    }
    const auto results = rig.waiter.collect(rig.results, 1 + backlog);
    ASSERT_EQ(results.size(), 1 + backlog);
    EXPECT_TRUE(std::get<ReadDone>(results[1]).answer);
    const auto is_refused = [](const ExecutorResult& result) {
        const auto* read = std::get_if<ReadDone>(&result);
        return read != nullptr && !read->answer && read->is_throttled && read->charge;
    };
    EXPECT_GE(std::ranges::count_if(results, is_refused), 20);
}

ReadTask scan_of(char client, ChargePtr charge) {
    ReadTask task{1, kvstore::test::client_of(client), {}, Height(0), std::move(charge)};
    task.request.query = kvstore::Range{{}, Bytes{}};
    return task;
}

TEST(BlockExecutorTest, a_read_is_not_run_after_its_connection_has_closed) {
    ExecutorRig rig;
    auto connection = std::make_shared<int>();
    ReadTask task = scan_of('r', charge_to('r'));
    task.connection = connection;
    rig.executor.submit(task);
    EXPECT_TRUE(std::get<ReadDone>(rig.waiter.collect(rig.results, 1).at(0)).answer);
    connection.reset();
    rig.executor.submit(task);
    EXPECT_FALSE(std::get<ReadDone>(rig.waiter.collect(rig.results, 1).at(0)).answer);
}

TEST(BlockExecutorTest, a_long_read_delays_the_next_read_of_the_same_client_if_other_clients_compete) {
    ExecutorRig rig;
    rig.disk.read_computes = 10 * long_work;
    const ChargePtr charge = charge_to('r');
    charge->payer().account->has_rivals = true;
    const auto began = std::chrono::steady_clock::now();
    rig.executor.submit(scan_of('r', charge));
    rig.executor.submit(scan_of('r', charge));
    ASSERT_EQ(rig.waiter.collect(rig.results, 2).size(), 2U);
    EXPECT_GE(std::chrono::steady_clock::now() - began, (2 + long_work_rests) * 10 * long_work);
}

TEST(BlockExecutorTest, a_long_read_on_the_primary_gives_way_to_a_waiting_write) {
    ExecutorOptions options;
    options.flush.freeze_ms = 3'600'000;  // A flush would read the disk too.
    ExecutorRig rig(options);
    kvstore::test::Submission submission;
    while (submission.operations.size() < limits::envelope_ops_max) {
        submission.operations.push_back(kvstore::test::put(std::to_string(submission.operations.size()), "v"));
    }
    auto block = kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms);
    rig.execute({block});
    ASSERT_EQ(rig.waiter.collect(rig.results, 1).size(), 1U);
    rig.disk.read_computes = long_work;
    const ChargePtr charge = charge_to('r');
    const auto is_served = [&](bool is_primary, bool block_waits) {
        {
            const std::lock_guard closed(rig.disk.reads_gate);
            const int reads = rig.disk.reads;
            ReadTask task = scan_of('r', charge);
            task.gives_way = is_primary;
            rig.executor.submit(std::move(task));
            while (rig.disk.reads == reads) {
                std::this_thread::yield();
            }
            if (block_waits) {
                block = kvstore::test::block_on(block, {}, kvstore::test::start_ms + block->header.height.value);
                rig.execute({block});
            }
        }
        const ReadDone done = std::get<ReadDone>(rig.waiter.collect(rig.results, block_waits ? 2 : 1).at(0));
        EXPECT_EQ(done.is_throttled, !done.answer);
        EXPECT_TRUE(done.answer || done.answer.error().code == Errc::unavailable);
        return done.answer.has_value();
    };
    EXPECT_TRUE(is_served(true, true)) << "the first one finishes";
    EXPECT_GT(charge->payer().account->reads_give_way_until.load(), std::chrono::steady_clock::time_point());
    charge->payer().account->reads_give_way_until = std::chrono::steady_clock::time_point::max();
    EXPECT_TRUE(is_served(true, false));
    EXPECT_TRUE(is_served(false, true));
    EXPECT_FALSE(is_served(true, true));
}

TEST(BlockExecutorTest, reads_from_a_cold_page_cache_do_not_delay_blocks) {
    ExecutorRig rig;
    rig.disk.read_takes = 2ms;
    constexpr std::size_t flood = 60;
    {
        const std::lock_guard closed(rig.disk.reads_gate);
        // The first read holds the executor at the gate, so that all other tasks form one batch.
        rig.read(1);
        while (rig.executor.waiting() > 0) {
            std::this_thread::yield();
        }
        for (std::size_t i = 1; i < flood; ++i) {
            rig.read(1);
        }
        rig.execute(blocks(1));
    }
    const auto results = rig.waiter.collect(rig.results, flood + 1);
    ASSERT_EQ(results.size(), flood + 1);
    for (std::size_t i = 0; i < results.size(); ++i) {
        const auto* read = std::get_if<ReadDone>(&results[i]);
        EXPECT_TRUE(read != nullptr ? read->answer.has_value() : i < flood / 2) << i;
    }
}

TEST(BlockExecutorTest, a_backlog_of_history_reads_delays_neither_blocks_nor_other_clients) {
    ExecutorRig rig;
    const auto chain = blocks(2);
    rig.execute({chain[0]});
    ASSERT_EQ(rig.waiter.collect(rig.results, 1).size(), 1U);
    rig.disk.read_takes = 2ms;
    constexpr std::uint64_t flood = 30;
    {
        const std::lock_guard closed(rig.disk.reads_gate);
        for (std::uint64_t ticket = 0; ticket <= flood; ++ticket) {
            const char client = ticket < flood ? 'r' : 'a';
            rig.executor.submit(
                ChangesTask{kvstore::test::client_of(client), ticket, {{}, {}, Bytes{}}, charge_to(client)});
        }
        rig.execute({chain[1]});
    }
    const auto results = rig.waiter.collect(rig.results, flood + 2);
    ASSERT_EQ(results.size(), flood + 2);
    kvstore::Revision newest(1);
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (const auto* read = std::get_if<ChangesDone>(&results[i])) {
            EXPECT_TRUE(read->ticket != flood || i < 4) << i;
            ASSERT_TRUE(read->page);
            EXPECT_EQ(read->revision, newest) << "a read shows the last block that was reported before it";
        } else {
            EXPECT_LT(i, 2U);
            newest = std::get<kvstore::ExecutedBlock>(results[i]).revision;
        }
    }
}

TEST(BlockExecutorTest, inline_and_queued_tasks_run_in_submission_order) {
    ExecutorRig rig;
    int here = 0;
    const auto give = [&](ExecutorTask task) {
        if (rig.executor.run_here(task)) {
            ++here;
        } else {
            rig.executor.submit(std::move(task));
        }
    };
    constexpr std::uint64_t count = 300;
    for (const consensus::BlockPtr& block : blocks(count)) {
        const Height height = block->header.height;
        give(ExecuteTask{block});
        ReadTask read{height.value, kvstore::test::client_of('r'), {}, height};
        read.request.query = kvstore::test::get("absent");
        if (height.value % 3 == 0) {
            rig.executor.submit(std::move(read));
        } else {
            give(std::move(read));
        }
    }
    expect_blocks_and_reads(rig.waiter.collect(rig.results, 2 * count), count);
    EXPECT_GT(here, 0);
}

// Nobody hands a task over any more, and the thread has to wake up by itself.
TEST(BlockExecutorTest, a_block_executed_inline_is_flushed_without_further_input) {
    ExecutorOptions options;
    options.flush.freeze_ms = 50;
    ExecutorRig rig(options);
    ExecutorTask task = ExecuteTask{blocks(1).front()};
    const int writes = rig.disk.writes;
    const auto deadline = std::chrono::steady_clock::now() + 20s;
    while (!rig.executor.run_here(task)) {
        ASSERT_TRUE(std::chrono::steady_clock::now() < deadline) << "the block was never executed inline";
        std::this_thread::yield();
    }
    while (rig.disk.writes == writes) {
        ASSERT_TRUE(std::chrono::steady_clock::now() < deadline) << "the block was never written";
        std::this_thread::yield();
    }
}

TEST(BlockExecutorTest, no_read_runs_inline_on_the_event_loop_for_a_second_after_a_major_page_fault) {
    ExecutorOptions options;
    options.major_faults = [] { return 1L; };
    ExecutorRig rig(options);
    rig.disk.read_takes = 2ms;
    ReadTask read{1, kvstore::test::client_of('r'), {}, Height(0)};
    read.request.query = kvstore::test::get("absent");
    const auto begin = std::chrono::steady_clock::now();
    for (int i = 0; i < 2; ++i) {
        for (ExecutorTask task = read; !rig.executor.run_here(task);) {
            std::this_thread::yield();
        }
    }
    EXPECT_GE(std::chrono::steady_clock::now() - begin, 1s);
}

TEST(BlockExecutorTest, long_tasks_never_run_on_the_event_loop) {
    ExecutorOptions options;
    options.short_tasks_here = false;
    ExecutorRig off(options);
    ExecutorTask block = ExecuteTask{blocks(1).front()};
    EXPECT_FALSE(off.executor.run_here(block));

    ExecutorRig rig;
    ReadTask read{1, kvstore::test::client_of('r'), {}, Height(0)};
    read.request.query = kvstore::Range{{}, Bytes{}};
    ExecutorTask range = read;
    EXPECT_FALSE(rig.executor.run_here(range)) << "of any length";
    read.request.query = kvstore::Range{.begin = bytes_of("key"), .revision = kvstore::Revision(1)};
    ExecutorTask past = read;
    EXPECT_FALSE(rig.executor.run_here(past)) << "through any number of versions";
    kvstore::test::Submission submission;
    submission.operations = {kvstore::test::put("key", std::string(limits::value_bytes_max, 'v'))};
    ExecutorTask large = ExecuteTask{
        kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms + 1)};
    EXPECT_FALSE(rig.executor.run_here(large));
    submission.operations = {kvstore::Delete{.key = bytes_of("a"), .end = Bytes{}}};
    ExecutorTask many = ExecuteTask{
        kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms + 1)};
    EXPECT_FALSE(rig.executor.run_here(many)) << "a small block that changes any number of keys";
}

consensus::BlockPtr block_with(const consensus::BlockPtr& parent, kvstore::Operation operation) {
    kvstore::test::Submission submission;
    submission.key = kvstore::test::key_of('o');
    submission.seq0 = parent ? parent->header.height.value + 1 : 1;
    submission.operations = {std::move(operation)};
    return kvstore::test::block_on(parent, {kvstore::test::envelope_of(submission)},
                                   kvstore::test::start_ms + submission.seq0);
}

// Retries, because the executor's thread may hold the state for a moment.
bool runs_inline(ExecutorRig& rig, ExecutorTask task) {
    const auto deadline = std::chrono::steady_clock::now() + 20s;
    while (!rig.executor.run_here(task)) {
        if (std::chrono::steady_clock::now() > deadline) {
            return false;
        }
        std::this_thread::yield();
    }
    return true;
}

TEST(BlockExecutorTest, a_compare_and_swap_runs_on_the_event_loop_but_a_large_transaction_does_not) {
    using kvstore::Txn;
    ExecutorRig rig;
    const kvstore::Range one = kvstore::test::get("key"), all{{}, Bytes{}};
    const kvstore::Compare unchanged{one.begin, kvstore::CompareTarget::modified, kvstore::Relation::equal, 0, {}};
    kvstore::Compare all_unchanged = unchanged;
    all_unchanged.end.emplace();
    for (const Txn& txn : {Txn{{all_unchanged}, {}, {}}, Txn{{}, {}, {all}}, Txn{{}, {Txn{{}, {all}, {}}}, {}},
                           Txn{{unchanged}, {one, one, one, one}, {}}}) {
        ExecutorTask task = ExecuteTask{block_with(nullptr, txn)};
        ASSERT_FALSE(rig.executor.run_here(task));
    }
    const Txn update{{unchanged}, {kvstore::Put{one.begin, Bytes(4'096, 'v')}}, {one}};
    EXPECT_TRUE(runs_inline(rig, ExecuteTask{block_with(nullptr, update)}));
}

TEST(BlockExecutorTest, no_task_runs_inline_on_the_event_loop_for_a_second_after_one_has_read_a_large_value) {
    const consensus::BlockPtr first = block_with(nullptr, kvstore::test::put("key", std::string(1U << 20U, 'v')));
    ReadTask digest_only{1, kvstore::test::client_of('r'), {}, Height(0)};
    digest_only.request.query = kvstore::test::get("key");
    digest_only.request.want_result = false;
    const ExecuteTask txn{block_with(first, kvstore::Txn{{}, {kvstore::test::get("key")}, {}})};
    for (const ExecutorTask& task : {ExecutorTask(digest_only), ExecutorTask(txn)}) {
        ExecutorRig rig;
        rig.execute({first});
        const auto begin = std::chrono::steady_clock::now();
        ASSERT_TRUE(runs_inline(rig, task));
        ASSERT_TRUE(runs_inline(rig, digest_only));
        EXPECT_GE(std::chrono::steady_clock::now() - begin, 1s);
    }
}

TEST(BlockExecutorTest, a_denied_read_reports_the_executed_height) {
    ExecutorRig rig;
    rig.execute(blocks(3));
    rig.read(1, 'w');
    const auto results = rig.waiter.collect(rig.results, 4);
    ASSERT_EQ(results.size(), 4U);
    const kvstore::ReadAnswer answer = std::get<ReadDone>(results[3]).answer.value();
    EXPECT_EQ(answer.executed.value, 3U);
    EXPECT_EQ(must(kvstore::decode_query_answer(answer.result)).status, kvstore::Status::denied);
}

// Whoever asks faster than its answers can be sent.
TEST(BlockExecutorTest, unconsumed_responses_are_bounded) {
    ExecutorRig rig;
    kvstore::test::Submission submission;
    submission.operations = {kvstore::test::put("absent", std::string(limits::early_value_bytes_max, 'v'))};
    const auto first =
        kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms + 1);
    rig.execute({first});
    const std::size_t fit = limits::read_answers_bytes_max / limits::early_value_bytes_max;
    for (std::size_t i = 0; i < fit + 1; ++i) {
        rig.read(i);
    }
    ASSERT_EQ(rig.waiter.collect(rig.results, fit + 1).size(), fit + 1);
    rig.execute({kvstore::test::block_on(first, {}, kvstore::test::start_ms + 2)});
    const auto meanwhile = rig.waiter.collect(rig.results, 1);
    ASSERT_EQ(meanwhile.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<kvstore::ExecutedBlock>(meanwhile[0]))
        << "the last read waits, a block does not";
    rig.executor.answer_taken(2 * limits::early_value_bytes_max);
    EXPECT_TRUE(std::get<ReadDone>(rig.waiter.collect(rig.results, 1).at(0)).answer);
}

TEST(BlockExecutorTest, history_pages_count_toward_the_memory_limit_for_unconsumed_responses) {
    ExecutorRig rig;
    kvstore::test::Submission submission;
    submission.operations = {kvstore::test::put("key", std::string(limits::early_value_bytes_max, 'v'))};
    const auto first =
        kvstore::test::block_on(nullptr, {kvstore::test::envelope_of(submission)}, kvstore::test::start_ms + 1);
    rig.execute({first});
    const std::size_t fit = limits::read_answers_bytes_max / limits::early_value_bytes_max;
    for (std::uint64_t ticket = 0; ticket <= fit; ++ticket) {
        rig.executor.submit(ChangesTask{kvstore::test::client_of('r'), ticket, {{}, {}, Bytes{}}});
    }
    const auto results = rig.waiter.collect(rig.results, 1 + fit);
    ASSERT_EQ(results.size(), 1 + fit);
    rig.execute({kvstore::test::block_on(first, {}, kvstore::test::start_ms + 2)});
    const auto meanwhile = rig.waiter.collect(rig.results, 1);
    ASSERT_EQ(meanwhile.size(), 1U);
    EXPECT_TRUE(std::holds_alternative<kvstore::ExecutedBlock>(meanwhile[0])) << "the last page waits";
    rig.executor.answer_taken(std::get<ChangesDone>(results.back()).bytes);
    EXPECT_TRUE(std::get<ChangesDone>(rig.waiter.collect(rig.results, 1).at(0)).page);
}

TEST(BlockExecutorTest, buffered_state_changes_are_flushed_in_the_background_when_they_reach_the_size_threshold) {
    ExecutorRig rig({.flush = {.freeze_bytes = 10'000, .freeze_ms = 1'000'000}});
    rig.execute(blocks(100));
    (void)rig.waiter.collect(rig.results, 100);
    const auto deadline = std::chrono::steady_clock::now() + 20s;
    while (rig.disk.writes == 0 && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    EXPECT_GE(rig.disk.writes, 1);
    rig.executor.stop();
    EXPECT_EQ(rig.stored_height(), 100U);
}

TEST(BlockExecutorTest, format_3_flushes_early_if_the_buffered_changes_are_mostly_large_values) {
    const auto is_flushed_early = [](std::size_t small_values, std::size_t large_values, std::uint8_t version = 7) {
        TestDisk disk;
        const auto machine = must(kvstore::StateMachine::open(disk, kvstore::test::two_clients()));
        Waiter waiter;
        Inbox<ExecutorResult> results{waiter.wake_signal};
        DiskSpace space;
        const FlushLimits flush{.freeze_ms = 1'000'000, .postponed_freeze_ms = 1'000'000, .bulk_freeze_bytes = 500'000};
        Executor executor(*machine, disk, results, space, {.flush = flush});
        const int writes_before = disk.writes;
        std::vector<std::size_t> sizes(small_values, 50'000);
        sizes.insert(sizes.end(), large_values, 100'000);
        for (const consensus::BlockPtr& block : blocks_with_values(sizes, version)) {
            executor.submit(ExecuteTask{block});
        }
        (void)waiter.collect(results, sizes.size());
        executor.stop();  // This flushes the rest, in one write.
        return disk.writes - writes_before > 1;
    };
    EXPECT_EQ(is_flushed_early(0, 8), !tests_format_2());
    EXPECT_FALSE(is_flushed_early(0, 4));
    EXPECT_FALSE(is_flushed_early(5, 8));
    EXPECT_FALSE(is_flushed_early(0, 8, 6));
}

TEST(BlockExecutorTest, buffered_state_changes_below_the_size_threshold_are_flushed_after_the_flush_interval) {
    ExecutorRig rig({.flush = {.freeze_bytes = 1U << 30U, .freeze_ms = 20}});
    rig.execute(blocks(1));
    (void)rig.waiter.collect(rig.results, 1);
    const auto deadline = std::chrono::steady_clock::now() + 20s;
    while (rig.disk.writes == 0 && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    EXPECT_EQ(rig.disk.writes, 1);
}

TEST(BlockExecutorTest, execution_waits_for_a_slow_disk_so_that_unflushed_state_changes_stay_bounded) {
    ExecutorOptions options;
    options.flush.freeze_bytes = 5'000;
    options.flush.overlay_bytes_max = 20'000;
    ExecutorRig rig(options);
    rig.disk.write_takes = 5ms;
    rig.execute(blocks(200));
    for (std::size_t executed = 0; executed < 200;) {
        const std::size_t more = rig.waiter.collect(rig.results, 1).size();
        ASSERT_GT(more, 0U);
        executed += more;
        EXPECT_LE(rig.executor.overlay_bytes(), 25'000U) << "one block more than the bound";
    }
    rig.executor.stop();
    EXPECT_EQ(rig.stored_height(), 200U);
}

TEST(BlockExecutorTest, reads_continue_while_writes_wait_for_disk_space) {
    ExecutorRig rig({.flush = {.freeze_bytes = 100, .freeze_ms = 1'000'000}});
    const auto chain = blocks(2);
    rig.disk.full = true;
    rig.execute({chain[0]});
    (void)rig.waiter.collect(rig.results, 1);
    rig.await_waiting();
    rig.room.wake_waiters();
    while (rig.disk.attempts < 3) {
        std::this_thread::yield();
    }
    rig.execute({chain[1]});
    rig.read(1);
    EXPECT_EQ(rig.waiter.collect(rig.results, 2).size(), 2U);
    EXPECT_EQ(rig.disk.writes, 0);
    rig.await_waiting();
    EXPECT_EQ(rig.disk.attempts, 3) << "once to spare what checkpoints keep, once more for each time that it is told";
    rig.disk.full = false;
    rig.room.wake_waiters();
    while (rig.disk.writes == 0) {
        std::this_thread::yield();
    }
    rig.executor.stop();
    EXPECT_EQ(rig.stored_height(), 2U);
}

TEST(BlockExecutorTest, stop_does_not_wait_for_a_full_disk) {
    ExecutorRig rig({.flush = {.freeze_bytes = 100, .freeze_ms = 1'000'000}});
    rig.disk.full = true;
    rig.execute(blocks(1));
    (void)rig.waiter.collect(rig.results, 1);
    rig.await_waiting();
    rig.executor.stop();
    EXPECT_EQ(rig.disk.writes, 0) << "the log has the block";
}

TEST(BlockExecutorTest, detecting_corruption_ends_the_wait_for_disk_space) {
    ExecutorRig rig({.flush = {.freeze_bytes = 100, .freeze_ms = 1'000'000}});
    rig.disk.full = true;
    rig.execute(blocks(1));
    (void)rig.waiter.collect(rig.results, 1);
    rig.await_waiting();
    rig.disk.damaged = true;
    rig.read(1);
    (void)rig.waiter.collect(rig.results, 2);
    while (rig.room.awaited()) {
        std::this_thread::yield();
    }
    rig.executor.abandon();
    EXPECT_EQ(rig.disk.writes, 0);
}

TEST(BlockExecutorTest, stop_executes_queued_blocks_and_syncs_the_state) {
    ExecutorRig rig;
    const int syncs = rig.disk.syncs;
    rig.execute(blocks(30));
    rig.executor.stop();
    EXPECT_EQ(rig.machine->executed().value, 30U);
    EXPECT_EQ(rig.executor.durable_height(), 30U);
    EXPECT_EQ(rig.disk.syncs, syncs + 1);
}

TEST(BlockExecutorTest, a_corrupt_state_is_reported_once_and_stops_all_work) {
    ExecutorRig rig;
    const auto chain = blocks(2);
    rig.execute({chain[0]});
    ASSERT_EQ(rig.waiter.collect(rig.results, 1).size(), 1U);
    rig.disk.damaged = true;
    rig.read(1);
    auto results = rig.waiter.collect(rig.results, 2);
    rig.execute({chain[1]});
    rig.read(2);
    results.push_back(rig.waiter.collect(rig.results, 1).at(0));
    ASSERT_EQ(results.size(), 3U);
    EXPECT_EQ(std::get<StateFailed>(results[0]).error.code, Errc::corrupted);
    for (std::size_t i = 1; i < 3; ++i) {
        EXPECT_EQ(std::get<ReadDone>(results[i]).answer.error().code, Errc::unavailable) << "busy, and never data";
    }
    rig.disk.damaged = false;
    rig.executor.stop();
    EXPECT_EQ(rig.machine->executed().value, 1U);
    EXPECT_EQ(rig.disk.writes, 0);
    EXPECT_TRUE(rig.results.take().empty()) << "told once";
}

TEST(BlockExecutorTest, a_state_flush_blocked_by_a_full_disk_is_merged_with_a_later_compaction_into_one_write) {
    ExecutorOptions options;
    options.flush.freeze_bytes = 1;
    ExecutorRig rig(options);
    rig.disk.full = true;
    const auto first = blocks(1);
    rig.execute(first);
    rig.await_waiting();
    kvstore::test::Submission compaction;
    compaction.key = kvstore::test::key_of('o');
    compaction.operations = {kvstore::Compact{kvstore::Revision(1)}};
    rig.execute(
        {kvstore::test::block_on(first.back(), {kvstore::test::envelope_of(compaction)}, kvstore::test::start_ms + 2)});
    rig.read(1);
    ASSERT_EQ(rig.waiter.collect(rig.results, 3).size(), 3U);
    for (const int attempts = rig.disk.attempts; rig.disk.attempts < attempts + 2; std::this_thread::yield()) {
        rig.room.wake_waiters();
    }
    rig.await_waiting();
    const int writes = rig.disk.writes;
    for (rig.disk.full = false; rig.disk.writes == writes; std::this_thread::yield()) {
        rig.room.wake_waiters();
    }
    rig.executor.stop();
    EXPECT_EQ(rig.disk.writes, writes + 1);
    EXPECT_EQ(rig.stored_height(), 2U);
}

TEST(BlockExecutorTest, a_slow_state_flush_delays_the_next_flush_by_its_own_duration_to_let_checkpointing_run) {
    const std::atomic<bool> keeper_works{true};
    ExecutorOptions options;
    options.flush.freeze_bytes = 1;
    options.keeper_works = &keeper_works;
    ExecutorRig rig(options);
    rig.disk.write_takes = 150ms;
    const auto begin = std::chrono::steady_clock::now();
    for (const consensus::BlockPtr& block : blocks(2)) {
        const int writes = rig.disk.writes;
        rig.execute({block});
        while (rig.disk.writes == writes) {
            std::this_thread::yield();
        }
    }
    EXPECT_GE(std::chrono::steady_clock::now() - begin, 3 * 150ms);
}

// Blocks of 100 KB come every 10 ms, and would fill the overlay, or reach the checkpoint, in a fraction of the write.
TEST(ExecutorFlushBackpressure, block_execution_slows_down_but_continues_during_a_five_second_state_flush) {
    for (const std::uint64_t height : {0U, 8'000U}) {
        BlocksLeft left{100'000, 0, limits::overlay_bytes_max, height, 8'192};
        EXPECT_EQ(block_spacing(400ms, left), 0ms);
        for (std::chrono::nanoseconds writing_for{}; writing_for < 5s; ++left.height) {
            left.active_bytes += left.block_bytes;
            writing_for += std::max<std::chrono::nanoseconds>(10ms, block_spacing(writing_for, left));
        }
        EXPECT_LT(left.active_bytes, limits::overlay_bytes_max / 2);
        EXPECT_LT(left.height, 8'192U);
        EXPECT_GT(left.height, height + 150);
    }
}

}  // namespace
}  // namespace loyal::replica
