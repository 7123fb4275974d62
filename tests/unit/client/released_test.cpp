#include <gtest/gtest.h>

#include "tests/unit/client/loopback_cluster.h"

// released_application.cpp
loyal::Result<std::string> put_and_get(loyal::client::ClientOptions options, const std::string& key,
                                       const std::string& value);

namespace loyal::client {
namespace {

TEST(ClientApiCompatibility, code_written_for_the_client_api_of_an_earlier_release_can_still_put_and_get) {
    const test::LoopbackCluster cluster;
    const Result<std::string> got = put_and_get(cluster.options(), "k", "value");
    ASSERT_TRUE(got) << got.error().message;
    EXPECT_EQ(*got, "value");
}

}  // namespace
}  // namespace loyal::client
