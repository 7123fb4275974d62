#include "consensus/core/setup.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/quorum_switch.h"

namespace loyal::consensus {

Setup::Setup(const Options& core_options, const MessageVerifier& message_verifier, const crypto::Signer& core_signer)
    : options(core_options),
      verifier(message_verifier),
      signer(core_signer),
      quorum(under_rules(message_verifier.membership().quorum(), RuleSet(core_options.rules_off))),
      members(quorum.n),
      crash_mode(message_verifier.membership().fault_model == FaultModel::crash),
      window(message_verifier.membership().window),
      grid(message_verifier.membership().grid()),
      rules(core_options.rules_off),
      context(message_verifier.membership().context),
      origin(genesis_block(context)),
      genesis(message_verifier.membership().first_block()),
      first_view(first_view_of(context.changes)),
      epoch_certificate(context.changes.value == 0 ? nullptr : message_verifier.membership().handovers.back().get()) {
    LOYAL_ASSERT(verifier.membership().quorum().is_sound(), "any two quorums must share a correct replica");
    LOYAL_ASSERT(window >= 1 && window <= limits::window_max, "the window must be within its limits");
    LOYAL_ASSERT(options.tick_ms > 0, "a tick must have a length");
}

MemberIndex Setup::own_index() const {
    const auto own = members.find(options.self);
    LOYAL_ASSERT(own.has_value(), "only a voting member has a member index");
    return *own;
}

std::uint64_t Setup::elapsed_ms(Instant from, Instant to) const {
    LOYAL_ASSERT(from.tick <= to.tick, "ticks must not go back");
    const std::uint64_t ticks = to.tick - from.tick;
    const std::uint64_t by_clock_ms = to.wall_ms - std::min(from.wall_ms, to.wall_ms);
    return std::clamp(by_clock_ms, ms_of(ticks - std::min<std::uint64_t>(ticks, 1)), ms_of(ticks + 1));
}

}  // namespace loyal::consensus
