// Enforces the prefix rules on the keys that an operation would write (protocol rule G23). The functions change
// nothing, and an error Result means a storage failure or an interruption by the work meter.
#pragma once

#include <span>

#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

enum class Intent : std::uint8_t {
    put,
    leased_put,
    erase,
    approved_change,  // A put or delete that has the approvals that its rule requires.
};

// Returns the rule that forbids the author of the current operation this change, or nullopt. Every put must
// pass `value_bytes`.
[[nodiscard]] Result<std::optional<RuleViolation>> violation_by(StateWriter& writer, ByteView key, Intent intent,
                                                                std::optional<std::size_t> value_bytes = {});
[[nodiscard]] Result<std::optional<RuleViolation>> violation_by(StateWriter& writer, const Put& put);
[[nodiscard]] Result<std::optional<RuleViolation>> violation_by_deleting(StateWriter& writer,
                                                                         std::span<const Bytes> keys);
// Returns a violation if the puts together exceed a share of a journal. `party` defaults to the operation's author.
[[nodiscard]] std::optional<RuleViolation> violation_of_shares(StateWriter& writer, std::span<const Growth> puts,
                                                               const std::optional<JournalParty>& party = {});

}  // namespace loyal::kvstore
