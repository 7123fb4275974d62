// ReadReplies collects the responses to one read and builds its result. Each replica has one vote. A result is returned
// only if the votes satisfy protocol rule R3 and some replica has sent bytes that hash to the digest in those votes.
#pragma once

#include <optional>
#include <vector>

#include "client/read_quorum.h"
#include "client/replica_set.h"
#include "client/session_types.h"

namespace loyal::client {

class ReadReplies {
 public:
    struct Agreement {
        crypto::Digest content;  // The hash of the result.
        ReplicaSet replicas = 0;
    };

    // Discards all responses. With `exact_revision`, two votes match only if their revisions are also equal.
    void reset(std::size_t n, bool exact_revision);
    // Checks the full result in `reply`, if it has one, and stores it if `keep` is set. Returns false if that result
    // contradicts the reply's digest. `verify` is false only in tests that disable protocol rule R6.
    [[nodiscard]] bool add_result(consensus::ReplicaIndex from, const wire::ReadReply& reply, bool keep,
                                  bool verify = true);
    // Frees all full results. The votes remain.
    void drop_results();
    // Records a replica's vote, replacing its earlier one.
    void add_vote(consensus::ReplicaIndex from, const wire::ReadReply& reply, std::uint64_t now_ms);

    [[nodiscard]] std::vector<ReadVote> votes() const;
    [[nodiscard]] ReplicaSet voters() const { return voters_; }
    // Returns the time of the replica's vote, or nullopt if it has not voted.
    [[nodiscard]] std::optional<std::uint64_t> voted_ms(consensus::ReplicaIndex replica) const {
        return (voters_ & bit_of(replica)) != 0 ? std::optional(entries_[replica.value].arrived_ms) : std::nullopt;
    }
    // Returns the latest time since which `q` replicas have voted, or nullopt if fewer have voted.
    [[nodiscard]] std::optional<std::uint64_t> voted_since_ms(std::size_t q) const;
    // Returns nullopt if the votes do not suffice. For a stale read, one vote does.
    [[nodiscard]] std::optional<Agreement> agreement(const consensus::Quorum& quorum, bool stale) const;
    // Returns the size of the result with this hash, or nullopt if no replica has sent it.
    [[nodiscard]] std::optional<std::size_t> size_of(const crypto::Digest& content) const;
    // Moves the agreed result out. Precondition: size_of() finds it.
    [[nodiscard]] ReadResult take(const kvstore::Query& query, const Agreement& agreed, std::size_t w);

 private:
    struct Entry {
        ReadVote vote;
        crypto::Digest content;
        kvstore::Revision revision;
        consensus::Hlc hlc;
        std::uint64_t arrived_ms = 0;

        std::optional<crypto::Digest> result_digest;  // Set if the replica has sent a full result.
        std::size_t result_bytes = 0;
        std::optional<kvstore::QueryAnswer> result;  // Absent if that result is malformed.
    };

    std::vector<Entry> entries_;  // By replica index.
    ReplicaSet voters_ = 0;
    bool exact_revision_ = false;
};

// Decodes the response to `query` that the replicas agreed on into `result`.
void decode_result(ReadResult& result, const kvstore::Query& query, kvstore::QueryAnswer answer);

}  // namespace loyal::client
