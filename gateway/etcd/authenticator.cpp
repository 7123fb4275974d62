#include "gateway/etcd/authenticator.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "base/connection_slots.h"
#include "base/text/numbers.h"
#include "crypto/canonical.h"
#include "crypto/password_hash.h"
#include "crypto/random.h"
#include "gateway/etcd/errors.h"

namespace loyal::gateway {

namespace {

constexpr std::size_t attempt_counters = 1U << 16U;
constexpr std::chrono::seconds token_sweep_interval(10);
// A token starts with its time of issue and a nonce, in hexadecimal. Their MAC follows.
constexpr std::size_t token_time_digits = 16, token_nonce_bytes = 16;
constexpr std::size_t token_claim_digits = token_time_digits + 2 * token_nonce_bytes;

std::string token_for(const Account& account, std::string_view claim) {
    return std::string(claim) +
           crypto::Hasher("etcd-token").update(account.token_key.view()).update(view_of(claim)).finish().hex();
}

// Tokens are compared by their hashes, so the time that a comparison takes reveals nothing about a valid token.
crypto::Digest token_hash(std::string_view token) {
    return crypto::digest_of("etcd-token-id", view_of(token));
}

// Returns the host that a password attempt counts against. All loopback addresses count as one host, because a local
// process can connect from any of them.
std::string attempt_host(const std::string& address) {
    const bool is_local = address.starts_with("127.") || address.starts_with("::ffff:127.") || address == "::1";
    return is_local ? "localhost" : host_of_address(address);
}

}  // namespace

// Signatures are deterministic, and this one never leaves the process. The protocol's messages start with "LKV1", so
// the key signs this message for no other purpose.
Result<Account> account_for(std::string name, std::string password_hash, const crypto::Signer& client_key,
                            const crypto::Digest& cluster_id) {
    crypto::CanonicalWriter message;
    message.raw(view_of("loyal-gateway token key")).digest(cluster_id);
    message.sized(view_of(name)).sized(view_of(password_hash));
    const crypto::Signature secret = TRY(client_key.try_sign(message.view()));
    return Account{std::move(name), std::move(password_hash), crypto::digest_of("etcd-token-key", secret.bytes)};
}

Authenticator::Authenticator(std::vector<Account> accounts, std::chrono::milliseconds token_ttl,
                             Environment environment)
    : token_ttl_(token_ttl), environment_(std::move(environment)), forgiven_at_(attempt_counters) {
    crypto::fill_random(secret_.bytes);
    set_accounts(std::move(accounts));
}

void Authenticator::set_accounts(std::vector<Account> accounts) {
    std::vector<User> users;
    std::vector<std::optional<std::size_t>> new_index(users_.size());
    for (Account& account : accounts) {
        if (const auto old = find(account.name); old && users_[*old].account.token_key == account.token_key) {
            new_index[*old] = users.size();
            users.push_back(std::exchange(users_[*old], {}));
        } else {
            users.push_back({std::move(account)});
        }
    }
    users_ = std::move(users);
    std::erase_if(tokens_, [&](const auto& each) { return !new_index[each.second.user]; });
    for (auto& [hash, token] : tokens_) {
        token.user = *new_index[token.user];
    }
}

std::optional<std::size_t> Authenticator::find(const std::string& name) const {
    const auto found = std::ranges::find_if(users_, [&](const User& user) { return user.account.name == name; });
    return found == users_.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - users_.begin()));
}

crypto::Digest Authenticator::secret_hash(std::string_view first, std::string_view second) const {
    crypto::CanonicalWriter input;
    input.digest(secret_).sized(view_of(first)).sized(view_of(second));
    return crypto::digest_of("etcd-attempt", input.view());
}

// ---- Passwords

void Authenticator::note_failure(User& user, const crypto::Digest& check, const std::string& address) const {
    spdlog::warn("event=authentication_failed address={} user={:?}", address, user.account.name);
    if (user.wrong.insert_or_assign(check, environment_.now()).second) {
        user.wrong_order.push_back(check);
    }
    if (user.wrong.size() > wrong_passwords_max) {
        user.wrong.erase(user.wrong_order.front());
        user.wrong_order.pop_front();
    }
}

