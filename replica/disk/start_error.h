// The error that prevents a replica from starting, together with the exit code that it causes.
#pragma once

#include <string>
#include <utility>

#include "base/fatal.h"
#include "base/result.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {

struct StartError {
    FatalCode code = FatalCode::internal;
    std::string message;
};
template <class T>
using StartResult = std::expected<T, StartError>;

[[nodiscard]] inline std::unexpected<StartError> refuse(FatalCode code, std::string message) {
    return std::unexpected<StartError>(StartError{code, std::move(message)});
}

// `on_conflict` is the exit code for Errc::conflict, whose meaning depends on the operation that failed.
[[nodiscard]] inline std::unexpected<StartError> refuse(const Error& error,
                                                        FatalCode on_conflict = FatalCode::internal) {
    return refuse(error.code == Errc::conflict ? on_conflict : fatal_code_of(error.code), error.message);
}

template <class T>
[[nodiscard]] StartResult<T> or_refuse(Result<T> result, FatalCode on_conflict = FatalCode::internal) {
    return std::move(result).transform_error(
        [on_conflict](const Error& error) { return refuse(error, on_conflict).error(); });
}

}  // namespace loyal::replica
