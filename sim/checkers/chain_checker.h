// ChainChecker: checks the blocks that simulated replicas execute and the responses that clients accept.
// - Agreement: correct replicas execute the same block at each height and reach the same state (invariants I7, I10).
// - Validity: each operation executes at most once, and its result matches an independent model of the store. This also
//   applies to rejections, such as a denied permission or an expired request.
// - Durability: the result that a client accepted is the result of that execution, so no acknowledged write is lost.
// - Strict serializability: the revisions that operations report agree with real-time order. A read returns the state
//   at a revision that was current while the read ran.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/limits.h"
#include "client/session.h"
#include "consensus/state_format.h"
#include "kvstore/state/machine/state_machine.h"
#include "sim/checkers/signing_ledger.h"
#include "sim/checkers/store_model.h"

namespace loyal::sim {

class ChainChecker {
 public:
    // Creates a checker for the chain that starts at the block `genesis`. `lease_margin_ms` is the grace period that a
    // lease gets beyond its TTL, once the cluster feature version is 1 or later.
    explicit ChainChecker(const consensus::BlockRef& genesis, std::uint64_t lease_margin_ms = limits::lease_margin_ms)
        : lease_margin_ms_(lease_margin_ms) {
        heights_.push_back({genesis.id, {}, {}, 0, {}});
    }

    void add_genesis_client(const kvstore::ClientRecord& client) {
        genesis_.add_genesis_client(client);
        model_.add_genesis_client(client);
    }

    // Sets the configuration of epoch 0. A cluster without one has no proposals.
    void set_founders(std::shared_ptr<const consensus::Configuration> founders) {
        cluster_id_ = founders->previous;
        configuration_ = std::move(founders);
    }

    // Sets the state format of each height, which determines the longest valid key. The default is format 2.
    void set_formats(const consensus::StateFormats& formats) { formats_ = formats; }

    // Checks a block that a correct replica has executed. Also call it when a replica re-executes a block after a
    // restart.
    [[nodiscard]] Finding executed(consensus::ReplicaIndex replica, const consensus::Block& block,
                                   const kvstore::ExecutedBlock& result);

    // Returns true if `status` means that the store evaluated the operation, even with a negative result such as
    // not_found or mismatch. Returns false if the operation was rejected before that.
    [[nodiscard]] static bool took_part(kvstore::Status status);

    // ---- Functions that check the results that clients received
    // A Mark records how far the store had advanced when a client started an operation. The client gets it from begin()
    // and passes it back with the operation's result, so that stale results can be detected.
    struct Mark {
        // A lower bound on the store's revision when the operation began. A result from an older revision is stale.
        kvstore::Revision completed;
        // Height of the last block that had taken effect when the client started the operation. The operation's result
        // must reflect that block and all earlier ones.
        consensus::Height height = {};
    };
    [[nodiscard]] Mark begin() const { return Mark{completed_, completed_height_}; }
    [[nodiscard]] Finding acknowledged(const consensus::ClientId& client, consensus::SessionId session,
                                       const Mark& mark, const kvstore::Operation& operation,
                                       const kvstore::Outcome& outcome);
    [[nodiscard]] Finding read_returned(const Mark& mark, const kvstore::Range& range,
                                        const kvstore::RangeResult& result);
    // Checks the response to a read-only query, which may ask about a past revision. The response must match what the
    // reference model would have returned at some time between the query's start (`mark`) and now.
    [[nodiscard]] Finding query_returned(const Mark& mark, const kvstore::Query& query,
                                         const StoreModel::Answer& answer,
                                         const consensus::ClientId& client = {}) const;

