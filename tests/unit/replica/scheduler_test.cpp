// The division of a replica's time among the principals: fair queues, the scheduler and the CPU limits.
#include "replica/shares/scheduler.h"

#include <gtest/gtest.h>

#include <deque>
#include <random>
#include <set>

#include "base/limits.h"
#include "replica/awaited_requests.h"
#include "replica/shares/cpu_limits.h"
#include "replica/shares/pending_writes.h"
#include "replica/shares/relay_queues.h"
#include "tests/unit/replica/loop_fixture.h"
#include "wire/codec.h"

namespace loyal::replica::scheduler_test {
namespace {

using namespace std::chrono_literals;
using consensus::Principal;
using consensus::Resource;
using Kind = consensus::Party::Kind;

Principal key_in(const char* organization, std::uint8_t key) {
    return Principal::in_organization(organization, consensus::ClientId{{key}});
}

// Keeps each flow backlogged with values of the given cost, and returns the fraction of the time that each one got.
std::vector<double> time_shares(const std::vector<std::pair<Principal, CpuTime>>& flows) {
    FairQueue<std::size_t> queue;
    for (std::size_t i = 0; i < flows.size(); ++i) {
        queue.push({flows[i].first}, i);
    }
    std::vector<double> shares(flows.size());
    for (CpuTime total{}; total < 1s;) {
        const auto [flow, i] = queue.pop();
        queue.charge(flow, flows[i].second);
        queue.push(flow, i);
        total += flows[i].second;
        shares[i] += std::chrono::duration<double>(flows[i].second).count();
    }
    return shares;
}

TEST(SchedulerFairQueueTest, cpu_time_is_split_between_peers_and_clients_then_by_organization_then_by_key) {
    std::vector<std::pair<Principal, CpuTime>> flows{{Principal::member(consensus::ReplicaIndex(1)), 50us},
                                                     {key_in("a", 0), 100us}};
    for (std::uint8_t key = 1; key <= 25; ++key) {
        flows.emplace_back(key_in("d", key), 1ms);
    }
    const std::vector<double> shares = time_shares(flows);
    EXPECT_NEAR(shares[0], 0.5, 0.01);
    EXPECT_NEAR(shares[1], 0.25, 0.01);
    EXPECT_NEAR(shares[2], 0.01, 0.002);
}

TEST(SchedulerFairQueueTest, an_idle_client_keeps_its_cpu_debt_and_accumulates_no_credit) {
    FairQueue<char> queue;
    const Flow heavy{key_in("d", 1)}, light{key_in("a", 2)};
    const auto serve = [&](CpuTime cost) {
        const auto [flow, value] = queue.pop();
        queue.charge(flow, cost);
        return value;
    };
    for (int i = 0; i < 100; ++i) {
        queue.push(heavy, 'h');
        serve(1s);
    }
    std::string order;
    queue.push(heavy, 'h');
    for (int i = 0; i < 5; ++i) {
        queue.push(light, 'l');
    }
    order += serve(3ms);
    queue.push(heavy, 'h');
    while (queue.has_ready()) {
        order += serve(1ms);
    }
    EXPECT_EQ(order, "hlllhll");
}

// The verifier takes new values between pop() and charge().
TEST(SchedulerFairQueueTest, many_cheap_tasks_earn_a_client_no_lasting_priority_over_another) {
    FairQueue<char> queue;
    const Flow busy{key_in("a", 1)}, flooder{key_in("d", 2)};
    for (int i = 0; i < 1'000; ++i) {
        queue.push(busy, 'b');
        const Flow served = queue.pop().flow;
        queue.push(flooder, 'f');
        queue.charge(served, 1ms);
        queue.charge(queue.pop().flow, 1us);
    }
    queue.push(busy, 'b');
    int overtaken = 0;
    for (queue.push(flooder, 'f'); queue.pop().value == 'f'; queue.push(flooder, 'f')) {
        queue.charge(flooder, 1ms);
        ++overtaken;
    }
    EXPECT_LE(overtaken, 22);
}

TEST(SchedulerFairQueueTest, every_item_is_dequeued_once_in_per_flow_order_and_never_while_blocked) {
    std::mt19937 random(45);
    FairQueue<int> queue;
    std::map<std::tuple<int, int, int>, std::deque<int>> model;
    std::set<std::pair<int, int>> blocked;
    std::map<int, std::tuple<int, int, int>> flow_of;
    for (int step = 0; step < 20'000; ++step) {
        const int party = static_cast<int>(random() % 12), lane = static_cast<int>(random() % 2);
        const int key = static_cast<int>(random() % 12);
        const Flow flow{key_in(std::to_string(party).c_str(), static_cast<std::uint8_t>(key)),
                        static_cast<std::uint8_t>(lane)};
        if (const auto action = random() % 10; action < 3) {
            queue.push(flow, step);
            model[flow_of[step] = {party, lane, key}].push_back(step);
        } else if (action == 3) {
            const bool is_blocked = random() % 3 == 0;
            queue.block(flow, is_blocked);
            blocked.erase({party, lane});
            if (is_blocked) {
                blocked.insert({party, lane});
            }
        } else if (queue.has_ready()) {
            const auto item = queue.pop();
            const auto from = flow_of.at(item.value);
            ASSERT_FALSE(blocked.contains({std::get<0>(from), std::get<1>(from)}));
            ASSERT_EQ(model.at(from).front(), item.value);
            model[from].pop_front();
            std::erase_if(model, [](const auto& entry) { return entry.second.empty(); });
            queue.charge(item.flow, CpuTime(random() % 1'000));
        }
        ASSERT_EQ(queue.has_ready(), std::any_of(model.begin(), model.end(), [&](const auto& entry) {
                      return !blocked.contains({std::get<0>(entry.first), std::get<1>(entry.first)});
                  }));
    }
}

TEST(SchedulerCpuLimitsTest, a_client_gets_a_cpu_limit_only_if_others_compete_and_never_one_below_their_usage) {
    const RecentUse flood{Kind::client, 0.9, 5'000}, poll{Kind::client, 0.001, 2};
    EXPECT_EQ(cpu_limits({flood, poll, {Kind::member, 0.01, 500}})[0], std::nullopt);
    EXPECT_EQ(cpu_limits({flood, {Kind::client, 0.01, 200}})[0], cpu_limit_min);
    EXPECT_EQ(cpu_limits({flood, flood, {Kind::client, 0.01, 200}})[1], cpu_limit_min);
    const auto equal = cpu_limits({{Kind::client, 0.4, 900}, {Kind::client, 0.42, 900}});
    EXPECT_GT(equal[0], 0.4);
    EXPECT_GT(equal[1], 0.42);
    EXPECT_EQ(cpu_limits({{Kind::unauthenticated, 0.9, 0}, poll})[0], std::nullopt);
    EXPECT_EQ(cpu_limits({{Kind::unauthenticated, 0.9, 0}, flood})[0], cpu_limit_min);
}

TEST(SchedulerCpuLimitsTest, faulty_replicas_and_clients_cannot_cause_a_correct_replica_to_be_throttled) {
    const RecentUse correct{Kind::member, 0.3, 2'000}, quiet{Kind::member, 0, 100}, flood{Kind::member, 1, 100};
    EXPECT_GT(cpu_limits({correct, correct, quiet, {Kind::client, 0, 100}})[0], correct.cores);
    EXPECT_GT(cpu_limits({correct, correct, correct, correct, quiet, quiet})[0], correct.cores);
    EXPECT_LT(cpu_limits({flood, flood, correct, correct, correct, correct})[0].value_or(flood.cores), flood.cores);
    EXPECT_GT(cpu_limits({flood, flood, flood, correct, correct, correct})[0], flood.cores) << "f+1 are not all faulty";
}

TEST(SchedulerCpuLimitsTest, a_flooding_client_is_limited_even_if_its_only_competitor_sends_few_requests) {
    EXPECT_EQ(cpu_limits({{Kind::client, 0.9, 5'000}, {Kind::client, 0.001, 20}})[0], cpu_limit_min);
    EXPECT_EQ(cpu_limits({{Kind::member, 0.9, 5'000}, {Kind::member, 0.001, 20}})[0], std::nullopt) << "an idle member";
}

TEST(SchedulerCpuLimitsTest, a_flooding_peer_that_slows_down_consensus_is_throttled_only_while_writes_are_waiting) {
    const RecentUse flood{Kind::member, 0.9, 200}, slowed{Kind::member, 0.01, 20}, client{Kind::client, 0.01, 200};
    EXPECT_EQ(cpu_limits({flood, slowed, slowed, client}, true)[0], cpu_limit_min);
    EXPECT_GT(cpu_limits({flood, slowed, slowed, client}, true)[1], slowed.cores);
    EXPECT_EQ(cpu_limits({flood, slowed, slowed, client}, false)[0], std::nullopt) << "a catch-up beside a reader";
}

consensus::Envelope envelope_number(std::uint64_t seq) {
    consensus::Envelope envelope;
    envelope.seq0 = consensus::Seq(seq);
    envelope.count = 1;
    envelope.digest = crypto::digest_of("test", view_of(std::to_string(seq)));
    return envelope;
}

bool execute(PendingWrites& pending, std::uint64_t seq) {
    return pending.executed({}, {}, consensus::Seq(seq), envelope_number(seq).digest);
}

TEST(SchedulerPendingWriteCostTest, the_estimated_cpu_cost_of_a_write_includes_its_size_only_while_clients_compete) {
    Account account(std::make_shared<Usage>());
    EXPECT_EQ(estimated_write(account, 256, 1'000'000), 256 * operation_cost);
    account.has_rivals = true;
    EXPECT_EQ(estimated_write(account, 256, 1'000'000), 1'000'000 * envelope_byte_cost);
    EXPECT_EQ(estimated_write(account, 1, 1'000), operation_cost);
}

TEST(SchedulerPendingWriteCostTest, a_write_counts_as_pending_until_it_is_executed_or_a_second_has_passed) {
    const Payer payer{key_in("d", 1), std::make_shared<Account>(std::make_shared<Usage>())};
    PendingWrites pending;
    const PendingWrites::Clock::time_point start;
    for (const std::uint64_t seq : {1U, 2U, 2U, 3U}) {
        EXPECT_TRUE(pending.add(envelope_number(seq), payer, CpuTime(), false, start));
    }
    EXPECT_EQ(payer.account->own.inputs, 3U);
    execute(pending, 2);
    pending.expire(start + 999ms);
    EXPECT_EQ(payer.account->own.inputs, 1U) << "an acknowledged operation has no outcome";
    pending.expire(start + 1s);
    EXPECT_EQ(payer.account->own.inputs, 0U);
}

TEST(SchedulerPendingWriteCostTest, a_client_may_have_fewer_range_scans_pending_as_their_recent_cost_grows) {
    const Payer payer{key_in("d", 1), std::make_shared<Account>(std::make_shared<Usage>())};
    PendingWrites pending;
    std::uint64_t first = 0, next = 0;
    const auto fill_and_execute = [&](CpuTime recent_cost) {
        payer.account->costliest_write = recent_cost;
        while (next - first < 1'000 && pending.add(envelope_number(next), payer, CpuTime(), true)) {
            ++next;
        }
        const std::uint64_t taken = next - first;
        EXPECT_TRUE(pending.add(envelope_number(next++), payer, CpuTime(), false)) << "a plain write is not refused";
        for (; first < next; ++first) {
            execute(pending, first);
        }
        return taken;
    };
    EXPECT_EQ(fill_and_execute(10us), 250U);
    EXPECT_EQ(fill_and_execute(80ms), 1U);
    EXPECT_EQ(fill_and_execute(20ms), 3U);
    EXPECT_EQ(payer.account->pending_scans, CpuTime());
}

TEST(SchedulerPendingWriteCostTest,
     the_cpu_charge_for_a_pending_range_scan_is_not_released_by_executing_a_different_request) {
    const Payer payer{key_in("d", 1), std::make_shared<Account>(std::make_shared<Usage>())};
    PendingWrites pending;
    ASSERT_TRUE(pending.add(envelope_number(1), payer, CpuTime(), true));
    EXPECT_FALSE(execute(pending, 2));
    EXPECT_FALSE(pending.executed({}, {}, consensus::Seq(1), envelope_number(3).digest));
    EXPECT_GT(payer.account->pending_scans, CpuTime());
    EXPECT_FALSE(pending.contains(envelope_number(1))) << "a copy must pass the checks again";
    ASSERT_TRUE(pending.add(envelope_number(1), payer, CpuTime(), true));
    EXPECT_TRUE(pending.contains(envelope_number(1)));
    EXPECT_EQ(payer.account->own.inputs, 1U);
    EXPECT_TRUE(execute(pending, 1));
    EXPECT_TRUE(pending.empty());
}

TEST(SchedulerPendingWriteCostTest, new_scans_are_refused_for_a_while_after_long_scans_if_other_clients_compete) {
    const Payer payer{key_in("d", 1), std::make_shared<Account>(std::make_shared<Usage>())};
    Account& account = *payer.account;
    const PendingWrites::Clock::time_point start = PendingWrites::Clock::now();
    const auto takes = [&](bool scans, std::chrono::milliseconds after) {
        PendingWrites pending;
        const bool is_taken = pending.add(envelope_number(1), payer, CpuTime(), scans, start + after);
        execute(pending, 1);
        return is_taken;
    };
    PendingWrites::rest_after(account, 100ms, start);
    account.has_rivals = true;
    PendingWrites::rest_after(account, long_work / 2, start);
    EXPECT_TRUE(takes(true, 0ms)) << "neither work that was done alone nor short work counts";
    PendingWrites::rest_after(account, 100ms, start);
    PendingWrites::rest_after(account, 50ms, start);
    EXPECT_FALSE(takes(true, 299ms));
    EXPECT_TRUE(takes(false, 0ms));
    EXPECT_TRUE(takes(true, 300ms));
    PendingWrites::rest_alone_after(account, 100ms, 4, start + 300ms);
    EXPECT_FALSE(takes(true, 1'399ms)) << "four replicas in turn give the party a third of the time";
    EXPECT_TRUE(takes(true, 1'400ms));
    PendingWrites::rest_after(account, 100s, start);
    EXPECT_TRUE(takes(true, PendingWrites::rest_max));
    account.has_rivals = false;
    EXPECT_TRUE(takes(true, 0ms));
}

class ReplicaRequestSchedulerTest : public test::LoopTest {
 protected:
    SchedulerHooks hooks() {
        SchedulerHooks result;
        result.thread_times = [this] {
            ++samples_;
            times_.ran_ns += 100;
            times_.waited_ns += is_short_of_cpu_ ? 100 : 0;
            return times_;
        };
        result.limited_relays_max = 1;
        return result;
    }

    bool is_short_of_cpu_ = false;
    int samples_ = 0;
    LoopTimes times_;
    Scheduler scheduler_{loop_, hooks()};
};

TEST_F(ReplicaRequestSchedulerTest,
       an_organization_over_its_queue_quota_has_new_requests_paused_while_accepted_ones_finish) {
    const Payer first = scheduler_.payer(key_in("d", 1)), second = scheduler_.payer(key_in("d", 2));
    auto queued = std::make_shared<Charge>(first, limits::party_input_bytes_max, CpuTime());
    std::string ran;
    scheduler_.post_input(second, [&] { ran += 'i'; });
    scheduler_.post_result(second, [&] { ran += 'r'; });
    scheduler_.post_input(scheduler_.payer(key_in("a", 3)), [&] { ran += 'o'; });
    ASSERT_TRUE(until([&] { return ran.size() >= 2 && !scheduler_.throttles().recent().empty(); }));
    EXPECT_EQ(ran.find('i'), std::string::npos);
    EXPECT_EQ(scheduler_.throttles().recent()[0].resource, Resource::queue);
    queued.reset();
    EXPECT_TRUE(until([&] { return ran.back() == 'i'; }));
}

TEST_F(ReplicaRequestSchedulerTest,
       tasks_that_cause_costly_later_work_run_one_per_time_slice_and_do_not_block_other_tasks) {
    std::string ran;
    SchedulerHooks marks_slices;
    marks_slices.after_slice = [&](bool) { ran += '|'; };
    Scheduler scheduler(loop_, marks_slices);
    const Payer payer = scheduler.payer(key_in("d", 1));
    for (int i = 0; i < 3; ++i) {
        scheduler.post_with_later_work(payer, 1ms, [&] { ran += 'w'; });
    }
    scheduler.post_result(payer, [&] { ran += 'r'; });
    ASSERT_TRUE(until([&] { return std::ranges::count(ran, 'w') == 3; }));
    EXPECT_LT(ran.find('r'), ran.rfind('w'));
    std::erase(ran, 'r');
    EXPECT_EQ(ran.find("ww"), std::string::npos);
}

TEST_F(ReplicaRequestSchedulerTest,
       connections_of_one_client_are_served_in_turn_even_if_each_request_fills_its_queue_quota) {
    const Payer payer = scheduler_.payer(key_in("d", 1));
    ChargePtr queued;
    std::string ran;
    std::function<void(char)> read = [&](char connection) {
        scheduler_.post_input(payer, [&, connection] {
            ran += connection;
            queued = std::make_shared<Charge>(payer, limits::party_input_bytes_max, CpuTime());
            read(connection);
        });
    };
    read('a');
    read('b');
    for (std::uint64_t inputs = 1; inputs <= 4; ++inputs) {
        queued.reset();
        ASSERT_TRUE(until([&] { return payer.account->times_blocked == inputs; }));
    }
    EXPECT_EQ(ran, "abab");
}

TEST_F(ReplicaRequestSchedulerTest,
       reaching_the_total_client_queue_limit_blocks_neither_peers_nor_clients_with_empty_queues) {
    std::vector<ChargePtr> queued;
    for (std::uint8_t key = 0; key < 8; ++key) {
        const Payer payer = scheduler_.payer(Principal::alone(consensus::ClientId{{key}}));
        queued.push_back(std::make_shared<Charge>(payer, limits::client_input_bytes_max / 8, CpuTime()));
    }
    const Payer peer = scheduler_.payer(Principal::member(consensus::ReplicaIndex(1)));
    const Charge of_peer(peer, 1, CpuTime());
    std::string ran;
    scheduler_.post_input(queued[0]->payer(), [&] { ran += 'f'; });
    scheduler_.post_input(peer, [&] { ran += 'p'; });
    scheduler_.post_input(scheduler_.payer(key_in("a", 9)), [&] { ran += 'c'; });
    ASSERT_TRUE(until([&] { return ran.size() >= 2 && !scheduler_.throttles().recent().empty(); }));
    EXPECT_EQ(ran.find('f'), std::string::npos);
}

TEST_F(ReplicaRequestSchedulerTest, a_flood_is_limited_only_while_the_host_is_short_of_cpu) {
    const Payer flooder = scheduler_.payer(key_in("d", 1)), rival = scheduler_.payer(key_in("a", 2));
    int turns = 0;
    std::function<void()> flood = [&] {
        ++turns;
        flooder.account->spend(100s);
        scheduler_.post_input(flooder, flood);
    };
    scheduler_.post_input(flooder, flood);
    const auto& counts = scheduler_.throttles().counts();
    const auto limited = [&] { return counts[static_cast<std::size_t>(Resource::cpu)]; };
    std::function<void()> compete = [&] {
        rival.account->requests += 1'000;
        scheduler_.post_input(rival, compete);
    };
    compete();
    ASSERT_TRUE(until([&] { return samples_ >= 3; }));
    EXPECT_EQ(limited(), 0U);
    is_short_of_cpu_ = true;
    ASSERT_TRUE(until([&] { return limited() > 0; }));
    const int before = turns, samples = samples_;
    ASSERT_TRUE(until([&] { return samples_ >= samples + 2; }));
    EXPECT_EQ(turns, before);
    is_short_of_cpu_ = false;
    EXPECT_TRUE(until([&] { return turns > before; }));
}

TEST_F(ReplicaRequestSchedulerTest, a_flood_is_limited_when_the_event_loop_waits_for_a_cpu_a_fifth_of_the_time) {
    const Payer flooder = scheduler_.payer(key_in("d", 1)), rival = scheduler_.payer(key_in("a", 2));
    const Payer peer = scheduler_.payer(Principal::member(consensus::ReplicaIndex(1)));
    std::function<void()> run = [&] {
        flooder.account->spend(1s);
        rival.account->requests += 1'000;
        times_.ran_ns += 4'000'000'000;
        times_.waited_ns += 1'000'000'000;
        scheduler_.post_input(peer, run);
    };
    run();
    EXPECT_TRUE(until([&] { return flooder.account->cpu_limit.has_value(); }));
}

TEST_F(ReplicaRequestSchedulerTest, a_cpu_limit_is_lifted_soon_after_a_very_busy_competing_client_stops) {
    const Payer loader = scheduler_.payer(key_in("d", 1)), rival = scheduler_.payer(key_in("a", 2));
    const Payer peer = scheduler_.payer(Principal::member(consensus::ReplicaIndex(1)));
    std::uint64_t requests = 1'000'000'000'000;
    std::function<void()> run = [&] {
        loader.account->spend(1s);
        rival.account->requests += requests;
        scheduler_.post_input(peer, run);
    };
    run();
    is_short_of_cpu_ = true;
    ASSERT_TRUE(until([&] { return loader.account->cpu_limit.has_value(); }));
    requests = 0;
    int limited_reviews = 0;
    for (int seen = samples_; loader.account->cpu_limit; seen = samples_, ++limited_reviews) {
        ASSERT_TRUE(until([&] { return samples_ > seen; }));
    }
    EXPECT_LE(limited_reviews, 8);
}

TEST_F(ReplicaRequestSchedulerTest, only_active_clients_of_other_organizations_count_as_competing_for_cpu) {
    const Payer loader = scheduler_.payer(key_in("d", 1)), rival = scheduler_.payer(key_in("a", 2));
    const Payer peer = scheduler_.payer(Principal::member(consensus::ReplicaIndex(1)));
    std::uint64_t requests = 0;
    std::function<void()> run = [&] {
        loader.account->spend(1s);
        ++loader.account->requests;
        ++peer.account->requests;
        rival.account->requests += requests;
        scheduler_.post_input(peer, run);
    };
    run();
    ASSERT_TRUE(until([&] { return rival.account->has_rivals.load(); }));
    EXPECT_FALSE(loader.account->has_rivals);
    requests = 1;
    EXPECT_TRUE(until([&] { return loader.account->has_rivals.load(); }));
    EXPECT_EQ(scheduler_.contention(), 1);
    is_short_of_cpu_ = true;
    EXPECT_TRUE(until([&] { return scheduler_.contention() > 1.9; }));
}

TEST_F(ReplicaRequestSchedulerTest,
       cpu_accounting_for_a_disconnected_client_is_kept_while_its_reads_are_deprioritized) {
    const Payer peer = scheduler_.payer(Principal::member(consensus::ReplicaIndex(1)));
    std::function<void()> run = [&] { scheduler_.post_input(peer, run); };
    run();
    const auto began = Scheduler::Clock::now();
    const std::weak_ptr<Account> account = scheduler_.payer(key_in("d", 1)).account;
    account.lock()->reads_give_way_until = began + 300ms;
    ASSERT_TRUE(until([&] { return account.expired(); }));
    EXPECT_GE(Scheduler::Clock::now() - began, 300ms);
}

TEST_F(ReplicaRequestSchedulerTest, cpu_limits_are_raised_gradually_after_a_cpu_shortage) {
    const Payer flooder = scheduler_.payer(key_in("d", 1)), rival = scheduler_.payer(key_in("a", 2));
    std::set<double> limits;
    std::function<void()> compete = [&] {
        flooder.account->spend(1s);
        rival.account->requests += 1'000;
        limits.insert(flooder.account->cpu_limit.value_or(cpu_limit_min));
        scheduler_.post_input(scheduler_.payer(Principal::member(consensus::ReplicaIndex(1))), compete);
    };
    compete();
    is_short_of_cpu_ = true;
    ASSERT_TRUE(until([&] { return flooder.account->cpu_limit.has_value(); }));
    EXPECT_EQ(flooder.account->cpu_limit, cpu_limit_min);
    EXPECT_EQ(flooder.account->worker_pace, cpu_limit_min);
    is_short_of_cpu_ = false;
    ASSERT_TRUE(until([&] { return !flooder.account->cpu_limit; }));
    EXPECT_EQ(flooder.account->worker_pace, 1);
    EXPECT_GE(limits.size(), 3U);
}

TEST_F(ReplicaRequestSchedulerTest,
       a_cpu_limit_on_requests_relayed_by_one_backup_replica_does_not_apply_to_another_replica) {
    const consensus::ReplicaIndex index(1);
    const Payer peer = scheduler_.payer(Principal::member(index));
    const Payer first = scheduler_.payer(relays_of(index)), second = scheduler_.payer(relays_of(index.next()));
    const Payer* relaying = &first;
    std::function<void()> vote = [&] {
        relaying->account->spend(10ms);
        relaying->account->requests += 1'000;
        scheduler_.post_input(peer, vote);
    };
    vote();
    is_short_of_cpu_ = true;
    ASSERT_TRUE(until([&] { return first.account->cpu_limit.has_value(); }));
    relaying = &second;
    ASSERT_TRUE(until([&] { return second.account->cores > std::max(1.0, 2 * first.account->cores); }));
    EXPECT_EQ(second.account->cpu_limit, std::nullopt);
    EXPECT_EQ(peer.account->cpu_limit, std::nullopt) << "relays are no rival of a member";
}

TEST_F(ReplicaRequestSchedulerTest,
       throttled_relayed_requests_are_bounded_and_do_not_block_votes_from_the_relaying_peer) {
    const consensus::ReplicaIndex index(1);
    const Payer peer = scheduler_.payer(Principal::member(index));
    auto queued = std::make_shared<Charge>(scheduler_.payer(relays_of(index)), limits::party_input_bytes_max, 0ns);
    const consensus::ClusterContext context;
    RelayQueues relays(scheduler_, context, [](const ScreenTask&) { ADD_FAILURE() << "no frame is a RELAY"; });
    std::size_t handled = 0;
    const auto post = [&](consensus::ReplicaIndex from, std::size_t bytes) {
        return relays.post(from, Bytes(bytes), [&, from](const Bytes&, const Payer& payer) {
            EXPECT_EQ(relaying_peer(payer.principal.party), from);
            ++handled;
        });
    };
    EXPECT_TRUE(post(index, RelayQueues::bytes_max - RelayQueues::frames_max));
    for (std::size_t frames = 1; frames < RelayQueues::frames_max; ++frames) {
        EXPECT_TRUE(post(index, 1));
    }
    EXPECT_FALSE(post(index, 1));
    EXPECT_LT(peer.account->own.spent_ns, 0) << "the peer gets back what it paid for receiving them";
    EXPECT_EQ(scheduler_.usage(static_cast<std::size_t>(Kind::member)).spent_ns, 0);

    bool has_voted = false;
    scheduler_.post_input(peer, [&] { has_voted = true; });
    EXPECT_TRUE(post(index.next(), RelayQueues::bytes_max));
    EXPECT_FALSE(post(index.next(), 1));
    ASSERT_TRUE(until([&] { return has_voted && handled > 0 && queued->payer().account->times_blocked > 0; }));
    EXPECT_EQ(handled, 1U);

    queued.reset();
    ASSERT_TRUE(until([&] { return handled == 1 + RelayQueues::frames_max; }));
    EXPECT_TRUE(post(index, RelayQueues::bytes_max));
}

TEST_F(ReplicaRequestSchedulerTest, obsolete_relayed_client_requests_are_dropped_before_signature_verification) {
    const consensus::ClusterContext context;
    RelayQueues relays(scheduler_, context, [](const ScreenTask& task) {
        for (const auto& each : task.envelopes) {
            each->is_obsolete = each->envelope.seq0.value % 10 != 0;
        }
    });
    std::vector<std::uint64_t> handled;
    for (std::uint64_t seq = 1; seq <= 40; ++seq) {
        const consensus::EnvelopeContent content{{}, {}, consensus::Seq(seq), 1, {}, {}, {}};
        const consensus::Relay relay{*consensus::make_parsed_envelope(content, {}, {}, nullptr)};
        ASSERT_TRUE(relays.post(consensus::ReplicaIndex(1), wire::encode(consensus::PeerMessage(relay)),
                                [&, seq](const Bytes&, const Payer&) { handled.push_back(seq); }));
    }
    ASSERT_TRUE(until([&] { return !handled.empty() && handled.back() == 40; }));
    EXPECT_EQ(handled, (std::vector<std::uint64_t>{1, 10, 20, 30, 40}));
}

class RequestBatchingWaitTest : public ::testing::Test {
 protected:
    ChargePtr arrives(std::size_t bytes = 100) {
        auto charge = std::make_shared<const Charge>(payer_, bytes, CpuTime());
        awaited_.add(charge, bytes);
        return charge;
    }
    void another_party_is_served() { awaited_.add(std::make_shared<const Charge>(other_, 100, CpuTime()), 100); }

    Payer payer_{key_in("a", 1), std::make_shared<Account>(std::make_shared<Usage>())};
    Payer other_{key_in("b", 2), std::make_shared<Account>(std::make_shared<Usage>())};
    AwaitedRequests awaited_;
    AwaitedRequests::Clock::time_point now_;
};

TEST_F(RequestBatchingWaitTest, a_batch_does_not_wait_for_requests_that_arrive_after_its_wait_began) {
    EXPECT_FALSE(awaited_.wait_until(now_));
    another_party_is_served();
    ChargePtr early = arrives();
    EXPECT_EQ(awaited_.wait_until(now_), now_ + AwaitedRequests::wait_max);
    const ChargePtr late = arrives();
    early = nullptr;
    EXPECT_FALSE(awaited_.wait_until(now_));
}

TEST_F(RequestBatchingWaitTest, a_stuck_incoming_request_delays_only_one_batch_and_only_until_the_batching_deadline) {
    another_party_is_served();
    const ChargePtr stuck = arrives();
    const auto deadline = awaited_.wait_until(now_);
    ASSERT_TRUE(deadline);
    EXPECT_EQ(awaited_.wait_until(now_ + 1ms), deadline);
    EXPECT_FALSE(awaited_.wait_until(*deadline));
    EXPECT_FALSE(awaited_.wait_until(*deadline));
}

TEST_F(RequestBatchingWaitTest, a_batch_does_not_wait_for_requests_if_only_one_client_is_active) {
    const ChargePtr first = arrives(), second = arrives();
    EXPECT_FALSE(awaited_.wait_until(now_));
}

TEST_F(RequestBatchingWaitTest, a_batch_is_not_delayed_to_include_a_large_request_or_one_from_a_client_with_a_backlog) {
    another_party_is_served();
    const ChargePtr long_one = arrives(AwaitedRequests::request_bytes_max + 1);
    const Charge backlog(payer_, 0, CpuTime(), AwaitedRequests::party_inputs_max);
    const ChargePtr behind_backlog = arrives();
    EXPECT_FALSE(awaited_.wait_until(now_));
}

}  // namespace
}  // namespace loyal::replica::scheduler_test
