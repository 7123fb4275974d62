// Users keeps the gateway's users equal to its --users-file. A file that cannot be loaded as a whole grants nothing,
// but still ends the access that it no longer lists. A user whose entry or key has changed gets a new client and
// backend, so no stream or cached value outlives the old entry.
#pragma once

#include <future>

#include "config/gateway_users.h"
#include "gateway/etcd/authenticator.h"
#include "gateway/key_holder.h"
#include "gateway/password_worker.h"

namespace loyal::gateway {

struct UsersOptions {
    std::string file;
    bool accepts_certificates = false;
    std::chrono::milliseconds token_ttl{};
    std::size_t cache_bytes = 0;  // For all users together.
    ClientSettings clients;
    // Returns how many connections the limit on open files allows beside this number of users. Must be thread-safe.
    std::function<Result<std::size_t>(std::size_t)> connections_for;
    std::function<void(std::size_t)> limit_connections;
};

class Users {
 public:
    // `own` is the backend of the gateway's own key. Its SharedState receives the authenticator and the users.
    Users(Backend& own, UsersOptions options);

    [[nodiscard]] Setup<void> load();  // Call it once, before the server runs.
    void tick();                       // Call it at every tick_interval.
    void stop();                       // See KeyHolder::stop().

 private:
    using Clock = std::chrono::steady_clock;
    struct User {
        config::GatewayUser entry;
        std::shared_ptr<const crypto::Signer> key;
        Account account;
        KeyHolder holder;
        Clock::time_point closes_at;  // Set when the user is retired.
    };
    using UserPtr = std::shared_ptr<User>;
    using UserList = std::vector<UserPtr>;
    struct Reload {
        Setup<UserList> users;
        std::optional<std::vector<config::GatewayUser>> entries;  // See config::GatewayUsersFile.
    };

    // These run on `loader_`, during which `users_` does not change.
    [[nodiscard]] Reload read_again();
    [[nodiscard]] Setup<UserList> users_of(const config::GatewayUsersFile& file);
    [[nodiscard]] Setup<UserPtr> user_for(const config::GatewayUser& entry, std::size_t count);
    [[nodiscard]] Result<std::shared_ptr<client::EventLoop>> next_loop();

    [[nodiscard]] Setup<void> apply(Setup<UserList> loaded);
    void switch_to(UserList next);
    void remove_unlisted(const std::vector<config::GatewayUser>& entries);
    void follow_file();
    void finish_reload(Reload reload);
    void release_retired();

    Backend& own_;
    const UsersOptions options_;
    std::vector<std::shared_ptr<client::EventLoop>> loops_;
    std::size_t clients_opened_ = 1;
    UserList users_, retired_;
    std::optional<PasswordWorker> passwords_;
    Authenticator authenticator_;
    FileStamp seen_;
    std::optional<Clock::time_point> reload_at_;
    std::string logged_error_;
    std::future<Reload> loading_;
    JobThread loader_{"users"};  // Last, so that it stops first.
};

}  // namespace loyal::gateway
