// Watcher: a watch for a thread that would rather ask than be called. Whole revisions only, so that a program which
// notes the last one that it handled can go on behind it after a restart. Who does not ask for long takes no more
// memory: the watch rests, and goes on from the history.
#pragma once

#include <memory>

#include "client/recipes/answer.h"

namespace loyal::client {

class Watcher {
 public:
    // Returns when it has begun. `client` outlives it.
    [[nodiscard]] static Answer<Watcher> open(Client& client, WatchOptions watched, const CallOptions& call = {});
    Watcher(Watcher&&) = default;
    ~Watcher();

    // Waits for changes, without a time-out for as long as it takes. None: that is over, or it was cancelled. A failure
    // is the end of the watch; with Status::compacted another can begin at its revision.
    [[nodiscard]] Answer<std::vector<kvstore::Change>> next(const CallOptions& call = {});
    // Everything up to this one was given by next().
    [[nodiscard]] kvstore::Revision revision() const { return revision_; }

 private:
    struct Inbox;
    Watcher(Client& client, WatchOptions watched, kvstore::Revision after);
    void begin();

    Client& client_;
    WatchOptions watched_;
    kvstore::Revision revision_;
    std::shared_ptr<Inbox> inbox_;
};

}  // namespace loyal::client
