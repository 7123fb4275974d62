// RootFinder polls the replicas for a state root that a backup can trust: the root of a snapshot signed by f+1
// replicas, or of a stable checkpoint. It follows membership changes meanwhile. Its methods block.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "client/backup/backup_file.h"
#include "client/backup/take.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"

namespace loyal::backup {

// A verified state root, and the section of the backup file that proves it.
struct ProvenRoot {
    consensus::StateRoot root;
    consensus::Hlc time;
    SectionKind kind = SectionKind::proof;
    Bytes content;
    consensus::Epoch epoch;
};

class RootFinder {
 public:
    static constexpr std::uint64_t newer_root_wait_ms = 500;

    // The options and the source must outlive this object. `note` receives notices for the user.
    RootFinder(const TakeOptions& options, Source& source, std::function<void(const std::string&)> note)
        : options_(options), source_(source), note_(std::move(note)), membership_(options.cluster.membership()) {}

    [[nodiscard]] Result<ProvenRoot> find();
    // Looks for a root to replace the one at `height`. The result can be as old as that one.
    [[nodiscard]] Result<ProvenRoot> find_newer(consensus::Height height);
    // Returns true if the roots are those of snapshots, which include all writes acknowledged before find().
    [[nodiscard]] bool is_current() const { return is_current_; }

    // Returns true if the membership has changed. Responses that are still in flight must then be ignored (G12).
    bool follow_members();
    [[nodiscard]] const consensus::Membership& membership() const { return membership_; }
    [[nodiscard]] std::size_t replicas() const { return membership_.replicas.size(); }
    // A backup uses replica indexes, whereas the Source and messages to the user use permanent IDs.
    [[nodiscard]] consensus::ReplicaId id_of(consensus::ReplicaIndex index) const {
        return to_public_id(membership_.id_of(index));
    }

    // These two methods keep the most recent error of a request to a replica, for the message of a timeout.
    void request_failed(const Error& error) { last_error_ = error; }
    [[nodiscard]] std::string last_error_text() const {
        return last_error_ ? "; last error: " + last_error_->message : "";
    }

 private:
    [[nodiscard]] consensus::MessageVerifier verifier() const { return {membership_, signatures_}; }
    // Sends a request to every replica and passes each response to `take`, until `take` returns true, all replicas have
    // responded, or a short timeout expires. Once a quorum has responded, it waits at most `rest_ms` for the others.
    // Returns false if the membership changed meanwhile.
    template <class Send, class Take>
    [[nodiscard]] bool query_all(const Send& send_request, const Take& take, std::uint64_t rest_ms);
    [[nodiscard]] Result<ProvenRoot> newest_checkpoint();
    [[nodiscard]] Result<ProvenRoot> await_checkpoint();
    // Fails if too few replicas make progress for `patience_ms`.
    [[nodiscard]] Result<ProvenRoot> snapshot_from(consensus::Height height, std::uint64_t patience_ms);
    [[nodiscard]] bool is_signed_by(consensus::ReplicaIndex from, const kvstore::SnapshotProof& proof);
    [[nodiscard]] Error why_no_checkpoint() const;

    const TakeOptions& options_;
    Source& source_;
    std::function<void(const std::string&)> note_;
    consensus::Membership membership_;
    const crypto::Ed25519Verifier signatures_;
    bool is_current_ = false;
    consensus::Height executed_max_;  // The highest executed height that any replica reported.
    std::optional<Error> last_error_;
    std::size_t denials_ = 0;                     // Number of replicas that denied the request of the latest poll.
    std::set<consensus::ReplicaIndex> reported_;  // Replicas already reported for an invalid signature.
};

}  // namespace loyal::backup
