#include "sim/fault_mix.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "faults/fault_model.h"
#include "sim/devices/sim_signer.h"

namespace loyal::sim {
namespace {

class SimByzantineFaultGeneratorTest : public ::testing::Test {
 protected:
    SimByzantineFaultGeneratorTest() {
        for (std::uint64_t i = 0; i < 7; ++i) {
            keys_.emplace_back(i);
            membership_.replicas.push_back(keys_.back().public_key());
        }
        client_ = consensus::client_id_of(keys_.front().public_key());
        membership_.clients.emplace(client_, keys_.front().public_key());
    }
    // Fails the test with what is wrong with the line.
    void expect_usable(const faults::Fault& fault, std::uint16_t self, const std::vector<std::uint16_t>& traitors) {
        const std::string line = to_string(fault);
        const auto read = faults::parse_fault(line);
        ASSERT_TRUE(read.has_value()) << line << ": " << read.error().message;
        EXPECT_EQ(*read, fault) << line;
        faults::FaultContext context{membership_, consensus::ReplicaIndex(self), keys_.at(self), 1, {}, 400, 50, {}};
        context.client_names = {{"c0", client_}};
        for (const std::uint16_t traitor : traitors) {
            if (traitor != self) {
                context.accomplices.emplace(
                    consensus::ReplicaIndex(traitor),
                    std::shared_ptr<const crypto::Signer>(std::shared_ptr<void>(), &keys_[traitor]));
            }
        }
        const auto made = faults::make_fault(fault, context);
        EXPECT_TRUE(made.has_value()) << line << ": " << made.error().message;
    }

    std::vector<SimSigner> keys_;
    consensus::Membership membership_;
    consensus::ClientId client_;
};

TEST_F(SimByzantineFaultGeneratorTest, every_generated_fault_is_a_valid_byzantine_behavior) {
    Random random(1);
    for (int i = 0; i < 2'000; ++i) {
        const std::vector<std::uint16_t> traitors =
            random.one_in(2) ? std::vector<std::uint16_t>{2} : std::vector<std::uint16_t>{2, 5};
        expect_usable(random_fault(random, 7, 2, traitors), 2, traitors);
    }
}

TEST_F(SimByzantineFaultGeneratorTest, the_random_fault_generator_produces_every_known_byzantine_behavior) {
    Random random(1);
    std::set<std::string> seen;
    for (int i = 0; i < 5'000; ++i) {
        const faults::Fault fault = random_fault(random, 7, 2, {2, 5});
        ASSERT_TRUE(std::holds_alternative<faults::Lies>(fault));
        for (const faults::Behaviour& behaviour : std::get<faults::Lies>(fault).behaviours) {
            seen.insert(behaviour.name);
        }
    }
    for (const faults::BehaviourInfo& info : faults::behaviours()) {
        EXPECT_TRUE(seen.contains(std::string(info.name))) << info.name;
    }
}

TEST_F(SimByzantineFaultGeneratorTest, no_collusion_fault_is_generated_for_a_single_byzantine_replica) {
    Random random(1);
    for (int i = 0; i < 2'000; ++i) {
        EXPECT_FALSE(has(random_fault(random, 4, 0, {0}), faults::Special::needs_keys));
    }
}

TEST_F(SimByzantineFaultGeneratorTest, behaviors_are_generated_with_and_without_their_optional_arguments) {
    Random random(1);
    std::set<std::string> drawn;
    for (int i = 0; i < 200; ++i) {
        const auto argument = random_argument(random, {"x", "[one|two|key:PREFIX]", ""}, 4, 0, {0});
        ASSERT_TRUE(argument.has_value());
        drawn.insert(argument->substr(0, 4));
    }
    EXPECT_EQ(drawn, (std::set<std::string>{"", "one", "two", "key:"}));
}

}  // namespace
}  // namespace loyal::sim
