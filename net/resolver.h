// Resolver turns host names into IP addresses for every part of a process. getaddrinfo() blocks for as long as a name
// server is silent and cannot be canceled, so each name is looked up on a detached thread of its own: a silent name
// delays neither another name nor the exit of the process. A name has at most one lookup in flight, which all callers
// share.
//
// The last good addresses of a name are kept, and stand in for a lookup that fails or is slow. A stale address is
// harmless, because keys authenticate every connection. All methods are thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::net {

class Resolver {
 public:
    using Addresses = std::vector<std::string>;  // IP addresses as text, in order of preference. Never empty.
    using Lookup = std::function<Result<Addresses>(const std::string& host)>;
    using Done = std::function<void(const Result<Addresses>&)>;
    // Keeps a request alive. Once the ticket is destroyed, the request's callback is not running and will not run.
    using Ticket = std::shared_ptr<void>;

    // How long a caller should wait for a lookup before it uses the last good addresses.
    static constexpr std::chrono::milliseconds patience{250};
    // Maximum number of lookups in flight, and therefore of threads. It is several times the size of a cluster.
    static constexpr std::size_t lookups_max = 256;

    // `lookup` does the blocking work. Only tests need a resolver other than shared().
    explicit Resolver(Lookup lookup);
    // Returns the resolver of this process, which uses getaddrinfo().
    [[nodiscard]] static Resolver& shared();

    // Looks up `host`, and passes the addresses to `done`. If the lookup fails, `done` receives the last good
    // addresses, or Errc::not_found if there are none. `done` runs on any thread and with a lock held, so it must only
    // hand the result over.
    [[nodiscard]] Ticket resolve(const std::string& host, Done done);
    // Like resolve(), but blocks for at most `timeout`. An IP address is returned without a lookup.
    [[nodiscard]] Result<Addresses> wait_for(const std::string& host, std::chrono::milliseconds timeout);
    // Returns the result of the last successful lookup of `host`, or an empty list.
    [[nodiscard]] Addresses last_good(const std::string& host) const;

 private:
    struct State;
    std::shared_ptr<State> state_;  // Shared with the threads, which may outlive this object.
};

// Returns the error message for a lookup of `host` that has not finished in time.
[[nodiscard]] std::string silent_lookup_text(const std::string& host);

// The remedy for a listen address that this machine does not have.
inline constexpr const char* foreign_address_remedy =
    "the listen address must be an address of this machine; set it with --listen (for HTTP, with [http] listen in the "
    "per-host settings file)";

// Returns the IP address to bind for the listen address `host`. If that is a name, the call blocks long enough for the
// system to try a second name server.
[[nodiscard]] Result<std::string> address_to_bind(const std::string& host);

}  // namespace loyal::net
