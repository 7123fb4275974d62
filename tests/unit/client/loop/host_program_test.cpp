// The client beside the signals, child processes and threads of the program that hosts it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <future>
#include <set>
#include <thread>

#include "client/loop/host_program.h"
#include "client/recipes/transaction.h"
#include "tests/unit/client/loopback_cluster.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

class ClientInHostProgram : public testing::Test {
 protected:
    ClientInHostProgram() { options.timeout_ms = options.connect_timeout_ms = 3'600'000; }
    [[nodiscard]] std::unique_ptr<Client> connected_client() const {
        auto client = Client::open(options).value();
        EXPECT_EQ(client->write_sync(test::put("k")).verdict(), Verdict::success);
        return client;
    }
    static void in_callback(Client& client, const std::function<void()>& task) {
        client.poll_session_status([&task](const SessionStatus&) { task(); });
        (void)client.session_status();
    }
    // Forks without exec, and expects that `task` passes in the child. The alarm turns a hang into a failure.
    static void expect_in_child(const std::function<void()>& task) {
        GTEST_FLAG_SET(death_test_style, "fast");
        EXPECT_EXIT((::alarm(60), task(), ::_exit(HasFailure() ? 1 : 0)), testing::ExitedWithCode(0), "");
    }

    test::LoopbackCluster cluster;
    ClientOptions options = cluster.options();
};

TEST_F(ClientInHostProgram, its_thread_blocks_the_signals_of_the_program_but_not_those_that_a_callback_causes) {
    const auto blocks = [](int number) {
        sigset_t mask;
        (void)::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
        return ::sigismember(&mask, number) == 1;
    };
    in_callback(*connected_client(), [&] {
        EXPECT_THAT((std::vector{SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR1, SIGALRM, SIGRTMAX}),
                    testing::Each(testing::Truly(blocks)));
        EXPECT_FALSE(blocks(SIGSEGV) || blocks(SIGPIPE));
    });
    EXPECT_FALSE(blocks(SIGTERM)) << "the caller keeps its mask";
}

TEST_F(ClientInHostProgram, a_started_program_inherits_none_of_its_connections) {
    const auto client = connected_client();
    std::set<std::uint16_t> ports;
    for (const config::ReplicaEntry& replica : options.cluster.replicas) {
        ports.insert(replica.client_port);
    }
    std::size_t connections = 0;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
        const int descriptor = std::stoi(entry.path().filename());
        sockaddr_in peer{};
        socklen_t size = sizeof peer;
        if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) == 0 && peer.sin_family == AF_INET &&
            ports.contains(ntohs(peer.sin_port))) {
            ++connections;
            EXPECT_EQ(::fcntl(descriptor, F_GETFD), FD_CLOEXEC);
        }
    }
    EXPECT_GE(connections, 2U);
}

TEST_F(ClientInHostProgram, a_forked_child_gets_errors_and_can_destroy_it_without_harm_to_the_parent) {
    options.event_loop = EventLoop::start().value();
    auto client = connected_client();
    expect_in_child([&] {
        const auto names_fork = testing::HasSubstr("before fork()");
        const WriteResult written = client->write_sync(test::put("child"));
        EXPECT_EQ(written.verdict(), Verdict::not_applied);
        EXPECT_THAT(written.why, names_fork);
        EXPECT_THAT(client->read_sync(kvstore::Range{bytes_of("k")}).why, names_fork);
        EXPECT_THAT(Client::open(options).error().message, names_fork);
        client.reset();
    });
    EXPECT_DEATH((void)client->cluster(), "before fork");
    EXPECT_EQ(client->write_sync(test::put("parent")).verdict(), Verdict::success);
}

#if !__has_feature(thread_sanitizer)  // It cannot start a thread after a process with several threads has forked.
TEST_F(ClientInHostProgram, a_forked_child_can_open_its_own_client_and_destroy_an_inherited_event_loop) {
    auto inherited = EventLoop::start().value();
    expect_in_child([&] {
        const auto own = connected_client();  // Its thread can get the handle of the inherited loop's thread.
        inherited.reset();
        EXPECT_EQ(own->write_sync(test::put("k")).verdict(), Verdict::success);
    });
}
#endif

TEST_F(ClientInHostProgram, a_commit_in_a_callback_aborts_instead_of_hanging) {
    GTEST_FLAG_SET(death_test_style, "threadsafe");
    const auto client = connected_client(), other = connected_client();
    Transaction txn;
    txn.then.put("k", "v");
    EXPECT_DEATH(in_callback(*client, [&] { (void)txn.commit(*client); }), "would deadlock");
    in_callback(*client, [&] { assert_may_block(*other); });  // A client with another event loop keeps running.
}

TEST_F(ClientInHostProgram, a_second_close_returns_only_after_the_last_callback) {
    const auto client = connected_client();
    cluster.set_silent(true);
    std::promise<void> entered, second_returned;
    std::atomic<bool> finished = false;
    client->write(test::put("k"), [&, returned = second_returned.get_future().share()](const WriteResult&) {
        entered.set_value();
        // A correct close() cannot return meanwhile, so this wait only gives a wrong one the time to do so.
        (void)returned.wait_for(std::chrono::milliseconds(100));
        finished = true;
    });
    const std::jthread first([&] { client->close(); });
    entered.get_future().wait();
    client->close();
    EXPECT_TRUE(finished);
    second_returned.set_value();
}

}  // namespace
}  // namespace loyal::client
