#include "net/resolver.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <future>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "base/signals.h"
#include "base/thread_name.h"
#include "net/local_hosts.h"
#include "net/ports.h"

namespace loyal::net {
namespace {

constexpr std::size_t addresses_per_name_max = 32;
constexpr std::size_t remembered_names_max = 4 * Resolver::lookups_max;

std::unexpected<Error> unresolved(const std::string& host, const std::string& why) {
    return fail(Errc::not_found, "cannot resolve " + host + ": " + why);
}

Result<Resolver::Addresses> system_lookup(const std::string& host) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* list = nullptr;
    if (const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &list); code != 0) {
        return unresolved(host, code == EAI_SYSTEM ? std::generic_category().message(errno) : ::gai_strerror(code));
    }
    Resolver::Addresses found;
    for (const addrinfo* each = list; each != nullptr && found.size() < addresses_per_name_max; each = each->ai_next) {
        std::array<char, NI_MAXHOST> text{};
        if (::getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), NI_MAXHOST, nullptr, 0, NI_NUMERICHOST) == 0 &&
            !std::ranges::contains(found, text.data())) {
            found.emplace_back(text.data());
        }
    }
    ::freeaddrinfo(list);
    if (found.empty()) {
        return unresolved(host, "the name has no IP address");
    }
    return found;
}

// The thread blocks all signals, because the programs control which of their threads receives one, and when.
bool start_lookup_thread(std::function<void()> work) {
    const BlockedSignals blocked;
    try {
        std::thread(std::move(work)).detach();
    } catch (const std::system_error&) {
        return false;
    }
    return true;
}

}  // namespace

struct Resolver::State {
    // Stores a lookup's result and passes it to the callers that wait for it. Requires the mutex.
    void finish(const std::string& host, Result<Addresses> result) {
        const auto known = good.find(host);
        if (result) {
            if (known == good.end() && good.size() >= remembered_names_max) {
                good.erase(good.begin());
            }
            good[host] = *result;
        } else if (known != good.end()) {
            result = known->second;
        }
        const auto waiting = in_flight.extract(host);
        for (const auto& [id, done] : waiting.mapped()) {
            done(result);
        }
    }

    Lookup lookup;
    std::mutex mutex;
    std::map<std::string, Addresses> good;
    std::map<std::string, std::map<std::uint64_t, Done>> in_flight;  // The callbacks by name and request ID.
    std::uint64_t next_id = 0;
};

Resolver::Resolver(Lookup lookup) : state_(std::make_shared<State>()) {
    state_->lookup = std::move(lookup);
}

// The object is never destroyed, because a client may still run while the process exits. A forked child gets a new one,
// because it does not inherit the threads that would finish its parent's lookups.
Resolver& Resolver::shared() {
    struct OfProcess {
        pid_t pid;
        Resolver resolver;
    };
    static std::atomic<OfProcess*> current{nullptr};
    OfProcess* known = current.load();
    if (known == nullptr || known->pid != ::getpid()) {
        auto made = std::make_unique<OfProcess>(OfProcess{::getpid(), Resolver(system_lookup)});
        if (current.compare_exchange_strong(known, made.get())) {
            known = made.release();
        }
    }
    return known->resolver;
}

Resolver::Ticket Resolver::resolve(const std::string& host, Done done) {
    const auto look_up = [state = state_, host] {
        name_this_thread("resolver");
        Result<Addresses> result = state->lookup(host);
        const std::lock_guard finishing(state->mutex);
        state->finish(host, std::move(result));
    };
    std::unique_lock lock(state_->mutex);
    const std::uint64_t id = state_->next_id++;
    const auto [waiting, is_new] = state_->in_flight.try_emplace(host);
    waiting->second.emplace(id, std::move(done));
    if (is_new && (state_->in_flight.size() > lookups_max || !start_lookup_thread(look_up))) {
        state_->finish(host, unresolved(host, "no thread is available for the lookup"));
    }
    lock.unlock();
    const auto withdraw = [state = state_, host, id](void* /*unused*/) {
        const std::lock_guard withdrawing(state->mutex);
        if (const auto found = state->in_flight.find(host); found != state->in_flight.end()) {
            found->second.erase(id);
        }
    };
    return {state_.get(), withdraw};
}

Result<Resolver::Addresses> Resolver::wait_for(const std::string& host, std::chrono::milliseconds timeout) {
    if (is_address(host)) {
        return system_lookup(host);
    }
    Addresses known = last_good(host);
    std::promise<Result<Addresses>> promise;
    auto future = promise.get_future();
    const Ticket ticket = resolve(host, [&promise](const Result<Addresses>& result) { promise.set_value(result); });
    if (future.wait_for(known.empty() ? timeout : std::min(timeout, patience)) == std::future_status::ready) {
        return future.get();
    }
    if (known.empty()) {
        return fail(Errc::not_found, silent_lookup_text(host));
    }
    return known;
}

Resolver::Addresses Resolver::last_good(const std::string& host) const {
    const std::lock_guard lock(state_->mutex);
    const auto known = state_->good.find(host);
    return known == state_->good.end() ? Addresses() : known->second;
}

std::string silent_lookup_text(const std::string& host) {
    return unresolved(host, "the name server did not respond in time").error().message;
}

Result<std::string> address_to_bind(const std::string& host) {
    const Result<Resolver::Addresses> found = Resolver::shared().wait_for(host, local_lookup_timeout);
    if (!found) {
        return fail(Errc::conflict, found.error().message + "; " + foreign_address_remedy);
    }
    return found->front();
}

}  // namespace loyal::net
