// The registration interface for Byzantine behaviors. To add a behavior, add a line to list.inc and create a file in
// this directory that defines a FaultModel and its BehaviourKind:
//
//     namespace { class Lazy final : public FaultModel { ... }; }
//     const BehaviourKind traitors::lazy{{"lazy", "", "delays every message", "is always late"}, make<Lazy>};
//
// This header is internal to faults/.
#pragma once

#include <memory>
#include <string>
#include <type_traits>

#include "faults/fault_model.h"
#include "faults/trigger.h"

namespace loyal::faults {

struct BehaviourKind {
    BehaviourInfo info;
    // Creates the behavior. `argument` is the text after '='. Fails with Errc::invalid_argument if the argument is
    // invalid.
    Result<std::unique_ptr<FaultModel>> (*make)(const FaultContext& context, const std::string& argument) = nullptr;
    // Checks only the syntax of the behavior's argument, so it needs no information about the cluster. May be null.
    Result<void> (*check)(const std::string& argument) = nullptr;
    Trigger trigger = {};  // The default suits a behavior that acts even in an idle cluster.
};

namespace traitors {
#define BEHAVIOUR(name) extern const BehaviourKind name;
#include "faults/traitors/list.inc"
#undef BEHAVIOUR
// Runs a user's traitor file. It is not built in, so behaviours() does not list it and no seed draws it.
extern const BehaviourKind script;
}  // namespace traitors

// Creates a Byzantine behavior of type `Model` that takes no argument. Use it as the `make` function of a
// BehaviourKind.
template <class Model>
Result<std::unique_ptr<FaultModel>> make(const FaultContext& context, const std::string& /*argument*/) {
    if constexpr (std::is_constructible_v<Model, const FaultContext&>) {
        return std::make_unique<Model>(context);
    } else {
        return std::make_unique<Model>();
    }
}

// Returns the behavior with the given name, or null if there is none.
[[nodiscard]] const BehaviourKind* find_behaviour(std::string_view name);

}  // namespace loyal::faults
