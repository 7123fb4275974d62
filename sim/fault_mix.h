// Chooses the behaviors of Byzantine replicas in random runs, with arguments that are valid for the cluster. The choice
// covers every behavior that faults::behaviours() lists, so a new behavior is tested automatically.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "faults/fault.h"
#include "sim/devices/random.h"

namespace loyal::sim {

// Returns a random argument for the Byzantine behavior that `info` describes. There are three special cases:
// - It returns an empty string if the behavior takes no argument, or if an optional argument is left out.
// - It returns nullopt if no valid argument exists, for example if the behavior needs other Byzantine replicas and
//   there are none.
// - It returns the behavior's example argument if it does not understand the argument's format.
[[nodiscard]] std::optional<std::string> random_argument(Random& random, const faults::BehaviourInfo& info,
                                                         std::size_t n, std::uint16_t self,
                                                         const std::vector<std::uint16_t>& traitors);

// Returns a fault that gives the replica `self` one to three randomly chosen Byzantine behaviors. `traitors` lists all
// Byzantine replicas, including `self`.
// With a probability of 1/8, the behaviors include `mutate`, which sends randomly altered messages. In rare cases none
// of the chosen behaviors is applicable, and the replica then behaves correctly.
[[nodiscard]] faults::Fault random_fault(Random& random, std::size_t n, std::uint16_t self,
                                         const std::vector<std::uint16_t>& traitors);

// Returns a fault whose only Byzantine behavior is `mutate`: the replica changes random fields of real messages, signs
// them again and sends them.
[[nodiscard]] faults::Fault mutating_fault();

// Returns a random adaptive Byzantine behavior, that is, one that reacts to the messages that the replica observes.
[[nodiscard]] faults::Fault watchful_fault(Random& random);

// Returns a Byzantine behavior that breaks safety, for runs that deliberately have more Byzantine replicas than the
// cluster tolerates. `self` is the replica that gets the behavior, and `traitors` lists all Byzantine replicas.
// - If there are f+1 of them, they collude to make the correct replicas disagree.
// - If there is only one, it equivocates. That is enough in a cluster that tolerates only crashes.
[[nodiscard]] faults::Fault betrayal(std::uint16_t self, const std::vector<std::uint16_t>& traitors);

}  // namespace loyal::sim