void Authenticator::authenticate(const std::string& address, const std::string& name, const std::string& password,
                                 OnToken done) {
    // As in etcd, user names are not secret. An unknown name uses no attempt counter and no password check, so it
    // cannot delay any user.
    const std::optional<std::size_t> index = find(name);
    if (!index || users_[*index].account.password_hash.empty() || password.size() > crypto::password_bytes_max) {
        return done(errors::wrong_password);
    }
    User& user = users_[*index];
    // The limit comes first, and applies to the right password too. Otherwise a refusal would reveal a wrong guess.
    const std::string host = attempt_host(address);
    const Time now = environment_.now();
    Time& forgiven_at = forgiven_at_[std::hash<crypto::Digest>()(secret_hash(host, name)) % attempt_counters];
    if (forgiven_at > now + (attempts_max - 1) * attempt_interval) {
        return done(errors::too_many_requests);
    }
    const crypto::Digest offered = secret_hash(text_of(user.account.token_key.view()), password);
    if (user.verified == offered) {
        return done(issue_token(user));
    }
    const crypto::Digest id = secret_hash(host, text_of(offered.view()));
    if (const auto same = checks_.find(id); same != checks_.end()) {
        std::vector<OnToken>& waiting = same->second.waiting;
        return waiting.size() < calls_per_check_max ? waiting.push_back(std::move(done))
                                                    : done(errors::too_many_requests);
    }
    const auto earlier = user.wrong.find(id);
    if (earlier != user.wrong.end() && now < earlier->second + recheck_interval) {
        return done(errors::wrong_password);
    }
    const std::chrono::seconds cost = earlier == user.wrong.end() ? attempt_interval : std::chrono::seconds(0);
    const auto of_host = std::ranges::count_if(checks_, [&](const auto& each) { return each.second.host == host; });
    if (checks_.size() == checks_max || static_cast<std::size_t>(of_host) == checks_per_host_max) {
        if (user.verified) {  // The caller can tell that the password was wrong.
            forgiven_at = std::max(forgiven_at, now) + cost;
            note_failure(user, id, address);
        }
        return done(errors::too_many_requests);
    }
    forgiven_at = std::max(forgiven_at, now) + cost;
    checks_.emplace(id, Check{host, {std::move(done)}});
    auto on_verified = [this, id, account = user.account, password, offered, address, cost,
                        &forgiven_at](bool is_right) {
        const Check check = std::move(checks_.extract(id).mapped());
        const std::optional<std::size_t> current = find(account.name);
        if (!current || users_[*current].account.token_key != account.token_key) {  // The result is outdated.
            forgiven_at -= cost;
            for (const OnToken& each : check.waiting) {
                authenticate(address, account.name, password, each);
            }
            return;
        }
        User& checked = users_[*current];
        if (is_right) {
            checked.verified = offered;
            forgiven_at -= cost;
        } else {
            note_failure(checked, id, address);
        }
        for (const OnToken& each : check.waiting) {
            each(is_right ? Reply<std::string>(issue_token(checked)) : Reply<std::string>(errors::wrong_password));
        }
    };
    environment_.verify(user.account.password_hash, password, std::move(on_verified));
}

// ---- Tokens

std::chrono::milliseconds Authenticator::wall_ms() const {
    return std::chrono::floor<std::chrono::milliseconds>(environment_.wall_time().time_since_epoch());
}

std::string Authenticator::issue_token(const User& user) const {
    std::array<std::uint8_t, token_nonce_bytes> nonce{};
    crypto::fill_random(nonce);
    return token_for(user.account, fmt::format("{:016x}{}", wall_ms().count(), to_hex(nonce)));
}

Reply<std::size_t> Authenticator::user_of_token(const std::string& token) {
    const crypto::Digest hash = token_hash(token);
    const Time now = environment_.now();
    const auto used = tokens_.find(hash);
    if (used != tokens_.end() && now < used->second.expiry) {
        used->second.expiry = now + token_ttl_;
        return used->second.user;
    }
    // The other gateway's clock may be ahead, so a token is also valid for one TTL before its time of issue.
    const std::string_view claim = std::string_view(token).substr(0, token_claim_digits);
    const std::int64_t issued_ms = parse_number<std::int64_t>(claim.substr(0, token_time_digits), 16).value_or(0);
    const std::chrono::milliseconds issued(issued_ms), wall = wall_ms();
    if (used != tokens_.end() || issued <= wall - token_ttl_ || issued >= wall + token_ttl_) {
        return errors::bad_token;
    }
    for (std::size_t index = 0; index < users_.size(); ++index) {
        User& user = users_[index];
        if (!user.account.password_hash.empty() && token_hash(token_for(user.account, claim)) == hash) {
            if (user.tokens < tokens_per_user_max) {
                ++user.tokens;
                tokens_.emplace(hash, UsedToken{index, now + token_ttl_});
            }
            return index;
        }
    }
    return errors::bad_token;
}

Reply<std::size_t> Authenticator::identify(const Caller& caller) {
    if (!caller.token.empty()) {
        return user_of_token(caller.token);
    }
    if (const std::optional<std::size_t> index = find(caller.certificate_name)) {
        return *index;
    }
    return caller.certificate_name.empty() ? errors::no_user : errors::denied;
}

void Authenticator::tick() {
    const Time now = environment_.now();
    if (now < next_sweep_) {
        return;
    }
    next_sweep_ = now + token_sweep_interval;
    std::erase_if(tokens_, [&](const auto& each) {
        const bool has_expired = each.second.expiry <= now;
        users_[each.second.user].tokens -= has_expired ? 1U : 0U;
        return has_expired;
    });
}

}  // namespace loyal::gateway
