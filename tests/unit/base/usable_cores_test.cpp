#include "base/daemon/usable_cores.h"

#include <gtest/gtest.h>

#include <map>

#include "tests/unit/base/temporary_directory.h"

namespace loyal {
namespace {

// `files` are relative to /sys/fs/cgroup.
std::size_t cores_with(const std::string& cgroups, const std::map<std::string, std::string>& files) {
    const test::TemporaryDirectory root;
    std::filesystem::create_directories(root / "proc/self");
    test::write_text(root / "proc/self/cgroup", cgroups);
    for (const auto& [name, text] : files) {
        const std::filesystem::path path = root / ("sys/fs/cgroup/" + name);
        std::filesystem::create_directories(path.parent_path());
        test::write_text(path, text);
    }
    return usable_cores(root.path());
}

TEST(UsableCores, the_smallest_quota_of_a_cgroup_and_its_ancestors_applies_and_is_rounded_up) {
    const std::size_t all = cores_with("", {});
    if (all < 2) {
        GTEST_SKIP() << "this test needs two cores";
    }
    EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "max 100000\n"}}), all);
    EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "100000000000 100000\n"}}), all);
    EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "100001 100000\n"}}), 2U);
    EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "100000 100000\n"}}), 1U);
    EXPECT_EQ(cores_with("0::/a/b\n", {{"a/b/cpu.max", "400000 100000\n"}, {"a/cpu.max", "5000 100000\n"}}), 1U);
    EXPECT_EQ(cores_with("0::/a/b\n", {{"other/cpu.max", "100000 100000\n"}}), all);
    EXPECT_EQ(cores_with("0::/\n", {{"cpu.max", "100000 100000\n"}}), 1U);

    const std::string version_1 = "5:memory:/docker/id\n4:cpu,cpuacct:/docker/id\n";
    const std::pair<std::string, std::string> period{"cpu,cpuacct/cpu.cfs_period_us", "100000\n"};
    EXPECT_EQ(cores_with(version_1, {period, {"cpu,cpuacct/cpu.cfs_quota_us", "-1\n"}}), all);
    EXPECT_EQ(cores_with(version_1, {period, {"cpu,cpuacct/cpu.cfs_quota_us", "100000\n"}}), 1U);
}

}  // namespace
}  // namespace loyal
