// Authenticator checks the passwords of etcd users, issues tokens, and identifies callers. It does no I/O, and runs on
// the server's thread. gateway/README.md describes the tokens and the limits on attempts.
#pragma once

#include <deque>
#include <map>
#include <unordered_map>
#include <vector>

#include "crypto/digest.h"
#include "crypto/signature.h"
#include "gateway/transport/call.h"

namespace loyal::gateway {

struct Account {
    std::string name;
    std::string password_hash;  // Empty if the user can authenticate only with a certificate.
    crypto::Digest token_key{};
};

// Returns an account whose token key is a secret that every gateway with the same client key and password hash derives.
[[nodiscard]] Result<Account> account_for(std::string name, std::string password_hash, const crypto::Signer& client_key,
                                          const crypto::Digest& cluster_id);

class Authenticator {
 public:
    // Each host may try this many different wrong passwords for a name, and then one per `attempt_interval`.
    static constexpr int attempts_max = 10;
    static constexpr std::chrono::seconds attempt_interval{2};
    // Repeating one of a user's latest wrong passwords does not count as an attempt. The password is still verified and
    // logged once per `recheck_interval`, because a check also fails if memory is short.
    static constexpr std::size_t wrong_passwords_max = 1'024;
    static constexpr std::chrono::minutes recheck_interval{1};
    // Limits on the passwords that wait to be verified, and on the calls that wait for one of them.
    static constexpr std::size_t checks_max = 256, checks_per_host_max = 64, calls_per_check_max = 256;
    static constexpr std::size_t tokens_per_user_max = 4'096;  // Further tokens are not extended by their use.

    struct Environment {
        // Verifies a password on another thread, one at a time, and later calls `done` on the server's thread.
        std::function<void(std::string hash, std::string password, std::function<void(bool)> done)> verify;
        std::function<std::chrono::steady_clock::time_point()> now = std::chrono::steady_clock::now;
        std::function<std::chrono::system_clock::time_point()> wall_time = std::chrono::system_clock::now;
    };
    using OnToken = std::function<void(const Reply<std::string>&)>;

    Authenticator(std::vector<Account> accounts, std::chrono::milliseconds token_ttl, Environment environment);

    // Replaces the accounts. An account keeps its tokens and cached password checks only if its token key is unchanged.
    void set_accounts(std::vector<Account> accounts);
    // Passes a new token or an error to `done`, possibly from within this function.
    void authenticate(const std::string& address, const std::string& name, const std::string& password, OnToken done);
    // Returns the index of the caller's account, and extends its token. A token takes precedence over a certificate.
    [[nodiscard]] Reply<std::size_t> identify(const Caller& caller);
    void tick();  // Forgets expired tokens. Call it at every tick_interval.

 private:
    using Time = std::chrono::steady_clock::time_point;
    struct User {
        Account account;
        std::optional<crypto::Digest> verified{};  // A keyed hash of the password, once Argon2id has confirmed it.
        std::size_t tokens = 0;                    // Number of its entries in `tokens_`.
        std::map<crypto::Digest, Time> wrong{};    // When each check failed last, by the keys of `checks_`.
        std::deque<crypto::Digest> wrong_order{};  // The keys of `wrong`, oldest first.
    };
    struct Check {
        std::string host;
        std::vector<OnToken> waiting;
    };
    struct UsedToken {
        std::size_t user = 0;
        Time expiry;
    };

    [[nodiscard]] std::optional<std::size_t> find(const std::string& name) const;
    [[nodiscard]] crypto::Digest secret_hash(std::string_view first, std::string_view second) const;
    void note_failure(User& user, const crypto::Digest& check, const std::string& address) const;
    [[nodiscard]] std::string issue_token(const User& user) const;
    [[nodiscard]] Reply<std::size_t> user_of_token(const std::string& token);
    [[nodiscard]] std::chrono::milliseconds wall_ms() const;

    std::vector<User> users_;
    std::chrono::milliseconds token_ttl_;
    Environment environment_;
    crypto::Digest secret_;
    // For each pair of a host and a name, by hash: the time by which its failed attempts are all forgiven.
    std::vector<Time> forgiven_at_;
    std::map<crypto::Digest, Check> checks_;                // By the hash of the host, the account and the password.
    std::unordered_map<crypto::Digest, UsedToken> tokens_;  // By the hash of the token.
    Time next_sweep_;
};

}  // namespace loyal::gateway
