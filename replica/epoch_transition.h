// EpochTransition handles the I/O of a membership change in a running replica (protocol rules G4 and G7 to G11). It
// runs on the event loop, and does the following:
// - It connects to the learners, and opens the ports that this replica will use in the next epoch.
// - It signals to the node when this replica may declare itself ready for the change.
// - It fetches epoch-change certificates from replicas that are already in a later epoch.
// - It reports the end of the epoch.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "replica/alarms.h"
#include "replica/host.h"
#include "replica/links/epoch_watch.h"
#include "replica/links/peer_transport.h"
#include "replica/node/node.h"
#include "replica/operations/host_services.h"
#include "replica/report.h"

namespace loyal::replica {

struct EpochEvents {
    // Called when a membership change has ended the epoch. `next` is the new cluster configuration, and the
    // certificates that prove it are already on disk.
    std::function<void(config::Cluster next)> ended;
    // Called when this replica has been removed and the remaining members do not need its data any more.
    std::function<void()> retired;
};

class EpochTransition {
 public:
    // All references must outlive this object.
    EpochTransition(boost::asio::io_context& loop, Host& host, const HostServices& services, const OpenedData& data,
                    const crypto::SignatureVerifier& signatures, Node& node, PeerTransport& peers, Alarms& alarms,
                    EpochEvents events);

    // Ends the epoch if its last block has been executed and can be proven committed. Call it after each batch of
    // inputs.
    void end_epoch_if_over();
    // Does the periodic work for membership changes. It opens the connections and ports that an approved change needs,
    // and asks unconnected peers whether this replica has missed a change. Call it every few ticks.
    void poll();
    // Polls a disconnected peer for epoch-change certificates, because it may have moved on to the next epoch.
    void peer_down(consensus::ReplicaIndex peer);
    // Returns the response to `query`, an unauthenticated request for the certificates of past membership changes.
    [[nodiscard]] Bytes answer(ByteView query, const std::string& from_host) {
        return epochs_.answer(query, from_host,
                              [this](Bytes page) { return node_.served_epoch_certificates(std::move(page)); });
    }
    // Closes the listening sockets that were kept open from the previous epoch and are not needed in the current one.
    void close_other_ports();
    void stop();

    // Returns the status of the pending membership change, or nullopt if none is proposed.
    [[nodiscard]] std::optional<ChangeReport> report() const;
    // Returns the permanent replica ID (member number) of the replica whose index in the current epoch is `index`. It
    // also works for the learners that an approved membership change will add, which Membership::id_of does not.
    [[nodiscard]] consensus::MemberNumber id_of(consensus::ReplicaIndex index) const;

 private:
    // This replica's progress in preparing for the approved membership change.
    struct Change {
        crypto::Digest id;  // ID of the approved membership change, or zero if there is none.
        // The members that move to a different address in this change.
        std::vector<config::ReplicaEntry> elsewhere = {};
        std::optional<crypto::PublicKey> own_key = {};  // This replica's key in the next epoch, if it is a member then.
        // True once this replica is listening on the address that it will have in the next epoch.
        bool listens = false;
        // The error that prevents this replica from listening on its new address, or empty if there is none.
        std::string problem = {};
        std::chrono::steady_clock::time_point next_look = {};
    };

    // Passes the address overrides of the per-host settings file to the peer connections, if they have changed.
    void follow_overrides();
    [[nodiscard]] EpochWatch::Address peers_address(const config::ReplicaEntry& entry) const;
    void take_epoch_certificates(ByteView epoch_certificates);
    void prepare_links(const consensus::Proposal* change);
    [[nodiscard]] Result<void> listen_as(const config::ReplicaEntry& next);
    [[nodiscard]] bool is_own(const config::ReplicaEntry& entry) const;
    [[nodiscard]] const config::ReplicaEntry* silent_address() const;

    boost::asio::io_context& loop_;
    Host& host_;
    const HostServices& services_;
    const OpenedData& data_;
    const crypto::SignatureVerifier& signatures_;
    Node& node_;
    PeerTransport& peers_;
    Alarms& alarms_;
    EpochEvents events_;
    const config::Cluster& cluster_;
    const consensus::Membership& membership_;
    const config::ReplicaEntry own_;
    EpochWatch epochs_;
    Change change_;
    bool stopped_ = false;
};

}  // namespace loyal::replica
