// LocalAccounts decides which accounts of this machine may call the gateway. It asks the kernel who owns the client's
// end of a TCP connection (sock_diag(7)), and refuses a client whose account is not certain.
#pragma once

#include <sys/types.h>

#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/asio/ip/tcp.hpp>

#include "base/files.h"
#include "base/result.h"

namespace loyal::gateway {

class LocalAccounts {
 public:
    // Admits this process's account, root, and `others`, which are names or user IDs. Fails with Errc::system if the
    // kernel does not report the owner of the socket that listens at `listener`.
    [[nodiscard]] static Result<LocalAccounts> open(const std::vector<std::string>& others,
                                                    const boost::asio::ip::tcp::endpoint& listener);

    // Returns why the client of an accepted connection is refused, or an empty string if it is admitted.
    [[nodiscard]] std::string refusal_of(const boost::asio::ip::tcp::socket& socket) const;

 private:
    LocalAccounts() = default;

    FileHandle netlink_;
    std::set<uid_t> admitted_;
    std::optional<uid_t> unmapped_;  // The ID that stands for every account outside this process's user namespace.
};

}  // namespace loyal::gateway
