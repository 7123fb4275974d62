// The process's limit on open file descriptors (RLIMIT_NOFILE).
#pragma once

#include <cstddef>
#include <string>

namespace loyal {

// Returns the soft limit.
[[nodiscard]] std::size_t descriptor_limit();

// Raises the soft limit to the hard limit, because the usual 1024 is too low for many connections.
void raise_descriptor_limit();

// Raises the soft limit for the lifetime of the object. A program that may later run the user's commands needs this
// form, because a command that uses select(2) fails on descriptors above 1023.
class RaisedDescriptorLimit {
 public:
    RaisedDescriptorLimit() { raise_descriptor_limit(); }
    ~RaisedDescriptorLimit();
    RaisedDescriptorLimit(const RaisedDescriptorLimit&) = delete;
    RaisedDescriptorLimit& operator=(const RaisedDescriptorLimit&) = delete;

 private:
    std::size_t before_ = descriptor_limit();
};

// The limit, and the part of it that the program cannot use.
struct Descriptors {
    std::size_t limit = 0;
    std::size_t inherited = 0;  // Descriptors above 2 that the parent process left open.

    [[nodiscard]] std::size_t usable() const { return limit > inherited ? limit - inherited : 0; }
    // Returns the advice to raise the limit so that at least `wanted` descriptors are usable.
    [[nodiscard]] std::string advice(std::size_t wanted) const;
};
// Returns the current limit. The first call counts every open descriptor above 2 as inherited, so make that call before
// opening any file.
[[nodiscard]] Descriptors process_descriptors();

}  // namespace loyal
