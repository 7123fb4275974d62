// HandlerGuard lets an object be destroyed while its event loop keeps running. Canceling the object's timers and
// sockets is not enough for that, because a handler that is already queued still runs, and without an error code.
#pragma once

#include <memory>
#include <utility>

namespace loyal::client {

class HandlerGuard {
 public:
    // Returns a handler that calls `handler` unless revoke() has been called. Callable from any thread.
    template <class Handler>
    [[nodiscard]] auto operator()(Handler handler) const {
        return [revoked = revoked_, guarded = std::move(handler)](const auto&... arguments) {
            if (!*revoked) {
                guarded(arguments...);
            }
        };
    }
    // Callable only on the loop's thread.
    void revoke() { *revoked_ = true; }

 private:
    std::shared_ptr<bool> revoked_ = std::make_shared<bool>(false);
};

}  // namespace loyal::client
