// PrefixCopy keeps all keys with a prefix in memory. It lists them, follows their changes with a watch, and lists them
// again whenever the watch cannot be trusted to continue: after a compaction, a rollback, or a reconnection to f+1
// replicas. Its contents always equal the store's at the revision that it names, but that revision can be behind.
//
// The methods may be called from any thread, and only open() and wait_for() block.
#pragma once

#include <map>
#include <string_view>

#include "client/recipes/answer.h"

namespace loyal::client {

class PrefixCopy {
 public:
    struct State {
        kvstore::Revision revision;
        // True if the copy has every write that completed more than 3 s ago. It checks that with one read per second.
        bool is_connected = false;
        std::string why;  // The reason, if it is not connected.
    };
    struct Contents : State {
        std::map<std::string, kvstore::Item, std::less<>> items;
    };

    // Lists the prefix, and fails like RangePages. A value that cannot be decrypted fails the list, or stops the copy
    // before its revision. The timeout of `call` also applies to later requests. `client` must outlive the copy.
    [[nodiscard]] static Answer<PrefixCopy> open(Client& client, std::string_view prefix, const CallOptions& call = {});
    PrefixCopy(PrefixCopy&& other) noexcept;
    PrefixCopy& operator=(PrefixCopy&& other) noexcept;
    ~PrefixCopy();

    // Returns nullopt if the key is not in the copy. `key` includes the prefix.
    [[nodiscard]] std::optional<kvstore::Item> get(std::string_view key) const;
    [[nodiscard]] State state() const;
    // Returns a copy of all items, with the revision that they belong to.
    [[nodiscard]] Contents contents() const;
    // Waits until the copy has reached `revision`, for example that of one's own write. If `call` has no timeout, it
    // waits indefinitely. Fails as not_applied on timeout or cancellation, and once the client is closed.
    [[nodiscard]] Answer<void> wait_for(kvstore::Revision revision, const CallOptions& call = {}) const;

 private:
    class Follower;
    explicit PrefixCopy(std::unique_ptr<Follower> follower);
    [[nodiscard]] Follower& follower() const;

    std::unique_ptr<Follower> follower_;
};

}  // namespace loyal::client
