// Which requests for state proofs a replica serves in each state format.
#include "replica/workers/proof_answers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace loyal::replica {
namespace {

using consensus::Height;

// A cluster that converts to format 3 at `tree_from`, or never.
Result<void> request_at(const wire::StateProofAsk& ask, std::optional<Height> tree_from, std::optional<Height> height) {
    return check_proof_request(ask, {.salt = {}, .grid = 32, .formats = {tree_from}}, height);
}

TEST(StateProofServing, state_proofs_for_ranges_or_long_keys_are_refused_unless_the_checkpoint_has_state_format_3) {
    for (const wire::StateProofAsk& ask : {wire::StateProofAsk{1, bytes_of("a"), true, bytes_of("b")},
                                           wire::StateProofAsk{1, Bytes(limits::key_bytes_max + 1, 'k'), true}}) {
        EXPECT_TRUE(request_at(ask, Height(40), Height(64)));
        EXPECT_EQ(request_at(ask, Height(40), Height(32)).error().code, Errc::unavailable);
        EXPECT_THAT(request_at(ask, std::nullopt, Height(32)).error().message,
                    testing::HasSubstr("loyal members set state_format=3"));
    }
}

TEST(StateProofServing, a_range_proof_request_must_specify_a_checkpoint_and_a_range_end) {
    const auto is_served = [](std::optional<Bytes> end, std::uint64_t checkpoint) {
        const wire::StateProofAsk ask{1, bytes_of("a"), true, std::move(end), 0, false, Height(checkpoint), true};
        return request_at(ask, Height(0), Height(checkpoint)).has_value();
    };
    EXPECT_TRUE(is_served(Bytes(), 64));
    EXPECT_FALSE(is_served(std::nullopt, 64));
    EXPECT_FALSE(is_served(Bytes(), 0));
    EXPECT_TRUE(is_served(Bytes(), 65)) << "a snapshot can have any height";
}

}  // namespace
}  // namespace loyal::replica
