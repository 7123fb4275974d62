// How a behaviour makes itself known. A new one is a file of this folder and a line in list.inc:
//
//     namespace { class Lazy final : public FaultModel { ... }; }
//     const BehaviourKind traitors::lazy{{"lazy", "", "does nothing in time", "dawdles"}, make<Lazy>};
//
// Private to faults.
#pragma once

#include <memory>
#include <string>
#include <type_traits>

#include "faults/fault_model.h"

namespace loyal::faults {

struct BehaviourKind {
    BehaviourInfo info;
    // `argument` is what stood after '='. Errc::invalid_argument says what is wrong with it.
    Result<std::unique_ptr<FaultModel>> (*make)(const FaultContext& context, const std::string& argument) = nullptr;
    // The form of an argument, without a cluster.
    Result<void> (*check)(const std::string& argument) = nullptr;
};

namespace traitors {
#define BEHAVIOUR(name) extern const BehaviourKind name;
#include "faults/traitors/list.inc"
#undef BEHAVIOUR
}  // namespace traitors

// Of a behaviour without argument.
template <class Model>
Result<std::unique_ptr<FaultModel>> make(const FaultContext& context, const std::string& /*argument*/) {
    if constexpr (std::is_constructible_v<Model, const FaultContext&>) {
        return std::make_unique<Model>(context);
    } else {
        return std::make_unique<Model>();
    }
}

// Null: there is none of this name.
[[nodiscard]] const BehaviourKind* find_behaviour(std::string_view name);

}  // namespace loyal::faults
