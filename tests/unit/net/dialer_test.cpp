// Resolver and Dialer, with a name service that the test controls.
#include "net/dialer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <condition_variable>
#include <csignal>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

#include "net/local_hosts.h"

namespace loyal::net {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using Tcp = boost::asio::ip::tcp;

class NameService {
 public:
    Result<Resolver::Addresses> look_up(const std::string& host) {
        std::unique_lock lock(mutex_);
        ++lookups_[host];
        changed_.wait(lock, [&] { return !silent_.contains(host) || ended_; });
        return records_[host].empty() ? fail(Errc::not_found, "no such name")
                                      : Result<Resolver::Addresses>(records_[host]);
    }
    void set(const std::string& host, Resolver::Addresses addresses) {
        const std::lock_guard lock(mutex_);
        records_[host] = std::move(addresses);
        silent_.erase(host);
        changed_.notify_all();
    }
    void silence(const std::string& host) {
        const std::lock_guard lock(mutex_);
        silent_.insert(host);
    }
    void end() {
        const std::lock_guard lock(mutex_);
        ended_ = true;
        changed_.notify_all();
    }
    int lookups(const std::string& host) {
        const std::lock_guard lock(mutex_);
        return lookups_[host];
    }

 private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::map<std::string, Resolver::Addresses> records_;
    std::map<std::string, int> lookups_;
    std::set<std::string> silent_;
    bool ended_ = false;
};

class DialerTest : public testing::Test {
 protected:
    void TearDown() override { names_->end(); }

    // Listens on a loopback address. Returns a closed acceptor if the port is taken.
    Tcp::acceptor listen(const char* address, std::uint16_t port = 0, int backlog = 16) {
        Tcp::acceptor acceptor(loop_, Tcp::v4());
        boost::system::error_code error;
        acceptor.bind({boost::asio::ip::make_address(address), port}, error);
        if (error) {
            acceptor.close();
        } else {
            acceptor.listen(backlog);
        }
        return acceptor;
    }
    // Listens on 127.0.0.2 and 127.0.0.1 with the same port.
    std::pair<Tcp::acceptor, Tcp::acceptor> listen_twice(int first_backlog) {
        for (;;) {
            Tcp::acceptor second = listen("127.0.0.1");
            Tcp::acceptor first = listen("127.0.0.2", second.local_endpoint().port(), first_backlog);
            if (first.is_open()) {
                return {std::move(first), std::move(second)};
            }
        }
    }
    // Returns the address that was reached, or the error message.
    std::string dial(const std::string& host, const Tcp::acceptor& server, std::size_t turn = 0) {
        Dialer dialer(loop_, resolver_);
        std::string outcome = "no outcome";
        dialer.dial(host, server.local_endpoint().port(), turn, [&](Result<Tcp::socket> socket) {
            outcome = socket ? socket->remote_endpoint().address().to_string() : socket.error().message;
            loop_.stop();
        });
        const auto work = boost::asio::make_work_guard(loop_);
        loop_.restart();
        loop_.run_for(30s);
        return outcome;
    }

