#include "base/result.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace loyal {
namespace {

TEST(ResultValue, throws_the_standard_exception_with_the_message_of_the_error) {
    using ::testing::ThrowsMessage;
    const Result<int> number = fail(Errc::not_found, "no such file");
    EXPECT_THAT([&] { return number.value(); }, ThrowsMessage<std::exception>("no such file"));
    EXPECT_THAT([] { Result<void>(fail(Errc::disk_full, "no space")).value(); },
                ThrowsMessage<std::bad_expected_access<void>>("no space"));
}

TEST(ResultValue, throws_an_exception_that_holds_the_error) {
    try {
        Result<void>(fail(Errc::disk_full, "no space")).value();
        FAIL() << "value() returned";
    } catch (const std::bad_expected_access<Error>& thrown) {
        EXPECT_EQ(thrown.error().code, Errc::disk_full);
    }
}

}  // namespace
}  // namespace loyal
