#include "config/address_overrides.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/local.h"

namespace loyal::config {
namespace {

ReplicaEntry advertised_at(std::uint16_t id, const std::string& host) {
    ReplicaEntry entry;
    entry.id = id;
    entry.advertise = host;
    entry.peer_port = 7400;
    entry.client_port = 7500;
    return entry;
}

// Returns the peer address and the client address.
std::string reached_at(const std::string& list, const ReplicaEntry& replica) {
    const auto overrides = AddressOverrides::parse({list});
    return overrides ? overrides->peer_address(replica).text() + " " + overrides->client_address(replica).text()
                     : overrides.error().message;
}

TEST(ReplicaAddressOverrides, an_override_replaces_the_advertised_host_of_a_replica_and_optionally_one_port) {
    const ReplicaEntry replica = advertised_at(2, "c.example");
    EXPECT_EQ(reached_at("", replica), "c.example:7400 c.example:7500");
    EXPECT_EQ(reached_at("2@C.Example=10.0.1.3", replica), "10.0.1.3:7400 10.0.1.3:7500");
    EXPECT_EQ(reached_at("2@c.example:7400=nat:1", replica), "nat:1 c.example:7500");
    EXPECT_EQ(reached_at("2@c.example=a, 2@c.example:7500=[fd00::1]:2,", replica), "a:7400 [fd00::1]:2");
    EXPECT_EQ(reached_at("2@fd00::2=[fd00::3]", advertised_at(2, "fd00::2")), "[fd00::3]:7400 [fd00::3]:7500");
}

TEST(ReplicaAddressOverrides, an_override_stops_applying_once_its_replica_advertises_a_different_address) {
    const std::string swap = "2@c=d,3@d=c";
    EXPECT_EQ(reached_at(swap, advertised_at(2, "c")), "d:7400 d:7500");
    EXPECT_EQ(reached_at(swap, advertised_at(2, "d")), "d:7400 d:7500");
    EXPECT_EQ(reached_at(swap, advertised_at(2, "e")), "e:7400 e:7500");
    Cluster cluster;
    cluster.replicas = {advertised_at(2, "d"), advertised_at(3, "d")};
    const AddressOverrides overrides = *AddressOverrides::parse({swap});
    EXPECT_FALSE(overrides.all[0].applies_to(cluster));
    EXPECT_TRUE(overrides.all[1].applies_to(cluster));
}

TEST(ReplicaAddressOverrides, a_malformed_override_is_refused_with_its_cause) {
    for (const auto& [text, cause] : std::vector<std::pair<std::string, std::string>>{
             {"2=a", "expected ID@"},
             {"2", "expected ID@"},
             {"2@a", "expected ID@"},
             {"@a=b", "expected ID@"},
             {"65536@a=b", "expected ID@"},
             {"2@a=", "a host must be"},
             {"2@a=b=c", "a host must be"},
             {"2@a=b:1:2", "a host must be"},
             {"2@a=\x1b[2J", "\\x1b"},
             {"2@a:0=b", "1 to 65535"},
             {"2@a:1=b:65536", "1 to 65535"},
             {"2@a=b:1", "give the advertised port"},
             {"2@a=0.0.0.0", "cannot connect"},
             {"2@a=b,2@A=c", "replace the same address"},
         }) {
        EXPECT_THAT(reached_at(text, {}), testing::HasSubstr(cause)) << text;
    }
}

TEST(ReplicaAddressOverrides, are_parsed_from_the_connect_to_setting_of_the_per_host_config_file) {
    EXPECT_EQ(examine_local("[peers]\nconnect_to = ['2@a=b', '3@c=d']", "x").settings.connect_to.all.size(), 2U);
    const auto problems = examine_local("[peers]\nconnect_to = ['2=b']", "x").problems;
    ASSERT_EQ(problems.size(), 1U);
    EXPECT_EQ(problems[0].line, 2U);
}

}  // namespace
}  // namespace loyal::config
