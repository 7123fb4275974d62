#include "client/membership/direct_status.h"

#include <utility>

#include <boost/asio/io_context.hpp>

#include "wire/codec.h"

namespace loyal::client {
namespace {

class DirectStatusQuery final : LinkObserver {
 public:
    explicit DirectStatusQuery(ReplicaLinkOptions replica) : link_(loop_, std::move(replica), *this) {}

    ReplicaStatus run(std::chrono::milliseconds timeout) {
        link_.start();
        loop_.run_for(timeout);
        loop_.run_for(3 * link_.round_trip());  // Returns at once if the query has stopped the loop.
        if (!loop_.stopped()) {
            status_.why = "the request timed out";
        }
        return status_;
    }

 private:
    void link_up(consensus::ReplicaIndex /*replica*/) override {
        link_.send(wire::encode(wire::ClientMessage(wire::StatusRequest{.nonce = 1})));
    }
    void link_down(consensus::ReplicaIndex /*replica*/, const std::string& why) override { give_up(why, false); }
    void link_failed(consensus::ReplicaIndex /*replica*/, const std::string& why, bool denied) override {
        give_up(why, denied);
    }
    void signing_failed(const std::string& /*why*/) override {}
    // A replica never refuses a status request. Its greeting may contain a refusal of writes.
    void frame_received(consensus::ReplicaIndex /*replica*/, const Bytes& frame) override {
        const auto message = wire::decode_replica(frame);
        if (const auto* reply = message ? std::get_if<wire::StatusReply>(&*message) : nullptr) {
            status_.reachable = true;
            status_.json = reply->json;
            loop_.stop();
        }
    }
    void link_idle() override { link_.flush(); }

    void give_up(const std::string& why, bool denied) {
        status_.why = why;
        status_.denied = denied;
        loop_.stop();
    }

    boost::asio::io_context loop_;
    ReplicaLink link_;
    ReplicaStatus status_;
};

}  // namespace

ReplicaStatus query_status_directly(ReplicaLinkOptions replica, std::chrono::milliseconds timeout) {
    return DirectStatusQuery(std::move(replica)).run(timeout);
}

}  // namespace loyal::client
