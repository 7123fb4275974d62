// Collects evidence from the replicas, for `loyal evidence` and `loyal console`. The replicas are not trusted: each
// proof is verified against the cluster's membership.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/experiment/evidence_file.h"
#include "cli/terminal/output.h"
#include "client/client.h"

namespace loyal::cli {

struct HeldEvidence {
    Charge charge;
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
};

// Queries all members that `client` knows, and repeats that if the membership changes meanwhile. Fails only if none of
// them responds.
[[nodiscard]] Answer<CollectedEvidence> collect_evidence(client::Client& client);
// Returns the proofs, sorted by culprit, view, kind and height. The pointers point into `found`.
[[nodiscard]] std::vector<const HeldEvidence*> sorted_evidence(const CollectedEvidence& found);
// Returns the ID, kind, culprit and subject of a proof, as `loyal evidence list -w json` prints them.
[[nodiscard]] Json evidence_json(const Charge& charge);

}  // namespace loyal::cli
