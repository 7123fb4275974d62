// transact(), Client::resume() and PrefixCopy, with real replicas that lie, pause and crash.
#include <gtest/gtest.h>

#include <csignal>
#include <numeric>
#include <random>

#include "client/library/loyalkv.h"
#include "tests/system/cluster.h"

namespace loyal::client {
namespace {

using namespace std::chrono_literals;
using kvstore::Status;
using system_test::eventually;

class ClientExactlyOnce : public testing::Test {
 protected:
    ClientExactlyOnce() {
        cluster.up();
        EXPECT_EQ(cluster.loyal({"traitor", "1", "lie-to-clients", "equivocate"}).exit, 0);
        store = Client::open(cluster.directory(), "default").value();
    }
    void send_signal(int number, const std::vector<int>& replicas = {0, 1, 2, 3}) const {
        for (const int id : replicas) {
            EXPECT_EQ(::kill(cluster.pid_of(id), number), 0);
        }
    }
    [[nodiscard]] kvstore::Item item(std::string_view key) {
        return get_key(*store, key, patient).value().value_or(kvstore::Item{});
    }
    // Returns nullopt if the store cannot be read at the copy's revision right now.
    [[nodiscard]] std::optional<bool> equals_store(const PrefixCopy& copy, std::string_view prefix) {
        const PrefixCopy::Contents contents = copy.contents();
        kvstore::Range range = with_prefix(prefix);
        range.revision = contents.revision;
        const ReadResult read = store->read_sync(range, {.timeout_ms = 500ms});
        if (!read.ok) {
            return std::nullopt;
        }
        return std::ranges::equal(read.range.items, contents.items, {}, {}, [](auto& each) { return each.second; });
    }

