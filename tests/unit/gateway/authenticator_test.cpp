// Passwords, tokens and the limits on attempts, with a manual clock. A password's "hash" is the password itself.
#include "gateway/etcd/authenticator.h"

#include <gtest/gtest.h>

#include <deque>

#include "crypto/identity.h"
#include "gateway/etcd/errors.h"

namespace loyal::gateway {
namespace {

class GatewayAuthenticator : public ::testing::Test {
 protected:
    static constexpr std::chrono::seconds ttl{300};
    static void SetUpTestSuite() { crypto::initialize(); }

    static Account account(const std::string& name, const std::string& password, std::uint8_t seed) {
        return *account_for(name, password, crypto::Identity::from_seed({seed}), {});
    }
    Authenticator gateway_with(const std::string& password_of_bob = "b", std::uint8_t key_of_bob = 2) {
        const auto verify = [this](const std::string& hash, const std::string& password,
                                   const std::function<void(bool)>& done) {
            checks_.emplace_back([done, matches = hash == password] { done(matches); });
        };
        return {{account("alice", "a", 1), account("bob", password_of_bob, key_of_bob), account("carol", "", 3)},
                ttl,
                {verify, [this] { return std::chrono::steady_clock::time_point(time_); },
                 [this] { return std::chrono::system_clock::time_point(time_); }}};
    }

    // Adds the token, or else the error message, to `replies_` when it arrives.
    void begin(const std::string& name, const std::string& password, const std::string& address = "127.0.0.1") {
        gateway_.authenticate(address, name, password, [this](const Reply<std::string>& token) {
            replies_.push_back(token ? *token : token.error().message);
        });
    }
    void finish_checks() {
        for (; !checks_.empty(); checks_.pop_front(), ++hashes_) {
            checks_.front()();
        }
    }
    std::string log_in(const std::string& name, const std::string& password, const std::string& address = "127.0.0.1") {
        begin(name, password, address);
        finish_checks();
        return replies_.back();
    }
    static int user_at(Authenticator& gateway, const std::string& token) {
        const Reply<std::size_t> index = gateway.identify({.token = token});
        return index ? static_cast<int>(*index) : -1;
    }
    int user(const std::string& token) { return user_at(gateway_, token); }

