// The exit codes of `loyal` and the errors that produce them. Every command returns an Answer, which holds either an
// exit code or a Failure. The program prints a Failure on standard error (as JSON with `-w json`) and exits with its
// code.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "base/result.h"

namespace loyal::client {
struct Failure;
struct WriteResult;
struct ReadResult;
}  // namespace loyal::client

namespace loyal::cli {

enum class Exit : int {
    done = 0,
    // The command ran, but its result is negative: for example, a key was not found, a comparison failed, or the
    // cluster is unhealthy.
    negative = 1,
    usage = 2,          // The command line or the command's input is invalid.
    not_applied = 3,    // The cluster was unavailable, and the operation was definitely not applied.
    maybe_applied = 4,  // The operation timed out and may have been applied.
    not_allowed = 5,    // The client key is unknown or lacks a permission, or a prefix rule forbids the write.
    integrity = 6,      // A proof or checksum failed verification, or the replicas' responses did not agree.
    internal = 7,
};

struct Failure {
    Exit exit = Exit::internal;
    std::string code;     // Stable error code for scripts, such as "not_found" or "unavailable".
    std::string message;  // Message for the user that explains the cause of the failure and how to fix it.
};

inline constexpr std::string_view rule_violation_code = "rule_violation";

template <class T>
using Answer = std::expected<T, Failure>;

// Builds an error with the given exit code, error code and message. Any function that returns an Answer<T> can return
// it.
[[nodiscard]] std::unexpected<Failure> refuse(Exit exit, std::string code, std::string message);
// Returns the failure for invalid usage or input: exit code 2, error code "bad_input".
[[nodiscard]] std::unexpected<Failure> refuse_input(std::string message);
// Returns the failure (exit code 6) for a response that a quorum of replicas agreed on but that cannot be decoded.
[[nodiscard]] std::unexpected<Failure> refuse_malformed_answer();
// Converts a library Error to a Failure. Typical use: TRY(read_thing().transform_error(failure_of)).
[[nodiscard]] Failure failure_of(const Error& error);
// Converts an error about a file or directory that the user specified to a Failure. Unlike failure_of(), it reports a
// missing file or an I/O error as invalid input (exit code 2).
[[nodiscard]] Failure input_failure_of(const Error& error);

// These two functions convert a write or read error from the client library to a Failure, with the matching exit code
// and advice for the user.
[[nodiscard]] Failure failure_of_write(const client::Failure& failure);
[[nodiscard]] Failure failure_of_read(const client::Failure& failure);

// Checks the result of a write, and returns a Failure unless it succeeded. A negative result, such as a missing key or
// a failed comparison, counts as a failure too.
[[nodiscard]] Answer<void> check_result(const client::WriteResult& result);
// Checks the result of a read, and returns a Failure if it could not be executed. Finding no key is not a failure here,
// because only the caller knows whether that is an error (for a single key) or not (for a range).
[[nodiscard]] Answer<void> check_result(const client::ReadResult& result);

// Formats a failure for standard error as one newline-terminated line: either text, or the JSON object
// {"error":{"code","message","exit","applied"}}.
[[nodiscard]] std::string describe(const Failure& failure, bool as_json);

}  // namespace loyal::cli
