#include "config/settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/sample_cluster.h"

namespace loyal::config {
namespace {

TEST(ClusterSettingsTable, every_setting_is_written_and_a_value_above_its_range_is_refused_by_name) {
    const std::string text = render_cluster(test::sample_cluster());
    for (const Setting& setting : cluster_settings) {
        const std::string name(setting.name), start = "\n" + name + " = ";
        const std::size_t at = text.find(start);
        ASSERT_NE(at, std::string::npos) << name;
        const std::string edited =
            text.substr(0, at) + start + std::to_string(setting.most + 1) + text.substr(text.find('\n', at + 1));
        const Result<Cluster> parsed = parse_cluster(edited, "cluster.toml");
        ASSERT_FALSE(parsed) << name;
        EXPECT_THAT(parsed.error().message,
                    ::testing::HasSubstr("[" + std::string(setting.table) + "] " + name + ": "));
    }
}

}  // namespace
}  // namespace loyal::config
