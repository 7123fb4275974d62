#include "client/membership/change_risks.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/client.h"
#include "crypto/identity.h"

namespace loyal::client {

RemainingTolerance tolerance_after(consensus::FaultModel model, const consensus::Configuration& now,
                                   const consensus::Configuration& next, const health::Faults& faulty) {
    RemainingTolerance result;
    int byzantine = 0;
    for (const auto& [id, kind] : faulty) {
        const consensus::Member *before = now.member(id), *after = next.member(id);
        // The change takes effect only if every new key is ready and every new address responds.
        if (before != nullptr && after != nullptr && before->key == after->key &&
            (kind != health::FaultKind::missing || before->address == after->address)) {
            result.faulty.push_back(id);
            byzantine += kind == health::FaultKind::convicted || kind == health::FaultKind::byzantine ? 1 : 0;
        }
    }
    const auto quorum = consensus::Quorum::of(model, next.members.size());
    result.spare = std::min(static_cast<int>(quorum.f) - byzantine,
                            static_cast<int>(quorum.n - quorum.q) - static_cast<int>(result.faulty.size()));
    return result;
}

std::set<crypto::PublicKey> approver_keys_here(const config::Cluster& cluster, const consensus::Configuration& next) {
    std::set<crypto::PublicKey> keys;
    for (const consensus::Approver& each : next.approvers) {
        for (const auto& path : {key_path_for(cluster, each.name), std::filesystem::path(each.name + ".key")}) {
            if (const auto file = crypto::read_key_file(path); file && file->identity.public_key() == each.key) {
                keys.insert(each.key);
            }
        }
    }
    return keys;
}

std::string unproven_approvers_warning(const consensus::Configuration& now, const consensus::Configuration& next,
                                       const std::set<crypto::PublicKey>& signers,
                                       const std::set<crypto::PublicKey>& held) {
    std::set<std::string> unproven;
    std::size_t proven = 0, may_still_sign = 0;
    for (const consensus::Approver& each : next.approvers) {
        if (signers.contains(each.key) || held.contains(each.key)) {
            ++proven;
        } else {
            unproven.insert(each.name);
            may_still_sign += now.approver(each.key) != nullptr ? 1 : 0;
        }
    }
    // The missing approvals may prove more keys. If they do not, the last approver gets the warning.
    const std::size_t missing = now.approvals_needed() - std::min<std::size_t>(now.approvals_needed(), signers.size());
    if (proven + std::min(missing, may_still_sign) >= next.approvals_needed()) {
        return "";
    }
    return fmt::format(
        "later changes need {} of {} approvals, but only {} of those approvers have shown that they hold their keys "
        "(not shown: {}). "
        "If too few keys exist, the membership can never be changed again. Add an approver first, and let it approve "
        "the change that depends on its key",
        next.approvals_needed(), next.approvers.size(), proven, fmt::join(unproven, ", "));
}

}  // namespace loyal::client
