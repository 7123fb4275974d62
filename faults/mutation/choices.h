// Choices supplies the random decisions of `mutate`, the Byzantine behavior that sends randomly altered messages. The
// decisions come from a seed or from a fuzzer's input. With a fuzzer, changing one input byte changes one decision.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "faults/traitors/tools.h"

namespace loyal::faults::mutation {

class Choices {
 public:
    // If `script` (a fuzzer's input) is given, decisions are read from it instead of the seed. It must outlive this
    // object.
    explicit Choices(std::uint64_t seed, std::optional<ByteView> script = {}) : state_(mix(seed)), script_(script) {}

    // Returns true if the decisions came from a fuzzer's input and that input is used up. Further decisions come from
    // the seed.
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
    // Returns a random element of `items`, which must not be empty.
    template <class Items>
    [[nodiscard]] auto& pick(Items& items) {
        return items[below(items.size())];
    }

 private:
    std::uint64_t state_;
    std::optional<ByteView> script_;
};

}  // namespace loyal::faults::mutation
