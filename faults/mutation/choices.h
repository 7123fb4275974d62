// Choices: the source of every decision of the mutating replica. Decisions come from a seed, or from the input of a
// fuzzer, so that changing one input byte changes one decision.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "faults/traitors/tools.h"

namespace loyal::faults::mutation {

class Choices {
 public:
    // `script`, if given, replaces the seed and outlives this object.
    explicit Choices(std::uint64_t seed, std::optional<ByteView> script = {}) : state_(mix(seed)), script_(script) {}

    // True when the script is used up. The seed supplies any further decisions.
    [[nodiscard]] bool exhausted() const { return script_ && script_->empty(); }

    // Returns a number in [0, bound), or 0 if `bound` is 0.
    [[nodiscard]] std::uint64_t below(std::uint64_t bound) {
        if (bound <= 1) {
            return 0;
        }
        if (!script_ || script_->empty()) {
            return mix(++state_) % bound;
        }
        std::uint64_t value = 0;
        for (std::uint64_t rest = bound - 1; rest != 0 && !script_->empty(); rest >>= 8U) {
            value = value << 8U | script_->front();
            script_ = script_->subspan(1);
        }
        return value % bound;
    }
    [[nodiscard]] bool one_in(std::uint64_t count) { return below(count) == 0; }
    // `items` is not empty.
    template <class Items>
    [[nodiscard]] auto& pick(Items& items) {
        return items[below(items.size())];
    }

 private:
    std::uint64_t state_;
    std::optional<ByteView> script_;
};

}  // namespace loyal::faults::mutation
