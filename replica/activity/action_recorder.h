// ActionRecorder wraps a Byzantine behavior and records what it does, by comparing what goes into each hook of the
// FaultModel with what comes out. It knows no particular behavior, and changes nothing. Its memory is bounded: it keeps
// one tally per verb and kind of message, and a few recent proposals and results. Single-threaded.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "faults/fault_model.h"
#include "replica/activity/message_changes.h"

namespace loyal::replica {

class ActionRecorder final : public faults::FaultModel {
 public:
    // `membership` must outlive this object. `now_ms` reads the system clock.
    ActionRecorder(std::unique_ptr<faults::FaultModel> model, std::vector<std::string> behaviours,
                   const consensus::Membership& membership, std::function<std::uint64_t()> now_ms);

    [[nodiscard]] std::string name() const override { return model_->name(); }
    [[nodiscard]] std::vector<faults::PeerSend> to_peer(faults::PeerSend send) override;
    [[nodiscard]] std::vector<wire::ReplicaMessage> to_client(const consensus::ClientId& client,
                                                              wire::ReplicaMessage message) override;
    void outgoing_frame(consensus::ReplicaIndex to, Bytes& frame) override;
    void outgoing_epoch_certificates(Bytes& page) override;
    [[nodiscard]] bool from_peer(consensus::ReplicaIndex from, const consensus::PeerMessage& message) override;
    [[nodiscard]] bool from_client(const consensus::ClientId& client, const wire::Read& request) override;
    [[nodiscard]] std::vector<crypto::Verified<consensus::Envelope>> submit(
        crypto::Verified<consensus::Envelope> envelope) override;
    [[nodiscard]] std::uint64_t wall_ms(std::uint64_t now) override;
    void executed(kvstore::ExecutedBlock& block) override;
    [[nodiscard]] faults::TraitorActions tick(std::uint64_t now_ms) override;
    [[nodiscard]] std::vector<faults::PeerSend> timer_expired(std::uint64_t deadline) override;
    void recovered(consensus::Recovered& recovered) override;

    // Returns the number of actions so far, which is the sum of the counts in json().
    [[nodiscard]] std::uint64_t count() const;
    // Returns the field "traitor" of the response to the admin command `activity`.
    [[nodiscard]] nlohmann::ordered_json json() const;

 private:
    using Peer = std::optional<consensus::ReplicaIndex>;
    struct Tally {
        std::uint64_t count = 0, delay_ms_max = 0;
        std::set<consensus::ReplicaIndex> peers;
        std::string example;
        void add(Peer peer, std::string text);
    };
    using Tallies = std::map<std::pair<std::string_view, std::string_view>, Tally>;  // By verb and subject.
    // An input that has not come out. It counts as withheld unless it comes out later.
    struct Held {
        std::size_t hash = 0;
        Peer to;  // Nullopt for a client's write.
        MessageSummary summary;
        std::uint64_t at_ms = 0;
        std::uint64_t number = 0;  // For a client's write, its position in the order of arrival.
    };
    struct Version {
        std::string excerpt;
        std::set<consensus::ReplicaIndex> to;
    };
    // The blocks that the replica sent in place of one that its consensus core proposed.
    struct Proposal {
        consensus::View view;
        consensus::BlockRef original;
        std::map<crypto::Digest, Version> versions;
    };
    struct FalseResult {
        ClientResult original, sent;
        std::uint64_t at_ms = 0;
    };

    // Returns the held inputs that count as withheld. The retries and relays of a write count once.
    [[nodiscard]] std::vector<const Held*> withheld() const;
    Tally& act(const char* verb, const char* subject, Peer peer, std::string example);
    void hold(Held input);
    // Returns the held input with this hash and recipient, and counts it as delayed.
    std::optional<Held> release(std::size_t hash, Peer to);
    // Returns true if `output` is another version of a held proposal or vote, and then counts that as altered.
    bool replaces_held(const MessageSummary& output, consensus::ReplicaIndex to);
    // `input` is null for the outputs of a tick.
    void compare(const faults::PeerSend* input, const std::vector<faults::PeerSend>& outputs);
    void compare(const consensus::ClientId& client, const wire::ReplicaMessage& input,
                 const wire::ReplicaMessage& output);
    void submitted_late(const consensus::Envelope& envelope);
    void proposed(const faults::PeerSend& output);
    void keep_false(const Proposal& proposal);

    const std::unique_ptr<faults::FaultModel> model_;
    const std::vector<std::string> behaviours_;
    const consensus::Membership& membership_;
    const std::function<std::uint64_t()> now_ms_;
    const std::uint64_t set_ms_;
    std::optional<std::uint64_t> first_action_ms_;
    Tallies tallies_;
    std::deque<Held> held_;
    std::uint64_t writes_ = 0, newest_write_submitted_ = 0;
    std::deque<Proposal> proposals_, false_proposals_;
    std::deque<FalseResult> false_results_;
};

}  // namespace loyal::replica
