// The parts of `loyal members set state_format=3` that other membership changes do not have (protocol rule G19). The
// functions do no I/O.
#pragma once

#include "cli/terminal/failure.h"
#include "client/membership/member_status.h"

namespace loyal::cli {

using client::MemberStatus;

// Fails if a member that stays in `next` reports too little disk space for a second copy of its state.
[[nodiscard]] Answer<void> check_conversion_space(const std::vector<MemberStatus>& members,
                                                  const consensus::Configuration& next);
// Returns what the operator must know before a conversion, including the expected pause.
[[nodiscard]] std::vector<std::string> conversion_warnings(const config::Cluster& cluster,
                                                           const std::vector<MemberStatus>& members);

}  // namespace loyal::cli
