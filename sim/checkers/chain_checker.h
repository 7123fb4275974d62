// ChainChecker: agreement, validity and durability of what was executed and answered.
//  - No two correct replicas execute different blocks at a height, or get different states from them (I7, I10).
//  - Each operation executes at most once, and its outcome is what an independent model of the store, its clients and
//    their sessions says. That includes every refusal: denied, invalid, expired, outside the session's window.
//  - What a client accepted as an outcome is the outcome of that execution, in full: nothing acknowledged is lost.
//  - Operations take effect in an order that respects real time, by the revisions they report (strict serializability
//    with the revision as witness); a read returns the model's state at a revision that was current while it ran.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/limits.h"
#include "client/session.h"
#include "kvstore/state/state_machine.h"
#include "sim/checkers/signing_ledger.h"
#include "sim/checkers/store_model.h"

namespace loyal::sim {

class ChainChecker {
 public:
    // `lease_margin_ms`: of a state machine with all its rules.
    explicit ChainChecker(const consensus::BlockRef& genesis, std::uint64_t lease_margin_ms = limits::lease_margin_ms)
        : lease_margin_ms_(lease_margin_ms) {
        heights_.push_back({genesis.id, {}, {}, 0, {}});
    }

    void add_genesis_client(const kvstore::ClientRecord& client) {
        genesis_.add_genesis_client(client);
        model_.add_genesis_client(client);
    }

    // By a correct replica; again after a restart.
    [[nodiscard]] Finding executed(consensus::ReplicaId replica, const consensus::Block& block,
                                   const kvstore::ExecutedBlock& result);

    // Whether an operation with that outcome was executed: the store answered, be it with no.
    [[nodiscard]] static bool took_part(kvstore::Status status);

    // ---- What clients saw: outcomes of writes, results of reads (ordered ones too). A mark is taken when an operation
    // begins and handed back when it ends.
    struct Mark {
        kvstore::Revision completed;    // at least this had taken effect before the operation began
        consensus::Height height = {};  // and every block up to this one
    };
    [[nodiscard]] Mark begin() const { return Mark{completed_, completed_height_}; }
    [[nodiscard]] Finding acknowledged(const consensus::ClientId& client, consensus::SessionId session,
                                       const Mark& mark, const kvstore::Operation& operation,
                                       const kvstore::Outcome& outcome);
    [[nodiscard]] Finding read_returned(const Mark& mark, const kvstore::Range& range,
                                        const kvstore::RangeResult& result);
    // Any query, also of the past: the answer must be the model's at some point between `mark` and now.
    [[nodiscard]] Finding query_returned(const Mark& mark, const kvstore::Query& query,
                                         const StoreModel::Answer& answer) const;

    [[nodiscard]] consensus::Height height() const { return consensus::Height(heights_.size() - 1); }
    // Of the block there; nothing when none was executed.
    [[nodiscard]] std::optional<crypto::Digest> id_at(consensus::Height height) const {
        return height <= this->height() ? std::optional(heights_[height.value].id) : std::nullopt;
    }
    // True once correct replicas have executed different blocks, or reached different states.
    [[nodiscard]] bool disagreed() const { return disagreed_; }
    [[nodiscard]] std::uint64_t operations() const { return operations_; }
    [[nodiscard]] const ReferenceModel& model() const { return model_.data(); }

 private:
    struct AtHeight {
        crypto::Digest id, digest;
        consensus::Hlc hlc;
        std::uint64_t lease_margin_ms = 0;
        std::vector<std::pair<kvstore::Operation, consensus::ClientId>> applied;  // to the model, without queries
    };
    struct Execution {
        kvstore::Outcome outcome;
        bool changed = false;     // it made a revision
        bool is_txn = false;      // a retry may get a shorter result
        bool repeatable = false;  // a query: a retry executes it again
    };
    struct Session {
        consensus::Seq low;  // the client acknowledged everything below
        std::map<consensus::Seq, Execution> executed;
    };
    using SessionKey = std::pair<consensus::ClientId, consensus::SessionId>;
    using NextReplies = std::vector<kvstore::Replies>::const_iterator;

    [[nodiscard]] Finding first_execution(const consensus::Block& block, const kvstore::ExecutedBlock& result);
    [[nodiscard]] Finding execute_envelope(const consensus::Header& header, const consensus::Envelope& envelope,
                                           NextReplies& replies, NextReplies end);
    // `operation` is null if the envelope's operations do not parse by the block's execution rules.
    [[nodiscard]] Finding execute_one(const consensus::Header& header, const consensus::Envelope& envelope,
                                      const kvstore::Operation* operation, const kvstore::Outcome& outcome);
    [[nodiscard]] Finding apply(const consensus::ClientId& client, const kvstore::Operation* operation,
                                const kvstore::Outcome& outcome);
    [[nodiscard]] Finding expect(kvstore::Status status, const kvstore::Outcome& outcome) const;
    [[nodiscard]] static bool is_same_answer(const Execution& first, const kvstore::Outcome& now);

    std::uint64_t lease_margin_ms_;
    std::vector<AtHeight> heights_;  // index = height
    StoreModel genesis_, model_;
    std::map<SessionKey, Session> sessions_;
    std::size_t result_bytes_ = 0;  // of the block that is being executed
    std::uint64_t operations_ = 0;
    bool disagreed_ = false;
    kvstore::Revision completed_;  // highest that a client has seen
    consensus::Height completed_height_;
};

}  // namespace loyal::sim
