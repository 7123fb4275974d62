#include "kvstore/store/data_lock.h"

#include <gtest/gtest.h>

#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

TEST(DataDirectoryLock, locking_an_already_locked_data_directory_fails_with_an_error_that_names_it) {
    const test::TemporaryDirectory directory;
    const auto first = DataLock::acquire(directory.path());
    ASSERT_TRUE(first);
    const auto second = DataLock::acquire(directory.path());
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error().code, Errc::conflict);
    EXPECT_NE(second.error().message.find(directory.path().string()), std::string::npos);
    EXPECT_NE(second.error().message.find("in use by another process"), std::string::npos);
}

TEST(DataDirectoryLock, the_data_directory_can_be_locked_again_after_its_lock_is_released) {
    const test::TemporaryDirectory directory;
    {
        const auto first = DataLock::acquire(directory.path());
    }
    auto second = DataLock::acquire(directory.path());
    ASSERT_TRUE(second);
    const DataLock moved = std::move(*second);
    EXPECT_FALSE(DataLock::acquire(directory.path()));
}

TEST(DataDirectoryLock, a_missing_directory_is_reported_as_not_found) {
    const test::TemporaryDirectory directory;
    const auto lock = DataLock::acquire(directory.path() / "absent");
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code, Errc::not_found);
}

}  // namespace
}  // namespace loyal::kvstore
