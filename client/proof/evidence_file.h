// Reads and writes evidence files, which prove that a replica violated the protocol. An evidence file is JSON that
// holds the cluster ID and the replica's signed messages in hexadecimal (docs/experiments/faults.md, "Evidence"). The
// encoding is canonical: a given piece of evidence has only one valid JSON document.
#pragma once

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/result.h"
#include "consensus/any_epoch.h"
#include "consensus/verifier.h"

namespace loyal::proof {

// An accusation against a replica. It holds the evidence of misbehavior, and the cluster's membership at the time when
// the replica signed the offending messages.
struct Charge {
    consensus::Evidence evidence;
    consensus::Membership members;

    [[nodiscard]] consensus::MemberNumber culprit() const { return members.id_of(evidence.culprit); }
};

[[nodiscard]] nlohmann::ordered_json evidence_document(const Charge& charge);
// Decodes evidence of a replica's misbehavior from a JSON document. The evidence is in the fields `kind`, `first`,
// `second` and `path`. The index of the accused replica is in the field `place` or, if that is absent, in `culprit`.
// Fails with Errc::invalid_argument if a field is missing, and with Errc::unauthentic if the evidence is malformed.
[[nodiscard]] Result<consensus::Evidence> evidence_of_json(const nlohmann::ordered_json& document);
// Reads an evidence file, and verifies both its epoch-change certificates and the evidence. Fails with
// Errc::invalid_argument if it is not an evidence file. Fails with Errc::unauthentic if it was modified, belongs to
// another cluster or proves nothing.
[[nodiscard]] Result<Charge> verify_evidence_file(const std::filesystem::path& path,
                                                  const consensus::Membership& known);
// Writes evidence to a new file. Fails if the file already exists or cannot be written.
[[nodiscard]] Result<void> write_evidence_file(const std::filesystem::path& path, const Charge& charge);

// ---- Types and functions that format evidence for display
struct ShownStatement {
    std::string title;  // The kind of signed message, such as "vote" or "signed block header".
    std::vector<std::pair<std::string, std::string>> fields;  // Field names and values, in display order.
};
// Decodes, for display, the signed messages that make up the evidence against a replica. If the evidence is an invalid
// block, the result also explains what is wrong with the block.
[[nodiscard]] std::vector<ShownStatement> statements_of(const Charge& charge);

}  // namespace loyal::proof
