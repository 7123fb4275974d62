// ClientSource sends the requests of a backup through the client library.
#pragma once

#include "client/backup/take.h"
#include "client/replica_requests.h"

namespace loyal::backup {

class ClientSource : public Source {
 public:
    // `stop` cancels keep_state().
    explicit ClientSource(client::Client& client, std::stop_token stop = {})
        : client_(client), stop_(std::move(stop)) {}
    void checkpoint(consensus::ReplicaId replica, OnCheckpoint done) override {
        requests_.checkpoint(replica, std::move(done));
    }
    void part(consensus::ReplicaId replica, consensus::StateRequest request, OnPart done) override {
        requests_.state_part(replica, std::move(request), std::move(done));
    }
    Result<consensus::Height> keep_state() override;
    void snapshot(consensus::ReplicaId replica, consensus::Height from, OnCheckpoint done) override {
        requests_.checkpoint(replica, std::move(done), from);
    }
    std::optional<consensus::Membership> later_than(consensus::Epoch epoch) override {
        const config::Cluster now = client_.cluster();
        return now.as_changed && now.as_changed->epoch() > epoch ? std::optional(*now.as_changed) : std::nullopt;
    }

 private:
    client::Client& client_;
    client::ReplicaRequests requests_{client_};
    std::stop_token stop_;
};

}  // namespace loyal::backup
