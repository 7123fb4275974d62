// Collects evidence from the replicas, for `loyal evidence` and `loyal console`. The replicas are not trusted: each
// proof is verified against the cluster's membership.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/terminal/output.h"
#include "client/client.h"
#include "client/proof/evidence_file.h"

namespace loyal::cli {

struct HeldEvidence {
    proof::Charge charge;
    bool is_member = false;  // true if the culprit's key still belongs to a member
    std::vector<MemberNumber> holders;
};
struct EvidenceResponse {  // the response of one replica
    std::optional<Failure> failure;
    std::uint64_t held = 0, omitted = 0;
    std::vector<std::string> unproven;  // the error for each proof that failed verification
};
struct CollectedEvidence {
    std::map<std::string, HeldEvidence> proofs;  // by evidence ID
    std::map<MemberNumber, EvidenceResponse> reported;
    consensus::Epoch epoch;  // the cluster's current epoch
    consensus::FaultModel model = consensus::FaultModel::byzantine;
    consensus::Quorum quorum;
};
struct EvidenceVerdict {
    std::string_view name;  // "found", "none", "unknown", or "impossible" in the crash fault model.
    std::string text;       // Empty if evidence was found.
};

// Queries all members that `client` knows, and repeats that if the membership changes meanwhile. Fails only if none of
// them responds, or if the client lacks the permission. `wait` limits each query to less than the client's timeout.
[[nodiscard]] Answer<CollectedEvidence> collect_evidence(client::Client& client,
                                                         std::optional<std::chrono::milliseconds> wait = {});
// The verdict is "none" only if a quorum reports that it holds no evidence. Fewer replicas could be the culprits
// themselves, or could leave out all of the f+1 replicas that have convicted a member.
[[nodiscard]] EvidenceVerdict evidence_verdict(const CollectedEvidence& found);
// Returns one sentence for each way in which the collected evidence may be incomplete.
[[nodiscard]] std::vector<std::string> evidence_gaps(const CollectedEvidence& found);
// Returns the proofs, sorted by culprit, view, kind and height. The pointers point into `found`.
[[nodiscard]] std::vector<const HeldEvidence*> sorted_evidence(const CollectedEvidence& found);
// Returns the ID, kind, culprit and subject of a proof, as `loyal evidence list -w json` prints them.
[[nodiscard]] Json evidence_json(const proof::Charge& charge);

}  // namespace loyal::cli
