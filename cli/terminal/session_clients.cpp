#include "cli/terminal/session_clients.h"

#include "client/client.h"

namespace loyal::cli {

namespace {

// Maximum number of cached clients. Adding one more empties the cache; few users need this many keys or clusters.
constexpr std::size_t kept_max = 4;

}  // namespace

std::shared_ptr<client::Client> SessionClients::find(const std::string& name) {
    const std::lock_guard lock(mutex_);
    const auto found = kept_.find(name);
    return found == kept_.end() ? nullptr : found->second;
}

void SessionClients::keep(const std::string& name, std::shared_ptr<client::Client> client) {
    watch(client);
    std::map<std::string, std::shared_ptr<client::Client>> closed;  // destroyed after the mutex is released
    const std::lock_guard lock(mutex_);
    if (kept_.size() >= kept_max) {
        closed.swap(kept_);
    }
    kept_[name] = std::move(client);
}

void SessionClients::watch(const std::shared_ptr<client::Client>& client) {
    {
        const std::lock_guard lock(mutex_);
        std::erase_if(watched_, [](const auto& entry) { return entry.expired(); });
        watched_.push_back(client);
    }
    if (interrupted_) {  // the interrupt arrived before this client was created
        client->close();
    }
}

void SessionClients::interrupt() {
    interrupted_ = true;
    std::vector<std::shared_ptr<client::Client>> open;
    {
        const std::lock_guard lock(mutex_);
        for (const auto& entry : watched_) {
            if (auto client = entry.lock()) {
                open.push_back(std::move(client));
            }
        }
        kept_.clear();
    }
    for (const auto& client : open) {
        client->close();
    }
}

void SessionClients::forget() {
    std::map<std::string, std::shared_ptr<client::Client>> closed;
    const std::lock_guard lock(mutex_);
    closed.swap(kept_);
}

}  // namespace loyal::cli
