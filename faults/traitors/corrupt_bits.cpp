// The Byzantine behavior `corrupt-bits`: flips each bit of the messages to peers independently with probability P. The
// bits flip before the connection encrypts and authenticates the message, as they would with faulty hardware at the
// sender.
#include <cmath>

#include "faults/traitors/arguments.h"
#include "faults/traitors/behaviours.h"
#include "faults/traitors/tools.h"

namespace loyal::faults {
namespace {

class CorruptBits final : public FaultModel {
 public:
    CorruptBits(const FaultContext& context, double probability) : probability_(probability), draws_(context.seed) {
        skip();
    }

    void outgoing_frame(consensus::ReplicaIndex, Bytes& frame) override {
        const std::uint64_t bits = std::uint64_t{8} * frame.size();
        std::uint64_t at = 0;
        while (bits - at > untouched_) {
            at += untouched_;
            frame[at / 8] = static_cast<std::uint8_t>(frame[at / 8] ^ (1U << (at % 8)));
            ++at;
            skip();
        }
        untouched_ -= bits - at;
    }

 private:
    // Draws the number of intact bits before the next flip, which is geometrically distributed.
    void skip() {
        constexpr double bits_of_a_double = 9007199254740992.0;  // 2^53
        constexpr double far = 1e15;
        const double uniform = (static_cast<double>(mix(++draws_) >> 11U) + 1.0) / bits_of_a_double;  // in (0, 1]
        const double gap = probability_ >= 1.0 ? 0.0 : std::floor(std::log(uniform) / std::log1p(-probability_));
        untouched_ = static_cast<std::uint64_t>(std::min(gap, far));
    }

    double probability_;
    std::uint64_t draws_;
    std::uint64_t untouched_ = 0;
};

Result<std::unique_ptr<FaultModel>> make_corrupt_bits(const FaultContext& context, const std::string& argument) {
    const auto probability = TRY(parse_probability(argument));
    return std::make_unique<CorruptBits>(context, probability);
}

}  // namespace

const BehaviourKind traitors::corrupt_bits{
    {"corrupt-bits", "P", "flips each bit that it sends to its peers with probability P, such as 0.001",
     "garbles what it sends", "0.001"},
    make_corrupt_bits,
    check_probability};

}  // namespace loyal::faults
