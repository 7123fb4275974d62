// Checks that a valid proof is the one that its recipient has asked for: `loyal verify --expect-key`, `--expect-prefix`
// and `--max-age`.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "client/proof/proven_journal.h"

namespace loyal::cli {

struct ProofExpectations {
    std::optional<Bytes> key, prefix;
    std::optional<std::uint64_t> max_age_ms;
};

// Fails with a message that continues "the proof is valid, but". `journals` are those in `proven`.
[[nodiscard]] Result<void> check_expectations(const ProofExpectations& expected, const proof::Proven& proven,
                                              const std::vector<proof::ProvenJournal>& journals);

}  // namespace loyal::cli