    const std::string wrong_ = errors::wrong_password.error().message;
    const std::string busy_ = errors::too_many_requests.error().message;
    std::chrono::seconds time_{1'000'000};
    std::deque<std::function<void()>> checks_;
    int hashes_ = 0;
    std::vector<std::string> replies_;
    Authenticator gateway_ = gateway_with();
};

TEST_F(GatewayAuthenticator, a_wrong_password_is_hashed_once_and_a_verified_password_is_not_hashed_again) {
    EXPECT_EQ(user(log_in("bob", "b")), 1);
    EXPECT_EQ(user(log_in("bob", "b")), 1);
    EXPECT_NE(replies_[0], replies_[1]);
    EXPECT_EQ(hashes_, 1);
    EXPECT_EQ(log_in("bob", "a"), wrong_);
    EXPECT_EQ(log_in("alice", "b"), wrong_);
    EXPECT_EQ(log_in("nobody", "b"), wrong_);
    EXPECT_EQ(log_in("carol", "b"), wrong_);
    EXPECT_EQ(log_in("carol", ""), wrong_);
    EXPECT_EQ(log_in("bob", std::string(1'025, 'b')), wrong_);
    EXPECT_EQ(hashes_, 3);
}

TEST_F(GatewayAuthenticator, login_attempts_are_rate_limited_per_client_host_and_user_name) {
    EXPECT_EQ(user(log_in("bob", "b")), 1);
    for (const std::string name : {"bob", "alice"}) {
        for (int i = 0; i < Authenticator::attempts_max; ++i) {
            EXPECT_EQ(log_in(name, std::to_string(i), "127.0.0." + std::to_string(i + 1)), wrong_);
        }
        EXPECT_EQ(log_in(name, "guess"), busy_);
        EXPECT_EQ(log_in(name, "b", "::1"), busy_);
        // Either one may share its counter with the blocked pair by chance.
        EXPECT_TRUE(user(log_in("bob", "b", "192.0.2.1")) == 1 || user(log_in("bob", "b", "192.0.2.2")) == 1);
        time_ += Authenticator::attempt_interval;
        EXPECT_EQ(log_in(name, "guess"), wrong_);
        EXPECT_EQ(log_in(name, "guess"), busy_);
        time_ += Authenticator::attempts_max * Authenticator::attempt_interval;
    }
    EXPECT_EQ(user(log_in("bob", "b")), 1);
}

TEST_F(GatewayAuthenticator, repeating_one_wrong_password_uses_only_one_attempt_of_the_login_rate_limit) {
    for (int round = 1; round <= 2; ++round, time_ += Authenticator::recheck_interval) {
        for (int i = 0; i < 100; ++i) {
            ASSERT_EQ(log_in("bob", "old" + std::to_string(i % 9)), wrong_);
        }
        EXPECT_EQ(user(log_in("bob", "b")), 1);
        EXPECT_EQ(hashes_, 1 + 9 * round);
    }
}

TEST_F(GatewayAuthenticator, repeating_one_wrong_password_causes_no_lockout_while_the_hashing_queue_is_full) {
    log_in("alice", "a");
    for (int host = 0; checks_.size() < Authenticator::checks_max; ++host) {
        begin("bob", "guess", "192.0." + std::to_string(host / 200) + "." + std::to_string(host % 200));
    }
    for (int i = 0; i < 100; ++i) {
        begin("alice", "old");
        begin("bob", "old");
    }
    finish_checks();
    EXPECT_EQ(user(log_in("alice", "a")), 0);
    EXPECT_EQ(user(log_in("bob", "b")), 1);
}

TEST_F(GatewayAuthenticator, identical_concurrent_logins_share_one_password_hash_computation) {
    for (std::size_t i = 0; i <= Authenticator::calls_per_check_max; ++i) {
        begin("alice", "a");
    }
    EXPECT_EQ(replies_, std::vector{busy_});
    finish_checks();
    EXPECT_EQ(hashes_, 1);
    EXPECT_EQ(replies_.size(), Authenticator::calls_per_check_max + 1);
    EXPECT_EQ(user(replies_.back()), 0);
}

TEST_F(GatewayAuthenticator, a_login_flood_queues_bounded_work_and_an_already_verified_password_still_works) {
    log_in("alice", "a");
    for (std::size_t host = 1; host < 50; ++host) {
        for (int guess = 0; guess < 100; ++guess) {
            begin("bob", std::to_string(guess), "192.0.2." + std::to_string(host));
        }
    }
    EXPECT_EQ(checks_.size(), Authenticator::checks_max);
    // One of the two may share its counter with a guessing host by chance.
    EXPECT_TRUE(user(log_in("alice", "a")) == 0 || user(log_in("alice", "a", "192.0.2.99")) == 0);
}

TEST_F(GatewayAuthenticator, logins_with_unknown_user_names_do_not_block_a_valid_login_from_the_same_host) {
    for (int name = 0; name < 10'000; ++name) {
        begin(std::to_string(name), "guess");
    }
    EXPECT_EQ(user(log_in("alice", "a")), 0);
}

TEST_F(GatewayAuthenticator, a_token_works_at_gateways_with_the_same_key_and_password) {
    const std::string token = log_in("bob", "b");
    Authenticator same = gateway_with(), other_password = gateway_with("new"), other_key = gateway_with("b", 9);
    EXPECT_EQ(user_at(same, token), 1);
    EXPECT_EQ(user_at(other_password, token), -1);
    EXPECT_EQ(user_at(other_key, token), -1);
    for (std::size_t i = 0; i < token.size(); ++i) {
        std::string changed = token;
        changed[i] = changed[i] == '0' ? '1' : '0';
        EXPECT_EQ(user(changed), -1);
        EXPECT_EQ(user(token.substr(0, i)), -1);
    }
    EXPECT_EQ(user(token + "0"), -1);
    EXPECT_EQ(user("-800000000000000" + token.substr(16)), -1);
}

TEST_F(GatewayAuthenticator, reloading_accounts_invalidates_tokens_and_cached_passwords_only_of_changed_users) {
    const std::string of_alice = log_in("alice", "a"), of_bob = log_in("bob", "b");
    EXPECT_EQ(log_in("alice", "new"), wrong_);
    time_ += ttl / 2;
    EXPECT_EQ(user(of_alice), 0);
    EXPECT_EQ(user(of_bob), 1);
    gateway_.set_accounts({account("bob", "b", 2), account("alice", "new", 1)});
    EXPECT_EQ(user(of_alice), -1);
    EXPECT_EQ(log_in("alice", "a"), wrong_);
    EXPECT_EQ(user(log_in("alice", "new")), 1);
    EXPECT_FALSE(gateway_.identify({.certificate_name = "carol"}));
    time_ += ttl / 2;
    EXPECT_EQ(user(of_bob), 0);
}

TEST_F(GatewayAuthenticator, a_login_pending_during_an_account_reload_is_checked_against_the_new_accounts) {
    begin("alice", "a");
    begin("bob", "b");
    begin("bob", "new");
    gateway_.set_accounts({account("bob", "new", 2)});
    finish_checks();
    ASSERT_EQ(replies_.size(), 3U);
    EXPECT_EQ(replies_[0], wrong_);
    EXPECT_EQ(replies_[1], wrong_);
    EXPECT_EQ(user(replies_[2]), 0);
}

TEST_F(GatewayAuthenticator, a_token_expires_unless_it_is_used) {
    const std::string used = log_in("alice", "a"), idle = log_in("alice", "a");
    for (int i = 0; i < 3; ++i) {
        time_ += ttl - std::chrono::seconds(1);
        gateway_.tick();
        EXPECT_EQ(user(used), 0);
    }
    EXPECT_EQ(user(idle), -1);
    time_ += ttl;
    EXPECT_EQ(user(used), -1);
    gateway_.tick();
    EXPECT_EQ(gateway_.identify({.token = used}).error().code, Code::unauthenticated);
}

TEST_F(GatewayAuthenticator, tokens_beyond_the_per_user_limit_are_valid_but_using_them_does_not_extend_their_ttl) {
    for (int round = 0; round < 2; ++round) {
        const std::string first = log_in("alice", "a");
        for (std::size_t i = 0; i < Authenticator::tokens_per_user_max; ++i) {
            ASSERT_EQ(user(i == 0 ? first : log_in("alice", "a")), 0);
        }
        const std::string extra = log_in("alice", "a"), of_bob = log_in("bob", "b");
        for (const int expected : {0, -1}) {
            time_ += ttl - std::chrono::seconds(1);
            EXPECT_EQ(user(first), 0);
            EXPECT_EQ(user(of_bob), 1);
            EXPECT_EQ(user(extra), expected);
        }
        time_ += ttl;
        gateway_.tick();
    }
}

TEST_F(GatewayAuthenticator, the_client_certificate_identifies_the_user_unless_the_request_has_a_token) {
    EXPECT_EQ(gateway_.identify({.certificate_name = "carol"}).value(), 2U);
    EXPECT_EQ(gateway_.identify({.certificate_name = "carol", .token = log_in("bob", "b")}).value(), 1U);
    EXPECT_EQ(gateway_.identify({.certificate_name = "carol", .token = "x"}).error().code, Code::unauthenticated);
    EXPECT_EQ(gateway_.identify({.certificate_name = "nobody"}).error().code, Code::permission_denied);
    EXPECT_EQ(gateway_.identify({}).error().message, "etcdserver: user name is empty");
}

}  // namespace
}  // namespace loyal::gateway