    const CallOptions patient{.timeout_ms = 60s};
    system_test::ClusterOfProcesses cluster{{"--experiments"}};
    std::unique_ptr<Client> store;
};

// An account's version counts the transfers that have touched it, so errors cannot cancel each other out.
TEST_F(ClientExactlyOnce, ten_thousand_transfers_with_short_timeouts_apply_once_under_faults) {
    constexpr int transfers = 10'000, threads = 32;
    constexpr std::size_t accounts = 200;
    const auto name = [](std::size_t account) { return "account/" + std::to_string(account); };
    const CallOptions hasty{.timeout_ms = 100ms};
    ASSERT_TRUE(put_key(*store, "start", "", patient));
    const PrefixCopy copy = PrefixCopy::open(*store, "account/", patient).value();

    std::array<std::atomic<long>, accounts> balances{}, changes{};
    std::atomic<int> begun = 0, runs = 0, failures = 0, late_commits = 0;
    const auto transfer = [&](std::size_t from, std::size_t to, long amount) {
        std::chrono::steady_clock::time_point committed_from;
        const auto body = [&](Stm& stm) {
            stm.put(name(from), std::to_string(std::stol(stm.get(name(from)).value_or("0")) - amount));
            stm.put(name(to), std::to_string(std::stol(stm.get(name(to)).value_or("0")) + amount));
            committed_from = std::chrono::steady_clock::now();
            ++runs;
        };
        Answer<kvstore::Revision> done;
        while (!(done = transact(*store, body, hasty)) && done.error().verdict == Verdict::not_applied) {
            ++failures;
        }
        ASSERT_TRUE(done) << done.error();
        late_commits += std::chrono::steady_clock::now() - committed_from > 120ms ? 1 : 0;
        balances[from] -= amount;
        balances[to] += amount;
        ++changes[from];
        ++changes[to];
    };
    std::atomic<int> compared = 0;
    {
        const std::jthread checker([&](const std::stop_token& stop) {
            while (!stop.stop_requested()) {
                const std::optional<bool> is_equal = equals_store(copy, "account/");
                EXPECT_TRUE(is_equal.value_or(true));
                compared += is_equal ? 1 : 0;
                (void)copy.wait_for(copy.state().revision.plus(20), {.timeout_ms = 1s, .stop = stop});
            }
        });
        std::vector<std::jthread> workers;
        for (unsigned thread = 0; thread < threads; ++thread) {
            workers.emplace_back([&, seed = system_test::test_seed() * threads + thread] {
                for (std::mt19937 random(seed); begun++ < transfers;) {
                    const std::size_t from = random() % accounts;
                    transfer(from, (from + 1 + random() % (accounts - 1)) % accounts,
                             static_cast<long>(1 + random() % 99));
                }
            });
        }
        const auto outlast_timeouts = [&] {
            const int before = failures;
            EXPECT_TRUE(eventually([&] {
                return failures > before + 20 || store->session_status().ordering_stalled_ms > 300 ||
                       begun >= transfers;
            }));
        };
        for (int round = 0; round < 8; ++round) {
            EXPECT_TRUE(eventually([&] { return begun > 1'000 * (round + 1); }, 100s));
            const std::vector<int> victims = round % 4 < 2 ? std::vector{0, 2, 3} : std::vector{0, 2};
            if (round % 2 == 0) {
                send_signal(SIGSTOP, victims);
                outlast_timeouts();
                send_signal(SIGCONT, victims);
            } else {
                std::ranges::for_each(victims, [&](int id) { cluster.kill(id); });
                outlast_timeouts();
                cluster.up();
            }
        }
    }
    for (std::size_t account = 0; account < accounts; ++account) {
        const kvstore::Item stored = item(name(account));
        EXPECT_EQ(stored.value_text(), std::to_string(balances[account]));
        EXPECT_EQ(stored.version, static_cast<std::uint64_t>(changes[account]));
    }
    EXPECT_EQ(std::accumulate(changes.begin(), changes.end(), 0L), 2 * transfers);
    EXPECT_GT(late_commits, 0) << "no commit outlasted its timeout";
    EXPECT_GT(runs, transfers) << "there was no conflict";
    EXPECT_GT(compared, 10);
    EXPECT_TRUE(copy.wait_for(put_key(*store, "end", "", patient).value(), patient));
    EXPECT_TRUE(eventually([&] { return equals_store(copy, "account/").value_or(false); }));
    std::cout << late_commits << " late commits, " << runs << " runs, " << compared << " comparisons\n";
}

TEST_F(ClientExactlyOnce, a_function_reads_one_revision_and_runs_again_after_a_conflict) {
    std::vector<std::string> seen;
    const auto done = transact(*store, [&](Stm& stm) {
        const std::string a = stm.get("a").value_or("-");
        if (seen.size() < 2) {
            const std::string next = std::to_string(seen.size());
            ASSERT_TRUE(put_key(*store, "a", next) && put_key(*store, "b", next));
        }
        seen.push_back(a + stm.get("b").value_or("-"));
        stm.put("c", seen.back());
        stm.put({.key = bytes_of("c"), .value = {}, .keep_value = true});
        stm.erase("a");
        EXPECT_EQ(stm.get("c"), seen.back());
        EXPECT_EQ(stm.get("a"), std::nullopt);
    });
    EXPECT_EQ(seen, (std::vector<std::string>{"--", "00", "11"}));
    EXPECT_EQ(item("c").value_text(), "11");
    EXPECT_EQ(item("c").revision, done.value());
    EXPECT_EQ(item("c").version, 1U);
}

TEST_F(ClientExactlyOnce, a_function_that_aborts_or_cannot_read_writes_nothing_even_if_it_catches_everything) {
    const auto status_after = [&](const std::function<void(Stm&)>& step) {
        const auto body = [&](Stm& stm) {
            stm.put("k", "v");
            EXPECT_ANY_THROW(step(stm));
        };
        return transact(*store, body).error().status;
    };
    EXPECT_EQ(status_after([](Stm& stm) { stm.abort("no"); }), Status::mismatch);
    EXPECT_EQ(status_after([](Stm& stm) { (void)stm.get(""); }), Status::invalid);
    EXPECT_EQ(item("k").version, 0U);
}

TEST_F(ClientExactlyOnce, a_resumed_transaction_has_its_results_and_its_receipt) {
    ASSERT_TRUE(put_key(*store, "old/1", "", patient));
    Transaction txn;
    txn.then.put("k", "v");
    const DeleteStep erased = txn.then.erase_prefix("old/");
    send_signal(SIGSTOP);
    const Failure failure = txn.commit(*store, {.timeout_ms = 300ms}).error();
    ASSERT_EQ(failure.verdict, Verdict::maybe_applied);
    EXPECT_EQ(store->resume_sync(failure.pending, {.timeout_ms = 10ms}).pending, failure.pending);
    send_signal(SIGCONT);

    const Committed done = txn.resume(*store, failure.pending, patient).value();
    EXPECT_EQ(done[erased], 1U);
    EXPECT_EQ(item("k").version, 1U);
    EXPECT_EQ(store->resume_sync(failure.pending).outcome, done.written().outcome);
    const proof::ProofVerifier verifier(store->cluster());
    const proof::Proven proven = verifier.check(proof::collect_receipt(*store, verifier, done, 60s).value()).value();
    EXPECT_EQ(std::get<proof::ProvenOperation>(proven.what).outcome.revision, done.revision());

    const auto other = Client::open(cluster.directory(), "default").value();
    EXPECT_EQ(other->resume_sync(failure.pending).verdict(), Verdict::maybe_applied);
    EXPECT_EQ(store->resume_sync(nullptr).verdict(), Verdict::maybe_applied);
    txn.otherwise.erase_prefix("");
    EXPECT_EQ(txn.commit(*store).error().status, Status::invalid);
    EXPECT_EQ(delete_prefix(*store, "").error().status, Status::invalid);
}

TEST_F(ClientExactlyOnce, a_resumed_transaction_has_decrypted_results) {
    const std::string keyring = cluster.path("app.keyring");
    ASSERT_EQ(cluster.loyal({"--as", "admin", "--keyring", keyring, "keyring", "new", "secret/"}).exit, 0);
    throw_if_failed(store->use_keyring(crypto::read_keyring_file(keyring).value()));
    ASSERT_TRUE(put_key(*store, "secret/k", "plain", patient));
    Transaction txn;
    txn.then.put("k", "v");
    const KeyStep secret = txn.then.get("secret/k");
    send_signal(SIGSTOP);
    const Failure failure = txn.commit(*store, {.timeout_ms = 300ms}).error();
    send_signal(SIGCONT);
    EXPECT_EQ(txn.resume(*store, failure.pending, patient).value()[secret].value().value_text(), "plain");
}

TEST_F(ClientExactlyOnce, a_copy_reports_an_outage_and_survives_a_compaction_that_it_has_missed) {
    ASSERT_TRUE(put_key(*store, "c/gone", "", patient));
    ClientOptions options = options_for(store->cluster(), cluster.directory() / "keys/client-default.key").value();
    const auto follower = Client::open(options).value();
    const PrefixCopy copy = PrefixCopy::open(*follower, "c/", patient).value();
    EXPECT_TRUE(copy.get("c/gone"));
    send_signal(SIGSTOP);
    EXPECT_TRUE(eventually([&] { return !copy.state().is_connected; }));
    EXPECT_NE(copy.state().why, "");
    send_signal(SIGCONT);
    EXPECT_TRUE(eventually([&] { return copy.state().is_connected; }));

    // A callback that blocks keeps the copy's client from receiving anything.
    std::promise<void> release;
    follower->poll_session_status([released = release.get_future().share()](const auto&) { released.wait(); });
    EXPECT_EQ(cluster.down().exit, 0);
    cluster.up();
    EXPECT_TRUE(eventually([&] { return delete_key(*store, "c/gone").has_value(); }));
    const kvstore::Revision last = put_key(*store, "c/new", "v", patient).value();
    EXPECT_EQ(cluster.loyal({"--as", "admin", "compact", std::to_string(last.value)}).exit, 0);
    release.set_value();
    EXPECT_TRUE(copy.wait_for(last, patient));
    EXPECT_FALSE(copy.get("c/gone"));
    EXPECT_TRUE(eventually([&] { return equals_store(copy, "c/").value_or(false); }));

    follower->close();
    EXPECT_EQ(copy.wait_for(last.plus(100)).error().verdict, Verdict::not_applied);
}

}  // namespace
}  // namespace loyal::client
