// Watcher is a watch that a thread pulls changes from, instead of receiving callbacks. It returns only complete
// revisions, so a program that saves the last revision it handled can resume from there after a restart. Memory is
// bounded: if next() is not called for a long time, the watch pauses and later resumes from the history.
#pragma once

#include <memory>

#include "client/placeholders.h"
#include "client/recipes/answer.h"

namespace loyal::client {

class Watcher {
 public:
    // Starts a watch, and blocks until its starting revision is known. `client` must outlive the Watcher.
    [[nodiscard]] static Answer<Watcher> open(Client& client, WatchOptions watched, const CallOptions& call = {});
    Watcher(Watcher&&) = default;
    Watcher& operator=(Watcher&& other) noexcept;  // Cancels the previous watch.
    ~Watcher();

    // Waits for the next changes, indefinitely if `call` has no timeout. Returns an empty list on timeout or
    // cancellation. A failure means that the watch has terminated; after Status::compacted, a new watch can start at
    // Failure::revision. In the watch of a range, check holds_placeholder() before you use the values.
    [[nodiscard]] Answer<std::vector<kvstore::Change>> next(const CallOptions& call = {});
    // Calls `ready` once, as soon as next() would return without waiting or `stop` is stopped. That happens on any
    // thread, possibly before this returns. Another call, or the Watcher's destruction, ends an earlier wait too.
    void notify_when_ready(std::function<void()> ready, const std::stop_token& stop = {});
    // Returns the revision up to which next() has returned all changes.
    [[nodiscard]] kvstore::Revision revision() const { return revision_; }

 private:
    struct Inbox;
    Watcher(Client& client, WatchOptions watched, kvstore::Revision after);
    void begin();

    Client* client_;
    WatchOptions watched_;
    kvstore::Revision revision_;
    std::shared_ptr<Inbox> inbox_;
};

}  // namespace loyal::client