    std::shared_ptr<NameService> names_ = std::make_shared<NameService>();
    Resolver resolver_{[names = names_](const std::string& host) { return names->look_up(host); }};
    boost::asio::io_context loop_;
};

TEST_F(DialerTest, a_hanging_dns_lookup_delays_no_other_name) {
    const Tcp::acceptor server = listen("127.0.0.1");
    names_->silence("b");
    names_->set("a", {"127.0.0.1"});
    Dialer stuck(loop_, resolver_);
    stuck.dial("b", server.local_endpoint().port(), 0, [](auto) { ADD_FAILURE(); });
    EXPECT_EQ(dial("a", server), "127.0.0.1");
    EXPECT_TRUE(stuck.awaits_lookup());
}

TEST_F(DialerTest, destruction_does_not_wait_for_a_dns_lookup) {
    names_->silence("b");
    Resolver resolver([names = names_](const std::string& host) { return names->look_up(host); });
    boost::asio::io_context loop;
    Dialer dialer(loop, resolver);
    dialer.dial("b", 1, 0, [](auto) { ADD_FAILURE(); });
    loop.poll();
}

TEST_F(DialerTest, finding_which_hosts_are_local_runs_dns_lookups_in_parallel_and_waits_for_slow_ones) {
    names_->silence("a");
    names_->set("b", {"127.0.0.1"});
    Resolver resolver([names = names_](const std::string& host) {
        if (host == "b") {
            names->set("a", {"127.0.0.1"});
        }
        return names->look_up(host);
    });
    const LocalHosts found = find_local_hosts({"127.0.0.1", "a", "b", "c"}, LookUntil::all_are_known, resolver, 1h);
    EXPECT_THAT(found.local, ElementsAre("127.0.0.1", "a", "b"));
    EXPECT_THAT(found.failures, ElementsAre("no such name"));
}

TEST_F(DialerTest, checking_that_hosts_are_local_reports_a_dns_timeout_but_can_stop_at_the_first_non_local_host) {
    names_->silence("a");
    const LocalHosts found = find_local_hosts({"127.0.0.1", "a"}, LookUntil::all_are_known, resolver_, 1ms);
    EXPECT_THAT(found.local, ElementsAre("127.0.0.1"));
    EXPECT_THAT(found.failures, ElementsAre(silent_lookup_text("a")));
    EXPECT_THAT(find_local_hosts({"a", "c"}, LookUntil::one_is_not_local, resolver_, 1h).failures,
                ElementsAre("no such name"));
}

TEST_F(DialerTest, concurrent_callers_share_one_dns_lookup_of_the_same_name) {
    names_->silence("b");
    for (int i = 0; i < 100; ++i) {
        EXPECT_THAT(resolver_.wait_for("b", 0ms).error().message, HasSubstr("did not respond"));
    }
    const Resolver::Ticket ticket = resolver_.resolve("b", [](const auto&) {});
    EXPECT_LE(names_->lookups("b"), 1);
}

TEST_F(DialerTest, the_number_of_lookups_is_bounded) {
    for (std::size_t i = 0; i < Resolver::lookups_max; ++i) {
        names_->silence(std::to_string(i));
        (void)resolver_.resolve(std::to_string(i), [](const auto&) {});
    }
    EXPECT_THAT(resolver_.wait_for("more", 30s).error().message, HasSubstr("no thread"));
}

TEST_F(DialerTest, the_last_resolved_address_is_used_if_a_dns_lookup_fails_or_hangs) {
    const Tcp::acceptor server = listen("127.0.0.1");
    EXPECT_EQ(dial("a", server), "no such name");
    names_->set("a", {"127.0.0.1"});
    EXPECT_EQ(dial("a", server), "127.0.0.1");
    names_->set("a", {});
    EXPECT_EQ(dial("a", server), "127.0.0.1");
    names_->silence("a");
    EXPECT_EQ(dial("a", server), "127.0.0.1");
}

TEST_F(DialerTest, a_dns_lookup_that_finishes_after_its_caller_timed_out_still_updates_the_cached_address) {
    names_->set("a", {"127.0.0.2"});
    ASSERT_TRUE(resolver_.wait_for("a", 30s));
    names_->silence("a");
    EXPECT_THAT(*resolver_.wait_for("a", 0ms), ElementsAre("127.0.0.2"));
    names_->set("a", {"127.0.0.1"});
    const auto deadline = std::chrono::steady_clock::now() + 30s;
    while (resolver_.last_good("a").front() != "127.0.0.1" && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    EXPECT_THAT(resolver_.last_good("a"), ElementsAre("127.0.0.1"));
}

// The kernel ignores connection requests while the accept queue is full.
TEST_F(DialerTest, a_first_address_that_is_silent_does_not_block_the_second) {
    const auto [first, second] = listen_twice(0);
    Tcp::socket filler(loop_);
    filler.connect(first.local_endpoint());
    names_->set("a", {"127.0.0.2", "127.0.0.1"});
    EXPECT_EQ(dial("a", second), "127.0.0.1");
}

TEST_F(DialerTest, a_first_address_that_refuses_does_not_block_the_second) {
    auto [first, second] = listen_twice(16);
    first.close();
    names_->set("a", {"127.0.0.2", "127.0.0.1"});
    EXPECT_EQ(dial("a", second), "127.0.0.1");
    EXPECT_THAT(dial("127.0.0.2", second), HasSubstr("refused"));
    EXPECT_EQ(names_->lookups("127.0.0.2"), 0);
}

TEST_F(DialerTest, a_connection_retry_starts_with_the_next_resolved_address_of_the_host) {
    const auto [first, second] = listen_twice(16);
    names_->set("a", {"127.0.0.2", "127.0.0.1"});
    EXPECT_EQ(dial("a", second, 1), "127.0.0.1");
}

// loyald blocks SIGTERM between two epochs, and the signal would end the process if another thread accepted it.
TEST(DnsResolver, its_threads_block_signals) {
    Resolver resolver([](const std::string&) -> Result<Resolver::Addresses> {
        sigset_t blocked;
        ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
        return Resolver::Addresses{::sigismember(&blocked, SIGTERM) == 1 ? "blocked" : "open"};
    });
    EXPECT_THAT(*resolver.wait_for("a", 30s), ElementsAre("blocked"));
}

}  // namespace
}  // namespace loyal::net
