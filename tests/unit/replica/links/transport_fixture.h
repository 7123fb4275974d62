// Fixtures for tests of connections over 127.0.0.1: two peer transports, and a caller that can send any bytes.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>

#include "base/limits.h"
#include "crypto/identity.h"
#include "replica/links/client_links.h"
#include "replica/links/peer_transport.h"
#include "tests/unit/config/sample_cluster.h"
#include "tests/unit/replica/loop_fixture.h"

namespace loyal::replica::links_test {

using namespace std::chrono_literals;
using consensus::ReplicaIndex;

inline crypto::Identity identity_of(std::uint8_t number) {
    std::array<std::uint8_t, 32> seed{};
    seed.fill(number);
    return crypto::Identity::from_seed(seed);
}
inline SharedBytes frame(std::string_view text) {
    return std::make_shared<const Bytes>(bytes_of(text));
}

// A client that performs the real handshake and can then send arbitrary bytes.
class Caller {
 public:
    Caller(boost::asio::io_context& loop, const config::Cluster& cluster, std::uint8_t key, crypto::LinkRole role,
           const crypto::PublicKey& callee, std::uint16_t port)
        : identity_(identity_of(key)),
          socket_(loop),
          channel_(wire::SecureChannel::initiator({cluster.cluster_id, cluster.epoch, role, &identity_, &verifier_},
                                                  {crypto::LinkRole::replica, callee})) {
        socket_.connect({boost::asio::ip::make_address("127.0.0.1"), port});
        write(channel_.start());
        read();
    }
    void write(const Bytes& bytes) {
        boost::system::error_code ignored;
        boost::asio::write(socket_, boost::asio::buffer(bytes), ignored);
    }
    Bytes seal(std::string_view text) { return channel_.seal_frame(view_of(text)); }
    void hang_up() {
        boost::system::error_code ignored;
        socket_.close(ignored);
    }
    void stop_reading() { reading_ = false; }

    bool up = false;
    bool closed = false;
    std::string why;
    std::vector<Bytes> frames;

 private:
    void read() {
        if (!reading_) {
            return;
        }
        socket_.async_read_some(
            boost::asio::buffer(buffer_),
            [this, here = std::weak_ptr<int>(here_)](const boost::system::error_code& error, std::size_t bytes) {
                if (here.expired()) {
                    return;
                }
                if (error) {
                    closed = true;
                    return;
                }
                auto got = channel_.receive(ByteView(buffer_).first(bytes));
                if (!got) {
                    why = got.error().message;
                    closed = true;
                    return;
                }
                write(got->to_send);
                up = up || got->established;
                for (Bytes& one : got->frames) {
                    frames.push_back(std::move(one));
                }
                read();
            });
    }

    crypto::Ed25519Verifier verifier_;
    crypto::Identity identity_;
    boost::asio::ip::tcp::socket socket_;
    wire::SecureChannel channel_;
    std::array<std::uint8_t, 16'384> buffer_{};
    bool reading_ = true;
    // Lets a late callback detect that this object was destroyed.
    std::shared_ptr<int> here_ = std::make_shared<int>(0);
};

// One replica's peer transport, with a record of its events. The kernel picks its port.
struct Peer {
    Peer(boost::asio::io_context& loop, config::Cluster the_cluster, std::uint16_t id,
         PeerTransportOptions options = {})
        : cluster(std::move(the_cluster)),
          identity(identity_of(static_cast<std::uint8_t>(id + 1))),
          scheduler(loop),
          transport(loop, scheduler, cluster, ReplicaIndex(id), identity, verifier,
                    PeerEvents{[this](ReplicaIndex from, Link& link, Bytes&& one) {
                                   if (!handles) {
                                       unhandled.push_back(std::make_shared<Charge>(link.payer(), one.size(), 0ns));
                                   }
                                   got.emplace_back(from.value, string_of(one));
                               },
                               [this](ReplicaIndex peer, bool up, const std::string&) {
                                   (up ? ups : downs).push_back(peer.value);
                               },
                               [this](const FailedHandshake& failure) { refused.push_back(failure); },
                               [this](const consensus::Transfer& transfer) { transfers.push_back(transfer); }},
                    options) {}

    config::Cluster cluster;
    crypto::Identity identity;
    crypto::Ed25519Verifier verifier;
    std::vector<std::pair<std::uint16_t, std::string>> got;
    std::vector<std::uint16_t> ups, downs;
    std::vector<FailedHandshake> refused;
    std::vector<consensus::Transfer> transfers;
    bool handles = true;
    std::vector<ChargePtr> unhandled;  // The frames that arrived while `handles` was false.
    Scheduler scheduler;
    PeerTransport transport;
};

class PeerTransportTest : public test::LoopTest {
 protected:
    // Starts replica 3's listener, and puts its port into `cluster_` so that replica 0 can dial it.
    void start(PeerTransportOptions options = {}) {
        crypto::initialize();
        cluster_ = config::test::sample_cluster();
        for (config::ReplicaEntry& entry : cluster_.replicas) {
            entry.peer_port = 0;
        }
        callee_ = std::make_unique<Peer>(loop_, cluster_, 3, options);
        ASSERT_TRUE(callee_->transport.listen(callee_->cluster.replicas[3]));
        port_ = callee_->transport.port();
        for (config::ReplicaEntry& entry : cluster_.replicas) {
            entry.peer_port = port_;
        }
    }
    void TearDown() override {
        // Close the sockets and drain their callbacks before destroying the objects that the callbacks use.
        for (auto* peer : {caller_.get(), callee_.get()}) {
            if (peer != nullptr) {
                peer->transport.stop();
            }
        }
        if (clients_) {
            clients_->stop();
        }
        loop_.restart();
        loop_.run_for(50ms);
    }
    void dial(PeerTransportOptions options = {}) {
        caller_ = std::make_unique<Peer>(loop_, cluster_, 0, options);
        caller_->transport.dial_all();
        ASSERT_TRUE(
            until([&] { return caller_->transport.link_of(ReplicaIndex(3)) && callee_->transport.links_up() == 1; }));
    }
    std::unique_ptr<Caller> call(std::uint8_t key, crypto::LinkRole role = crypto::LinkRole::replica) {
        return std::make_unique<Caller>(loop_, cluster_, key, role, cluster_.replicas[3].public_key, port_);
    }
    // Checks that the transport still accepts a connection from a correct replica.
    void still_alive() {
        const auto good = call(2);
        EXPECT_TRUE(until([&] { return good->up; }));
    }

    config::Cluster cluster_;
    std::uint16_t port_ = 0;
    std::unique_ptr<Peer> callee_, caller_;
    Scheduler scheduler_{loop_};
    std::unique_ptr<ClientLinks> clients_;
};

}  // namespace loyal::replica::links_test
