// Trace: the ordered record of all events in a run. Events are always hashed, so that two runs of a seed can be
// compared. They are formatted as text only on request.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "crypto/digest.h"
#include "sim/devices/scheduler.h"

namespace loyal::sim {

class Trace {
 public:
    using Write = std::function<void(const std::string& line)>;

    // Creates a trace that passes each event to the callback `write` as a line of text. Without a callback, events are
    // only hashed.
    explicit Trace(const Scheduler& scheduler, Write write = {}) : scheduler_(scheduler), write_(std::move(write)) {}

    // Records an event of the type `what`, a string that must stay valid during the call. `a` and `b` identify the
    // replicas or clients involved. `detail` is an extra value, such as a height or part of a block ID.
    void event(std::string_view what, std::uint64_t a, std::uint64_t b = 0, std::uint64_t detail = 0);
    // Adds a line of free text to the trace output, without affecting the trace hash. The callback `make` builds the
    // line, and is called only if text output is enabled.
    template <class Make>
    void text(Make make) {
        if (write_) {
            line(make());
        }
    }
    [[nodiscard]] bool wanted() const { return static_cast<bool>(write_); }
    // Returns the hash of all events so far.
    [[nodiscard]] std::uint64_t hash() const { return hash_; }

 private:
    void line(const std::string& text) const;

    const Scheduler& scheduler_;
    Write write_;
    std::uint64_t hash_ = 0xCBF29CE484222325ULL;
};

[[nodiscard]] std::uint64_t brief(const crypto::Digest& digest);

}  // namespace loyal::sim
