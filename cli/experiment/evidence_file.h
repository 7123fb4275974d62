// Reads and writes evidence files, which prove that a replica violated the protocol. An evidence file is JSON that
// holds the cluster ID and the replica's signed messages in hexadecimal (docs/experiments/faults.md, "Evidence"). The
// encoding is canonical: a given piece of evidence has only one valid JSON document.
#pragma once

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "cli/terminal/failure.h"
#include "cli/terminal/replica_numbers.h"
#include "consensus/any_epoch.h"
#include "consensus/verifier.h"
#include "crypto/digest.h"

namespace loyal::cli {

// An accusation against a replica. It holds the evidence of misbehavior, and the cluster's membership at the time when
// the replica signed the offending messages.
struct Charge {
    consensus::Evidence evidence;
    consensus::Membership members;

    [[nodiscard]] MemberNumber culprit() const { return members.id_of(evidence.culprit); }
};

[[nodiscard]] nlohmann::ordered_json evidence_document(const Charge& charge);
// Decodes evidence of a replica's misbehavior from a JSON document. The evidence is in the fields `kind`, `first`,
// `second` and `path`. The index of the accused replica is in the field `place` or, if that is absent, in `culprit`.
// Fails with exit code 2 if a field is missing, and with exit code 6 if the evidence is malformed.
[[nodiscard]] Answer<consensus::Evidence> evidence_of_json(const nlohmann::ordered_json& document);
// Reads a file with evidence of a replica's misbehavior. This verifies the file's proof of the cluster membership (its
// epoch-change certificates), but not the evidence itself.
// Fails with exit code 2 if the file is unreadable or is not an evidence file. Fails with exit code 6 if it was
// modified or belongs to a different cluster.
[[nodiscard]] Answer<Charge> read_evidence_file(const std::filesystem::path& path, const consensus::Membership& known);
// Writes evidence to a new file. Fails with exit code 2 if the file already exists or cannot be written.
[[nodiscard]] Answer<void> write_evidence_file(const std::filesystem::path& path, const Charge& charge);

// ---- Types and functions that format evidence for display
struct ShownStatement {
    std::string title;  // The kind of signed message, such as "vote" or "signed block header".
    std::vector<std::pair<std::string, std::string>> fields;  // Field names and values, in display order.
};
// Decodes, for display, the signed messages that make up the evidence against a replica. If the evidence is an invalid
// block, the result also explains what is wrong with the block.
[[nodiscard]] std::vector<ShownStatement> statements_of(const Charge& charge);

}  // namespace loyal::cli
