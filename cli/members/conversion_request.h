// The parts of `loyal members set state_format=3` that other membership changes do not have (protocol rule G19). The
// functions do no I/O.
#pragma once

#include "cli/members/member_status.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

inline constexpr const char* state_format_setting = "state_format";

// Returns the format that the state has under the configuration `configuration`, which is the current or a proposed
// one.
[[nodiscard]] consensus::StateFormat state_format_under(const config::Cluster& cluster,
                                                        const consensus::Configuration& configuration);
// Returns true if reaching the format number `wanted` takes a conversion. Fails if the format cannot be reached.
[[nodiscard]] Answer<bool> needs_conversion(const config::Cluster& cluster, std::uint64_t wanted);
// Fails if a member that stays in `next` reports too little disk space for a second copy of its state.
[[nodiscard]] Answer<void> check_conversion_space(const std::vector<MemberStatus>& members,
                                                  const consensus::Configuration& next);
// Returns what the operator must know before a conversion, including the expected pause.
[[nodiscard]] std::vector<std::string> conversion_warnings(const config::Cluster& cluster,
                                                           const std::vector<MemberStatus>& members);

}  // namespace loyal::cli
