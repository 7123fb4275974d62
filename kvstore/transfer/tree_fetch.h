// TreeFetch is the StateFetcher for state format 3. It requests the parts that a TreeBuilder is missing from all peers
// in parallel, and verifies each part against the digest in its parent before the builder gets it.
#pragma once

#include <map>

#include "kvstore/transfer/state_fetcher.h"
#include "kvstore/transfer/tree_builder.h"

namespace loyal::kvstore {

class TreeFetch final : public StateFetcher {
 public:
    // `builder` must have been started with the same `target`.
    TreeFetch(const FetchOptions& options, const StateRoot& target, std::unique_ptr<TreeBuilder> builder)
        : StateFetcher(options, target), builder_(std::move(builder)) {}

    void on_chunk(consensus::ReplicaIndex from, const consensus::StateChunk& chunk) override;
    [[nodiscard]] bool work() override;
    [[nodiscard]] std::vector<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> take_requests() override;
    [[nodiscard]] FetchProgress progress() const override;

 private:
    using PeerChoice = std::optional<consensus::ReplicaIndex>;
    struct Wanted {
        crypto::Digest digest;
        PeerChoice avoid;  // The peer that failed to supply the part.
    };
    struct Request {
        std::vector<TreePart> parts;
        std::uint64_t id = 0;  // See tree_request_id().
        FetchPeers::Ticket ticket;
    };
    using Tag = std::uint16_t;
    using Requests = std::map<Tag, Request>;

    [[nodiscard]] bool has_unrequested() const override { return !wanted_.empty(); }
    void move_on();
    [[nodiscard]] std::optional<std::pair<consensus::ReplicaIndex, consensus::StateRequest>> next_request();
    // Removes a request from the outstanding ones, and puts its missing parts back into `wanted_`.
    Request retire(Requests::iterator at, PeerChoice avoid);
    void expire();
    // Returns the reason why the response is invalid, or an empty string.
    [[nodiscard]] std::string use(const consensus::StateChunk& chunk, const Request& request);
    void drop(consensus::ReplicaIndex peer, const std::string& why);

    std::unique_ptr<TreeBuilder> builder_;
    std::map<TreePartName, Wanted> wanted_;  // The missing parts that no outstanding request covers.
    Requests outstanding_;
    Requests late_;  // The latest requests that timed out, whose responses are still used.
    Tag last_tag_ = 0;
    // The first guess is high, so that the first requests do not fill the line for long if the values are large.
    RunningMean version_bytes_{32 << 10};
};

}  // namespace loyal::kvstore
