// The steps of the lab as orders: what is understood, and how it is told to people.
#include "faults/order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace loyal::faults {
namespace {

using ::testing::HasSubstr;

std::string words(std::string_view word, std::string_view value) {
    const auto orders = parse_orders(word, value, 4);
    EXPECT_TRUE(orders) << value << ": " << orders.error().message;
    return orders ? in_words(*orders) : "";
}

std::string refusal(std::string_view word, std::string_view value) {
    const auto orders = parse_orders(word, value, 4);
    EXPECT_FALSE(orders) << value;
    return orders ? "" : orders.error().message;
}

TEST(LabFaultCommand, a_fault_command_has_a_readable_description) {
    EXPECT_EQ(words("fault", "0 equivocate"), "replica 0: byzantine equivocate");
    EXPECT_EQ(words("fault", "2,1 none"), "replicas 1, 2: none");
    EXPECT_EQ(words("clock", "0 offset=-5s"), "replica 0: clock offset=-5s");
    EXPECT_EQ(words("clock", "1 jump=2m"), "replica 1: clock jump=2m");
    EXPECT_EQ(words("clock", "1 mend"), "replica 1: clock mend");
    EXPECT_EQ(words("disk", "primary slow=100ms"), "the primary: disk slow=100ms");
    EXPECT_EQ(words("pause", "0 3s"), "replica 0: stopped for 3000 ms");
    EXPECT_EQ(words("net", "0 -> 1,2 drop=0.3"), "network: replica 0 -> 1,2 drop=0.3");
    EXPECT_EQ(words("net", "backup -> clients cut"), "network: a backup replica -> clients cut");
    EXPECT_EQ(words("net", "primary -> all delay=20ms"), "network: the primary -> all delay=20ms");
    EXPECT_EQ(words("net", "partition 0,1 | 2,3"), "network: partition 0,1 | 2,3");
    EXPECT_EQ(words("net", "heal"), "network: healed");
    EXPECT_EQ(words("kill", "3"), "replica 3: killed (kill -9)");
    EXPECT_EQ(words("power-cut", "0,1"), "replicas 0, 1: power cut (killed simultaneously with kill -9)");
    EXPECT_EQ(words("power-cut", ""), "power cut: all replicas killed simultaneously");
    EXPECT_EQ(words("restart", "dead"), "the dead replicas: started again");
    EXPECT_EQ(words("heal", ""), "everything healed");
}

TEST(LabFaultCommand, a_network_partition_is_parsed_into_one_fault_command_per_group_of_replicas) {
    const auto orders = parse_orders("net", "partition 3 | 0,1,2", 4);
    ASSERT_TRUE(orders);
    ASSERT_EQ(orders->size(), 2U);
    EXPECT_EQ((*orders)[0].who.ids, (std::vector<std::uint16_t>{3}));
    const auto& links = std::get<Links>(std::get<Fault>((*orders)[0].what));
    EXPECT_EQ(links.to, (std::vector<std::uint16_t>{0, 1, 2}));
    EXPECT_TRUE(links.fault.cut);
}

TEST(LabFaultCommand, an_invalid_fault_is_refused_with_the_cause) {
    EXPECT_THAT(refusal("fault", "0"), HasSubstr("replica IDs followed by a fault"));
    EXPECT_THAT(refusal("fault", "4 silent"), HasSubstr("there is no replica 4: this cluster has 4 replicas, 0 to 3"));
    EXPECT_THAT(refusal("fault", "primary silent"), HasSubstr("must be given by ID"));
    EXPECT_THAT(refusal("kill", "dead"), HasSubstr("cannot be killed"));
    EXPECT_THAT(refusal("restart", "primary"), HasSubstr("only a dead replica"));
    EXPECT_THAT(refusal("net", "0,1"), HasSubstr("expected"));
    EXPECT_THAT(refusal("pause", "0 soon"), HasSubstr("followed by a duration"));
    EXPECT_THAT(refusal("clock", "0"), HasSubstr("one argument"));
    EXPECT_THAT(refusal("dance", "0"), HasSubstr("dance"));
}

}  // namespace
}  // namespace loyal::faults
