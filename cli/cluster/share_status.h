// Combines what the replicas report about storage quotas and throttled parties, for `loyal status` and the console.
// Each report is an unverified claim, so an entry is dropped unless all its names are valid and all its words are
// known. The results are therefore safe to print. The functions do no I/O.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "cli/terminal/output.h"

namespace loyal::cli {

// `rows` is the JSON array of the replicas' status rows (status_report.h).
// Returns the field `quotas` of a status document: the quotas that at least `needed` replicas report with the same
// limit, each with the highest usage that `needed` replicas report. The fullest come first.
[[nodiscard]] Json agreed_quotas(const Json& rows, std::size_t needed);
// Returns the field `throttled` of a status document: the parties that at least `needed` replicas report to have been
// throttling for a sustained time.
[[nodiscard]] Json agreed_throttled(const Json& rows, std::size_t needed);

struct QuotaWarning {
    bool is_full = false;
    std::string text;   // For example "the storage quota of org-a is full".
    std::string usage;  // For example "3.9 KiB of 4.0 KiB used".
};
// Returns the warnings for the agreed quotas of a status document that are full or nearly full, the fullest first.
[[nodiscard]] std::vector<QuotaWarning> quota_warnings(const Json& document);
// Names an element of a status document's field `throttled`, for example "organization org-d".
[[nodiscard]] std::string throttled_party_text(const Json& party);
// Returns what one replica claims to be throttling, for example "organization org-d (queue), replica 2 (cpu)". Returns
// an empty string if there is nothing.
[[nodiscard]] std::string throttling_text(const Json& row);
// Returns true if `reason`, an element of a replica's `reasons`, is about a quota.
[[nodiscard]] bool is_quota_reason(const Json& reason);
// Formats the fields `quotas` and `throttled` of a status document. Empty if they hold no problem.
[[nodiscard]] std::string share_lines(const Json& document);

}  // namespace loyal::cli
