// Describes a piece of evidence for the record of a run. The functions are pure and thread-safe.
#pragma once

#include "consensus/evidence.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// Describes evidence that replica `by` holds. Signed messages that cannot be decoded are omitted. The caller fills in
// the fields `id` and `verified`.
[[nodiscard]] EvidenceFound describe_evidence(const consensus::Evidence& evidence, std::uint16_t by, double at_s);
// Returns the entry of the timeline that says who holds the evidence.
[[nodiscard]] Event evidence_event(const EvidenceFound& found);

}  // namespace loyal::lab
