#include "crypto/keyed_hash.h"

#include <gtest/gtest.h>

#include <set>

namespace loyal::crypto {
namespace {

TEST(KeyedHash, is_repeatable_and_differs_between_keys) {
    const KeyedHash hash;
    std::set<std::size_t> values;
    for (int i = 0; i < 10'000; ++i) {
        const std::string key = "key" + std::to_string(i);
        EXPECT_EQ(hash(view_of(key)), hash(view_of(key)));
        values.insert(hash(view_of(key)));
    }
    EXPECT_EQ(values.size(), 10'000U);
}

}  // namespace
}  // namespace loyal::crypto
