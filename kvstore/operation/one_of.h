#pragma once

#include <concepts>

namespace loyal::kvstore {

// Lets one overload of a visitor handle a list of types. Unlike a catch-all, it leaves a new alternative of the variant
// unhandled, so the compiler reports the visitor.
template <class Type, class... Listed>
concept OneOf = (std::same_as<Type, Listed> || ...);

}  // namespace loyal::kvstore
