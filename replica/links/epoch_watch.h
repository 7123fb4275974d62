// EpochWatch lets a replica discover membership changes that it missed (protocol rule G11). Replicas in different
// epochs cannot connect to each other, so an unconnected peer may be in a later epoch. EpochWatch therefore polls each
// unconnected peer for epoch-change certificates, and serves such requests from any caller. The responses also reveal
// which replica is listening at an address. Runs on the event loop.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "net/epoch_fetcher.h"

namespace loyal::replica {

class EpochWatch {
 public:
    using Address = std::pair<std::string, std::uint16_t>;

    // `membership` must outlive this object. The callback `offered` receives the epoch-change certificates that peers
    // return, still unverified. After the first few polls, it gets at most one response per second from each address.
    EpochWatch(boost::asio::io_context& loop, const consensus::Membership& membership, const crypto::PublicKey& key,
               std::uint16_t peer_port, std::function<void(ByteView epoch_certificates)> offered);

    // Sets the addresses of the peers to poll for missed membership changes, and sends the polls that are due. Call it
    // frequently. `alone` must be true if this replica is not connected to a quorum.
    void look(const std::set<Address>& addresses, bool alone);
    // Asks the replica at `address` for newer epoch-change certificates, without the delay that normally precedes the
    // first poll of a new address.
    void poll_now(const Address& address);
    // Returns the public key that the replica at `address` reported when it was last polled, or nullopt if it did not
    // respond.
    [[nodiscard]] std::optional<crypto::PublicKey> who_is_at(const Address& address) const;
    // Returns the response to a request for epoch-change certificates. `filter` may alter the certificates in it, which
    // experiments use to inject faults.
    [[nodiscard]] Bytes answer(ByteView query, const std::string& from_host,
                               const std::function<Bytes(Bytes page)>& filter);
    void stop();

 private:
    using Clock = std::chrono::steady_clock;
    struct Post {
        net::EpochFetcher scout;
        Clock::time_point due;
        std::chrono::milliseconds pause{50};
        std::optional<crypto::PublicKey> key;
    };
    void send(Post& post, const Address& address);

    boost::asio::io_context& loop_;
    const consensus::Membership& membership_;
    crypto::PublicKey key_;
    std::uint16_t peer_port_;
    std::function<void(ByteView)> offered_;
    std::map<Address, Post> posts_;
    Post stranger_;
    bool alone_ = true;
};

}  // namespace loyal::replica
