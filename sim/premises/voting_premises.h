// VotingPremises: turns the log records and messages of correct replicas into the events of a History, and checks the
// premises on which the proof of agreement rests.
#pragma once

#include "consensus/configuration.h"
#include "consensus/input_effect.h"
#include "sim/premises/history.h"

namespace loyal::sim::premises {

class VotingPremises {
 public:
    explicit VotingPremises(History& history) : history_(history) {}

    // These two also take the records and messages of faulty hosts, of which they keep only the block headers.
    void durable(std::size_t host, const std::vector<consensus::LogRecord>& records);
    void sent(std::size_t host, const consensus::PeerMessage& message);
    // Call it when the replica has marked the block as committed.
    void learn(std::size_t host, const BlockRef& block);
    // Call it, before learn(), when the replica has installed a checkpoint.
    void install(std::size_t host, const consensus::FetchState& fetched);
    // Call it when a correct replica with an intact state has computed the root of a checkpoint.
    void computed(const consensus::StateRoot& root) { roots_.try_emplace(root.height, root.root); }
    // Call it when a correct replica's state holds the decision that ends `epoch`, after the block at `height`.
    void decided(consensus::Epoch epoch, Height height);
    // Call it when a correct replica or a client has accepted the certificate for the end of the epoch `ended`.
    void epoch_certificate(std::size_t actor, bool by_client, consensus::Epoch ended,
                           const consensus::EpochCertificate& certificate);

 private:
    [[nodiscard]] bool leads(std::size_t host, View view);
    void voting_state(std::size_t host, const consensus::VotingState& state);
    // Records a prepare head and those that led to it. Returns false if the head has no origin.
    [[nodiscard]] bool trace_head(std::size_t host, View view, const BlockRef& block);
    [[nodiscard]] bool trace_proposal(std::size_t host, View view, const BlockRef& block);
    // Checks the height of a block that the replica accepts, or proposes in the crash model.
    void check_height(const Event& event, const consensus::Header& header);
    void vote(std::size_t host, const consensus::Vote& message);
    void report(std::size_t host, const consensus::ViewChange& message);
    void enter(std::size_t host, const consensus::NewView& message);
    // Checks that the messages are from a quorum, and returns those of correct replicas.
    template <class Message>
    std::vector<const Message*> cited(const Event& event, const std::vector<Message>& messages);
    BlockRef prepare_certificate(std::size_t host, const consensus::Certificate& certificate);  // Returns its block.
    void check_commit_certificate(const Event& event, const BlockRef& block, const consensus::Certificate& certificate);
    void check_commit_votes(const Event& event, const BlockRef& block);
    // Returns false if the header's checkpoint has another root than a correct replica has computed for that height.
    [[nodiscard]] bool has_true_root(const consensus::Header& header) const;
    void propose(std::size_t host, const consensus::Block& block);
    void announce(std::size_t host, View view, Height height);

    History& history_;
    std::set<std::pair<View, BlockRef>> certified_;
    std::map<Height, crypto::Digest> roots_;
    std::vector<BlockRef> logged_;  // The blocks in the log write that is being checked.
};

}  // namespace loyal::sim::premises
