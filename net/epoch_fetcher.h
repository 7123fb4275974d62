// EpochFetcher fetches epoch-change certificates from a replica (protocol.md G11), over a separate connection to its
// peer port or client port. The connection is neither authenticated nor encrypted, because the certificates are public
// and self-verifying. Each side sends a single frame, whose kind byte is 3 (see wire/secure_channel.h):
// - The request holds the cluster ID (32 bytes), the newest epoch that the sender knows (u32), and the sender's peer
//   port (u16, 0 if it has none).
// - The response holds the replica's public key (32 bytes), its epoch (u32), and one batch of the certificates that the
//   sender lacks.
//
// The response is empty if the request names another cluster.
//
// Everything runs on the thread of the io_context.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "consensus/membership.h"

namespace boost::asio {
class io_context;
}

namespace loyal::net {

struct EpochQuery {
    crypto::Digest cluster_id;
    consensus::Epoch known;
    std::uint16_t peer_port = 0;
};

struct EpochAnswer {
    // The public key that the responding replica claims to have. Nothing in the response proves this key or the
    // reported epoch, but the key is still useful for detecting that a different replica is listening at the address.
    crypto::PublicKey key;
    consensus::Epoch epoch;
    Bytes epoch_certificates;  // The encoded epoch-change certificates, to be passed to Membership::learn.
};

[[nodiscard]] std::optional<EpochQuery> decode_epoch_query(ByteView bytes);
[[nodiscard]] Bytes answer_epoch_query(const EpochQuery& query, const consensus::Membership& membership,
                                       const crypto::PublicKey& own_key);

class EpochFetcher {
 public:
    using Done = std::function<void(const Result<EpochAnswer>&)>;

    EpochFetcher() = default;
    ~EpochFetcher() { cancel(); }
    EpochFetcher(const EpochFetcher&) = delete;
    EpochFetcher& operator=(const EpochFetcher&) = delete;

    // Sends a request for epoch-change certificates, and cancels any previous request. The callback `done` is called
    // from the event loop within `timeout_ms` plus a few round trips of the connection. The other side controls that
    // round trip, so it counts as at most `round_trip_ms_max`. `done` receives the response or one of these errors:
    // - Errc::unavailable if the connection failed or timed out;
    // - Errc::conflict if the other side closed the connection without a valid response.
    void fetch(boost::asio::io_context& loop, const std::string& host, std::uint16_t port, const EpochQuery& query,
               std::uint64_t timeout_ms, Done done, std::uint64_t round_trip_ms_max = 1'000);
    // Cancels the pending request, if any. Its callback will not be called.
    void cancel();
    // Returns true while a request is pending.
    [[nodiscard]] bool is_out() const;

 private:
    struct Request;
    std::weak_ptr<Request> request_;
    std::size_t failures_ = 0;  // Number of failed requests, which rotates the addresses of a name.
};

}  // namespace loyal::net
