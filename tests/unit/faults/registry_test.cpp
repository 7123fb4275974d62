#include <gmock/gmock.h>

#include "fault_fixture.h"

namespace loyal::replica {
namespace {

TEST_F(ByzantineFaultInjectorTest, every_byzantine_behaviour_without_an_argument_can_be_created_and_reports_its_name) {
    EXPECT_FALSE(faults::behaviours().empty());
    for (const faults::BehaviourInfo& info : faults::behaviours()) {
        if (info.argument.empty()) {
            EXPECT_EQ(make(info.name)->name(), "byzantine " + std::string(info.name));
        }
    }
    EXPECT_EQ(make("none"), nullptr);
}

TEST_F(ByzantineFaultInjectorTest, an_unknown_behaviour_is_refused_with_the_list_of_known_ones) {
    const auto fault = faults::parse_fault("lazy");
    ASSERT_FALSE(fault.has_value());
    EXPECT_EQ(fault.error().code, Errc::invalid_argument);
    EXPECT_THAT(fault.error().message, testing::AllOf(testing::HasSubstr("lazy"), testing::HasSubstr("equivocate")));
}

TEST_F(ByzantineFaultInjectorTest, a_silent_replica_sends_no_messages) {
    const auto silent = make("silent");
    EXPECT_TRUE(silent->to_peer({replica(1), consensus::Heartbeat{}}).empty());
    EXPECT_TRUE(silent->to_client(client_, wire::Welcome{}).empty());
}

TEST_F(ByzantineFaultInjectorTest, the_bad_memory_fault_flips_one_bit_in_the_execution_digest_of_only_one_block) {
    const auto fault = make("bad-memory");
    kvstore::ExecutedBlock first;
    first.height = consensus::Height(7);
    first.digest = crypto::digest_of("example", {});
    kvstore::ExecutedBlock second = first;
    const crypto::Digest right = first.digest;
    fault->executed(first);
    fault->executed(second);
    EXPECT_NE(first.digest, right);
    first.digest.bytes[0] ^= 1U;
    EXPECT_EQ(first.digest, right);
    EXPECT_EQ(second.digest, right);
}

}  // namespace
}  // namespace loyal::replica