    [[nodiscard]] consensus::Height height() const { return consensus::Height(heights_.size() - 1); }
    // Returns the ID of the block at `height`, or nullopt if no correct replica has executed that height.
    [[nodiscard]] std::optional<crypto::Digest> id_at(consensus::Height height) const {
        return height <= this->height() ? std::optional(heights_[height.value].id) : std::nullopt;
    }
    // True once correct replicas have executed different blocks, or reached different states.
    [[nodiscard]] bool disagreed() const { return disagreed_; }
    [[nodiscard]] std::uint64_t operations() const { return operations_; }
    [[nodiscard]] std::uint64_t evictions() const { return model_.evictions(); }
    [[nodiscard]] std::uint64_t executed_proposals() const { return model_.executed_proposals(); }
    [[nodiscard]] const StoreModel& store_model() const { return model_; }
    [[nodiscard]] const ReferenceModel& model() const { return model_.data(); }

 private:
    struct AtHeight {
        crypto::Digest id, digest;
        consensus::Hlc hlc;
        std::uint64_t lease_margin_ms = 0;
        // The writes of this block that the checker applied to its reference model, with their clients and signatures.
        std::vector<std::tuple<kvstore::Operation, consensus::ClientId, crypto::Signature>> applied;
        consensus::Actions actions = {};  // The approved actions, if this block started an epoch.
        std::uint8_t feature_version = 0;
        std::shared_ptr<const consensus::Configuration> configuration =
            {};  // Null if the block cannot execute proposals.
        std::uint64_t retention_ms = 0;
        std::vector<consensus::ClientId> dismissed = {};  // The former approvers that this block removes.
    };
    struct Execution {
        kvstore::Outcome outcome;
        bool changed = false;  // True if the operation changed the store and so created a new revision.
        // True if the operation is a transaction. The checker needs this because the response to a retried transaction
        // may be shorter than the original response.
        bool is_txn = false;
        // True if the operation is a read-only query, which is executed again if the client retries it.
        bool repeatable = false;
    };
    struct Session {
        // The client has confirmed that it received the results of all its requests with sequence numbers below this
        // value.
        consensus::Seq low;
        std::map<consensus::Seq, Execution> executed;
    };
    using SessionKey = std::pair<consensus::ClientId, consensus::SessionId>;
    using NextReplies = std::vector<kvstore::Replies>::const_iterator;

    void observe_rules(const std::vector<kvstore::Change>& changes);
    [[nodiscard]] Finding first_execution(const consensus::Block& block, const kvstore::ExecutedBlock& result);
    [[nodiscard]] Finding execute_envelope(const consensus::Header& header, const consensus::Envelope& envelope,
                                           NextReplies& replies, NextReplies end);
    // Checks the result of one operation from a client's request batch (envelope). `operation` is null if the batch
    // could not be parsed. Whether it can be parsed depends on the cluster feature version that applies to the block.
    [[nodiscard]] Finding execute_one(const consensus::Header& header, const consensus::Envelope& envelope,
                                      const kvstore::Operation* operation, const kvstore::Outcome& outcome);
    [[nodiscard]] Finding apply(const consensus::Envelope& envelope, const kvstore::Operation* operation,
                                const kvstore::Outcome& outcome);
    [[nodiscard]] Finding expect(kvstore::Status status, const kvstore::Outcome& outcome) const;
    [[nodiscard]] static bool is_same_answer(const Execution& first, const kvstore::Outcome& now);

    std::uint64_t lease_margin_ms_;
    consensus::StateFormats formats_;
    crypto::Digest cluster_id_;
    std::shared_ptr<const consensus::Configuration> configuration_;
    consensus::Epoch epoch_;         // The epoch of the last executed block.
    std::vector<AtHeight> heights_;  // What the checker has recorded about each executed block, indexed by height.
    StoreModel genesis_, model_;
    std::map<SessionKey, Session> sessions_;
    // Total size in bytes of the operation results seen so far in the block being checked.
    std::size_t result_bytes_ = 0;
    std::uint64_t operations_ = 0;
    bool disagreed_ = false;
    kvstore::Revision completed_;  // The highest revision that any client has seen in a completed operation.
    consensus::Height completed_height_;
};

}  // namespace loyal::sim
