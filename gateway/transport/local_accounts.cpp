#include "gateway/transport/local_accounts.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>

#include <fmt/format.h>

#include "base/text/numbers.h"

namespace loyal::gateway {

namespace {

using TcpEndpoint = boost::asio::ip::tcp::endpoint;

void copy_address(const boost::asio::ip::address& address, void* out) {
    auto* const bytes = static_cast<unsigned char*>(out);
    if (address.is_v4()) {
        std::ranges::copy(address.to_v4().to_bytes(), bytes);
    } else {
        std::ranges::copy(address.to_v6().to_bytes(), bytes);
    }
}

// Returns the kernel's record of the socket that is connected from `from` to `to`, or else of one that listens at
// `from`.
std::optional<inet_diag_msg> find_socket(const FileHandle& netlink, const TcpEndpoint& from, const TcpEndpoint& to) {
    constexpr std::uint32_t loopback_interface = 1;
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header.nlmsg_len = sizeof request;
    request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    request.header.nlmsg_flags = NLM_F_REQUEST;
    request.body.sdiag_family = static_cast<std::uint8_t>(from.protocol().family());
    request.body.sdiag_protocol = IPPROTO_TCP;
    inet_diag_sockid& id = request.body.id;
    id.idiag_sport = htons(from.port());
    id.idiag_dport = htons(to.port());
    copy_address(from.address(), &id.idiag_src);
    copy_address(to.address(), &id.idiag_dst);
    id.idiag_if = loopback_interface;  // Also matches a socket that is bound to no interface.
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
    struct {
        nlmsghdr header;
        inet_diag_msg body;
    } response{};
    // The kernel queues its one response before send() returns.
    if (::send(netlink.get(), &request, sizeof request, 0) < 0 ||
        ::recv(netlink.get(), &response, sizeof response, 0) != static_cast<ssize_t>(sizeof response) ||
        response.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
        return std::nullopt;
    }
    return response.body;
}

// A socket that no process has open has no inode, and the kernel may report it as root's.
bool is_open_connection(const inet_diag_msg& socket) {
    const int state = socket.idiag_state;
    return socket.idiag_inode != 0 && (state == TCP_ESTABLISHED || state == TCP_FIN_WAIT1 || state == TCP_FIN_WAIT2);
}

// Returns the ID that the kernel reports for accounts outside this process's user namespace, or nullopt if the
// namespace has all accounts.
std::optional<uid_t> unmapped_user_id() {
    std::uint64_t inside = 0, outside = 0, count = 0;
    std::ifstream("/proc/self/uid_map") >> inside >> outside >> count;
    uid_t overflow = 65534;
    std::ifstream("/proc/sys/kernel/overflowuid") >> overflow;
    return count == UINT32_MAX ? std::nullopt : std::optional(overflow);
}

Result<uid_t> user_id_of(const std::string& account) {
    if (const std::optional<uid_t> id = parse_number<uid_t>(account)) {
        return *id;
    }
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread looks up accounts
    if (const passwd* const entry = ::getpwnam(account.c_str())) {
        return entry->pw_uid;
    }
    return fail(Errc::invalid_argument,
                fmt::format("--allow-accounts: this machine has no account {:?}; give names or user IDs, or only `all`",
                            account));
}

}  // namespace

Result<LocalAccounts> LocalAccounts::open(const std::vector<std::string>& others, const TcpEndpoint& listener) {
    LocalAccounts accounts;
    accounts.admitted_ = {0, ::geteuid()};
    accounts.unmapped_ = unmapped_user_id();
    for (const std::string& account : others) {
        const uid_t id = TRY(user_id_of(account));
        accounts.admitted_.insert(id);
    }
    accounts.netlink_ = FileHandle(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG));
    if (!find_socket(accounts.netlink_, listener, TcpEndpoint(listener.protocol(), 0))) {
        return fail(Errc::system,
                    "cannot find out which account a caller has; that needs AF_NETLINK sockets, which "
                    "RestrictAddressFamilies= may forbid, and the kernel's tcp_diag module. Otherwise use --users-file "
                    "or --trusted-ca-file, or admit every account with --allow-accounts all");
    }
    return accounts;
}

std::string LocalAccounts::refusal_of(const boost::asio::ip::tcp::socket& socket) const {
    boost::system::error_code gone;
    const TcpEndpoint own = socket.local_endpoint(gone), client = socket.remote_endpoint(gone);
    const std::optional<inet_diag_msg> found = find_socket(netlink_, client, own);
    // If the connection has been reset meanwhile, the record may be that of a new connection from the same port.
    if (!found || !is_open_connection(*found) || socket.remote_endpoint(gone) != client || gone) {
        return "the gateway cannot tell the caller's account, because no process on its machine has the connection "
               "open; --allow-accounts all admits such callers";
    }
    if (found->idiag_uid == unmapped_) {
        return "the gateway cannot tell the caller's account, because it runs in a user namespace, as with "
               "PrivateUsers=yes; run it outside, or admit every account with --allow-accounts all";
    }
    if (!admitted_.contains(found->idiag_uid)) {
        return fmt::format(
            "the gateway does not serve the account with user ID {0}; admit it with --allow-accounts {0}",
            found->idiag_uid);
    }
    return "";
}

}  // namespace loyal::gateway
