// Result<T> is the return type of functions that can fail for reasons outside the program's control.
//
// This code base distinguishes three kinds of failure. Bugs are caught by LOYAL_ASSERT, which is active in release
// builds too. Expected failures, such as invalid input, a full disk or a lost peer, are returned as an Error in a
// Result. Unrecoverable failures terminate the process with a named exit code (base/fatal.h).
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace loyal {

enum class Errc {
    invalid_argument,  // The input violates a documented limit or format.
    not_found,
    corrupted,  // A checksum or hash chain did not verify.
    io,         // An operating system call failed.
    disk_full,
    permission,   // A key is unknown, a permission is missing, or a secret is readable by other users.
    unauthentic,  // A signature or an authentication tag did not verify.
    unavailable,  // No replica could serve the request. It was definitely not applied.
    timed_out,    // The request timed out. It may or may not have been applied.
    conflict,     // The request conflicts with something that already exists.
    internal,
    system,  // The system lacks a resource such as memory, addresses or threads.
};

[[nodiscard]] std::string_view to_string(Errc code) noexcept;

// An error code and a message for the user. The message names the cause and, where possible, the remedy.
struct Error {
    Errc code = Errc::internal;
    std::string message;
};

[[nodiscard]] inline const std::string& error_message(const Error& error) {
    return error.message;
}
template <class E>
concept HasErrorMessage = requires(const E& error) { error_message(error); };

}  // namespace loyal

// The exception that value() throws on a failure. The general template's what() does not name the cause.
template <loyal::HasErrorMessage E>
class std::bad_expected_access<E> : public std::bad_expected_access<void> {
 public:
    explicit bad_expected_access(E error) : error_(std::move(error)) {}
    [[nodiscard]] const char* what() const noexcept override { return error_message(error_).c_str(); }
    template <class Self>
    [[nodiscard]] auto&& error(this Self&& self) noexcept {
        return std::forward<Self>(self).error_;
    }

 private:
    E error_;
};

namespace loyal {

template <class T>
using Result = std::expected<T, Error>;

[[nodiscard]] inline std::unexpected<Error> fail(Errc code, std::string message) {
    return std::unexpected<Error>(Error{code, std::move(message)});
}

// Moves the value out of a successful Result. It is a helper for the TRY macro.
template <class T, class E>
T value_of(std::expected<T, E>&& result) {
    if constexpr (!std::is_void_v<T>) {
        return std::move(*result);
    }
}

}  // namespace loyal

// Evaluates to the value of a Result, or returns its error from the enclosing function:
//     TRY(log.append(group));
//     const Block block = TRY(read_block(id));
// Use it only at the start of a statement, after `=` or after `return`. Do not use it in the arguments of a call or
// inside another TRY.
#define TRY(...)                                              \
    __extension__({                                           \
        auto tried = (__VA_ARGS__);                           \
        if (!tried) [[unlikely]] {                            \
            return std::unexpected(std::move(tried).error()); \
        }                                                     \
        ::loyal::value_of(std::move(tried));                  \
    })
