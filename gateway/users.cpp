#include "gateway/users.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <spdlog/spdlog.h>
#include <sys/vfs.h>

#include <algorithm>
#include <csignal>

#include "base/daemon/usable_cores.h"
#include "base/files.h"
#include "consensus/envelope.h"
#include "crypto/token_key.h"
#include "gateway/etcd/read_cache.h"

namespace loyal::gateway {

namespace {

// A half-written file can be valid, and lack a user or its keyring. It is read only after it has not changed for this
// long, and no process is writing it.
constexpr std::chrono::seconds users_settle_time(1);
constexpr std::chrono::seconds users_retry_interval(2);

// Returns true on known local file systems. Network file systems can refuse a file lease even if no process is writing.
bool has_reliable_leases(const FileHandle& file) {
    constexpr std::uint32_t local[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, TMPFS_MAGIC,
                                       OVERLAYFS_SUPER_MAGIC};
    struct statfs system{};
    return ::fstatfs(file.get(), &system) == 0 &&
           std::ranges::contains(local, static_cast<std::uint32_t>(system.f_type));
}

// Linux refuses a read lease on a file that is open for writing. Only the file's owner can find that out. If a writer
// arrives during the lease, the kernel sends SIGURG, which is ignored.
Result<void> check_no_writer(const std::string& path) {
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    if (file.valid() && has_reliable_leases(file) && ::fcntl(file.get(), F_SETSIG, SIGURG) == 0 &&
        ::fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN) {
        return fail(Errc::unavailable, path + " is open for writing; it is loaded once the writer has closed it");
    }
    return {};
}

// Returns true if the error can pass without a change to the users file. A wrong PIN must not be repeated.
bool is_worth_retrying(Errc code) {
    return code == Errc::not_found || code == Errc::io || code == Errc::unavailable || code == Errc::system;
}

auto fields_of(const config::GatewayUser& user) {
    const auto& [name, password_hash, key, keyring, proposals] = user;
    return std::tie(name, password_hash, key, keyring, proposals);
}

// Returns true if `entry` grants everything that `before` granted, to the same password.
bool still_grants(config::GatewayUser entry, const config::GatewayUser& before) {
    entry.proposals = entry.proposals && before.proposals;
    return fields_of(entry) == fields_of(before);
}

}  // namespace

Users::Users(Backend& own, UsersOptions options)
    : own_(own),
      options_(std::move(options)),
      loops_{options_.clients.options.event_loop},
      passwords_(own.shared.post),
      authenticator_({}, options_.token_ttl, {std::bind_front(&PasswordWorker::verify, &*passwords_)}) {
    own_.shared.authenticator = &authenticator_;
}

Setup<void> Users::load() {
    seen_ = stamp_of(options_.file);
    return apply(users_of(config::read_gateway_users(options_.file)));
}

// ---- Reading the file and opening the clients

Users::Reload Users::read_again() {
    if (const Result<void> is_whole = check_no_writer(options_.file); !is_whole) {
        return {std::unexpected(SetupError{FatalCode::config, is_whole.error()}), std::nullopt};
    }
    const config::GatewayUsersFile file = config::read_gateway_users(options_.file);
    return {users_of(file), file.entries};
}

Setup<Users::UserList> Users::users_of(const config::GatewayUsersFile& file) {
    TRY(with_exit_code(file.validity, FatalCode::config));
    const std::vector<config::GatewayUser>& entries = *file.entries;
    UserList users;
    for (const config::GatewayUser& entry : entries) {
        if (entry.password_hash.empty() && !options_.accepts_certificates) {
            const std::string why = fmt::format(
                "{}: the user {:?} cannot authenticate; give it a password_hash, or accept client certificates with "
                "--trusted-ca-file",
                options_.file, entry.name);
            return std::unexpected(SetupError{FatalCode::config, {Errc::invalid_argument, why}});
        }
    }
    TRY(with_exit_code(options_.connections_for(entries.size()), FatalCode::system));
    for (const config::GatewayUser& entry : entries) {
        UserPtr user = TRY(user_for(entry, entries.size()));
        users.push_back(std::move(user));
    }
    return users;
}

// Returns the current user if nothing about it has changed. A key file may have been replaced under the same name.
Setup<Users::UserPtr> Users::user_for(const config::GatewayUser& entry, std::size_t count) {
    const config::Cluster& cluster = options_.clients.options.cluster;
    const auto found =
        std::ranges::find_if(users_, [&](const UserPtr& each) { return each->entry.name == entry.name; });
    const UserPtr before = found == users_.end() ? nullptr : *found;
    auto user = std::make_shared<User>();
    user->entry = entry;
    if (before && before->entry.key == entry.key && crypto::is_token_uri(entry.key)) {
        user->key = before->key;
    } else {
        user->key = TRY(load_key(entry.key.empty() ? client::key_path_for(cluster, entry.name).string() : entry.key));
    }
    if (before && fields_of(before->entry) == fields_of(entry) &&
        before->key->public_key() == user->key->public_key()) {
        return before;
    }
    user->account = TRY(with_exit_code(account_for(entry.name, entry.password_hash, *user->key, cluster.cluster_id),
                                       FatalCode::system));
    ClientSettings settings = options_.clients;
    settings.options.cluster = own_.client().cluster();  // The members at the gateway's start may all be gone.
    settings.options.event_loop = TRY(with_exit_code(next_loop(), FatalCode::system));
    settings.options.operations_max /= count;
    if (!entry.keyring.empty()) {
        settings.keyring = entry.keyring;
    }
    TRY(user->holder.open(std::move(settings), user->key));
    return user;
}

// The event loops leave half of the cores to the server's thread and the kernel.
Result<std::shared_ptr<client::EventLoop>> Users::next_loop() {
    if (loops_.size() < std::min<std::size_t>(usable_cores() / 2, config::gateway_users_max)) {
        auto loop = TRY(client::EventLoop::start());
        loops_.push_back(std::move(loop));
    }
    return loops_[clients_opened_++ % loops_.size()];
}

// ---- Switching to the new users

Setup<void> Users::apply(Setup<UserList> loaded) {
    UserList next = TRY(std::move(loaded));
    const std::size_t connections = TRY(with_exit_code(options_.connections_for(next.size()), FatalCode::system));
    options_.limit_connections(connections);
    switch_to(std::move(next));
    spdlog::info("event=users_loaded file={:?} users={}", options_.file, users_.size());
    return {};
}

void Users::switch_to(UserList next) {
    std::vector<Account> accounts;
    own_.shared.users.clear();
    for (const UserPtr& user : next) {
        if (!user->holder.backend) {
            user->holder.start(
                own_.shared, 0,
                EtcdUser{user->entry.name, consensus::client_id_of(user->key->public_key()), user->entry.proposals});
        }
        user->holder.backend->cache().resize(options_.cache_bytes / next.size());
        own_.shared.users.push_back(&*user->holder.backend);
        accounts.push_back(user->account);
    }
    authenticator_.set_accounts(accounts);
    for (const UserPtr& user : std::exchange(users_, std::move(next))) {
        if (std::ranges::contains(users_, user)) {
            continue;
        }
        // After Unavailable, etcd's clients open their streams again.
        const bool stays = std::ranges::contains(accounts, user->entry.name, &Account::name);
        Backend& backend = *user->holder.backend;
        backend.retire(stays ? Ending{Code::unavailable, "the user has changed in the users file; repeat the call"}
                             : errors::denied.error());
        own_.cache().add_counters(backend.cache().counters());  // The sums in the metrics must not fall.
        // Pending writes get time to complete, and canceled waiters to leave their queues.
        user->closes_at = Clock::now() + std::chrono::milliseconds(backend.with_round_trips(5'000, 8));
        retired_.push_back(user);
        spdlog::info("event=user_{} user={:?}", stays ? "changed" : "removed", user->entry.name);
    }
}

// A changed entry counts as a removal, because its old password may have leaked, and its new one cannot be trusted.
void Users::remove_unlisted(const std::vector<config::GatewayUser>& entries) {
    UserList listed = users_;
    const std::size_t removed = std::erase_if(listed, [&](const UserPtr& user) {
        return std::ranges::none_of(entries, [&](const auto& entry) { return still_grants(entry, user->entry); });
    });
    if (removed != 0) {
        switch_to(std::move(listed));
    }
}

void Users::follow_file() {
    const bool has_loaded = loading_.valid() && loading_.wait_for(Clock::duration(0)) == std::future_status::ready;
    if (const FileStamp now = stamp_of(options_.file); std::exchange(seen_, now) != now) {
        reload_at_ = Clock::now() + users_settle_time;
        logged_error_.clear();
    }
    if (has_loaded && reload_at_) {
        (void)loading_.get();  // The file changed while it was read.
    } else if (has_loaded) {
        finish_reload(loading_.get());
    } else if (!loading_.valid() && reload_at_ && *reload_at_ <= Clock::now()) {
        reload_at_.reset();
        std::promise<Reload> result;
        loading_ = result.get_future();
        loader_.add([this, result = std::move(result)]() mutable { result.set_value(read_again()); });
    }
}

void Users::finish_reload(Reload reload) {
    const Setup<void> applied = apply(std::move(reload.users));
    own_.shared.users_reload_failed = !applied;
    if (applied) {
        return;
    }
    if (reload.entries) {
        remove_unlisted(*reload.entries);
    }
    const Error& error = applied.error().error;
    if (is_worth_retrying(error.code)) {
        reload_at_ = Clock::now() + users_retry_interval;
    }
    if (std::exchange(logged_error_, error.message) != error.message) {
        spdlog::warn("event=users_not_reloaded why={:?}", error.message);
    }
}

void Users::release_retired() {
    std::erase_if(retired_, [this](const UserPtr& user) {
        // During an outage, a waiter's key can be removed only when the quorum is back.
        const bool cleans_up = own_.shared.cleanups.is_pending() &&
                               Clock::now() < user->closes_at + std::chrono::milliseconds(own_.shared.timeout_ms);
        if (Clock::now() < user->closes_at || cleans_up) {
            return false;
        }
        user->holder.client->close();
        if (user->holder.backend->is_pinned()) {
            return false;
        }
        user->holder.stop();
        spdlog::debug("event=user_released user={:?}", user->entry.name);
        return true;
    });
}

void Users::tick() {
    for (const UserPtr& user : users_) {
        user->holder.tick();
    }
    authenticator_.tick();
    release_retired();
    if (!own_.has_stopped()) {
        follow_file();
    }
}

void Users::stop() {
    loader_.stop();
    passwords_.reset();
    for (const UserList* list : {&users_, &retired_}) {
        for (const UserPtr& user : *list) {
            user->holder.stop();
        }
    }
}

}  // namespace loyal::gateway
