// Combines what the replicas report about storage quotas and throttled parties, for `loyal status` and the console.
// The results are safe to print, because the parser of a status drops invalid names. The functions do no I/O.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "health/reported_status.h"

namespace loyal::cli {

// Returns the quotas that at least `needed` replicas report with the same limit, each with the highest usage and
// the earliest forecast that `needed` replicas report. The fullest come first.
[[nodiscard]] std::vector<kvstore::QuotaUse> agreed_quotas(const health::ReportedStatuses& replicas,
                                                           std::size_t needed);

struct ThrottledParty {
    std::string kind, name;
    health::ReplicaIds reporters;

    // Returns for example "organization org-d".
    [[nodiscard]] std::string text() const;
};
// Returns the parties that at least `needed` replicas report to have been throttling for a sustained time.
[[nodiscard]] std::vector<ThrottledParty> agreed_throttled(const health::ReportedStatuses& replicas,
                                                           std::size_t needed);

struct QuotaWarning {
    bool is_full = false;
    std::string text;   // For example "the storage quota of org-a is full".
    std::string usage;  // For example "3.9 KiB of 4.0 KiB used".
    std::string remedy = "see `loyal usage`";
};
// Returns a warning for each quota that is full, nearly full, or forecast to be full.
[[nodiscard]] std::vector<QuotaWarning> quota_warnings(const std::vector<kvstore::QuotaUse>& quotas);
// Returns what one replica claims to be throttling, for example "organization org-d (queue), replica 2 (cpu)". Returns
// an empty string if there is nothing.
[[nodiscard]] std::string throttling_text(const health::ReportedStatus& replica);
[[nodiscard]] bool is_quota_reason(const health::ReportedStatus::Reason& reason);
// Returns the lines that `loyal status` prints about the throttled parties and the quota warnings.
[[nodiscard]] std::string share_lines(const std::vector<ThrottledParty>& throttled,
                                      const std::vector<kvstore::QuotaUse>& quotas);

}  // namespace loyal::cli
